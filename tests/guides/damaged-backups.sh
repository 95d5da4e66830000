#!/bin/bash
# Damages the backups of the cluster of docs/machines.md, and what a restore needs. `check` must notice.
# Usage, as root: damaged-backups.sh HOLDFAST
# shellcheck source=tests/guides/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/guides/clusters.sh
. "$repository_root/tests/guides/clusters.sh"

# Runs holdfast as an administrator who is not root, and so cannot read the share.
unprivileged() {
    rm -rf own && cp -r prod/admin own && chown -R 1500 own
    setpriv --reuid 1500 --regid 1500 --clear-groups holdfast --settings own "$@"
}

# The check must fail with a text, for both kinds of administrators.
is_noticed() {
    says "^(FAILED|warning) .*($1)" holdfast check --strict
    says "^(FAILED|warning) .*($1)" unprivileged check --strict
}

# The check must pass, and then a restore on empty machines must bring back all keys.
is_restorable() {
    holdfast check --strict --wait 1m | grep '^ok .*restore the newest backup'
    holdfast dump --all >expected
    for n in 1 2 3; do
        ssh 10.0.0.$n 'pkill -KILL -x holdfast; systemctl stop holdfast; rm -r /etc/holdfast /var/lib/holdfast'
    done
    holdfast setup restore prod
    holdfast check --strict --wait 1m
    holdfast dump --all | cmp - expected
}

boot_with_package 1 2 3
start_prod
holdfast setup rotate-backup-key prod
echo HOLDFAST_AUDIT_LOG=true >>prod/m1/settings
send 1 2 3
unit restart 1
holdfast check --strict --wait 1m

echo 'Undo from the backups'
deleted=$(holdfast del /shop/greeting --endpoints m1 -w json | grep -oP '"revision":\K\d+')
says '"user":"root"' grep "\"revision\":$deleted," 10.0.0.1/var/log/holdfast.log
holdfast compact "$deleted"
holdfast backup create deleted
cp -r prod/clients/shop client && cp prod/admin/backup.key client && chown -R 1500 client
says 'Permission denied' setpriv --reuid 1500 holdfast --settings client dump --all \
    --backup-url file:///mnt/backups --backup-encryption-key-file client/backup.key
suggested=$(unprivileged history --prefix /shop/ --since 1h | grep -o 'undo .*')
eval "unprivileged $suggested --yes"
says hello holdfast get /shop/greeting
says deleted unprivileged backup status
says 'can be restored' unprivileged backup verify
says 'Reading the backups through' unshare --mount sh -c 'mount -t tmpfs none /mnt/backups && holdfast backup verify'

echo 'Broken backups'
holdfast move-leader m1
cp -a /mnt/backups /mnt/stale
holdfast backup create whole
says '^ok .*restore the newest backup' unprivileged check
for mount in '-t tmpfs none' '--bind /mnt/stale' '--bind -o ro /mnt/backups' '-t tmpfs -o mode=700 none'; do
    ssh 10.0.0.2 mount "$mount" /mnt/backups
    is_noticed 'm2 (does not see|cannot)'
    ssh 10.0.0.2 umount /mnt/backups
done
cp -a prod whole
for damage in 'sed -i 1d prod/admin/backup.key' 'rm prod/admin/backup.key' 'sed -i /KEY_FILE/d prod/admin/settings' \
    'sed -i s,/backups,/stale, prod/admin/settings' 'sed -i 1d prod/m2/backup.key' 'rm prod/m2/peer.key' \
    'sed -i s,/backups,/stale, prod/m2/settings' 'rm -r prod/m3' 'truncate -s 0 prod/m2/peer.key' \
    'cp prod/m1/peer.key prod/m2' 'sed -i /INITIAL_CLUSTER=/d prod/admin/settings' \
    'sed -i s/m3=/m4=/ prod/m2/settings' 'sed -i /TOKEN/d prod/m2/settings' \
    'sed -i /DATA_DIR/d prod/m2/settings' 'cp prod/m2/ca.crt prod/m2/peer-ca.crt'; do
    $damage
    says '^FAILED .*cannot restore' holdfast check
    cp -a whole/. prod
done
printf '%064d\n' 1 | cat - prod/m2/backup.key | ssh 10.0.0.2 'cat >/etc/holdfast/backup.key'
is_noticed 'key with which m2'
ssh 10.0.0.2 mv /etc/holdfast/backup.key /etc/given-up.key
holdfast setup script prod m2 | ssh root@10.0.0.2 sh
repairs=0
# The leader may repair these before the check, which is then right to pass.
for damage in 'truncate -s -9 /mnt/backups/*/snapshots/*' 'rm /mnt/backups/*/snapshots/*' 'rm -r /mnt/backups/*'; do
    $damage
    if unprivileged check --strict; then is_restorable; fi
    holdfast backup create "again-$((++repairs))"
    holdfast check --strict --wait 1m
done
is_restorable
