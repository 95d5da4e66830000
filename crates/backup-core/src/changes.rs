//! Reads the changes of a history without restoring a state.

use futures_util::StreamExt;
use mvcc::Revision;
use store::{HistoryId, Record};

use crate::clock::Millis;
use crate::file::File;
use crate::history::History;
use crate::restore::read_ahead;
use crate::store::{ObjectStore, StoreError};

/// What was read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Read {
    /// The state before the first change, with its time.
    pub first: (Revision, Millis),
    /// The last state.
    pub last: (Revision, Millis),
    /// The first and last revisions of runs of changes that no file has.
    pub gaps: Vec<(Revision, Revision)>,
    /// Why files were skipped.
    pub damage: Vec<String>,
    /// The history before this one, if that began within the time.
    pub predecessor: Option<HistoryId>,
}

/// Calls `visit` once with each change since a time, in order, and the time at which it was noted.
///
/// # Errors
///
/// If the store cannot be read.
pub async fn read(
    store: &dyn ObjectStore,
    history: &History,
    predecessor: Option<HistoryId>,
    since: Millis,
    mut visit: impl FnMut(&Record, Millis),
) -> Result<Read, StoreError> {
    let (all, newest) = (history.files(), history.newest());
    let (old, recent) = all.split_at(all.iter().take_while(|file| file.time < since).count());
    let start = |file: &File| file.after().unwrap_or(file.last).revision;
    let mut first =
        old.last().map_or((start(&all[0]), all[0].time), |it| (it.last.revision, it.time));
    // The files of two leaders can overlap.
    let mut files = Vec::from_iter(recent.iter().filter(|it| start(it) < it.last.revision));
    files.sort_by_key(|file| start(file));
    store.on_planned_reads(files.iter().map(|file| file.bytes).sum());
    let (mut contents, mut reached, mut gaps) = (read_ahead(store, &files), first.0, Vec::new());
    let (mut damage, predecessor) = (Vec::new(), predecessor.filter(|_| old.is_empty()));
    while let Some(content) = contents.next().await {
        let content = match content {
            Err(error) if error.is_of_file() => {
                damage.push(error.to_string());
                continue;
            }
            content => content?,
        };
        gaps.extend((reached < content.after).then(|| (reached.next(), content.after)));
        for moment in &content.moments {
            if moment.millis < since && reached == first.0 {
                first = first.max((moment.revision, moment.millis));
            } else {
                let new = moment.records.iter().filter(|it| reached < it.change.revision);
                new.for_each(|record| visit(record, moment.millis));
            }
            reached = reached.max(moment.revision);
        }
    }
    gaps.extend((reached < newest.last.revision).then(|| (reached.next(), newest.last.revision)));
    Ok(Read { first, last: (newest.last.revision, newest.time), gaps, damage, predecessor })
}
