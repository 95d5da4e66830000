#!/usr/bin/env bash
# Tries the files of a release: tests/release.sh DIRECTORY. Needs root on Debian, and the packages
# man-db, mmdebstrap, rpm and systemd-container.
#
# The Debian package is installed in a bare Debian, which boots without a network. Three members run
# there under copies of the unit.
set -euo pipefail
release=$(realpath "$1")
scratch=$(mktemp --directory)
root=$scratch/debian
cleanup() {
    [ -z "${init:-}" ] || kill -KILL "$init"
    wait
    rm -rf --one-file-system "$scratch"
}
trap cleanup EXIT
trap 'echo "release.sh: line $LINENO failed" >&2' ERR
cd "$release"
arch=$(dpkg --print-architecture)
version=${release##*release-}

sha256sum --check --quiet SHA256SUMS

# Prints the layer of an image, for its first architecture.
layer() {
    tar -xOf "$1" "$(tar -xOf "$1" manifest.json | grep -o '"Layers":\["[^"]*' | cut -d'"' -f4)"
}

# Reads an archive, and looks for the notices of a crate, of C code, of Rust and of the C library.
has_notices() {
    tar -xO "$@" --wildcards '*/THIRD-PARTY-NOTICES' >"$scratch/notices" || return
    for text in '^tokio 1\.' 'Copyright.*Tokio Contributors' 'fiat-crypto' \
        'notices for The Rust Standard Library' 'GNU LESSER GENERAL PUBLIC LICENSE'; do
        grep --quiet "$text" "$scratch/notices" || { echo "$file lacks the notice $text" >&2 && return 1; }
    done
}

echo "the third-party notices"
for file in *.tar.gz; do has_notices --gzip <"$file"; done
for file in *.image.tar; do layer "$file" | has_notices --gzip; done
for file in *.deb; do dpkg-deb --fsys-tarfile "$file" | has_notices; done
for file in *.rpm; do rpm2archive --nocompression - <"$file" | has_notices; done

echo "the archive"
tar --extract --file "holdfast-$version-linux-$arch.tar.gz" --directory "$scratch" --strip-components 1
"$scratch/holdfast" --version | grep -x "Holdfast Version: $version"
warnings=$(man --warnings --local-file "$scratch/share/man/man1/holdfast.1.gz" 2>&1 >/dev/null)
[ -z "$warnings" ]

# Only the server of `release --fast` has shared libraries, and it is built without a profile.
if [[ $(ldd "$scratch/holdfast" 2>&1) != *libc.so* ]]; then
    echo "the compiler profile"
    grep --fixed-strings "  holdfast-$version.profdata" SHA256SUMS
fi

echo "the RPM package"
rpm --checksig ./*."$(uname -m)".rpm
rpm --query --package --configfiles ./*."$(uname -m)".rpm | grep -x /etc/default/holdfast

echo "the image for etcd's place"
image=$scratch/image
mkdir "$image"
layer "holdfast-$version-etcd.image.tar" | tar -xz --directory "$image"
grep '^google.golang.org/grpc ' "$image/usr/share/doc/etcdctl/THIRD-PARTY-NOTICES"
# shellcheck disable=SC2016 # The image's bash expands it.
systemd-nspawn --quiet --register=no --keep-unit --private-network --pipe --directory "$image" \
    --setenv PATH=/usr/local/bin:/bin bash -ec '
    etcd --name a --data-dir /var/lib/etcd --log-level error &
    etcdctl --endpoints 127.0.0.1:2379 --dial-timeout 60s --command-timeout 60s endpoint health
    [ "$(etcdctl member list -w simple | grep started | awk -F ", " "{print \$3}")" = a ]'

echo "the Debian package"
# shellcheck source=/dev/null
codename=$(. /etc/os-release && echo "$VERSION_CODENAME")
# shellcheck disable=SC2016 # apt-get expands it.
mirror=$(apt-get indextargets --format '$(REPO_URI)' "Codename: $codename" "Component: main" | sed -n 1p)
mmdebstrap --quiet --variant=essential --include=passwd,systemd "$codename" "$root" "$mirror"
cp holdfast_*_"$arch".deb "$root/holdfast.deb"
cp "$image/usr/local/bin/etcdctl" "$root/usr/local/bin/"
systemd-nspawn --quiet --register=no --keep-unit --private-network --directory "$root" \
    /lib/systemd/systemd </dev/null >"$scratch/console" &
for _ in $(seq 100); do
    init=$(pgrep --parent $! --exact systemd || true)
    [ -n "$init" ] && [ -S "/proc/$init/root/run/systemd/private" ] && break
    sleep 0.2
done
nsenter --target "$init" --all bash -euo pipefail <<'END'
dpkg --install /holdfast.deb
systemctl is-active --quiet holdfast && exit 1
systemd-analyze security --threshold 20 holdfast | tail -n 1
cluster=m1=http://127.0.0.1:2380,m2=http://127.0.0.2:2380,m3=http://127.0.0.3:2380
for n in 1 2 3; do
    unit=holdfast${n#1}
    [ $n = 1 ] || sed -E "s#(default/|lib/|Directory=)holdfast#&$n#" /usr/lib/systemd/system/holdfast.service \
        >"/etc/systemd/system/$unit.service"
    printf 'HOLDFAST_%s\n' "NAME=m$n" "INITIAL_CLUSTER=$cluster" \
        {LISTEN,ADVERTISE}_CLIENT_URLS="http://127.0.0.$n:2379" \
        {LISTEN,INITIAL_ADVERTISE}_PEER_URLS="http://127.0.0.$n:2380" >>"/etc/default/$unit"
done
systemctl daemon-reload
timeout 60 systemctl start holdfast holdfast2 holdfast3
etcdctl put greeting hello
member=$(systemctl show --property MainPID --value holdfast)
[ "$(stat --format %U "/proc/$member")" = holdfast ]

# journald keeps every line of the unit, also at several times the rate at which it drops by default.
sed -E 's#^ExecStart=.*#ExecStart=/bin/sh -c "seq 200000; exec sleep infinity"#; s#^Type=.*#Type=exec#' \
    /usr/lib/systemd/system/holdfast.service >/etc/systemd/system/busy.service
systemctl daemon-reload
systemctl start busy
timeout 120 sh -c 'until journalctl -u busy -n 1 -o cat | grep -qx 200000; do sleep 0.5; done'
[ "$(journalctl -u busy -o cat | grep -cx '[0-9]*')" = 200000 ]
systemctl stop busy

# An upgrade keeps the settings and the process. A removal stops it, and keeps the data.
dpkg --install /holdfast.deb
grep -q NAME=m1 /etc/default/holdfast
[ "$(systemctl show --property MainPID --value holdfast)" = "$member" ]
dpkg --purge holdfast
[ ! -e "/proc/$member" ]
[ -d /var/lib/holdfast/member ]
etcdctl --endpoints 127.0.0.2:2379 --command-timeout 30s get greeting | grep -x hello
END
echo "release.sh: all is well"
