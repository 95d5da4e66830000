# An administrator's computer lacks the backups in one of three ways.
# shellcheck shell=bash disable=SC2154,SC2086 # lib.sh sets the variables, each to one word
missing() { unshare --mount sh -c 'mount -t tmpfs none /mnt && PATH=bin exec holdfast "$@"' sh "$@"; }
unmounted() { unshare --mount sh -c 'mount -t tmpfs none backups && exec holdfast "$@"' sh "$@"; }
forbidden() { setpriv --reuid 1500 --regid 1500 --clear-groups holdfast "$@"; }
key=--backup-encryption-key-file=/etc/backup.key
cp -p key /etc/backup.key
sed -i /^holdfast:/d /etc/passwd
useradd --non-unique --system --uid 901 --gid 1 holdfast

start 1 901
start 2 901
await holdfast put order 1
await holdfast backup create first
for computer in missing unmounted forbidden; do
    says ' first ' $computer backup status $url
    says 'can be restored as of .* with 1 keys' $computer backup verify $url $key
    says '^order$' $computer get order --backup-url $url $key
    says '0 keys would be put back' $computer backup revert $url $key --snapshot first --dry-run
    install -d -m 777 $computer
    says ', 1 keys' $computer backup restore $url $key --data-dir $computer/data
done

# One member has no majority, and still sends the files.
stop 1
says 'Reading the backups through http://10.0.0.2' unmounted backup verify $url $key
grep -q 'can be restored' <<<"$said"

stop 2
ssh() { [ "$1" = root@10.0.0.1 ] && sh -c "${*:2}"; }
for computer in missing unmounted forbidden; do
    for command in "verify $key" status; do
        says 'No member sends the backups' $computer backup $command $url
        says ' first ' eval "$(grep -o 'ssh [^`]*' <<<"$said")"
    done
done
