//! Replaying the changes of the source.

use std::collections::BTreeSet;
use std::convert::Infallible;

use mvcc::{EventFilter, EventLimits, KeyRange, Kind, Previous, Revision, Store, Version, View};
use store::{FollowChange, Record};

use crate::feed::{Changes, Feed};
use crate::source::SourceClient;
use crate::{Mirror, PIECE_BYTES, Stop};

/// Time to live of a lease that is already gone at the source. The deletion of its keys follows.
const GONE_TTL: i64 = 60;

impl Mirror {
    /// Makes the changes of the source here, as they come.
    pub(crate) async fn replay(
        &self,
        source: &SourceClient,
        feed: &mut Feed,
    ) -> Result<Infallible, Stop> {
        loop {
            let mut batch = vec![feed.next().await?];
            let mut bytes = batch[0].bytes;
            while bytes < PIECE_BYTES / 2
                && let Some(next) = feed.ready()?
            {
                bytes += next.bytes;
                batch.push(next);
            }
            self.make(source, batch).await?;
        }
    }

    /// Makes changes of whole revisions. Those that are here already are skipped.
    async fn make(&self, source: &SourceClient, batch: Vec<Changes>) -> Result<(), Stop> {
        let mut before = None;
        loop {
            let view = self.handle.published().view.clone();
            let ours = view.revision().0;
            if let Some(last) = batch.iter().find(|changes| changes.revision == ours) {
                check_known(&view, last)?;
            }
            let (mut records, mut leases) = (Vec::new(), BTreeSet::new());
            for changes in batch.iter().filter(|changes| ours < changes.revision) {
                records.extend(changes.records.iter().cloned());
                leases.extend(&changes.leases);
            }
            if records.is_empty() {
                return Ok(());
            }
            // A command of an earlier leader may have made some of them meanwhile, or dropped a
            // lease that they need. So it takes two refusals at the same revision.
            if before == Some(ours) {
                return Err(Stop::Diverged(misfit(&view, &records)));
            }
            let leases = self.missing(source, &leases).await?;
            if self.propose_in_pieces(FollowChange::Replay { leases, records }).await?.is_ok() {
                return Ok(());
            }
            before = Some(ours);
        }
    }

    /// Returns those leases that this cluster does not have yet, with their time to live.
    async fn missing(
        &self,
        source: &SourceClient,
        leases: &BTreeSet<i64>,
    ) -> Result<Vec<(i64, i64)>, Stop> {
        if leases.is_empty() {
            return Ok(Vec::new());
        }
        let known = self.handle.lease_table().await?;
        let mut missing = Vec::new();
        for id in leases.iter().copied().filter(|id| known.get(*id).is_none()) {
            missing.push((id, source.lease_ttl(id).await?.unwrap_or(GONE_TTL)));
        }
        Ok(missing)
    }
}

/// Checks that the source made the same changes at the last revision that is here. If it was
/// restored from a backup, it has others.
fn check_known(view: &View, changes: &Changes) -> Result<(), Stop> {
    let filter = EventFilter { keys: KeyRange::all(), kind: None, previous: Previous::Unwanted };
    let limits = EventLimits { events_max: 1, bytes_max: 1, changes_max: 1 };
    let Ok(known) = view.events(Revision(changes.revision), &filter, &limits) else {
        return Ok(());
    };
    let is_same = |record: &Record, version: &Version| {
        let encoded = match version.kind() {
            Kind::Put => version.encoded().bytes(),
            Kind::Delete => version.encoded_key(),
        };
        record.kind == version.kind() && record.message == encoded
    };
    // The source may have dropped some of them by a compaction.
    let is_known =
        |record: &&Record| known.events.iter().any(|event| is_same(record, event.version));
    match changes.records.iter().find(|record| !is_known(record)) {
        None => Ok(()),
        Some(record) => Err(Stop::Diverged(format!(
            "revision {} has other changes at the source than here, such as {}: it was restored \
             from a backup",
            changes.revision,
            key_of(record)
        ))),
    }
}

/// Describes the first change that does not fit.
fn misfit(view: &View, records: &[Record]) -> String {
    let mut store = Store::from(view.clone());
    for records in records.chunk_by(|a, b| a.change.revision == b.change.revision) {
        let mut transaction = store.write();
        for record in records {
            if let Err(error) = transaction.replay(record.change, record.kind, &record.message) {
                return format!("a change of the source does not fit: {error}, {}", key_of(record));
            }
        }
        let _committed = transaction.commit();
    }
    "a change of the source names a lease that does not exist".to_owned()
}

fn key_of(record: &Record) -> String {
    use etcd_api::mvccpb::KeyValue;
    use prost::Message;
    let key = KeyValue::decode(record.message.clone()).unwrap_or_default().key;
    format!("key \"{}\"", key.escape_ascii())
}
