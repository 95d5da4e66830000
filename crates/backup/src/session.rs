//! Stores snapshots and changes, as long as this member leads and nothing fails.

use std::collections::VecDeque;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result};
use mvcc::{ReadError, Revision, View};
use replica::Published;
use store::{Auth, ChangeFile, LeaseTable, Moment};
use tokio::task::JoinSet;
use tokio::time::{Interval, MissedTickBehavior, interval};
use tracing::{info, warn};

use crate::directory::Directory;
use crate::pins::Pin;
use crate::repository::Repository;
use crate::stored::{Position, Stored, millis};
use crate::{Backup, retention};

/// Number of moments that are noted for each file with changes.
const MOMENTS: u32 = 10;

/// Size of the changes in a file above which the next one begins, in bytes.
pub(crate) const FILE_BYTES: usize = 8 << 20;

/// How often old files are deleted.
const CLEAN_EVERY: Duration = Duration::from_secs(3600);

/// The state at a moment.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Mark {
    pub(crate) at: SystemTime,
    pub(crate) revision: Revision,
}

/// Storing by one leader.
///
/// ```text
///   marks      ×  ×  ×  ×  ×  ×  ×  ×  ×  ×
///   changes    ├─────────────┤├─────────────┤├────    one file after the other
///   snapshots        └─ uploaded meanwhile ─────┘
/// ```
pub(crate) struct Session<'a> {
    backup: &'a Backup,
    directory: Directory,
    ticks: Interval,
    clock: Clock,
    /// Where the next changes begin. `None` if a new series must begin with a snapshot.
    stored: Option<Position>,
    /// Whether the series has a complete snapshot.
    is_based: bool,
    snapshot_at: Option<SystemTime>,
    /// The snapshot that is being uploaded, and its pin if somebody has ordered it.
    upload: JoinSet<Result<(Stored, Option<Pin>)>>,
    marks: VecDeque<Mark>,
    leases_and_users: Option<LeasesAndUsers>,
    cleaned_at: Option<SystemTime>,
    /// Deletes old files. Returns the first moment that can still be restored.
    cleaning: JoinSet<Option<SystemTime>>,
}

