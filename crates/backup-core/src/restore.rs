//! Restores the state of a cluster at any moment.

use futures_util::stream::{self, BoxStream, StreamExt};
use mvcc::Spill;
use store::{ChangeFile, History as Past, HistoryId, StateMachine, Until};
use thiserror::Error;

use crate::choice::{ChoiceError, Selector, Summary, choose, locate};
use crate::chunks::{ChunkLoader, scratch_failure};
use crate::clock::text;
use crate::file::{File, SNAPSHOTS};
use crate::history::{History, Plan, Point, Shortfall, Wanted};
use crate::listing::Listing;
use crate::start::{KnownRevisions, Source};
use crate::store::{Cause, Download, ObjectStore, StoreError};

/// Number of files with changes that are read ahead, and their size together in bytes.
const FILES_AHEAD: u64 = 8;
const BYTES_AHEAD: u64 = 16 << 20;

/// What to restore.
#[derive(Clone, Debug)]
pub struct Request {
    /// From which history.
    pub selector: Selector,
    /// Which state.
    pub wanted: Wanted,
    /// Whether an earlier state will do if the wanted one cannot be restored.
    pub accepts_loss: bool,
    /// Whether the result keeps earlier revisions. If not, they are dropped on the way: the changes
    /// since a snapshot can be many times larger than the store.
    pub past: Past,
    /// Where the values go; `None` to keep them in memory.
    pub spill: Option<Spill>,
}

/// A restored state.
#[derive(Debug)]
pub struct Restored {
    /// The state.
    pub state_machine: StateMachine,
    /// When the cluster had it.
    pub point: Point,
    /// The history that had it.
    pub history: HistoryId,
    /// The ID of its cluster.
    pub cluster_id: u64,
    /// The chosen history: that one, or a successor of it.
    pub head: HistoryId,
    /// The revisions of all histories, which a new cluster must not repeat.
    pub known: KnownRevisions,
    /// What the user should know: losses that were accepted, and files that were passed over.
    pub warnings: Vec<String>,
}

