//! Writes a plan, and checks that Kubernetes keeps its objects.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::io::{self, Read, Seek};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use xxhash_rust::xxh64::xxh64;

use crate::Sample;
use crate::doubt::{Search, signature};
use crate::merge::Pair;
use crate::object::Object;
use crate::plan::Plan;
use crate::revisions::Revisions;
use crate::spool::{self, Change};

/// Maximum number of changes in a transaction: the servers' default limit.
const CHANGES_MAX: usize = 128;

/// Size of a transaction above which the next one begins, in bytes.
const CHANGES_BYTES: usize = 512 << 10;

/// Number of transactions that are on their way together.
const TRANSACTIONS_AT_ONCE: usize = 8;

/// Number of attempts with an unknown outcome after which the writing stops.
const DOUBTS_MAX: usize = 5;

/// Time for API servers and controllers to see a level.
const LEVEL_PAUSE: Duration = Duration::from_secs(2);

/// Time for the garbage collector to delete what it will.
const CHECK_PAUSE: Duration = Duration::from_secs(10);

/// The level of deletions, and of values that are not known to be objects.
const LAST_LEVEL: u32 = u32::MAX;

/// What has become of a transaction.
#[derive(Debug)]
pub enum Outcome<E> {
    /// It was executed, and has made this revision.
    Written(i64),
    /// One of its keys has changed, and nothing was written.
    Conflict,
    /// It exceeds a limit of the members.
    TooLarge(E),
    /// It may have been executed.
    Unknown(E),
}

/// The cluster that a plan is written to.
pub trait Cluster {
    /// Why a call has failed.
    type Error: From<io::Error>;

    /// Returns the present state of the first keys, and of one at least.
    fn read(&self, keys: &[Bytes]) -> impl Future<Output = Result<Vec<Option<Pair>>, Self::Error>>;

    /// Makes all changes, if each key has the revision that was seen.
    fn write(
        &self,
        changes: &[Change],
    ) -> impl Future<Output = Result<Outcome<Self::Error>, Self::Error>>;

    /// Waits.
    fn sleep(&self, duration: Duration) -> impl Future<Output = ()>;
}

/// What was written.
#[derive(Debug, Default)]
pub struct Written {
    /// Number of keys that were put.
    pub put: u64,
    /// Number of keys that were deleted.
    pub deleted: u64,
    /// The keys that were left alone, because somebody changed them meanwhile.
    pub conflicts: Sample<Bytes>,
    /// The objects that Kubernetes has deleted again.
    pub lost: Sample<Bytes>,
    /// The revisions that the writes have made.
    pub revisions: Revisions,
    /// Signatures of the transactions that may have made further revisions.
    unanswered: BTreeSet<u64>,
    /// Hashes of the keys of the conflicts that are objects.
    unchecked: BTreeSet<u64>,
}

struct Writer<'w, C> {
    cluster: &'w C,
    written: RefCell<&'w mut Written>,
    /// Maximum number of changes in a transaction. Members may have lower limits than the default.
    len_max: Cell<usize>,
}

/// Groups the changes that pass a test.
fn batches(
    changes: impl Iterator<Item = io::Result<Change>>,
    passes: impl Fn(&Change) -> bool,
) -> impl Iterator<Item = io::Result<Vec<Change>>> {
    let mut changes = changes.filter(move |it| it.as_ref().map_or(true, &passes)).peekable();
    let size = |it: &Change| 2 * it.key.len() + it.value.as_ref().map_or(0, Bytes::len);
    std::iter::from_fn(move || {
        let first = changes.next()?;
        let mut bytes = first.as_ref().map_or(0, size);
        let more = std::iter::from_fn(|| {
            changes.next_if(|next| {
                bytes += next.as_ref().map_or(0, size);
                bytes <= CHANGES_BYTES
            })
        });
        Some([first].into_iter().chain(more).take(CHANGES_MAX).collect())
    })
}

/// Calls `visit` with each change, and the present state of its key.
async fn with_present<C: Cluster>(
    cluster: &C,
    changes: Vec<Change>,
    mut visit: impl FnMut(Change, Option<Pair>),
) -> Result<(), C::Error> {
    let keys = Vec::from_iter(changes.iter().map(|change| change.key.clone()));
    let mut changes = changes.into_iter();
    while changes.len() > 0 {
        let found = cluster.read(&keys[keys.len() - changes.len()..]).await?;
        for (now, change) in found.into_iter().zip(&mut changes) {
            visit(change, now);
        }
    }
    Ok(())
}

