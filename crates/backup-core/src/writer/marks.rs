//! Notes which state the cluster has when.

use std::collections::VecDeque;
use std::sync::Arc;

use futures_util::future::{Either, select};
use mvcc::{ReadError, Revision, Unreadable, View};
use replica::Capture;
use store::Auth;

use super::{Member, Settings};
use crate::clock::{MINUTE, Millis, SECOND};
use crate::file::Position;

/// Number of marks that are kept while the store is away: half a day's on a busy leader.
const MARKS_MAX: usize = 100_000;

/// How long a member that stores nothing keeps marks.
const KEPT_BY_FOLLOWERS: Millis = 60 * MINUTE;

/// The state at a moment.
#[derive(Clone, Debug)]
pub(super) struct Mark {
    /// Monotonic time. The state has no later write.
    pub(super) at: Millis,
    /// How long before that it was asked for.
    pub(super) took: Millis,
    pub(super) position: Position,
    /// Number of keys.
    pub(super) keys: u64,
    pub(super) auth: Auth,
    /// Whether the state has all writes that clients were told of shortly before.
    pub(super) is_confirmed: bool,
}

/// The whole state at a moment.
#[derive(Debug)]
pub(super) struct Observation {
    /// Monotonic time at which it was asked for.
    pub(super) asked: Millis,
    pub(super) mark: Mark,
    pub(super) capture: Capture,
}

/// What an upload of changes keeps of its observation. The state itself would hold all later
/// changes for as long as the repository hangs.
#[derive(Debug)]
pub(super) struct Goal {
    /// Monotonic times: when it was asked for, and when it was made if it is confirmed.
    pub(super) asked: Millis,
    pub(super) confirmed_at: Option<Millis>,
    /// The observation, if a snapshot of it is to follow.
    pub(super) for_snapshot: Option<Arc<Observation>>,
}

/// How a member's state relates to a stored one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Relation {
    /// It follows from that, by changes that the member still has.
    Continues,
    /// It is later, but the changes in between are compacted.
    Unknown,
    /// It is earlier.
    Behind,
    /// It belongs to another history.
    Differs,
}

impl Observation {
    /// Observes a member. Returns `None` if it has stopped.
    pub(super) async fn take(member: &dyn Member, settings: Settings) -> Option<Observation> {
        let (asked, patience) = (member.now().monotonic, (settings.loss_max / 3).min(5 * SECOND));
        let confirmed = select(member.confirm(), member.sleep(patience)).await;
        let is_answered = matches!(confirmed, Either::Left((true, _)));
        drop(confirmed);
        let capture = member.capture().await?;
        let (view, at) = (capture.snapshot.view(), member.now().monotonic);
        let mark = Mark {
            at,
            took: at - asked,
            position: Position {
                revision: view.revision(),
                index: capture.index.0,
                digest: view.digest(),
            },
            keys: view.sizes().keys as u64,
            auth: capture.snapshot.auth().clone(),
            // The process may have been paused after the answer.
            is_confirmed: is_answered && at - asked <= patience,
        };
        Some(Observation { asked, mark, capture })
    }

    /// Returns the times of the observation.
    pub(super) fn goal(&self) -> Goal {
        let confirmed_at = self.mark.is_confirmed.then_some(self.mark.at);
        Goal { asked: self.asked, confirmed_at, for_snapshot: None }
    }

    /// Returns a view that has the changes after a revision.
    pub(super) fn view_after(&self, revision: Revision) -> Option<&View> {
        let views = self.capture.uncompacted.iter().chain([self.capture.snapshot.view()]);
        views.rev().find(|view| view.first_left() <= revision.next() && revision < view.revision())
    }

    /// Compares the member's state with a stored one. Reads all changes in between.
    pub(super) fn relation(&self, stored: Position) -> Result<Relation, Unreadable> {
        let own = self.mark.position;
        if own.revision < stored.revision || own.index < stored.index {
            return Ok(Relation::Behind);
        }
        let (mut revision, mut digest) = (stored.revision, stored.digest);
        while revision < own.revision {
            let Some(view) = self.view_after(revision) else { return Ok(Relation::Unknown) };
            let until = view.revision().min(own.revision);
            (revision, digest) = match view.digest_at(until, (revision, digest)) {
                Ok(next) => (until, next),
                Err(ReadError::Unreadable(lost)) => return Err(lost),
                Err(ReadError::Compacted(_) | ReadError::Future(_)) => {
                    return Ok(Relation::Unknown);
                }
            };
        }
        Ok(if digest == own.digest { Relation::Continues } else { Relation::Differs })
    }
}

/// The marks that may not be stored yet, and the latest observation.
#[derive(Debug, Default)]
pub(super) struct Marks {
    /// Only the last one can be unconfirmed.
    pub(super) marks: VecDeque<Mark>,
    pub(super) latest: Option<Arc<Observation>>,
}

impl Marks {
    pub(super) fn add(&mut self, observation: Observation, is_storing: bool) {
        let (mark, marks) = (&observation.mark, &mut self.marks);
        marks.pop_back_if(|last| !last.is_confirmed);
        // Of a span without changes, the first and the last mark are enough.
        let is_same = |other: &Mark| {
            other.position.revision == mark.position.revision && other.auth.is_same_as(&mark.auth)
        };
        if mark.is_confirmed && marks.len() >= 2 && marks.iter().rev().take(2).all(is_same) {
            marks.pop_back();
        }
        marks.push_back(mark.clone());
        while marks.len() > MARKS_MAX || (!is_storing && marks[0].at + KEPT_BY_FOLLOWERS < mark.at)
        {
            marks.pop_front();
        }
        self.latest = Some(Arc::new(observation));
    }

    /// Drops the marks that add nothing to a stored state, which has the time of the mark `at`.
    pub(super) fn drop_until(&mut self, stored: Position, at: Option<Millis>) {
        let is_stored = |mark: &Mark| {
            mark.position.revision < stored.revision
                || mark.position.index < stored.index
                || at.is_some_and(|at| mark.at <= at)
        };
        self.marks.retain(|mark| !is_stored(mark));
    }
}
