//! Hands snapshots to the threads that send them to peers, and takes them from those that receive.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use bytes::Bytes;
use disk::{Cause, Disk, DiskError};
use raft::{Body, MemberId, Message, SnapshotMeta};
use store::{SnapshotLoader, StateMachine};

use crate::fault::{Fault, chain_of};
use crate::snapshot_file::{BlockFile, Damage, Framer, Head, Piece, Scan, SnapshotReader};

/// The time after which a snapshot is dropped that nobody has begun to send, in ticks.
const OFFER_TICKS: u32 = 20;

/// This member's snapshots, for the threads that send and receive snapshots. It is cheap to
/// clone and can be used from every thread. It comes from [`crate::Replica::snapshot_store`].
#[derive(Clone, Debug)]
pub struct SnapshotStore {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) dir: PathBuf,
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
}

/// A snapshot for a peer.
#[derive(Debug)]
struct Offer {
    meta: SnapshotMeta,
    /// `None` once a sender has taken it.
    reader: Option<SnapshotReader>,
    liveness: Weak<()>,
    /// The time since it was offered.
    ticks: u32,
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

/// A snapshot that is being received. It is verified piece by piece. If it is dropped before it is
/// complete, the file is removed.
#[derive(Debug)]
pub struct SnapshotReceiver {
    snapshot_store: SnapshotStore,
    announced: Message,
    meta: SnapshotMeta,
    file: BlockFile,
    name: String,
    is_finished: bool,
    scan: Scan,
    /// Frames the chunks for the file, from the head to the end.
    framer: Option<Framer>,
    loader: SnapshotLoader,
}

impl SnapshotStore {
    pub(crate) fn new(
        disk: Arc<dyn Disk>,
        dir: PathBuf,
        cluster_id: u64,
        member_id: u64,
    ) -> SnapshotStore {
        let (inbox, next_file) = (Arc::default(), Arc::default());
        SnapshotStore { disk, dir, cluster_id, member_id, inbox, next_file }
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
            return Ok(reader);
        }
        Err(Fault::Snapshot(format!("{message} is outdated")))
    }

    /// Keeps a state for [`SnapshotStore::read`].
    pub(crate) fn offer(&self, to: MemberId, meta: SnapshotMeta, state: store::Snapshot) {
        let head = Head { cluster_id: self.cluster_id, member_id: self.member_id, meta };
        let reader = SnapshotReader::new(&head, state);
        let liveness = reader.liveness();
        let offer = Offer { meta: head.meta, reader: Some(reader), liveness, ticks: 0 };
        self.lock().offers.insert(to, offer);
    }

    /// Counts a tick, and returns the peers to which snapshots are being sent.
    pub(crate) fn tick_offers(&self) -> Vec<MemberId> {
        let offers = &mut self.lock().offers;
        offers.retain(|_, offer| {
            offer.ticks = offer.ticks.saturating_add(1);
            offer.reader.take_if(|_| offer.ticks > OFFER_TICKS);
            offer.liveness.strong_count() > 0
        });
        offers.iter().filter(|(_, offer)| offer.reader.is_none()).map(|(to, _)| *to).collect()
    }

    /// Begins to receive the snapshot that a peer's `InstallSnapshot` announces.
    ///
    /// # Errors
    ///
    /// As [`SnapshotReceiver::push`].
    pub fn receive(&self, message: &Message) -> Result<SnapshotReceiver, Fault> {
        let Body::InstallSnapshot { snapshot } = &message.body else {
            return Err(Fault::Snapshot(format!("{message} does not announce one")));
        };
        let number = self.next_file.fetch_add(1, Ordering::Relaxed);
        let name = format!("received-{:016x}-{number}.tmp", snapshot.meta.id.index.0);
        let file = BlockFile::create(self.disk.clone(), self.dir.join(&name))?;
        Ok(SnapshotReceiver {
            snapshot_store: self.clone(),
            announced: message.clone(),
            meta: snapshot.meta.clone(),
            file,
            name,
            is_finished: false,
            scan: Scan::default(),
            framer: None,
            loader: SnapshotLoader::new(),
        })
    }

    /// Removes a file if it exists. After a temporary error, the next start removes it.
    pub(crate) fn remove(&self, name: &str) -> Result<(), Fault> {
        ignore_missing_or_temporary(self.disk.remove(&self.dir.join(name)))
    }

    /// Like [`Self::remove`], but takes longer and hardly delays the log.
    pub(crate) fn remove_in_steps(&self, name: &str) -> Result<(), Fault> {
        ignore_missing_or_temporary(self.disk.remove_in_steps(&self.dir.join(name)))
    }

    /// Takes the snapshot that was received in this file, if it is complete.
    pub(crate) fn take(&self, file: &[u8]) -> Option<Received> {
        self.lock().received.take_if(|received| received.file.as_bytes() == file)
    }

