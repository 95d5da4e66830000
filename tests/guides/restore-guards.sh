#!/bin/bash
# Makes mistakes in the restores and rehearsals of docs/machines.md. None may harm the cluster.
# Usage, as root: restore-guards.sh HOLDFAST
# shellcheck source=tests/guides/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/guides/clusters.sh
. "$repository_root/tests/guides/clusters.sh"

boot_with_package 1 2 3 5
start_prod
holdfast put /shop/last written
holdfast backup create last
unit stop 1 2 3
holdfast setup restore prod

echo 'A rehearsal without --copy'
spare_files() { ssh 10.0.0.5 'find /etc/holdfast* /var/lib/holdfast 2>/dev/null | wc -l'; }
holdfast check --strict --wait 1m
lineages=$(ls /mnt/backups)
cp -a prod careless
says 'm1 is running. If it belongs to the original' holdfast setup restore careless --copy
holdfast setup add careless spare=10.0.0.5
for n in 1 2 3; do holdfast setup remove careless m$n; done
says 'still running: it answers at .* add --copy' holdfast setup restore careless
# Without the former machines, only new backups show that the original runs.
rm -r careless/removed
while holdfast put /busy yes >/dev/null && [ ! -e refused ]; do sleep 1; done &
says 'still running: it has just backed up' holdfast setup restore careless
# A clone of a member has data of the original, which does not show that the original has stopped.
{ ssh 10.0.0.2 tar -C /var/lib -c holdfast/member || true; } | ssh 10.0.0.5 tar -C /var/lib -x
says 'still running: it has just backed up' holdfast setup restore careless
ssh 10.0.0.5 rm -r /var/lib/holdfast
touch refused && wait $!
ln -s backups /mnt/alias
for url in backups/ backups/inner alias; do
    says "original's repository" holdfast setup restore careless --copy --backup-url "file:///mnt/$url"
done
says '^0$' spare_files
says '^0$' grep -c '# original' careless/spare/settings

cp -a prod drill
holdfast setup add drill spare=10.0.0.5
for n in 1 2 3; do holdfast setup remove drill m$n; done
holdfast setup restore drill --copy
holdfast --settings drill/admin check --wait 1m
unit stop 5
# The next rehearsals have backups of their own, and repeat no revision there.
install -d -m 777 /mnt/rehearsals
seen=0
for name in second third; do
    holdfast setup restore drill --copy --backup-url file:///mnt/rehearsals
    ssh 10.0.0.5 systemctl restart holdfast
    holdfast --settings drill/admin check --wait 1m
    revision=$(holdfast --settings drill/admin put /shop/greeting copied -w json | grep -oP '"revision":\K\d+')
    [ "$revision" -gt $((seen + 1000)) ]
    seen=$revision
    holdfast --settings drill/admin backup create $name
    says '^ok .*restore the newest backup' holdfast --settings drill/admin check --wait 1m
    ssh 10.0.0.5 systemctl stop holdfast
done
[ "$(ls /mnt/backups)" = "$lineages" ]
says hello holdfast get /shop/greeting
holdfast check --strict --wait 1m
holdfast backup verify

# After a rollback, 0.3.0 restores only into a directory that is really empty.
mkdir -p rolled-back/.before-restore-1 rolled-back/member
{
    cat "$repository_root/crates/server/src/cli/setup/restore.sh"
    echo "holdfast() { echo 'Holdfast Version: 0.3.0'; }; set_aside '$PWD/rolled-back'"
} | sh
rmdir rolled-back rolled-back.old-*/{.before-restore-1,member}
good=$(holdfast put /shop/price good -w json | grep -oP '"revision":\K\d{10}')
holdfast put /shop/price bad
for n in 1 2 3; do ssh 10.0.0.$n systemctl stop holdfast; done
says 'holds data of the original' holdfast setup restore prod --copy
says 'no data was changed' holdfast setup restore prod --snapshot unknown
ssh 10.0.0.1 test -d /var/lib/holdfast/member
# The machines hold the cluster that has just backed up, so nothing waits for it.
holdfast setup restore prod --revision "$good" 2>warnings
says '^0$' grep -c waiting warnings
holdfast check --wait 1m
says good holdfast get /shop/price

echo 'A late member, which cannot ask the others because they have TLS'
restore_by_hand() {
    ssh "10.0.0.$1" 'rm -r /var/lib/holdfast/member &&
        runuser -u holdfast -- holdfast backup restore --settings /etc/holdfast --snapshot last && systemctl start holdfast'
}
for n in 1 2 3; do ssh 10.0.0.$n pkill -KILL -x holdfast; done
for n in 1 2; do restore_by_hand $n; done
timeout 1m sh -c 'until holdfast backup create without-m3; do sleep 1; done'
while holdfast put /busy yes >/dev/null && [ ! -e joined ]; do sleep 1; done &
restore_by_hand 3
touch joined && wait $!
holdfast check --wait 1m
says written holdfast get /shop/last --endpoints m3

echo 'A snapshot is restored on new machines'
holdfast snapshot save snapshot.db --endpoints m1
lose_disks 1 2 3
for n in 1 2 3; do
    ssh 10.0.0.$n rm -r /etc/holdfast
    holdfast setup script prod m$n --no-start | ssh root@10.0.0.$n sh
    scp snapshot.db 10.0.0.$n:/var/tmp
    ssh 10.0.0.$n holdfast snapshot restore /var/tmp/snapshot.db --settings /etc/holdfast
    ssh 10.0.0.$n chown -R holdfast: /var/lib/holdfast
done
unit start 1 2 3
eventually holdfast get /shop/last
says written holdfast get /shop/last

holdfast auth disable
says 'authentication is off' holdfast check
