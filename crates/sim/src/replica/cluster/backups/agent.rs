//! Connects the writer of a process with its simulated member.

use std::collections::{BTreeMap, VecDeque};
use std::future::poll_fn;
use std::sync::{Arc, Mutex};
use std::task::Poll;

use async_trait::async_trait;
use backup_core::clock::{Millis, Now};
use backup_core::pins::Pin;
use backup_core::store::StoreError;
use backup_core::writer::{self, Member, Request, Settings, Status};
use replica::{Capture, Event, Reply};
use store::{Command, HistoryId};

use super::EPOCH;
use super::bucket::Client;
use crate::checker::{Verdict, violation};
use crate::executor::{Slot, Task, Timers, lock};
use crate::replica::cluster::Cluster;
use crate::rng::Random;

/// Number of polls in one turn beyond which a writer must be in an endless loop.
const POLLS_MAX: usize = 1000;

type Outcome = Result<Option<Pin>, StoreError>;

/// The writer of one process.
pub(super) struct Agent {
    pub(super) incarnation: u64,
    /// Since when its member leads and runs.
    pub(super) leads_since: Option<Millis>,
    /// When its member last answered a read, and how long that took.
    pub(super) read: Option<(Millis, Millis)>,
    host: Arc<Host>,
    task: Task,
    /// Requests to the replica: ticket, time, and the place for the answer.
    waiting: Vec<(u64, Millis, Slot<bool>)>,
    /// The revision that each request to the writer must reach, and its time.
    asked: BTreeMap<u64, (u64, Millis)>,
}

/// What a writer has answered.
pub(super) struct Answer {
    /// The revision that the request must reach, and its time.
    pub(super) revision: u64,
    pub(super) asked_at: Millis,
    pub(super) history: Option<HistoryId>,
    pub(super) outcome: Outcome,
}

struct Host {
    timers: Arc<Timers>,
    state: Mutex<State>,
}

struct State {
    /// When the process began.
    began: Millis,
    offset: i64,
    leads: bool,
    can_name: bool,
    random: Random,
    calls: Vec<Call>,
    requests: VecDeque<Request>,
    answers: Vec<(u64, Option<HistoryId>, Outcome)>,
    status: Status,
}

enum Call {
    Capture(Slot<Capture>),
    /// A read if there is no command.
    Ask(Option<Command>, Slot<bool>),
}

impl Agent {
    pub(super) fn start(
        settings: Settings,
        store: Client,
        timers: &Arc<Timers>,
        incarnation: u64,
        seed: u64,
    ) -> Agent {
        let state = Mutex::new(State {
            began: timers.now(),
            offset: 0,
            leads: false,
            can_name: false,
            random: Random::new(seed),
            calls: Vec::new(),
            requests: VecDeque::new(),
            answers: Vec::new(),
            status: Status::default(),
        });
        let host = Arc::new(Host { timers: Arc::clone(timers), state });
        let member = Arc::clone(&host);
        let task = Task::new(async move { writer::run(settings, &*member, &store).await });
        let (waiting, asked) = (Vec::new(), BTreeMap::new());
        Agent { incarnation, leads_since: None, read: None, host, task, waiting, asked }
    }

    pub(super) fn status(&self) -> Status {
        lock(&self.host.state).status.clone()
    }

    pub(super) fn request(&mut self, snapshot: Option<(String, Millis)>, revision: u64) {
        let number = self.asked.len() as u64;
        self.asked.insert(number, (revision, self.host.timers.now()));
        lock(&self.host.state).requests.push_back(Request { number, snapshot });
        self.task.wake();
    }

    pub(super) fn take_answers(&mut self) -> Vec<Answer> {
        let answers = std::mem::take(&mut lock(&self.host.state).answers);
        let answer = |(number, history, outcome)| {
            let (revision, asked_at) = self.asked[&number];
            Answer { revision, asked_at, history, outcome }
        };
        answers.into_iter().map(answer).collect()
    }

    /// Lets the writer run until it waits, unless its process is paused.
    pub(super) fn turn(
        &mut self,
        cluster: &mut Cluster,
        at: usize,
        offset: i64,
        can_name: bool,
    ) -> Verdict {
        let (leads, now) = (cluster.leads(at), self.host.timers.now());
        self.leads_since = leads.then(|| self.leads_since.unwrap_or(now));
        if !cluster.is_running(at) {
            return Ok(());
        }
        let mut state = lock(&self.host.state);
        if (state.leads, state.offset) != (leads, offset) {
            self.task.wake();
        }
        (state.leads, state.offset, state.can_name) = (leads, offset, can_name);
        drop(state);
        for _ in 0..POLLS_MAX {
            for (ticket, asked, slot) in std::mem::take(&mut self.waiting) {
                match cluster.take_answer(ticket) {
                    Some(Reply::ReadReady) => {
                        self.read = Some((now, now - asked));
                        slot.fill(true);
                    }
                    Some(_) => slot.fill(false),
                    None => self.waiting.push((ticket, asked, slot)),
                }
            }
            if !cluster.is_current(at, self.incarnation) || !self.task.poll() {
                return Ok(());
            }
            let calls = std::mem::take(&mut lock(&self.host.state).calls);
            for call in calls {
                match call {
                    _ if !cluster.is_current(at, self.incarnation) => return Ok(()),
                    Call::Capture(slot) => {
                        slot.fill(cluster.members[at].process().replica.capture())
                    }
                    Call::Ask(command, slot) => {
                        let ticket = cluster.request_other(at, |ticket| match command {
                            Some(command) => Event::Propose { ticket, command },
                            None => Event::Read(ticket),
                        })?;
                        self.waiting.push((ticket, now, slot));
                    }
                }
            }
        }
        violation("backups", "a writer never waits".to_owned())
    }
}

impl Host {
    async fn ask(&self, command: Option<Command>) -> bool {
        let (theirs, ours) = Slot::pair();
        lock(&self.state).calls.push(Call::Ask(command, theirs));
        ours.take().await
    }
}

#[async_trait]
impl Member for Host {
    fn now(&self) -> Now {
        let (now, state) = (self.timers.now(), lock(&self.state));
        Now {
            wall: (EPOCH + now).saturating_add_signed(state.offset),
            monotonic: now - state.began,
        }
    }

    async fn sleep(&self, duration: Millis) {
        self.timers.sleep(duration).await;
    }

    fn random(&self) -> u64 {
        lock(&self.state).random.draw()
    }

    fn leads(&self) -> bool {
        lock(&self.state).leads
    }

    async fn confirm(&self) -> bool {
        self.ask(None).await
    }

    async fn capture(&self) -> Option<Capture> {
        let (theirs, ours) = Slot::pair();
        lock(&self.state).calls.push(Call::Capture(theirs));
        Some(ours.take().await)
    }

    fn can_name(&self) -> bool {
        lock(&self.state).can_name
    }

    async fn name_history(&self, before: Option<HistoryId>, after: HistoryId) {
        self.ask(Some(Command::NameHistory { before, after })).await;
    }

    async fn next_request(&self, leads: bool) -> Option<Request> {
        // The agent wakes the whole task.
        poll_fn(|_| {
            let mut state = lock(&self.state);
            match state.requests.pop_front() {
                None if state.leads == leads => Poll::Pending,
                request => Poll::Ready(request),
            }
        })
        .await
    }

    fn answer(&self, number: u64, outcome: Outcome) {
        let mut state = lock(&self.state);
        let history = state.status.history;
        state.answers.push((number, history, outcome));
    }

    fn publish(&self, status: &Status) {
        lock(&self.state).status.clone_from(status);
    }
}
