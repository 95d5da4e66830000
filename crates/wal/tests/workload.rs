//! Random operations, and the model of what the log must contain.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use disk::{Disk, SimDisk};
use fastrand::Rng;
use raft::{
    Entry, EntryId, HardState, Index, MemberId, Membership, MembershipChange, Payload,
    SnapshotMeta, Term,
};
use wal::{Batch, Options, Recovered, Start, Wal, WalError};

pub(crate) const DIR: &str = "data/wal";
pub(crate) const SEGMENT_BYTES: u64 = 16 << 10;
pub(crate) const ID: u64 = 0x1122_3344_5566_7788;

/// Returns a disk on which a log can be created.
pub(crate) fn disk(seed: u64) -> SimDisk {
    let disk = SimDisk::new(seed);
    disk.create_dir(Path::new("data")).unwrap();
    disk.sync_dir(Path::new(".")).unwrap();
    disk
}

pub(crate) fn options() -> Options {
    Options { dir: PathBuf::from(DIR), segment_bytes: SEGMENT_BYTES, new_id: ID }
}

pub(crate) fn open(disk: &SimDisk) -> Result<(Wal, Recovered), WalError> {
    Wal::open(Arc::new(disk.clone()), options())
}

/// A batch that owns its data.
#[derive(Clone, Debug)]
#[expect(clippy::large_enum_variant, reason = "there is one at a time")]
pub(crate) enum Op {
    Write {
        installed: Option<SnapshotMeta>,
        entries: Vec<Entry>,
        hard_state: Option<HardState>,
        mark: Option<SnapshotMeta>,
    },
    Release(Index),
}

/// The contents of a log: the model against which the log is tested.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub(crate) struct Model {
    pub(crate) hard_state: HardState,
    pub(crate) mark: Option<SnapshotMeta>,
    pub(crate) base: EntryId,
    pub(crate) entries: Vec<Entry>,
}

impl Model {
    pub(crate) fn of(recovered: &Recovered) -> Model {
        Model {
            hard_state: recovered.hard_state,
            mark: recovered.mark.clone(),
            base: recovered.base,
            entries: recovered.entries.clone(),
        }
    }

    pub(crate) fn last(&self) -> EntryId {
        self.entries.last().map_or(self.base, Entry::id)
    }

    pub(crate) fn apply(&mut self, op: &Op) {
        match op {
            Op::Write { installed, entries, hard_state, mark } => {
                if let Some(meta) = installed {
                    self.base = meta.id;
                    self.entries.clear();
                    self.mark = Some(meta.clone());
                }
                if let Some(first) = entries.first() {
                    self.entries.retain(|entry| entry.index < first.index);
                    self.entries.extend(entries.iter().cloned());
                }
                self.hard_state = hard_state.unwrap_or(self.hard_state);
                self.mark = mark.clone().or(self.mark.take());
            }
            Op::Release(before) => {
                let base = self.entries.iter().find(|entry| entry.index.next() == *before);
                self.base = base.map_or(self.base, Entry::id);
                self.entries.retain(|entry| *before <= entry.index);
            }
        }
    }

    /// Returns a random operation that may come next.
    pub(crate) fn draw(&self, rng: &mut Rng) -> Op {
        let mut op = (None, Vec::new(), None, None);
        let term = self.hard_state.term;
        match rng.u64(..20) {
            0..12 => op.1 = self.draw_entries(rng, self.last().index.next(), term.max(Term(1))),
            12..14 if !self.entries.is_empty() => {
                // Entries that a snapshot includes are committed, and are never overwritten.
                let marked = self.mark.as_ref().map_or(Index::ZERO, |mark| mark.id.index);
                let free = self.last().index.0 - marked.max(self.base.index).0;
                let overwritten = rng.u64(..free + 1);
                let from = Index(self.last().index.0 + 1 - overwritten);
                op.1 = self.draw_entries(rng, from, Term(term.0 + 1));
                op.2 = Some(self.draw_hard_state(rng, Term(term.0 + 1)));
            }
            14..16 => {
                let term = Term(term.0 + rng.u64(..2));
                op.2 = Some(self.draw_hard_state(rng, term));
            }
            16..18 if !self.entries.is_empty() => {
                let at = rng.u64(..self.entries.len() as u64);
                let id = self.entries[usize::try_from(at).unwrap()].id();
                if self.mark.as_ref().is_some_and(|mark| id.index < mark.id.index) {
                    return self.draw(rng);
                }
                op.3 = Some(SnapshotMeta { id, membership: membership(rng) });
            }
            18 => {
                if let Some(mark) = self.mark.as_ref().filter(|mark| self.base != mark.id) {
                    let span = (mark.id.index.0 + 1).saturating_sub(self.base.index.0).max(1);
                    let before = mark.id.index.0 + 1 - rng.u64(..span);
                    return Op::Release(Index(before));
                }
                op.2 = Some(self.draw_hard_state(rng, term));
            }
            19 if rng.u64(..4) == 0 => {
                let index = Index(self.last().index.0 + rng.u64(..5) + 1);
                let id = EntryId::new(index, Term(self.last().term.0.max(term.0).max(1)));
                op.0 = Some(SnapshotMeta { id, membership: membership(rng) });
                op.2 = Some(HardState { term: id.term, vote: None, commit: index });
            }
            _ => op.2 = Some(self.draw_hard_state(rng, term)),
        }
        let (installed, entries, hard_state, mark) = op;
        Op::Write { installed, entries, hard_state, mark }
    }

