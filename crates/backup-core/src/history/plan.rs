//! Finds the files that restore a moment, or says why there are none.

use std::fmt;

use mvcc::Revision;
use store::Until;
use thiserror::Error;

use super::History;
use crate::clock::{FUTURE_MIN, MINUTE, Millis, span, text};

/// How long after the last file a time still gives the last state. An idle cluster stores a
/// heartbeat every minute, so later times may have had changes that are not stored.
const SILENCE_MAX: Millis = 2 * MINUTE;

/// The state to restore.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Wanted {
    /// The latest one.
    Latest,
    /// The one at this time.
    Time(Millis),
    /// The one with this revision.
    Revision(Revision),
    /// The one in the snapshot at this path.
    Snapshot(String),
}

/// A state that can be restored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Point {
    /// When the cluster had it, or else the last known moment before.
    pub time: Millis,
    /// Whether restoring `time` gives this state.
    pub is_exact: bool,
    /// Its revision.
    pub revision: Revision,
}

impl fmt::Display for Point {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let after = if self.is_exact { "" } else { " or shortly after" };
        write!(f, "{}{after}, revision {}", text(self.time), self.revision)
    }
}

/// Why the wanted state cannot be restored.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum Shortfall {
    /// There is no snapshot, or none can be used.
    #[error("no full backup can be used")]
    NoSnapshot,
    /// The time is in the future.
    #[error("{} is {} in the future", text(*.0), span(*.1))]
    Future(Millis, Millis),
    /// The backups begin later.
    #[error("the backups begin at {0}")]
    TooEarly(Point),
    /// A clock went back, so that several states have this time.
    #[error("a clock went back, so that this time can mean revision {0} or revision {1}")]
    Ambiguous(Revision, Revision),
    /// Only an earlier state can be restored.
    #[error("{why}; the last good moment is {last_good}")]
    Loss {
        /// What is missing.
        why: String,
        /// The last state before.
        last_good: Point,
    },
}

/// How a state is restored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Plan {
    /// Numbers of the files: a snapshot, and the changes after it.
    pub(crate) path: Vec<usize>,
    /// How far they are replayed.
    pub(crate) until: Until,
    /// The last file whose state is known to be wanted. The result is this state, or a later one.
    pub(crate) floor: usize,
}

impl History {
    /// Plans a restore. If less can be restored than is wanted, also returns that as a shortfall.
    pub(crate) fn plan(&self, wanted: &Wanted) -> Result<(Plan, Option<Shortfall>), Shortfall> {
        let end = self.end().ok_or(Shortfall::NoSnapshot)?;
        match wanted {
            Wanted::Latest => Ok(self.plan_latest(end)),
            Wanted::Time(time) => self.plan_time(*time, end),
            Wanted::Revision(revision) => self.plan_revision(*revision),
            Wanted::Snapshot(path) => {
                let named = self.files.iter().find(|file| file.path == *path);
                let last = named.ok_or(Shortfall::NoSnapshot)?.last;
                let found = self.restorable().find(|at| self.files[*at].path == *path);
                let same = || self.restorable().rfind(|at| self.files[*at].last == last);
                Ok((self.whole(found.or_else(same).ok_or(Shortfall::NoSnapshot)?), None))
            }
        }
    }

    /// Returns the latest state that can be restored.
    #[must_use]
    pub fn latest(&self) -> Option<Point> {
        self.end().map(|end| self.point(end))
    }

    /// Returns [`mvcc::View::digest`] of that state.
    #[must_use]
    pub fn latest_digest(&self) -> Option<u64> {
        self.end().map(|end| self.files[end].last.digest)
    }

    /// Returns why that is not the latest state that was stored, if it is not.
    #[must_use]
    pub fn shortfall(&self) -> Option<Shortfall> {
        self.plan(&Wanted::Latest).map_or_else(Some, |(_, shortfall)| shortfall)
    }

    /// Describes the state at the end of a file.
    pub(crate) fn point(&self, at: usize) -> Point {
        let file = &self.files[at];
        let moment = self.moments().rfind(|(_, other)| *other <= at);
        let (time, timed) = moment.unwrap_or((file.time, at));
        let selects = |range: &&Vec<(Millis, usize)>| covers(range, time);
        let is_exact = self.files[timed].last == file.last
            && self.timeline.iter().filter(selects).count() == 1
            && time <= self.now + FUTURE_MIN;
        Point { time, is_exact, revision: file.last.revision }
    }

    pub(crate) fn whole(&self, at: usize) -> Plan {
        Plan { path: self.path(at), until: Until::End, floor: at }
    }

    fn less(&self, at: usize, why: String) -> (Plan, Option<Shortfall>) {
        (self.whole(at), Some(Shortfall::Loss { why, last_good: self.point(at) }))
    }

