//! The load of a Kubernetes on its store, on a fixed schedule.
//!
//! Like kube-apiserver, it creates, updates and deletes objects with transactions that compare the
//! revision, watches each kind of object with previous values, spreads its calls over all members,
//! and compacts the history. It also checks the store: every comparison must hold, and every write
//! must arrive as one event.

use std::collections::{BTreeMap, HashMap};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use clap::Args;
use serde::Serialize;

use crate::call::Call;
use crate::connection::{Completion, Outcome};
use crate::fill::{self, key};
use crate::message::{self, Message, RangeOptions};
use crate::pool::Pool;
use crate::record::{Record, Summary, Window};
use crate::run::{DRAIN_TIME, nanoseconds};

/// Kinds of objects: prefix, number for each node, and size in bytes.
const KINDS: [(&str, usize, usize); 4] = [
    ("/registry/leases/kube-node-lease/", 1, 400),
    ("/registry/minions/", 1, 2000),
    ("/registry/pods/default/", 8, 1000),
    ("/registry/events/default/", 1, 500),
];
const LEASES: usize = 0;
const PODS: usize = 2;
const EVENTS: usize = 3;

/// What is done, to which kind, and how often per second with 100,000 nodes.
const ACTIVITIES: [(Action, usize, f64); 10] = [
    (Action::Update, LEASES, 13_000.0),
    (Action::Update, 1, 333.0),
    (Action::Update, PODS, 300.0),
    (Action::Update, EVENTS, 200.0),
    (Action::Create, PODS, 100.0),
    (Action::Delete, PODS, 100.0),
    (Action::Create, EVENTS, 200.0),
    (Action::Delete, EVENTS, 200.0),
    (Action::Get, PODS, 500.0),
    (Action::List, PODS, 5.0),
];

/// Seconds after which an object that the load has created is deleted.
const LIFETIME_SECONDS: f64 = 2.0;
/// Number of objects in a page of a list.
const PAGE: u64 = 500;
/// A prime number, with which successive requests concern objects whose keys are far apart.
const STRIDE: usize = 2_654_435_761;
/// Interval at which due requests are sent. The wait counts as latency.
const TICK: Duration = Duration::from_millis(1);
/// Number of pending calls above which due ones wait, as they would in an API server.
const PENDING_MAX: usize = 5000;

/// Size and duration of the load.
#[derive(Args, Clone, Debug)]
pub(crate) struct Options {
    /// Client addresses of the members, separated by commas
    #[arg(long, value_delimiter = ',', required = true)]
    endpoints: Vec<SocketAddr>,
    /// Number of nodes; each brings 11 objects, and per second 0.13 lease renewals and 0.003
    /// creations and deletions
    #[arg(long, default_value_t = 100_000)]
    nodes: usize,
    /// Duration in seconds, after the objects are written
    #[arg(long, default_value_t = 60)]
    seconds: u64,
    /// Seconds between writing the objects and the load, for the snapshots that are due by then
    #[arg(long, default_value_t = 0)]
    pause: u64,
    /// Seconds between two compactions
    #[arg(long, default_value_t = 300)]
    compact_every: usize,
    /// Seconds of history that a compaction keeps
    #[arg(long, default_value_t = 300)]
    keep: usize,
}

/// Result of a run.
#[derive(Debug, Serialize)]
pub(crate) struct Report {
    renewals: Summary,
    others: Summary,
    /// Acknowledged writes whose events had not arrived at the end.
    missing_events: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    Create,
    Update,
    Delete,
    Get,
    List,
    Compact,
}

#[derive(Clone, Copy, Debug)]
struct Request {
    action: Action,
    kind: usize,
    /// Index of the object. One that is created has a new key next to that one's.
    object: usize,
    /// Position among the requests of its activity.
    number: usize,
    /// Time at which it is due, in nanoseconds from the start.
    intended: u64,
}

