//! The open log: takes batches, and makes them durable.

mod opening;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use disk::{DirLock, Disk, OpenMode, SECTOR_BYTES};
use raft::Index;

use self::opening::{begin_behind, take_spare, usable_spares};
use crate::active::{Active, footer, seal};
use crate::batch::{Batch, BatchNumber, Committed, Options, Queue};
use crate::error::WalError;
use crate::outline::{Outline, Step};
use crate::padding::{block_sectors, padding};
use crate::record::{self, Ending};
use crate::recovery::{Recovered, Replay, replay};
use crate::rotation::Rotation;
use crate::sector::{self, Position, Salt, UNIT_SECTORS_MAX, offset_of, sectors_for};
use crate::segment::{BEGINNING_SECTORS_MAX, RESERVED_SECTORS};
use crate::spare::{Preparation, Released, Spare};
use crate::unit::{Outcome, Unit, UnitWrite, Work, Written};

/// The largest buffer that is kept between two writes, in bytes.
const BUFFER_BYTES_MAX: usize = 4 << 20;

/// The log, open for writing. A lock keeps other processes out.
///
/// Invariant: `durable` describes the log on the disk, and `queued` the log after everything that
/// is being written or queued.
/// Invariant: nothing is written after an error that was not temporary.
#[derive(Debug)]
pub struct Wal {
    disk: Arc<dyn Disk>,
    options: Options,
    lock: Arc<DirLock>,
    id: u64,
    active: Active,
    /// The earlier segments, the oldest first, with the highest index of an entry in each.
    sealed: Vec<(PathBuf, Index)>,
    released: Arc<Released>,
    spares: Vec<Spare>,
    next_spare: u64,
    durable: Outline,
    queued: Outline,
    queue: Queue,
    under_way: Option<UnderWay>,
    /// The size of the filling that was written since it was last taken, in bytes.
    padding_bytes: u64,
    /// The memory of the last unit, for the next one. New memory would cost page faults.
    buffer: Vec<u8>,
    committed: BatchNumber,
    health: Health,
}

/// The unit that is being written. Its batches are no longer in the queue.
#[derive(Debug)]
struct UnderWay {
    /// The batches, without their payload.
    batches: Queue,
    /// The position in the segment.
    at: Position,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Health {
    Sound,
    /// The last rotation has found that the segment was deleted.
    Deleted,
    Poisoned,
}

impl Wal {
    /// Opens the log, or creates it, and returns its contents.
    ///
    /// The last unit is written again, usually into a new segment, before this returns: it could be
    /// read, but that does not prove that it is on the disk.
    pub fn open(disk: Arc<dyn Disk>, options: Options) -> Result<(Wal, Recovered), WalError> {
        Wal::open_after(disk, options, Ok)
    }

    /// Like [`Wal::open`], but passes the contents to `load` before it changes any file.
    ///
    /// # Errors
    ///
    /// Those of [`Wal::open`], and those of `load`.
    pub fn open_after<T, E: From<WalError>>(
        disk: Arc<dyn Disk>,
        options: Options,
        load: impl FnOnce(Recovered) -> Result<T, E>,
    ) -> Result<(Wal, T), E> {
        let (lock, names, mut replayed) = Wal::read(&*disk, &options)?;
        let Outline { hard_state, mark, base, .. } = replayed.outline.clone();
        let (entries, start) = (std::mem::take(&mut replayed.entries), replayed.start);
        let loaded = load(Recovered { hard_state, mark, base, entries, start })?;
        let (mut spares, next_spare) = usable_spares(&disk, &options, &names, replayed.start)?;
        let active = if replayed.has_room_to_use() {
            Active::resume(&*disk, &options.dir, &replayed)?
        } else {
            match take_spare(&disk, &options, &replayed, &mut spares, next_spare) {
                Ok(spare) => begin_behind(&*disk, &options, spare, &replayed)?,
                Err(error) if error.is_full() && !replayed.segments.is_empty() => {
                    Active::resume(&*disk, &options.dir, &replayed)?
                }
                Err(error) => return Err(error.into()),
            }
        };
        let wal = Wal::continued(disk, options, lock, &replayed, active, spares, next_spare + 1);
        Ok((wal, loaded))
    }

