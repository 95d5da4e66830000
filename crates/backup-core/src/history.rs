//! What the files of one history can restore. All claims about that come from here.

mod first_format;
mod plan;

use std::collections::BTreeMap;

use mvcc::Revision;
use store::HistoryId;

pub(crate) use self::plan::Plan;
pub use self::plan::{Point, Shortfall, Wanted};
use crate::clock::{FUTURE_MIN, JITTER_MAX, Millis};
use crate::file::{File, Kind, Position, Timing};

/// The files of a history, and the states that they can restore.
#[derive(Clone, Debug)]
pub struct History {
    /// Its ID.
    pub id: HistoryId,
    /// ID of its cluster; 0 if no snapshot is left that names it.
    pub cluster_id: u64,
    /// The history from which it was restored.
    pub parent: Option<HistoryId>,
    /// The directory of its files. Only in the first format can several histories share one.
    pub directory: HistoryId,
    /// Whether its last files are from a leader with other data than the majority.
    pub has_diverged: bool,
    /// All files, in the order of their states.
    files: Vec<File>,
    /// How the state at the end of each file is reached.
    links: Vec<Link>,
    /// The moments of each range: times, in ascending order, with the files that end then.
    timeline: Vec<Vec<(Millis, usize)>>,
    /// The time of the listing.
    now: Millis,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Link {
    /// The file cannot be used.
    Unusable,
    /// Changes before the file are missing.
    Unreachable,
    /// The file is a snapshot.
    Base,
    /// The file continues this one.
    After(usize),
}

/// A span of time of which every moment can be restored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Range {
    /// The history.
    pub history: HistoryId,
    /// The first moment.
    pub from: Millis,
    /// The last moment.
    pub until: Millis,
    /// The revision at the first moment.
    pub first: Revision,
    /// The revision at the last moment.
    pub last: Revision,
}

impl History {
    /// Returns the histories whose files are in a directory.
    #[must_use]
    pub fn of(directory: HistoryId, files: Vec<File>, now: Millis) -> Vec<History> {
        let series = first_format::split(directory, files).into_iter();
        series.map(|(id, files)| History::new(id, directory, files, now)).collect()
    }

    fn new(id: HistoryId, directory: HistoryId, mut files: Vec<File>, now: Millis) -> History {
        // In a rolling upgrade, a file of the first format comes after those stored before it.
        let indexed = files.iter().filter(|file| file.details.is_some());
        let indexes: BTreeMap<Millis, u64> =
            indexed.map(|file| (file.time, file.last.index)).collect();
        files.sort_by_cached_key(|file| {
            // Of the files that end in one state, those that lead there come first.
            let (index, stays) = match (file.details, indexes.range(..=file.time).next_back()) {
                (Some(_), _) => (file.last.index, file.is_snapshot() || file.is_heartbeat()),
                (None, Some((_, index))) => (*index, true),
                (None, None) => (0, false),
            };
            let after = file.after().unwrap_or(file.last).revision;
            (file.last.revision, index, stays, file.time, after, file.is_snapshot())
        });
        let named = files.iter().rev().find_map(|file| match file.kind {
            Kind::Snapshot { cluster_id, parent } => Some((cluster_id, parent)),
            Kind::Changes { .. } => file.details.is_none().then_some((directory.0, None)),
        });
        let (cluster_id, parent) = named.unwrap_or((0, None));
        let (links, timeline) = (vec![Link::Unreachable; files.len()], Vec::new());
        let mut history = History {
            id,
            cluster_id,
            parent,
            directory,
            has_diverged: false,
            files,
            links,
            timeline,
            now,
        };
        history.exclude(|file| file.bytes == 0 && !file.is_heartbeat());
        history
    }

    /// Claims nothing any more that needs one of these files.
    pub fn exclude(&mut self, is_unusable: impl Fn(&File) -> bool) {
        let mut reached: BTreeMap<Position, usize> = BTreeMap::new();
        let mut last: Option<usize> = None;
        for (at, file) in self.files.iter().enumerate() {
            let before = |after: Position| match file.details {
                Some(_) => reached.get(&after).copied(),
                // Files of the first format overlap with snapshots.
                None => last.filter(|last| after.revision <= self.files[*last].last.revision),
            };
            self.links[at] = match file.after() {
                _ if self.links[at] == Link::Unusable || is_unusable(file) => Link::Unusable,
                None => Link::Base,
                Some(after) => before(after).map_or(Link::Unreachable, Link::After),
            };
            // A heartbeat is no part of any other file's path.
            if self.is_restorable(at) && !file.is_heartbeat() {
                reached.insert(file.last, at);
                last = Some(at);
            }
        }
        self.timeline = self.draw_timeline();
    }

    fn is_restorable(&self, at: usize) -> bool {
        matches!(self.links[at], Link::Base | Link::After(_))
    }