struct ApiServer<'a> {
    options: &'a Options,
    /// A connection for each kind and member, and then those of the watches.
    pool: Pool,
    /// Revision of each object by kind; 0 while it is being written, and after a failed write.
    revisions: Vec<Vec<u64>>,
    /// Revision of each created object, by kind and number; `None` while it is being created.
    created: HashMap<(usize, usize), Option<u64>>,
    pending: BTreeMap<u64, Request>,
    /// Whether a write has failed, and may have had an effect.
    has_doubt: bool,
    /// Number of requests of each activity that were due.
    due: [usize; ACTIVITIES.len()],
    tags: u64,
    written: u64,
    revision: u64,
    /// The revision at each second of the run.
    timeline: Vec<u64>,
    /// Of renewals, and of all other requests.
    records: [Record; 2],
}

/// Writes the objects and runs the load.
pub(crate) fn run(options: &Options) -> Result<Report> {
    let Options { endpoints, nodes, seconds, .. } = options;
    ensure!(0 < *nodes && 0 < *seconds, "--nodes and --seconds must be at least 1");
    let fill = |(prefix, each, bytes): (&str, usize, usize)| {
        fill::run(endpoints[0], prefix, (each * nodes, each * nodes), bytes)
    };
    let revisions = KINDS.into_iter().map(fill).collect::<Result<Vec<_>>>()?;
    std::thread::sleep(Duration::from_secs(options.pause));
    let mut pool = Pool::new()?;
    for endpoint in KINDS.iter().flat_map(|_| endpoints) {
        pool.open(*endpoint)?;
    }
    for ((prefix, ..), endpoint) in KINDS.iter().zip(endpoints.iter().cycle()) {
        // After a linearizable read the member has all objects, so the watch sees none of them.
        crate::unary::count(*endpoint)?;
        pool.watch(*endpoint, &message::watch_prefix(prefix, true).into_body(), 1)?;
    }
    let window = Window { from: 0, to: nanoseconds(*seconds as f64) };
    let server = ApiServer {
        options,
        pool,
        revisions,
        created: HashMap::new(),
        pending: BTreeMap::new(),
        has_doubt: false,
        due: Default::default(),
        tags: 0,
        written: 0,
        revision: 0,
        timeline: Vec::new(),
        records: [Record::new(window)?, Record::new(window)?],
    };
    server.run(window.to)
}

