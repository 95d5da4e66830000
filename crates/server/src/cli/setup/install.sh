#!/bin/sh
# Installs the files of one machine of a Holdfast cluster. `holdfast setup script` appends the calls.
set -eu
umask 077
target=/etc/holdfast
defaults=/etc/default/holdfast
# The directory of the backups. Empty if they are in an object store.
backups=
# This cluster's path below that directory, or empty.
backup_prefix=

refuse() {
    echo "holdfast: nothing was installed: $*" >&2
    exit 1
}

begin() {
    [ "$(id -u)" = 0 ] || refuse "run this as root"
    getent passwd holdfast >/dev/null || refuse "install the package of Holdfast first"
    holdfast setup --help >/dev/null 2>&1 || refuse "install Holdfast 0.3.0 or later first"
    new=$(mktemp -d "$target.XXXXXX")
    trap 'rm -rf "$new"' EXIT
}

# add NAME BASE64
add() {
    mkdir -p "$(dirname "$new/$1")"
    echo "$2" | base64 -d >"$new/$1"
}

has_member() {
    [ -n "$(find "$1/member/" -type f -size +0 2>/dev/null)" ]
}

has_same_name_and_token() {
    cmp -s "$new/.identity" $target/.identity
}

# Each `setup add` without --existing writes a new random ID to `added`, also if it reuses a name.
is_same_member() {
    has_same_name_and_token && { [ ! -e "$new/added" ] || cmp -s "$new/added" $target/added; }
}

warn_unless_shared() {
    case $(stat -f -c %T "$1" 2>/dev/null) in
    ext* | xfs | btrfs | zfs | tmpfs | overlayfs)
        printf 'holdfast: warning: %s is on a local disk, but all members must share their backups\n' "$1" >&2
        ;;
    esac
}

# Prints the IDs of the users who own lineages that the user holdfast cannot read.
other_owners() {
    for lineage in "$backups/$backup_prefix"/????????????????/; do
        [ ! -d "$lineage" ] || runuser -u holdfast -- test -r "$lineage" || stat -c %u "$lineage"
    done | sort -u
}

# Succeeds if the user holdfast can read some lineage. That one may be the running cluster's.
reads_a_lineage() {
    for lineage in "$backups/$backup_prefix"/????????????????/; do
        [ ! -d "$lineage" ] || ! runuser -u holdfast -- test -r "$lineage" || return 0
    done
    return 1
}

is_free_system_id() {
    case $1 in '' | *[!0-9]*) return 1 ;; esac
    [ "$1" -lt 1000 ] && ! getent passwd "$1" >/dev/null
}

# The package takes the next free user ID, but a shared file system compares the numbers. So a
# machine without a member takes the ID of the other members, if it can.
# match_user_id DATA_DIRECTORY OTHER_WRITABLE_DIRECTORY…
match_user_id() {
    owner=$(other_owners) own=$(id -u holdfast)
    [ -n "$owner" ] || return 0
    if is_free_system_id "$owner" && ! reads_a_lineage && ! has_member "$1" && usermod --uid "$owner" holdfast; then
        for directory in "$@"; do
            [ "$directory" = "$backups" ] || [ ! -e "$directory" ] || chown -R --from="$own" holdfast "$directory/"
        done
        echo "Changed the ID of the user holdfast from $own to $owner, which owns the backups in $backups." >&2
    else
        echo "holdfast: warning: the user holdfast has ID $own here, and cannot read backups of user ID $owner in $backups." \
            'Do not change their owner: see "Machines with different user IDs" in the manual' >&2
    fi
}

# Prints a key file in the same way, whichever editor has saved it.
keys() {
    LC_ALL=C tr -cd 'A-Za-z0-9+/=\n' <"$1" | grep .
}

# An older copy of the cluster's directory would take back a new key or a revocation.
refuse_older_files() {
    older="use the newest copy of the cluster's directory. If that is lost,"
    if [ -s $target/backup.key ] && [ -e "$new/backup.key" ]; then
        case $(keys "$new/backup.key") in
        *"$(keys $target/backup.key | head -n 1)"*) ;;
        *) refuse "these files lack the first key of $target/backup.key, which backups may need: $older add its lines to each backup.key there" ;;
        esac
    fi
    if [ -s $target/.revoked ] && grep -qvxFf "$new/.revoked" $target/.revoked; then
        refuse "these files lack revocations: $older copy settings and *.crl from $target to this machine's directory there"
    fi
}

unit_word() {
    printf %s "$1" | sed 's/["\\]/\\&/g; s/%/%%/g'
}

# finish DATA_DIRECTORY OTHER_WRITABLE_DIRECTORY…
finish() {
    data=$1
    shift
    printf %s "$data" >"$new/.data"
    installed=$(cat $target/.data 2>/dev/null) || installed=/var/lib/holdfast
    if has_same_name_and_token; then refuse_older_files; fi
    if is_same_member; then
        ! has_member "$installed" || has_member "$data" ||
            refuse "the member would start empty. Stop holdfast, and move $installed/member to $data"
    else
        for directory in "$installed" "$data"; do
            ! has_member "$directory" ||
                refuse "$directory holds another member, which may have the only copy of its data. Check that this is the right machine." \
                    "If it is still a member of your cluster, leave its data alone: run 'holdfast setup remove' for it, and 'holdfast setup add --existing'." \
                    "Only if it was removed from its cluster, or you have given that cluster up, stop holdfast, move $directory/member away, and keep it"
        done
        ! systemctl is-active --quiet holdfast || refuse "another member runs here"
        [ ! -e $target ] || mv -T $target "$(mktemp -d $target.old-XXXXXX)"
    fi
    chgrp -R holdfast "$new"
    chmod -R g+rX "$new"
    # A running member reads the files again, so each is replaced at once. Old keys and settings stay.
    (cd "$new" && find . -type f) | while IFS= read -r file; do
        install -d -m 750 -g holdfast $target "$(dirname "$target/$file")"
        cmp -s "$new/$file" "$target/$file" || mv --backup=numbered "$new/$file" "$target/$file"
    done
    if ! grep -qsx "HOLDFAST_SETTINGS=$target" $defaults; then
        [ ! -e $defaults ] || cp -p --backup=numbered $defaults $defaults.before-setup
        printf '%s\n' "# Variables here win over $target/settings." "HOLDFAST_SETTINGS=$target" \
            HOLDFAST_DATA_DIR= >$defaults
    fi
    if [ -n "$backups" ]; then
        warn_unless_shared "$backups"
        match_user_id "$data" "$@"
    fi
    [ -e "$data" ] || install -d -m 700 -o holdfast -g holdfast "$data"
    install -d -m 755 /etc/systemd/system/holdfast.service.d
    unit=/etc/systemd/system/holdfast.service.d/setup.conf
    # Without its disk, the member would start empty.
    printf '[Unit]\nRequiresMountsFor="%s"\n[Service]\n' "$(unit_word "$data")" >$unit
    chmod 644 $unit
    for directory in "$data" "$@"; do
        printf 'ReadWritePaths="-%s"\n' "$(unit_word "$directory")" >>$unit
        runuser -u holdfast -- test -w "$directory" ||
            printf 'holdfast: warning: the user holdfast cannot write to %s\n' "$directory" >&2
    done
    systemctl daemon-reload
    echo "Installed $target. A running member takes new certificates within a second, and new settings at its next start."
}
