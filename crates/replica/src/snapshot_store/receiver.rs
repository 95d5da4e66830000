//! Receives a snapshot from a peer.

use std::sync::Arc;

use bytes::Bytes;
use mvcc::{SegmentFiles, SegmentSink};
use raft::{Body, Message, SnapshotMeta};

use super::loading::{Loading, Step};
use super::{OwnSegments, Received, SnapshotStore};
use crate::block_file::BlockFile;
use crate::fault::{Fault, chain_of};
use crate::segment_files::SegmentWriter;
use crate::snapshot_file::{Damage, Framer, Head, Piece, Scan, Stock, segment_list, segment_piece};

/// A snapshot that is being received. It is verified piece by piece. If it is dropped before it is
/// complete, the file is removed. Complete segments stay for the next attempt.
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
    loading: Loading,
    /// Whether the values come in segments. The other chunks are then small enough to queue.
    has_segments: bool,
    segments: SegmentWriter,
    /// Whether the sender was told what this member has.
    has_offered_stock: bool,
    /// Those files, until the sender has said which of them it needs.
    offered: SegmentFiles,
    /// The size of the segments that are sent, if it is known, and of all that has arrived.
    announced_bytes: u64,
    arrived_bytes: u64,
}

impl SnapshotReceiver {
    pub(super) fn new(
        store: &SnapshotStore,
        message: &Message,
        number: u64,
    ) -> Result<Self, Fault> {
        let Body::InstallSnapshot { snapshot } = &message.body else {
            return Err(Fault::Snapshot(format!("{message} does not announce one")));
        };
        let name = format!("received-{:016x}-{number}.tmp", snapshot.meta.id.index.0);
        let file = BlockFile::create(store.disk.clone(), store.dir.join(&name))?;
        store.lock().receivers += 1;
        Ok(SnapshotReceiver {
            file,
            snapshot_store: store.clone(),
            announced: message.clone(),
            meta: snapshot.meta.clone(),
            name,
            is_finished: false,
            scan: Scan::default(),
            framer: None,
            loading: Loading::default(),
            has_segments: false,
            segments: store.segments.writer(),
            has_offered_stock: false,
            offered: SegmentFiles::new(),
            announced_bytes: 0,
            arrived_bytes: 0,
        })
    }

    /// Asks the replica to save the versions that it has only in its log, so that they need not be
    /// sent. It begins at its next tick. [`SnapshotReceiver::stock`] is correct without this.
    pub fn prepare_stock(&self) {
        let mut inbox = self.snapshot_store.lock();
        inbox.is_save_wanted = inbox.own.is_some();
    }

    /// Returns whether the replica has done what [`SnapshotReceiver::prepare_stock`] asks for.
    #[must_use]
    pub fn is_stock_ready(&self) -> bool {
        !self.snapshot_store.is_save_wanted()
    }

    /// Returns what this member has already, for [`crate::SnapshotReader::send_segments`]. `None`
    /// if it does not take segments. Takes time for each version on the disk.
    pub fn stock(&mut self) -> Option<Stock> {
        let mut inbox = self.snapshot_store.lock();
        if !inbox.takes_segments {
            return None;
        }
        if inbox.is_stock_suspect {
            inbox.spare.clear();
            return Some(Stock::default());
        }
        let files = self.snapshot_store.segments.all();
        let has_all =
            |own: &OwnSegments| own.base.segments.iter().all(|(it, _)| files.contains_key(it));
        let own = inbox.own.clone().filter(has_all);
        inbox.spare.clone_from(&files);
        drop(inbox);
        let base = own.map(|OwnSegments { mut base, segments }| {
            base.list_changes(&segments);
            base
        });
        let stock = Stock { files: files.keys().copied().collect(), base };
        (self.offered, self.has_offered_stock) = (files, true);
        Some(stock)
    }

    /// Receives the next bytes.
    ///
    /// # Errors
    ///
    /// [`Fault::Snapshot`] if the bytes are not a snapshot, or not the one that was announced, and
    /// a fault with [`Fault::is_full`] if there is no space for it. Both end only this transfer.
    /// After any other fault the member must stop.
    pub fn push(&mut self, piece: &[u8]) -> Result<(), Fault> {
        self.take_piece(piece).inspect_err(|fault| self.on_failed(fault))
    }

