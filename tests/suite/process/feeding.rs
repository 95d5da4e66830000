//! What the members show when one of them catches up.

use std::time::Duration;

use anyhow::ensure;
use etcd_api::etcdserverpb as pb;
use tests::wait::until_async;
use tests::{Cluster, Options, Server, converge, pages};

use super::run;

const FLAGS: [&str; 3] =
    ["--memory-budget-bytes=100000", "--snapshot-catchup-entries=1", "--unsafe-no-fsync"];

#[test]
fn metrics_and_log_show_that_a_member_was_fed() {
    run(async {
        let mut cluster = Cluster::start(Options::new(Server::Holdfast, 3).flags(&FLAGS))?;
        cluster.stop(2)?;
        let mut kv = cluster.client(cluster.leader_among(&[0, 1]).await?)?.kv();
        let limit = Duration::from_secs(60);
        // Both members may lead later, so both must have dropped the entries that the third lacks.
        until_async("a late checkpoint on each member", limit, async || {
            let (key, value) = ("key".into(), vec![1; 20_000].into());
            kv.put(pb::PutRequest { key, value, ..Default::default() }).await.ok()?;
            let has_dropped = |at| {
                let index = pages::metric(&[cluster.client_url(at)], "holdfast_checkpoint_index");
                index.is_ok_and(|index| 50.0 < index)
            };
            (has_dropped(0) && has_dropped(1)).then_some(())
        })
        .await?;

        cluster.start_member(2)?;
        cluster.process_mut(2)?.wait_for("received a snapshot from a peer", limit)?;
        for name in [
            "etcd_network_snapshot_send_success",
            "etcd_network_snapshot_send_total_duration_seconds_count",
            "etcd_network_snapshot_receive_success",
            "etcd_network_snapshot_receive_total_duration_seconds_count",
            "etcd_snap_db_fsync_duration_seconds_count",
        ] {
            converge::metric(&cluster.client_urls(), name, |count| count > 0.0).await?;
        }
        Ok(())
    });
}

#[test]
fn restarted_member_is_ready_only_when_it_has_caught_up() {
    run(async {
        let options = Options::new(Server::Holdfast, 3).flags(&["--unsafe-no-fsync"]);
        let mut cluster = Cluster::start(options)?;
        // Without a later entry, it would publish its name again, and catch up while it waits.
        cluster.client(2)?.put("key", "").await?;
        cluster.stop(2)?;
        let client = cluster.client(cluster.leader_among(&[0, 1]).await?)?;
        let value = "v".repeat(100_000);
        let mut last = 0;
        for _ in 0..100 {
            last = client.put("key", &value).await?;
        }

        cluster.start_member(2)?;
        let local =
            pb::RangeRequest { key: "key".into(), serializable: true, ..Default::default() };
        let found = cluster.client(2)?.kv().range(local).await?.into_inner();
        let revision = found.header.map(|header| header.revision);
        ensure!(revision == Some(last), "the member is ready at {revision:?} of {last}");
        Ok(())
    });
}
