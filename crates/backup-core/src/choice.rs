//! Chooses the history to restore from. If there is any doubt, people must choose.

use std::fmt;

use store::HistoryId;
use thiserror::Error;

use crate::clock::{Millis, text};
use crate::history::{History, Wanted};
use crate::listing::{Depth, Listing};

/// What the caller has said about the history.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Selector {
    /// Its ID.
    pub history: Option<HistoryId>,
    /// The ID of its cluster.
    pub cluster_id: Option<u64>,
}

impl Selector {
    /// Returns how much of the repository must be listed.
    #[must_use]
    pub fn depth(&self) -> Depth {
        self.history.map(|id| id.0).or(self.cluster_id).map_or(Depth::All, Depth::Related)
    }

    /// Returns whether a history fits.
    #[must_use]
    pub fn admits(&self, history: &History) -> bool {
        self.history.is_none_or(|id| id == history.id)
            && self.cluster_id.is_none_or(|id| id == history.cluster_id)
    }
}

/// What tells a history from others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Summary {
    /// Its ID.
    pub id: HistoryId,
    /// ID of its cluster.
    pub cluster_id: u64,
    /// Time of its first file.
    pub from: Millis,
    /// Time of its last file.
    pub until: Millis,
    /// Its last revision.
    pub revision: mvcc::Revision,
    /// Number of keys at its end. The first format does not tell it.
    pub keys: Option<u64>,
}

impl Summary {
    /// Describes a history.
    #[must_use]
    pub fn of(history: &History) -> Summary {
        let ((from, until), newest) = (history.lifetime(), history.newest());
        let keys = newest.details.map(|details| details.keys).or(history.is_blank().then_some(0));
        let (id, cluster_id, revision) = (history.id, history.cluster_id, newest.last.revision);
        Summary { id, cluster_id, from, until, revision, keys }
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Summary { id, cluster_id, from, until, revision, keys } = *self;
        write!(f, "{id} (cluster {cluster_id:x}, {} to {}, ", text(from), text(until))?;
        match keys {
            Some(keys) => write!(f, "{keys} keys)"),
            None => write!(f, "{revision} revisions)"),
        }
    }
}

/// Why no history was chosen.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum ChoiceError {
    /// The repository holds no history.
    #[error("there are no backups")]
    Empty,
    /// None fits to the selector. Holds all that there are.
    #[error("there is no such lineage; there are {}", listed(.0))]
    Unknown(Vec<Summary>),
    /// Several fit.
    #[error("there are backups of {} histories: {}", .0.len(), listed(.0))]
    Several(Vec<Summary>),
}

fn listed(summaries: &[Summary]) -> String {
    summaries.iter().map(Summary::to_string).collect::<Vec<_>>().join(", ")
}

/// Returns the newest history of the lineage to restore from.
///
/// # Errors
///
/// If there is none, or several.
pub fn choose(
    listing: &Listing,
    selector: Selector,
    wanted: &Wanted,
) -> Result<HistoryId, ChoiceError> {
    if listing.histories.is_empty() {
        return Err(ChoiceError::Empty);
    }
    let admitted: Vec<&History> =
        listing.histories.iter().filter(|history| selector.admits(history)).collect();
    if admitted.is_empty() {
        return Err(ChoiceError::Unknown(listing.histories.iter().map(Summary::of).collect()));
    }
    let predecessors = listing.predecessors();
    // A history that went on beside its successor is another cluster's, not a predecessor.
    let is_replaced = |history: &History| {
        let replaces = |other: &&History| {
            let predecessor = predecessors.get(&other.id).copied();
            [other.parent, predecessor].contains(&Some(history.id)) && history.ends_before(other)
        };
        admitted.iter().any(replaces)
    };
    let mut heads = admitted.clone();
    narrow(&mut heads, |history| !is_replaced(history));
    // A time can choose among the histories of one cluster, but not between two clusters.
    let founder = |head: &History| listing.lineage(head.id).last().map(|first| first.cluster_id);
    let is_one_cluster = heads.windows(2).all(|pair| founder(pair[0]) == founder(pair[1]));
    if is_one_cluster || !matches!(wanted, Wanted::Time(_)) {
        narrow(&mut heads, |head| listing.lineage(head.id).iter().any(|one| holds(one, wanted)));
    }
    // After its leader has diverged, the majority begins another history. The old one keeps only
    // the states from before that.
    let superseded = heads.iter().flat_map(|old| {
        let successors = heads.iter().filter(|new| {
            old.has_diverged
                && new.cluster_id == old.cluster_id
                && old.lifetime().0 < new.lifetime().0
        });
        successors.map(|new| if has_begun(new, wanted) { old.id } else { new.id })
    });
    let superseded = Vec::from_iter(superseded);
    narrow(&mut heads, |history| !superseded.contains(&history.id));
    // Nobody wants the backups of a cluster that started again with empty disks.
    narrow(&mut heads, |history| !history.is_blank());
    match heads[..] {
        [head] => Ok(head.id),
        _ => Err(ChoiceError::Several(heads.into_iter().map(Summary::of).collect())),
    }
}

/// Keeps the histories that pass a test, unless none does.
fn narrow(histories: &mut Vec<&History>, passes: impl Fn(&History) -> bool) {
    if histories.iter().any(|history| passes(history)) {
        histories.retain(|history| passes(history));
    }
}

/// Returns whether the cluster may have had a state, whether it can be restored or not.
fn holds(history: &History, wanted: &Wanted) -> bool {
    match wanted {
        // Its newest files may be lost, so it may have lasted longer than it seems.
        Wanted::Time(time) => history.lifetime().0 <= *time,
        Wanted::Latest | Wanted::Revision(_) => true,
        Wanted::Snapshot(path) => history.files().iter().any(|file| file.path == *path),
    }
}

/// Returns the history in a lineage to which a state belongs.
pub(crate) fn locate<'a>(lineage: &[&'a History], wanted: &Wanted) -> Option<&'a History> {
    lineage.iter().find(|history| has_begun(history, wanted)).or(lineage.last()).copied()
}

fn has_begun(history: &History, wanted: &Wanted) -> bool {
    match wanted {
        Wanted::Revision(revision) => {
            let first = &history.files()[0];
            first.after().unwrap_or(first.last).revision <= *revision
        }
        Wanted::Latest | Wanted::Time(_) | Wanted::Snapshot(_) => holds(history, wanted),
    }
}
