//! Moving out and in with files: etcd's tools and servers take Holdfast's snapshots, and the other
//! way round. The contents are compared with HashKV at every revision.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use etcd_api::etcdserverpb as pb;
use tests::programs::require;
use tests::{Client, Cluster, Options, Server, programs};

use super::run;

mod damage;
mod members;
mod sizes;

/// Flags with which `holdfast snapshot restore` keeps revisions and history.
const KEEP_HISTORY: [&str; 2] = ["--bump-revision=0", "--mark-compacted=false"];

/// Runs a program that must succeed. Returns its output.
fn tool(command: &mut Command) -> Result<String> {
    let output = command.output().with_context(|| format!("cannot start {command:?}"))?;
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    let error = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{command:?} failed: {text}{error}");
    Ok(text)
}

/// Writes keys with a history, large values, transactions, deletions and a lease.
async fn fill(client: &Client) -> Result<()> {
    client.lease().lease_grant(pb::LeaseGrantRequest { id: 7, ttl: 1_000_000 }).await?;
    for at in 0..300_u32 {
        let put = pb::PutRequest {
            key: format!("key{:03}", at % 120).into(),
            value: vec![b'v'; usize::try_from(at * at % 9_000)?].into(),
            lease: if at % 10 == 0 { 7 } else { 0 },
            ..Default::default()
        };
        client.kv().put(put).await?;
    }
    let delete = pb::DeleteRangeRequest {
        key: "key05".into(),
        range_end: "key07".into(),
        ..Default::default()
    };
    client.kv().delete_range(delete).await?;
    client.kv().compact(pb::CompactionRequest { revision: 200, physical: true }).await?;
    client.put("last", "word").await?;
    Ok(())
}

/// Returns the hashes at some revisions that are not compacted.
async fn hashes(client: &Client) -> Result<Vec<(i64, u32, i64)>> {
    let mut hashes = Vec::new();
    for revision in [201, 250, 301, 302, 303] {
        let hash = client.maintenance().hash_kv(pb::HashKvRequest { revision }).await?.into_inner();
        hashes.push((revision, hash.hash, hash.compact_revision));
    }
    Ok(hashes)
}

/// Saves a snapshot of the only member to a file.
fn save(cluster: &Cluster, name: &str) -> Result<PathBuf> {
    let file = cluster.directory().join(name);
    let url = cluster.client_url(0);
    let mut command = Command::new(programs::holdfast()?);
    tool(command.args(["snapshot", "save", "--endpoints", &url]).arg(&file))?;
    Ok(file)
}

/// Restores a snapshot with a tool into the directory of the only member.
pub(super) fn restore(program: &Path, file: &Path, cluster: &Cluster, more: &[&str]) -> Result<()> {
    let peer = cluster.peer_url(0);
    tool(
        Command::new(program)
            .args(["snapshot", "restore", "--name=m0", "--initial-cluster-token=tests"])
            .arg(file)
            .arg(format!("--data-dir={}", cluster.data(0).display()))
            .arg(format!("--initial-cluster=m0={peer}"))
            .arg(format!("--initial-advertise-peer-urls={peer}"))
            .args(more),
    )
    .map(drop)
}

/// Imports the data of a stopped etcd into the directory of another cluster's only member.
fn import(etcd: &Cluster, cluster: &Cluster) -> Result<String> {
    import_members(etcd, &[0], cluster)
}

/// Imports the data of some stopped members of an etcd.
fn import_members(etcd: &Cluster, members: &[usize], cluster: &Cluster) -> Result<String> {
    let peer = cluster.peer_url(0);
    tool(
        Command::new(programs::holdfast()?)
            .args(["import", "--name=m0", "--initial-cluster-token=tests"])
            .args(members.iter().map(|at| etcd.data(*at)))
            .arg(format!("--data-dir={}", cluster.data(0).display()))
            .arg(format!("--initial-cluster=m0={peer}"))
            .arg(format!("--initial-advertise-peer-urls={peer}")),
    )
}

#[cfg(feature = "all-levels")]
mod gate {
    use super::*;

    #[test]
    fn snapshot_of_holdfast_becomes_an_etcd_and_comes_back() {
        let etcdutl = require(programs::etcdutl());
        run(async {
            let holdfast = programs::holdfast()?;
            let source = Cluster::start(Options::new(Server::Holdfast, 1))?;
            let client = source.client(0)?;
            fill(&client).await?;
            let expected = hashes(&client).await?;
            let file = save(&source, "out.db")?;
            let status = tool(Command::new(&etcdutl).args(["snapshot", "status"]).arg(&file))?;
            ensure!(status.contains(", 303,"), "etcdutl sees {status}");

            let mut etcd = Cluster::prepare(Options::new(Server::Etcd, 1))?;
            restore(&etcdutl, &file, &etcd, &[])?;
            etcd.start_member(0)?;
            let client = etcd.client(0)?;
            ensure!(hashes(&client).await? == expected, "etcd has other contents");
            // etcd must be able to change and compact what it was given.
            for at in 0..120 {
                let key = format!("key{at:03}").into();
                let delete = pb::DeleteRangeRequest { key, ..Default::default() };
                client.kv().delete_range(delete).await?;
            }
            client.kv().compact(pb::CompactionRequest { revision: 330, physical: true }).await?;
            client.maintenance().defragment(pb::DefragmentRequest {}).await?;
            let lease = pb::LeaseTimeToLiveRequest { id: 7, keys: true };
            let lease = client.lease().lease_time_to_live(lease).await?.into_inner();
            ensure!(lease.granted_ttl == 1_000_000, "the lease is {lease:?}");

            let now = client.maintenance().hash_kv(pb::HashKvRequest { revision: 340 }).await?;
            let now = now.into_inner().hash;
            let file = save(&etcd, "back.db")?;
            let mut back = Cluster::prepare(Options::new(Server::Holdfast, 1))?;
            restore(&holdfast, &file, &back, &KEEP_HISTORY)?;
            back.start_member(0)?;
            let client = back.client(0)?;
            let hash = client.maintenance().hash_kv(pb::HashKvRequest { revision: 340 }).await?;
            ensure!(hash.into_inner().hash == now, "the contents have changed on the way back");
            Ok(())
        });
    }

