//! Sends a snapshot of everything that the member stores: etcd's database file, and its SHA-256.
//!
//! The file is planned and created on blocking threads, a few pages at a time.

use std::sync::Arc;
use std::time::Instant;

use bytes::BytesMut;
use etcd_api::{Refusal, etcdserverpb as api};
use member::refused;
use mvcc::Unreadable;
use raft::EntryId;
use sha2::{Digest, Sha256};
use store::EtcdFile;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Status};
use transport::Workers;
use transport::expiring::{UNUSED_MAX, drop_in_background};

use super::MaintenanceService;
use super::downgrade::storage_version;
use crate::admission::{Learner, WhileServing};
use crate::answer::outgrown;
use crate::authentication::Sender;

static WORKERS: Workers = Workers::new(4);

/// Memory that a snapshot takes for each key, in bytes.
const KEY_BYTES: usize = 32;

/// Size of a part in bytes, as in etcd. The last parts may be smaller.
const PART_BYTES: usize = 32 * 1024;

/// Number of parts that are created together, and that may wait for the connection.
const PARTS_AT_ONCE: usize = 16;

/// The stream of parts of a snapshot.
pub(super) type Parts = ReceiverStream<Result<api::SnapshotResponse, Status>>;

impl MaintenanceService {
    pub(super) async fn send_snapshot(
        &self,
        request: Request<api::SnapshotRequest>,
    ) -> Result<WhileServing<Parts>, Status> {
        let (admission, client) = (self.admission.clone(), Sender::of(&request));
        let published = admission.admit_admin(&client, request.metadata(), Learner::Serves).await?;
        let client = admission.authenticator().prove(&published.auth, client);
        let bytes = published.view.sizes().keys * KEY_BYTES + 4 * PARTS_AT_ONCE * PART_BYTES;
        drop(published);
        let reserved = transport::Account::current().reserve(transport::Use::List, bytes).await?;
        let published = admission.handle().published();
        let version = storage_version(&published);
        let EntryId { index, term } = published.applied;
        let snapshot = self.admission.handle().snapshot().await.map_err(refused)?;
        let differs = admission.handle().consistency().message().differs();
        let file = if differs { EtcdFile::marked } else { EtcdFile::new };
        let (sender, parts) = mpsc::channel(PARTS_AT_ONCE + 1);
        // Without room for an error, a snapshot that is cut short would end like a whole one.
        let end = sender.clone().try_reserve_owned().expect("the channel is empty");
        let (metrics, outgrown) = (Arc::clone(&self.metrics), outgrown(admission.handle()));
        tokio::spawn(async move {
            let begun = Instant::now();
            let plan = move || SnapshotParts::new(file(&snapshot, index.0, term.0), version);
            let mut snapshot = WORKERS.run(plan).await.ok();
            let check = || admission.check_admin(&admission.handle().published(), &client);
            let sent = tokio::select! {
                sent = send(&mut snapshot, &sender, check) => sent,
                () = outgrown => Err(too_slow()),
            };
            match sent {
                Ok(()) => metrics.member.disk.snapshot_send.observe(begun.elapsed()),
                Err(status) => drop(end.send(Err(status))),
            }
            drop_in_background(Some((snapshot, reserved)));
        });
        let parts = ReceiverStream::new(parts);
        Ok(self.admission.while_serving(request.metadata(), parts).despite_quarantine())
    }
}

fn too_slow() -> Status {
    transport::Limit::SlowClient.count();
    Status::aborted("holdfast: the snapshot was read too slowly: save it again")
}

/// Sends a snapshot. A blocking thread creates the parts when there is room for them, so a slow
/// client does not occupy a thread. `check` fails once the client has lost the permission.
async fn send(
    snapshot: &mut Option<SnapshotParts>,
    sender: &mpsc::Sender<Result<api::SnapshotResponse, Status>>,
    check: impl Fn() -> Result<(), Status>,
) -> Result<(), Status> {
    let stopped = || Status::from(Refusal::Stopped);
    loop {
        let Ok(Ok(room)) = timeout(UNUSED_MAX, sender.reserve_many(PARTS_AT_ONCE)).await else {
            return Err(too_slow());
        };
        check()?;
        let mut rest = snapshot.take().ok_or_else(stopped)?;
        let made = WORKERS.run(move || {
            let parts: Result<Vec<_>, _> = rest.by_ref().take(PARTS_AT_ONCE).collect();
            (rest, parts)
        });
        let (rest, parts) = made.await.map_err(|_| stopped())?;
        *snapshot = Some(rest);
        let parts = parts.map_err(refused)?;
        let is_last = parts.len() < PARTS_AT_ONCE;
        for (place, part) in room.zip(parts) {
            place.send(Ok(part));
        }
        if is_last {
            return Ok(());
        }
    }
}

/// Creates the parts of a snapshot.
struct SnapshotParts {
    pages: EtcdFile,
    version: String,
    /// Number of bytes that were not sent yet.
    left: u64,
    hash: Sha256,
    buffer: BytesMut,
    stage: Stage,
}

#[derive(Clone, Copy)]
enum Stage {
    Snapshot,
    Digest,
    Ended,
}

impl SnapshotParts {
    fn new(pages: EtcdFile, version: String) -> SnapshotParts {
        SnapshotParts {
            left: pages.len_bytes(),
            pages,
            version,
            hash: Sha256::new(),
            buffer: BytesMut::new(),
            stage: Stage::Snapshot,
        }
    }

    fn part(&self, blob: BytesMut) -> api::SnapshotResponse {
        let (blob, version) = (blob.freeze(), self.version.clone());
        api::SnapshotResponse { header: None, remaining_bytes: self.left, blob, version }
    }
}

impl Iterator for SnapshotParts {
    type Item = Result<api::SnapshotResponse, Unreadable>;

    fn next(&mut self) -> Option<Self::Item> {
        match self.stage {
            Stage::Snapshot => {}
            Stage::Digest => {
                self.stage = Stage::Ended;
                let digest = BytesMut::from(&self.hash.finalize_reset()[..]);
                return Some(Ok(self.part(digest)));
            }
            Stage::Ended => return None,
        }
        while self.buffer.len() < PART_BYTES
            && let Some(page) = self.pages.next()
        {
            match page {
                Ok(page) => self.buffer.extend_from_slice(&page),
                Err(lost) => return Some(Err(lost)),
            }
        }
        if self.buffer.is_empty() {
            self.stage = Stage::Digest;
            return self.next();
        }
        let part = self.buffer.split_to(PART_BYTES.min(self.buffer.len()));
        self.hash.update(&part);
        self.left -= part.len() as u64;
        Some(Ok(self.part(part)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn snapshot_that_nobody_reads_ends_with_an_error() {
        let (sender, _parts) = mpsc::channel(PARTS_AT_ONCE);
        let _unread = sender.reserve().await;
        let sent = send(&mut None, &sender, || Ok(())).await;
        assert_eq!(sent.unwrap_err().code(), tonic::Code::Aborted);
    }
}
