//! Compares the hub with a model in which each watcher is a filter over the whole history.

mod cases;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use etcd_api::etcdserverpb::WatchResponse;
use etcd_api::mvccpb::{Event, KeyValue};
use mvcc::{EventLimits, KeyRange, Kind, Progress as Compaction, Resident, Store, Version};
use prost::Message;

use super::*;
use crate::tests::evicted::Segments;

const ORIGIN: Header = Header { cluster_id: 1, member_id: 2, revision: 0, raft_term: 0 };
const INTERVAL: Duration = Duration::from_millis(100);

/// Random choices from a seed.
struct Rng(fastrand::Rng);

impl Rng {
    fn below(&mut self, end: u64) -> u64 {
        self.0.u64(..end)
    }

    fn one_in(&mut self, times: u64) -> bool {
        self.below(times) == 0
    }

    fn pick<T: Copy>(&mut self, from: &[T]) -> T {
        from[usize::try_from(self.below(from.len() as u64)).unwrap()]
    }
}

/// A change, and the previous version of the key.
struct Written {
    version: Version,
    previous: Option<Version>,
}

/// The state of a watch, from the client's view.
struct Watch {
    request: WatchCreateRequest,
    /// Index of the first change in the history that the client has not received or skipped.
    next: usize,
    /// The revision up to which the watch has certainly received everything.
    certain: Revision,
    is_canceled: bool,
}

/// A client with one stream.
struct Client {
    key: Key<Stream>,
    received: VecDeque<Outgoing>,
    /// Unanswered requests with their expected outcome, in order.
    asked: VecDeque<(WatchCreateRequest, Result<(), String>)>,
    watches: BTreeMap<i64, Watch>,
    /// The watch IDs in use.
    ids: BTreeSet<i64>,
}

struct World {
    rng: Rng,
    store: Store,
    /// `None` if no value is ever evicted.
    segments: Option<Segments>,
    /// Loads that the disk has not answered yet.
    loads: Vec<(Key<Load>, Vec<Version>)>,
    history: Vec<Written>,
    hub: Hub,
    time: Duration,
    clients: Vec<Client>,
    met: BTreeMap<&'static str, usize>,
}

fn key_value(version: &Version) -> KeyValue {
    KeyValue::decode(version.load().unwrap().encoded()).unwrap()
}

/// Returns whether a watch wants a change, by etcd's rules.
fn wants(request: &WatchCreateRequest, version: &Version) -> bool {
    let key: &[u8] = if request.key.is_empty() { b"\0" } else { &request.key };
    let unwanted = match version.kind() {
        Kind::Put => 0,
        Kind::Delete => 1,
    };
    KeyRange::of_request(key, &request.range_end).contains(version.key())
        && !request.filters.contains(&unwanted)
        && request.start_revision.cast_unsigned() <= version.mod_revision().0
}

impl World {
    fn new(seed: u64) -> World {
        let mut rng = Rng(fastrand::Rng::with_seed(seed));
        let changes = rng.pick(&[1, 3, 256]);
        let limits = Limits {
            divide_at: rng.pick(&[100, 400, 1 << 20]),
            answer_bytes_max: rng.pick(&[0, 500, 1 << 17]),
            queue_bytes_max: rng.pick(&[1, 300, 3_000, 1 << 20]),
            encoded_bytes_max: rng.pick(&[0, 300, 1 << 22]),
            slice: EventLimits {
                events_max: changes,
                bytes_max: rng.pick(&[1, 500, 1 << 17]),
                changes_max: changes,
            },
            load: EventLimits {
                events_max: rng.pick(&[1, 512]),
                bytes_max: rng.pick(&[1, 1 << 19]),
                changes_max: changes * rng.pick(&[1, 8]),
            },
            turn_steps: rng.pick(&[1, 10, 2_000]),
            groups_max: rng.pick(&[1, 2, 8]),
            near_revisions: rng.pick(&[0, 5, 1_000]),
            revision_changes_max: rng.pick(&[0, 2, 2048]),
            noted_max: rng.pick(&[2, 2048]),
        };
        let mut hub = Hub::new(ORIGIN, limits, seed);
        hub.set_bytes_max(rng.pick(&[[0; 2], [5000, 10_000], [usize::MAX; 2]]));
        World {
            hub,
            segments: rng.one_in(2).then(Segments::default),
            loads: Vec::new(),
            rng,
            store: Store::new(),
            history: Vec::new(),
            time: Duration::from_secs(7),
            clients: Vec::new(),
            met: BTreeMap::new(),
        }
    }

