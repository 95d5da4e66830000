//! Applies random commands to two state machines and to the model, and compares all results.
//!
//! A failure prints its seed, and `one_run(seed)` repeats it. The environment variable
//! `STORE_OPERATIONS` sets the total number of operations.

use std::num::NonZeroUsize;
use std::panic::{AssertUnwindSafe, catch_unwind};

use fastrand::Rng;
use mvcc::{Progress, RecentViews, View};
use store::{Command, Lease, Response, Snapshot, SnapshotLoader, StateMachine, range, read_txn};

use crate::draw::Draw;
use crate::model::Model;
use crate::outcome::{of_range, of_txn, outcome};

/// Number of operations per run.
const RUN_LEN: u64 = 1_000;
const OPERATIONS_DEFAULT: u64 = 60_000;

struct Run {
    rng: Rng,
    state_machine: StateMachine,
    /// The same state machine, but compacted at other times and sometimes loaded from a snapshot.
    twin: StateMachine,
    model: Model,
    recent: RecentViews,
    /// Earlier views and snapshots, each with the model at that time.
    kept: Vec<(View, Snapshot, Model)>,
}

pub(crate) fn load(snapshot: Snapshot) -> StateMachine {
    let mut loader = SnapshotLoader::new();
    for chunk in snapshot.chunks().map(Result::unwrap) {
        loader.push(&chunk).unwrap();
    }
    loader.finish().unwrap()
}

fn one_run(seed: u64) {
    let state_machine = StateMachine::new();
    let recent = RecentViews::default();
    let mut run = Run {
        rng: Rng::with_seed(seed),
        state_machine,
        twin: StateMachine::new(),
        model: Model::new(),
        recent,
        kept: Vec::new(),
    };
    for _ in 0..RUN_LEN {
        run.operation();
    }
    while run.twin.compact_step(NonZeroUsize::new(100).unwrap()) == Progress::Unfinished {}
    let [ours, theirs] = [&run.state_machine, &run.twin].map(|state_machine| {
        state_machine.snapshot().chunks().map(Result::unwrap).collect::<Vec<_>>()
    });
    assert_eq!(ours, theirs, "the two state machines give different snapshots");
    for (view, snapshot, model) in std::mem::take(&mut run.kept) {
        run.model = model;
        run.compare_reads(&view, None);
        run.state_machine = load(snapshot);
        run.compare_all();
    }
}

