//! Cases in which a command or its advice could lose data, hide a loss, or give too much access.

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use tests::{Server, pages, programs, wait};

use super::LIMIT;
use super::shell::Shell;

const BACKUPS: &str = "--backup-url=file://$PWD/backups";

#[test]
fn undo_of_a_revert_keeps_later_writes() -> Result<()> {
    let shell = Shell::start(Server::Holdfast, &[])?;
    let reverted = shell.run(
        "holdfast put a old; holdfast put b old; holdfast del a c
         holdfast revert --all --revision 3 --yes",
    )?;
    let (_, undo) = reverted.trim().split_once("To undo this: ").context(reverted.clone())?;
    shell.run(&format!("holdfast put b new; holdfast put c new; {undo} --yes"))?;
    let left = shell.run("holdfast get a z")?;
    ensure!(left == "b\nnew\nc\nnew\n", "the store has {left:?}");
    Ok(())
}

#[test]
fn history_suggests_the_deletion_and_not_a_later_end_of_a_lease() -> Result<()> {
    let shell = Shell::start(Server::Holdfast, &[BACKUPS])?;
    shell.run(
        "holdfast backup create first; lease=($(holdfast lease grant 3600))
         holdfast put lock 1 --lease ${lease[1]}; holdfast put data 1; holdfast del data
         holdfast lease revoke ${lease[1]}
         holdfast backup create last; holdfast snapshot save file",
    )?;
    for source in ["", "--snapshot-file file", "--backup-url $url"] {
        shell.says(&format!("holdfast history --all {source}"), "what 4 deleted")?;
    }
    // The put with the lease is no longer in the history.
    shell.says("holdfast compact 3; holdfast history --all", "what 4 deleted").map(drop)
}

#[test]
fn history_names_a_damaged_backup_file_and_shows_the_others() -> Result<()> {
    let shell = Shell::start(Server::Holdfast, &[])?;
    let stored = programs::workspace().join("tests/suite/process/formats/backups-3");
    shell.run(&format!(
        "cp -R '{}'/* backups; echo damage >backups/*/changes/20261231T105902.572Z-*",
        stored.display()
    ))?;
    let said =
        shell.run("holdfast history --all --backup-url $url --since 2020-01-01T00:00:00Z")?;
    for part in ["20261231T105902.572Z", "lack the changes of revisions 2 to 3", "\n4 ", "\n5 "] {
        ensure!(said.contains(part), "{part:?} is missing: {said}");
    }
    Ok(())
}

#[test]
fn mistyped_namespace_gives_no_empty_dump_or_difference() -> Result<()> {
    let shell = Shell::start(Server::Holdfast, &[])?;
    shell.run("holdfast put /registry/namespaces/shop 1")?;
    for words in ["dump --file saved", "diff --revision 2", "revert --revision 2 --yes"] {
        let command = format!("holdfast {words} --namespace");
        shell.says(&format!("! {command} shpo"), "there is no namespace shpo")?;
        shell.run(&format!("{command} shop"))?;
    }
    Ok(())
}

/// A time such as `10m ago` would name another moment when the command is repeated.
#[test]
fn failed_revert_names_the_revision_to_continue_with() -> Result<()> {
    let shell = Shell::start(Server::Holdfast, &[])?;
    shell.run(
        "holdfast put a 1; holdfast del a; holdfast user add root:a; holdfast user add app:b
         holdfast role add app; holdfast user grant-role app app
         holdfast role grant-permission app read a; holdfast auth enable",
    )?;
    let revert = "! holdfast --user app:b revert a --revision 2 --yes";
    shell.says(revert, "with --revision 2 as its point in time").map(drop)
}

/// The length in bytes at which journald splits a line by default (`LineMax`).
const JOURNALD_LINE_MAX: usize = 48 << 10;

