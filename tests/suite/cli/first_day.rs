//! What a new user types before reading the manual, and what the commands then say.

use anyhow::{Result, ensure};
use tests::Server;

use super::shell::Shell;

#[test]
fn added_member_has_its_name_before_it_starts_and_hides_no_leader() -> Result<()> {
    let shell = Shell::start(Server::Holdfast, &[])?;
    shell.run("holdfast member add m4 --peer-urls http://127.0.0.1:4")?;
    let said = shell.says("holdfast put a 1; ! holdfast check", "has never started")?;
    ensure!(!said.contains("no leader") && !said.contains("recover"), "{said}");

    shell.says("! holdfast member remove m5", "(not started yet, at http://127.0.0.1:4)")?;
    shell.run("holdfast member update m4 --peer-urls http://127.0.0.1:5")?;
    shell.says("holdfast member list", "unstarted, , http://127.0.0.1:5")?;
    shell.run("holdfast member remove m4")?;
    let left = shell.run("holdfast member list")?;
    ensure!(left.lines().count() == 1 && left.contains(", started, m0"), "{left}");
    Ok(())
}

#[test]
fn prefix_after_the_key_selects_the_same_keys() -> Result<()> {
    let shell = Shell::start(Server::Holdfast, &[])?;
    shell.run(
        "holdfast put /app/a 1; holdfast put /other 2; holdfast del / --prefix
         cmp <(holdfast history /app/ --prefix) <(holdfast history --prefix /app/)
         holdfast undo 4 /app/ --prefix --yes",
    )?;
    let left = shell.run("holdfast get / --prefix")?;
    ensure!(left == "/app/a\n1\n", "the store has {left:?}");
    Ok(())
}

#[test]
fn check_reports_the_expiring_certificate_of_a_client_until_it_is_renewed() -> Result<()> {
    let shell = Shell::start(Server::Holdfast, &[])?;
    let check = "holdfast check --settings c/admin --endpoints $ETCDCTL_ENDPOINTS";
    let issue = |user| format!("holdfast setup client c {user} --valid-for 2d");
    shell.run(&format!("holdfast setup new c a=127.0.0.1; {}", issue("app")))?;
    let said = shell.says(&format!("! {check}"), "of the client app expires in")?;
    let remedy = said.split('`').find(|part| part.starts_with("holdfast setup client"));
    shell.run(remedy.unwrap_or("false"))?;
    let said = shell.run(check)?;
    ensure!(!said.contains("expires"), "{said}");

    shell.run(&format!("{}; rm -r c/clients/gone", issue("gone")))?;
    shell.says(check, "warning  the certificate in client.crt of the client gone").map(drop)
}

#[test]
fn comment_after_a_setting_is_reported_before_it_reaches_a_machine() -> Result<()> {
    let shell = Shell::start(Server::Holdfast, &[])?;
    shell.run("holdfast setup new c a=127.0.0.1")?;
    ensure!(shell.run("holdfast setup script c a >script")?.is_empty());
    shell.run("echo 'HOLDFAST_WAL_DIR=/log # fast disk' >>c/a/settings")?;
    shell.says("holdfast setup script c a >script", "HOLDFAST_WAL_DIR in line")?;
    shell.says("ETCDCTL_USER='app:a # b' holdfast version", "ETCDCTL_USER has a comment").map(drop)
}

#[test]
fn machine_that_is_added_again_keeps_its_own_settings_and_gets_the_shared_ones() -> Result<()> {
    let shell = Shell::start(Server::Holdfast, &[])?;
    shell.run(
        "holdfast setup new c a=127.0.0.1 b=127.0.0.2
         echo HOLDFAST_WAL_DIR=/log-of-a >>c/a/settings
         echo HOLDFAST_AUDIT_LOG=true >>c/a/settings
         sed -i 's|DATA_DIR=.*|DATA_DIR=/ssd|' c/b/settings
         printf 'HOLDFAST_%s\\n' CLIENT_THREADS=7 FORCE_NEW_CLUSTER=true \\
             LISTEN_METRICS_URLS=http://127.0.0.2:2381 >>c/b/settings
         holdfast setup remove c b; holdfast setup revoke c b
         sed -i s/RETENTION=1h/RETENTION=2h/ c/a/settings",
    )?;
    let check = |command: &str, present: &[&str], absent: &[&str]| {
        shell.says(command, "b keeps its own settings")?;
        let text = shell.run("holdfast setup script c b >script; cat c/b/settings")?;
        ensure!(present.iter().all(|part| text.contains(part)), "{text}");
        ensure!(!absent.iter().any(|part| text.contains(part)), "{text}");
        Ok(())
    };
    check(
        "holdfast setup add c b=127.0.0.2",
        &["DATA_DIR=/ssd", "127.0.0.2:2381", "THREADS=7", "RETENTION=2h", "PEER_CRL", "AUDIT_LOG"],
        &["/var/lib", "WAL_DIR", "FORCE_NEW_CLUSTER"],
    )?;
    // The latest removal counts, and another address leaves no trace of the old one.
    check(
        "sed -i s/ssd/nvme/ c/b/settings; holdfast setup remove c b
         holdfast setup add c b=127.0.0.3",
        &["DATA_DIR=/nvme"],
        &["127.0.0.2"],
    )?;
    // Releases before 0.5.0 have left no record of the differences.
    check(
        "holdfast setup remove c b; rm c/removed/b-3/.own-settings
         holdfast setup add c b=127.0.0.3",
        &["DATA_DIR=/nvme", "THREADS=7"],
        &["WAL_DIR"],
    )?;
    shell.says("holdfast setup add c new=127.0.0.4; cat c/new/settings", "/log-of-a").map(drop)
}

#[test]
fn machine_that_missed_a_longer_retention_gets_it_when_it_is_added_again() -> Result<()> {
    let shell = Shell::start(Server::Holdfast, &[])?;
    shell.run(
        "holdfast setup new c a=127.0.0.1 b=127.0.0.2 --backup-url file:///mnt/backups
         echo HOLDFAST_BACKUP_RETENTION=2160h >>c/a/settings
         holdfast setup remove c b",
    )?;
    shell.says("holdfast setup add c b=127.0.0.2", "b gets these settings from the other")?;
    shell.says("cat c/b/settings", "BACKUP_RETENTION=2160h").map(drop)
}

#[cfg(feature = "all-levels")]
mod gate {
    use tests::programs;

    use super::*;

    #[test]
    fn terminal_shows_what_an_undo_will_do_and_a_pipe_what_has_happened() -> Result<()> {
        programs::require(programs::on_path("script"));
        let shell = Shell::start(Server::Holdfast, &[])?;
        shell.run(
            "holdfast put a 1; holdfast put b 1; holdfast del a
             holdfast put b 2; holdfast put c 1",
        )?;
        let undo = "holdfast undo 4-6 --all";
        let actions = "Planned changes:\r\n  create     a\r\n  overwrite  b\r\n  delete     c\r\n";
        for redirection in ["", ">piped"] {
            let typed = format!("! SHELL=/bin/sh script -qec '{undo} {redirection}' log <<<n");
            let said = shell.says(&typed, actions)?;
            ensure!(!said.contains("deleted  a"), "{said}");
        }
        shell.says("cat piped", "deleted  a\nchanged  b\ncreated  c\n").map(drop)
    }
}