    fn plan_latest(&self, end: usize) -> (Plan, Option<Shortfall>) {
        let (reached, newest) = (self.files[end].last, self.newest());
        // In the first format, a file with only leases or users has the position of the one before.
        let is_later = newest.details.is_none() && end + 1 < self.files.len();
        if reached == newest.last && (!is_later || newest.is_snapshot()) {
            return (self.whole(end), None);
        }
        let (revision, time) = (newest.last.revision, text(newest.time));
        let why =
            format!("changes are missing: the backups went on to {time}, revision {revision}");
        self.less(end, why)
    }

    fn plan_time(&self, time: Millis, end: usize) -> Result<(Plan, Option<Shortfall>), Shortfall> {
        if self.now + FUTURE_MIN < time {
            return Err(Shortfall::Future(time, time - self.now));
        }
        let last_until = |range: &Vec<(Millis, usize)>| {
            range.partition_point(|(other, _)| *other <= time).checked_sub(1)
        };
        let begun = self.timeline.iter().filter_map(|range| Some((range, last_until(range)?)));
        let begun: Vec<_> = begun.collect();
        let Some(&(range, at)) = begun.last() else {
            let first = self.moments().min().ok_or(Shortfall::NoSnapshot)?;
            return Err(Shortfall::TooEarly(self.point(first.1)));
        };
        let (floor_time, floor) = range[at];
        let others = &begun[..begun.len() - 1];
        let revision = |at: usize| self.files[at].last.revision;
        let differs = |(other, at): &&(&Vec<(Millis, usize)>, usize)| {
            covers(other, time) && revision(other[*at].1) != revision(floor)
        };
        if let Some((other, at)) = others.iter().find(differs) {
            return Err(Shortfall::Ambiguous(revision(other[*at].1), revision(floor)));
        }
        if floor_time == time {
            return Ok((self.whole(floor), None));
        }
        if at + 1 < range.len() {
            return Ok((self.plan_within(floor, range[at + 1].1, time), None));
        }
        Ok(self.plan_after(floor, time, end))
    }

    /// Plans a time between the ends of two files in one range.
    fn plan_within(&self, floor: usize, next: usize, time: Millis) -> Plan {
        let until = Until::Time(time);
        if self.files[next].details.is_none() {
            let changes =
                self.restorable().find(|at| next <= *at && !self.files[*at].is_snapshot());
            let reached = self.files[floor].last.revision;
            let fits = |at: &usize| self.files[*at].after().is_some_and(|p| p.revision <= reached);
            let path = self.path(floor).into_iter().chain(changes.filter(fits)).collect();
            return Plan { path, until, floor };
        }
        let path = self.path(next);
        // Another leader's snapshot may be later than that time.
        match self.files[next].last == self.files[floor].last || floor < path[0] {
            true => self.whole(floor),
            false => Plan { path, until, floor },
        }
    }

    /// Plans a time after the end of a range.
    fn plan_after(&self, floor: usize, time: Millis, end: usize) -> (Plan, Option<Shortfall>) {
        let (wanted, newest) = (text(time), self.newest());
        if let Some((next, _)) = self.moments().find(|(_, at)| floor < *at) {
            let why = format!("{wanted} is in a gap of the backups, which ends at {}", text(next));
            return self.less(floor, why);
        }
        // Changes whose time is not known were made before the time in their name.
        let reached = if self.files[end].time <= time { end } else { floor };
        if self.files[reached].last != newest.last {
            return self.less(reached, format!("changes before {wanted} may be missing"));
        }
        if newest.details.is_some() && newest.time + SILENCE_MAX < time {
            let silence = span(time - newest.time);
            return self.less(reached, format!("the backups end {silence} before {wanted}"));
        }
        (self.whole(reached), None)
    }

    fn plan_revision(&self, wanted: Revision) -> Result<(Plan, Option<Shortfall>), Shortfall> {
        let revision = |at: &usize| self.files[*at].last.revision;
        let floor = self.restorable().rfind(|at| revision(at) <= wanted);
        let Some(floor) = floor else {
            let first = self.restorable().next().ok_or(Shortfall::NoSnapshot)?;
            return Err(Shortfall::TooEarly(self.point(first)));
        };
        if revision(&floor) == wanted {
            return Ok((self.whole(floor), None));
        }
        let holds = |at: &usize| {
            floor < *at && self.files[*at].after().is_some_and(|after| after.revision < wanted)
        };
        let path = self.restorable().find(holds).and_then(|at| match self.files[at].details {
            Some(_) => Some(self.path(at)),
            None => (self.files[at].after()?.revision <= revision(&floor))
                .then(|| self.path(floor).into_iter().chain([at]).collect()),
        });
        Ok(match path {
            Some(path) => (Plan { path, until: Until::Revision(wanted), floor }, None),
            None => self.less(floor, format!("revision {wanted} is not stored")),
        })
    }
}

/// Returns whether a time lies in a range.
fn covers(range: &[(Millis, usize)], time: Millis) -> bool {
    range.first().is_some_and(|(from, _)| *from <= time)
        && range.last().is_some_and(|(until, _)| time <= *until)
}
