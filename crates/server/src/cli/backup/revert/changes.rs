//! Finds the keys that differ from an earlier state, and writes them back.

use anyhow::{Context, Result, bail};
use ctl::Channel;
use etcd_api::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use etcd_api::etcdserverpb::kv_client::KvClient;
use etcd_api::etcdserverpb::request_op::Request;
use etcd_api::etcdserverpb::response_op::Response;
use etcd_api::etcdserverpb::{
    Compare, DeleteRangeRequest, PutRequest, RangeRequest, RangeResponse, RequestOp, ResponseOp,
    TxnRequest,
};
use mvcc::{KeyRange, RangeRequest as Keys, Resident, Unreadable, Version, View, hash};
use tonic::Status;

/// Number of keys that are read at once.
const PAGE_KEYS: usize = 500;

/// Maximum number of changes in a transaction: the servers' default limit.
const CHANGES_MAX: usize = 128;

/// Size of the values in a transaction above which the next one begins, in bytes.
const CHANGES_BYTES: usize = 512 << 10;

/// A key that differs.
#[derive(Clone)]
struct Change {
    key: Vec<u8>,
    /// Revision of the last change to the key; 0 if it does not exist.
    seen: i64,
    /// The earlier version, whose value may be on the disk; `None` if the key did not exist.
    earlier: Option<Version>,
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
pub(super) struct Changes {
    changes: Vec<Change>,
    leased: usize,
}

impl Changes {
    /// Compares all keys with a prefix, page by page.
    pub(super) async fn find(
        client: &mut KvClient<Channel>,
        earlier: &View,
        prefix: &[u8],
    ) -> Result<Changes> {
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
            let versions = earlier.range(&Keys::of(keys))?.versions;
            changes.extend(difference(&page, versions, &mut summary)?);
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
    pub(super) fn fingerprint(&self) -> Result<u64, Unreadable> {
        self.changes.iter().try_fold(0, |sum, change| {
            let sum = hash(&change.seen.to_le_bytes(), hash(&change.key, sum));
            Ok(change.value()?.map_or(sum, |earlier| hash(earlier.value(), sum)))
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
fn difference(
    page: &RangeResponse,
    earlier: Vec<Version>,
    summary: &mut Summary,
) -> Result<Vec<Change>, Unreadable> {
    let mut changes = Vec::new();
    let mut earlier = earlier.into_iter().peekable();
    let add_missing = |changes: &mut Vec<Change>, summary: &mut Summary, version: Version| {
        match version.lease() {
            Some(_) => summary.leased += 1,
            None => changes.push(Change {
                key: version.key().to_owned(),
                seen: 0,
                earlier: Some(version),
            }),
        }
    };
    for now in &page.kvs {
        while let Some(version) = earlier.next_if(|version| version.key() < &*now.key) {
            add_missing(&mut changes, summary, version);
        }
        let before = earlier.next_if(|version| *version.key() == *now.key);
        if now.lease != 0 || before.as_ref().is_some_and(|before| before.lease().is_some()) {
            summary.leased += 1;
            continue;
        }
        let change = Change { key: now.key.to_vec(), seen: now.mod_revision, earlier: before };
        if change.value()?.is_none_or(|earlier| *earlier.value() != *now.value) {
            changes.push(change);
        }
    }
    earlier.for_each(|version| add_missing(&mut changes, summary, version));
    Ok(changes)
}

/// Writes changes in transactions, except those whose keys have changed meanwhile.
async fn write(
    client: &mut KvClient<Channel>,
    changes: Vec<Change>,
    summary: &mut Summary,
) -> Result<()> {
    let (mut rest, mut len_max) = (&changes[..], CHANGES_MAX);
    while !rest.is_empty() {
        let mut bytes = 0;
        let fits = |change: &&Change| {
            bytes += change.key.len() * 2 + change.earlier.as_ref().map_or(0, Version::value_len);
            bytes <= CHANGES_BYTES
        };
        let len = rest.iter().take(len_max).take_while(fits).count().max(1);
        let (batch, after) = rest.split_at(len);
        match client.txn(transaction(batch)?).await {
            Ok(answer) if answer.get_ref().succeeded => {
                batch.iter().for_each(|it| summary.count(it))
            }
            Ok(_) => write_unchanged(client, batch.to_vec(), summary).await?,
            // The members have lower limits than the default ones.
            Err(status) if is_too_large(&status) && len > 1 => {
                len_max = len / 2;
                continue;
            }
            Err(status) => match batch[0].value()?.filter(|_| is_too_large(&status)) {
                Some(earlier) => put_plainly(client, &batch[0], earlier.value(), summary).await?,
                None => return Err(status.into()),
            },
        }
        rest = after;
    }
    Ok(())
}

/// Writes a transaction that has failed again, without the keys that have changed. One transaction
/// for each key would take minutes beside a busy writer.
async fn write_unchanged(
    client: &mut KvClient<Channel>,
    mut batch: Vec<Change>,
    summary: &mut Summary,
) -> Result<()> {
    loop {
        let (mut now, len) = (revisions(client, &batch).await?.into_iter(), batch.len());
        batch.retain(|change| now.next() == Some(change.seen));
        summary.changed += len - batch.len();
        if batch.is_empty() || client.txn(transaction(&batch)?).await?.get_ref().succeeded {
            batch.iter().for_each(|change| summary.count(change));
            return Ok(());
        }
    }
}

/// Returns the revision of the last change to each key; 0 if it does not exist.
async fn revisions(client: &mut KvClient<Channel>, changes: &[Change]) -> Result<Vec<i64>> {
    let read = |change: &Change| RequestOp { request: Some(Request::RequestRange(change.read())) };
    let reads = TxnRequest { success: changes.iter().map(read).collect(), ..Default::default() };
    let answers = client.txn(reads).await?.into_inner().responses;
    let revision = |answer: ResponseOp| match answer.response {
        Some(Response::ResponseRange(found)) => Ok(revision_in(&found)),
        _ => bail!("the answer to a read is of another kind"),
    };
    answers.into_iter().map(revision).collect()
}

fn revision_in(found: &RangeResponse) -> i64 {
    found.kvs.first().map_or(0, |found| found.mod_revision)
}

fn is_too_large(status: &Status) -> bool {
    let texts = ["too large", "too many operations", "larger than max"];
    texts.iter().any(|text| status.message().contains(text))
}

/// Writes a value that fits only into a plain put. So the comparison comes just before it.
async fn put_plainly(
    client: &mut KvClient<Channel>,
    change: &Change,
    value: &[u8],
    summary: &mut Summary,
) -> Result<()> {
    if revision_in(client.range(change.read()).await?.get_ref()) != change.seen {
        summary.changed += 1;
        return Ok(());
    }
    let (key, value) = (change.key.clone().into(), value.to_vec().into());
    client.put(PutRequest { key, value, ..Default::default() }).await?;
    summary.count(change);
    Ok(())
}

/// Returns a transaction that changes keys, unless one of them is not as it was seen.
fn transaction(changes: &[Change]) -> Result<TxnRequest, Unreadable> {
    let compare = changes.iter().map(|change| Compare {
        result: CompareResult::Equal as i32,
        target: CompareTarget::Mod as i32,
        key: change.key.clone().into(),
        target_union: Some(TargetUnion::ModRevision(change.seen)),
        ..Compare::default()
    });
    let success = changes.iter().map(|change| {
        let key = change.key.clone().into();
        Ok(RequestOp {
            request: Some(match change.value()? {
                Some(earlier) => Request::RequestPut(PutRequest {
                    key,
                    value: earlier.value().to_vec().into(),
                    ..PutRequest::default()
                }),
                None => {
                    Request::RequestDeleteRange(DeleteRangeRequest { key, ..Default::default() })
                }
            }),
        })
    });
    let success = success.collect::<Result<_, Unreadable>>()?;
    Ok(TxnRequest { compare: compare.collect(), success, failure: Vec::new() })
}

impl Change {
    /// Returns a request for the key without its value.
    fn read(&self) -> RangeRequest {
        RangeRequest { key: self.key.clone().into(), keys_only: true, ..Default::default() }
    }

    /// Reads the earlier value; `None` if the key did not exist.
    fn value(&self) -> Result<Option<Resident>, Unreadable> {
        self.earlier.as_ref().map(Version::load).transpose()
    }
}

impl Summary {
    fn count(&mut self, change: &Change) {
        match change.earlier {
            Some(_) => self.put += 1,
            None => self.deleted += 1,
        }
    }
}