    #[test]
    fn killed_etcd_is_imported_with_the_writes_that_are_only_in_its_log() {
        require(programs::etcd());
        run(async {
            let mut etcd = Cluster::start(Options::new(Server::Etcd, 1))?;
            fill(&etcd.client(0)?).await?;
            let mut holdfast = Cluster::prepare(Options::new(Server::Holdfast, 1))?;
            let running = import(&etcd, &holdfast).err().map(|error| format!("{error:#}"));
            let running = running.context("the data of a running etcd is imported")?;
            ensure!(running.contains("stop it first"), "{running}");
            let txn = pb::TxnRequest {
                success: (0..5)
                    .map(|at| pb::RequestOp {
                        request: Some(pb::request_op::Request::RequestPut(pb::PutRequest {
                            key: format!("txn{at}").into(),
                            ..Default::default()
                        })),
                    })
                    .collect(),
                ..Default::default()
            };
            etcd.client(0)?.kv().txn(txn).await?;
            etcd.client(0)?.put("very", "last").await?;
            etcd.kill(0);
            let said = import(&etcd, &holdfast)?;
            ensure!(!said.contains(": 0 entries"), "nothing was only in the log: {said}");
            holdfast.start_member(0)?;
            etcd.start_member(0)?;
            let (ours, theirs) = (holdfast.client(0)?, etcd.client(0)?);
            for revision in [201, 303, 304, 305] {
                let ask = || pb::HashKvRequest { revision };
                let ours = ours.maintenance().hash_kv(ask()).await?.into_inner();
                let theirs = theirs.maintenance().hash_kv(ask()).await?.into_inner();
                ensure!(
                    ours.hash == theirs.hash,
                    "revision {revision}: {ours:?}, etcd: {theirs:?}"
                );
            }
            Ok(())
        });
    }

    #[test]
    fn users_of_etcd_log_in_after_the_import() {
        require(programs::etcd());
        run(async {
            let mut etcd =
                Cluster::start(Options::new(Server::Etcd, 1).flags(&["--bcrypt-cost=4"]))?;
            crate::process::users::enable(&etcd.client(0)?).await?;
            let token = crate::process::users::log_in(&etcd.client(0)?).await?;
            crate::process::users::put(&etcd.client(0)?, &token).await?;
            etcd.kill(0);
            let mut holdfast = Cluster::prepare(Options::new(Server::Holdfast, 1))?;
            import(&etcd, &holdfast)?;
            holdfast.start_member(0)?;
            let client = holdfast.client(0)?;
            ensure!(client.range("k").await.is_err(), "everybody may read");
            let token = crate::process::users::log_in(&client).await?;
            crate::process::users::put(&client, &token).await?;
            Ok(())
        });
    }

    #[test]
    fn directories_that_etcdutl_has_restored_start_with_their_members() {
        let etcdutl = require(programs::etcdutl());
        run(async {
            let source = Cluster::start(Options::new(Server::Holdfast, 1))?;
            fill(&source.client(0)?).await?;
            let (expected, file) = (hashes(&source.client(0)?).await?, save(&source, "out.db")?);
            let mut cluster = Cluster::prepare(Options::new(Server::Holdfast, 3))?;
            let members = [0, 1, 2].map(|at| format!("m{at}={}", cluster.peer_url(at))).join(",");
            for at in 0..3 {
                let flags = [
                    format!("--name=m{at}"),
                    format!("--initial-cluster={members}"),
                    format!("--data-dir={}", cluster.data(at).display()),
                    format!("--initial-advertise-peer-urls={}", cluster.peer_url(at)),
                ];
                restore(&etcdutl, &file, &cluster, &flags.each_ref().map(String::as_str))?;
            }
            let original = std::fs::read(cluster.data(0).join("member/snap/db"))?;
            cluster.start_all()?;
            cluster.client(1)?.put("new", "").await?;
            cluster.stop(0)?;
            cluster.start_member(0)?;
            ensure!(cluster.client(0)?.range("new").await?.count == 1, "they are not one cluster");
            ensure!(hashes(&cluster.client(0)?).await? == expected, "the contents differ");
            ensure!(std::fs::read(cluster.data(0).join("etcd-original/snap/db"))? == original);
            ensure!(cluster.data(0).join("member/snap/db").exists(), "k0s would join again");
            Ok(())
        });
    }
}
