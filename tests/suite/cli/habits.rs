//! What all commands have in common: terminals, pipes, signals, JSON and exit codes.

use std::fs::{self, File};
use std::io::Write;
use std::net::TcpListener;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use rustix::process::Signal;
use serde_json::Value;
use tests::{Cluster, programs, wait};

use super::{LIMIT, PATIENCE, end_of, holdfast, launch, must, signal, start_cluster};

/// Runs a command on a terminal that `script` provides, and returns what that shows. Types
/// `password` at each prompt, once the echo is off.
fn on_terminal(script: &Path, cluster: &Cluster, line: &str, prompts: &[&str]) -> Result<String> {
    let screen = cluster.directory().join("screen");
    let mut terminal = Command::new(script)
        .args(["-qec", &format!("tty; stty cols 120 rows 40; \"$PROGRAM\" {line}"), "/dev/null"])
        .env("PROGRAM", fs::canonicalize(programs::holdfast()?)?)
        .envs([
            ("TERM", "xterm"),
            ("SHELL", "/bin/sh"),
            ("ETCDCTL_ENDPOINTS", &cluster.client_url(0)),
        ])
        .envs(PATIENCE)
        .current_dir(cluster.directory())
        .stdin(Stdio::piped())
        .stdout(File::create(&screen)?)
        .spawn()?;
    let mut keyboard = terminal.stdin.take().context("no input")?;
    for prompt in prompts {
        wait::until(*prompt, LIMIT, || {
            let shown = fs::read_to_string(&screen).ok().filter(|shown| shown.contains(prompt))?;
            let modes = Command::new("stty").args(["-F", shown.lines().next()?]).output().ok()?;
            String::from_utf8_lossy(&modes.stdout)
                .split_whitespace()
                .any(|mode| mode == "-echo")
                .then_some(())
        })?;
        keyboard.write_all(b"typed-secret\n")?;
    }
    let (status, shown) = (terminal.wait()?, fs::read_to_string(&screen)?);
    ensure!(status.success(), "`{line}`: {shown}");
    Ok(shown)
}

#[test]
fn commands_print_json_and_nothing_else() -> Result<()> {
    let cluster = start_cluster(1)?;
    let endpoint = cluster.client_url(0);
    let json = |line: &str| -> Result<Value> {
        let mut command = holdfast(&endpoint, &format!("-w json {line}"))?;
        let output = command.current_dir(cluster.directory()).output()?;
        ensure!(output.status.success() && output.stderr.is_empty(), "`{line}`: {output:?}");
        serde_json::from_slice(&output.stdout).with_context(|| format!("`{line}`: {output:?}"))
    };
    for line in ["put /a/1 x", "put /a/2 x", "put /b x", "compact 2", "defrag", "version"] {
        json(line)?;
    }
    let usage = json("usage --prefix /a/")?;
    ensure!(usage["total"]["keys"] == 2 && usage["rows"][0]["keys"].is_u64(), "{usage}");
    ensure!(json("snapshot save file")?["totalKey"] == 3);
    ensure!(json("snapshot restore file --data-dir restored")?["keys"] == 3);
    ensure!(json("verify restored")?["sound"] == true);
    for line in ["user add root:pw", "auth enable", "--user root:pw auth disable"] {
        json(line)?;
    }
    ensure!(json("user get root --detail")?["details"][0]["role"] == "root");
    Ok(())
}

#[test]
fn snapshot_goes_to_a_pipe_and_a_closed_pipe_is_no_error() -> Result<()> {
    let cluster = start_cluster(1)?;
    let (endpoint, file) = (cluster.client_url(0), cluster.directory().join("piped"));
    must(&endpoint, "put k v")?;
    ensure!(
        holdfast(&endpoint, "snapshot save -")?
            .stdout(File::create(&file)?)
            .output()?
            .status
            .success()
    );
    ensure!(must(&endpoint, &format!("snapshot status {}", file.display()))?.contains(", 2, 1, "));
    for (line, code) in
        [("get k", 0), ("watch k --rev 1", 0), ("--help", 0), ("man", 0), ("snapshot save -", 141)]
    {
        let (reader, writer) = std::io::pipe()?;
        drop(reader);
        let output = holdfast(&endpoint, line)?.stdout(writer).output()?;
        ensure!(
            output.status.code() == Some(code) && output.stderr.is_empty(),
            "{line}: {output:?}"
        );
    }
    Ok(())
}

