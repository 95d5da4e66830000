//! The commands, used as after a disaster.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};

use super::single::{Single, now};
use super::{backup, programs, rfc3339, run};

#[test]
fn missing_file_is_an_error_that_names_the_last_good_moment() {
    run(async {
        let mut single = Single::start(&[]).await?;
        single.put("a", 5).await?;
        single.stored().await?;
        let before = single.files("changes")?;
        single.put("b", 5).await?;
        single.stored().await?;
        let holding = single.files("changes")?;
        single.put("c", 5).await?;
        single.cluster.stop(0)?;
        holding.iter().filter(|file| !before.contains(file)).try_for_each(fs::remove_file)?;

        single.restore(&[])?.refuses(", revision 6; to restore that, set --accept-loss")?;
        single.restore(&["--revision=13"])?.refuses("revision 13 is not stored")?;
        single.restore(&["--accept-loss"])?.has_keys(5)?;
        single.run("verify", &[])?.refuses("changes are missing")?;
        let status = &single.status()?[0];
        ensure!(status["lastRevision"] == 6 && status["problems"][0].is_string(), "{status}");
        Ok(())
    });
}

#[test]
fn damaged_snapshot_is_passed_over_and_a_kept_one_is_found_by_its_name() {
    run(async {
        let mut single = Single::start(&[]).await?;
        for name in ["first", "second"] {
            single.put(name, 5).await?;
            backup(&["create", name, &single.endpoints()])?;
        }
        single.put("last", 5).await?;
        single.cluster.stop(0)?;
        let newest = single.files("snapshots")?.pop().context("there is no snapshot")?;
        let bytes = fs::read(&newest)?;
        fs::write(&newest, &bytes[..bytes.len() - 20])?;

        let restored = single.restore(&[])?;
        restored.has_keys(15)?;
        ensure!(restored.text.contains("other files were used instead"), "{restored:?}");
        single.restore(&["--snapshot=first"])?.has_keys(5)?;
        single.restore(&["--snapshot=second"])?.has_keys(10)?;
        single.restore(&["--snapshot=third"])?.refuses("there are first in lineage")?;
        single.run("verify", &[])?.refuses("cannot be used")?;
        ensure!(single.status()?[0]["kept"][0]["name"] == "first", "it is not listed");
        fs::remove_file(newest)?;
        single.run("verify", &[])?.refuses("the named backup second is gone")
    });
}

#[test]
fn times_are_taken_as_people_type_them() {
    run(async {
        let mut single = Single::start(&[]).await?;
        single.put("a", 5).await?;
        let time = single.stored().await?;
        single.delete_all().await?;
        single.cluster.stop(0)?;

        let in_berlin = rfc3339(u128::from(time) + 7_200_000)?.replace('Z', "+02:00");
        let restored = single.restore(&["--time", &in_berlin])?;
        restored.has_keys(5)?;
        let printed = restored.text.strip_prefix("As of ").and_then(|rest| rest.split(',').next());
        single.restore(&["--time", printed.context("no time is printed")?])?.has_keys(5)?;
        single.restore(&["--time", &in_berlin.replace("+02:00", "Z")])?.refuses("in the future")?;
        single.restore(&["--time", "1h ago"])?.refuses("the backups begin at")?;
        single.restore(&["--time="])?.refuses("--time is empty")
    });
}

#[test]
fn cluster_with_empty_disks_has_another_history() {
    run(async {
        let mut single = Single::start(&[]).await?;
        let revision = format!("--revision={}", single.put("a", 5).await?);
        single.cluster.stop(0)?;
        let lost = single.status()?[0]["history"].as_str().context("no history")?.to_owned();
        single.cluster.wipe(0)?;
        single.cluster.start_member(0)?;
        single.until("the lost history to be reported", |status| status.others.len() == 1).await?;
        single.restore(&[])?.has_keys(5)?;

        single.put("b", 2).await?;
        single.stored().await?;
        let both = single.restore(&[])?;
        [", 5 keys)", ", 2 keys)", "--history"].iter().try_for_each(|text| both.refuses(text))?;
        single.restore(&["--history", &lost])?.has_keys(5)?;
        let endpoints = single.endpoints();
        single.run("revert", &[&endpoints, &revision])?.refuses("is not stored")?;
        let reverted = single.run("revert", &[&endpoints, &revision, "--history", &lost])?;
        ensure!(single.keys().await? == 5, "{reverted:?}");
        Ok(())
    });
}

#[test]
fn revert_writes_only_what_was_shown_and_only_to_its_own_cluster() {
    run(async {
        let (single, other) = (Single::start(&[]).await?, Single::start(&[]).await?);
        let revision = format!("--revision={}", single.put("a", 2).await?);
        single.put("b", 1).await?;
        other.put("c", 9).await?;
        single.stored().await?;
        single.run("revert", &[&other.endpoints(), &revision])?.refuses("not the backups of")?;

        let endpoints = single.endpoints();
        let plan = || -> Result<String> {
            let counted = single.run("revert", &[&endpoints, &revision, "--dry-run", "-o=json"])?;
            let json = counted.text.lines().next_back().unwrap_or_default();
            let counted: serde_json::Value = serde_json::from_str(json)?;
            Ok(format!("--expect={}", counted["plan"].as_str().context("there is no plan")?))
        };
        let stale = plan()?;
        single.put("b", 1).await?;
        single.run("revert", &[&endpoints, &revision, &stale])?.refuses("nothing was changed")?;
        ensure!(single.keys().await? == 3 && other.keys().await? == 9, "keys were deleted");
        let reverted = single.run("revert", &[&endpoints, &revision, &plan()?])?;
        ensure!(single.keys().await? == 2, "{reverted:?}");
        Ok(())
    });
}

