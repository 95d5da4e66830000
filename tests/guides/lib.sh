# Machines in namespaces, for the scripts that run a guide as it is written.
#
# Machine N has the address 10.0.0.N, and its own processes, /etc, /run and /var. `ssh`, `scp`,
# `systemctl` and `journalctl` are those of commands.sh.
# shellcheck shell=bash disable=SC2029 # commands for ssh are expanded here
set -euo pipefail
repository_root=$(cd "$(dirname "$0")/../.." && pwd)

if [ $$ != 1 ]; then
    WORK=$(mktemp -d /tmp/holdfast-guide.XXXXXX)
    export WORK
    chmod 755 "$WORK"
    if timeout --signal KILL 45m unshare --net --mount --pid --kill-child --mount-proc bash "$0" "$@"; then
        rm -rf "$WORK"
        exit 0
    fi
    echo "the files and logs of the machines are in $WORK" >&2
    exit 1
fi

mkdir "$WORK/bin" "$WORK/mnt"
for name in ssh scp systemctl journalctl; do install "$repository_root/tests/guides/commands.sh" "$WORK/bin/$name"; done
install "$1" "$WORK/bin/holdfast"
export PATH=$WORK/bin:$PATH:/usr/sbin
unset {http,https}_proxy {HTTP,HTTPS}_PROXY
cd "$WORK"
mount --bind mnt /mnt
ip link set lo up
ip link add switch address 02:00:00:00:00:01 up type bridge
ip address add 10.0.0.254/24 dev switch

# boot N
boot() {
    local home=$WORK/10.0.0.$1
    mkdir -p "$home"/{etc,overlay,run,var/{lib,log,tmp}}
    ln -s /run "$home/var/run"
    # The host's name server is out of reach, and the kubelet would wait for it before each pod.
    echo 'nameserver 127.0.0.1' >"$home/etc/resolv.conf"
    mkfifo "$home/ready"
    # shellcheck disable=SC2016 # the inner shell expands them
    unshare --net --mount --uts --pid --kill-child --mount-proc bash -ec '
        mount -t overlay etc -o "lowerdir=/etc,upperdir=$1/etc,workdir=$1/overlay" /etc
        mount --bind "$1/run" /run
        mount --bind "$1/var" /var
        mount --make-rshared /
        hostname "$2"
        echo >&3
        while :; do sleep 1d; done' - "$home" "node$1" 3>"$home/ready" &
    read -r <"$home/ready"
    pgrep -P $! >"$home/pid"
    ip link add "port$1" up master switch type veth peer eth0 netns "$(cat "$home/pid")"
    ssh "10.0.0.$1" "ip link set lo up && ip link set eth0 up &&
        ip address add 10.0.0.$1/24 dev eth0 && ip route add default via 10.0.0.254"
}

# Writes the shell blocks below a heading of a page to block.1, block.2 and so on, and prints
# their names. blocks PAGE HEADING
blocks() {
    awk -v heading="$2" '
        /^ *```/ { is_code = !is_code; if (is_ours && /sh$/) print file = "block." ++count; else file = ""; next }
        !is_code && /^#/ { is_ours = $0 == heading }
        file { print >file }
        END { exit !count }' "$repository_root/docs/$1"
}

# says TEXT COMMAND…
says() {
    local said
    said=$("${@:2}" 2>&1) || true
    grep -qE -- "$1" <<<"$said" || { echo "${*:2} does not say '$1': $said" >&2 && exit 1; }
}
