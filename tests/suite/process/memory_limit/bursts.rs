//! Many calls or clients at once are all served, as long as they fit.

use std::sync::Arc;

use anyhow::ensure;
use etcd_api::etcdserverpb as pb;
use etcd_api::etcdserverpb::request_op::Request;
use futures_util::future::try_join_all;
use tests::cgroup::Group;
use tests::programs::require;

use super::crowd::{Ask, Crowd};
use super::load::all_keys;
use super::oracles::Judged;
use super::{one_member, run};

const LEASE: i64 = 7;

fn txn(requests: impl IntoIterator<Item = Request>) -> pb::TxnRequest {
    let success = requests.into_iter().map(|it| pb::RequestOp { request: Some(it) }).collect();
    pb::TxnRequest { success, ..Default::default() }
}

fn put(number: usize) -> Request {
    let key = format!("k/{number}{}", "x".repeat(1000)).into();
    Request::RequestPut(pb::PutRequest { key, lease: LEASE, ..Default::default() })
}

#[cfg(feature = "all-levels")]
mod gate {
    use super::*;

    #[test]
    fn crowds_that_fit_are_not_refused_and_hold_up_nobody() {
        let group = require(Group::new(256).map(Arc::new));
        run(async {
            let flags = ["--memory-budget-bytes=1000000", "--election-timeout=30000"];
            let cluster = one_member(&group, &flags)?;
            let (client, url) = (cluster.client(0)?, cluster.client_url(0));
            let judged = Judged { url, mebibytes: 256, has_segments: true };
            let put = async |key| client.put(&format!("k/{key:060}"), &"v".repeat(1000)).await;
            try_join_all((0..4000).map(put)).await?;
            let mut crowds = Vec::new();
            for (ask, clients) in [
                (Ask::JsonGet, 300),
                (Ask::QuietJsonWatch, 300),
                (Ask::Watch, 200),
                (Ask::List, 30),
                (Ask::Names, 30),
            ] {
                crowds.push(Crowd { ask, clients, reads: false }.connect(&judged.url).await?);
            }
            let (urls, watchers) = (cluster.client_urls(), "etcd_debugging_mvcc_watcher_total");
            tests::converge::metric(&urls, watchers, |count| count == 500.0).await?;
            client.put("k/large", &"v".repeat(1_000_000)).await?;
            tests::converge::metric(&urls, "etcd_debugging_mvcc_events_total", |sent| {
                sent == 200.0
            })
            .await?;
            let (key, range_end) = all_keys();
            let all = pb::RangeRequest { key, range_end, ..Default::default() };
            ensure!(client.kv().range(all).await?.into_inner().kvs.len() == 4001);
            judged.serve_modest().await?;
            let (refusals, size) = judged.sample().await?;
            ensure!(refusals == 0.0 && group.kills()? == 0, "{refusals} refusals at {size:.0} MiB");
            Ok(())
        });
    }

    #[test]
    fn pages_lists_of_transactions_and_keys_of_a_lease_wait_for_memory() {
        let group = require(Group::new(256).map(Arc::new));
        run(async {
            let cluster = one_member(&group, &["--memory-budget-bytes=1000000"])?;
            let (client, (key, range_end)) = (cluster.client(0)?, all_keys());
            client.lease().lease_grant(pb::LeaseGrantRequest { ttl: 9999, id: LEASE }).await?;
            for first in (0..3000).step_by(100) {
                client.kv().txn(txn((first..first + 100).map(put))).await?;
            }
            let all = pb::RangeRequest { key, range_end, ..Default::default() };
            let page = pb::RangeRequest { limit: 500, ..all.clone() };
            try_join_all((0..200).map(async |_| client.kv().range(page.clone()).await.map(drop)))
                .await?;
            let listing = txn([put(0), Request::RequestRange(all)]);
            try_join_all((0..40).map(async |_| client.kv().txn(listing.clone()).await.map(drop)))
                .await?;
            let keys = pb::LeaseTimeToLiveRequest { id: LEASE, keys: true };
            let ask = async |_| client.lease().lease_time_to_live(keys).await;
            let answers = try_join_all((0..12).map(ask)).await?;
            ensure!(
                answers.iter().all(|it| it.get_ref().keys.len() == 3000) && group.kills()? == 0
            );
            Ok(())
        });
    }
}
