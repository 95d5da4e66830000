//! Many calls at once, each of which is short but takes much memory, are all answered.

use std::sync::Arc;

use anyhow::ensure;
use etcd_api::etcdserverpb as pb;
use etcd_api::etcdserverpb::request_op::Request;
use futures_util::future::try_join_all;
use tests::cgroup::Group;
use tests::programs::require;

use super::load::all_keys;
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