    /// Locks the directory and reads the log. Also returns the names of all files.
    fn read(
        disk: &dyn Disk,
        options: &Options,
    ) -> Result<(DirLock, Vec<String>, Replay), WalError> {
        disk.create_dir(&options.dir)?;
        disk.sync_dir(parent_of(&options.dir))?;
        let lock = disk.lock(&options.dir)?;
        let names = disk.list(&options.dir)?;
        let replayed = match replay(disk, &options.dir, &names, OpenMode::Write)? {
            Some(replayed) => replayed,
            None => Replay::of_nothing(options.new_id),
        };
        Ok((lock, names, replayed))
    }

    /// Returns the log that continues what was read, in the segment `active`.
    fn continued(
        disk: Arc<dyn Disk>,
        options: Options,
        lock: DirLock,
        replayed: &Replay,
        active: Active,
        spares: Vec<Spare>,
        next_spare: u64,
    ) -> Wal {
        let sealed = replayed.segments.iter().filter(|read| read.path != active.path);
        let sealed = sealed.map(|read| (read.path.clone(), read.contents.indexes.1)).collect();
        let mut wal = Wal {
            disk,
            options,
            lock: Arc::new(lock),
            id: replayed.id,
            active,
            sealed,
            released: Arc::default(),
            spares,
            next_spare,
            durable: replayed.outline.clone(),
            queued: replayed.outline.clone(),
            queue: Queue::default(),
            under_way: None,
            padding_bytes: 0,
            buffer: Vec::new(),
            committed: BatchNumber(0),
            health: Health::Sound,
        };
        wal.release_segments();
        wal
    }

    /// Queues a batch. The next [`Wal::commit`] makes it durable, completely or not at all.
    ///
    /// # Errors
    ///
    /// [`WalError::BatchTooLarge`], and nothing is queued.
    ///
    /// # Panics
    ///
    /// If the entries do not continue the log.
    pub fn append(&mut self, batch: &Batch<'_>) -> Result<BatchNumber, WalError> {
        self.check_health()?;
        let (payload_len, steps_len) = (self.queue.payload.len(), self.queue.steps.len());
        self.queue.put(batch);
        assert!(steps_len < self.queue.steps.len(), "the batch is empty");
        let beginning = batch.installed.or(batch.mark).map_or(0, |mark| {
            let mut out = Vec::new();
            Outline::of_mark(mark).put_beginning(&mut out);
            // Leaves room for a vote, which may be added later.
            sectors_for(out.len() + 8)
        });
        let sectors = sectors_for(self.queue.payload.len() - payload_len);
        if sectors > UNIT_SECTORS_MAX || beginning > BEGINNING_SECTORS_MAX {
            self.queue.payload.truncate(payload_len);
            self.queue.steps.truncate(steps_len);
            return Err(WalError::BatchTooLarge { sectors, sectors_max: UNIT_SECTORS_MAX });
        }
        Ok(self.end_batch(steps_len))
    }

    /// Queues the removal of all entries before `before`, and returns its batch; `None` if they are
    /// gone already. Once it is durable, segments without needed entries are reused.
    ///
    /// # Panics
    ///
    /// If the newest snapshot that the log names does not include the entries, or the log does not
    /// reach that far.
    pub fn release(&mut self, before: Index) -> Result<Option<BatchNumber>, WalError> {
        self.check_health()?;
        let index = before.previous();
        if index <= self.queued.base.index {
            return Ok(None);
        }
        let marked = self.queued.mark.as_ref().map_or(Index::ZERO, |mark| mark.id.index);
        assert!(index <= marked, "entries to {index} released, but the snapshot is at {marked}");
        let id = self.queued.id_at(index).expect("the log holds what the snapshot includes");
        let steps_len = self.queue.steps.len();
        record::put_trim(&mut self.queue.payload, id);
        self.queue.steps.push(Step::Trim(id));
        Ok(Some(self.end_batch(steps_len)))
    }

    /// Makes everything that is queued durable, and returns the durable state. This takes one write
    /// and one sync, unless the segment ends: it repeats [`Wal::begin_write`] and
    /// [`Wal::end_write`].
    ///
    /// # Errors
    ///
    /// If [`WalError::is_temporary`], the rest of the queue is kept and the call may be repeated.
    /// The data of the failed write then goes to another segment, because a sync is never repeated.
    /// After any other error, the log refuses all calls.
    ///
    /// # Panics
    ///
    /// If a write is in progress.
    pub fn commit(&mut self) -> Result<Committed, WalError> {
        self.check_health()?;
        while let Some(write) = self.begin_write()? {
            self.end_write(write.run())?;
        }
        assert!(self.durable == self.queued, "all that was queued is durable");
        Ok(self.committed())
    }

