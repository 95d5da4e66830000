# Runs the `sh` blocks of a page of the manual, and compares their output with the `text` blocks.
#
# A script calls `open_page`, then `follow` or `follow_to_failure` for each block, and `close_page`.
# A block runs on a terminal, as it does for a reader. If its first line is like `# on m2` or
# `# on m1, m2 and m3`, it runs on those machines.
# shellcheck shell=bash source=tests/guides/lib.sh
. "$(dirname "$0")/lib.sh"

# Splits a page into the files page/ANCHOR.N.sh, for the Nth `sh` block below a heading, and
# page/ANCHOR.N.text for the output that the page shows for it. open_page PAGE
open_page() {
    page=$1
    mkdir page
    awk '
        /^ *```/ && !is_code {
            is_code = 1
            indent = index($0, "`")
            if ($1 == "```sh") file = "page/" anchor "." ++count ".sh"
            else if ($1 == "```text") file = "page/" anchor "." count ".text"
            next
        }
        /^ *```/ { is_code = 0; close(file); file = ""; next }
        file { print substr($0, indent) >>file }
        !is_code && /^#/ {
            anchor = tolower($0)
            gsub(/^#+ |[^a-z0-9 -]/, "", anchor)
            gsub(/ /, "-", anchor)
            count = 0
        }' "$repository_root/docs/$page"
}

# Prints what a terminal has received, without colours and progress bars. It leaves out the warning
# about a local repository, which these machines cause and a reader's do not.
screen_of() {
    sed -E 's/\r$//; s/.*\r//; s/\x1b\[[0-9;]*[A-Za-z]//g; s/^Reading .* left//
        /is on a local disk, but all members/d' "$1"
}

# Drops what differs between runs: IDs, numbers and their units, who leads, and where lines break.
normalized() {
    tr -s ' \n' ' ' | sed -E 's/\b[0-9a-f]{12,16}\b/0/g; s/[0-9]+(\.[0-9]+)?/0/g; s/0 kB/0 B/g
        s/0 (key|file)s/0 \1/g; s/0 follower/0 leader/g; s/KEYS -/KEYS 0/g
        s/---+/---/g; s/ ?… ?/…/g; s/^ | $//g'
}

# Succeeds if the page shows this output. `…` stands for any text. fits SHOWN PRINTED
fits() {
    local pattern
    pattern=$(normalized <"$1" | sed 's/[][\\*?(]/\\&/g; s/…/*/g')
    # shellcheck disable=SC2053 # it is a pattern
    [[ $(normalized <"$2") == $pattern ]]
}

# Runs a block, and returns the status of its first command that fails. The sed script in `adapt`
# replaces the example's values, such as times, with those of this run. run_block ANCHOR.N
run_block() {
    local block=page/$1 status=0 machines n shell='bash -eo pipefail'
    echo "=== $page#$1, at $SECONDS s"
    sed -E "${adapt-}" "$block.sh" >commands
    machines=$(sed -n '1s/^# on m//p' commands | grep -o '[0-9]' || true)
    if [ -z "$machines" ]; then echo "$shell commands"; fi >session
    for n in $machines; do echo "ssh 10.0.0.$n 'cd && $shell $WORK/commands'"; done >>session
    script --quiet --return --command 'sh -e session </dev/null' /dev/null </dev/null >terminal || status=$?
    screen_of terminal | tee "$block.printed"
    # The later blocks run in the reader's same shell.
    eval "$(grep '^export ' commands)"
    # One run reports all differences.
    if [ -e "$block.text" ] && ! fits "$block.text" "$block.printed"; then
        { echo "$page#$1 shows" && cat "$block.text" && echo 'but prints' && cat "$block.printed"; } >>differences
    fi
    return $status
}

# Runs these blocks below a heading, or all of them. follow ANCHOR [N…]
follow() {
    local numbers=${*:2} n
    [ -n "$numbers" ] || numbers=$(seq "$(find page -name "$1.*.sh" | wc -l)")
    for n in ${numbers:?no block is below $1}; do run_block "$1.$n"; done
}

# Runs a block that shows a failure. follow_to_failure ANCHOR N
follow_to_failure() {
    if run_block "$1.$2"; then echo "$page#$1.$2 has succeeded" >&2 && exit 1; fi
}

# Leaves out a block that cannot run here, and so must show no output. skip ANCHOR N
skip() {
    [ ! -e "page/$1.$2.text" ] || echo "$page#$1.$2 shows output that nothing compares" >>differences
    rm "page/$1.$2.sh"
}

# Fails if an output has differed, or a block has not run.
close_page() {
    local file
    for file in page/*.sh page/*.text; do
        [ -e "${file%.*}.printed" ] || echo "$page#${file#page/} was left out" >>differences
    done
    [ ! -e differences ] || { cat differences >&2 && exit 1; }
}
