//! An archived, unreadable or damaged file affects only the backup that needs it.

use std::fs;
use std::os::unix::fs::symlink;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use tests::{programs, wait};

use super::requests::{CREDENTIALS, answer, serve};
use super::single::{Said, Single};
use super::{STORED_MAX, backup, run};

#[test]
fn unreadable_pin_stops_no_command_and_no_expiry() {
    run(async {
        let short = ["--backup-retention=2s", "--backup-snapshot-interval=1s"];
        let single = Single::start(&short).await?;
        single.put("a", 5).await?;
        backup(&["create", "yearly", "--keep=365d", &single.endpoints()])?;
        let pin = single.files("pins")?.pop().context("there is no pin")?;
        let (content, link) = (fs::read(&pin)?, single.repository.path().join("link"));
        // Even root gets an I/O error from this file.
        symlink("/proc/self/mem", &link)?;
        fs::rename(&link, &pin)?;

        single.put("b", 5).await?;
        single.stored().await?;
        let later = single.files("changes")?.pop().context("there are no changes")?;
        wait::until_async("later files to expire", STORED_MAX, async || {
            single.put("b", 1).await.ok()?;
            (!later.exists()).then_some(())
        })
        .await?;
        single.until("a warning", |status| status.warning.contains("yearly")).await?;
        let mut single = single;
        single.cluster.stop(0)?;
        for command in ["status", "verify"] {
            let said = single.run(command, &[])?;
            ensure!(said.is_success && said.text.contains("yearly cannot be used"), "{said:?}");
        }
        single.restore(&["--snapshot=yearly"])?.refuses("make that file readable")?;

        fs::rename(&pin, &link)?;
        fs::write(&pin, content)?;
        single.restore(&["--snapshot=yearly"])?.has_keys(5)?;

        fs::rename(&link, &pin)?;
        single.cluster.start_member(0)?;
        single.stored().await?;
        let said = backup(&["release", "yearly", &single.endpoints()])?;
        ensure!(said == "Released yearly\n" && !pin.is_symlink(), "{said}");
        Ok(())
    });
}

#[test]
fn one_new_backup_satisfies_verify_after_damage() {
    run(async {
        // So rare that the leader does not notice the damage itself.
        let mut single = Single::start(&["--backup-max-loss=1h"]).await?;
        single.put("a", 5).await?;
        backup(&["create", "damaged", &single.endpoints()])?;
        single.cluster.stop(0)?;
        fs::write(single.files("snapshots")?.pop().context("there is no snapshot")?, "damage")?;
        single.run("verify", &[])?.refuses("holdfast backup create NAME")?;

        single.cluster.start_member(0)?;
        single.put("b", 5).await?;
        backup(&["create", "new", &single.endpoints()])?;
        let said = single.run("verify", &[])?;
        ensure!(said.is_success && said.text.contains("with 10 keys"), "{said:?}");
        single.run("verify", &["--all"])?.refuses("cannot be used")
    });
}

/// Runs a command on stored backups in a store that refuses the files whose paths contain a text.
fn with_refusal(refused: &'static str, refusal: [&'static str; 2], args: &[&str]) -> Result<Said> {
    const HISTORY: &str = "d217554408fa0be2";
    let root = programs::workspace().join("tests/suite/process/formats/backups-3").join(HISTORY);
    let mut files = Vec::new();
    for part in ["changes", "pins", "snapshots"] {
        for entry in fs::read_dir(root.join(part))? {
            let (entry, directory) = (entry?, format!("{HISTORY}/{part}"));
            let key = format!("{directory}/{}", entry.file_name().display());
            files.push((part, key, fs::read(entry.path())?));
        }
    }
    let (address, _heads) = serve(move |head| {
        let listed =
            |text| answer("200 OK", format!("<ListBucketResult>{text}</ListBucketResult>"));
        if head.contains("delimiter=") {
            return listed(format!("<CommonPrefixes><Prefix>{HISTORY}/</Prefix></CommonPrefixes>"));
        }
        if head.contains("list-type=") {
            let date = "<LastModified>2027-01-01T00:00:00Z</LastModified>";
            let entries = files.iter().filter(|(part, ..)| head.contains(part));
            return listed(String::from_iter(entries.map(|(_, key, bytes)| {
                format!("<Contents><Key>{key}</Key><Size>{}</Size>{date}</Contents>", bytes.len())
            })));
        }
        match files.iter().find(|(_, key, _)| head.contains(&key.to_lowercase())) {
            Some((_, key, _)) if key.contains(refused) => {
                answer(refusal[0], format!("<Error><Code>{}</Code></Error>", refusal[1]))
            }
            Some((.., bytes)) => answer("200 OK", bytes),
            None => answer("404 Not Found", ""),
        }
    })?;
    let mut command = Command::new(programs::holdfast()?);
    command.arg("backup").args(args).args(["s3://bucket", "--backup-endpoint", &address]);
    let output = command.envs(CREDENTIALS).output()?;
    let text = String::from_utf8([output.stderr, output.stdout].concat())?;
    Ok(Said { is_success: output.status.success(), text })
}

#[test]
fn archived_files_are_reported_and_passed_over() -> Result<()> {
    const OLDER: &str = "snapshots/20261231T105900";
    const NEWER: &str = "snapshots/20261231T105905";
    let denial = ["403 Forbidden", "AccessDenied"];
    let archives = [["403 Forbidden", "InvalidObjectState"], ["409 Conflict", "BlobArchived"]];
    for refusal in archives {
        for (refused, args) in
            [("pins/", &["status"][..]), ("pins/", &["verify"]), (OLDER, &["verify", "--all"])]
        {
            let said = with_refusal(refused, refusal, args)?;
            ensure!(said.is_success && said.text.contains("is archived"), "{args:?}: {said:?}");
        }
        with_refusal(NEWER, refusal, &["verify"])?.refuses("is archived")?;
    }
    ensure!(with_refusal(OLDER, denial, &["verify"])?.is_success, "the latest state is intact");
    with_refusal(OLDER, denial, &["verify", "--all"])?.refuses("AccessDenied")?;

    let restore = |refused, refusal| {
        let data = tempfile::tempdir()?;
        with_refusal(refused, refusal, &["restore", "--data-dir", &data.path().to_string_lossy()])
    };
    for refusal in [archives[0], denial] {
        let said = restore(NEWER, refusal)?;
        ensure!(said.is_success && said.text.contains("other files were used"), "{said:?}");
    }
    let said = restore("snapshots/", denial)?;
    ensure!(!said.text.contains("no full backup"), "a denial counts as a loss: {said:?}");
    said.refuses("check the credentials")
}