impl Run {
    fn draw(&mut self) -> Draw<'_> {
        Draw { rng: &mut self.rng, revision: self.model.revision }
    }

    fn operation(&mut self) {
        match self.rng.u64(..20) {
            0 => self.membership(),
            1 => self.compact_some(),
            2 if self.rng.u64(..10) == 0 => self.twin = load(self.twin.snapshot()),
            3 if self.rng.u64(..20) == 0 => self.kept.push((
                self.state_machine.view(),
                self.state_machine.snapshot(),
                self.model.clone(),
            )),
            4..8 => {
                let view = self.state_machine.view();
                let recent = self.recent.clone();
                self.compare_reads(&view, Some(&recent));
            }
            8 => {
                self.compare_all();
                self.compare_state_machines();
            }
            _ => self.command(),
        }
    }

    fn command(&mut self) {
        let command = self.draw().command();
        let id = self.draw().id();
        let encoded = command.encode(id);
        let revision_before = self.model.revision;
        let wanted = self.model.apply(&command);
        let applied = if let Command::Put(put) = &command
            && self.rng.bool()
        {
            self.state_machine.apply_put(put)
        } else {
            self.state_machine.apply(&command)
        };
        assert_eq!(outcome(&applied), wanted, "{command:?}");
        let (back, twin) = self.twin.apply_encoded(&encoded).unwrap();
        assert_eq!((back, &twin), (id, &applied), "{command:?}");
        self.recent.push(self.state_machine.view_now());
        self.recent.trim(mvcc::Revision(0), 20);
        if let Ok(Response::Txn(txn)) = &applied.result {
            assert_eq!(txn.has_changed(), revision_before < wanted.0, "{command:?}");
        }
    }

    fn membership(&mut self) {
        let context = self.draw().membership();
        let is_possible = self.state_machine.check_membership(&context);
        assert_eq!(is_possible, self.twin.check_membership(&context));
        for state_machine in [&mut self.state_machine, &mut self.twin] {
            state_machine.apply_membership(&context);
        }
        self.model.follow(&context);
    }

    fn compact_some(&mut self) {
        let steps = NonZeroUsize::new(1 + self.rng.usize(..20)).unwrap();
        let state_machine =
            if self.rng.u64(..3) == 0 { &mut self.state_machine } else { &mut self.twin };
        let was_compacting = state_machine.is_compacting();
        let progress = state_machine.compact_step(steps);
        assert_eq!(state_machine.is_compacting(), progress == Progress::Unfinished);
        assert!(was_compacting || progress == Progress::Finished);
    }

    fn compare_reads(&mut self, view: &View, recent: Option<&RecentViews>) {
        let request = self.draw().range();
        let answer = range(view, recent, &request);
        let ours = answer.as_ref().map(of_range).map_err(|rejection| *rejection);
        assert_eq!(ours, self.model.range(&request), "{request:?}");
        let txn = self.draw().read_txn(2);
        let ours = read_txn(view, &txn).as_ref().map(of_txn).map_err(|rejection| *rejection);
        assert_eq!(ours, self.model.read_txn(&txn), "{txn:?}");
    }

    /// Compares everything except the keys.
    fn compare_all(&mut self) {
        let changes = self.state_machine.take_lease_changes();
        if !changes.is_empty() {
            assert_eq!(changes, self.model.lease_changes);
        }
        self.twin.take_lease_changes();
        self.model.lease_changes.clear();
        let leases = self.state_machine.leases().iter();
        let ours: Vec<_> =
            leases.map(|lease| (lease.id, (lease.ttl, lease.remaining.unwrap_or(0)))).collect();
        assert_eq!(ours, self.model.leases.clone().into_iter().collect::<Vec<_>>());
        for (id, (ttl, remaining)) in &self.model.leases {
            let keys: Vec<Vec<u8>> =
                self.state_machine.lease_keys(*id).iter().map(<[u8]>::to_vec).collect();
            assert_eq!(keys, self.model.lease_keys(*id), "lease {id}");
            let Lease { id: found, .. } = self.state_machine.lease(*id).unwrap();
            let left = self.state_machine.lease(*id).unwrap().seconds_left();
            assert_eq!((found, left), (*id, if *remaining == 0 { *ttl } else { *remaining }));
        }
        assert_eq!(**self.state_machine.members(), self.model.members);
        assert_eq!(**self.state_machine.removed(), self.model.removed);
        assert_eq!(**self.state_machine.alarms(), self.model.alarms);
        assert_eq!(
            self.state_machine.cluster_version().map(|text| &**text),
            self.model.version.as_deref()
        );
        assert_eq!(
            self.state_machine.downgrade().map(|text| &**text),
            self.model.downgrade.as_deref()
        );
        let compacted = self.state_machine.view_now().compacted();
        let compacted = compacted.map_or(-1, |revision| i64::try_from(revision.0).unwrap());
        assert_eq!(compacted, self.model.compacted);
    }

    fn compare_state_machines(&self) {
        assert_eq!(self.state_machine.digest(), self.twin.digest());
        assert_eq!(self.state_machine.live_bytes(), self.twin.live_bytes());
    }
}

#[test]
fn state_machine_answers_as_the_model_does() {
    let operations = std::env::var("STORE_OPERATIONS").ok().map(|text| text.parse().unwrap());
    let runs = operations.unwrap_or(OPERATIONS_DEFAULT).div_ceil(RUN_LEN);
    for seed in seeds::range(0..runs) {
        if catch_unwind(AssertUnwindSafe(|| one_run(seed))).is_err() {
            panic!("seed {seed} fails: one_run({seed}) repeats it");
        }
    }
}
