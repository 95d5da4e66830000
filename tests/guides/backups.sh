#!/bin/bash
# Runs docs/backups.md. Usage, as root: backups.sh HOLDFAST
# shellcheck source=tests/guides/page.sh
. "$(dirname "$0")/page.sh"
# shellcheck source=tests/guides/clusters.sh
. "$repository_root/tests/guides/clusters.sh"

gone=everything-is-gone-what-now

# Restores m2 and m3 with the flags that a block has printed for them, and starts the cluster.
restore_the_others() {
    local same
    same=$(sed -n 's/^Restore the other members with: //p' "page/$1.printed")
    adapt="s/(backups) .* \\\\/\\1 ${same:?} \\\\/" follow $gone 4 5
    follow $gone 6 7
}

boot_with_package 1 2 3
configure 1 2 3
unit start 1 2 3
open_page backups.md
follow backups-and-recovery
holdfast check --wait 2m
holdfast put /shop/greeting hello

follow turn-backups-on
follow see-what-can-be-restored
follow verify-the-backups
follow in-a-start-script
follow encryption
says 600 stat -c %a backup.key

holdfast put /shop/price 12
unit stop 1 2 3
lose_disks 1 2 3
follow $gone 1 2 3
restore_the_others $gone.3
says 12 holdfast get /shop/price

follow named-backups
good=$(time_of_backup good)
holdfast put /shop/greeting mistaken
holdfast backup create bad
adapt="s/--time [^ ]+/--time $good/" follow point-in-time-recovery 1 2
restore_the_others point-in-time-recovery.2
follow point-in-time-recovery 3

lose_disks 2 3
follow recover-from-a-lost-majority 1 2 3 4
for n in 2 3; do join $n 1; done
follow recover-from-a-lost-majority 5
says 'the cluster has not lost its majority' ssh 10.0.0.1 \
    'systemctl stop holdfast; holdfast recover --settings /etc/default/holdfast --yes'
unit start 1
holdfast check --wait 2m

follow snapshots
for n in 1 2 3; do scp snapshot.db 10.0.0.$n:/var/tmp; done
holdfast put /shop/greeting later
follow restore-a-snapshot 1
# The earlier restores would only lengthen the list of lineages below.
rm -r /mnt/backups/*
for n in 1 2 3; do adapt="1s/m1/m$n/; /--name/s/(m|10.0.0.)1/\\1$n/g" follow restore-a-snapshot 2; done
follow restore-a-snapshot 3 4

echo 'An empty cluster backs up beside the real one'
holdfast check --strict --wait 2m
real=$(ls /mnt/backups)
unit stop 1 2 3
configure 1 2 3
follow turn-backups-on 1
for n in 1 2 3; do ssh 10.0.0.$n mount -t tmpfs none /var/lib/holdfast; done
unit start 1 2 3
eventually holdfast put /stray yes
eventually holdfast backup create stray
unit stop 1 2 3
for n in 1 2 3; do ssh 10.0.0.$n umount /var/lib/holdfast; done
unit start 1 2 3
holdfast check --wait 2m
says 'there are backups of 2 histories' holdfast backup verify file:///mnt/backups </dev/null
says 'a restore needs --history' ssh 10.0.0.1 holdfast check --settings /etc/default/holdfast
other=$(find /mnt/backups -mindepth 1 -maxdepth 1 ! -name "$real" -printf %f)
adapt="s/[0-9a-f]{16}/$other/" follow two-lineages-in-one-repository 1 2 3 5
says 'can be restored' holdfast backup verify file:///mnt/given-up
holdfast backup create after-the-move
holdfast check --strict --wait 2m

# These need a cloud.
skip two-lineages-in-one-repository 4
skip immutable-backups 1
close_page
