//! The log on the disk, and the effects that wait for it to be durable.

use std::collections::VecDeque;
use std::path::Path;

use disk::{Cause, Disk};
use raft::{Durable, Entry, Index, Message, Persist, SnapshotMeta};
use wal::{Batch, BatchNumber, Preparation, Spare, UnitWrite, Wal, Written};

use crate::fault::Fault;
use crate::status::Shortage;

/// The name of the log's directory within the member's.
pub(crate) const WAL: &str = "wal";

/// The log, with the effects that wait for it to be durable.
///
/// Invariant: `waiting` is in the order of the batches.
#[derive(Debug)]
pub(crate) struct Journal {
    wal: Wal,
    waiting: VecDeque<Waiting>,
    /// The last queued batch that needs a sync. Batches after it only trim the log, and can wait
    /// for the next write.
    urgent: BatchNumber,
    /// The maximum size of a batch of entries, in bytes.
    batch_bytes_max: usize,
    space: Space,
    /// The resource that was missing at the last write; `None` if the write succeeded.
    shortage: Option<Shortage>,
}

/// An effect that becomes due when a batch is durable.
#[derive(Debug)]
struct Waiting {
    batch: BatchNumber,
    due: Due,
}

#[derive(Debug)]
enum Due {
    /// The acknowledgement for the core, and the messages that must be sent after it.
    Persisted { ack: Durable, messages: Vec<Message> },
    /// Other messages that must be sent after the batch.
    Messages(Vec<Message>),
    /// A snapshot that the log names with this batch.
    Marked(SnapshotMeta),
}

/// Whether the disk had space, or the other resource that was missing, at the last write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Space {
    Free,
    /// There was none. The next attempt is allowed after a tick.
    Full,
    /// There was none, but a tick has passed since.
    MaybeFree,
}

/// The effects that have become due by a sync.
#[derive(Debug, Default)]
pub(crate) struct Synced {
    /// The last acknowledgement for the core, which includes all before it.
    pub(crate) ack: Option<Durable>,
    /// The messages that may be sent now.
    pub(crate) messages: Vec<Message>,
    /// The newest snapshot that the durable log names.
    pub(crate) marked: Option<SnapshotMeta>,
}

impl Journal {
    pub(crate) fn new(wal: Wal, segment_bytes: u64) -> Journal {
        // A sector holds 488 bytes, and 16 sectors are reserved for header, initial state and
        // footer.
        let sectors = usize::try_from(segment_bytes / 512).unwrap_or(usize::MAX);
        let segment = sectors.saturating_sub(16).saturating_mul(488);
        Journal {
            wal,
            waiting: VecDeque::new(),
            urgent: BatchNumber(0),
            batch_bytes_max: segment.min(8 << 20),
            space: Space::Free,
            shortage: None,
        }
    }

    /// Queues the data that the core wants to persist, and the messages that must be sent after it.
    pub(crate) fn write(&mut self, persist: &Persist, messages: Vec<Message>) -> Result<(), Fault> {
        let mut rest = &persist.entries[..];
        let mut installed = persist.snapshot.as_ref().map(|snapshot| &snapshot.meta);
        // A long write is split into several batches, each of which is atomic. The hard state is in
        // the last one, so that its commit index never points beyond the log.
        loop {
            let (entries, behind) = rest.split_at(self.fitting(rest));
            let hard_state = if behind.is_empty() { persist.hard_state } else { None };
            if installed.is_some() || !entries.is_empty() || hard_state.is_some() {
                let batch = Batch { installed: installed.take(), entries, hard_state, mark: None };
                self.urgent = self.wal.append(&batch)?;
            }
            if behind.is_empty() {
                break;
            }
            rest = behind;
        }
        self.wait(Due::Persisted { ack: persist.ack, messages });
        if let Some(snapshot) = &persist.snapshot {
            self.wait(Due::Marked(snapshot.meta.clone()));
        }
        Ok(())
    }

    /// Returns how many of the entries fit into one batch: at least one, unless there are none.
    fn fitting(&self, entries: &[Entry]) -> usize {
        let mut bytes = 0;
        let fitting = entries.iter().take_while(|entry| {
            bytes += entry.size() + 16;
            bytes <= self.batch_bytes_max
        });
        fitting.count().max(1).min(entries.len())
    }

    /// Holds messages back until everything that is queued is durable. Returns them if nothing is
    /// queued.
    pub(crate) fn send_after_sync(&mut self, messages: Vec<Message>) -> Vec<Message> {
        if messages.is_empty() || self.waiting.is_empty() {
            return messages;
        }
        self.wait(Due::Messages(messages));
        Vec::new()
    }

    /// Queues the record by which the log names a durable snapshot.
    pub(crate) fn mark(&mut self, meta: SnapshotMeta) -> Result<(), Fault> {
        self.urgent = self.wal.append(&Batch { mark: Some(&meta), ..Batch::default() })?;
        self.wait(Due::Marked(meta));
        Ok(())
    }

    /// Drops the log up to and including an entry. The record of this waits for the next sync.
    pub(crate) fn trim(&mut self, through: Index) -> Result<(), Fault> {
        self.wal.release(through.next())?;
        Ok(())
    }