impl<F: Read + Seek> Plan<F> {
    /// Writes the plan, level by level. After an error, `written` has what is known to be written.
    pub async fn write<C: Cluster>(
        &mut self,
        cluster: &C,
        written: &mut Written,
    ) -> Result<(), C::Error> {
        let writer = Writer { cluster, written: written.into(), len_max: CHANGES_MAX.into() };
        let levels = &self.objects.levels;
        let mut used = BTreeSet::from_iter(levels.iter().copied());
        if (levels.len() as u64) < self.total() {
            used.insert(LAST_LEVEL);
        }
        for (number, level) in used.into_iter().enumerate() {
            if number > 0 {
                cluster.sleep(LEVEL_PAUSE).await;
            }
            let is_due = |it: &Change| it.object.map_or(LAST_LEVEL, |at| levels[at]) == level;
            // Transactions that are on their way are awaited after an error, and counted.
            let failure = RefCell::new(None);
            let due = batches(spool::read(&mut self.file)?, is_due);
            let write = async |batch: io::Result<_>| {
                if let Err(error) = async { writer.write(batch?).await }.await {
                    failure.borrow_mut().get_or_insert(error);
                }
            };
            let due = stream::iter(due.take_while(|_| failure.borrow().is_none()));
            due.for_each_concurrent(TRANSACTIONS_AT_ONCE, &write).await;
            if let Some(error) = failure.into_inner() {
                return Err(error);
            }
        }
        Ok(())
    }

    /// Waits, and finds the written objects that are gone, replaced or being deleted.
    pub async fn check<C: Cluster>(
        &mut self,
        cluster: &C,
        written: &mut Written,
    ) -> Result<(), C::Error> {
        cluster.sleep(CHECK_PAUSE).await;
        let Written { lost, unchecked, .. } = written;
        let is_put = |it: &Change| it.is_of_kubernetes() && !unchecked.contains(&xxh64(&it.key, 0));
        for batch in batches(spool::read(&mut self.file)?, is_put) {
            let judge = |change: Change, now: Option<Pair>| {
                if !now.is_some_and(|now| is_kept(&change, &now)) {
                    lost.push(|| Bytes::copy_from_slice(&change.key));
                }
            };
            with_present(cluster, batch?, judge).await?;
        }
        Ok(())
    }
}

/// Returns whether a key still has the object that was put, and Kubernetes is not deleting it.
fn is_kept(change: &Change, now: &Pair) -> bool {
    let Some(put) = change.value.as_deref().and_then(Object::decode) else { return true };
    let Some(now) = Object::decode(&now.value) else { return true };
    put.uid == now.uid && (put.is_terminating || !now.is_terminating)
}

impl Written {
    /// Returns whether [`Written::revisions`] may lack some, because answers were lost.
    pub fn has_doubts(&self) -> bool {
        !self.unanswered.is_empty()
    }

    /// Adds the revisions of the transactions whose answers were lost.
    pub fn resolve(&mut self, search: &Search) {
        for (revision, signature) in &search.signatures {
            if self.unanswered.remove(signature) {
                self.revisions.insert(*revision);
            }
        }
    }

    fn count(&mut self, change: &Change) {
        match change.value {
            Some(_) => self.put += 1,
            None => self.deleted += 1,
        }
    }
}

impl<C: Cluster> Writer<'_, C> {
    /// Writes changes, except those whose keys have changed meanwhile.
    async fn write(&self, mut rest: Vec<Change>) -> Result<(), C::Error> {
        let mut doubts = 0;
        while !rest.is_empty() {
            let len = rest.len().min(self.len_max.get());
            match self.cluster.write(&rest[..len]).await? {
                Outcome::Written(revision) => {
                    let written = &mut **self.written.borrow_mut();
                    written.revisions.insert(revision);
                    if written.has_doubts() {
                        written.unanswered.remove(&signature(&rest[..len]));
                    }
                    for change in rest.drain(..len) {
                        written.count(&change);
                    }
                }
                // One transaction for each key would take minutes beside a busy writer.
                Outcome::Conflict => rest = self.unchanged(rest, doubts).await?,
                Outcome::TooLarge(error) if len == 1 => return Err(error),
                Outcome::TooLarge(_) => self.len_max.set(self.len_max.get().min(len / 2)),
                // The comparisons make a second execution fail, unless the first has only created
                // keys, and a client has deleted them all.
                Outcome::Unknown(error) => {
                    self.written.borrow_mut().unanswered.insert(signature(&rest[..len]));
                    doubts += 1;
                    if doubts == DOUBTS_MAX {
                        return Err(error);
                    }
                }
            }
        }
        Ok(())
    }

    /// Returns the changes whose keys are as they were seen, and counts the others.
    async fn unchanged(
        &self,
        changes: Vec<Change>,
        doubts: usize,
    ) -> Result<Vec<Change>, C::Error> {
        let mut unchanged = Vec::new();
        let sort = |change: Change, now: Option<Pair>| {
            let written = &mut **self.written.borrow_mut();
            let wanted = change.value.clone().map(|value| (value, None));
            let revision = now.as_ref().map_or(0, |now| now.revision);
            if revision == change.seen {
                unchanged.push(change);
            } else if doubts > 0 && now.map(|now| (now.value, now.lease)) == wanted {
                written.count(&change);
            } else {
                if change.is_of_kubernetes() {
                    written.unchecked.insert(xxh64(&change.key, 0));
                }
                written.conflicts.push(|| Bytes::copy_from_slice(&change.key));
            }
        };
        with_present(self.cluster, changes, sort).await?;
        Ok(unchanged)
    }
}
