//! `history`, `diff`, `revert`, `dump` and `load`, from all three sources and against etcd.

use anyhow::{Context, Result, ensure};
use tests::{Server, programs};

use super::shell::Shell;

/// Three keys are put, and one beside them. Revision 6 deletes two, 7 changes one, 8 creates one.
const ACCIDENT: &str = r#"
    for key in /app/a/1 /app/a/2 /app/b /apple; do holdfast put $key '{"size":1}'; done
    holdfast del /app/a/ --prefix; holdfast put /app/b '{"size":2}'; holdfast put /app/c new"#;

impl Shell {
    fn with_backups() -> Result<Shell> {
        let flags = ["--backup-url=file://$PWD/backups", "--backup-compression=zstd"];
        let shell = Shell::start(Server::Holdfast, &flags)?;
        shell.run(&format!(
            "holdfast backup create first; {ACCIDENT}; holdfast backup create last"
        ))?;
        Ok(shell)
    }

    /// Runs the command that ends a text.
    pub(super) fn follow(&self, said: &str, text: &str) -> Result<String> {
        let (_, words) = said.rsplit_once(": holdfast undo").context(said.to_owned())?;
        self.says(&format!("holdfast undo --yes {words}"), text)
    }
}

#[test]
fn deleted_prefix_returns_in_three_commands_and_that_can_be_undone() -> Result<()> {
    prefix_returns(Server::Holdfast)
}

fn prefix_returns(server: Server) -> Result<()> {
    let shell = Shell::start(server, &[])?;
    shell.run(&format!("{ACCIDENT}; holdfast dump --all --file before; holdfast compact 5"))?;
    let table = "8         put         1  /app/c\n7         put         1  /app/b\n\
                 6         deleted     2  /app/a/1\nThe history begins at revision 5.\n";
    let history = shell.says("holdfast history --prefix /app/ --prefix /app/a", table)?;
    shell.says("holdfast history /app/a/2", "6         deleted\n3         put      1  ")?;
    let lines = "deleted  /app/a/1\ndeleted  /app/a/2\nchanged  /app/b\ncreated  /app/c\n";
    shell.says("holdfast diff --prefix /app/ --revision 5", lines)?;
    shell.says("holdfast diff /app/b --revision 5 --values", "-  \"size\": 1\n  +  \"size\": 2")?;
    for (words, refusal) in [
        ("--prefix /app/ --revision 5", "no terminal"),
        ("--prefix /app/ --revision 5 --expect 0", "nothing was changed"),
        ("--prefix /app/ --revision 4 --yes", "the oldest one is 5"),
        ("--prefix /app/ --revision 99 --yes", "in the future"),
        ("--prefix /app/ --time 5m --yes", "--backup-url"),
        ("--prefix /app/ --revision 5 --yes --snapshot-file ''", "--snapshot-file"),
        ("--prefix '' --revision 5 --yes", "--all"),
        ("--revision 5 --yes", "no keys are selected"),
    ] {
        shell.says(&format!("! holdfast revert {words}"), refusal)?;
    }
    let reverted = shell.follow(&history, "2 keys were put back and 0 deleted")?;
    shell.says("holdfast diff --all --revision 5", "0 deleted, 1 changed, 1 created")?;
    shell.run("holdfast put /app/later 1")?;
    shell.follow(&reverted, "0 keys were put back and 2 deleted")?;
    shell.says("holdfast del /app/later", "1")?;
    shell.run("holdfast dump --all | cmp - before; holdfast snapshot save file")?;
    shell.says("holdfast revert --all --snapshot-file file --revision 5 --yes", "3 keys were")?;
    Ok(())
}

#[test]
fn user_needs_only_the_permissions_for_the_prefix() -> Result<()> {
    permissions_suffice(Server::Holdfast)
}

fn permissions_suffice(server: Server) -> Result<()> {
    let shell = Shell::start(server, &[])?;
    shell.run(&format!(
        "{ACCIDENT}; holdfast user add root:a; holdfast user add app:secret
         holdfast role add app; holdfast user grant-role app app
         holdfast role grant-permission app read /app/ --prefix
         holdfast role grant-permission app write /app/a/ --prefix; holdfast auth enable"
    ))?;
    let user = "holdfast --user app:secret";
    shell.says(&format!("{user} history --prefix /app/"), "--only deleted --user app\n")?;
    shell.says(&format!("! {user} history --prefix /app"), "permission denied")?;
    shell.says(&format!("! {user} revert /app/b --revision 5 --yes"), "permission denied")?;
    shell.says(&format!("{user} revert --prefix /app/a/ --revision 5 --yes"), "2 keys were")?;
    let load = format!("{user} dump --prefix /app/a/ | sed s/size/other/ | {user} load - --yes");
    shell.says(&load, "holdfast undo 10 --prefix /app/a/ --user app\n")?;
    Ok(())
}

#[test]
fn all_three_sources_give_the_same_answers() -> Result<()> {
    let shell = Shell::with_backups()?;
    shell.run("holdfast snapshot save file")?;
    for source in ["--snapshot-file file", "--backup-url $url"] {
        for words in
            ["revert --all --dry-run", "diff --all --values", "dump --all", "get /a --prefix"]
        {
            let run = |source| {
                shell.run(&format!(
                    "holdfast {words} --revision 5 {source} 2>notes | grep -v 'As of'"
                ))
            };
            ensure!(run("")? == run(source)?, "`{words} {source}` gives {}", run(source)?);
        }
        shell
            .says(&format!("holdfast usage {source} --endpoints unix://none:0"), "Total: 3 keys")?;
        shell.says(&format!("holdfast history --all {source}"), "deleted     2  /app/a/1\n5 ")?;
        shell.says(
            &format!("holdfast undo 6,8 --all --dry-run {source}"),
            "2 keys would be put back and 1 deleted",
        )?;
    }
    let history =
        shell.says("holdfast compact 8; holdfast history --all --backup-url $url", "TIME")?;
    shell.follow(&history, "2 keys were put back").map(drop)
}

