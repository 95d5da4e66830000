# shellcheck shell=sh
# Each line runs in a shell of its own, in which `c` is etcdctl or holdfast.

# Keys
c put a 1
c put a 2 --prev-kv
c -w json put a 3 --prev-kv
c put a 4 --prev-kv -w fields
c put b ''
c put -- b/1 -1
printf 'two\nlines\t\001\377 "é"' | c put b/2
c put b/3
c put a --ignore-value
c put a 1 --ignore-value
c put missing --ignore-value
c put '' 1
c put a 1 --lease xyz
c put a 1 --lease 5
c get a
c get missing
c get a --debug=false
c get missing -wjson
for w in simple json fields; do c get --prefix '' -w $w; c get b/ --prefix --hex --write-out=$w; done
ETCDCTL_WRITE_OUT=json ETCDCTL_PREFIX=true c get b
c get a b/2
c get b --from-key --keys-only
c get b --prefix --limit 1 -w json
c get b --prefix=false
c get b --prefix --print-value-only --order descend
c get '' --prefix --sort-by MODIFY --keys-only
c get '' --prefix --count-only -w fields
c get '' --prefix --stream --limit 2 -w json
c get '' --prefix --min-mod-rev 7 --max-create-rev 7 --keys-only
c get a --rev 2 --consistency s
c get a --rev 99
c get
c get a --count-only
c get a --print-value-only -w json
c get a b --prefix
c get a --prefix --from-key
c get a --order sideways
c get a --consistency x
c get a --limit many
c get a --min-mod-rev 3 --max-mod-rev 2
c get a --unknown
c get a -w table
c get a -w yaml
c del b/1 --prev-kv
c del b b0 --range --prev-kv -w json
c del missing -w fields
c del a b c

# Transactions
for w in simple json fields; do printf 'mod("a") > "0"\nvalue("a") != "x y"\n\nput t "1\\t2"\nget t\ndel t --prev-kv\n\n\n' | c txn -w $w; done
printf 'version("a") = "0"\n\n\nget a\n\n' | c txn -i
printf 'mod("a") > "0"\n\nput t 1\n' | c txn
printf 'mod(a) > 0\n\n\n\n' | c txn
printf '\nfrob a\n\n\n' | c txn

# Watches, which the failure of their command ends
for w in simple json fields; do c watch '' --prefix --rev 2 --prev-kv -w $w -- false; done
c watch a b --rev 5 --hex -- sh -c 'env | grep ^ETCD_WATCH | sort; false'
ETCDCTL_WATCH_KEY=a c watch --rev 5 -- false
c watch
c watch a b --prefix
c compaction 4
c compaction 4
c compaction x
c watch a --rev 1
c watch a --rev 1 -w json

# Hashes, before a key has the random ID of a lease
for w in simple json fields table; do c endpoint hashkv --cluster -w $w; done

# Leases. The remaining time is masked.
c lease list -w json
c lease grant 900 # sets ID
c put l 1 --lease "$ID"
c get l -w json
c get l -w fields --hex
for w in simple json fields; do c lease timetolive "$ID" --keys -w $w | sed 's/\([( :]\)\(8[0-9][0-9]\|900\)\([^0-9]\|$\)/\1TTL\3/g'; done
for w in simple json fields; do c lease list -w $w; c lease keep-alive --once "$ID" -w $w; done
c lease revoke "$ID"
c lease revoke "$ID"
c lease timetolive "$ID"
c lease timetolive "$ID" -w json
c lease keep-alive "$ID"
c lease keep-alive "$ID" --once
for w in json fields; do c lease grant 900 -w $w | sed 's/\("ID" *: *\)[0-9]*/\1/'; done
c lease grant soon
c lease revoke xyz

# Members. The order of two members depends on their IDs.
for w in simple json fields table; do c member list -w $w; c member list -w $w --hex; done
for w in simple json fields table; do c endpoint status -w $w | sed 's/[0-9]\+/N/g; s/ \+/ /g'; done
c endpoint health | cut -d = -f 1
c endpoint health -w json | sed 's/"took":"[^"]*"//'
c defrag | sed 's/took.*//'
for w in simple json fields; do c alarm list -w $w; c alarm disarm -w $w; done
c member add new --learner --peer-urls http://127.0.0.1:1 | sed '/CLUSTER=/s/[",]/\n/g' | sort # sets ID
c member list | grep unstarted
c member update "$ID" --peer-urls http://127.0.0.1:2
c member promote "$ID"
c move-leader "$ID"
c member remove "$ID"
c member remove "$ID"
c member remove xyz
c member add new
c move-leader "$(c member list | cut -d , -f 1)"

# Users and roles
c auth enable
c user add root:secret
echo pw | c user add alice --interactive=false
c user add bob --no-password -w json
c user add bob --new-user-password x
c user add :x
c role add app
c role grant-permission app readwrite /app/ --prefix
c role grant-permission app READ a
c role grant-permission app write m n -w fields
c role grant-permission app read x --from-key -w json
c role grant-permission app all a
for w in simple json fields; do c role get app -w $w; c role list -w $w; done
c user grant-role alice app
for w in simple json; do c user get alice -w $w; c user list -w $w; c auth status -w $w; done
c user get alice --detail
c auth enable
c get a
c --user alice:pw get a
c --user alice --password wrong get a
ETCDCTL_USER=alice ETCDCTL_PASSWORD=pw c put a 1
c --user alice:pw watch secret
c --user root:secret role get root
c --user root:secret auth disable
echo new | c user passwd alice --interactive=false
c role revoke-permission app a
c role revoke-permission app /app/ --prefix
c role revoke-permission app x --from-key
c user revoke-role alice app
c user delete alice
c role delete app
c role get app
