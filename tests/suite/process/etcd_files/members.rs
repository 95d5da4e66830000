//! Import of a cluster of etcd whose members were killed while clients wrote.

use anyhow::{Context, Result, ensure};
use tests::programs::require;
use tests::{Cluster, Options, Server, programs};

use super::import_members;
use crate::process::history::{self, Done};
use crate::process::observer::Observer;
use crate::process::workload::Workload;
use crate::process::{CLIENTS, WRITES, rounds, run};

/// Number of acknowledged writes before the first member is killed. The members save snapshots in
/// between, so that their logs and databases begin and end at different entries.
const WRITES_MIN: u64 = 1_000;

/// Imports the data of some members, and checks it against what clients of etcd saw.
async fn check(etcd: &Cluster, members: &[usize], history: &[Done]) -> Result<()> {
    let mut holdfast = Cluster::prepare(Options::new(Server::Holdfast, 1))?;
    let said = import_members(etcd, members, &holdfast)?;
    ensure!(!said.contains("may be missing"), "a majority is enough: {said}");
    holdfast.start_member(0)?;
    let last = holdfast.client(0)?.put("end", "").await?;
    let truth = Observer::start(&holdfast.client_urls(), 0)?.finish(last).await?;
    ensure!(!truth.is_empty(), "nothing was imported");
    history::check(&truth, history)
}

#[cfg(feature = "all-levels")]
mod gate {
    use super::*;

    #[test]
    fn majority_of_killed_members_has_every_acknowledged_write() {
        require(programs::etcd());
        run(async {
            for _ in 0..rounds(1) {
                let alone = Cluster::prepare(Options::new(Server::Holdfast, 1))?;
                let options = Options::new(Server::Etcd, 3).flags(&["--snapshot-count=200"]);
                let mut etcd = Cluster::start(options)?;
                etcd.leader().await?;
                let work = Workload::start(&etcd.client_urls(), CLIENTS)?;
                work.progress(WRITES_MIN).await?;
                etcd.kill(0);
                work.progress(WRITES).await.context("two members are enough")?;
                etcd.kill(1);
                etcd.kill(2);
                let history = work.finish().await;
                let said = import_members(&etcd, &[0], &alone)?;
                ensure!(said.contains("only 1 of 3 members"), "one member is enough: {said}");
                for members in [&[0, 1][..], &[1, 2], &[2, 0], &[0, 1, 2]] {
                    let checked = check(&etcd, members, &history).await;
                    checked.with_context(|| format!("the directories of members {members:?}"))?;
                }
            }
            Ok(())
        });
    }
}