    /// Drops the log up to and including an entry, and requests a sync, because the space is
    /// needed.
    pub(crate) fn trim_now(&mut self, through: Index) -> Result<(), Fault> {
        if let Some(batch) = self.wal.release(through.next())? {
            self.urgent = batch;
            self.wait(Due::Messages(Vec::new()));
        }
        Ok(())
    }

    fn wait(&mut self, due: Due) {
        let batch = self.urgent;
        let last = self.waiting.back().map_or(BatchNumber(0), |waiting| waiting.batch);
        assert!(last <= batch, "batch {} is queued behind batch {}", batch.0, last.0);
        self.waiting.push_back(Waiting { batch, due });
    }

    /// Returns whether data waits for a sync that may be tried now.
    pub(crate) fn needs_sync(&self) -> bool {
        !self.waiting.is_empty() && self.space != Space::Full && !self.wal.is_writing()
    }

    /// Returns whether a write is in progress.
    pub(crate) fn is_writing(&self) -> bool {
        self.wal.is_writing()
    }

    /// Returns whether the log waits for space or another resource.
    pub(crate) fn is_full(&self) -> bool {
        self.space != Space::Free
    }

    /// Returns the missing resource if the log waits for one.
    pub(crate) fn shortage(&self) -> Option<&Shortage> {
        self.shortage.as_ref()
    }

    /// Returns whether the next segment is prepared.
    pub(crate) fn has_spare(&self) -> bool {
        self.wal.has_spare()
    }

    /// Deletes the old segments that are kept for reuse, to free their space.
    pub(crate) fn give_back(&self) -> Result<(), Fault> {
        Ok(self.wal.give_back()?)
    }

    /// Allows another attempt to write if the disk was full.
    pub(crate) fn on_tick(&mut self) {
        if self.space == Space::Full {
            self.space = Space::MaybeFree;
        }
    }

    /// Begins to write everything that is queued; `None` if nothing is queued, or the disk is full.
    pub(crate) fn begin_write(&mut self) -> Result<Option<UnitWrite>, Fault> {
        if self.space == Space::Full {
            return Ok(None);
        }
        let write = self.wal.begin_write()?;
        if write.is_none() {
            self.on_space();
        }
        Ok(write)
    }

    /// Handles the end of a write. If there was no space for it, it is repeated later.
    pub(crate) fn end_write(&mut self, written: Written) -> Result<Synced, Fault> {
        let has_batches = written.has_batches();
        match self.wal.end_write(written) {
            Ok(_) if has_batches => self.on_space(),
            Ok(_) => {}
            Err(error) => self.wait_for_space(error.into())?,
        }
        Ok(self.take_synced())
    }

    fn on_space(&mut self) {
        self.space = Space::Free;
        self.shortage = None;
    }

    /// Schedules another attempt after a temporary fault; returns any other fault.
    fn wait_for_space(&mut self, fault: Fault) -> Result<(), Fault> {
        if !fault.is_temporary() {
            return Err(fault);
        }
        self.space = Space::Full;
        self.shortage = Some(Shortage::of(&fault));
        Ok(())
    }

    /// Takes the effects whose batches are durable now.
    pub(crate) fn take_synced(&mut self) -> Synced {
        let committed = self.wal.committed();
        let mut synced = Synced::default();
        while let Some(waiting) = self.waiting.pop_front_if(|first| first.batch <= committed.batch)
        {
            match waiting.due {
                Due::Persisted { ack, mut messages } => {
                    synced.ack = Some(ack);
                    synced.messages.append(&mut messages);
                }
                Due::Messages(mut messages) => synced.messages.append(&mut messages),
                Due::Marked(meta) => synced.marked = Some(meta),
            }
        }
        synced
    }

    /// Returns the job that prepares the next segment, if there is none yet.
    pub(crate) fn prepare_next(&mut self) -> Option<Preparation> {
        self.wal.prepare_next()
    }

    /// Takes over a prepared segment.
    pub(crate) fn adopt(&mut self, spare: Spare) {
        self.wal.adopt(spare);
    }

    /// Returns the size of the queued data in bytes.
    pub(crate) fn queued_bytes(&self) -> usize {
        self.wal.queued_bytes()
    }

    /// See [`wal::Wal::take_padding_bytes`].
    pub(crate) fn take_padding_bytes(&mut self) -> u64 {
        self.wal.take_padding_bytes()
    }

    /// Returns the index of the last durable entry.
    pub(crate) fn durable(&self) -> Index {
        self.wal.committed().last.index
    }

    /// Returns the commit index that a restart would find.
    pub(crate) fn commit(&self) -> Index {
        self.wal.committed().hard_state.commit
    }

    /// Makes everything durable, and marks the log as closed. Without space the mark is missing,
    /// and the next start treats the log as after a power failure.
    pub(crate) fn close(self) -> Result<(), Fault> {
        match self.wal.close() {
            Err(error) if !error.is_temporary() => Err(error.into()),
            Ok(_) | Err(_) => Ok(()),
        }
    }
}

/// Returns whether the directory of a member has files of a log.
///
/// # Errors
///
/// If the log's directory exists, and cannot be read.
pub fn has_log(disk: &dyn Disk, dir: &Path) -> Result<bool, Fault> {
    match disk.list(&dir.join(WAL)) {
        Ok(names) => Ok(names.iter().any(|name| name.ends_with(".wal"))),
        Err(error) if matches!(error.cause(), Cause::NotFound) => Ok(false),
        Err(error) => Err(error.into()),
    }
}
