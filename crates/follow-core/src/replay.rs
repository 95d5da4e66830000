//! Replaying the changes of the source.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::time::Duration;

use bytes::Bytes;
use mvcc::{EventFilter, EventLimits, KeyRange, Previous, Version, View};
use store::{FollowChange, Record, Rejection};

use crate::error::Error;
use crate::follower::{Follower, PIECE_BYTES};
use crate::link::Link;
use crate::users::{Care, Replay};
use crate::world::{Changes, Feed, Source, World, within};

/// Time to live of a lease that is already gone at the source. The deletion of its keys follows.
const GONE_TTL: i64 = 60;

/// Shortest time between two questions about users while authentication is on. Each is an entry in
/// etcd's log.
const USERS_PAUSE: Duration = Duration::from_millis(100);

/// How often users are compared with each care, also if no key changes.
const INTERVALS: [(Care, Duration); 3] = [
    (Care::Passwords, Duration::from_secs(600)),
    (Care::Roles, Duration::from_secs(10)),
    (Care::Rights, Duration::from_secs(1)),
];

/// Maximum size of the changes that are made after one comparison of users, in bytes.
const ROUND_BYTES_MAX: usize = 8 << 20;

impl<W: World> Follower<W> {
    /// Makes the changes of the source here, as they come. Users and roles are taken over after the
    /// changes have arrived and before they are made, so they are at least as new.
    pub(crate) async fn replay(
        &self,
        link: &Link<W>,
        feed: &mut dyn Feed,
    ) -> Result<Infallible, Error> {
        let mut compared_at = [self.world.now(); INTERVALS.len()];
        loop {
            let batches = self.arrived(link, feed, compared_at[INTERVALS.len() - 1]).await?;
            let now = self.world.now();
            let is_due = |at: &usize| compared_at[*at] + INTERVALS[*at].1 <= now;
            let due = (0..INTERVALS.len()).find(is_due).unwrap_or(INTERVALS.len() - 1);
            compared_at[due..].fill(now);
            self.take_users(link, INTERVALS[due].0, Replay::Waits).await?;
            for batch in batches {
                self.make(link, batch).await?;
            }
        }
    }

    /// Returns the changes that have arrived, in batches for one command each. Returns none if
    /// users are due to be compared, which they last were at `compared_at`.
    async fn arrived(
        &self,
        link: &Link<W>,
        feed: &mut dyn Feed,
        compared_at: Duration,
    ) -> Result<Vec<Vec<Changes>>, Error> {
        let until = |pause: Duration| (compared_at + pause).saturating_sub(self.world.now());
        let failed = |cause| link.failed("watching", cause);
        let first =
            within(&*self.world, until(INTERVALS[INTERVALS.len() - 1].1), feed.next()).await;
        let mut next = first.transpose().map_err(failed)?;
        if next.is_some() && self.world.state().auth.is_enabled() {
            self.world.sleep(until(USERS_PAUSE)).await;
        }
        let (mut batches, mut batch_bytes, mut bytes) = (Vec::<Vec<Changes>>::new(), usize::MAX, 0);
        while let Some(changes) = next.take() {
            if PIECE_BYTES / 2 <= batch_bytes {
                batches.push(Vec::new());
                batch_bytes = 0;
            }
            (batch_bytes, bytes) = (batch_bytes + changes.bytes, bytes + changes.bytes);
            batches.last_mut().expect("one was added").push(changes);
            if bytes < ROUND_BYTES_MAX {
                next = feed.ready().map_err(failed)?;
            }
        }
        Ok(batches)
    }

    /// Proposes records, in pieces if they are too many for one command. Returns them if they are
    /// rejected. Meanwhile only their encoding is kept: one revision may delete all keys.
    async fn propose_records(
        &self,
        leases: Vec<(i64, i64)>,
        records: Vec<Record>,
    ) -> Result<Vec<Record>, Error> {
        let change = FollowChange::Replay { leases, records };
        let rejected = if change.bytes_hint() <= PIECE_BYTES {
            self.propose(change.clone()).await?.err().map(|_| change)
        } else {
            let encoded = change.encode();
            drop(change);
            let decode = |_| FollowChange::decode(&encoded).expect("it was encoded here");
            self.propose_pieces(&encoded).await?.err().map(decode)
        };
        let Some(FollowChange::Replay { records, .. }) = rejected else { return Ok(Vec::new()) };
        Ok(records)
    }

