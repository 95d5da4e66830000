//! The restores of `docs/backups.md` that depend on timing. `tests/guides/backups.sh` runs the page
//! as it is written.

use anyhow::{Context, ensure};
use tests::{Cluster, Options, Server};

use super::single::Single;
use super::{STORED_MAX, restore, run};

#[test]
fn members_that_are_restored_with_the_printed_flags_form_one_cluster() {
    run(async {
        // The old cluster keeps running, so the latest state is another one each time.
        let old = Single::start(&[]).await?;
        let mut new = Cluster::prepare(Options::new(Server::Holdfast, 3))?;
        old.put("a", 5).await?;
        old.stored().await?;
        let said = restore(&new, 0, &old.url, &[], None)?;
        let same =
            said.lines().find_map(|line| line.strip_prefix("Restore the other members with: "));
        let same = same.with_context(|| format!("no flags in {said}"))?;
        let same = Vec::from_iter(same.split_whitespace().map(str::to_owned));
        for at in [1, 2] {
            old.put("b", at).await?;
            old.stored().await?;
            restore(&new, at, &old.url, &same, None)?;
        }
        new.start_all()?;
        new.client(2)?.put("c", "v").await?;
        ensure!(new.client(1)?.range("a4").await?.count == 1, "a key is lost");
        ensure!(new.client(1)?.range("b0").await?.count == 0, "a later key is there");
        Ok(())
    });
}

#[test]
fn late_start_script_joins_the_members_that_were_restored_before() {
    run(async {
        let mut old = Single::start(&[]).await?;
        old.put("a", 5).await?;
        old.cluster.stop(0)?;
        let flags = [&*format!("--backup-url={}", old.url), "--backup-max-loss=2s"];
        let mut new = Cluster::prepare(Options::new(Server::Holdfast, 3).flags(&flags))?;
        let script = ["--if-no-data", "--if-backups-exist"].map(str::to_owned);
        for at in [0, 1] {
            restore(&new, at, &old.url, &script, None)?;
            new.launch(at)?;
        }
        let leader = new.leader_among(&[0, 1]).await?;
        new.process_mut(leader)?.wait_for("stored a snapshot", STORED_MAX)?;
        restore(&new, 2, &old.url, &script, None)?;
        new.start_member(2)?;
        ensure!(new.client(2)?.range("a4").await?.count == 1, "a key is lost");
        Ok(())
    });
}

#[test]
fn late_start_script_restores_nothing_at_the_first_start_of_a_cluster() {
    run(async {
        let repository = tempfile::tempdir()?;
        let url = format!("file://{}", repository.path().display());
        let flags = [&*format!("--backup-url={url}"), "--backup-max-loss=2s"];
        let mut new = Cluster::prepare(Options::new(Server::Holdfast, 3).flags(&flags))?;
        [0, 1].into_iter().try_for_each(|at| new.launch(at))?;
        let leader = new.leader_among(&[0, 1]).await?;
        new.process_mut(leader)?.wait_for("stored a snapshot", STORED_MAX)?;
        new.client(leader)?.put("a", "v").await?;
        restore(&new, 2, &url, &["--if-no-data", "--if-backups-exist"].map(str::to_owned), None)?;
        new.start_member(2)?;
        ensure!(new.client(2)?.range("a").await?.count == 1, "a key is lost");
        Ok(())
    });
}