#[test]
fn start_script_restores_only_if_there_are_backups_and_no_data() {
    run(async {
        let mut single = Single::start(&["--backup-prefix=shop/demo"]).await?;
        single.put("a", 3).await?;
        single.cluster.stop(0)?;
        let data = format!("--data-dir={}", single.cluster.data(0).display());
        let script = |single: &Single, prefix| {
            single.run("restore", &[&data, "--if-no-data", "--if-backups-exist", prefix])
        };
        let kept = script(&single, "--backup-prefix=shop/demo")?;
        ensure!(kept.is_success && kept.text.contains("holds a member"), "{kept:?}");
        single.cluster.wipe(0)?;
        let empty = script(&single, "--backup-prefix=shop/new")?;
        ensure!(empty.is_success && empty.text.starts_with("Nothing is restored"), "{empty:?}");
        script(&single, "--backup-prefix=")?.refuses("/shop/demo")?;
        script(&single, "--backup-prefix=shop/demo")?.has_keys(3)?;

        single.cluster.start_member(0)?;
        let status = single.until("both histories", |status| status.ranges.len() == 2).await?;
        let origin = status.origin.context("the cluster does not know its origin")?;
        ensure!((origin.history, origin.keys) == (status.ranges[0].history, 3), "{origin:?}");
        single.restore(&["--backup-prefix=shop/demo", "--revision=3"])?.has_keys(2)
    });
}

#[test]
fn revert_keeps_writes_from_before_its_time_that_are_not_uploaded() {
    run(async {
        let single = Single::start(&["--backup-max-loss=10s"]).await?;
        single.put("a", 2).await?;
        let time = rfc3339(u128::from(now()?) + 60_000)?;
        let reverted = single.run("revert", &[&single.endpoints(), "--time", &time])?;
        ensure!(single.keys().await? == 2, "{reverted:?}");
        Ok(())
    });
}

#[test]
fn revert_keeps_to_the_limits_of_the_members() {
    run(async {
        let single = Single::start(&["--max-txn-ops=4", "--max-request-bytes=10000"]).await?;
        single.put("a", 20).await?;
        let (key, value) = ("k".repeat(2000), "v".repeat(7000));
        let revision = format!("--revision={}", single.cluster.client(0)?.put(&key, &value).await?);
        single.delete_all().await?;
        single.stored().await?;
        let reverted = single.run("revert", &[&single.endpoints(), &revision])?;
        ensure!(single.keys().await? == 21, "{reverted:?}");
        Ok(())
    });
}

#[test]
fn verify_reads_the_predecessor_and_its_kept_snapshots() {
    run(async {
        let mut single = Single::start(&[]).await?;
        single.put("a", 5).await?;
        backup(&["create", "kept", &single.endpoints()])?;
        single.cluster.stop(0)?;
        let kept = single.files("snapshots")?.pop().context("there is no snapshot")?;
        single.cluster.wipe(0)?;
        let (data, peer) = (single.cluster.data(0), single.cluster.peer_url(0));
        let member = [
            &*format!("--data-dir={}", data.display()),
            "--name=m0",
            &format!("--initial-cluster=m0={peer}"),
            &format!("--initial-advertise-peer-urls={peer}"),
        ];
        single.run("restore", &member)?.has_keys(5)?;
        single.cluster.start_member(0)?;
        single.stored().await?;
        ensure!(single.run("verify", &["--all"])?.is_success, "nothing is damaged yet");

        fs::write(&kept, "damage")?;
        single.run("verify", &["--all"])?.refuses("cannot be used")?;
        fs::remove_file(kept)?;
        single.run("verify", &[])?.refuses("the named backup kept is gone")
    });
}

#[cfg(feature = "all-levels")]
mod gate {
    use super::*;

    #[test]
    fn revert_asks_and_leaves_out_only_the_keys_that_are_written_meanwhile() {
        let script = programs::require(programs::on_path("script"));
        run(async {
            let single = Single::start(&[]).await?;
            let revision = single.put("a", 1).await?;
            single.put("b", 200).await?;
            single.stored().await?;
            let line = r#""$PROGRAM" backup revert "$URL" "$ENDPOINTS" --revision "$REVISION""#;
            // `script` gives the command a terminal.
            let mut revert = Command::new(script);
            revert.args(["--quiet", "--return", "--command", line, "/dev/null"]);
            revert.env("SHELL", "/bin/sh").env("PROGRAM", programs::holdfast()?);
            revert.env("URL", &single.url).env("ENDPOINTS", single.endpoints());
            revert.env("REVISION", revision.to_string());
            let mut revert = revert.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
            let mut output = BufReader::new(revert.stdout.take().context("it has no output")?);
            let mut said = Vec::new();
            while !said.ends_with(b"Revert? [y/N]") && output.read_until(b']', &mut said)? > 0 {}
            let before = single.put("b", 3).await?;
            revert.stdin.as_ref().context("it has no input")?.write_all(b"y\n")?;
            output.read_to_end(&mut said)?;
            let said = String::from_utf8(said)?;
            ensure!(
                !revert.wait()?.success() && said.contains("written meanwhile: 3 keys"),
                "{said}"
            );
            ensure!(said.contains("197 deleted") && single.keys().await? == 4, "{said}");
            let transactions = single.put("c", 1).await? - 1 - before;
            ensure!(transactions == 2, "it took {transactions} transactions");
            Ok(())
        });
    }
}