#[test]
fn released_revert_names_keys() -> Result<()> {
    let shell = Shell::with_backups()?;
    let revert = "holdfast backup revert $url --revision 5";
    shell.says(
        &format!("{revert} --dry-run --prefix ''"),
        "created  /app/c\nwarning: the prefix is",
    )?;
    // The operator reads the file from the status of a pod.
    shell.run(&format!(
        "for n in 1 2 3; do holdfast put $(printf '/z%02000d' $n) v; done
         {revert} -w json --output-file result; grep /app/c result; test $(wc -c <result) -le 4096"
    ))?;
    shell.says("holdfast diff --all --revision 5", "0 deleted, 0 changed, 0 created").map(drop)
}

#[test]
fn odd_keys_stay_text_and_are_loaded_byte_for_byte() -> Result<()> {
    let shell = Shell::start(Server::Holdfast, &["--max-txn-ops=2"])?;
    let key = r"$'-a\n\e[2J\xff \'$(touch injected)'";
    shell.run(&format!(
        r"printf '\0\377\n' | holdfast put -- {key}; holdfast put b ''; holdfast put c 1
          holdfast dump --all >first; holdfast del -- {key}"
    ))?;
    let history = shell.run(&format!("holdfast history --all; holdfast history -- {key}"))?;
    let reverted = shell.follow(&history, r#"deleted  "-a\n\x1b[2J\xff '$(touch injected)""#)?;
    ensure!(!(history + &reverted).contains('\u{1b}'), "a control character was printed");
    shell.run("test ! -e injected; holdfast del '' --prefix")?;
    shell.says("! { cat first; echo cut; } | holdfast load -", "nothing was loaded: -: line 4")?;
    shell.says("tac first | holdfast load -; holdfast dump --all | cmp - first", "3 were put")?;
    shell.says("holdfast put c 2; ! holdfast load first", "changed  c")?;
    shell.says("holdfast load first --yes", "1 was put")?;
    shell.says("! holdfast dump --all --file first", "exists").map(drop)
}

#[test]
fn audit_log_says_who_deleted_what() -> Result<()> {
    let mut shell = Shell::start(Server::Holdfast, &["--audit-log"])?;
    let txn = r#"printf 'mod("x") > "0"\n\nput no 1\n\nput y 1\ndel /app/ --prefix\n\n'"#;
    shell.run(&format!("{ACCIDENT}; {txn} | holdfast txn"))?;
    let log = shell.cluster.process_mut(0)?.said();
    let lines = log.lines().filter_map(|line| serde_json::from_str::<serde_json::Value>(line).ok());
    let found = Vec::from_iter(lines.filter(|line| line["deleted"] == 2));
    let [range, txn] = &found[..] else { anyhow::bail!("{log}") };
    ensure!(range["revision"] == 6 && range["range_end"] == "/app/a0", "{range}");
    ensure!(range["client"].as_str().is_some_and(|it| it.starts_with("127.")), "{range}");
    ensure!(txn["executed"] == r#"put "y", delete "/app/".."/app0" (2)"#, "{txn}");
    Ok(())
}

#[cfg(feature = "all-levels")]
mod gate {
    use super::*;

    #[test]
    fn deleted_prefix_returns_in_etcd() -> Result<()> {
        programs::require(programs::etcd());
        prefix_returns(Server::Etcd)
    }

    #[test]
    fn user_of_etcd_needs_only_the_permissions_for_the_prefix() -> Result<()> {
        programs::require(programs::etcd());
        permissions_suffice(Server::Etcd)
    }

    /// `UNDO_KEYS=1000000` suits an optimised build.
    #[test]
    fn many_keys_and_large_values_return_with_little_memory() -> Result<()> {
        let keys = std::env::var("UNDO_KEYS").unwrap_or("12000".to_owned());
        let group = programs::require(tests::cgroup::Group::new(96));
        let shell = Shell::start(Server::Holdfast, &["--unsafe-no-fsync"])?;
        shell.run(&format!(
            r#"seq -f '{{"key":"k/%.0f","value":"v"}}' {keys} | holdfast load -
               for n in {{1..100}}; do head -c 1000000 /dev/zero | holdfast put k/5-$n; done
               holdfast del k/ --prefix"#
        ))?;
        let total = keys.parse::<u64>()? + 100;
        let history =
            shell.says("holdfast history --prefix k/ --limit 1", &format!(" {total}  k/1"))?;
        let (_, revert) = history.trim().rsplit_once(": ").context("there is no command")?;
        let words = group.shell_words().into_iter();
        let limited = String::from_iter(words.map(|word| format!("'{}' ", word.display())));
        let dir = env!("CARGO_TARGET_TMPDIR");
        shell.says(
            &format!("sh {limited} {revert} --yes --temp-dir '{dir}'"),
            &format!("{total} keys were"),
        )?;
        shell
            .says("holdfast get k/ --prefix --count-only -w json", &format!("\"count\":{total}"))?;
        Ok(())
    }

    #[test]
    fn released_revert_asks_although_its_output_is_logged() -> Result<()> {
        programs::require(programs::on_path("script"));
        let revert = "holdfast backup revert $url --revision 5";
        let typed =
            format!("echo n | SHELL=/bin/sh script -qc \"{revert} 2>&1 | tee log\" /dev/null");
        Shell::with_backups()?.says(&typed, "nothing was changed").map(drop)
    }
}
