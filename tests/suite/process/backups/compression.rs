//! Compressed backups, beside plain ones.

use std::fs;

use anyhow::{Context, Result, ensure};
use tests::programs;

use super::super::run;
use super::backup;
use super::single::Single;

const ZSTD: &str = "--backup-compression=zstd";

#[test]
fn backups_are_compressed_only_on_request_and_before_they_are_encrypted() {
    run(async {
        let key = tempfile::NamedTempFile::new()?;
        fs::write(&key, [7; 32])?;
        let key = format!("--backup-encryption-key-file={}", key.path().display());
        for flags in [&[&*key][..], &[&key, ZSTD]] {
            let single = Single::start(flags).await?;
            single.cluster.client(0)?.put("k", &"value".repeat(200_000)).await?;
            backup(&["create", "full", &single.endpoints()])?;
            let file = fs::read(single.files("snapshots")?.pop().context("no snapshot")?)?;
            let is_small = file.len() < 100_000;
            ensure!(file.starts_with(b"HFEF") && is_small == flags.contains(&ZSTD), "{flags:?}");
            single.restore(&[&key])?.has_keys(1)?;
            ensure!(single.run("verify", &[&key, "--all"])?.is_success, "{flags:?}");
        }
        Ok(())
    });
}

#[test]
fn file_that_expands_without_end_is_an_error() {
    run(async {
        let mut single = Single::start(&[ZSTD]).await?;
        single.put("a", 2).await?;
        single.stored().await?;
        single.cluster.stop(0)?;
        // A frame whose blocks each repeat one byte 131,072 times: 13 GB together.
        let endless = [b"\x28\xb5\x2f\xfd\0\x38", &*b"\x02\0\x10a".repeat(100_000)].concat();
        for part in ["changes", "snapshots"] {
            single.files(part)?.iter().try_for_each(|file| fs::write(file, &endless))?;
            single.restore(&[])?.refuses("it expands to more than")?;
        }
        Ok(())
    });
}

/// A member of 0.3.0 stored these. It compressed the changes after revision 3, and the last
/// snapshot.
#[test]
fn backups_of_the_third_format_are_restored_after_those_of_the_second() -> Result<()> {
    let stored = programs::workspace().join("tests/suite/process/formats/backups-3");
    let (url, directory) = (format!("file://{}", stored.display()), tempfile::tempdir()?);
    for (moment, keys) in [("--revision=3", 2), ("--revision=4", 3), ("--snapshot=named", 4)] {
        let data = directory.path().join(moment).display().to_string();
        let said = backup(&["restore", &url, moment, "--data-dir", &data])?;
        ensure!(said.contains(&format!(", {keys} keys\n")), "{moment}: {said}");
    }
    Ok(())
}
