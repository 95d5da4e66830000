//! Responses with so many versions, or such large ones, that they are encoded in pieces.

use etcd_api::etcdserverpb::request_op::Request as Operation;
use etcd_api::etcdserverpb::response_op::Response as Answer;
use store::{Command, Put};

use super::*;
use crate::answer::VERSIONS_AT_ONCE;

const KEYS: usize = VERSIONS_AT_ONCE + 700;

fn key(at: usize) -> bytes::Bytes {
    bytes(&format!("k{at:06}"))
}

/// Returns a member with many keys, and the revision before the first key was overwritten.
async fn filled() -> (Member, Clients, i64) {
    let (member, mut clients) = Clients::alone().await;
    let mut puts = tokio::task::JoinSet::new();
    for at in 0..KEYS {
        let handle = member.handle.clone();
        let value = "v".repeat(at % 50).into();
        let put = Put { key: key(at), value, ..Put::default() };
        puts.spawn(async move { handle.propose(Command::Put(put)).await.unwrap() });
    }
    puts.join_all().await;
    let before = clients.range("k", "").await.header.unwrap().revision;
    clients.put("k000000", &"x".repeat(200)).await;
    (member, clients, before)
}

#[tokio::test]
async fn range_of_many_keys_is_complete_and_in_order() {
    let (_member, mut clients, before) = filled().await;
    let all = range("k", "l");
    let limit = i64::try_from(KEYS).unwrap() - 1;
    for (request, expected_len, first) in [
        (all.clone(), KEYS, 0),
        (api::RangeRequest { range_end: bytes("\0"), ..all.clone() }, KEYS, 0),
        (api::RangeRequest { limit, ..all.clone() }, KEYS - 1, 0),
        (api::RangeRequest { keys_only: true, ..all.clone() }, KEYS, 0),
        (api::RangeRequest { sort_order: 2, ..all.clone() }, KEYS, KEYS - 1),
        (api::RangeRequest { sort_order: 2, limit, ..all.clone() }, KEYS - 1, KEYS - 1),
        (api::RangeRequest { sort_order: 2, sort_target: 3, ..all.clone() }, KEYS, 0),
        (api::RangeRequest { revision: before, ..all.clone() }, KEYS, 0),
        (api::RangeRequest { min_mod_revision: before + 1, ..all.clone() }, 1, 0),
        (api::RangeRequest { count_only: true, revision: before, ..all.clone() }, 0, 0),
    ] {
        let answer = clients.kv.range(request.clone()).await.unwrap().into_inner();
        assert_eq!(answer.count, i64::try_from(KEYS).unwrap(), "{request:?}");
        assert_eq!(answer.kvs.len(), expected_len, "{request:?}");
        assert_eq!(answer.more, expected_len == KEYS - 1, "{request:?}");
        assert_eq!(answer.header.unwrap().revision, before + 1, "{request:?}");
        let Some(kv) = answer.kvs.first() else { continue };
        assert_eq!(kv.key, key(first), "{request:?}");
        let value_len = match (first, request.revision, request.keys_only) {
            (_, _, true) => 0,
            (0, 0, false) => 200,
            (at, _, false) => at % 50,
        };
        assert_eq!(kv.value.len(), value_len, "{request:?}");
        let ordered: Vec<_> = answer.kvs.iter().skip(1).map(|kv| &kv.key).collect();
        match request.sort_order {
            0 => assert!(ordered.is_sorted(), "{request:?}"),
            _ if request.sort_target == 0 => assert!(ordered.is_sorted_by(|a, b| b < a), "reverse"),
            _ => {}
        }
    }
}

#[tokio::test]
async fn transactions_and_deletions_answer_with_many_versions() {
    let (_member, mut clients, _) = filled().await;
    let read = || api::RequestOp { request: Some(Operation::RequestRange(range("k", "l"))) };
    let delete =
        api::DeleteRangeRequest { key: bytes("k"), range_end: bytes("k0015"), prev_kv: true };
    let delete = api::RequestOp { request: Some(Operation::RequestDeleteRange(delete)) };
    for (success, lens) in [
        (vec![read(), read()], vec![KEYS, KEYS]),
        (vec![delete, read()], vec![1_500, KEYS - 1_500]),
    ] {
        let txn = api::TxnRequest { success, ..Default::default() };
        let answer = clients.kv.txn(txn).await.unwrap().into_inner();
        let versions_len = |answer: api::ResponseOp| match answer.response.unwrap() {
            Answer::ResponseRange(range) => range.kvs.len(),
            Answer::ResponseDeleteRange(deleted) => deleted.prev_kvs.len(),
            Answer::ResponsePut(_) | Answer::ResponseTxn(_) => {
                panic!("a response to another operation")
            }
        };
        assert_eq!(answer.responses.into_iter().map(versions_len).collect::<Vec<_>>(), lens);
    }
    let delete = api::DeleteRangeRequest { key: bytes("k"), range_end: bytes("l"), prev_kv: true };
    let deleted = clients.kv.delete_range(delete).await.unwrap().into_inner();
    assert_eq!(deleted.prev_kvs.len(), KEYS - 1_500);
}

#[tokio::test]
async fn parts_of_a_range_stay_small() {
    let (_member, mut clients, before) = filled().await;
    for revision in [0, before] {
        let request = api::RangeRequest { revision, ..range("k", "l") };
        let mut parts = clients.kv.range_stream(request).await.unwrap().into_inner();
        let mut len = 0;
        while let Some(part) = parts.next().await {
            len += part.unwrap().range_response.unwrap().kvs.len();
        }
        assert_eq!(len, KEYS);
    }
}

#[tokio::test]
async fn transaction_that_is_nested_a_hundred_deep_is_executed() {
    let (member, _) = Clients::alone().await;
    let admission = member.admission();
    let limits = Limits { txn_operations_max: 128, ..LIMITS };
    let kv = KvService::new(admission, limits, Arc::clone(&member.metrics));
    let mut kv = KvClient::new(KvServer::new(kv));
    let nest = |depth| {
        let put = api::PutRequest { key: bytes("k"), ..Default::default() };
        let mut request = Operation::RequestPut(put);
        for _ in 0..depth {
            let success = vec![api::RequestOp { request: Some(request) }];
            request = Operation::RequestTxn(api::TxnRequest { success, ..Default::default() });
        }
        let success = vec![api::RequestOp { request: Some(request) }];
        api::TxnRequest { success, ..Default::default() }
    };
    // The client decodes the response with prost, which allows half of this depth.
    let status = kv.txn(nest(99)).await.unwrap_err();
    assert_eq!(status.code(), Code::Internal, "{status}");
    assert_eq!(member.handle.published().view.revision().0, 2, "it was not executed");
    assert_refused(kv.txn(nest(128)).await, Refusal::TooManyOperations);
    assert_eq!(kv.txn(nest(20)).await.unwrap().into_inner().header.unwrap().revision, 3);
}