#[test]
fn interrupted_save_leaves_no_file() -> Result<()> {
    let (directory, silent) = (tempfile::tempdir()?, TcpListener::bind("127.0.0.1:0")?);
    let (endpoint, part) = (silent.local_addr()?.to_string(), directory.path().join("file.part"));
    for ending in [Signal::INT, Signal::TERM] {
        let line = format!("snapshot save {}/file", directory.path().display());
        let mut save = launch(&endpoint, &line, directory.path())?;
        wait::until("the file", LIMIT, || part.exists().then_some(()))?;
        signal(save.id().into(), ending)?;
        ensure!(end_of(&mut save)?.signal() == Some(ending.as_raw()) && !part.exists());
    }
    Ok(())
}

#[test]
fn commands_of_earlier_releases_keep_their_notation_and_exit_codes() -> Result<()> {
    for (line, code) in [
        ("help", 0),
        ("help help", 0),
        ("help version", 0),
        ("version -help", 0),
        ("snapshot help save", 0),
        ("backup --h", 0),
        ("serve", 1),
        ("snapshot", 1),
        ("snapshot copy", 1),
        ("snapshot status", 1),
        ("status extra", 1),
        ("completions nothing", 1),
        ("snapshot restore /no/file -bump-revision 0x10 -mark-compacted=F --wal-dir= --version", 1),
        ("backup status file:///no/such/place --o=JSON -backup-checksums=1 --backup-sse=", 1),
        ("status --unknown", 2),
        ("status -w yaml", 2),
        ("status --dial-timeout 5", 2),
        ("status --endpoints", 2),
        ("import dir --mark-compacted=maybe", 2),
        ("backup status file:///no/such/place --backup-bucket-lookup x", 2),
    ] {
        let output = holdfast("", line)?.output()?;
        ensure!(output.status.code() == Some(code), "`{line}`: {output:?}");
    }
    Ok(())
}

#[test]
fn long_key_keeps_the_table_of_usage_readable() -> Result<()> {
    let cluster = start_cluster(1)?;
    let (endpoint, key) = (cluster.client_url(0), format!("a{}z", "k".repeat(2000)));
    must(&endpoint, &format!("put {key} v"))?;
    let table = must(&endpoint, "usage")?;
    ensure!(table.lines().all(|line| line.len() < 120) && table.contains("k…k"), "{table}");
    ensure!(must(&endpoint, "usage -w simple")?.starts_with(&key));
    ensure!(must(&endpoint, "usage -w simple --hex")?.starts_with(r"\x61\x6b"));
    Ok(())
}

#[test]
fn manual_page_has_synopses_and_exit_codes() -> Result<()> {
    let page = must("", "man")?;
    ensure!(page.contains(r"\fBholdfast put\fR [") && page.contains(".SH EXIT STATUS"), "{page}");
    Ok(())
}

#[cfg(feature = "all-levels")]
mod gate {
    use super::*;

    #[test]
    fn terminal_gets_prompts_progress_and_escapes() -> Result<()> {
        let script = programs::require(programs::on_path("script"));
        let cluster = start_cluster(1)?;
        let run = |line, prompts| on_terminal(&script, &cluster, line, prompts);
        must(&cluster.client_url(0), "put k \u{1b}[2J")?;
        for (line, activity) in [
            ("snapshot save file", "Saving "),
            ("snapshot restore file --data-dir restored", "Writing "),
            ("verify restored", "Verifying "),
        ] {
            let shown = run(line, &[])?;
            ensure!(
                [activity, "B/s, ", " left"].iter().all(|part| shown.contains(part)),
                "{shown}"
            );
        }
        let added = run("user add root", &["Password of root: ", "again: "])?;
        must(&cluster.client_url(0), "auth enable")?;
        let read = run("--user root get k", &["Password: "])?;
        ensure!(read.contains("\\u{1b}[2J") && !(added + &read).contains("typed-secret"), "{read}");
        Ok(())
    }
}
