//! Lists the histories in a repository.

use std::collections::{BTreeMap, BTreeSet};

use store::HistoryId;

use crate::clock::{FUTURE_MIN, MINUTE, Millis};
use crate::file::{CHANGES, DIVERGED, File, Kind, SNAPSHOTS, UNFINISHED, parse_stamp, stamp};
use crate::history::{History, Range};
use crate::store::{ObjectStore, StoreError, list};

/// Of which histories all files are listed. Of the others, only the snapshots and the changes since
/// the newest one are: a week of changes fills more than a hundred pages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Depth {
    /// Of all.
    All,
    /// Of none.
    Recent,
    /// Of those with this ID as history or cluster, of the other histories of their clusters, and
    /// of their parents and children, however distant.
    Related(u64),
}

/// What is in a repository.
#[derive(Clone, Debug, Default)]
pub struct Listing {
    /// The histories, in the order in which they ended.
    pub histories: Vec<History>,
    /// Directories that hold no history. The backups of other clusters may be below them.
    pub other_directories: Vec<String>,
    /// Paths of files that were never finished, with their times.
    pub unfinished: Vec<(String, Millis)>,
    /// The directories with the mark of [`History::has_diverged`].
    pub(crate) diverged: BTreeSet<HistoryId>,
}

impl Listing {
    /// Lists a repository. `now` is the present time.
    ///
    /// # Errors
    ///
    /// If it cannot be listed.
    pub async fn read(
        store: &dyn ObjectStore,
        depth: Depth,
        now: Millis,
    ) -> Result<Listing, StoreError> {
        let mut listing = Listing::default();
        let mut snapshots = BTreeMap::new();
        for name in store.directories().await? {
            match u64::from_str_radix(&name, 16).map(HistoryId) {
                Ok(id) if id.to_string() == name => {
                    snapshots.insert(id, listing.files(store, id, SNAPSHOTS, "").await?);
                }
                Ok(_) | Err(_) => listing.other_directories.push(name),
            }
        }
        let deep = deep(&snapshots, depth);
        for (directory, snapshots) in snapshots {
            listing.add(store, directory, snapshots, deep.contains(&directory), now).await?;
        }
        listing.histories.sort_by_key(|history| (history.lifetime().1, history.id));
        Ok(listing)
    }

    /// Lists the snapshots of one history, and the changes since the newest one.
    ///
    /// # Errors
    ///
    /// If they cannot be listed.
    pub async fn recent(
        store: &dyn ObjectStore,
        id: HistoryId,
        now: Millis,
    ) -> Result<Option<History>, StoreError> {
        let mut listing = Listing::default();
        let snapshots = listing.files(store, id, SNAPSHOTS, "").await?;
        listing.add(store, id, snapshots, false, now).await?;
        Ok(listing.histories.into_iter().find(|history| history.id == id))
    }

    async fn add(
        &mut self,
        store: &dyn ObjectStore,
        directory: HistoryId,
        mut files: Vec<File>,
        is_deep: bool,
        now: Millis,
    ) -> Result<(), StoreError> {
        let after = if is_deep { String::new() } else { beginning_of_recent(&files, now) };
        files.extend(self.files(store, directory, CHANGES, &after).await?);
        for mut history in History::of(directory, files, now) {
            history.has_diverged = self.diverged.contains(&history.id);
            self.histories.push(history);
        }
        Ok(())
    }

    async fn files(
        &mut self,
        store: &dyn ObjectStore,
        directory: HistoryId,
        part: &str,
        after: &str,
    ) -> Result<Vec<File>, StoreError> {
        let path = format!("{directory}/{part}");
        let entries = list(store, &path, after).await?;
        self.diverged.extend(entries.iter().any(|it| it.name == DIVERGED).then_some(directory));
        for entry in entries.iter().filter(|entry| entry.name.contains(UNFINISHED)) {
            let time = entry.name.split('-').next().and_then(parse_stamp);
            self.unfinished.extend(time.map(|time| (format!("{path}/{}", entry.name), time)));
        }
        Ok(entries.iter().filter_map(|entry| File::parse(directory, part, entry)).collect())
    }

    /// Returns a history.
    #[must_use]
    pub fn get(&self, id: HistoryId) -> Option<&History> {
        self.histories.iter().find(|history| history.id == id)
    }