/// Why nothing was restored.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum RestoreError {
    /// The history is not clear.
    #[error(transparent)]
    Choice(#[from] ChoiceError),
    /// The wanted state is not there. The text names a file that could not be used, or is empty.
    #[error("{1}{0}")]
    Shortfall(Shortfall, String),
    /// The store does not work.
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl Restored {
    /// Returns the state for a new cluster, which knows where it came from.
    #[must_use]
    pub fn into_state_machine(mut self) -> StateMachine {
        self.state_machine.descend_from(self.history, self.point.time);
        self.state_machine
    }

    /// Describes the state for [`crate::start`]. `bump` is the least number of revisions to skip.
    #[must_use]
    pub fn source(&self, bump: u64) -> Source {
        Source { history: self.history, revision: self.point.revision, bump }
    }
}

/// Restores a state. A file that is missing, damaged or archived is passed over if other files lead
/// there. So is a snapshot that the caller may not read.
///
/// # Errors
///
/// If the history is not clear, the state is not stored, or the store does not work.
pub async fn restore(
    store: &dyn ObjectStore,
    listing: &Listing,
    request: &Request,
) -> Result<Restored, RestoreError> {
    let head = choose(listing, request.selector, &request.wanted)?;
    let lineage = listing.lineage(head);
    let mut history = locate(&lineage, &request.wanted).ok_or(ChoiceError::Empty)?.clone();
    let mut faults: Vec<StoreError> = Vec::new();
    let keys = store.keys()?;
    let (state_machine, point, loss) = loop {
        let planned = history.plan(&request.wanted);
        let cause = faults.first().map(|fault| format!("{fault}; ")).unwrap_or_default();
        // After a denial, the files may all be intact, and only the caller lacks a permission.
        let denial = faults.iter().find(|fault| fault.cause == Cause::Denied);
        let refuse = |shortfall| match denial {
            Some(denial) => RestoreError::Store(denial.clone()),
            None => RestoreError::Shortfall(shortfall, cause.clone()),
        };
        let (plan, loss) = planned.map_err(refuse)?;
        let loss = loss.or_else(|| loss_before_successor(&history, head, &request.wanted, &plan));
        if let Some(loss) = loss.as_ref().filter(|_| !request.accepts_loss) {
            return Err(refuse(loss.clone()));
        }
        store.on_planned_reads(planned_bytes(&history, &plan));
        match execute(store, &history, plan, (request.past, request.spill.as_ref())).await {
            Ok((state_machine, point)) => break (state_machine, point, loss),
            Err((path, error)) if error.is_of_file() || is_denied_snapshot(&path, &error) => {
                faults.push(error);
                history.exclude(|file| file.path == path || file.missing_key(&keys).is_some());
            }
            Err((_, error)) => return Err(error.into()),
        }
    };
    let mut warnings: Vec<String> =
        faults.iter().map(|fault| format!("{fault}; other files were used instead")).collect();
    warnings.extend(loss.as_ref().map(Shortfall::to_string));
    if let Wanted::Time(time) = request.wanted
        && loss.is_none()
        && history.lifetime().1 < time
    {
        let end = text(history.lifetime().1);
        warnings.push(format!("the backups end at {end}; any later changes are not stored"));
    }
    let is_passed_over = |other: &&History| {
        request.selector.admits(other) && !lineage.iter().any(|one| one.id == other.id)
    };
    let others = listing.histories.iter().filter(is_passed_over).map(Summary::of);
    warnings
        .extend(others.map(|other| {
            format!("the repository has another lineage, which is not used: {other}")
        }));
    Ok(Restored {
        state_machine,
        point,
        history: history.id,
        cluster_id: history.cluster_id,
        head,
        known: KnownRevisions::of(listing),
        warnings,
    })
}

fn is_denied_snapshot(path: &str, error: &StoreError) -> bool {
    error.cause == Cause::Denied && path.split('/').nth(1) == Some(SNAPSHOTS)
}

/// Returns the loss if a time lies between a history and its successor, whose first files may have
/// been deleted.
fn loss_before_successor(
    history: &History,
    head: HistoryId,
    wanted: &Wanted,
    plan: &Plan,
) -> Option<Shortfall> {
    let Wanted::Time(time) = *wanted else { return None };
    let last_good = history.point(plan.floor);
    let why = format!("{} is in the gap after the end of lineage {}", text(time), history.id);
    let is_after = history.lifetime().1.max(last_good.time) < time;
    (history.id != head && is_after).then_some(Shortfall::Loss { why, last_good })
}

/// Reads the files of a plan. An error comes with the path of the file.
pub(crate) async fn execute(
    store: &dyn ObjectStore,
    history: &History,
    plan: Plan,
    kept: (Past, Option<&Spill>),
) -> Result<(StateMachine, Point), (String, StoreError)> {
    let floor = history.point(plan.floor);
    let (mut state_machine, mut moment) = replay(store, history, &plan, kept).await?;
    // The files of two leaders may have different moments.
    if state_machine.view().revision() < floor.revision {
        drop(state_machine);
        (state_machine, moment) = replay(store, history, &history.whole(plan.floor), kept).await?;
    }
    let revision = state_machine.view().revision();
    let point = match plan.until {
        Until::End => floor,
        Until::Time(_) if revision == floor.revision => floor,
        Until::Time(wanted) => {
            let time = moment.filter(|moment| floor.time < *moment).unwrap_or(wanted);
            Point { time, is_exact: true, revision }
        }
        Until::Revision(_) => {
            Point { time: moment.unwrap_or(0).max(floor.time), is_exact: false, revision }
        }
    };
    Ok((state_machine, point))
}

/// Loads a snapshot and replays changes. Returns the last moment that was reached in them.
async fn replay(
    store: &dyn ObjectStore,
    history: &History,
    plan: &Plan,
    (past, spill): (Past, Option<&Spill>),
) -> Result<(StateMachine, Option<u64>), (String, StoreError)> {
    let files: Vec<&File> = plan.path.iter().map(|at| &history.files()[*at]).collect();
    let of = |file: &File, error| (file.path.clone(), error);
    let (snapshot, changes) = files.split_first().expect("a path begins with a snapshot");
    let spill = spill.cloned().map(|spill| match past {
        Past::Kept => spill,
        Past::Forgotten => spill.without_history(),
    });
    let loaded = load(store, snapshot, spill.clone()).await;
    let mut state_machine = loaded.map_err(|error| of(snapshot, error))?;
    let changes: Vec<&File> = changes.iter().copied().filter(|file| !file.is_heartbeat()).collect();
    let mut contents = read_ahead(store, &changes);
    let mut moment = None;
    for file in changes.iter().copied() {
        if past == Past::Forgotten {
            state_machine.drop_history();
        }
        if let Some(spill) = &spill {
            let relieved = spill.relieve(state_machine.store_mut());
            relieved.map_err(|error| of(file, StoreError::new(Cause::Other, error)))?;
        }
        let content = contents.next().await.expect("each file is read");
        let content = content.map_err(|error| of(file, error))?;
        let caught_up = state_machine.catch_up(&content, plan.until);
        let caught_up = caught_up.map_err(|error| of(file, damaged(file, error)))?;
        moment = match plan.until {
            // Another leader's file may go on with an earlier time, which would not lead here.
            Until::Time(_) => caught_up.millis.max(moment),
            Until::End | Until::Revision(_) => caught_up.millis.or(moment),
        };
        if !caught_up.is_end {
            break;
        }
        check(&state_machine, file).map_err(|error| of(file, error))?;
    }
    if past == Past::Forgotten {
        state_machine.drop_history();
    }
    Ok((state_machine, moment))
}

/// Reads files with changes. Those that wait for their turn stay compressed.
pub(crate) fn read_ahead<'a>(
    store: &'a dyn ObjectStore,
    files: &'a [&File],
) -> BoxStream<'a, Result<ChangeFile, StoreError>> {
    let downloads = Vec::from_iter(files.iter().map(|file| store.download(&file.path)));
    let largest = files.iter().map(|file| file.bytes).fold(1, u64::max);
    let ahead =
        usize::try_from((BYTES_AHEAD / largest).clamp(1, FILES_AHEAD)).expect("it is small");
    let numbered = stream::iter(downloads).buffered(ahead).enumerate();
    numbered.map(|(at, download)| decode_changes(files[at], download)).boxed()
}

