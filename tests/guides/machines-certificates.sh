#!/bin/bash
# Runs docs/machines-certificates.md. Usage, as root: machines-certificates.sh HOLDFAST
# shellcheck source=tests/guides/page.sh
. "$(dirname "$0")/page.sh"
# shellcheck source=tests/guides/clusters.sh
. "$repository_root/tests/guides/clusters.sh"

# Runs a command of `setup`, and then the commands that it prints.
obey() {
    holdfast setup "$@" | grep '^  ' >steps
    bash -e steps
}

# Runs holdfast as Alice, who has only her own directory, and cannot read the share.
as_alice() { setpriv --reuid 1500 --regid 1500 --clear-groups holdfast --settings alice "$@"; }

# Rolls a change of the CAs out. The client must work with its previous files, and then gets new ones.
roll_out() {
    follow replace-the-cas 3
    says hello holdfast --settings shop get /shop/greeting
    cp -a prod/clients/shop .
}

boot_with_package 1 2 3
start_prod
open_page machines-certificates.md
cp -r prod/clients/shop leaked
sha256sum prod/{authorities,admin,m1}/*.key >keys

follow add-an-administrator
cp -r prod/clients/alice . && chown -R 1500 alice
as_alice backup create by-alice
says 'can be restored' as_alice backup verify
holdfast user delete alice
says 'permission denied' as_alice get /shop/greeting

holdfast setup renew prod --valid-for 2d
send 1
eventually sh -c 'holdfast check | grep "peer-cert-file of m1"'
follow renew-certificates
sha256sum --check keys
says 'certificate_not_after_seconds' curl -s --cacert prod/admin/ca.crt --cert prod/clients/shop/client.crt \
    --key prod/clients/shop/client.key https://10.0.0.1:2379/metrics

# The leaked certificate is older than the one in the directory.
holdfast setup client prod other
holdfast setup add prod m4=10.0.0.4
holdfast setup remove prod m4
cp -a prod older
cp -a prod before-leak
follow after-a-leak
says revoked holdfast --settings leaked get /shop/greeting
says hello holdfast --settings prod/clients/shop get /shop/greeting

echo 'An older copy of the directory must not bring back the leaked keys'
says 'lack the first key' sh -c 'holdfast setup script older m1 | ssh root@10.0.0.1 sh'
holdfast setup remove before-leak m2
holdfast setup add before-leak m2=10.0.0.2
says 'lack the first key' sh -c 'holdfast setup script before-leak m2 | ssh root@10.0.0.2 sh'
for copy in admin m1; do cp prod/m1/backup.key older/$copy; done
says 'revoke different keys' holdfast check --settings older/admin
holdfast setup revoke older other
says 'lack revocations' sh -c 'holdfast setup script older m1 | ssh root@10.0.0.1 sh'
for file in settings ca.crl; do ssh 10.0.0.1 cat /etc/holdfast/$file >older/m1/$file; done
holdfast setup script older m1 | ssh root@10.0.0.1 sh

echo 'Machines are revoked'
holdfast setup revoke prod m4
says 'revoke different keys' holdfast check
obey revoke prod m1
holdfast check --strict --wait 1m
says revoked holdfast --settings leaked get /shop/greeting
# Open connections last until the restart.
holdfast setup revoke prod other | grep '^  ' >steps
grep 'setup script' steps | bash -e
says 'has not restarted' holdfast check
bash -e steps
holdfast check --strict --wait 1m

cp -a prod/clients/shop .
follow replace-the-cas 1 2
roll_out
follow replace-the-cas 4
roll_out
says hello holdfast --settings prod-old/admin get /shop/greeting --cacert prod/admin/ca.crt
follow replace-the-cas 5
roll_out
for n in 1 2 3; do unit restart $n && holdfast check --wait 1m; done
follow after-a-leak 2 3
follow replace-the-cas 6
follow_to_failure replace-the-cas 7
for key in admin/client m1/member m1/peer clients/shop/client; do says differ cmp {prod,prod-old}/$key.key; done
# The peer port refuses the old CA too.
peer_call() { curl -sS --http1.1 --cacert prod/m1/peer-ca.crt --cert "$1/peer.crt" --key "$1/peer.key" https://10.0.0.1:2380/version; }
peer_call prod/m2
if peer_call prod-old/m2; then exit 1; fi
# The new CA revokes what it has signed.
obey revoke prod shop
holdfast check --strict --wait 1m
says revoked holdfast --settings shop get /shop/greeting

close_page
