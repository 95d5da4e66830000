//! Restores the state of a cluster at any moment.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, bail, ensure};
use futures_util::{StreamExt, stream};
use mvcc::Revision;
use sha2::{Digest, Sha256};
use store::{CaughtUp, ChangeFile, History, StateMachine, Until};

use crate::ChunkLoader;
use crate::directory::Directory;
use crate::stored::{Stored, millis};

/// Number of files with changes that are read ahead.
const FILES_AHEAD: usize = 8;

/// The moment to restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    /// The latest one.
    Latest,
    /// This time, or the last moment before it that is stored.
    Time(SystemTime),
    /// This revision.
    Revision(Revision),
}

/// A restored state.
#[derive(Debug)]
pub struct Restored {
    /// The state.
    pub state_machine: StateMachine,
    /// The moment at which the cluster had this state.
    pub at: SystemTime,
    /// The last revision that is stored, also of later moments.
    pub newest: Revision,
}

impl Restored {
    /// Returns the number of revisions that a new cluster with this state must pass over, so that
    /// it exceeds all that the old one has used.
    ///
    /// All members need the same number, although each may be restored on its own while the old
    /// cluster goes on. So the number grows in steps of `bump`.
    #[must_use]
    pub fn passed_over(&self, bump: u64) -> u64 {
        passed_over(bump, self.newest.0.saturating_sub(self.state_machine.view().revision().0))
    }

    /// Returns a hash from which the ID of the new cluster follows. Members agree on it only if
    /// they have the same state and revision.
    #[must_use]
    pub fn hash(&self, passed_over: u64) -> [u8; 32] {
        let mut hash = Sha256::new();
        hash.update(self.state_machine.digest().to_le_bytes());
        hash.update(passed_over.to_le_bytes());
        hash.finalize().into()
    }
}

fn passed_over(bump: u64, written_since: u64) -> u64 {
    match bump {
        0 => written_since,
        bump => written_since.div_ceil(bump).saturating_add(1).saturating_mul(bump),
    }
}

/// Reads a snapshot and the changes after it.
///
/// If the backups were interrupted at the wanted time, the result is the last moment before.
/// History that is not wanted is dropped on the way: the changes since a snapshot can be many times
/// larger than the memory of a member.
///
/// # Errors
///
/// If nothing so early or, for a revision, so late is stored, or a file is damaged.
pub async fn restore(directory: &Directory, moment: Moment, history: History) -> Result<Restored> {
    let snapshots = directory.snapshots().await?;
    let is_first = |file: &&Stored| match moment {
        Moment::Latest => true,
        Moment::Time(time) => file.until <= time,
        Moment::Revision(revision) => file.last.revision <= revision,
    };
    let snapshot = snapshots.iter().rfind(is_first);
    let snapshot = snapshot.with_context(|| missing(&snapshots, directory))?;
    let changes = directory.changes_since(snapshot.until).await?;
    let newest = snapshots.iter().chain(&changes).map(|file| file.last.revision).max();
    let mut restored = Restored {
        state_machine: load(directory, snapshot).await?,
        at: snapshot.until,
        newest: newest.unwrap_or(snapshot.last.revision),
    };
    let until = match moment {
        Moment::Latest => Until::End,
        Moment::Time(time) => Until::Time(millis(time)),
        Moment::Revision(revision) => Until::Revision(revision),
    };
    let files = snapshot.continued_by(&changes).files;
    let replayed = replay(directory, &mut restored.state_machine, &files, until, history).await?;
    restored.at = replayed.unwrap_or(restored.at);
    let reached = restored.state_machine.view().revision();
    if let Moment::Revision(wanted) = moment
        && reached != wanted
    {
        bail!("revision {wanted} is not stored: the backups before it end at revision {reached}");
    }
    Ok(restored)
}

pub(crate) fn missing(snapshots: &[Stored], directory: &Directory) -> String {
    match snapshots.first() {
        None => format!("there is no snapshot of cluster {:x}", directory.cluster_id),
        Some(first) => format!(
            "the backups begin at {}, with revision {}",
            humantime::format_rfc3339_millis(first.until),
            first.last.revision
        ),
    }
}

/// Replays changes. Returns the last moment that was reached, if there was one.
pub async fn replay(
    directory: &Directory,
    state_machine: &mut StateMachine,
    files: &[&Stored],
    until: Until,
    history: History,
) -> Result<Option<SystemTime>> {
    let contents =
        stream::iter(files).map(|file| async move { (*file, directory.get(file).await) });
    let mut contents = contents.buffered(FILES_AHEAD);
    let mut reached = None;
    let trim = |state_machine: &mut StateMachine| match history {
        History::Kept => {}
        History::Forgotten => state_machine.drop_history(),
    };
    trim(state_machine);
    while let Some((file, bytes)) = contents.next().await {
        let unusable = || format!("{} cannot be used", file.name());
        let changes = ChangeFile::decode(&bytes?.into()).with_context(unusable)?;
        ensure!(changes.cluster_id == directory.cluster_id, "{} is misplaced", file.name());
        let CaughtUp { millis, is_end } =
            state_machine.catch_up(&changes, until).with_context(unusable)?;
        reached = millis.map(|millis| UNIX_EPOCH + Duration::from_millis(millis)).or(reached);
        trim(state_machine);
        if !is_end {
            break;
        }
        // A member answers health probes on this thread, and the next files may be there already.
        tokio::task::yield_now().await;
    }
    Ok(reached)
}

/// Loads a snapshot.
pub async fn load(directory: &Directory, snapshot: &Stored) -> Result<StateMachine> {
    let damaged = || format!("{} is damaged", snapshot.name());
    let mut loader = ChunkLoader::default();
    directory.read(snapshot, |piece| loader.push(piece).with_context(damaged)).await?;
    loader.finish().with_context(damaged)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_that_are_restored_one_after_the_other_pass_over_the_same_revisions() {
        assert_eq!(passed_over(1_000, 0), 1_000);
        assert_eq!(passed_over(1_000, 1), 2_000);
        assert_eq!(passed_over(1_000, 999), 2_000);
        assert_eq!(passed_over(1_000, 1_001), 3_000);
        assert_eq!(passed_over(0, 7), 7);
        assert_eq!(passed_over(1_000, u64::MAX), u64::MAX);
    }
}
