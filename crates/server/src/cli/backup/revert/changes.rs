//! Finds the keys that differ from an earlier state, and writes them back.

use anyhow::{Context, Result};
use etcd_api::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use etcd_api::etcdserverpb::kv_client::KvClient;
use etcd_api::etcdserverpb::request_op::Request;
use etcd_api::etcdserverpb::{
    Compare, DeleteRangeRequest, PutRequest, RangeRequest, RangeResponse, RequestOp, TxnRequest,
};
use mvcc::{KeyRange, RangeRequest as Keys, Version, View, hash};
use tonic::Status;
use transport::channel::Channel;

/// Number of keys that are read at once.
const PAGE_KEYS: usize = 500;

/// Maximum number of changes in a transaction: the servers' default limit.
const CHANGES_MAX: usize = 128;

/// Size of the values in a transaction above which the next one begins, in bytes.
const CHANGES_BYTES: usize = 512 << 10;

/// A key that differs.
struct Change<'v> {
    key: Vec<u8>,
    /// Revision of the last change to the key; 0 if it does not exist.
    seen: i64,
    /// The earlier value; `None` if the key did not exist.
    value: Option<&'v [u8]>,
}

/// What was or would be changed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Summary {
    pub(super) put: usize,
    pub(super) deleted: usize,
    /// Keys with a lease, which belong to clients that run now.
    pub(super) leased: usize,
    /// Keys that somebody else changed meanwhile.
    pub(super) changed: usize,
}

/// All keys that differ.
pub(super) struct Changes<'v> {
    changes: Vec<Change<'v>>,
    leased: usize,
}

impl<'v> Changes<'v> {
    /// Compares all keys with a prefix, page by page.
    pub(super) async fn find(
        client: &mut KvClient<Channel>,
        earlier: &'v View,
        prefix: &[u8],
    ) -> Result<Changes<'v>> {
        let end = mvcc::prefix_end(prefix);
        let mut from = if prefix.is_empty() { vec![0] } else { prefix.to_owned() };
        let (mut changes, mut summary, mut revision) = (Vec::new(), Summary::default(), 0);
        loop {
            let request = RangeRequest {
                key: from.clone().into(),
                range_end: end.clone().into(),
                limit: PAGE_KEYS as i64,
                revision,
                ..RangeRequest::default()
            };
            let page = client.range(request).await?.into_inner();
            // All pages show the moment of the first.
            if revision == 0 {
                revision = page.header.as_ref().map_or(0, |header| header.revision);
            }
            let next =
                page.kvs.last().filter(|_| page.more).map(|last| [&last.key[..], &[0]].concat());
            let keys = KeyRange::of_request(&from, next.as_deref().unwrap_or(&end));
            changes.extend(difference(
                &page,
                &earlier.range(&Keys::of(keys))?.versions,
                &mut summary,
            ));
            let Some(next) = next else { return Ok(Changes { changes, leased: summary.leased }) };
            from = next;
        }
    }

    /// Counts the changes.
    pub(super) fn summary(&self) -> Summary {
        let mut summary = Summary { leased: self.leased, ..Summary::default() };
        self.changes.iter().for_each(|change| summary.count(change));
        summary
    }

    /// Returns a hash of the keys, of the writes that would be undone, and of the values.
    pub(super) fn fingerprint(&self) -> u64 {
        self.changes.iter().fold(0, |sum, Change { key, seen, value }| {
            let sum = hash(&seen.to_le_bytes(), hash(key, sum));
            value.map_or(sum, |value| hash(value, sum))
        })
    }

    /// Writes the changes.
    pub(super) async fn write(self, client: &mut KvClient<Channel>) -> Result<Summary> {
        let mut summary = Summary { leased: self.leased, ..Summary::default() };
        let written = write(client, self.changes, &mut summary).await;
        let done = summary.put + summary.deleted;
        written.with_context(|| format!("the revert stopped after {done} keys; run it again"))?;
        Ok(summary)
    }
}

