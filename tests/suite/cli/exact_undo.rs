//! Runs the commands that `history`, `undo`, `revert` and `load` print, beside other clients.

use anyhow::{Result, ensure};
use tests::Server;

use super::shell::Shell;

#[test]
fn undo_names_keys_that_were_changed_since_also_from_a_snapshot() -> Result<()> {
    let shell = Shell::start(Server::Holdfast, &[])?;
    shell.run(
        "for key in a b c z; do holdfast put $key old; done; holdfast del a d
         holdfast snapshot save file; holdfast put b new; holdfast put c new; holdfast del c
         holdfast del z; echo 6 >list",
    )?;
    let plan =
        "deleted  a\nLeft alone, because changed since: b\nLeft alone, because changed since: c\n";
    for words in ["6", "@list", "6 --snapshot-file file"] {
        shell.says(&format!("holdfast undo {words} --all --dry-run"), plan)?;
    }
    for (words, refusal) in [
        ("6 --all", "no terminal"),
        ("6 --yes", "no keys are selected"),
        ("6-99 --all --yes", "in the future"),
        ("7 --all --yes --snapshot-file file", "up to 6"),
    ] {
        shell.says(&format!("! holdfast undo {words}"), refusal)?;
    }
    shell.says("holdfast compact 8; ! holdfast undo 6 --all --yes", "--snapshot-file")?;
    shell.says("holdfast undo 6 --all --yes --snapshot-file file", "7 to 7 are unknown")?;
    shell.says("holdfast get a zz | xargs -I{} printf '{} '; echo .", "a old b new .").map(drop)
}

#[test]
fn interrupted_load_prints_an_undo_that_keeps_the_writes_of_a_client() -> Result<()> {
    interrupt_load("INT", 130)
}

#[test]
fn load_that_loses_its_terminal_prints_its_undo() -> Result<()> {
    interrupt_load("HUP", 129)
}

fn interrupt_load(signal: &str, status: u8) -> Result<()> {
    // The signal has thousands of small transactions to arrive in.
    let shell = Shell::start(Server::Holdfast, &["--max-txn-ops=2"])?;
    shell.run(&format!("echo {signal} >signal"))?;
    let said = shell.run(
        r#"seq -f '{"key":"k/%.0f","value":"v"}' 6000 >file
        env --default-signal=HUP holdfast load file 2>said & loading=$!
           until [ "$(holdfast get k/1)" ]; do kill -0 $loading; done
           kill -STOP $loading; holdfast put k/order paid; holdfast put k/1 theirs
           kill -$(cat signal) $loading; kill -CONT $loading
           wait $loading || echo "status $?"; grep interrupted said; grep 'To undo' said"#,
    )?;
    ensure!(said.contains(&format!("status {status}")), "{said}");
    shell.follow(&said, "Left alone: 1 key changed since")?;
    let left = shell.run("holdfast get k/ --prefix")?;
    ensure!(left == "k/1\ntheirs\nk/order\npaid\n", "the store has {left}");
    Ok(())
}

#[test]
fn interrupted_undo_and_revert_print_an_undo_that_keeps_the_writes_of_a_client() -> Result<()> {
    for words in ["undo $deleted", "revert --revision $((deleted - 1))"] {
        let shell = Shell::start(Server::Holdfast, &["--max-txn-ops=2"])?;
        let said = shell.run(&format!(
            r#"seq -f '{{"key":"k/%.0f","value":"v"}}' 3000 | holdfast load - 2>said
               deleted=$(holdfast del k/ --prefix -w json | grep -o 'revision":[0-9]*' |
                   cut -d: -f2)
               holdfast {words} --prefix k/ --yes >said 2>&1 & writing=$!
               until [ "$(holdfast get k/1)" ]; do kill -0 $writing; done
               kill -STOP $writing; holdfast put k/order paid; holdfast put k/1 theirs
               kill -INT $writing; kill -CONT $writing
               wait $writing || echo "status $?"; grep 'To undo' said"#
        ))?;
        ensure!(said.contains("status 130"), "{said}");
        shell.follow(&said, "Left alone: 1 key changed since")?;
        let left = shell.run("holdfast get k/ --prefix")?;
        ensure!(left == "k/1\ntheirs\nk/order\npaid\n", "the store has {left}");
    }
    Ok(())
}

#[test]
fn undo_of_a_load_needs_only_the_permissions_for_its_prefixes() -> Result<()> {
    let shell = Shell::start(Server::Holdfast, &[])?;
    let said = shell.run(
        r#"holdfast user add root:a; holdfast user add app:b; holdfast role add app
           for it in /a/ /b/; do holdfast role grant-permission app readwrite $it --prefix; done
           holdfast user grant-role app app; holdfast auth enable
           printf '{"key":"%s","value":""}\n' /{a,b}/{1,2} | holdfast load - --user app:b"#,
    )?;
    shell.follow(&format!("{}:b", said.trim()), "and 4 deleted").map(drop)
}

#[test]
fn exports_of_etcdctl_and_consul_are_loaded_or_refused_as_a_whole() -> Result<()> {
    let shell = Shell::start(Server::Holdfast, &[])?;
    shell.run(
        r"printf '\0\377' | holdfast put $'a\xff'; holdfast put b ''; holdfast dump --all >first
          lease=($(holdfast lease grant 3600)); holdfast put c 1 --lease ${lease[1]}
          holdfast get a z -w json >file",
    )?;
    shell.says("! holdfast get a z -w json --keys-only | holdfast load - --yes", "nothing was")?;
    shell.says("holdfast get a z -w json --limit 1 | holdfast load -", "--limit")?;
    shell.says("holdfast del a z; ! head -c -9 file | holdfast load -", "etcdctl get")?;
    shell.says("holdfast load file; holdfast dump --all | cmp - first", "1 key had a lease")?;
    let entry = r#"{"key": "d/e", "flags": 7, "value": "aGk="}"#;
    shell.says(&format!("! holdfast load - <<<'[{entry},{entry}]'"), "twice")?;
    shell.says(r#"! holdfast load - <<<'[{"key": "Yg==", "value": ""}]'"#, "consul kv export")?;
    shell.says(&format!("holdfast load - <<<'\u{feff}[\r\n\t{entry}]'"), "flags of 1 key")?;
    shell.says("holdfast get d/e", "\nhi\n").map(drop)
}
