//! Checks that all files which lead to the tip are still there, and can be read with today's key.

use store::HistoryId;
use tracing::warn;

use super::{Lane, Session};
use crate::clock::{DAY, Millis};
use crate::file::{File, Position};
use crate::history::{History, Range};
use crate::store::{Cause, KeyId, StoreError, current_key};
use crate::writer::jobs::{Found, Job, READ_BYTES_MAX};

/// Number of bytes that a check may read on average. Downloads cost money.
const READ_BYTES: u64 = 256 << 10;

/// Number of files that a check reads at most.
const READ_FILES_MAX: usize = 16;

/// Number of damaged files that are remembered.
const DAMAGED_MAX: usize = 100;

/// The state of the checks.
#[derive(Debug, Default)]
pub(super) struct Checks {
    pub(super) lane: Lane,
    /// The tip and the generation when the running check began.
    began: Option<(Position, u64)>,
    /// The files that led to the tip at the last check.
    relied: Vec<File>,
    /// Number of those that is read next, and how many bytes may be read.
    cursor: usize,
    credit: u64,
    /// Paths of files that were found damaged.
    pub(super) damaged: Vec<String>,
    /// Why the latest state cannot be restored until the next snapshot is stored.
    pub(super) loss: Option<StoreError>,
    /// When stored backups were last found lost.
    pub(super) lost_at: Option<Millis>,
    /// The generation that began when files were last found missing.
    pub(super) loss_generation: u64,
    /// Paths of the snapshots at the last check.
    snapshots: Vec<String>,
}

impl Checks {
    /// Returns whether a loss is still reported. The next snapshot does not undo it.
    pub(super) fn has_recent_loss(&self, now: Millis) -> bool {
        self.lost_at.is_some_and(|at| now < at + DAY)
    }

    pub(super) fn on_new_base(&mut self, base: &File) {
        (self.relied, self.cursor, self.loss) = (vec![base.clone()], 0, None);
    }

    /// Returns the files that the next check reads. In turn, all are read.
    fn next_files(&mut self) -> Vec<File> {
        self.credit = (self.credit + READ_BYTES).min(READ_BYTES_MAX);
        // All depends on the snapshot, so a small one is read each time.
        let is_small = |file: &&File| file.bytes <= READ_BYTES / 4;
        let mut files = Vec::from_iter(self.relied.first().filter(is_small).cloned());
        for _ in 0..self.relied.len() {
            let file = &self.relied[self.cursor % self.relied.len()];
            if file.bytes <= READ_BYTES_MAX && !file.is_heartbeat() && !files.contains(file) {
                if self.credit < file.bytes || files.len() == READ_FILES_MAX {
                    break;
                }
                self.credit -= file.bytes;
                files.push(file.clone());
            }
            self.cursor = (self.cursor + 1) % self.relied.len();
        }
        files
    }
}

impl Session {
    pub(super) fn next_check(&mut self, history: HistoryId, now: Millis) -> Option<Job> {
        if !self.checks.lane.begin(now) {
            return None;
        }
        let tip = self.tip.as_ref().filter(|_| self.base.is_some());
        self.checks.began = tip.map(|tip| (tip.position, self.generation));
        let files = if tip.is_some() { self.checks.next_files() } else { Vec::new() };
        Some(Job::Check(history, files))
    }

    pub(super) fn on_checked(&mut self, found: Result<Box<Found>, StoreError>, now: Millis) {
        let found = match found {
            Ok(found) => *found,
            Err(error) => return self.checks.lane.fail(error, now, self.short_pauses()),
        };
        self.checks.lane.succeed(now + self.settings.check_every());
        self.store_time = found.store_time;
        if found.is_foreign {
            self.must_reopen = true;
            return;
        }
        let Found { history, keys, damaged, .. } = found;
        self.checks.damaged.extend(damaged.iter().map(|(path, _)| path.clone()));
        self.checks.damaged.drain(..self.checks.damaged.len().saturating_sub(DAMAGED_MAX));
        let is_current = |(_, generation): &(Position, u64)| *generation == self.generation;
        let Some((tip, _)) = self.checks.began.filter(is_current) else { return };
        let history = history.map(|mut history| {
            let is_resized = |file: &File| {
                self.base
                    .as_ref()
                    .is_some_and(|base| base.path == file.path && base.bytes != file.bytes)
            };
            history.exclude(|file| {
                self.checks.damaged.contains(&file.path)
                    || is_resized(file)
                    || file.missing_key(&keys).is_some()
            });
            history
        });
        let reaches =
            |history: &History| history.restorable().any(|at| history.files()[at].last == tip);
        match history.filter(reaches) {
            Some(history) => {
                self.notice_missing_snapshots(&history, !damaged.is_empty());
                self.rely_on(&history, &keys);
            }
            None => {
                let why = damaged.first().map_or_else(
                    || "files are missing, or their key is".to_owned(),
                    |(_, error)| error.text.clone(),
                );
                warn!(why, "stored backups are lost, and go on with a snapshot");
                let text = format!(
                    "the latest state cannot be restored until a full backup is stored: {why}"
                );
                self.lose_base();
                self.checks.lost_at = Some(now);
                self.checks.loss = Some(StoreError::new(Cause::Other, text));
                self.withdraw_ranges();
            }
        }
    }

    /// Claims no earlier moments until the next survey.
    fn withdraw_ranges(&mut self) {
        self.generation += u64::from(!self.snapshots.is_running);
        (self.checks.loss_generation, self.surveys.due) = (self.generation, 0);
        self.survey.ranges.clear();
        self.run = self.run.map(|run| Range { from: run.until, first: run.last, ..run });
    }

    /// Starts a survey if snapshots have vanished since the last one.
    fn notice_missing_snapshots(&mut self, history: &History, has_damage: bool) {
        let files = history.restorable().map(|at| &history.files()[at]);
        let snapshots: Vec<&File> = files.filter(|file| file.is_snapshot()).collect();
        let since = self.survey.ranges.iter().find(|range| range.history == history.id);
        let is_missed = |path: &String| !snapshots.iter().any(|file| file.path == *path);
        let is_first_gone = since.is_some_and(|since| {
            snapshots.first().is_none_or(|first| since.first < first.last.revision)
        });
        if has_damage || is_first_gone {
            self.withdraw_ranges();
        } else if self.checks.snapshots.iter().any(is_missed) {
            self.surveys.due = 0;
        }
        self.checks.snapshots = snapshots.into_iter().map(|file| file.path.clone()).collect();
    }

    /// Records the files that restore the latest state. Asks for a snapshot if they need another
    /// key than today's, so that the old one can be thrown away.
    pub(super) fn rely_on(&mut self, history: &History, keys: &[KeyId]) {
        let Some(end) = history.end().filter(|_| self.base.is_some()) else { return };
        let path: Vec<File> =
            history.path(end).into_iter().map(|at| history.files()[at].clone()).collect();
        let key = Some(current_key(keys));
        let has_other_key = |file: &File| file.details.map(|details| details.key) != key;
        let is_replaced = self
            .base
            .as_ref()
            .is_some_and(|base| !history.restorable().any(|at| history.files()[at] == *base));
        let is_outdated = path.iter().filter(|file| !file.is_heartbeat()).any(has_other_key);
        self.needs_snapshot |= (is_outdated || is_replaced) && !self.snapshots.is_running;
        (self.base, self.checks.relied) = (path.first().cloned(), path);
    }
}