    async fn propose_pieces(&self, encoded: &Bytes) -> Result<Result<(), Rejection>, Error> {
        for at in (0..encoded.len()).step_by(PIECE_BYTES) {
            let bytes = encoded.slice(at..encoded.len().min(at + PIECE_BYTES));
            let piece = FollowChange::Piece { at: at as u64, bytes };
            if let Err(error) = self.propose(piece).await? {
                return Ok(Err(error));
            }
        }
        self.propose(FollowChange::ReplayPieces { bytes: encoded.len() as u64 }).await
    }

    /// Makes changes of whole revisions. Those that are here already are skipped.
    async fn make(&self, link: &Link<W>, batch: Vec<Changes>) -> Result<(), Error> {
        let (mut records, mut leases, mut before) = (Vec::new(), Vec::new(), None);
        for changes in batch {
            leases.extend(changes.leases.iter().map(|id| (changes.revision, *id)));
            records.extend(changes.records);
        }
        loop {
            let view = self.world.state().view;
            let ours = view.revision().0;
            check_known(&view, &records)?;
            records.retain(|record| ours < record.change.revision.0);
            if records.is_empty() {
                return Ok(());
            }
            // A command of an earlier leader may have made some of them meanwhile.
            if before == Some(ours) {
                return Err(Error::Diverged(misfit(&view, &records)));
            }
            drop(view);
            let needed =
                leases.iter().filter(|(revision, _)| ours < *revision).map(|it| it.1).collect();
            records = self.propose_records(self.with_ttls(link, &needed).await?, records).await?;
            before = Some(ours);
        }
    }

    /// Returns leases with their time to live. Those that this cluster has are included, because a
    /// command that is under way may drop them.
    async fn with_ttls(
        &self,
        link: &Link<W>,
        leases: &BTreeSet<i64>,
    ) -> Result<Vec<(i64, i64)>, Error> {
        if leases.is_empty() {
            return Ok(Vec::new());
        }
        let known = self.world.leases().await?;
        let mut all = Vec::new();
        for id in leases.iter().copied() {
            let ttl = match known.get(id) {
                Some(lease) => Some(lease.ttl),
                None => link.call("a lease", || link.source.lease_ttl(id)).await?,
            };
            all.push((id, ttl.unwrap_or(GONE_TTL)));
        }
        Ok(all)
    }
}

/// Checks that the source made the same changes at the last revision that is here. If it was
/// restored from a backup, it has others.
fn check_known(view: &View, records: &[Record]) -> Result<(), Error> {
    let mut last = records.iter().filter(|it| it.change.revision == view.revision()).peekable();
    if last.peek().is_none() {
        return Ok(());
    }
    let filter = EventFilter { keys: KeyRange::all(), kind: None, previous: Previous::Unwanted };
    let limits = EventLimits { events_max: 1, bytes_max: 1, changes_max: 1 };
    let Ok(known) = view.events(view.revision(), &filter, &limits) else {
        return Ok(());
    };
    let is_same = |record: &Record, version: &Version| {
        record.kind == version.kind() && version.has_record(&record.message)
    };
    // The source may have dropped some of them by a compaction. The others keep their order.
    let mut events = known.events.iter();
    let mut is_known = |record: &&Record| events.any(|event| is_same(record, &event.version));
    match last.find(|record| !is_known(record)) {
        None => Ok(()),
        Some(record) => Err(Error::Diverged(format!(
            "revision {} has other changes at the source than here, such as {}: it was restored \
             from a backup",
            view.revision().0,
            key_of(record)
        ))),
    }
}

/// Describes the first change that does not fit.
fn misfit(view: &View, records: &[Record]) -> String {
    let changes = records.iter().map(|record| (record.change, record.kind, &record.message[..]));
    let Err(error) = view.check_replay(changes, |_| true) else {
        return "a change of the source refers to a lease that does not exist".to_owned();
    };
    let record = records.iter().rfind(|record| record.change == error.change());
    let key = record.map(key_of).unwrap_or_default();
    format!("a change of the source does not fit: {error}, {key}")
}

/// Names the key of a record. It is the first field of the message: a tag, its length, its bytes.
fn key_of(record: &Record) -> String {
    let field = record.message.strip_prefix(b"\x0a").unwrap_or_default();
    let digits = field.iter().position(|byte| *byte < 0x80).map_or(0, |last| last + 1);
    let (digits, rest) = field.split_at(digits);
    let len = digits.iter().rev().fold(0, |len, byte| len << 7 | usize::from(byte & 0x7f));
    format!("key \"{}\"", rest.get(..len).unwrap_or_default().escape_ascii())
}
