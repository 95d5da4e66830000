//! Hands snapshots to the threads that send them to peers, and takes them from those that receive.

mod loading;
mod receiver;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};

use disk::{Cause, Disk, DiskError};
use mvcc::{Base, Segment, SegmentFiles};
use raft::{Body, MemberId, Message, SnapshotMeta};
use store::{Save, StateMachine};

pub use self::loading::Loading;
pub use self::receiver::SnapshotReceiver;
use crate::fault::Fault;
use crate::segment_files::{SegmentDir, lock};
use crate::snapshot_file::{Head, SnapshotReader, Transfer};
use crate::status::Shortage;

/// The time after which a snapshot is dropped that nobody has begun to send, in ticks.
const OFFER_TICKS: u32 = 20;

/// This member's snapshots, for the threads that send and receive snapshots. It is cheap to
/// clone and can be used from every thread. It comes from [`crate::Replica::snapshot_store`].
#[derive(Clone, Debug)]
pub struct SnapshotStore {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) dir: PathBuf,
    pub(crate) segments: SegmentDir,
    cluster_id: u64,
    member_id: u64,
    inbox: Arc<Mutex<Inbox>>,
    /// The number for the name of the next received file.
    next_file: Arc<AtomicU64>,
}

/// What the replica exchanges with the threads that send and receive snapshots.
#[derive(Debug, Default)]
struct Inbox {
    /// The last snapshot that was received.
    received: Option<Received>,
    /// The last snapshot for each peer.
    offers: BTreeMap<MemberId, Offer>,
    /// Whether this member may receive segments, and what it has in its own.
    takes_segments: bool,
    own: Option<OwnSegments>,
    /// Whether a receiver waits for this member to save its versions.
    is_save_wanted: bool,
    /// Whether the last snapshot that relied on this member's files could not be loaded.
    is_stock_suspect: bool,
    /// Segments that no checkpoint may name, but that the next transfer may need.
    spare: SegmentFiles,
    /// The shortage that made the last receiver fail, until the replica takes it.
    shortage: Option<Shortage>,
    /// The number of snapshots that are being received.
    receivers: usize,
}

/// The segments of this member's store.
#[derive(Clone, Debug)]
pub(crate) struct OwnSegments {
    pub(crate) base: Base,
    pub(crate) segments: Vec<Arc<Segment>>,
}

/// A snapshot for a peer.
#[derive(Debug)]
struct Offer {
    meta: SnapshotMeta,
    /// `None` once a sender has taken it.
    reader: Option<SnapshotReader>,
    transfer: Arc<Mutex<Transfer>>,
    /// The time since it was offered.
    ticks: u32,
}

/// A snapshot that is being sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Sending {
    pub(crate) to: MemberId,
    /// Whether it consists of segments, so that another one after it would be small.
    pub(crate) is_resumable: bool,
}

/// A snapshot that was received completely.
#[derive(Debug)]
pub(crate) struct Received {
    /// The name of the file.
    pub(crate) file: String,
    /// The last entry that the snapshot includes, and the configuration there.
    pub(crate) meta: SnapshotMeta,
    /// The state.
    pub(crate) state_machine: StateMachine,
    /// The size of the file in bytes.
    pub(crate) bytes: u64,
}

impl SnapshotStore {
    pub(crate) fn new(
        disk: Arc<dyn Disk>,
        dir: PathBuf,
        segments: SegmentDir,
        cluster_id: u64,
        member_id: u64,
    ) -> SnapshotStore {
        // Files that nothing holds may be those of an interrupted transfer.
        let inbox = Arc::new(Mutex::new(Inbox { spare: segments.unused(), ..Inbox::default() }));
        let next_file = Arc::default();
        SnapshotStore { disk, dir, segments, cluster_id, member_id, inbox, next_file }
    }

    /// Takes the snapshot that an `InstallSnapshot` of this member announces. The leader waits for
    /// the peer as long as the reader exists.
    ///
    /// # Errors
    ///
    /// If it was taken already, a newer one has replaced it, or nobody took it in time.
    pub fn read(&self, message: &Message) -> Result<SnapshotReader, Fault> {
        if let Body::InstallSnapshot { snapshot } = &message.body
            && let Some(offer) = self.lock().offers.get_mut(&message.to)
            && offer.meta == snapshot.meta
            && let Some(reader) = offer.reader.take()
        {
            *lock(&offer.transfer) = Transfer::Whole;
            return Ok(reader);
        }
        Err(Fault::Snapshot(format!("{message} is outdated")))
    }

    /// Returns the head for a file of this member.
    pub(crate) fn head(&self, meta: SnapshotMeta) -> Head {
        Head { cluster_id: self.cluster_id, member_id: self.member_id, meta }
    }

    /// Keeps a state for [`SnapshotStore::read`].
    pub(crate) fn offer(
        &self,
        to: MemberId,
        meta: SnapshotMeta,
        state: store::Snapshot,
        save: Option<Save>,
    ) {
        let head = self.head(meta);
        let reader = SnapshotReader::for_peer(&head, state, save);
        let transfer = reader.transfer();
        let offer = Offer { meta: head.meta, reader: Some(reader), transfer, ticks: 0 };
        self.lock().offers.insert(to, offer);
    }

