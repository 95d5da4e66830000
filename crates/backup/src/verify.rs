//! Checks that a cluster could be restored from its backups.

use std::time::SystemTime;

use anyhow::{Context, Result, ensure};
use mvcc::Revision;
use store::{History, StateMachine, Until};

use crate::directory::Directory;
use crate::restore::{load, missing, replay};
use crate::stored::Stored;

/// What was verified.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verified {
    /// The moment of the snapshot with which it began.
    pub from: SystemTime,
    /// The last stored moment.
    pub until: SystemTime,
    /// The last stored revision.
    pub revision: Revision,
    /// Number of keys at the end.
    pub keys: usize,
    /// Number of files that were read.
    pub files: usize,
    /// Their size in bytes.
    pub bytes: u64,
}

/// Loads the newest snapshot but one, replays all changes since, and compares the state with the
/// digest of every file on the way. So the newest snapshot is checked too.
///
/// If changes before the newest snapshot are missing, because the backups were interrupted, begins
/// with that one.
///
/// # Errors
///
/// If a file is missing or damaged, or leads to another state than in the cluster.
pub async fn verify(directory: &Directory) -> Result<Verified> {
    let snapshots = directory.snapshots().await?;
    let newest = snapshots.last().with_context(|| missing(&snapshots, directory))?;
    let first = &snapshots[snapshots.len().saturating_sub(2)];
    let changes = directory.changes_since(first.until).await?;
    let leads_to_newest = newest.last.revision <= first.continued_by(&changes).end.revision
        && first.last.revision <= newest.last.revision;
    let first = if leads_to_newest { first } else { newest };
    let chain = first.continued_by(&changes);
    if let Some(gap) = chain.gap {
        let end = chain.end.revision;
        anyhow::bail!("the changes between revision {end} and {} are missing", gap.name());
    }
    let mut state_machine = load(directory, first).await?;
    compare(&state_machine, first)?;
    let mut files: Vec<&Stored> = vec![first];
    if first != newest {
        let until = Until::Revision(newest.last.revision);
        replay(directory, &mut state_machine, &chain.files, until, History::Forgotten).await?;
        compare(&state_machine, newest)?;
        // One state at a time, because the process has only the memory of a member.
        drop(state_machine);
        state_machine = load(directory, newest).await?;
        compare(&state_machine, newest)?;
        files.push(newest);
    }
    let reached = state_machine.view().revision();
    let rest: Vec<&Stored> =
        chain.files.iter().copied().filter(|file| reached <= file.last.revision).collect();
    replay(directory, &mut state_machine, &rest, Until::End, History::Forgotten).await?;
    files.extend(&chain.files);
    Ok(Verified {
        from: first.until,
        until: files.iter().map(|file| file.until).max().unwrap_or(first.until),
        revision: state_machine.view().revision(),
        keys: state_machine.view().sizes().keys,
        files: files.len(),
        bytes: files.iter().map(|file| file.bytes).sum(),
    })
}

/// Compares a state with the name of a snapshot.
fn compare(state_machine: &StateMachine, snapshot: &Stored) -> Result<()> {
    let view = state_machine.view();
    ensure!(
        view.revision() == snapshot.last.revision && view.digest() == snapshot.last.digest,
        "revision {} is another state than in {}",
        view.revision(),
        snapshot.name()
    );
    Ok(())
}