    /// Takes as many batches from the queue as fit into one unit. The unit can be written and
    /// synced on any thread while more batches are queued. `None` if nothing is queued.
    ///
    /// # Errors
    ///
    /// If the log has failed before. This call itself never uses the disk.
    ///
    /// # Panics
    ///
    /// If a write is in progress: a unit is written only after everything before it is durable.
    pub fn begin_write(&mut self) -> Result<Option<UnitWrite>, WalError> {
        self.check_health()?;
        assert!(self.under_way.is_none(), "another write is in progress");
        if self.queue.ends.is_empty() {
            return Ok(None);
        }
        let work = match self.queue.fitting(self.active.free_sectors().min(UNIT_SECTORS_MAX)) {
            0 => Work::Rotation(Box::new(self.begin_rotation())),
            batches_len => Work::Unit(self.take_unit(batches_len)),
        };
        Ok(Some(UnitWrite { work, _lock: self.lock.clone() }))
    }

    /// Handles the result of a write, and returns the durable state.
    ///
    /// # Errors
    ///
    /// If the write failed. If [`WalError::is_temporary`], its batches are queued again, for
    /// another segment; otherwise the log refuses all calls.
    ///
    /// # Panics
    ///
    /// If no write was in progress.
    pub fn end_write(&mut self, written: Written) -> Result<Committed, WalError> {
        let UnderWay { mut batches, at } = self.under_way.take().expect("a unit is written");
        let (outcome, bytes) = match written.0 {
            Outcome::Unit(outcome, bytes) => (outcome, bytes),
            Outcome::Rotation(next) => {
                let next = self.poisoning(*next)?;
                let ended = std::mem::replace(&mut self.active, next);
                self.sealed.push((ended.path, ended.contents.indexes.1));
                return Ok(self.committed());
            }
        };
        if let Err(error) = self.poisoning(outcome.map_err(WalError::from)) {
            if error.is_temporary() {
                // From here on, the contents of the disk are unknown.
                self.active.at = at;
                self.active.is_ended = true;
                let mut payload = sector::payload_of(&bytes);
                let len = batches.ends.last().map_or(0, |(len, _)| *len);
                batches.payload = payload.split_off(payload.len() - len);
                self.queue.put_back(batches);
            }
            return Err(error);
        }
        if bytes.capacity() <= BUFFER_BYTES_MAX {
            self.buffer = bytes;
        }
        self.active.contents.add(&batches.steps);
        for step in &batches.steps {
            self.durable.apply(step).expect("the same steps were queued");
        }
        self.committed.0 += batches.ends.len() as u64;
        self.release_segments();
        Ok(self.committed())
    }

    /// Commits the queue and marks the log as closed, so that the next start need not write the
    /// last unit again.
    pub fn close(mut self) -> Result<Committed, WalError> {
        let committed = self.commit()?;
        let footer = footer(Ending::Closed, self.durable.last, self.active.contents);
        seal(&*self.active.file, self.active.at, Salt::of(self.id), &footer)?;
        Ok(committed)
    }

    /// Returns whether a write is in progress.
    #[must_use]
    pub fn is_writing(&self) -> bool {
        self.under_way.is_some()
    }

    /// Returns the size of the queued data in bytes.
    #[must_use]
    pub fn queued_bytes(&self) -> usize {
        self.queue.payload.len()
    }

    /// Returns how many bytes only filled large sectors since the last call.
    pub fn take_padding_bytes(&mut self) -> u64 {
        std::mem::take(&mut self.padding_bytes)
    }

    /// Returns the durable state.
    #[must_use]
    pub fn committed(&self) -> Committed {
        Committed {
            batch: self.committed,
            last: self.durable.last,
            hard_state: self.durable.hard_state,
        }
    }

    /// Returns the job that creates the next segment, so that [`Wal::commit`] need not create it;
    /// `None` if there is one already, or the log was deleted. Its result goes to [`Wal::adopt`].
    pub fn prepare_next(&mut self) -> Option<Preparation> {
        let is_needed = self.spares.is_empty() && self.health != Health::Deleted;
        is_needed.then(|| self.preparation(self.options.sectors()))
    }

    /// Returns whether the next segment was created.
    #[must_use]
    pub fn has_spare(&self) -> bool {
        !self.spares.is_empty()
    }

