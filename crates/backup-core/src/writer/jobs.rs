//! What a session has done for it: everything that waits for the store or for the cluster.

use std::iter;
use std::sync::Arc;

use futures_util::{StreamExt, stream};
use store::HistoryId;
use tracing::{info, warn};

use super::batch::{Batch, Tip};
use super::marks::{Goal, Observation, Relation};
use super::{Member, Settings};
use crate::choice::Summary;
use crate::clock::{Clock, Millis, SECOND, StoreTime};
use crate::file::{DIVERGED, Details, File, Kind, Position, SNAPSHOTS};
use crate::history::{History, Range};
use crate::listing::{Depth, Listing};
use crate::pins::{self, Named, Pin};
use crate::restore::{examine, examine_changes};
use crate::retention::{expired, tended};
use crate::store::{Cause, KeyId, ObjectStore, StoreError, current_key};

/// Longest wait for the store's time after which that still says something.
const TIME_PATIENCE: Millis = 5 * SECOND;

/// Size of the largest file that checks read. A snapshot is loaded, and so needs memory.
pub(super) const READ_BYTES_MAX: u64 = 16 << 20;

/// Number of files that are deleted at the same time.
const DELETIONS_AT_ONCE: usize = 8;

/// Number of refusals in a row after which only one file in so many is tried, until one is deleted.
const REFUSALS_MAX: usize = 100;

/// Work for the store.
#[derive(Debug)]
pub(super) enum Job {
    /// Finds the history, and what is stored of it.
    Open,
    /// Uploads changes after a position.
    Upload(HistoryId, Position, Box<Batch>, Goal),
    /// Uploads a snapshot at the tip, and pins it if a name is given.
    Snapshot(HistoryId, Box<Tip>, Arc<Observation>, Option<(String, Millis)>),
    /// Lists the recent files, and reads some.
    Check(HistoryId, Vec<File>),
    /// Lists all files, and deletes expired ones. Damaged ones are named.
    Survey(HistoryId, Vec<String>),
    /// Has the cluster take over the ID under which its files are stored.
    Name(HistoryId),
}

/// The outcome of a job.
#[derive(Debug)]
pub(super) enum Done {
    Opened(Result<Box<Found>, StoreError>),
    Uploaded(Result<File, StoreError>, Box<Batch>, Goal),
    Snapshot(Result<(File, Option<Result<Pin, StoreError>>), StoreError>),
    Checked(Result<Box<Found>, StoreError>),
    Surveyed(Result<Survey, StoreError>),
    Named,
}

/// The recent files of a history.
#[derive(Debug)]
pub(super) struct Found {
    pub(super) id: HistoryId,
    pub(super) history: Option<History>,
    pub(super) store_time: Option<StoreTime>,
    pub(super) keys: Vec<KeyId>,
    /// The member's state after the listing. If confirmed, it has all that its cluster has stored.
    pub(super) observation: Observation,
    /// Whether the directory has files of another cluster, or of a future that this one's disks
    /// have lost.
    pub(super) is_foreign: bool,
    /// Files that could not be read, with the reason.
    pub(super) damaged: Vec<(String, StoreError)>,
}

/// What a whole repository holds.
#[derive(Debug, Default)]
pub(super) struct Survey {
    pub(super) ranges: Vec<Range>,
    pub(super) others: Vec<Summary>,
    /// Number of files that were not deleted, and why.
    pub(super) undeleted: usize,
    pub(super) refusal: Option<StoreError>,
}

struct Context<'a> {
    settings: Settings,
    member: &'a dyn Member,
    store: &'a dyn ObjectStore,
}

impl Job {
    pub(super) async fn execute(
        self,
        settings: Settings,
        member: &dyn Member,
        store: &dyn ObjectStore,
    ) -> Done {
        let context = Context { settings, member, store };
        match self {
            Job::Open => Done::Opened(context.open().await.map(Box::new)),
            Job::Upload(history, after, batch, goal) => {
                let stored = context.upload(history, after, &batch).await;
                let stored = stored.map_err(|error| error.context("changes cannot be stored"));
                Done::Uploaded(stored, batch, goal)
            }
            Job::Snapshot(history, tip, observation, pin) => {
                let stored = context.snapshot(history, &tip, observation, pin).await;
                Done::Snapshot(
                    stored.map_err(|error| error.context("a full backup cannot be stored")),
                )
            }
            Job::Check(history, files) => {
                Done::Checked(context.check(history, &files).await.map(Box::new))
            }
            Job::Survey(history, damaged) => {
                Done::Surveyed(context.survey(history, &damaged).await)
            }
            Job::Name(history) => {
                member.name_history(None, history).await;
                Done::Named
            }
        }
    }
}