    fn meet(&mut self, what: &'static str) {
        *self.met.entry(what).or_default() += 1;
    }

    fn step(&mut self) {
        match self.rng.below(28) {
            0..6 => self.write(),
            6..10 => {
                self.with_hub(Hub::turn);
            }
            10..13 => self.create(),
            13 => self.cancel(),
            14..18 => {
                if let Some(at) = self.client() {
                    self.take(at);
                }
            }
            18..20 => {
                if let Some(at) = self.client() {
                    let _ = self.read(at) && self.read(at);
                }
            }
            20 => self.ask(),
            21 => {
                self.time += Duration::from_millis(self.rng.below(60));
                let time = self.time;
                self.with_hub(|hub, now| hub.on_time(time, now));
            }
            22 => self.come_and_go(),
            23 => self.evict(),
            24..27 => self.answer_load(),
            _ => self.compact(),
        }
        let Hub { groups, waiting, blocked_len, streams, memory, .. } = &self.hub;
        let loads = self.hub.loads.keys().map(|key| self.hub.loads[key].bytes);
        let queued = streams.keys().flat_map(|key| streams[key].own);
        assert_eq!(memory.events, queued.chain(loads).sum::<usize>());
        let [is_split, waits, is_blocked] =
            [1 < groups.len(), !waiting.is_empty(), 0 < *blocked_len];
        for (what, is_met) in [("groups", is_split), ("waiting", waits), ("blocked", is_blocked)] {
            if is_met {
                self.meet(what);
            }
        }
    }

