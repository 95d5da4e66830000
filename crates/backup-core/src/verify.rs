//! Checks that a cluster could be restored from its backups.

use std::collections::{BTreeMap, BTreeSet};

use mvcc::Spill;
use store::{History as Past, HistoryId};

use crate::choice::{ChoiceError, Selector, choose};
use crate::clock::Millis;
use crate::history::{History, Point, Range, Shortfall, Wanted};
use crate::listing::Listing;
use crate::restore::{RestoreError, execute, planned_bytes};
use crate::store::{Cause, ObjectStore, StoreError};

/// How much is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Extent {
    /// The two newest snapshots, and the changes after each. Only the files that the latest state
    /// needs must be intact, so one new snapshot repairs any damage.
    Recent,
    /// Everything that the ranges of the history and its predecessors need. All files must be
    /// intact, except that archived ones cannot be checked.
    All,
}

impl Extent {
    /// Returns whether an error is only a warning if the latest state does not need its file.
    fn tolerates(self, error: &StoreError) -> bool {
        match self {
            Extent::Recent => error.is_of_file() || error.cause == Cause::Denied,
            Extent::All => error.cause == Cause::Archived,
        }
    }
}

/// What was verified.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verified {
    /// The history.
    pub history: HistoryId,
    /// ID of its cluster.
    pub cluster_id: u64,
    /// The moment of the first snapshot that was read.
    pub from: Millis,
    /// The latest state.
    pub latest: Point,
    /// Number of keys in it.
    pub keys: usize,
    /// What the listing says can be restored.
    pub ranges: Vec<Range>,
    /// Number of files that were read.
    pub files: usize,
    /// Their size in bytes.
    pub bytes: u64,
    /// Files of earlier states that could not be verified.
    pub warnings: Vec<String>,
}

/// Restores states, one at a time, and compares the digest of every file on the way. Values are
/// dropped once they are checked, so this needs no space for them.
///
/// # Errors
///
/// If the latest state cannot be restored, or another file fails that `extent` requires.
pub async fn verify(
    store: &dyn ObjectStore,
    listing: &Listing,
    selector: Selector,
    extent: Extent,
) -> Result<Verified, RestoreError> {
    let id = choose(listing, selector, &Wanted::Latest)?;
    let history = listing.get(id).ok_or(ChoiceError::Empty)?;
    let refuse = |shortfall| RestoreError::Shortfall(shortfall, String::new());
    if let Some(shortfall) = history.shortfall() {
        return Err(refuse(shortfall));
    }
    let empty = history.files().iter().find(|file| file.bytes == 0 && !file.is_heartbeat());
    if let Some(file) = empty.filter(|_| extent == Extent::All) {
        return Err(StoreError::new(Cause::Unusable, format!("{} is empty", file.path)).into());
    }
    let keys = store.keys()?;
    let mut ends = ends(history, extent);
    // The key of an earlier snapshot may have been thrown away on purpose.
    let has_keys = |history: &History, end: usize| {
        history.path(end).iter().all(|at| history.files()[*at].missing_key(&keys).is_none())
    };
    if extent == Extent::Recent && ends.len() > 1 && !has_keys(history, ends[0]) {
        ends.remove(0);
    }
    let (mut last, mut files, mut bytes, mut from) = (None, 0, 0, Millis::MAX);
    let mut paths = Vec::new();
    for earlier in listing.lineage(id).into_iter().skip(1).filter(|_| extent == Extent::All) {
        let ends = self::ends(earlier, extent).into_iter();
        paths.extend(ends.filter(|end| has_keys(earlier, *end)).map(|end| (earlier, end)));
    }
    paths.extend(ends.into_iter().map(|end| (history, end)));
    let plans =
        Vec::from_iter(paths.into_iter().map(|(history, end)| (history, history.whole(end))));
    store.on_planned_reads(plans.iter().map(|(history, plan)| planned_bytes(history, plan)).sum());
    let (plans_len, mut warnings) = (plans.len(), Vec::new());
    for (number, (history, plan)) in (1..).zip(plans) {
        let path = plan.path.iter().map(|at| &history.files()[*at]);
        let read = Vec::from_iter(path.filter(|file| !file.is_heartbeat()));
        match execute(store, history, plan, (Past::Forgotten, Some(&Spill::nowhere()))).await {
            Ok((state_machine, point)) => last = Some((point, state_machine.view().sizes().keys)),
            Err((_, error)) if number < plans_len && extent.tolerates(&error) => {
                warnings.push(format!(
                    "{error}; the latest state does not need this file, but a restore to an \
                     earlier point in time may"
                ));
                continue;
            }
            Err((_, error)) => return Err(error.into()),
        }
        for file in read {
            (files, bytes, from) = (files + 1, bytes + file.bytes, from.min(file.time));
        }
    }
    warnings.dedup();
    let (latest, keys) = last.ok_or_else(|| refuse(Shortfall::NoSnapshot))?;
    let (cluster_id, ranges) = (history.cluster_id, history.ranges());
    Ok(Verified { history: id, cluster_id, from, latest, keys, ranges, files, bytes, warnings })
}

/// Returns the files at which the paths to verify end, in order.
fn ends(history: &History, extent: Extent) -> Vec<usize> {
    // The snapshot with which the path to each file begins, and the last file of each snapshot.
    let (mut bases, mut lasts) = (BTreeMap::new(), BTreeMap::new());
    for at in history.restorable() {
        let base = history.before(at).and_then(|before| bases.get(&before).copied()).unwrap_or(at);
        bases.insert(at, base);
        lasts.insert(base, at);
    }
    let mut ends: Vec<usize> = lasts.into_values().collect();
    ends.sort_unstable();
    match extent {
        Extent::Recent => ends.split_off(ends.len().saturating_sub(2)),
        Extent::All => {
            // Where two leaders have uploaded, a path ends before the last file of its snapshot.
            let mut leaves: BTreeSet<usize> =
                history.restorable().filter(|at| !history.files()[*at].is_heartbeat()).collect();
            for at in leaves.clone() {
                history.before(at).map(|before| leaves.remove(&before));
            }
            leaves.extend(history.end());
            leaves.into_iter().collect()
        }
    }
}