    /// Returns work that another thread can do while the next bytes are pushed, if there is new
    /// work. [`SnapshotReceiver::finish`] does what is left.
    #[must_use]
    pub fn loading(&self) -> Option<Loading> {
        self.loading.claim()
    }

    fn take_piece(&mut self, piece: &[u8]) -> Result<(), Fault> {
        self.arrived_bytes += piece.len() as u64;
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
                Piece::Chunk(chunk) => self.take_chunk(chunk)?,
                Piece::End => {
                    let framer = self.framer.take().expect("the head comes first");
                    framer.put_end(&mut self.file.pending);
                }
            }
            self.loading.check().map_err(|error| self.refuse(&error))?;
            self.file.write_blocks()?;
        }
        Ok(())
    }

    fn take_chunk(&mut self, chunk: Vec<u8>) -> Result<(), Fault> {
        if let Some((named, bytes)) = segment_list(&chunk) {
            (self.has_segments, self.announced_bytes) = (true, bytes);
            // What is left of earlier attempts may take the space that this one needs.
            self.snapshot_store.lock().spare.retain(|checksum, _| named.contains(checksum));
            let offered = std::mem::take(&mut self.offered).into_iter();
            let needed = offered.filter(|(checksum, _)| named.contains(checksum));
            needed.for_each(|(checksum, file)| self.loading.push(Step::Segment(checksum, file)));
            return Ok(());
        }
        match segment_piece(&chunk) {
            Some((checksum, [])) => {
                let file = self.segments.finish(checksum)?;
                self.snapshot_store.lock().spare.insert(checksum, Arc::clone(&file));
                self.loading.push(Step::Segment(checksum, file));
            }
            Some((_, bytes)) => self.segments.write(bytes)?,
            None => {
                let framer = self.framer.as_mut().expect("the head comes first");
                framer.put_chunk(&mut self.file.pending, &chunk);
                self.loading.push(Step::Chunk(chunk));
                if !self.has_segments {
                    self.loading.run();
                }
            }
        }
        Ok(())
    }

    fn on_failed(&self, fault: &Fault) {
        self.snapshot_store.on_failed(fault, self.announced_bytes.max(self.arrived_bytes));
    }

    /// Refuses a snapshot that cannot be loaded. This member's own files may be the cause, so the
    /// next attempt does without them.
    fn refuse(&self, error: &store::LoadError) -> Fault {
        self.snapshot_store.lock().is_stock_suspect = self.has_offered_stock;
        Fault::Snapshot(chain_of(error))
    }

    /// Makes the snapshot durable, and returns the message for [`crate::Event::SnapshotReceived`].
    ///
    /// # Errors
    ///
    /// As [`SnapshotReceiver::push`].
    pub fn finish(mut self) -> Result<Message, Fault> {
        self.scan.finish().map_err(refused)?;
        let state_machine = self.loading.finish().map_err(|error| self.refuse(&error))?;
        let bytes = self.sync().inspect_err(|fault| self.on_failed(fault))?;
        let mut message = self.announced.clone();
        let Body::InstallSnapshot { snapshot } = &mut message.body else {
            unreachable!("only an `InstallSnapshot` is received")
        };
        snapshot.data = Bytes::copy_from_slice(self.name.as_bytes());
        let meta = self.meta.clone();
        let received = Received { file: self.name.clone(), meta, state_machine, bytes };
        let mut inbox = self.snapshot_store.lock();
        (inbox.received, inbox.shortage) = (Some(received), None);
        drop(inbox);
        self.is_finished = true;
        Ok(message)
    }

    /// Makes the file durable, and returns its size in bytes.
    fn sync(&mut self) -> Result<u64, Fault> {
        let bytes = self.file.write_rest()?;
        self.file.sync_all()?;
        Ok(bytes)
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
        self.snapshot_store.lock().receivers -= 1;
        if !self.is_finished {
            self.loading.cancel();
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
