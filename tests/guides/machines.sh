#!/bin/bash
# Runs docs/machines.md. Usage, as root: machines.sh HOLDFAST
# shellcheck source=tests/guides/lib.sh
. "$(dirname "$0")/lib.sh"

follow() {
    local block all
    echo "$1"
    all=$(blocks machines.md "$1")
    # shellcheck source=/dev/null
    for block in $all; do . "./$block"; done
}

install -d -m 777 /mnt/backups
for n in 1 2 3 4; do
    boot $n
    # A full disk of this machine would be a finding.
    ssh 10.0.0.$n mount -t tmpfs none /var/lib
    ssh 10.0.0.$n sh <"$repository_root/crates/server/package/preinstall.sh"
    ssh 10.0.0.$n 'cat >/etc/default/holdfast' <"$repository_root/crates/server/package/holdfast.default"
done

follow '# Plain machines'
[ "$(wc -l <block.1)" -le 10 ]
says 'Status: true' holdfast auth status
says '^0$' sh -c "find 10.0.0.*/etc -name '*ca.key' | wc -l"
says 'holds another member' sh -c 'holdfast setup script prod m1 | ssh root@10.0.0.2 sh'
cp -r prod moved
echo HOLDFAST_DATA_DIR=/var/lib/other >>moved/m1/settings
says 'would start empty' sh -c 'holdfast setup script moved m1 | ssh root@10.0.0.1 sh'
echo HOLDFAST_LISTEN_METRICS_URLS=http://10.0.0.1:2381 >>prod/m1/settings
sha256sum prod/{authorities,admin,m1}/*.key >keys

follow '## Add a client'
says 'permission denied' holdfast --settings prod/clients/shop put /other 1

ssh 10.0.0.3 pkill -KILL -x holdfast
holdfast get /shop/greeting --endpoints m1 --command-timeout 1m
says 'needs attention' holdfast check --strict
follow '## Replace a machine'
says hello holdfast get /shop/greeting --endpoints m4

holdfast setup renew prod --valid-for 2d
holdfast setup script prod m1 | ssh root@10.0.0.1 sh
timeout 1m sh -c 'until holdfast check | grep "peer-cert-file of m1"; do sleep 1; done'
follow '## Renew certificates'
holdfast check --strict --wait 1m
sha256sum --check keys

holdfast put /shop/last written
holdfast backup create last
follow '## Restore'
says written holdfast --settings prod/clients/shop get /shop/last
says '"revision":1[0-9]{9}' holdfast put /shop/next 1 -w json
holdfast auth disable
says 'authentication is off' holdfast check