impl Session<'_> {
    /// Finds out what is stored.
    pub(crate) async fn begin(backup: &Backup) -> Result<Session<'_>> {
        let Backup { config, handle, .. } = backup;
        let published = handle.read_index().await?;
        let repository = Repository::open(&config.repository)?;
        let directory = repository.directory(handle.identity().cluster_id);
        directory.create()?;
        let snapshots = directory.snapshots().await?;
        let newest = snapshots.last();
        let changes = match newest {
            Some(newest) => directory.changes_since(newest.until).await?,
            None => Vec::new(),
        };
        let chain = newest.map(|newest| newest.continued_by(&changes));
        let end = chain.filter(|chain| chain.gap.is_none()).map(|chain| chain.end);
        let stored = end.filter(|end| continues(&published.view, *end));
        let url = config.repository.url.as_str();
        info!(url, revision = stored.map(|last| last.revision.0), "backing up");
        {
            let mut status = backup.status.lock();
            status.since = snapshots.first().map(|first| first.until);
            status.snapshot = newest.cloned();
        }
        let mut ticks = interval(config.loss_max / 2 / MOMENTS);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let last = snapshots.iter().chain(&changes).map(|file| file.until).max();
        Ok(Session {
            backup,
            directory,
            ticks,
            clock: Clock(last.unwrap_or(UNIX_EPOCH)),
            stored,
            is_based: stored.is_some(),
            snapshot_at: newest.map(|newest| newest.until),
            upload: JoinSet::new(),
            marks: VecDeque::new(),
            leases_and_users: None,
            cleaned_at: None,
            cleaning: JoinSet::new(),
        })
    }

    /// Waits for the next moment, and stores what is due.
    pub(crate) async fn turn(&mut self) -> Result<()> {
        tokio::select! {
            _ = self.ticks.tick() => {}
            () = self.backup.requests.changed() => {}
            Some(uploaded) = self.upload.join_next() => {
                let (snapshot, pin) = uploaded.context("the upload of a snapshot failed")??;
                self.on_uploaded(snapshot, pin);
            }
        }
        let now = self.clock.now();
        if self.upload.is_empty() {
            let wanted = self.next_wanted().await?;
            let every = self.backup.config.snapshot_every;
            if wanted.is_some() || self.stored.is_none() || is_due(now, self.snapshot_at, every) {
                self.begin_snapshot(wanted).await?;
            }
        }
        self.clean(now);
        let Some(last) = self.stored else { return Ok(()) };
        let published = self.backup.handle.published();
        let at = self.clock.now();
        self.marks.push_back(Mark { at, revision: published.view.revision() });
        let is_flushing = self.backup.requests.is_flushing();
        if self.marks.len() < MOMENTS as usize && !is_flushing {
            return Ok(());
        }
        match self.store_changes(last, &published).await {
            Ok(last) => self.stored = Some(last),
            // Some changes are gone, so a new series begins.
            Err(Stop::Compacted) => {
                self.stored = None;
                self.is_based = false;
            }
            Err(Stop::Failed(error)) => return Err(error),
        }
        self.marks.clear();
        if self.is_based {
            self.backup.on_stored(at);
            if is_flushing {
                self.backup.requests.on_flushed();
            }
        }
        Ok(())
    }

    fn on_uploaded(&mut self, snapshot: Stored, pin: Option<Pin>) {
        info!(revision = snapshot.last.revision.0, bytes = snapshot.bytes, "stored a snapshot");
        self.is_based = self.stored.is_some();
        let mut status = self.backup.status.lock();
        status.since = status.since.or(Some(snapshot.until));
        status.snapshot = Some(snapshot);
        drop(status);
        if let Some(pin) = pin {
            self.backup.requests.answer_next(pin);
        }
    }

    /// Returns the name of the next snapshot that somebody has ordered, and how long it is kept.
    /// Answers requests for which there is one.
    async fn next_wanted(&self) -> Result<Option<(String, Duration)>> {
        while let Some((name, keep)) = self.backup.requests.next() {
            match self.directory.pin(&name).await? {
                Some(pin) => self.backup.requests.answer_next(pin),
                None => return Ok(Some((name, keep))),
            }
        }
        Ok(None)
    }

    /// Takes a snapshot. It is uploaded in the background, because changes must not wait for it.
    async fn begin_snapshot(&mut self, wanted: Option<(String, Duration)>) -> Result<()> {
        let snapshot = self.backup.handle.snapshot().await?;
        let taken_at = self.clock.now();
        let last = Position { revision: snapshot.revision(), digest: snapshot.digest_of_changes() };
        self.snapshot_at = Some(taken_at);
        self.stored.get_or_insert(last);
        let directory = self.directory.clone();
        self.upload.spawn(async move {
            let stored = directory.put_snapshot(snapshot, taken_at).await?;
            let Some((name, keep)) = wanted else { return Ok((stored, None)) };
            let pin = Pin::new(&stored, keep);
            directory.put_pin(&name, &pin).await?;
            Ok((stored, Some(pin)))
        });
        Ok(())
    }

    /// Stores all changes up to the last mark. Returns the last stored position.
    async fn store_changes(
        &mut self,
        mut stored: Position,
        published: &Published,
    ) -> Result<Position, Stop> {
        let now = LeasesAndUsers {
            leases: self.backup.handle.lease_table().await?,
            auth: published.auth.clone(),
        };
        while let Some(last) = self.marks.back().copied() {
            let is_changed = !self
                .leases_and_users
                .as_ref()
                .is_some_and(|leases_and_users| leases_and_users.is(&now));
            if stored.revision == last.revision && !is_changed {
                break;
            }
            let collected = collect(&published.view, &now.leases, stored, &self.marks)?;
            let Collected { moments, last, marks: count } = collected;
            let until =
                UNIX_EPOCH + Duration::from_millis(moments.last().context("no moment")?.millis);
            let is_last = count == self.marks.len();
            let file = ChangeFile {
                cluster_id: self.directory.cluster_id,
                after: stored.revision,
                last: last.revision,
                digest: last.digest,
                moments,
                leases: (is_last && is_changed).then(|| now.leases()),
                auth: (is_last && is_changed).then(|| now.auth.clone()),
            };
            self.directory.put_changes(&file, until).await?;
            stored = last;
            self.marks.drain(..count);
            if is_last {
                self.leases_and_users = Some(now);
                break;
            }
        }
        Ok(stored)
    }

    /// Begins to delete files that are no longer needed, if it is time to.
    fn clean(&mut self, now: SystemTime) {
        if let Some(Ok(Some(since))) = self.cleaning.try_join_next() {
            self.backup.status.lock().since = Some(since);
        }
        if !self.cleaning.is_empty() || !is_due(now, self.cleaned_at, CLEAN_EVERY) {
            return;
        }
        self.cleaned_at = Some(now);
        let (directory, retention) = (self.directory.clone(), self.backup.config.retention);
        self.cleaning.spawn(async move {
            let cleaned = retention::clean(&directory, retention, now).await;
            // Object Lock and missing permissions are ways to protect backups, so this is no fault.
            let warn = |error| warn!(error = format!("{error:#}"), "old backups are not deleted");
            cleaned.map_err(warn).ok().flatten()
        });
    }
}