    /// Deletes the old segments that are kept for reuse, because the disk is full.
    ///
    /// # Errors
    ///
    /// If one cannot be deleted. If [`WalError::is_temporary`], it is kept.
    pub fn give_back(&self) -> Result<(), WalError> {
        Ok(self.released.remove_all(&*self.disk, &self.options.dir)?)
    }

    /// Takes over a segment that was created in advance.
    pub fn adopt(&mut self, spare: Spare) {
        self.spares.push(spare);
    }

    /// Returns the job that creates a segment of the usual size, or a larger one if `sectors` needs
    /// it.
    fn preparation(&mut self, sectors: u32) -> Preparation {
        let number = self.next_spare;
        self.next_spare += 1;
        Preparation::new(
            &self.disk,
            &self.options.dir,
            self.options.segment_bytes.max(offset_of(sectors)),
            number,
            &self.released,
        )
    }

    fn end_batch(&mut self, steps_from: usize) -> BatchNumber {
        for step in &self.queue.steps[steps_from..] {
            if let Err(found) = self.queued.apply(step) {
                panic!("a batch does not follow the log: {found}");
            }
        }
        self.queue.ends.push((self.queue.payload.len(), self.queue.steps.len()));
        let under_way = self.under_way.as_ref().map_or(0, |under_way| under_way.batches.ends.len());
        BatchNumber(self.committed.0 + (under_way + self.queue.ends.len()) as u64)
    }

    /// Takes the first batches from the queue as one unit.
    fn take_unit(&mut self, batches_len: usize) -> Unit {
        let (payload_len, _) = self.queue.ends[batches_len - 1];
        let at = self.active.at;
        let mut bytes = std::mem::take(&mut self.buffer);
        bytes.clear();
        bytes.reserve(sectors_for(payload_len) as usize * SECTOR_BYTES);
        let payload = &self.queue.payload[..payload_len];
        let padding = padding(&*self.active.file, at.sector, payload_len, &self.durable.hard_state);
        let payload = if padding.is_empty() { payload } else { &[&padding, payload].concat() };
        sector::frame(&mut bytes, &mut self.active.at, Salt::of(self.id), payload);
        self.padding_bytes += padding.len() as u64;
        let batches = self.queue.remove(batches_len);
        self.under_way = Some(UnderWay { batches, at });
        let (file, offset) = (self.active.file.clone(), offset_of(at.sector));
        Unit { file, offset, bytes }
    }

    /// Returns the change to a segment that has room for the first batch of the queue.
    fn begin_rotation(&mut self) -> Rotation {
        let sectors = self.queue.first_sectors()
            + RESERVED_SECTORS
            + 2 * (block_sectors(&*self.active.file) - 1);
        let index = self.spares.iter().rposition(|spare| sectors <= spare.sectors);
        let spare = index.map(|index| self.spares.remove(index));
        // Even if the next segment cannot be begun, nothing more is written to this one.
        self.active.is_ended = true;
        self.under_way = Some(UnderWay { batches: Queue::default(), at: self.active.at });
        Rotation {
            disk: self.disk.clone(),
            dir: self.options.dir.clone(),
            id: self.id,
            spare: spare.ok_or_else(|| self.preparation(sectors)),
            durable: self.durable.clone(),
            current: (self.active.file.clone(), self.active.at, self.active.contents),
            path: self.active.path.clone(),
        }
    }

    /// Releases the oldest segments, as long as they hold no entry that is needed.
    fn release_segments(&mut self) {
        let base = self.durable.base.index;
        let needed = self.sealed.iter().position(|(_, highest)| base < *highest);
        let needed = needed.unwrap_or(self.sealed.len());
        let used = self.sealed.len() - needed;
        let released = self.sealed.drain(..needed);
        self.released.extend(released.map(|(path, _)| path), used);
    }

    /// After an error that is not temporary, makes the log refuse all further calls.
    fn poisoning<T>(&mut self, done: Result<T, WalError>) -> Result<T, WalError> {
        assert!(self.health != Health::Poisoned, "the log has failed before");
        self.health = match &done {
            Err(WalError::Deleted(_)) => Health::Deleted,
            Err(error) if !error.is_temporary() => Health::Poisoned,
            Ok(_) | Err(_) => Health::Sound,
        };
        done
    }

    fn check_health(&self) -> Result<(), WalError> {
        match self.health {
            Health::Sound | Health::Deleted => Ok(()),
            Health::Poisoned => Err(WalError::Poisoned),
        }
    }
}

fn parent_of(dir: &Path) -> &Path {
    match dir.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => parent,
        Some(_) | None => Path::new("."),
    }
}
