#!/bin/bash
# Runs docs/split-brain.md. Usage, as root: split-brain.sh HOLDFAST
# shellcheck source=tests/guides/page.sh
. "$(dirname "$0")/page.sh"
# shellcheck source=tests/guides/clusters.sh
. "$repository_root/tests/guides/clusters.sh"

# Starts a new cluster with one key.
start_afresh() {
    configure 1 2 3
    lose_disks 1 2 3
    rm -f 10.0.0.*/var/log/holdfast.log
    unit start 1 2 3
    holdfast check --wait 2m
    holdfast put /shop/greeting hello
    holdfast get /shop/greeting --endpoints 10.0.0.3:2379
}

recover_m3() {
    ssh 10.0.0.3 holdfast recover --data-dir /var/lib/holdfast --yes
    unit start 3
}

# m3 misses a write, and is recovered. Then the others come back.
lose_and_regain_the_majority() {
    unit stop 3
    eventually holdfast put /shop/order paid --endpoints 10.0.0.1:2379
    unit stop 1 2
    recover_m3
    eventually holdfast get /shop/greeting --endpoints 10.0.0.3:2379
    unit start 1 2
    for n in 1 2; do eventually has_logged $n 'a recovery has replaced'; done
}

replace_m3() {
    eventually holdfast member remove m3 --endpoints 10.0.0.1:2379
    join 3 1
}

reports_split_brain() { { holdfast check --endpoints "10.0.0.$1:2379" || true; } | grep 'Split brain:'; }

boot_with_package 1 2 3
open_page split-brain.md
follow split-brain

start_afresh
lose_and_regain_the_majority
follow old-members-have-stopped-after-a-recovery 1 2 3 4 5
for n in 1 2; do join $n 3; done
follow old-members-have-stopped-after-a-recovery 6
eventually sh -c '! holdfast check | grep "Another cluster"'
says paid holdfast get /shop/order --endpoints 10.0.0.1:2379

start_afresh
lose_and_regain_the_majority
follow undo-a-recovery-that-was-a-mistake 1 2 3 4
replace_m3
follow undo-a-recovery-that-was-a-mistake 5
says paid holdfast get /shop/order --endpoints 10.0.0.3:2379

start_afresh
holdfast move-leader m1
unit stop 3
ip link set port3 nomaster
recover_m3
eventually ssh 10.0.0.3 holdfast put /shop/order sent
holdfast put /shop/order paid --endpoints 10.0.0.1:2379
ip link set port3 master switch
for n in 1 3; do eventually reports_split_brain $n; done
follow_to_failure two-clusters-serve 1
follow two-clusters-serve 2 3 4 5
replace_m3
follow two-clusters-serve 6
eventually sh -c 'curl -s http://10.0.0.1:2379/metrics | grep -x "holdfast_split_brain 0"'

unit stop 1 2 3
for n in 1 2 3; do
    ssh 10.0.0.$n 'mv /var/lib/holdfast /var/lib/volume && echo /var/lib/volume /var/lib/holdfast none bind >/etc/fstab'
done
configure 1 2 3
unit start 1 2 3
holdfast check --wait 2m
holdfast put /shop/stray yes
follow machines-have-booted-without-their-volumes 1 2 3 4
holdfast check --wait 2m
holdfast move-leader m1
eventually sh -c 'holdfast check | grep "^ok .*Data equal on 3 of 3"'
follow machines-have-booted-without-their-volumes 5
says paid holdfast get /shop/order

close_page
