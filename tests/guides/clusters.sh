# The clusters that the pages for plain machines begin with. mN is the member on machine N.
# shellcheck shell=bash disable=SC2029,SC2087 # commands for ssh are expanded here

# Boots machines, and installs the package on them. boot_with_package N…
boot_with_package() {
    local n package=${repository_root:?}/crates/server/package
    install -d -m 777 /mnt/backups
    for n; do
        boot "$n"
        # A full disk of this machine would be a finding.
        ssh "10.0.0.$n" mount -t tmpfs none /var/lib
        ssh "10.0.0.$n" sh <"$package/preinstall.sh"
        ssh "10.0.0.$n" 'cat >/etc/default/holdfast' <"$package/holdfast.default"
    done
}

# unit VERB N…
unit() {
    local n
    for n in "${@:2}"; do ssh "10.0.0.$n" systemctl "$1" holdfast; done
}

# Kills members, and deletes their data. lose_disks N…
lose_disks() {
    local n
    for n; do ssh "10.0.0.$n" pkill -KILL -x holdfast || true; done
    unit stop "$@"
    for n; do ssh "10.0.0.$n" find /var/lib/holdfast -mindepth 1 -delete; done
}

# Repeats a command until it succeeds, for at most two minutes. eventually COMMAND…
eventually() {
    local deadline=$((SECONDS + 120))
    until "$@"; do
        [ $SECONDS -lt $deadline ] || { echo "$* keeps failing" >&2 && exit 1; }
        sleep 0.5
    done
}

# has_logged N TEXT
has_logged() { grep -qs "$2" "10.0.0.$1/var/log/holdfast.log"; }

# Runs a write, and prints its revision. revision_of ARGUMENT…
revision_of() { holdfast "$@" -w json | grep -oP '"revision":\K\d+'; }

# Stores a named backup, and prints its time. time_of_backup NAME
time_of_backup() { holdfast backup create "$1" | grep -oP 'as of \K\S+'; }

# Installs the files of `prod`. send N…
send() {
    local n
    for n; do holdfast setup script prod "m$n" | ssh "root@10.0.0.$n" sh; done
}

# Starts the cluster of machines.md, with the client `shop` and its key.
start_prod() {
    holdfast setup new prod m1=10.0.0.1 m2=10.0.0.2 m3=10.0.0.3 --backup-url file:///mnt/backups
    send 1 2 3
    export HOLDFAST_SETTINGS=$PWD/prod/admin
    eventually holdfast auth enable --add-root
    holdfast setup client prod shop --browser
    holdfast user add shop --no-password
    holdfast role add shop
    holdfast role grant-permission shop readwrite /shop/ --prefix
    holdfast user grant-role shop shop
    holdfast put /shop/greeting hello
    holdfast check --strict --wait 2m
}

# Writes the settings of members that `holdfast setup` does not manage. configure N…
configure() {
    local n
    for n; do
        ssh "10.0.0.$n" install -d -m 700 -o holdfast -g holdfast /var/lib/holdfast
        ssh "10.0.0.$n" 'cat >/etc/default/holdfast' <<END
HOLDFAST_NAME=m$n
HOLDFAST_LISTEN_CLIENT_URLS=http://10.0.0.$n:2379,http://127.0.0.1:2379
HOLDFAST_ADVERTISE_CLIENT_URLS=http://10.0.0.$n:2379
HOLDFAST_LISTEN_PEER_URLS=http://10.0.0.$n:2380
HOLDFAST_INITIAL_ADVERTISE_PEER_URLS=http://10.0.0.$n:2380
HOLDFAST_INITIAL_CLUSTER=m1=http://10.0.0.1:2380,m2=http://10.0.0.2:2380,m3=http://10.0.0.3:2380
END
    done
}

# Adds such a member, with an empty data directory, to the cluster of another one. join N OTHER
join() {
    eventually holdfast member add "m$1" --peer-urls "http://10.0.0.$1:2380" --endpoints "10.0.0.$2:2379" >added
    sed -n 's/^ETCD_INITIAL_CLUSTER/HOLDFAST_INITIAL_CLUSTER/p' added | ssh "10.0.0.$1" 'cat >>/etc/default/holdfast'
    unit start "$1"
    eventually holdfast get joined --endpoints "10.0.0.$1:2379"
}