impl ApiServer<'_> {
    fn run(mut self, end: u64) -> Result<Report> {
        let start = Instant::now();
        let now = || nanoseconds(start.elapsed().as_secs_f64());
        let mut tick = start;
        while now() < end + nanoseconds(DRAIN_TIME.as_secs_f64()) {
            if tick <= Instant::now() {
                tick = Instant::now() + TICK;
                let until = now().min(end);
                self.send_due(until)?;
                if until == end && self.pending.is_empty() && self.written <= self.pool.events() {
                    break;
                }
            }
            for completion in self.pool.exchange(tick.saturating_duration_since(Instant::now()))? {
                self.on_completion(&completion, now())?;
            }
        }
        let mut open: Vec<Request> = self.pending.values().copied().collect();
        let is_certain = !self.has_doubt && open.is_empty();
        ensure!(!is_certain || self.pool.events() <= self.written, "events arrived twice");
        for activity in 0..ACTIVITIES.len() {
            let unsent = (self.due[activity]..).map(|number| self.request(activity, number));
            open.extend(unsent.take_while(|request| request.intended < end));
        }
        open.into_iter().for_each(|it| self.record(it).on_unanswered(it.intended, now()));
        Ok(Report {
            renewals: self.records[0].summary("renewals", None, end),
            others: self.records[1].summary("others", None, end),
            missing_events: self.written.saturating_sub(self.pool.events()),
        })
    }

    fn request(&self, activity: usize, number: usize) -> Request {
        let (action, kind, rate) = ACTIVITIES[activity];
        let delay = if action == Action::Delete { LIFETIME_SECONDS } else { 0.0 };
        let seconds = delay + number as f64 / (rate * self.options.nodes as f64 / 100_000.0);
        let object = number * STRIDE % self.revisions[kind].len();
        Request { action, kind, object, number, intended: nanoseconds(seconds) }
    }

    fn send_due(&mut self, until: u64) -> Result<()> {
        // Renewals come last, or they would keep all other requests from a store that is behind.
        for activity in (0..ACTIVITIES.len()).rev() {
            while let request = self.request(activity, self.due[activity])
                && request.intended < until
                && self.pending.len() < PENDING_MAX
                && self.send(request)?
            {
                self.due[activity] += 1;
            }
        }
        let second = self.timeline.len();
        let intended = nanoseconds(second as f64);
        let is_due =
            self.options.keep < second && second.is_multiple_of(self.options.compact_every);
        let compaction =
            Request { action: Action::Compact, kind: PODS, object: 0, number: 0, intended };
        if intended < until && (!is_due || self.send(compaction)?) {
            self.timeline.push(self.revision);
        }
        Ok(())
    }

    /// Sends a request. Returns false if it must wait.
    fn send(&mut self, request: Request) -> Result<bool> {
        let Request { action, kind, object, number, intended } = request;
        let created = self.created.get(&(kind, number)).copied();
        if action == Action::Delete && created.flatten().is_none() {
            let creations = ACTIVITIES.iter().position(|it| (it.0, it.1) == (Action::Create, kind));
            if created.is_some() || creations.is_some_and(|at| self.due[at] <= number) {
                return Ok(false);
            }
        }
        if (action == Action::Update && self.revisions[kind][object] == 0)
            || (action == Action::Delete && created.is_none())
        {
            self.record(request).on_dropped(intended);
            return Ok(true);
        }
        let (call, message) = self.message(request);
        let (body, members) = (message.into_body(), self.options.endpoints.len());
        let connection = &mut self.pool.connections[kind * members + object % members];
        if !connection.has_room(body.len()) {
            return Ok(false);
        }
        self.tags += 1;
        connection.send(call, &body, self.tags)?;
        self.pending.insert(self.tags, request);
        match action {
            Action::Create => drop(self.created.insert((kind, number), None)),
            Action::Update => self.revisions[kind][object] = 0,
            Action::Delete => drop(self.created.remove(&(kind, number))),
            Action::Get | Action::List | Action::Compact => {}
        }
        Ok(true)
    }

    fn message(&self, Request { action, kind, object, number, .. }: Request) -> (Call, Message) {
        let (prefix, _, bytes) = KINDS[kind];
        let key = key(prefix, object);
        let new_key = || [&key[..], format!("-{number}").as_bytes()].concat();
        match action {
            Action::Create => (Call::Txn, message::update(&new_key(), &vec![b'c'; bytes], 0)),
            Action::Delete => {
                let revision = self.created[&(kind, number)].expect("it is created");
                (Call::Txn, message::delete(&new_key(), revision))
            }
            Action::Update => {
                (Call::Txn, message::update(&key, &vec![b'u'; bytes], self.revisions[kind][object]))
            }
            Action::Get => (Call::Range, message::range(&key, &[], RangeOptions::default())),
            Action::List => {
                let page = RangeOptions { limit: PAGE, ..RangeOptions::default() };
                (Call::Range, message::range(&key, &message::prefix_end(prefix), page))
            }
            Action::Compact => {
                let kept = self.timeline.get(self.timeline.len() - self.options.keep);
                (Call::Compact, message::compact(*kept.unwrap_or(&self.revision)))
            }
        }
    }

    fn on_completion(&mut self, completion: &Completion, now: u64) -> Result<()> {
        let request = self.pending.remove(&completion.tag).context("a watch has ended")?;
        self.record(request).on_end(request.intended, now, completion.outcome);
        let Request { action, kind, object, number, .. } = request;
        if matches!(action, Action::Get | Action::List | Action::Compact) {
            return Ok(());
        }
        if completion.outcome != Outcome::Answered {
            self.has_doubt = true;
            if action == Action::Create {
                self.created.remove(&(kind, number));
            }
            return Ok(());
        }
        let revision = message::read_update(&completion.body)
            .with_context(|| format!("{request:?} found another revision than was written"))?;
        if action == Action::Create {
            self.created.insert((kind, number), Some(revision));
        } else if action == Action::Update {
            self.revisions[kind][object] = revision;
        }
        self.revision = self.revision.max(revision);
        self.written += 1;
        Ok(())
    }

    fn record(&mut self, request: Request) -> &mut Record {
        &mut self.records[usize::from(request.kind != LEASES)]
    }
}