    fn lock(&self) -> MutexGuard<'_, Inbox> {
        // The data is consistent even if a thread has panicked.
        self.inbox.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn ignore_missing_or_temporary(removed: Result<(), DiskError>) -> Result<(), Fault> {
    match removed {
        Err(error) if error.is_temporary() || matches!(error.cause(), Cause::NotFound) => Ok(()),
        removed => Ok(removed?),
    }
}

impl SnapshotReceiver {
    /// Receives the next bytes.
    ///
    /// # Errors
    ///
    /// [`Fault::Snapshot`] if the bytes are not a snapshot, or not the one that was announced, and
    /// a fault with [`Fault::is_full`] if there is no space for it. Both end only this transfer.
    /// After any other fault the member must stop.
    pub fn push(&mut self, piece: &[u8]) -> Result<(), Fault> {
        self.scan.push(piece);
        while let Some(piece) = self.scan.next().map_err(refused)? {
            match piece {
                Piece::Head(head) => {
                    self.check(&head)?;
                    // The head names this member now. The frames stay valid, because their
                    // checksums do not include the member.
                    let own = Head { member_id: self.snapshot_store.member_id, ..head };
                    let (encoded, framer) = own.encode();
                    self.file.pending.extend_from_slice(&encoded);
                    self.framer = Some(framer);
                }
                Piece::Chunk(chunk) => {
                    let taken = self.loader.push(&chunk);
                    taken.map_err(|error| Fault::Snapshot(chain_of(&error)))?;
                    let framer = self.framer.as_mut().expect("the head comes first");
                    framer.put_chunk(&mut self.file.pending, &chunk);
                }
                Piece::End => {
                    let framer = self.framer.take().expect("the head comes first");
                    framer.put_end(&mut self.file.pending);
                }
            }
            self.file.write_blocks()?;
        }
        Ok(())
    }

    /// Makes the snapshot durable, and returns the message for [`crate::Event::SnapshotReceived`].
    ///
    /// # Errors
    ///
    /// As [`SnapshotReceiver::push`].
    pub fn finish(mut self) -> Result<Message, Fault> {
        self.scan.finish().map_err(refused)?;
        let loader = std::mem::take(&mut self.loader);
        let state_machine = loader.finish().map_err(|error| Fault::Snapshot(chain_of(&error)))?;
        let bytes = self.file.write_rest()?;
        self.file.sync_all()?;
        let mut message = self.announced.clone();
        let Body::InstallSnapshot { snapshot } = &mut message.body else {
            unreachable!("only an `InstallSnapshot` is received")
        };
        snapshot.data = Bytes::copy_from_slice(self.name.as_bytes());
        let meta = self.meta.clone();
        let received = Received { file: self.name.clone(), meta, state_machine, bytes };
        self.snapshot_store.lock().received = Some(received);
        self.is_finished = true;
        Ok(message)
    }

    /// Checks that the snapshot is the announced one, and from this cluster.
    fn check(&self, head: &Head) -> Result<(), Fault> {
        let own = self.snapshot_store.cluster_id;
        if head.cluster_id != own {
            let found = head.cluster_id;
            return Err(Fault::Snapshot(format!("it is from cluster {found:x}, not {own:x}")));
        }
        let announced = &self.meta;
        if head.meta != *announced {
            let (announced, found) = (announced.id, head.meta.id);
            return Err(Fault::Snapshot(format!(
                "{announced} was announced, but it is at {found}"
            )));
        }
        Ok(())
    }
}

impl Drop for SnapshotReceiver {
    fn drop(&mut self) {
        if !self.is_finished {
            // If it cannot be removed now, the next start removes it.
            let _left_behind =
                self.snapshot_store.disk.remove(&self.snapshot_store.dir.join(&self.name));
        }
    }
}

fn refused(damage: Damage) -> Fault {
    let Damage { offset, expected, found } = damage;
    Fault::Snapshot(format!("at offset {offset}, expected {expected}, found {found}"))
}

#[cfg(test)]
mod tests {
    use raft::{EntryId, Index, Membership, Snapshot, Term};

    use super::*;

    #[test]
    fn offer_lasts_as_long_as_it_is_being_sent() {
        let store = SnapshotStore::new(Arc::new(disk::RealDisk::new()), PathBuf::new(), 1, 1);
        let (from, to, term) = (MemberId(1), MemberId(2), Term(1));
        let membership = Membership::of_voters([from, to]);
        let meta = SnapshotMeta { id: EntryId::new(Index(1), term), membership };
        let snapshot = Snapshot { meta: meta.clone(), data: Bytes::new() };
        let message = Message { from, to, term, body: Body::InstallSnapshot { snapshot } };

        store.offer(to, meta.clone(), StateMachine::new().snapshot());
        assert!((0..=OFFER_TICKS).all(|_| store.tick_offers().is_empty()));
        store.read(&message).unwrap_err();

        store.offer(to, meta, StateMachine::new().snapshot());
        let reader = store.read(&message).unwrap();
        assert!((0..=OFFER_TICKS).all(|_| store.tick_offers() == [to]));
        drop(reader);
        assert_eq!(store.tick_offers(), []);
    }
}