/// Returns the keys of a page that differ from the earlier ones. Both are in the order of the keys.
fn difference<'v>(
    page: &RangeResponse,
    earlier: &[&'v Version],
    summary: &mut Summary,
) -> Vec<Change<'v>> {
    let mut changes = Vec::new();
    let mut earlier = earlier.iter().copied().peekable();
    let add_missing = |changes: &mut Vec<Change<'v>>,
                       summary: &mut Summary,
                       version: &'v Version| match version.lease() {
        Some(_) => summary.leased += 1,
        None => changes.push(Change {
            key: version.key().to_owned(),
            seen: 0,
            value: Some(version.value().bytes()),
        }),
    };
    for now in &page.kvs {
        while let Some(version) = earlier.next_if(|version| version.key() < &*now.key) {
            add_missing(&mut changes, summary, version);
        }
        let before = earlier.next_if(|version| *version.key() == *now.key);
        if now.lease != 0 || before.is_some_and(|before| before.lease().is_some()) {
            summary.leased += 1;
            continue;
        }
        let value = before.map(|before| before.value().bytes());
        if value != Some(&*now.value) {
            changes.push(Change { key: now.key.to_vec(), seen: now.mod_revision, value });
        }
    }
    earlier.for_each(|version| add_missing(&mut changes, summary, version));
    changes
}

/// Writes changes in transactions. If a key of a transaction has changed meanwhile, the others are
/// written one by one.
async fn write(
    client: &mut KvClient<Channel>,
    changes: Vec<Change<'_>>,
    summary: &mut Summary,
) -> Result<()> {
    let (mut rest, mut len_max) = (&changes[..], CHANGES_MAX);
    while !rest.is_empty() {
        let mut bytes = 0;
        let fits = |change: &&Change<'_>| {
            bytes += change.key.len() * 2 + change.value.map_or(0, <[u8]>::len);
            bytes <= CHANGES_BYTES
        };
        let len = rest.iter().take(len_max).take_while(fits).count().max(1);
        let (batch, after) = rest.split_at(len);
        let is_written = match client.txn(transaction(batch)).await {
            Ok(answer) => answer.into_inner().succeeded,
            // The members have lower limits than the default ones.
            Err(status) if is_too_large(&status) && len > 1 => {
                len_max = len / 2;
                continue;
            }
            Err(status) if is_too_large(&status) => false,
            Err(status) => return Err(status.into()),
        };
        rest = after;
        for change in batch {
            match is_written || write_one(client, change).await? {
                true => summary.count(change),
                false => summary.changed += 1,
            }
        }
    }
    Ok(())
}

fn is_too_large(status: &Status) -> bool {
    let texts = ["too large", "too many operations", "larger than max"];
    texts.iter().any(|text| status.message().contains(text))
}

/// Writes a change, unless its key has changed meanwhile. Returns whether it has written it.
async fn write_one(client: &mut KvClient<Channel>, change: &Change<'_>) -> Result<bool> {
    let value = match (client.txn(transaction(std::slice::from_ref(change))).await, change.value) {
        (Err(status), Some(value)) if is_too_large(&status) => value,
        (answer, _) => return Ok(answer?.into_inner().succeeded),
    };
    // The value fits only into a plain put, so the comparison comes just before it.
    let key = || change.key.clone().into();
    let found = client.range(RangeRequest { key: key(), keys_only: true, ..Default::default() });
    let now = found.await?.into_inner().kvs.first().map_or(0, |found| found.mod_revision);
    if now == change.seen {
        client
            .put(PutRequest { key: key(), value: value.to_vec().into(), ..Default::default() })
            .await?;
    }
    Ok(now == change.seen)
}

/// Returns a transaction that changes keys, unless one of them is not as it was seen.
fn transaction(changes: &[Change<'_>]) -> TxnRequest {
    let compare = changes.iter().map(|change| Compare {
        result: CompareResult::Equal as i32,
        target: CompareTarget::Mod as i32,
        key: change.key.clone().into(),
        target_union: Some(TargetUnion::ModRevision(change.seen)),
        ..Compare::default()
    });
    let success = changes.iter().map(|Change { key, value, .. }| {
        let key = key.clone().into();
        RequestOp {
            request: Some(match value {
                Some(value) => Request::RequestPut(PutRequest {
                    key,
                    value: value.to_vec().into(),
                    ..PutRequest::default()
                }),
                None => {
                    Request::RequestDeleteRange(DeleteRangeRequest { key, ..Default::default() })
                }
            }),
        }
    });
    TxnRequest { compare: compare.collect(), success: success.collect(), failure: Vec::new() }
}

impl Summary {
    fn count(&mut self, change: &Change<'_>) {
        match change.value {
            Some(_) => self.put += 1,
            None => self.deleted += 1,
        }
    }
}
