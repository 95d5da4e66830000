//! Clients that wait, or do not read, must not keep later writes in a member's memory.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use etcd_api::etcdserverpb as pb;
use etcd_api::v3electionpb::LeaderRequest;
use etcd_api::v3electionpb::election_client::ElectionClient;
use etcd_api::v3lockpb::LockRequest;
use etcd_api::v3lockpb::lock_client::LockClient;
use tests::wait::until_async;
use tests::{Client, Cluster, Options, Server, alone};
use tokio_stream::StreamExt;
use tonic::transport::Endpoint;

use super::run;

const VALUE_BYTES: usize = 1 << 20;
/// Number of values that are written and compacted.
const WRITES: usize = 800;
/// Memory that the member may have at any time, in megabytes. A client that reads nothing may hold
/// 128 MiB, and so may the log of Raft.
const MEGABYTES_MAX: f64 = 500.0;

/// Returns the requests of a client that sends one and then stays.
fn only<T>(request: T) -> impl tokio_stream::Stream<Item = T> {
    tokio_stream::once(request).chain(tokio_stream::pending())
}

async fn put(client: &Client, key: String) -> Result<i64> {
    let put = pb::PutRequest {
        key: key.into(),
        value: vec![1; VALUE_BYTES].into(),
        ..Default::default()
    };
    Ok(tests::client::revision(client.kv().put(put).await?.into_inner().header.as_ref()))
}

#[test]
fn alone_memory_stays_bounded_while_clients_wait_and_much_is_written_and_compacted() {
    run(async {
        // With this format nothing is evicted, so all that a client holds is in memory.
        let flags =
            ["--storage-format=snapshots", "--unsafe-no-fsync", "--snapshot-catchup-entries=1"];
        let mut cluster = Cluster::start(Options::new(Server::Holdfast, 1).flags(&flags))?;
        let client = cluster.client(0)?;
        for number in 0..12 {
            put(&client, format!("list/{number}")).await?;
        }
        let create = pb::WatchCreateRequest { key: "idle".into(), ..Default::default() };
        let request_union = Some(pb::watch_request::RequestUnion::CreateRequest(create));
        let _watch = client.watch().watch(only(pb::WatchRequest { request_union })).await?;
        let grant = |id| pb::LeaseGrantRequest { id, ttl: 3_600 };
        client.lease().lease_grant(grant(1)).await?;
        client.lease().lease_grant(grant(2)).await?;
        let _kept =
            client.lease().lease_keep_alive(only(pb::LeaseKeepAliveRequest { id: 1 })).await?;

        let endpoint = Endpoint::from_shared(cluster.client_url(0))?;
        let channel = endpoint.connect().await?;
        let observed = LeaderRequest { name: "election".into() };
        let _observer = ElectionClient::new(channel.clone()).observe(observed).await?;
        let (mut locks, lock) =
            (LockClient::new(channel), |lease| LockRequest { name: "l".into(), lease });
        locks.lock(lock(1)).await?;
        let waiter = tokio::spawn(async move { locks.lock(lock(2)).await });
        let is_queued = async || client.range("l/2").await.ok()?.kvs.pop();
        until_async("the second lock", Duration::from_secs(30), is_queued).await?;

        // These two are longer than the window of their connections, and nobody reads them.
        let list = pb::RangeRequest {
            key: "list/".into(),
            range_end: "list0".into(),
            ..Default::default()
        };
        let _unread =
            pb::kv_client::KvClient::new(endpoint.connect().await?).range_stream(list).await?;
        let mut maintenance =
            pb::maintenance_client::MaintenanceClient::new(endpoint.connect().await?);
        let _snapshot = maintenance.snapshot(pb::SnapshotRequest {}).await?;

        for number in 0..WRITES {
            let revision = put(&client, "busy".to_owned()).await?;
            if number % 10 == 9 {
                client.kv().compact(pb::CompactionRequest { revision, physical: true }).await?;
            }
        }
        let peak = alone::memory(cluster.process_mut(0)?.id())?.peak;
        ensure!(peak < MEGABYTES_MAX, "the member had {peak} MB after {WRITES} MiB were written");
        ensure!(!waiter.is_finished(), "the second lock has not waited");
        client.lease().lease_revoke(pb::LeaseRevokeRequest { id: 1 }).await?;
        waiter.await?.context("the second lock")?;
        Ok(())
    });
}
