//! Named backups that are damaged, outlive their objects, or stay behind in a former repository.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use xtask::run::wait_for;

use super::{SHOP, Shop};
use crate::e2e::behaviour::LIMIT;
use crate::e2e::certified::TestRun;
use crate::e2e::probe_client::Seen;

/// Directory of the second repository, on the volume of the first.
const SECOND: &str = "second";

pub(in crate::e2e) fn kept(run: &TestRun<'_>) -> Result<Seen> {
    Shop::test(run, |shop| {
        shop.begin("")?;
        shop.put("yearly")?;
        shop.put("later")?;
        damaged(shop)?;
        listed_without_objects(shop)?;
        restored_after_a_move(shop)
    })
}

/// Returns the file of a named backup, which its record in the repository points to.
fn snapshot_file(shop: &Shop<'_>, name: &str) -> Result<PathBuf> {
    let path = shop.run.cluster.directory("backups").join(SHOP).join(SHOP);
    let full_name = shop.ask(&["get", "raftbackup", name, "-o=jsonpath={.status.snapshot}"])?;
    let record = path.join(shop.status("backup.history")?).join("pins").join(full_name);
    let record: Value = serde_json::from_slice(&fs::read(record)?)?;
    Ok(path.join(record["snapshot"].as_str().context("the record has no snapshot")?))
}

/// A damaged backup is not complete until its file is put back, as the message advises.
fn damaged(shop: &Shop<'_>) -> Result<()> {
    let file = snapshot_file(shop, "yearly")?;
    let whole = fs::read(&file)?;
    let mut damaged = whole.clone();
    damaged[whole.len() / 2] ^= 1;
    for (content, reason) in [(damaged, "Damaged"), (whole, "Complete")] {
        fs::write(&file, content)?;
        // Any change of the object has the operator check it at once.
        shop.ask(&["annotate", "raftbackup/yearly", "--overwrite", &format!("expected={reason}")])?;
        let field = "-o=jsonpath={.status.conditions[?(@.type=='Complete')].reason}";
        wait_for(&format!("the backup to be {reason}"), LIMIT, || {
            Ok((shop.ask(&["get", "raftbackup/yearly", field])? == reason).then_some(()))
        })?;
    }
    Ok(())
}

fn listed_without_objects(shop: &Shop<'_>) -> Result<()> {
    shop.delete_namespace()?;
    shop.begin("restore: {}")?;
    let listed = shop.run.target.plugin.in_namespace(SHOP).must(&["backups", SHOP])?;
    let is_listed = |line: &str| line.starts_with("yearly.") && line.contains("NoObject");
    ensure!(listed.lines().any(is_listed), "yearly is not listed:\n{listed}");
    Ok(())
}

fn restored_after_a_move(shop: &Shop<'_>) -> Result<()> {
    shop.put("before")?;
    let second = shop.run.cluster.directory("backups").join(SECOND);
    if second.exists() {
        fs::remove_dir_all(&second).context("cannot delete earlier backups")?;
    }
    fs::create_dir(&second)?;
    fs::set_permissions(&second, Permissions::from_mode(0o777))?;
    shop.patch(json!({"backup": {"url": format!("pvc://backups/{SECOND}")}}))?;
    wait_for("the move", LIMIT, || Ok(shop.status("backup.url")?.ends_with(SECOND).then_some(())))?;
    shop.wait_until_backed_up()?;
    shop.put("after")?;

    let plugin = shop.run.target.plugin.in_namespace(SHOP);
    plugin.prints(&["restore", SHOP, "copy", "--backup=before", "--yes"], " with 1 keys")?;
    plugin.prints(&["ctl", "copy", "--", "get", "k"], "before")
}
