#!/bin/bash
# Runs the guide for kubeadm in docs/moving.md, there and back, while a client writes.
# Usage, as root: kubeadm.sh HOLDFAST IMAGE_ARCHIVE PROGRAM…
# The programs are etcd, etcdutl, kubeadm, kubelet, kubectl and those of the control plane.
# shellcheck disable=SC2016,SC2029 # commands for ssh are expanded here, and the guide's there
# shellcheck source=tests/guides/lib.sh
. "$(dirname "$0")/lib.sh"
ln -s "${@:3}" bin/
version=$(kubeadm version -o short)
images=$(kubeadm config images list --kubernetes-version "$version")
export KUBECONFIG=$WORK/admin.conf
# Without a network for pods, no node is ready, and add-ons cannot run.
lenient='--ignore-preflight-errors all --skip-phases preflight,addon'

# Writes one image with the names of all that kubeadm starts.
write_image() {
    mkdir -p image/bin
    cp bin/{etcd,kube-apiserver,kube-controller-manager,kube-scheduler} /bin/sleep image/bin
    { ldd image/bin/* 2>/dev/null || true; } | grep -o '[[:space:]]/[^ ]*' | sort -u | xargs cp --parents -t image
    tar -cf layer.tar -C image .
    printf '{"os": "linux", "architecture": "%s", "rootfs": {"type": "layers", "diff_ids": ["sha256:%.64s"]},
        "config": {"Entrypoint": ["/bin/sleep", "1d"]}}' "$(dpkg --print-architecture)" "$(sha256sum layer.tar)" >config.json
    echo "[{\"Config\": \"config.json\", \"Layers\": [\"layer.tar\"], \"RepoTags\": [\"${images//$'\n'/\",\"}\"]}]" >manifest.json
    tar -cf image.tar --remove-files manifest.json config.json layer.tar
}

# on N: runs the standard input on a node, with the guide's functions. Each command must succeed.
on() {
    ssh "10.0.0.$1" "set -eo pipefail; $(cat functions)
        $(sed -E '/^ *#|([\\&]| do)$/!s/$/; [ $? = 0 ]/')" </dev/null
}

# Prints the blocks below a heading. A block for "the same node" is appended to the one before it.
steps() {
    local block all step
    all=$(blocks moving.md "$1") || return
    for block in $all; do
        if grep -qx ' *# on the same node' "$block"; then
            cat "$block" >>"$step"
        else
            step=$block
            echo "$step"
        fi
    done
}

follow() {
    local block all where nodes
    all=$(steps "$1")
    for block in $all; do
        read -r where <"$block"
        # The way back says in words to remove our flags.
        sed -i '/^ *start_store "$(kubeadm/i sed -i /--backup-/d etcd.yaml' "$block"
        echo "=== $1, $block, at $SECONDS s"
        case $where in
        '# in each shell') nodes='' && cp "$block" functions ;;
        '# on one node') nodes=1 ;;
        '# on each node'*) nodes='1 2 3' ;;
        *) echo "$block does not say where it runs" && exit 1 ;;
        esac
        # A shared directory stands in for the object store.
        sed -i 's|url=s3:.* encryption|url=file://$PWD/pki/etcd/share encryption|' "$block"
        for n in $nodes; do on "$n" <"$block"; done
    done
}

# Creates ConfigMaps through all API servers, and prints those that are acknowledged.
write() {
    local count=0
    while sleep 0.5; do
        count=$((count + 1))
        kubectl create configmap "write-$count" -o name --request-timeout 3s \
            --server "https://10.0.0.$((count % 3 + 1)):6443" 2>/dev/null || true
    done
}

# Checks that each node runs an image, and has all acknowledged writes, of which some are new.
verify() {
    local before
    before=$(wc -l <expected)
    sort acknowledged >expected
    [ "$(wc -l <expected)" -gt "$before" ]
    for n in 1 2 3; do
        grep -x " *image: $1" 10.0.0.$n/etc/kubernetes/manifests/etcd.yaml
        on $n <<<'holdfast check --settings manifests/etcd.yaml --wait 2m'
        kubectl get configmaps -o name --server https://10.0.0.$n:6443 | sort | comm -13 - expected | diff /dev/null -
    done
    echo "=== all $(wc -l <expected) acknowledged writes are there, at $SECONDS s"
}

upgrade() {
    on 1 <<<"kubeadm upgrade apply $version --yes $lenient"
    for n in 2 3; do on $n <<<"kubeadm upgrade node $lenient"; done
}

write_image
cat >containerd.toml <<END
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "$(grep /pause: <<<"$images")"
restrict_oom_score_adj = true
disable_apparmor = true
END
key=$(kubeadm certs certificate-key)
cat >kubeadm.yaml <<END
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
certificateKey: "$key"
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: $version
controlPlaneEndpoint: 10.0.0.1:6443
encryptionAlgorithm: ECDSA-P256
etcd: {local: {extraArgs: [{name: max-txn-ops, value: "200"}]}}
---
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
cgroupDriver: cgroupfs
cgroupsPerQOS: false
enforceNodeAllocatable: [none]
failCgroupV1: false
failSwapOn: false
localStorageCapacityIsolation: false
imageGCHighThresholdPercent: 100
evictionHard: {memory.available: 50Mi}
volumePluginDir: /var/lib/volume-plugins
END
ours=$(tar -xOf "$2" manifest.json | grep -o '"RepoTags":\["[^"]*' | cut -d'"' -f4)
for n in 1 2 3; do
    boot $n
    ssh 10.0.0.$n "setsid -f containerd --config $WORK/containerd.toml &>/var/log/containerd.log
        until ctr version &>/dev/null; do sleep 1; done
        ctr -n k8s.io images import $WORK/image.tar && ctr -n k8s.io images import - &&
        ctr -n k8s.io images tag $ours $ours.next" <"$2"
done
ssh 10.0.0.1 "kubeadm init --config $WORK/kubeadm.yaml --upload-certs $lenient"
cp 10.0.0.1/etc/kubernetes/admin.conf .
join=$(kubeadm token create --print-join-command --certificate-key "$key")
for n in 2 3; do ssh 10.0.0.$n "$join --ignore-preflight-errors all"; done
touch expected
write >acknowledged &

follow '## A cluster made by kubeadm'
grep -- --max-txn-ops=200 10.0.0.3/etc/kubernetes/holdfast.yaml
verify "$ours"

sha256sum 10.0.0.*/etc/kubernetes/pki/{etcd/{server,peer,healthcheck-client},apiserver-etcd-client}.crt >sums
for n in 1 2 3; do on $n <<<'kubeadm certs renew all'; done
says '12 computed checksums did NOT match' env LC_ALL=C sha256sum --check sums
# The guide's last step again, with the next tag.
{ echo 'tag+=.next' && cat "$(blocks moving.md '## A cluster made by kubeadm' | tail -1)"; } | on 1
upgrade
verify "$ours.next"

head -c 32 /dev/urandom | od -An -tx1 | tr -d ' \n' >backup.key
for n in 1 2 3; do
    on $n <<<"mkdir pki/etcd/{backup,share}; cp $WORK/backup.key pki/etcd/backup; mount --bind /mnt pki/etcd/share"
done
follow '### Turn on backups'
on 1 <<<'holdfast check --settings manifests/etcd.yaml --wait 2m; holdfast backup create first --settings manifests/etcd.yaml'
says 'can be restored' holdfast backup verify file:///mnt --backup-encryption-key-file backup.key
verify "$ours.next"

follow '### The way back'
upgrade
verify "$(grep /etcd: <<<"$images")"