/// Returns whether something is due again.
fn is_due(now: SystemTime, last: Option<SystemTime>, every: Duration) -> bool {
    last.is_none_or(|last| now.duration_since(last).is_ok_and(|since| every <= since))
}

/// Why changes were not stored.
#[derive(Debug)]
enum Stop {
    /// Some of them are gone.
    Compacted,
    /// Something failed.
    Failed(anyhow::Error),
}

impl<E: Into<anyhow::Error>> From<E> for Stop {
    fn from(error: E) -> Stop {
        let error = error.into();
        match error.downcast_ref() {
            Some(ReadError::Compacted(_)) => Stop::Compacted,
            _ => Stop::Failed(error),
        }
    }
}

/// A clock that never goes back, not even behind that of an earlier leader. So files are in order.
struct Clock(SystemTime);

impl Clock {
    fn now(&mut self) -> SystemTime {
        self.0 = self.0.max(SystemTime::now());
        self.0
    }
}

/// The leases and users, which are stored beside the keys.
struct LeasesAndUsers {
    leases: LeaseTable,
    auth: Auth,
}

impl LeasesAndUsers {
    fn is(&self, other: &LeasesAndUsers) -> bool {
        self.auth.is_same_as(&other.auth) && self.leases() == other.leases()
    }

    fn leases(&self) -> Vec<(i64, i64)> {
        self.leases.iter().map(|lease| (lease.id, lease.ttl)).collect()
    }
}

/// Changes for a file.
pub(crate) struct Collected {
    pub(crate) moments: Vec<Moment>,
    /// The last revision that they reach.
    pub(crate) last: Position,
    /// The number of marks that they reach.
    pub(crate) marks: usize,
}

/// Collects the changes after a revision, as many as fit into a file.
pub(crate) fn collect(
    view: &View,
    leases: &LeaseTable,
    stored: Position,
    marks: &VecDeque<Mark>,
) -> Result<Collected, ReadError> {
    let (mut moments, mut bytes, mut count) = (Vec::new(), 0, 0);
    let mut revision = stored.revision;
    for mark in marks {
        count += 1;
        // A snapshot may show more than was published when the mark was set.
        let until = revision.max(mark.revision);
        // The last moment says until when there were no changes.
        if revision < until || count == marks.len() {
            let revisions = revision.next()..=until;
            let moment = Moment::collect(view, revisions, leases, millis(mark.at), FILE_BYTES)?;
            bytes += moment.records.iter().map(|record| record.message.len()).sum::<usize>();
            revision = moment.revision;
            moments.push(moment);
            // After an interruption, the changes up to one mark can fill many files.
            count -= usize::from(revision < until);
        }
        if bytes >= FILE_BYTES {
            break;
        }
    }
    let digest = view.digest_at(revision, (stored.revision, stored.digest))?;
    Ok(Collected { moments, last: Position { revision, digest }, marks: count })
}

/// Returns whether this history continues the stored one, and can be stored from there on. It does
/// not if a new cluster has got the ID of an earlier one.
pub(crate) fn continues(view: &View, stored: Position) -> bool {
    let earlier = (stored.revision, stored.digest);
    stored.revision <= view.revision()
        && view.digest_at(view.revision(), earlier) == Ok(view.digest())
}
