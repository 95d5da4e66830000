//! Files of all sizes, and with large pages.
//!
//! `ETCD_FILES_KEYS=1000000` sets the size of the largest store. Use it by hand.

use std::env;
use std::fs;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::{Context, Result, ensure};
use etcd_api::etcdserverpb as pb;
use tests::go::Compiler;
use tests::programs::require;
use tests::{Client, Cluster, Options, Server, programs};
use tokio::task::JoinSet;

use super::{KEEP_HISTORY, fill, hashes, import, restore, save, tool};
use crate::process::run;

/// Number of puts in a transaction.
const PUTS: u64 = 100;
/// Number of clients that write at the same time.
const WRITERS: usize = 8;

/// Returns the number of keys in the largest store.
fn keys_max() -> Result<u64> {
    let named = env::var("ETCD_FILES_KEYS").ok();
    named.map_or(Ok(10_000), |keys| keys.parse().context("ETCD_FILES_KEYS must be a number"))
}

/// Writes this number of keys.
async fn write(client: &Client, keys: u64) -> Result<()> {
    let next = Arc::new(AtomicU64::new(0));
    let mut writers = JoinSet::new();
    for _ in 0..WRITERS {
        let (client, next) = (client.clone(), Arc::clone(&next));
        writers.spawn(async move {
            loop {
                let first = next.fetch_add(PUTS, Ordering::Relaxed);
                if keys <= first {
                    return anyhow::Ok(());
                }
                let put = |at| pb::PutRequest {
                    key: format!("/registry/pods/{at:08}").into(),
                    value: format!("value {at}").into(),
                    ..Default::default()
                };
                let success = (first..keys.min(first + PUTS))
                    .map(|at| pb::RequestOp {
                        request: Some(pb::request_op::Request::RequestPut(put(at))),
                    })
                    .collect();
                client.kv().txn(pb::TxnRequest { success, ..Default::default() }).await?;
            }
        });
    }
    while let Some(written) = writers.join_next().await {
        written??;
    }
    Ok(())
}

/// Returns the hash of the whole store, and its revision.
async fn hash(client: &Client) -> Result<(u32, i64)> {
    let hash = client.maintenance().hash_kv(pb::HashKvRequest { revision: 0 }).await?.into_inner();
    Ok((hash.hash, hash.hash_revision))
}

#[cfg(feature = "all-levels")]
mod gate {
    use super::*;

    #[test]
    fn stores_of_all_sizes_go_to_etcd_and_come_back() {
        let etcdutl = require(programs::etcdutl());
        run(async {
            for keys in [0, 1, keys_max()?] {
                let source = Cluster::start(Options::new(Server::Holdfast, 1))?;
                write(&source.client(0)?, keys).await?;
                let expected = hash(&source.client(0)?).await?;
                let file = save(&source, "out.db")?;
                let mut command = Command::new(&etcdutl);
                let status = tool(command.args(["snapshot", "status"]).arg(&file))?;
                let last = if keys == 0 { 0 } else { expected.1 };
                ensure!(status.contains(&format!(", {last}, {keys},")), "{keys} keys: {status}");

                let mut etcd = Cluster::prepare(Options::new(Server::Etcd, 1))?;
                restore(&etcdutl, &file, &etcd, &[])?;
                etcd.start_member(0)?;
                let theirs = hash(&etcd.client(0)?).await?;
                ensure!(theirs == expected, "{keys} keys: {theirs:?} in etcd, not {expected:?}");

                let file = save(&etcd, "back.db")?;
                let mut back = Cluster::prepare(Options::new(Server::Holdfast, 1))?;
                restore(&programs::holdfast()?, &file, &back, &KEEP_HISTORY)?;
                back.start_member(0)?;
                let ours = hash(&back.client(0)?).await?;
                ensure!(ours == expected, "{keys} keys: {ours:?} at the end, not {expected:?}");
            }
            Ok(())
        });
    }

    #[test]
    fn files_with_pages_of_64_kib_are_restored_and_imported() {
        let tools = || anyhow::Ok((programs::etcd()?, Compiler::find()?));
        let (_, compiler) = require(tools());
        run(async {
            let enlarge = compiler.build("pages")?;
            let mut etcd = Cluster::start(Options::new(Server::Etcd, 1))?;
            fill(&etcd.client(0)?).await?;
            let expected = hashes(&etcd.client(0)?).await?;
            let file = save(&etcd, "small.db")?;
            let large = etcd.directory().join("large.db");
            tool(Command::new(&enlarge).args([&file, &large]))?;
            let holdfast = programs::holdfast()?;
            let status = tool(Command::new(&holdfast).args(["snapshot", "status"]).arg(&large))?;
            ensure!(status.contains(", 303, "), "{status}");
            let mut restored = Cluster::prepare(Options::new(Server::Holdfast, 1))?;
            // The copy has no hash at its end.
            let flags = [&KEEP_HISTORY[..], &["--skip-hash-check"]].concat();
            restore(&holdfast, &large, &restored, &flags)?;
            restored.start_member(0)?;
            ensure!(
                hashes(&restored.client(0)?).await? == expected,
                "a snapshot has other contents"
            );

            etcd.kill(0);
            let database = etcd.data(0).join("member/snap/db");
            fs::remove_file(&large)?;
            tool(Command::new(&enlarge).args([&database, &large]))?;
            fs::rename(&large, &database)?;
            let mut imported = Cluster::prepare(Options::new(Server::Holdfast, 1))?;
            import(&etcd, &imported)?;
            imported.start_member(0)?;
            ensure!(hashes(&imported.client(0)?).await? == expected, "a member has other contents");
            Ok(())
        });
    }
}