    /// Returns what can be restored through a history, oldest first. A predecessor that has gone on
    /// counts only until its successor began.
    #[must_use]
    pub fn ranges(&self, id: HistoryId) -> Vec<Range> {
        let (mut ranges, mut end) = (Vec::new(), Millis::MAX);
        for history in self.lineage(id) {
            ranges.splice(0..0, history.ranges_before(end));
            end = end.min(history.lifetime().0);
        }
        ranges
    }

    /// Returns a history and its predecessors, newest first.
    #[must_use]
    pub fn lineage(&self, id: HistoryId) -> Vec<&History> {
        let predecessors = self.predecessors();
        self.chain(id, |history| self.get(*predecessors.get(&history.id)?))
    }

    /// Returns a history, the one from which it was restored, and so on.
    pub(crate) fn ancestry(&self, id: HistoryId) -> Vec<&History> {
        self.chain(id, |history| self.get(history.parent?))
    }

    fn chain<'a>(
        &'a self,
        id: HistoryId,
        next: impl FnMut(&&'a History) -> Option<&'a History>,
    ) -> Vec<&'a History> {
        // Names are foreign input, and may form a circle.
        std::iter::successors(self.get(id), next).take(self.histories.len()).collect()
    }

    /// Returns which history came before each restored one. That is its parent, unless other
    /// restores were used in between, and given up.
    pub(crate) fn predecessors(&self) -> BTreeMap<HistoryId, HistoryId> {
        let mut histories = Vec::from_iter(&self.histories);
        histories.sort_by_cached_key(|history| history.lifetime());
        let mut predecessors = BTreeMap::new();
        // For each history, all that it has followed without running beside them.
        let mut followed: BTreeMap<HistoryId, BTreeSet<HistoryId>> = BTreeMap::new();
        for history in &histories {
            let Some(parent) = history.parent else { continue };
            let is_between = |other: &&&History| {
                followed.get(&other.id).is_some_and(|earlier| earlier.contains(&parent))
                    && other.ends_before(history)
            };
            let before = histories.iter().rfind(is_between).map_or(parent, |other| other.id);
            predecessors.insert(history.id, before);
            if self.get(before).is_none_or(|other| other.ends_before(history)) {
                let mut earlier = followed.get(&before).cloned().unwrap_or_default();
                earlier.insert(before);
                followed.insert(history.id, earlier);
            }
        }
        predecessors
    }
}

/// Returns the name after which the changes since the newest snapshot are listed.
fn beginning_of_recent(snapshots: &[File], now: Millis) -> String {
    let past = || snapshots.iter().filter(|file| file.time <= now + FUTURE_MIN && file.bytes > 0);
    let by_state = past().max_by_key(|file| (file.last, file.time)).map(|file| file.time);
    by_state.map_or_else(String::new, |time| stamp(time.saturating_sub(MINUTE)))
}

/// Returns the directories that are listed completely.
fn deep(snapshots: &BTreeMap<HistoryId, Vec<File>>, depth: Depth) -> BTreeSet<HistoryId> {
    let named = |directory: &HistoryId| {
        snapshots.get(directory)?.iter().rev().find_map(|file| match file.kind {
            Kind::Snapshot { cluster_id, parent } => Some((cluster_id, parent)),
            Kind::Changes { .. } => None,
        })
    };
    let all = snapshots.keys().copied();
    let id = match depth {
        Depth::All => return all.collect(),
        Depth::Recent => return BTreeSet::new(),
        Depth::Related(id) => id,
    };
    let cluster = named(&HistoryId(id)).map_or(id, |(cluster_id, _)| cluster_id);
    let is_related = |directory: &HistoryId| {
        directory.0 == id || named(directory).is_some_and(|(other, _)| other == cluster)
    };
    let mut next: Vec<HistoryId> = all.clone().filter(is_related).collect();
    // The ID is that of a history which shares its directory, or of none.
    if next.is_empty() {
        return all.collect();
    }
    let (mut deep, parent) = (BTreeSet::new(), |id: &HistoryId| named(id)?.1);
    while let Some(directory) = next.pop() {
        if deep.insert(directory) {
            let is_child = |other: &HistoryId| parent(other) == Some(directory);
            next.extend(all.clone().filter(is_child).chain(parent(&directory)));
        }
    }
    deep
}
