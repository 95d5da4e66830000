//! Simulates the server's code for following (`follow_core`), with users, quotas and a source whose
//! members hang.
//!
//! Source and copy are one state machine each, behind members with delays and faults. The
//! simulation of whole members ([`crate::replica`]) covers leases, and the logs below both.

mod copy;
mod oracle;
mod people;
mod source;

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::{Poll, Waker};

use backup_core::clock::Millis;
use follow_core::Follower;

use self::copy::{CopyCluster, CopyMember};
use self::oracle::Oracle;
use self::source::SourceCluster;
use crate::checker::Verdict;
use crate::executor::{Task, Timers, lock};
use crate::rng::Random;
use crate::run::{Outcome, violation_of};

/// How long faults strike, and users and keys change.
const FAULTS_MILLIS: Millis = 60_000;

/// The state of a run.
struct State {
    random: Random,
    source: SourceCluster,
    copy: CopyCluster,
    oracle: Oracle,
    /// The futures that wait for a change of either cluster.
    waiting: Vec<Waker>,
    /// The result, once there is one.
    verdict: Option<Verdict>,
    counts: BTreeMap<&'static str, u64>,
}

/// What all tasks of a run share.
struct Run {
    timers: Timers,
    state: Mutex<State>,
}

/// Runs a seed.
#[must_use]
pub fn run(seed: u64) -> Outcome<&'static str, ()> {
    let mut random = Random::of(seed, "follower");
    let state = State {
        source: SourceCluster::new(&mut random),
        copy: CopyCluster::new(&mut random),
        random,
        oracle: Oracle::default(),
        waiting: Vec::new(),
        verdict: None,
        counts: BTreeMap::new(),
    };
    let run = Arc::new(Run { timers: Timers::default(), state: Mutex::new(state) });
    let mut events = 0;
    let violation = violation_of(|| drive(&run, &mut events));
    let struck = run.state.lock().map(|state| state.counts.clone()).unwrap_or_default();
    Outcome {
        violation,
        trace: None,
        probes: (),
        struck,
        simulated: run.timers.now() * 1000,
        events,
    }
}

fn drive(run: &Arc<Run>, events: &mut u64) -> Verdict {
    let members = [0, 1].map(|at| Arc::new(Follower::new(CopyMember { run: run.clone(), at })));
    let mut tasks = vec![
        task(people::change_users(run.clone())),
        task(people::write_to_source(run.clone())),
        task(people::strike(run.clone())),
        task(people::promote(run.clone(), members.clone())),
    ];
    for member in members {
        tasks.push(task(people::use_copy(run.clone(), member.clone())));
        tasks.push(task(async move { member.lead().await }));
    }
    loop {
        while tasks.iter_mut().map(Task::poll).filter(|was_woken| *was_woken).count() > 0 {
            *events += 1;
        }
        let mut state = run.state();
        if let Some(verdict) = state.verdict.take() {
            return verdict;
        }
        let next = run.timers.next().into_iter().chain(state.copy.next_due()).min();
        let now = next.expect("some task sleeps").max(run.timers.now());
        run.timers.advance(now);
        state.apply_due(now);
    }
}

fn task(work: impl Future<Output = ()> + 'static) -> Task {
    Task::new(async {
        work.await;
        std::future::pending().await
    })
}

impl State {
    fn count(&mut self, what: &'static str) {
        *self.counts.entry(what).or_default() += 1;
    }

    /// Ends the run if an oracle objects.
    fn judge(&mut self, verdict: Verdict) {
        if verdict.is_err() && self.verdict.is_none() {
            self.verdict = Some(verdict);
        }
    }

    fn announce_change(&mut self) {
        self.waiting.drain(..).for_each(Waker::wake);
    }
}

impl Run {
    fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }

    fn has_faults(&self) -> bool {
        self.timers.now() < FAULTS_MILLIS
    }

    /// Sleeps for a random time between two limits.
    async fn pause(&self, low: Millis, high: Millis) {
        let millis = self.state().random.between(low, high);
        self.timers.sleep(millis).await;
    }

    /// Waits until `look` returns something.
    async fn until<T>(&self, mut look: impl FnMut(&mut State) -> Option<T>) -> T {
        poll_fn(|context| {
            let mut state = self.state();
            let found = look(&mut state);
            if found.is_none() && !state.waiting.iter().any(|one| one.will_wake(context.waker())) {
                state.waiting.push(context.waker().clone());
            }
            found.map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }
}