#[test]
fn audit_log_fits_the_lines_of_journald_even_if_every_byte_of_the_keys_is_escaped() -> Result<()> {
    let mut shell = Shell::start(Server::Holdfast, &["--audit-log"])?;
    shell.run(
        r#"long() { head -c 2000 /dev/zero | tr '\0' "$1"; }
        { echo; for n in {1..20}; do echo "del $(long '\021') $(long '\022')"; done; echo; echo; } |
            holdfast txn"#,
    )?;
    shell.cluster.process_mut(0)?.wait_for("\"executed\"", LIMIT)?;
    let log = shell.cluster.process_mut(0)?.said();
    let longest = log.lines().map(str::len).max().unwrap_or_default();
    ensure!((14 << 10..JOURNALD_LINE_MAX).contains(&longest), "a line has {longest} bytes");
    ensure!(log.matches(r#"delete \""#).count() == 20, "deletions are missing");
    Ok(())
}

#[test]
fn log_lines_that_cannot_be_written_are_counted_and_reach_the_other_outputs() -> Result<()> {
    let flags = ["--audit-log", "--log-outputs=/dev/full,stderr"];
    let mut shell = Shell::start(Server::Holdfast, &flags)?;
    shell.run("holdfast del order")?;
    shell.cluster.process_mut(0)?.wait_for("\"DeleteRange\"", LIMIT)?;
    let page = pages::get(&shell.cluster.client_url(0), "/metrics")?;
    let lost = page.lines().find_map(|line| line.strip_prefix("holdfast_log_lines_lost_total "));
    ensure!(lost.is_some_and(|lost| lost != "0"), "the metric is {lost:?}");
    Ok(())
}

#[test]
fn audit_log_splits_a_long_transaction_and_keeps_every_key() -> Result<()> {
    let mut shell = Shell::start(Server::Holdfast, &["--audit-log", "--max-txn-ops=1000"])?;
    shell.run(r"{ echo; printf 'put %0200d v\n' {1..1000}; echo; echo; } | holdfast txn")?;
    shell.cluster.process_mut(0)?.wait_for("\"executed\"", LIMIT)?;
    let log = shell.cluster.process_mut(0)?.said();
    let lines = Vec::from_iter(log.lines().flat_map(serde_json::from_str::<Value>));
    let lines = lines.iter().filter(|line| line["revision"] == 2);
    let parts = lines.filter_map(|line| line["operations"].as_str().or(line["executed"].as_str()));
    let parts = Vec::from_iter(parts);
    ensure!(log.lines().all(|line| line.len() < JOURNALD_LINE_MAX), "a line is too long");
    let expected = Vec::from_iter((1..=1000).map(|key| format!("put \"{key:0200}\"")));
    ensure!(parts.join(", ") == expected.join(", "), "the {} parts differ", parts.len());
    Ok(())
}

#[test]
fn added_machine_has_its_own_keys_and_no_machine_founds_another_cluster() -> Result<()> {
    let shell = Shell::start(Server::Holdfast, &[])?;
    shell.run(
        "holdfast setup new c a=127.0.0.1; echo HOLDFAST_FORCE_NEW_CLUSTER=true >>c/a/settings
         holdfast setup add c b=127.0.0.2",
    )?;
    for machine in ["a", "b"] {
        shell.says(&format!("cat c/{machine}/settings"), "INITIAL_CLUSTER_STATE=existing")?;
    }
    shell.run("! grep FORCE_NEW_CLUSTER c/b/settings")?;
    for key in ["member.key", "peer.key"] {
        shell.says(&format!("! cmp c/a/{key} c/b/{key}"), "differ")?;
    }
    Ok(())
}

#[test]
fn certificate_of_a_machine_is_no_login_of_the_user_with_its_name() -> Result<()> {
    let shell = Shell::start(Server::Holdfast, &[])?;
    shell.run("holdfast setup new c root=127.0.0.1")?;
    shell.says("grep -v ^- c/root/member.crt | base64 -d", "member root").map(drop)
}

#[test]
fn setup_does_not_copy_a_members_data_to_another_machine() -> Result<()> {
    let shell = Shell::start(Server::Holdfast, &[])?;
    shell.run("holdfast setup new c a=127.0.0.1; mkdir -p c/a/data/member")?;
    shell.says("! holdfast setup add c b=127.0.0.2", "holds a member's data").map(drop)
}

#[test]
fn only_administrators_see_why_backups_fail() -> Result<()> {
    // No directory can be created below the program.
    let shell = Shell::start(Server::Holdfast, &["--backup-url=file://$PWD/holdfast/private"])?;
    shell.run("holdfast user add root:a; holdfast user add app:b; holdfast auth enable")?;
    let cause = || shell.says("! holdfast check --user root:a", "private").ok();
    wait::until("the cause in the administrator's check", LIMIT, cause)?;
    let said = shell.says("! holdfast check --user app:b", "backups fail")?;
    ensure!(!said.contains("private"), "{said}");
    Ok(())
}

#[test]
fn conditional_restore_fills_an_empty_member_directory_and_keeps_a_member() -> Result<()> {
    let shell = Shell::start(Server::Holdfast, &[])?;
    let restore = "holdfast snapshot restore file --data-dir data --if-no-data";
    shell.run(&format!("holdfast snapshot save file; mkdir -p data/member; {restore}"))?;
    shell.says(&format!("rm file; {restore}"), "holds a member, so nothing is restored").map(drop)
}
