//! Stores snapshots and changes while a member leads.
//!
//! ```text
//!   marks      ×  ×  ×  ×  ×  ×  ×  ×  ×  ×  ×  ×     on every member
//!   changes    ├───────────┤───────────┤───────────   one file after the other
//!   snapshots              └─ uploaded meanwhile ─┘   each at the end of a file with changes
//!   checks         ◆                       ◆          is all there that a restore needs?
//! ```
//!
//! Every member notes which revision the cluster has when, so a new leader knows the times of the
//! changes that its predecessor has not uploaded. A session decides which jobs run, and only the
//! jobs wait. The history is the only buffer: while the store is away, no changes pile up in
//! memory, and clients notice nothing.

mod batch;
mod jobs;
mod marks;
mod session;
mod status;
#[cfg(test)]
mod tests;

use std::pin::pin;

use async_trait::async_trait;
use futures_util::StreamExt;
use futures_util::future::{BoxFuture, Either, pending, select};
use futures_util::stream::FuturesUnordered;
use replica::Capture;
use store::HistoryId;
use tracing::{info, warn};

use self::jobs::{Done, Job};
use self::marks::{Marks, Observation};
use self::session::Session;
pub use self::status::Status;
use crate::clock::{MINUTE, Millis, Now, SECOND};
use crate::pins::Pin;
use crate::retention::Policy;
use crate::store::{Cause, ObjectStore, StoreError};

/// How long a member keeps compacted changes for the writer.
pub const COMPACTED_KEPT: Millis = MINUTE;

/// Settings of backups.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Settings {
    /// ID of the cluster.
    pub cluster_id: u64,
    /// How much may be lost if all members are.
    pub loss_max: Millis,
    /// Interval of snapshots.
    pub snapshot_every: Millis,
    /// What is kept.
    pub retention: Policy,
}

/// The member whose state is stored, and its machine.
#[async_trait]
pub trait Member: Send + Sync {
    /// Reads the clocks.
    fn now(&self) -> Now;

    /// Waits for some time.
    async fn sleep(&self, duration: Millis);

    /// Returns a random number.
    fn random(&self) -> u64;

    /// Returns whether the member considers itself the leader.
    fn leads(&self) -> bool;

    /// Waits until the member has applied all that any client was told before. False if it cannot.
    async fn confirm(&self) -> bool;

    /// Returns the member's state; `None` if it has stopped.
    async fn capture(&self) -> Option<Capture>;

    /// Returns whether all members can execute `Command::NameHistory`.
    fn can_name(&self) -> bool;

    /// Proposes that command, and waits for any outcome.
    async fn name_history(&self, before: Option<HistoryId>, after: HistoryId);

    /// Waits for a request, or returns `None` when [`Member::leads`] is no longer `leads`. Nothing
    /// is lost if the future is dropped.
    async fn next_request(&self, leads: bool) -> Option<Request>;

    /// Answers a request. A snapshot is answered with its pin.
    fn answer(&self, number: u64, outcome: Result<Option<Pin>, StoreError>);

    /// Publishes the status.
    fn publish(&self, status: &Status);
}

/// What the writer is asked to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// Number for the answer.
    pub number: u64,
    /// The name of a snapshot to take, and how long it is kept. `None` to store all changes, also
    /// if this member does not lead.
    pub snapshot: Option<(String, Millis)>,
}

type Running<'a> = FuturesUnordered<BoxFuture<'a, Done>>;

/// What ends a wait.
enum Event {
    Observed(Option<Box<Observation>>),
    Done(Done),
    Request(Option<Request>),
    Timer,
}