    fn with_hub<T>(&mut self, act: impl FnOnce(&mut Hub, &Moment<'_>) -> T) -> T {
        let view = self.store.view();
        act(&mut self.hub, &Moment { view: &view, term: 3 })
    }

    fn write(&mut self) {
        let times = if self.rng.one_in(30) { 40 } else { 1 + self.rng.below(3) };
        for _ in 0..times {
            let mut transaction = self.store.write();
            let mut keys = BTreeSet::new();
            let mut before = BTreeMap::new();
            for _ in 0..=self.rng.below(4) {
                let key = [b'a' + u8::try_from(self.rng.below(8)).unwrap()];
                if !keys.insert(key) {
                    continue;
                }
                before.insert(key.to_vec(), transaction.now().get(&key));
                if self.rng.one_in(3) {
                    transaction.delete(KeyRange::Single(&key));
                } else {
                    let len = self.rng.pick(&[0, 10, 200]);
                    transaction.put(&key, &vec![b'x'; len], None);
                }
            }
            let revision = transaction.commit();
            let all = mvcc::EventFilter {
                keys: KeyRange::all(),
                kind: None,
                previous: mvcc::Previous::Unwanted,
            };
            let limits = EventLimits { events_max: 99, bytes_max: usize::MAX, changes_max: 99 };
            let known =
                self.history.last().map_or(Revision::FIRST, |last| last.version.mod_revision());
            for mvcc::Event { version, .. } in
                self.store.now().events(revision.max(known.next()), &all, &limits).unwrap().events
            {
                let previous = before[version.key()].clone();
                self.history.push(Written { version, previous });
            }
        }
    }

    fn evict(&mut self) {
        if let Some(segments) = &mut self.segments {
            segments.evict(&mut self.store);
        }
    }

    /// Answers any one of the loads.
    fn answer_load(&mut self) {
        self.loads.extend(self.hub.drain_loads());
        if !self.loads.is_empty() {
            let (load, versions) = self.loads.swap_remove(self.rng.0.usize(..self.loads.len()));
            let versions = Resident::load_all(versions).unwrap();
            self.with_hub(|hub, now| hub.on_loaded(load, &versions, now));
            self.meet("loaded");
        }
    }

    fn compact(&mut self) {
        let now = self.store.now().revision().0;
        let revision = Revision(now.saturating_sub(self.rng.below(20)).max(1));
        if self.store.compact(revision).is_ok() && self.rng.one_in(2) {
            while self.store.compact_step(16.try_into().unwrap()) == Compaction::Unfinished {}
        }
    }

    // === Actions of clients ===

    fn client(&mut self) -> Option<usize> {
        let len = self.clients.len() as u64;
        (len > 0).then(|| usize::try_from(self.rng.below(len)).unwrap())
    }

    fn come_and_go(&mut self) {
        if self.clients.len() < 4 {
            let key = self.hub.open(self.time, INTERVAL);
            self.clients.push(Client {
                key,
                received: VecDeque::new(),
                asked: VecDeque::new(),
                watches: BTreeMap::new(),
                ids: BTreeSet::new(),
            });
        } else if self.rng.one_in(4) {
            let at = self.client().unwrap();
            let client = self.clients.remove(at);
            self.hub.close(client.key);
        }
    }

    fn create(&mut self) {
        let Some(at) = self.client() else { return };
        let rng = &mut self.rng;
        let now = self.store.now().revision().0.cast_signed();
        let near = i64::try_from(rng.below(30)).unwrap();
        let request = WatchCreateRequest {
            key: rng.pick(&["", "a", "b", "c", "e", "g"]).into(),
            range_end: rng.pick(&["", "", "\0", "c", "e", "h"]).into(),
            start_revision: match rng.below(5) {
                0..2 => 0,
                2 => (now - near).max(1),
                3 => now + near,
                _ => rng.pick(&[-1, 1, now + 1, i64::MAX]),
            },
            progress_notify: rng.one_in(2),
            filters: rng.pick(&[&[][..], &[0], &[1], &[0, 1], &[9]]).to_vec(),
            prev_kv: rng.one_in(2),
            watch_id: rng.pick(&[0, 0, 0, 2, 5, -1]),
            fragment: rng.one_in(2),
        };
        let key: &[u8] = if request.key.is_empty() { b"\0" } else { &request.key };
        let end = &*request.range_end;
        let client = &mut self.clients[at];
        let outcome = if request.start_revision < 0 {
            Err("etcdserver: mvcc: required revision has been compacted".to_owned())
        } else if !end.is_empty() && end != b"\0" && end <= key {
            Err("mvcc: watcher range is empty".to_owned())
        } else if request.watch_id != 0 && client.ids.contains(&request.watch_id) {
            Err("mvcc: duplicate watch ID provided on the WatchStream".to_owned())
        } else {
            Ok(())
        };
        client.asked.push_back((request.clone(), outcome.clone()));
        let (stream, time) = (client.key, self.time);
        self.with_hub(|hub, now| hub.create(stream, &request, time, now));
        if outcome.is_ok() {
            let client = &mut self.clients[at];
            let ids = self.hub.streams[client.key].ids();
            client.ids.extend(ids);
        }
    }

    fn cancel(&mut self) {
        let Some(at) = self.client() else { return };
        let id = i64::try_from(self.rng.below(9)).unwrap();
        let client = &mut self.clients[at];
        client.ids.remove(&id);
        let stream = client.key;
        self.with_hub(|hub, now| hub.cancel(stream, id, now));
    }

    fn ask(&mut self) {
        let Some(at) = self.client() else { return };
        let stream = self.clients[at].key;
        self.with_hub(|hub, now| hub.progress(stream, now));
    }

    fn take(&mut self, at: usize) {
        let stream = self.clients[at].key;
        let mut received = std::mem::take(&mut self.clients[at].received);
        if received.is_empty() {
            self.with_hub(|hub, now| hub.take(stream, &mut received, now));
        }
        self.clients[at].received = received;
    }

    fn read_all(&mut self, at: usize) {
        while self.read(at) {}
    }

    /// Reads a message. Returns whether there was one.
    fn read(&mut self, at: usize) -> bool {
        let Some(outgoing) = self.clients[at].received.pop_front() else { return false };
        self.judge(at, &WatchResponse::decode(&*outgoing.into_bytes()).unwrap());
        true
    }

    // === Checks ===

    fn judge(&mut self, at: usize, response: &WatchResponse) {
        let revision = Revision(response.header.unwrap().revision.cast_unsigned());
        let now = self.store.now().revision();
        assert!(revision <= now, "the revision {revision} is in the future at {now}: {response:?}");
        if response.created {
            return self.judge_created(at, response);
        }
        if response.canceled {
            return self.judge_canceled(at, response);
        }
        if response.events.is_empty() {
            self.meet("progress");
            let client = &mut self.clients[at];
            let all = response.watch_id == -1;
            for (id, watch) in &mut client.watches {
                // If the client chose the ID -1 for a watch, a notice with this ID is ambiguous.
                let is_meant = *id == response.watch_id || (all && !client.ids.contains(&-1));
                if is_meant && !watch.is_canceled {
                    assert!(watch.request.start_revision.cast_unsigned() <= revision.0);
                    assert!(all || watch.request.progress_notify);
                    watch.pass(&self.history, revision);
                }
            }
            return;
        }
        let is_part = response.fragment;
        self.meet(if is_part { "fragment" } else { "events" });
        let compacted = self.store.now().compacted();
        let client = &mut self.clients[at];
        let watch = client.watches.get_mut(&response.watch_id).expect("the watch exists");
        assert!(!watch.is_canceled, "an event for a watch that has ended: {response:?}");
        assert!(!is_part || watch.request.fragment, "the client did not allow fragments");
        for event in &response.events {
            watch.receive(&self.history, event, compacted);
        }
        if !is_part {
            watch.pass(&self.history, revision);
        }
    }

    fn judge_created(&mut self, at: usize, response: &WatchResponse) {
        let client = &mut self.clients[at];
        let (request, outcome) = client.asked.pop_front().expect("there was a request");
        if let Err(reason) = outcome {
            assert_eq!((response.watch_id, response.canceled), (-1, true));
            assert_eq!(response.cancel_reason, reason);
            return self.meet("refused");
        }
        assert!(!response.canceled, "a valid request was refused: {response:?}");
        let revision = Revision(response.header.unwrap().revision.cast_unsigned());
        let start = match request.start_revision {
            0 => revision.next(),
            start => Revision(start.cast_unsigned()),
        };
        let next = self.history.partition_point(|written| written.version.mod_revision() < start);
        assert!(request.watch_id == 0 || request.watch_id == response.watch_id);
        let certain = Revision(0);
        let watch = Watch { request, next, certain, is_canceled: false };
        client.watches.insert(response.watch_id, watch);
    }

    fn judge_canceled(&mut self, at: usize, response: &WatchResponse) {
        assert_eq!(response.cancel_reason, "");
        let watches = &mut self.clients[at].watches;
        if response.compact_revision == 0 {
            watches.remove(&response.watch_id).expect("the watch exists");
            return;
        }
        let watch = watches.get_mut(&response.watch_id).expect("the watch exists");
        let compacted = Revision(response.compact_revision.cast_unsigned());
        assert!(watch.certain.next() < compacted, "the watch could have continued: {response:?}");
        assert_eq!(response.header.unwrap().revision, 0);
        watch.is_canceled = true;
        self.meet("compacted");
    }

    /// Lets all watchers catch up, and checks that they have received everything.
    fn settle(&mut self) {
        for _ in 0..100_000 {
            let work = self.with_hub(Hub::turn);
            self.answer_load();
            let mut is_quiet = self.hub.drain_ready().next().is_none() && self.loads.is_empty();
            for at in 0..self.clients.len() {
                is_quiet &= self.clients[at].received.is_empty();
                self.read_all(at);
                self.take(at);
                self.read_all(at);
            }
            // Taking frees memory, for which other streams may have waited.
            if work == Work::Done && is_quiet && !self.with_hub(|hub, now| hub.has_work(now)) {
                break;
            }
        }
        let now = self.store.now().revision();
        let counts = self.with_hub(|hub, now| hub.counts(now));
        assert_eq!(counts.streams, self.clients.len());
        assert_eq!((counts.slow_watchers, counts.events_pending), (0, 0));
        for client in &mut self.clients {
            assert!(client.asked.is_empty(), "a request was not answered");
            for watch in client.watches.values_mut().filter(|watch| !watch.is_canceled) {
                watch.pass(&self.history, now);
                if watch.request.start_revision.cast_unsigned() <= now.0 {
                    watch.certain = now;
                }
            }
        }
    }
}

impl Watch {
    /// Moves past a revision. Fails if a wanted change up to it is missing.
    fn pass(&mut self, history: &[Written], revision: Revision) {
        while let Some(written) = history.get(self.next)
            && written.version.mod_revision() <= revision
        {
            let is_missed = wants(&self.request, &written.version);
            assert!(!is_missed, "{:?} was missed by {:?}", written.version, self.request);
            self.next += 1;
        }
    }

