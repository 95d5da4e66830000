#!/usr/bin/env bash
# Checks what docs/users-kubernetes.md promises on the local Kubernetes, and then starts clusters from
# outside sources. `cargo xtask e2e from-git` prepares the namespace, the claim `backups` and PATH.
#
# Usage: from-git.sh NAMESPACE DIRECTORY-OF-THE-CLAIM
set -euo pipefail
namespace=$1 volume=$2
example=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../../manifests/examples/from-git")
work=$(mktemp -d)
cd "$work"
trap 'jobs -p | xargs -r kill 2>/dev/null || true; rm -rf "$work"' EXIT
trap 'echo "failed in line $LINENO" >&2' ERR

k() { kubectl -n "$namespace" "$@"; }
raft() { kubectl-raft -n "$namespace" "$@"; }
becomes() { k wait "$1" --for "condition=$2" --timeout 5m; }
edit() { k patch "$1" --type merge --patch "{\"spec\": $2}"; }
eventually() {
  local end=$((SECONDS + 120))
  until "$@"; do
    ((SECONDS < end))
    sleep 0.3
  done
}

# Copies the Secret of a RaftUser into a directory.
save() {
  mkdir "$2"
  for key in username password tls.crt tls.key; do
    k get secret "shop-user-$1" -o "go-template={{index .data \"$key\" | base64decode}}" > "$2/$key"
  done
}
connect() {
  local address
  address=$(k get pod shop-0 -o 'jsonpath={.status.podIP}')
  [[ $address != *:* ]] || address="[$address]"
  export ETCDCTL_ENDPOINTS=https://$address:2379
}
# The members' certificate has no addresses. The application of the example verifies it.
by_certificate() { etcdctl --insecure-skip-tls-verify --cert "$1/tls.crt" --key "$1/tls.key" "${@:2}"; }
by_password() { by_certificate "$1" --user "$(< "$1/username"):$(< "$1/password")" "${@:2}"; }
is_refused() { [[ $("$@" 2>&1 || true) =~ "permission denied"|"authentication failed" ]]; }
is_locked_out() {
  is_refused by_certificate "$1" get /orders/1 && is_refused by_password "$1" get /orders/1
}
has_order() { [[ $(raft ctl "$1" -- get /orders/1 --print-value-only) == paid ]]; }
operator() {
  kubectl -n holdfast-system scale deployment holdfast-operator --replicas "$1"
  (($1 > 0)) || kubectl -n holdfast-system wait pod --all --for delete --timeout 2m
}
user() { sed -n "1,/^---/{s/name: orders/name: $1/;p}" "$example/application.yaml"; }

echo "== one apply gives a cluster, and an application that writes"
k apply -f "$example"
becomes raftuser/orders Ready
becomes job/orders Complete
becomes raftcluster/shop BackupReady
has_order shop
user reports | k apply -f -
becomes raftuser/reports Ready
k get raftusers
save orders first
save reports reports
connect
is_refused by_password first put /other x
raft backup shop early

echo "== no request fails during a rotation, and the old credentials end with the overlap"
by_certificate first watch --prefix /orders/ > watched 2>&1 &
watcher=$!
ln -s first current
until [[ -e enough ]]; do
  by_certificate "$(readlink current)" put /orders/2 x
  by_password "$(readlink current)" put /orders/2 x
done > written &
writer=$!
eventually grep -q /orders/2 watched
raft rotate orders
save orders second
by_password first put /orders/overlap x
ln -s second next && mv -T next current
eventually grep -q /orders/overlap watched
has_written() { (($(wc -l < written) > $1)); }
eventually has_written $(($(wc -l < written) + 4))
edit raftuser/orders '{"rotation": {"overlapSeconds": 0}}'
eventually is_locked_out first
eventually test ! -e "/proc/$watcher"
touch enough
wait "$writer"
edit raftuser/orders '{"rotation": {"overlapSeconds": 600}}'
raft rotate orders --now
is_locked_out second
save orders third

echo "== a change by hand is undone"
raft ctl shop -- user grant-role "$(< third/username)" root
eventually is_refused by_password third put /other x

echo "== a RaftUser that is created again while no operator runs has none of the old users"
operator 0
k delete raftuser reports
user reports | k apply -f -
operator 1
becomes raftuser/reports Ready
is_locked_out reports
k delete raftuser reports

echo "== a restore brings back neither replaced nor deleted users"
k delete raftcluster shop --cascade=foreground
k delete pvc --selector raft.holdfast.dev/cluster=shop
sed 's/restore: {}/restore: {backup: early}\n  replicas: 1/' "$example/store.yaml" | k apply -f -
becomes raftcluster/shop Restored
[[ $(raft ctl shop -- user list | xargs) == "$(< third/username) root" ]]
becomes raftcluster/shop Ready
becomes raftuser/orders Ready
save orders restored
cmp third/password restored/password
connect
by_password restored get /orders/1
becomes raftcluster/shop BackupReady

echo "== clusters begin with another repository, and with a snapshot of etcd"
etcd --listen-client-urls unix://etcd:0 --advertise-client-urls unix://etcd:0 \
  --listen-peer-urls unix://peer:0 2> etcd.log &
export ETCDCTL_ENDPOINTS=unix://etcd:0
eventually etcdctl put /orders/1 paid
etcdctl snapshot save "$volume/etcd.db"
chmod a+r "$volume/etcd.db"
copy() {
  sed "s/name: shop/name: $1/; /^  backup:/,\$d" "$example/store.yaml" | cat - <(echo "$2") | k apply -f -
}
copy imported '  restore: {snapshot: "pvc://backups/typo.db"}
  replicas: 1'
copy staging '  restore: {cluster: shop, repository: {url: "pvc://backups"}}
  update: {stabilizationSeconds: 0}
  tls: {client: {auto: {certificateDays: 365}}}
  podTemplate:
    env: [{name: HTTPS_PROXY, value: "http://127.0.0.1:3128"}]
    volumes: [{name: shared, emptyDir: {}}]
    volumeMounts: [{name: shared, mountPath: /mnt/shared}]
    sidecars:
      - name: idle
        image: localhost/pause:1
        securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}'
names_typo() { [[ $(k get raftcluster imported -o 'jsonpath={.status.restore.error}') == *typo.db* ]]; }
eventually names_typo
edit raftcluster/imported '{"restore": {"snapshot": "pvc://backups/etcd.db"}}'
unset ETCDCTL_ENDPOINTS
for name in imported staging; do
  becomes "raftcluster/$name" Restored
  becomes "raftcluster/$name" Ready
  has_order "$name"
done
[[ $(k get pod staging-0 -o 'jsonpath={.spec.initContainers[*].name}') == idle ]]
[[ $(k get raftcluster staging -o 'jsonpath={.status.users.foreign}') == 1 ]]
k get secret staging-client-tls -o 'go-template={{index .data "tls.crt" | base64decode}}' |
  openssl x509 -noout -checkend $((364 * 86400))

echo "== the namespace can be deleted while no operator runs"
operator 0
kubectl delete namespace "$namespace" --timeout 3m
operator 1