/// Stores backups whenever the member leads. Returns when the member has stopped.
pub async fn run(settings: Settings, member: &dyn Member, store: &dyn ObjectStore) {
    let mut marks = Marks::default();
    let mut session: Option<(Session, Running<'_>)> = None;
    let mut observing: Option<BoxFuture<'_, Option<Observation>>> = None;
    let (mut observed_at, mut logged) = (None, Logged::default());
    loop {
        let (now, leads) = (member.now(), member.leads());
        if leads && session.is_none() {
            session = Some((Session::new(settings, now.monotonic), Running::new()));
            observed_at = None;
        }
        if let Some((current, running)) = &mut session {
            for job in current.advance(now, leads, member.can_name(), &mut marks) {
                running.push(Box::pin(Job::execute(job, settings, member, store)));
            }
            current.take_answers().for_each(|(number, outcome)| member.answer(number, outcome));
            observed_at = observed_at.filter(|at| current.observation_after() <= *at);
        }
        // Dropping the jobs cancels them.
        session = session.filter(|(current, _)| !current.is_over());
        let status = session.as_ref().map(|(current, _)| current.status(now)).unwrap_or_default();
        logged.update(&status, session.is_some());
        member.publish(&status);

        let every = settings.mark_every(session.is_some());
        let pause = observed_at.map_or(0, |at| (at + every).saturating_sub(now.monotonic));
        if observing.is_none() && pause == 0 {
            observed_at = Some(now.monotonic);
            observing = Some(Box::pin(Observation::take(member, settings)));
        }
        let running = session.as_mut().map(|(_, running)| running);
        let pause = if observing.is_some() { every } else { pause };
        match wait(member, leads, observing.as_mut(), running, pause).await {
            Event::Observed(None) => return,
            Event::Observed(Some(observation)) => {
                observing = None;
                marks.add(*observation, session.is_some());
            }
            Event::Done(done) => {
                let (current, _) = session.as_mut().expect("only sessions have jobs");
                current.on_done(done, member.now());
            }
            Event::Request(Some(request)) => {
                let now = member.now().monotonic;
                let new = || (Session::new(settings, now), Running::new());
                session.get_or_insert_with(new).0.on_request(request, now);
            }
            Event::Request(None) | Event::Timer => {}
        }
    }
}

async fn wait(
    member: &dyn Member,
    leads: bool,
    observing: Option<&mut BoxFuture<'_, Option<Observation>>>,
    running: Option<&mut Running<'_>>,
    pause: Millis,
) -> Event {
    let observed = pin!(async {
        let Some(observing) = observing else { return pending().await };
        Event::Observed(observing.await.map(Box::new))
    });
    let done = pin!(async {
        let Some(running) = running.filter(|running| !running.is_empty()) else {
            return pending().await;
        };
        Event::Done(running.next().await.expect("a job runs"))
    });
    let other = pin!(async {
        match select(member.next_request(leads), member.sleep(pause)).await {
            Either::Left((request, _)) => Event::Request(request),
            Either::Right(_) => Event::Timer,
        }
    });
    let jobs = pin!(async { select(observed, done).await.factor_first().0 });
    select(jobs, other).await.factor_first().0
}

impl Settings {
    /// Returns the interval of marks. Only the leader's decide how exact a restore is.
    fn mark_every(&self, is_storing: bool) -> Millis {
        match is_storing {
            true => (self.loss_max / 20).min(SECOND),
            false => (self.loss_max / 4).min(5 * SECOND),
        }
    }

    /// Returns the interval of files while nothing changes. They show that the backups went on.
    fn heartbeat_every(&self) -> Millis {
        (6 * self.loss_max).min(MINUTE)
    }

    /// Returns how long a new leader waits for the first file of its predecessor. The wait counts
    /// against the permitted loss.
    fn first_file_wait(&self) -> Millis {
        (self.loss_max / 8).min(SECOND)
    }

    /// Returns the interval of checks.
    #[must_use]
    pub fn check_every(&self) -> Millis {
        (3 * self.loss_max).min(MINUTE)
    }
}

/// What was last logged. Faults may last for hours.
#[derive(Default)]
struct Logged {
    fault: Option<StoreError>,
    is_late: bool,
    has_clock_offset: bool,
}

impl Logged {
    fn update(&mut self, status: &Status, is_storing: bool) {
        if !is_storing {
            *self = Logged::default();
            return;
        }
        match &status.fault {
            Some(fault) if self.fault.as_ref() != Some(fault) => {
                let denied = fault.cause == Cause::Denied;
                warn!(fault = fault.text, denied, "cannot back up for now");
            }
            None if self.fault.is_some() => info!("backups work again"),
            Some(_) | None => {}
        }
        if status.is_late && !self.is_late && status.fault.is_none() {
            warn!("backups are late: more than --backup-max-loss is not stored");
        }
        if status.clock_offset != 0 && !self.has_clock_offset {
            let offset_seconds = status.clock_offset / 1000;
            warn!(
                offset_seconds,
                "the clock differs from the repository's: no backups are deleted"
            );
        }
        let has_clock_offset = status.clock_offset != 0;
        *self = Logged { fault: status.fault.clone(), is_late: status.is_late, has_clock_offset };
    }
}