    fn receive(&mut self, history: &[Written], event: &Event, compacted: Option<Revision>) {
        let rest = &history[self.next..];
        let found = rest.iter().position(|written| wants(&self.request, &written.version));
        let found = found.expect("an event was written") + self.next;
        let Written { version, previous } = &history[found];
        assert_eq!(event.kv.as_ref(), Some(&key_value(version)), "for {:?}", self.request);
        assert_eq!(event.r#type == 1, version.is_tombstone());
        match (&event.prev_kv, previous) {
            (Some(told), Some(previous)) => {
                assert!(self.request.prev_kv, "the previous version was not requested");
                assert_eq!(*told, key_value(previous));
            }
            (Some(told), None) => {
                panic!("{told:?} was sent as the previous version of {version:?}")
            }
            (None, None) => {}
            (None, Some(previous)) => {
                let is_compacted = compacted >= Some(version.mod_revision());
                let is_new = version.create_revision() == version.mod_revision();
                let may_lack = !self.request.prev_kv || is_compacted || is_new;
                assert!(may_lack, "the previous version {previous:?} of {version:?} is missing");
            }
        }
        self.next = found + 1;
    }
}

/// Runs random steps from a seed, and counts the situations that occurred in `met`.
fn run(seed: u64, steps: u64, met: &mut BTreeMap<&'static str, usize>) {
    let mut world = World::new(seed);
    for step in 0..steps {
        world.step();
        if step % 500 == 499 {
            world.settle();
        }
    }
    world.settle();
    for (what, times) in world.met {
        *met.entry(what).or_default() += times;
    }
}

#[test]
fn every_watcher_is_told_what_a_filter_over_the_history_tells() {
    let number = |name: &str| std::env::var(name).ok().map(|text| text.parse::<u64>().unwrap());
    let mut met: BTreeMap<&str, usize> = BTreeMap::new();
    let first = number("WATCH_SEED").unwrap_or(0);
    for seed in seeds::range(first..first + number("WATCH_SEEDS").unwrap_or(60)) {
        let outcome = std::panic::catch_unwind(|| {
            let mut met = BTreeMap::new();
            run(seed, 2_000, &mut met);
            met
        });
        let met_now =
            outcome.unwrap_or_else(|_| panic!("run this case again with WATCH_SEED={seed}"));
        for (what, times) in met_now {
            *met.entry(what).or_default() += times;
        }
    }
    println!("{met:?}");
    let situations = ["events", "fragment", "progress", "refused", "compacted", "loaded"];
    for what in situations.into_iter().chain(["groups", "waiting", "blocked"]) {
        assert!(met.contains_key(what), "the situation {what} never occurred");
    }
}