impl Context<'_> {
    async fn store_time(&self) -> Result<(Option<StoreTime>, Clock), StoreError> {
        let asked = self.member.now().monotonic;
        let time = self.store.time().await?;
        let now = self.member.now();
        if time.is_some() && asked + TIME_PATIENCE < now.monotonic {
            return Err(StoreError::new(
                Cause::Other,
                "the repository answers too slowly to compare clocks",
            ));
        }
        let time = time.map(|time| StoreTime { time, asked, answered: now.monotonic });
        Ok((time, Clock::new(now, time)))
    }

    async fn observe(&self) -> Result<Observation, StoreError> {
        let observation = Observation::take(self.member, self.settings).await;
        observation.ok_or_else(|| StoreError::new(Cause::Other, "this member has stopped"))
    }

    async fn look(&self, id: HistoryId) -> Result<Found, StoreError> {
        let (store_time, clock) = self.store_time().await?;
        let now = clock.time(self.member.now().monotonic);
        let history = Listing::recent(self.store, id, now).await?;
        let (keys, observation) = (self.store.keys()?, self.observe().await?);
        let relation = |history: &History| observation.relation(history.newest().last);
        let is_foreign = match history.as_ref().map(relation).transpose()? {
            Some(Relation::Differs) => true,
            Some(Relation::Behind) => observation.mark.is_confirmed,
            Some(Relation::Continues | Relation::Unknown) | None => false,
        };
        Ok(Found { id, history, store_time, keys, observation, is_foreign, damaged: Vec::new() })
    }

    /// Finds the history that this cluster continues, or begins one.
    async fn open(&self) -> Result<Found, StoreError> {
        let named = self.observe().await?.capture.snapshot.lineage().id;
        let known = if named.is_some() { named } else { self.unnamed_history().await? };
        if let Some(id) = known {
            let mut found = self.look(id).await?;
            if found.history.is_none() {
                // The leader that named the history may be uploading its first files.
                self.member.sleep(self.settings.first_file_wait()).await;
                found = self.look(id).await?;
            }
            if !found.is_foreign {
                return Ok(found);
            }
            warn!(history = %id, "the backups hold changes that this cluster does not have");
            let has_diverged = found.observation.capture.peer_diverged_at.0 > 0;
            if has_diverged
                && found.observation.mark.is_confirmed
                && found.history.is_some_and(|it| !it.has_diverged)
            {
                let path = format!("{id}/{SNAPSHOTS}/{DIVERGED}");
                let content = Box::new(iter::once(Ok(DIVERGED.into())));
                self.store.put(&path, current_key(&found.keys), content).await?;
            }
        }
        let waiting = || StoreError::new(Cause::Other, "waiting for a leader to begin a lineage");
        let id = HistoryId(self.member.random().max(1));
        let must_name = named.is_some() || self.member.can_name();
        if must_name {
            self.member.name_history(named, id).await;
        }
        let found = self.look(id).await?;
        let (mark, lineage) =
            (&found.observation.mark, found.observation.capture.snapshot.lineage());
        if !mark.is_confirmed || lineage.id != must_name.then_some(id) {
            return Err(waiting());
        }
        info!(history = %id, "began a new history of backups");
        Ok(found)
    }

    /// Finds the history of a cluster that has not replicated an ID: one that has backups of the
    /// first format, or one whose members are not all known to support IDs.
    async fn unnamed_history(&self) -> Result<Option<HistoryId>, StoreError> {
        let cluster_id = self.settings.cluster_id;
        let now = self.store_time().await?.1.time(self.member.now().monotonic);
        let listing = Listing::read(self.store, Depth::Recent, now).await?;
        let observation = self.observe().await?;
        if !observation.mark.is_confirmed {
            return Err(StoreError::new(Cause::Other, "waiting for a majority of the members"));
        }
        let may_be_ours = |history: &&History| {
            history.cluster_id == cluster_id
                && history.id == history.directory
                // All empty clusters look alike.
                && (!history.is_blank() || history.id.0 == cluster_id)
        };
        for history in listing.histories.iter().rev().filter(may_be_ours) {
            if observation.relation(history.newest().last)? == Relation::Continues {
                return Ok(Some(history.id));
            }
        }
        Ok(None)
    }

    async fn check(&self, id: HistoryId, files: &[File]) -> Result<Found, StoreError> {
        let mut damaged = Vec::new();
        for file in files {
            let read = match file.is_snapshot() {
                true => examine(self.store, file, READ_BYTES_MAX).await,
                false => examine_changes(self.store, file, READ_BYTES_MAX).await,
            };
            match read {
                Ok(()) => {}
                Err(error) if error.is_of_file() => damaged.push((file.path.clone(), error)),
                Err(error) => return Err(error),
            }
        }
        Ok(Found { damaged, ..self.look(id).await? })
    }

    async fn upload(
        &self,
        history: HistoryId,
        after: Position,
        batch: &Batch,
    ) -> Result<File, StoreError> {
        let details = Details { key: current_key(&self.store.keys()?), keys: batch.keys };
        let kind = Kind::Changes { after, timing: batch.timing };
        let file = File::new(history, kind, batch.tip.position, batch.tip.time, details);
        let content = Box::new(iter::once(Ok(batch.content.encode().into())));
        Ok(File { bytes: self.store.put(&file.path, details.key, content).await?, ..file })
    }

    async fn snapshot(
        &self,
        history: HistoryId,
        tip: &Tip,
        observation: Arc<Observation>,
        pin: Option<(String, Millis)>,
    ) -> Result<(File, Option<Result<Pin, StoreError>>), StoreError> {
        let snapshot = observation.capture.snapshot.clone();
        let details =
            Details { key: current_key(&self.store.keys()?), keys: observation.mark.keys };
        drop(observation);
        let parent = snapshot.lineage().origin.map(|origin| origin.history);
        let kind = Kind::Snapshot { cluster_id: self.settings.cluster_id, parent };
        let file = File::new(history, kind, tip.position, tip.time, details);
        let content = Box::new(snapshot.without_secret().chunks().map(|chunk| Ok(chunk?)));
        let bytes = self.store.put(&file.path, details.key, content).await?;
        let file = File { bytes, ..file };
        let Some((name, keep)) = pin else { return Ok((file, None)) };
        let pinned = self.pin(history, &name, Pin::new(&file, keep)).await;
        Ok((file, Some(pinned)))
    }

    /// Stores a pin, unless an earlier request has stored one with this name.
    async fn pin(&self, history: HistoryId, name: &str, pin: Pin) -> Result<Pin, StoreError> {
        match pins::read(self.store, history, name).await?.and_then(|named| named.pin) {
            Some(earlier) => Ok(earlier),
            None => {
                pins::write(self.store, history, name, &pin).await?;
                // With a very short retention, another leader may have been faster.
                let now = self.member.now().wall;
                let found = Listing::recent(self.store, history, now).await?;
                if found.is_some_and(|found| found.can_restore(&pin.snapshot)) {
                    return Ok(pin);
                }
                self.store.delete(&pins::path(history, name)).await?;
                Err(StoreError::new(
                    Cause::Other,
                    "the full backup expired before it got its name: try again",
                ))
            }
        }
    }

    async fn survey(&self, own: HistoryId, damaged: &[String]) -> Result<Survey, StoreError> {
        // The time is taken before the listing: a later one would expire what has not been listed.
        let (clock, began) = (self.store_time().await?.1, self.member.now().monotonic);
        let depth = Depth::Related(own.0);
        let mut listing = Listing::read(self.store, depth, clock.time(began)).await?;
        for history in &mut listing.histories {
            history.exclude(|file| damaged.contains(&file.path));
        }
        let directories = tended(&listing, own).iter().map(|history| history.directory).collect();
        let pins = pins::read_all(self.store, directories).await?;
        let expired = expired(&listing, own, &pins, self.settings.retention, (clock, began));
        let unknown_pin = pins.iter().find_map(Named::problem).map(|problem| {
            let text = format!("{problem}. Until then, the full backups that it may need are kept");
            StoreError::new(Cause::Unusable, text)
        });
        let (mut deleted, refusal) = self.delete(&expired).await;
        deleted.sort_unstable();
        let keys = self.store.keys()?;
        for history in &mut listing.histories {
            let is_deleted = |file: &File| deleted.binary_search(&file.path.as_str()).is_ok();
            history.exclude(|file| is_deleted(file) || file.missing_key(&keys).is_some());
        }
        let lineage = listing.lineage(own);
        let is_other = |history: &&History| {
            !history.is_blank()
                && !history.has_diverged
                && !lineage.iter().any(|one| one.id == history.id)
        };
        Ok(Survey {
            ranges: listing.ranges(own),
            others: listing.histories.iter().filter(is_other).map(Summary::of).collect(),
            undeleted: expired.len() - deleted.len(),
            refusal: refusal.or(unknown_pin),
        })
    }

    /// Deletes files. Returns those that are gone, and the first refusal. Locks and missing
    /// permissions are ways to protect backups, so a refusal is no fault.
    async fn delete<'p>(&self, paths: &'p [String]) -> (Vec<&'p str>, Option<StoreError>) {
        let (mut deleted, mut refusal, mut refusals) = (Vec::new(), None, 0);
        let mut rest = paths;
        while !rest.is_empty() {
            let is_sampling = REFUSALS_MAX <= refusals;
            let (now, later) = rest.split_at(rest.len().min(REFUSALS_MAX));
            let tried = if is_sampling { &now[now.len() - 1..] } else { now };
            let deletions: Vec<_> = tried.iter().map(|path| self.store.delete(path)).collect();
            let outcomes: Vec<_> =
                stream::iter(deletions).buffered(DELETIONS_AT_ONCE).collect().await;
            for (path, outcome) in tried.iter().zip(outcomes) {
                match outcome {
                    Ok(()) => {
                        deleted.push(path.as_str());
                        refusals = 0;
                    }
                    Err(error) => {
                        refusal.get_or_insert(error);
                        refusals += 1;
                    }
                }
            }
            if is_sampling && refusals == 0 {
                let (skipped, _) = Box::pin(self.delete(&now[..now.len() - 1])).await;
                deleted.extend(skipped);
            }
            rest = later;
        }
        (deleted, refusal)
    }
}