    fn draw_entries(&self, rng: &mut Rng, from: Index, term: Term) -> Vec<Entry> {
        let term = term.max(self.last().term);
        let entry = |index: u64, rng: &mut Rng| Entry {
            index: Index(index),
            term,
            payload: match rng.u64(..8) {
                0 => Payload::Noop,
                1 => Payload::Membership(MembershipChange {
                    membership: membership(rng),
                    context: bytes(7, rng.u64(..20)),
                }),
                _ => {
                    let len = rng.u64(..3) * rng.u64(..400);
                    Payload::Command(bytes(rng.u64(..256), len))
                }
            },
        };
        (0..=rng.u64(..5)).map(|place| entry(from.0 + place, rng)).collect()
    }

    fn draw_hard_state(&self, rng: &mut Rng, term: Term) -> HardState {
        let term = term.max(self.hard_state.term);
        let vote = (rng.u64(..2) == 0).then(|| MemberId(1 + rng.u64(..3)));
        HardState { term, vote, commit: self.last().index }
    }
}

fn bytes(byte: u64, len: u64) -> Bytes {
    Bytes::from(vec![u8::try_from(byte).unwrap(); usize::try_from(len).unwrap()])
}

fn membership(rng: &mut Rng) -> Membership {
    Membership::of_voters((1..=1 + rng.u64(..5)).map(MemberId))
}

/// A log under test, with all states that it may be in after a crash.
#[derive(Clone)]
pub(crate) struct Run {
    /// The acknowledged state.
    pub(crate) acked: Model,
    /// The states that the log may have instead, one for each batch that is being written, in
    /// order.
    pub(crate) under_way: Vec<Model>,
}

impl Run {
    pub(crate) fn of(acked: Model) -> Run {
        Run { acked, under_way: Vec::new() }
    }

    pub(crate) fn newest(&self) -> &Model {
        self.under_way.last().unwrap_or(&self.acked)
    }

    /// Applies one operation to the log.
    pub(crate) fn queue(&mut self, wal: &mut Wal, op: &Op) -> Result<(), WalError> {
        let mut next = self.newest().clone();
        next.apply(op);
        match op {
            Op::Write { installed, entries, hard_state, mark } => {
                wal.append(&Batch {
                    installed: installed.as_ref(),
                    entries,
                    hard_state: *hard_state,
                    mark: mark.as_ref(),
                })?;
            }
            Op::Release(before) => drop(wal.release(*before)?),
        }
        self.under_way.push(next);
        Ok(())
    }

    /// Commits the log and the model.
    pub(crate) fn commit(&mut self, wal: &mut Wal) -> Result<(), WalError> {
        let committed = wal.commit()?;
        self.acked = self.newest().clone();
        self.under_way.clear();
        assert_eq!(committed.last, self.acked.last());
        assert_eq!(committed.hard_state, self.acked.hard_state);
        Ok(())
    }

    /// Begins to write `op`, and applies `next` while the disk is busy.
    pub(crate) fn overlap(&mut self, wal: &mut Wal, op: &Op, next: &Op) -> Result<(), WalError> {
        self.commit(wal)?;
        self.queue(wal, op)?;
        // Releasing nothing is not a batch.
        let write = wal.begin_write()?;
        let mut after = self.clone();
        after.queue(wal, next)?;
        // From here on, the disk may have either operation or both.
        self.under_way.clone_from(&after.under_way);
        let Some(write) = write else { return Ok(()) };
        let written = write.run();
        let has_batches = written.has_batches();
        let committed = wal.end_write(written)?;
        if has_batches {
            self.acked = self.under_way.remove(0);
        }
        assert_eq!(committed.last, self.acked.last());
        assert_eq!(committed.hard_state, self.acked.hard_state);
        Ok(())
    }

    /// Checks the contents after a crash: everything that was acknowledged, and a prefix of the
    /// other batches, each of them complete.
    pub(crate) fn check(&self, recovered: &Recovered, what: &str) {
        let found = Model::of(recovered);
        let allowed = found == self.acked || self.under_way.contains(&found);
        assert!(
            allowed,
            "{what}: found {found:?}\nacknowledged {:?}\nunder way {:?}",
            self.acked, self.under_way
        );
    }
}

/// Writes a log with several segments, released and reused ones, and every kind of record. Does not
/// close it.
pub(crate) fn corpus(seed: u64, ops: u64) -> (SimDisk, Run) {
    let disk = disk(seed);
    let (mut wal, recovered) = open(&disk).unwrap();
    assert_eq!(recovered.start, Start::Created);
    let mut run = Run::of(Model::of(&recovered));
    let mut rng = Rng::with_seed(seed);
    for place in 0..ops {
        let op = run.newest().draw(&mut rng);
        run.queue(&mut wal, &op).unwrap();
        if place + 1 == ops || rng.u64(..3) == 0 {
            run.commit(&mut wal).unwrap();
        }
    }
    drop(wal);
    disk.crash(disk::Survivors::None);
    (disk, run)
}

/// Returns by which factor the tests run longer, from `HOLDFAST_WAL_EFFORT`; one if it is not set.
pub(crate) fn effort() -> u64 {
    std::env::var("HOLDFAST_WAL_EFFORT").map_or(1, |effort| {
        effort.parse().expect("HOLDFAST_WAL_EFFORT must be a number, at least 1")
    })
}
