//! A cluster that follows another one. Each process runs the server's `follow_core`.
//!
//! ```text
//!   people ─► source ◄── Follower of each process ──► commands ──► this cluster
//!      └───────────── promote, cancel, forward ──┘
//! ```
//!
//! The source stands for etcd: one state machine with users and leases, behind members that hang
//! and restart. It writes the history, so this cluster may show only what the source has shown.

mod copy;
mod leases;
mod oracle;
mod people;
mod source;

use std::future::poll_fn;
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::{Poll, Waker};

use backup_core::clock::Millis;
use replica::{Event, Published, Reply};
use store::FollowStage;

use self::copy::{Call, CopyCluster, Member};
use self::oracle::Oracle;
use self::source::SourceCluster;
use super::{Cluster, index_of};
use crate::checker::{Verdict, violation};
use crate::executor::{Slot, Task, Timers, lock};
use crate::replica::event::SimEvent;
use crate::replica::limits::Limits;
use crate::replica::options::Options;
use crate::replica::probe::Probe;
use crate::rng::Random;

/// The words of the faults that only a source has.
pub(crate) const SOURCE_FAULTS: [&str; 3] = ["source/hang", "source/restart", "source/late-alarm"];

/// The longest time for the last phase, in microseconds.
const ENDING_MAX: u64 = 400_000_000;

/// The source, and all who work with both clusters.
pub(super) struct Following {
    run: Arc<Run>,
    tasks: Vec<Task>,
    /// Requests to members, each with the place for its answer.
    asked: Vec<(u64, Slot<Reply>)>,
    /// The time for which the last event was queued.
    wakes_at: Option<Millis>,
}

/// What all tasks share.
struct Run {
    timers: Timers,
    state: Mutex<State>,
}

struct State {
    random: Random,
    source: SourceCluster,
    copy: CopyCluster,
    oracle: Oracle,
    has_faults: bool,
    /// A healed member, once the cluster has recovered.
    healed: Option<usize>,
    /// The futures that wait for a change of either cluster.
    waiting: Vec<Waker>,
    /// The result, once there is one.
    verdict: Option<Verdict>,
    /// What has happened since the cluster last counted it.
    struck: Vec<&'static str>,
    probes: Vec<Probe>,
    limits: Limits,
}

impl Following {
    pub(super) fn new(options: &Options) -> Following {
        let mut random = Random::of(options.seed, "follower");
        let state = State {
            source: SourceCluster::new(&mut random),
            copy: CopyCluster::new(&mut random),
            random,
            oracle: Oracle::default(),
            has_faults: true,
            healed: None,
            waiting: Vec::new(),
            verdict: None,
            struck: Vec::new(),
            probes: Vec::new(),
            limits: Limits::default(),
        };
        let run = Arc::new(Run { timers: Timers::default(), state: Mutex::new(state) });
        let tasks = vec![
            task(people::change_users(run.clone())),
            task(people::write_to_source(run.clone())),
            task(people::strike(run.clone())),
            task(leases::hold(run.clone())),
            task(people::promote(run.clone(), options.duration / 1000)),
        ];
        Following { run, tasks, asked: Vec::new(), wakes_at: None }
    }
}

impl Drop for Following {
    /// The followers and the run refer to each other.
    fn drop(&mut self) {
        if let Ok(mut state) = self.run.state.lock() {
            state.copy.hosts.clear();
        }
    }
}

impl Cluster {
    /// Returns whether a member's cluster takes its writes from the source.
    pub(super) fn is_copy(&self, published: &Published) -> bool {
        self.options.follows && !matches!(published.follow.stage(), FollowStage::Promoted(_))
    }

    /// Tells the follower of a process what that has published, and starts it if it is new.
    pub(super) fn show_to_follower(&mut self, at: usize) -> Verdict {
        let Some(Following { run, tasks, .. }) = &mut self.following else { return Ok(()) };
        let (member, mut state) = (&mut self.members[at], run.state());
        let (incarnation, replica) = (member.incarnation, &member.process().replica);
        if let Some(new) = state.copy.update(run, (at, incarnation), replica) {
            tasks.push(task(people::use_copy(run.clone(), new.clone())));
            tasks.push(task(async move { _ = copy::in_process(&new, new.lead()).await }));
        }
        state.announce_change();
        oracle::check_published(&mut state, replica, run.timers.now())
    }