/// Reads a snapshot, and loads it unless it expands to more than `bytes_max`. A compressed one has
/// checksums of its own.
pub(crate) async fn examine(
    store: &dyn ObjectStore,
    file: &File,
    bytes_max: u64,
) -> Result<(), StoreError> {
    let (mut loader, mut bytes) = (Some(ChunkLoader::new(Some(Spill::nowhere()))), 0);
    let mut push = |piece: &[u8]| {
        bytes += piece.len() as u64;
        loader.take_if(|_| bytes_max < bytes);
        let pushed = loader.as_mut().map_or(Ok(()), |loader| loader.push(piece));
        pushed.map_err(|error| StoreError::new(Cause::Unusable, error))
    };
    store.read(&file.path, &mut push).await.map_err(|error| unreadable(file, error))?;
    let Some(loader) = loader else { return Ok(()) };
    check(&loader.finish().map_err(|error| damaged(file, error))?, file)
}

/// Returns the size of the files that a plan reads.
pub(crate) fn planned_bytes(history: &History, plan: &Plan) -> u64 {
    let files = plan.path.iter().map(|at| &history.files()[*at]);
    files.filter(|file| !file.is_heartbeat()).map(|file| file.bytes).sum()
}

/// Loads a snapshot.
pub(crate) async fn load(
    store: &dyn ObjectStore,
    file: &File,
    spill: Option<Spill>,
) -> Result<StateMachine, StoreError> {
    let (mut loader, mut failure) = (ChunkLoader::new(spill), None);
    let mut push = |piece: &[u8]| {
        let pushed =
            loader.push(piece).inspect_err(|error| failure = scratch_failure(error).cloned());
        pushed.map_err(|error| StoreError::new(Cause::Unusable, error))
    };
    store.read(&file.path, &mut push).await.map_err(|error| match failure {
        // Taken for damage, it would lead to other files, and perhaps to an earlier state.
        Some(failure) => StoreError::new(Cause::Other, failure),
        None => unreadable(file, error),
    })?;
    let state_machine = loader.finish().map_err(|error| damaged(file, error))?;
    check(&state_machine, file)?;
    Ok(state_machine)
}

/// Does for a file of changes what [`examine`] does for a snapshot.
pub(crate) async fn examine_changes(
    store: &dyn ObjectStore,
    file: &File,
    bytes_max: u64,
) -> Result<(), StoreError> {
    let mut content = Some(Vec::new());
    let mut push = |piece: &[u8]| {
        content.take_if(|bytes| bytes_max < (bytes.len() + piece.len()) as u64);
        content.iter_mut().for_each(|bytes| bytes.extend_from_slice(piece));
        Ok(())
    };
    store.read(&file.path, &mut push).await.map_err(|error| unreadable(file, error))?;
    content
        .map_or(Ok(()), |bytes| decode_changes(file, Ok(Download { bytes, expand: Ok })).map(drop))
}

fn decode_changes(
    file: &File,
    download: Result<Download, StoreError>,
) -> Result<ChangeFile, StoreError> {
    let bytes =
        download.and_then(|it| (it.expand)(it.bytes)).map_err(|error| unreadable(file, error))?;
    let content = ChangeFile::decode(&bytes.into()).map_err(|error| damaged(file, error))?;
    let named = (file.after().map(|after| after.revision), file.last.revision, file.last.digest);
    match (Some(content.after), content.last, content.digest) == named {
        true => Ok(content),
        false => Err(damaged(file, "it holds other changes than its name says")),
    }
}

/// Compares a state with the name of the file that led to it.
fn check(state_machine: &StateMachine, file: &File) -> Result<(), StoreError> {
    let view = state_machine.view();
    match (view.revision(), view.digest()) == (file.last.revision, file.last.digest) {
        true => Ok(()),
        false => Err(damaged(file, "it leads to another state than its name says")),
    }
}

fn unreadable(file: &File, error: StoreError) -> StoreError {
    error.context(format_args!("{} cannot be read", file.path))
}

fn damaged(file: &File, why: impl std::fmt::Display) -> StoreError {
    StoreError::new(Cause::Unusable, format_args!("{} cannot be used: {why}", file.path))
}

#[cfg(test)]
mod tests;