    /// Counts a tick, and returns the snapshots that are being sent.
    pub(crate) fn tick_offers(&self) -> Vec<Sending> {
        let offers = &mut self.lock().offers;
        offers.retain(|_, offer| {
            offer.ticks = offer.ticks.saturating_add(1);
            offer.reader.take_if(|_| offer.ticks > OFFER_TICKS);
            *lock(&offer.transfer) != Transfer::Ended
        });
        let sending = |(to, offer): (&MemberId, &Offer)| match *lock(&offer.transfer) {
            Transfer::Offered | Transfer::Ended => None,
            Transfer::Whole => Some(Sending { to: *to, is_resumable: false }),
            Transfer::Segments => Some(Sending { to: *to, is_resumable: true }),
        };
        offers.iter().filter_map(sending).collect()
    }

    /// Sets whether this member takes segments from now on, and what it has in its own.
    pub(crate) fn set_stock(&self, takes_segments: bool, own: Option<OwnSegments>) {
        let mut inbox = self.lock();
        (inbox.takes_segments, inbox.own) = (takes_segments, own);
    }

    /// Returns whether a receiver waits for this member to save its versions.
    pub(crate) fn is_save_wanted(&self) -> bool {
        self.lock().is_save_wanted
    }

    /// Lets that receiver continue.
    pub(crate) fn on_stock_ready(&self) {
        self.lock().is_save_wanted = false;
    }

    /// Returns whether a snapshot is being received.
    pub(crate) fn is_receiving(&self) -> bool {
        self.lock().receivers > 0
    }

    /// Lets go of the segments that were kept for the next transfer.
    pub(crate) fn release_spare(&self) {
        let mut inbox = self.lock();
        (inbox.spare, inbox.is_stock_suspect) = Default::default();
    }

    /// Begins to receive the snapshot that a peer's `InstallSnapshot` announces.
    ///
    /// # Errors
    ///
    /// As [`SnapshotReceiver::push`].
    pub fn receive(&self, message: &Message) -> Result<SnapshotReceiver, Fault> {
        let number = self.next_file.fetch_add(1, Ordering::Relaxed);
        SnapshotReceiver::new(self, message, number).inspect_err(|fault| self.on_failed(fault, 0))
    }

    /// Records why a receiver has failed, if it lacked a resource. Its snapshot takes at least
    /// `bytes` on the disk.
    fn on_failed(&self, fault: &Fault, bytes: u64) {
        if fault.is_temporary() {
            let Shortage { of, error } = Shortage::of(fault);
            let size = match bytes.div_ceil(1 << 20) {
                mib @ 1.. if fault.is_full() => format!(", which needs at least {mib} MiB free"),
                _ => String::new(),
            };
            let error =
                format!("cannot store the leader's data beside this member's own{size}: {error}");
            self.lock().shortage = Some(Shortage { of, error: error.into() });
        }
    }

    /// Returns the shortage that made a receiver fail, if one has since the last call.
    pub(crate) fn take_shortage(&self) -> Option<Shortage> {
        self.lock().shortage.take()
    }

    /// Removes a file if it exists. After a temporary error, the next start removes it.
    pub(crate) fn remove(&self, name: &str) -> Result<(), Fault> {
        ignore_missing_or_temporary(self.disk.remove(&self.dir.join(name)))
    }

    /// Like [`Self::remove`], but takes longer and hardly delays the log.
    pub(crate) fn remove_in_steps(&self, name: &str, rest: &dyn Fn()) -> Result<(), Fault> {
        ignore_missing_or_temporary(self.disk.remove_in_steps(&self.dir.join(name), rest))
    }

    /// Makes removals durable. After a temporary error, they may be undone by a power loss.
    pub(crate) fn sync_dir(&self) -> Result<(), Fault> {
        ignore_missing_or_temporary(self.disk.sync_dir(&self.dir))
    }

    /// Takes the snapshot that was received in this file, if it is complete.
    pub(crate) fn take(&self, file: &[u8]) -> Option<Received> {
        self.lock().received.take_if(|received| received.file.as_bytes() == file)
    }

    fn lock(&self) -> MutexGuard<'_, Inbox> {
        lock(&self.inbox)
    }
}

fn ignore_missing_or_temporary(removed: Result<(), DiskError>) -> Result<(), Fault> {
    match removed {
        Err(error) if error.is_temporary() || matches!(error.cause(), Cause::NotFound) => Ok(()),
        removed => Ok(removed?),
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use raft::{EntryId, Index, Membership, Snapshot, Term};

    use super::*;

    #[test]
    fn offer_lasts_as_long_as_it_is_being_sent() {
        let (disk, dir) = (Arc::new(disk::SimDisk::new(1)), PathBuf::from("/"));
        let segments = SegmentDir::open(disk.clone(), &dir).unwrap();
        let store = SnapshotStore::new(disk, dir, segments, 1, 1);
        let (from, to, term) = (MemberId(1), MemberId(2), Term(1));
        let membership = Membership::of_voters([from, to]);
        let meta = SnapshotMeta { id: EntryId::new(Index(1), term), membership };
        let snapshot = Snapshot { meta: meta.clone(), data: Bytes::new() };
        let message = Message { from, to, term, body: Body::InstallSnapshot { snapshot } };

        store.offer(to, meta.clone(), StateMachine::new().snapshot(), None);
        assert!((0..=OFFER_TICKS).all(|_| store.tick_offers().is_empty()));
        store.read(&message).unwrap_err();

        store.offer(to, meta, StateMachine::new().snapshot(), None);
        let reader = store.read(&message).unwrap();
        assert!(
            (0..=OFFER_TICKS).all(|_| store.tick_offers() == [Sending { to, is_resumable: false }])
        );
        drop(reader);
        assert_eq!(store.tick_offers(), []);
    }
}
