# Two members have different user IDs, and a third machine is installed beside them.
# shellcheck shell=bash disable=SC2154,SC2086 # lib.sh sets the variables, each to one word
start 1 901
start 2 901
await holdfast backup create first
stop 2
chown -R 902 data2
start 2 902
await sh -c 'holdfast check | grep -q "m2 cannot read"'
says 'belongs to user ID 901, but this process has user ID 902' holdfast check

# The script of a new machine takes the ID of the other members, unless that is in use.
mount -t tmpfs none /var/lib
# shellcheck disable=SC2016 # the stand-in expands it
printf '#!/bin/sh\n[ "$1" != is-active ]\n' | install /dev/stdin bin/systemctl
sed -i -E '/^holdfast:|:90[123]:/d' /etc/passwd
sh -c "$preinstall"
usermod --uid 903 holdfast
holdfast setup new prod m3=10.0.0.3 --backup-url $url
install_machine() { holdfast setup script prod m3 | sh; }
useradd --system --uid 901 --gid 1 occupant
says 'has ID 903 here, and cannot read backups of user ID 901' install_machine
sed -i /^occupant:/d /etc/passwd
mkdir /var/lib/holdfast/member && echo data >/var/lib/holdfast/member/file
says 'has ID 903 here' install_machine
rm -r /var/lib/holdfast/member
# A lineage that it can read may be the one that matters.
install -d -o 903 -m 700 backups/0123456789abcdef
says 'has ID 903 here' install_machine
rmdir backups/0123456789abcdef
# The lineages of other clusters do not count.
echo HOLDFAST_BACKUP_PREFIX=shop >>prod/m3/settings
install -d -m 755 backups/shop
install -d -o 904 -m 700 backups/shop/0123456789abcdef
says 'Changed the ID of the user holdfast from 903 to 904' install_machine
rm -r backups/shop
sed -i /BACKUP_PREFIX/d prod/m3/settings
usermod --uid 903 holdfast
chown 903 /var/lib/holdfast
says 'Changed the ID of the user holdfast from 903 to 901' install_machine
says '^901$' stat -c %u /var/lib/holdfast
says ' first ' runuser -u holdfast -- holdfast backup status $url

# The manual's remedy for an ID that is in use.
for n in 1 2; do
    stop $n
    start $n 90$n 2379
done
chgrp 2379 backups
chmod 2770 backups
chgrp -R 2379 backups
chmod -R g+rwX backups
for n in 2 1; do
    await holdfast move-leader m$n
    holdfast put "by-m$n" 1
    await holdfast backup create "by-m$n"
    says '2 members see the same backups' holdfast check --wait 1m
done
# Each may read and delete what the other has created.
says 'Released by-m2' holdfast backup release by-m2
says 'can be restored' setpriv --reuid 902 --regid 902 --groups 2379 holdfast backup verify $url $key --all
says '^0$' sh -c 'find backups -perm /o+rwx | wc -l'