    fn draw_timeline(&self) -> Vec<Vec<(Millis, usize)>> {
        let mut timeline: Vec<Vec<(Millis, usize)>> = Vec::new();
        for (at, file) in self.files.iter().enumerate() {
            if !self.is_restorable(at) || file.timing() == Timing::Unknown {
                continue;
            }
            let last = timeline.last().and_then(|range| range.last()).copied();
            let time = match last.filter(|(_, before)| !self.jumps(*before, at)) {
                // Each state has a time of its own, so that a printed time selects it again.
                Some((time, before)) => {
                    let is_same = self.files[before].last == file.last
                        && (file.details.is_some() || file.is_snapshot());
                    file.time.max(time + u64::from(!is_same))
                }
                None => file.time,
            };
            match timeline.last_mut() {
                Some(range) if last.is_some_and(|(_, before)| self.follows(before, at)) => {
                    range.push((time, at));
                }
                Some(_) | None => timeline.push(vec![(time, at)]),
            }
        }
        timeline
    }

    /// Returns whether a clock has jumped between two files, by more than members differ.
    fn jumps(&self, before: usize, at: usize) -> bool {
        let (earlier, file) = (&self.files[before], &self.files[at]);
        let is_future = |file: &File| self.now + FUTURE_MIN < file.time;
        file.time + JITTER_MAX < earlier.time || is_future(earlier) != is_future(file)
    }

    /// Returns whether every moment between the ends of two files can be restored.
    fn follows(&self, before: usize, at: usize) -> bool {
        let (earlier, file) = (&self.files[before], &self.files[at]);
        if self.jumps(before, at) {
            return false;
        }
        if file.details.is_none() && file.is_snapshot() {
            let next = self.files[at..].iter().zip(at..).find(|(file, _)| !file.is_snapshot());
            let next = next.filter(|(_, at)| self.is_restorable(*at));
            let begins = next.and_then(|(file, _)| file.after()).unwrap_or(file.last);
            return begins.revision.min(file.last.revision) <= earlier.last.revision;
        }
        if file.is_snapshot() || file.is_heartbeat() {
            return earlier.last == file.last;
        }
        file.timing() == Timing::Continuous
    }

    /// Returns the spans of time that can be restored, in the order of their states.
    #[must_use]
    pub fn ranges(&self) -> Vec<Range> {
        self.ranges_before(Millis::MAX)
    }

    pub(crate) fn ranges_before(&self, end: Millis) -> Vec<Range> {
        let range = |moments: &Vec<(Millis, usize)>| {
            let moments = &moments[..moments.partition_point(|(time, _)| *time < end)];
            let ((from, first), (until, last)) = (*moments.first()?, *moments.last()?);
            let (first, last) = (self.files[first].last.revision, self.files[last].last.revision);
            Some(Range { history: self.id, from, until, first, last })
        };
        self.timeline.iter().filter_map(range).collect()
    }

    /// Returns all files, in the order of their states. There is at least one.
    #[must_use]
    pub fn files(&self) -> &[File] {
        &self.files
    }

    /// Returns the file with the latest state, whether it can be restored or not.
    #[must_use]
    pub fn newest(&self) -> &File {
        self.files.last().expect("a history has a file")
    }

    /// Returns the earliest and the latest time of any file, ignoring times in the future.
    #[must_use]
    pub fn lifetime(&self) -> (Millis, Millis) {
        let times = || self.files.iter().map(|file| file.time);
        let past = times().filter(|time| *time <= self.now + FUTURE_MIN).max();
        (times().min().unwrap_or(0), past.unwrap_or(self.now))
    }

    /// Returns whether it had ended when another history began.
    pub(crate) fn ends_before(&self, other: &History) -> bool {
        self.lifetime().1 <= other.lifetime().0
    }

    /// Returns whether the cluster has never had a key.
    #[must_use]
    pub fn is_blank(&self) -> bool {
        self.newest().last.revision == Revision::FIRST
    }

    /// Returns whether the state at the end of the file with this path can be restored.
    #[must_use]
    pub fn can_restore(&self, path: &str) -> bool {
        self.restorable().any(|at| self.files[at].path == path)
    }

    /// Returns the numbers of the files whose states can be restored, in order.
    pub(crate) fn restorable(&self) -> impl DoubleEndedIterator<Item = usize> {
        (0..self.files.len()).filter(|at| self.is_restorable(*at))
    }

    /// Returns the number of the last file whose state can be restored.
    pub(crate) fn end(&self) -> Option<usize> {
        self.restorable().next_back()
    }

    /// Returns the files that restore the state at the end of one, beginning with a snapshot.
    pub(crate) fn path(&self, at: usize) -> Vec<usize> {
        let before = |at: &usize| self.before(*at);
        let mut path: Vec<usize> = std::iter::successors(Some(at), before).collect();
        path.reverse();
        path
    }

    /// Returns the file that this one continues.
    pub(crate) fn before(&self, at: usize) -> Option<usize> {
        match self.links[at] {
            Link::After(before) => Some(before),
            Link::Unusable | Link::Unreachable | Link::Base => None,
        }
    }

    /// Returns the moments of all ranges.
    pub(crate) fn moments(&self) -> impl DoubleEndedIterator<Item = (Millis, usize)> {
        self.timeline.iter().flatten().copied()
    }
}