    /// Lets all tasks run until they wait.
    pub(super) fn drive_following(&mut self) -> Verdict {
        let Some(run) = self.following.as_ref().map(|it| it.run.clone()) else { return Ok(()) };
        run.timers.advance(self.now / 1000);
        loop {
            self.show_processes(&mut run.state());
            let mut following = self.following.take().expect("it follows");
            for (ticket, slot) in std::mem::take(&mut following.asked) {
                match self.take_answer(ticket) {
                    Some(reply) => slot.fill(reply),
                    None if slot.is_awaited() => following.asked.push((ticket, slot)),
                    None => {}
                }
            }
            let woken = following.tasks.iter_mut().map(Task::poll).filter(|was| *was).count();
            if let Some(next) = run.timers.next().filter(|next| following.wakes_at != Some(*next)) {
                following.wakes_at = Some(next);
                self.queue.push(next * 1000, SimEvent::Follow);
            }
            self.following = Some(following);
            if woken == 0 {
                return Ok(());
            }
            self.take_effects(&run)?;
        }
    }

    /// Tells the tasks which processes are paused or gone.
    fn show_processes(&self, state: &mut State) {
        let CopyCluster { hosts, pauses, .. } = &mut state.copy;
        let before = (hosts.len(), *pauses);
        hosts.retain(|at, host| self.is_current(*at, host.incarnation) && !self.is_astray(*at));
        for (at, host) in &mut *hosts {
            let runs = self.is_running(*at);
            *pauses += usize::from(std::mem::replace(&mut host.runs, runs) != runs);
        }
        state.oracle.had_odd_member |= self.divergence.is_some();
        if before != (hosts.len(), *pauses) {
            state.announce_change();
        }
    }

    fn take_effects(&mut self, run: &Run) -> Verdict {
        let mut state = run.state();
        state.verdict.clone().unwrap_or(Ok(()))?;
        state.struck.drain(..).for_each(|word| *self.struck.entry(word).or_default() += 1);
        state.probes.drain(..).for_each(|probe| self.probes.hit(probe));
        for view in state.source.unshown.drain(..) {
            self.history.shows(0, &view, self.history.last(), true)?;
        }
        let calls = std::mem::take(&mut state.copy.calls);
        drop(state);
        for (at, call) in calls {
            match call {
                Call::Extend(ids) => self.give(at, Event::LeasesExtended(ids))?,
                Call::Ask(command, slot) => {
                    self.note(|_| {
                        format!(
                            "the follower of m{} asks for {:.80}",
                            at + 1,
                            format!("{command:?}")
                        )
                    });
                    let ticket = self.request_other(at, |ticket| match command {
                        Some(command) => Event::Propose { ticket, command: *command },
                        None => Event::Read(ticket),
                    })?;
                    self.following.as_mut().expect("it follows").asked.push((ticket, slot));
                }
            }
        }
        Ok(())
    }

    pub(super) fn end_faults_of_source(&mut self) {
        if let Some(following) = &self.following {
            following.run.state().has_faults = false;
        }
    }

    /// Lets the healed cluster catch up with the source, and promotes it.
    pub(super) fn finish_following(&mut self) -> Verdict {
        let Some(run) = self.following.as_ref().map(|it| it.run.clone()) else { return Ok(()) };
        let healed = self.nemesis.random.pick(&Vec::from_iter(self.healed())).map(index_of);
        run.state().healed = healed;
        run.state().announce_change();
        let end = self.now + ENDING_MAX;
        while run.state().verdict.is_none() {
            if end < self.now {
                return violation("liveness", "following does not come to an end");
            }
            self.run_until(self.now + self.options.tick)?;
        }
        self.limits.add(&run.state().limits);
        self.following = None;
        Ok(())
    }
}

fn task(work: impl Future<Output = ()> + 'static) -> Task {
    Task::new(async {
        work.await;
        std::future::pending().await
    })
}

impl State {
    /// Returns the follower of a random process.
    fn any_member(&mut self) -> Option<Member> {
        let at = self.random.pick(&Vec::from_iter(self.copy.hosts.keys().copied()))?;
        Some(self.copy.hosts[&at].follower.clone())
    }

    /// Wakes a task at the next change.
    fn wake_at_change(&mut self, waker: &Waker) {
        if !self.waiting.iter().any(|one| one.will_wake(waker)) {
            self.waiting.push(waker.clone());
        }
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
        self.state().has_faults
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
            if found.is_none() {
                state.wake_at_change(context.waker());
            }
            found.map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }
}
