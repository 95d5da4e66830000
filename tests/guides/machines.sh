#!/bin/bash
# Runs docs/machines.md. Usage, as root: machines.sh HOLDFAST
# shellcheck source=tests/guides/page.sh
. "$(dirname "$0")/page.sh"
# shellcheck source=tests/guides/clusters.sh
. "$repository_root/tests/guides/clusters.sh"

# Leaves a machine as the package does.
reinstall() {
    lose_disks "$@"
    for n; do ssh "10.0.0.$n" rm -rf /etc/holdfast /var/lib/holdfast; done
}

boot_with_package 1 2 3 4 5 6
open_page machines.md

follow set-up-a-cluster
follow plain-machines
says 'Status: true' holdfast auth status
grep -x 'RequiresMountsFor="/var/lib/holdfast"' 10.0.0.1/etc/systemd/system/holdfast.service.d/setup.conf
test -f 10.0.0.1/etc/default/holdfast.before-setup
says '^0$' sh -c "find 10.0.0.*/etc -name '*ca.key' | wc -l"
says 'holds another member' sh -c 'holdfast setup script prod m1 | ssh root@10.0.0.2 sh'
cp -r prod moved
echo HOLDFAST_DATA_DIR=/var/lib/other >>moved/m1/settings
says 'would start empty' sh -c 'holdfast setup script moved m1 | ssh root@10.0.0.1 sh'
echo HOLDFAST_LISTEN_METRICS_URLS=http://10.0.0.1:2381 >>prod/m1/settings

follow add-a-client
says 'permission denied' holdfast --settings prod/clients/shop put /other 1
follow kube-apiserver
holdfast --settings prod/clients/kubernetes compact 2

follow change-a-setting
test -f '10.0.0.1/etc/holdfast/settings.~1~'
follow rolling-restart 1
for n in 1 2 3; do adapt="s/10.0.0.1/10.0.0.$n/" follow rolling-restart 2 3; done
follow rolling-restart 4
written=$(revision_of put /shop/audited yes --endpoints m3)
eventually has_logged 3 "\"revision\":$written,"

follow add-a-machine
says hello holdfast get /shop/greeting --endpoints m4
follow remove-a-machine
reinstall 4

unit stop 2
lose_disks 2
ssh 10.0.0.2 'rm /var/log/holdfast.log; systemctl start holdfast'
# The empty member tries to start, and is refused.
eventually ssh 10.0.0.2 '[ -s /var/log/holdfast.log ] && ! pgrep -x holdfast'
eventually holdfast get /shop/greeting
follow an-emptied-disk
# A member that is added under an old name must not start with the old one's data.
cp -a prod again
holdfast setup remove again m2
holdfast setup add again m2=10.0.0.2
says 'holds another member' sh -c 'holdfast setup script again m2 | ssh root@10.0.0.2 sh'

holdfast put /shop/last written
says 'm1 is running' holdfast setup restore prod
echo HOLDFAST_FOLLOW=http://10.0.0.4:2379 >>prod/m1/settings
says 'follows no source' holdfast setup restore prod
sed -i /HOLDFAST_FOLLOW/d prod/m1/settings
# A leader that stops uploads its last changes.
unit stop 1 2 3
reinstall 1 2 3
follow restore
says written holdfast --settings prod/clients/shop get /shop/last

holdfast put /shop/price 12
good=$(time_of_backup good)
holdfast del /shop/ --prefix
holdfast backup create bad
adapt="s/--time .*/--time $good/" follow restore-to-a-point-in-time
ssh 10.0.0.1 'test -d /var/lib/holdfast/.before-restore-*/member'

echo 'A recovery that was a mistake'
holdfast backup create before-mistake
unit stop 2 3
follow a-lost-majority 2 3 4 5 6
holdfast put /shop/greeting mistaken
holdfast backup create mistake
unit start 2 3
for n in 2 3; do eventually has_logged $n 'a recovery has replaced'; done
cp -a prod hasty
holdfast setup add hasty m2=10.0.0.2
says 'only copy of its data.* add --existing' sh -c 'holdfast setup script hasty m2 | ssh root@10.0.0.2 sh'
holdfast setup remove hasty m2
holdfast setup add hasty m2=10.0.0.2 --existing
holdfast setup script hasty m2 | ssh root@10.0.0.2 sh
follow undo-a-recovery 1 2 3 4 5 6 7 8
holdfast check --wait 2m
holdfast backup create resumed
says 'Two lineages in one repository' holdfast check --strict
mv /mnt/backups/"$({ holdfast backup verify 2>&1 || true; } | grep -oP '\w+(?= began last)')" /mnt/given-up
holdfast backup create kept
follow undo-a-recovery 9
says hello holdfast get /shop/greeting --endpoints m1

reinstall 2 3
eventually sh -c 'holdfast check | grep -q "no leader is known"'
follow_to_failure a-lost-majority 1
follow a-lost-majority 2 3 4 5 6 7 8 9
says hello holdfast get /shop/greeting --endpoints m3

lineages=$(ls /mnt/backups)
follow rehearse-a-restore
[ "$(ls /mnt/backups)" = "$lineages" ]
holdfast check --strict --wait 1m
reinstall 5

echo 'A machine whose user cannot take the ID that owns the backups'
ssh 10.0.0.4 usermod --uid 1901 holdfast
ssh 10.0.0.4 useradd --system --uid "$(ssh 10.0.0.1 id -u holdfast)" squatter
follow add-a-machine 1 2
send 4
eventually sh -c 'holdfast check | grep "m4 cannot"'
follow_to_failure machines-with-different-user-ids 1
for n in 1 2 3 4; do
    adapt="s/10.0.0.1/10.0.0.$n/" follow machines-with-different-user-ids 2
    eventually holdfast get /shop/greeting --endpoints m$n
done
follow machines-with-different-user-ids 3 4
# As the page says, the cluster refuses this until its restarted members have reconnected.
eventually holdfast member remove m4
follow remove-a-machine 2 3 4
reinstall 4
for n in 5 6; do adapt="/systemctl/d; s/10.0.0.1/10.0.0.$n/" follow machines-with-different-user-ids 2; done

cp -a prod before-replacement
reinstall 3
eventually holdfast get /shop/greeting
follow_to_failure replace-a-machine 1
follow replace-a-machine 2 3 4 5 6
says hello holdfast get /shop/greeting --endpoints m4

reinstall 1 2 4
rm -r prod && mv before-replacement prod
follow restore-onto-other-addresses
holdfast setup restore prod
follow restore 4

close_page
