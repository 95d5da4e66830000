//! Snapshots of the state machine: a stream of bytes, split into chunks.
//!
//! ```text
//! stream = head chunk, chunks of leases, pieces of a file, snapshot of the keys (format: see mvcc)
//!
//! chunk    0       4       8              16               24
//!          "HFIM"  kind    payload bytes  checksum         payload
//!                  (u32)   (u64)          (u64)
//!
//! kind 1   0        4         8        16       20
//! head     format   zero      digest   leases   cluster; from format 2 on users and roles, and
//!          (u32)    (u32)     (u64)    (u32)    following; in format 3 the lineage
//!
//! kind 2   0          8                      16
//! each     ID (i64)   time to live in        remaining seconds (i64);
//! lease               seconds (i64)          zero if unknown
//!
//! kind 3   a piece of the file with which this cluster copies another one
//!
//! kind 4   instead of all of kind 3, in a stream that names segments: the checksums (each u64) of
//!          the segments with the pieces, in order
//!
//! cluster  list of: member (u64), name, list of: peer URL, list of: client URL, whether it
//!                   becomes a voter (u8)
//!          list of: removed member (u64)
//!          list of: member (u64), kind of an alarm (u8)
//!          cluster version and target of a downgrade: each 0 (u8), or 1 and a text
//!
//! lineage  0 (u8), or 1 and the ID of the history (u64)
//!          0 (u8), or 1 and the origin: history, revision, time, keys (each u64)
//!
//! users and roles: see the module `auth::encoding`; following: see `follow::encoding`
//! ```
//!
//! Numbers are little-endian. Lists and texts have the same format as in commands. A checksum is
//! the XXH64 hash of the 16 bytes before it, seeded with the checksum of the previous chunk, and
//! then of the payload, seeded with that hash. The chunks of the keys have the same format, with a
//! separate chain of checksums. The digest of the state machine connects both parts: it is computed
//! again after loading.
//!
//! Leases are sorted by ID. The keys attached to them are not included, because each key names its
//! lease. State machines with the same history give the same stream, byte for byte.

mod load;
#[cfg(test)]
mod tests;
mod verify;

use mvcc::{Revision, Unreadable, View, hash};

pub use self::load::{LoadError, SnapshotLoader};
pub use self::verify::{ChecksumError, ChecksumVerifier};
use crate::auth::Auth;
use crate::cluster::Cluster;
use crate::codec::length;
use crate::follow::Follow;
use crate::leases::LeaseTable;
use crate::lineage::Lineage;
use crate::saving::Saved;
use crate::state_machine::{StateMachine, digest_of};

const MAGIC: [u8; 4] = *b"HFIM";
/// The first bytes of chunks with keys.
const KEYS_MAGIC: [u8; 4] = *b"HFCK";
/// Format without users, roles and following. Written as long as there are none, so that members
/// that know only format 1 can read it.
const FIRST_FORMAT: u32 = 1;
/// Format with users, roles and following. Written as long as the history has no identity.
const SECOND_FORMAT: u32 = 2;
/// Format that also has the identity of the history.
const FORMAT: u32 = 3;
const HEAD: u32 = 1;
const LEASES: u32 = 2;
const PIECE: u32 = 3;
const PIECE_SEGMENTS: u32 = 4;
/// Size of an encoded lease in bytes.
const LEASE_BYTES: usize = 24;

/// Size of a chunk's header in bytes.
pub const CHUNK_HEADER_BYTES: usize = 24;
/// Size in bytes at which the payload of a chunk is complete. The head, and a chunk with a large
/// value, can be larger.
const CHUNK_BYTES: usize = 256 * 1024;

/// The state machine at one moment. It is immutable, costs a few pointers, and can be encoded on
/// any thread.
#[derive(Clone, Debug)]
pub struct Snapshot {
    view: View,
    leases: LeaseTable,
    cluster: Cluster,
    auth: Auth,
    follow: Follow,
    digest: u64,
}

/// Encodes a snapshot as a stream. Each call of `next` returns one chunk, and waits for the disk if
/// its values are cold. The stream ends after an error.
#[derive(Debug)]
pub struct Chunks {
    snapshot: Snapshot,
    /// The chunks that name the segments with the keys, if the stream is not to contain them.
    saved: Option<Vec<Vec<u8>>>,
    /// The checksums of the segments with the pieces, if the stream is not to contain them.
    piece_segments: Vec<u8>,
    stage: Stage,
    checksum: u64,
}

#[derive(Debug)]
enum Stage {
    Head,
    /// Next: the leases after this ID; `None` for all.
    Leases(Option<i64>),
    /// Next: the piece at this position.
    Pieces(u64),
    Keys(Box<mvcc::Snapshot>),
    Saved(std::vec::IntoIter<Vec<u8>>),
}

impl StateMachine {
    /// Returns a snapshot of the current state. This is cheap, but it keeps all later changes in
    /// memory.
    pub fn snapshot(&self) -> Snapshot {
        Snapshot {
            view: self.view(),
            leases: self.leases().clone(),
            cluster: self.cluster.clone(),
            auth: self.auth.clone(),
            follow: self.follow.clone(),
            digest: self.digest(),
        }
    }
}

impl Snapshot {
    /// Returns the revision of the keys.
    pub fn revision(&self) -> Revision {
        self.view.revision()
    }

    /// Returns the keys.
    pub fn view(&self) -> &View {
        &self.view
    }

    /// Returns the leases.
    pub fn leases(&self) -> &LeaseTable {
        &self.leases
    }

    /// Returns the users and roles.
    pub fn auth(&self) -> &Auth {
        &self.auth
    }

    /// Returns the state of following another cluster.
    pub fn follow(&self) -> &Follow {
        &self.follow
    }

    /// Returns the identity of the history.
    pub fn lineage(&self) -> Lineage {
        self.cluster.lineage
    }

    /// Returns [`StateMachine::digest`].
    pub fn digest(&self) -> u64 {
        self.digest
    }

    /// Returns the approximate size of the stream in bytes, to decide when to write a snapshot.
    pub fn bytes_hint(&self) -> u64 {
        let sizes = self.view.sizes();
        let bytes = sizes.live_bytes + sizes.past_bytes + self.leases.len() * LEASE_BYTES;
        bytes as u64 + self.follow.copied_bytes()
    }

    /// Returns the snapshot for a file that leaves the member: see [`Auth::without_secret`].
    pub fn without_secret(self) -> Snapshot {
        let auth = self.auth.without_secret();
        let digest = digest_of(&self.view, &self.leases, &self.cluster, &auth, &self.follow);
        Snapshot { auth, digest, ..self }
    }

    /// Starts encoding the snapshot.
    pub fn chunks(self) -> Chunks {
        let (saved, piece_segments) = Default::default();
        Chunks { snapshot: self, saved, piece_segments, stage: Stage::Head, checksum: 0 }
    }

    /// Starts encoding the snapshot without its keys and pieces. `saved` has these, and the stream
    /// names its segments.
    pub fn chunks_with(self, saved: &Saved) -> Chunks {
        let checksums = saved.pieces.segments().iter().map(|segment| segment.checksum());
        let piece_segments = checksums.flat_map(u64::to_le_bytes).collect();
        Chunks { saved: Some(saved.keys.chunks()), piece_segments, ..self.chunks() }
    }
}

/// Returns the size of a chunk, including its header, given only the header. Used to read chunks
/// from a file. Returns `None` if the header is invalid.
pub fn chunk_bytes(header: &[u8; CHUNK_HEADER_BYTES]) -> Option<u64> {
    let is_ours = header[..4] == MAGIC || header[..4] == KEYS_MAGIC;
    let payload = u64::from_le_bytes(header[8..16].try_into().expect("a header has 24 bytes"));
    if is_ours { payload.checked_add(CHUNK_HEADER_BYTES as u64) } else { None }
}

/// Returns the checksums of the segments with pieces that a chunk names, without verifying it. Most
/// chunks name none.
pub fn segments_of_pieces(chunk: &[u8]) -> Vec<u64> {
    let is_list = chunk.starts_with(&[MAGIC, PIECE_SEGMENTS.to_le_bytes()].concat());
    let payload = chunk.get(CHUNK_HEADER_BYTES..).filter(|_| is_list).unwrap_or_default();
    payload.as_chunks().0.iter().copied().map(u64::from_le_bytes).collect()
}

impl Chunks {
    fn head(&self) -> Vec<u8> {
        let Snapshot { auth, follow, cluster, .. } = &self.snapshot;
        let format = match cluster.lineage.is_new() {
            true if auth.is_new() && follow.is_new() => FIRST_FORMAT,
            true => SECOND_FORMAT,
            false => FORMAT,
        };
        let mut payload = format.to_le_bytes().to_vec();
        payload.extend_from_slice(&0_u32.to_le_bytes());
        payload.extend_from_slice(&self.snapshot.digest.to_le_bytes());
        length(&mut payload, self.snapshot.leases.len());
        self.snapshot.cluster.encode(&mut payload);
        if SECOND_FORMAT <= format {
            auth.encode_for_snapshot(&mut payload);
            follow.encode(&mut payload);
        }
        if format == FORMAT {
            cluster.encode_lineage(&mut payload);
        }
        payload
    }

    /// Returns the next payload of leases, and the ID of the last lease in it.
    fn leases(&self, after: Option<i64>) -> (Vec<u8>, Option<i64>) {
        let mut payload = Vec::new();
        let mut last = None;
        // No lease follows the one with the largest ID.
        let from = after.map_or(Some(i64::MIN), |id| id.checked_add(1));
        let leases = from.into_iter().flat_map(|from| self.snapshot.leases.iter_from(from));
        for lease in leases.take(CHUNK_BYTES / LEASE_BYTES) {
            payload.extend_from_slice(&lease.to_bytes());
            last = Some(lease.id);
        }
        (payload, last)
    }

    fn chunk(&mut self, kind: u32, payload: &[u8]) -> Vec<u8> {
        let mut chunk = Vec::with_capacity(CHUNK_HEADER_BYTES + payload.len());
        chunk.extend_from_slice(&MAGIC);
        chunk.extend_from_slice(&kind.to_le_bytes());
        chunk.extend_from_slice(&(payload.len() as u64).to_le_bytes());
        self.checksum = hash(payload, hash(&chunk, self.checksum));
        chunk.extend_from_slice(&self.checksum.to_le_bytes());
        chunk.extend_from_slice(payload);
        chunk
    }
}

impl Iterator for Chunks {
    type Item = Result<Vec<u8>, Unreadable>;

    fn next(&mut self) -> Option<Self::Item> {
        match &mut self.stage {
            Stage::Head => {
                self.stage = Stage::Leases(None);
                let payload = self.head();
                Some(Ok(self.chunk(HEAD, &payload)))
            }
            Stage::Leases(after) => {
                let after = *after;
                let (payload, last) = self.leases(after);
                if payload.is_empty() {
                    self.stage = Stage::Pieces(0);
                    return self.next();
                }
                self.stage = Stage::Leases(last);
                Some(Ok(self.chunk(LEASES, &payload)))
            }
            Stage::Pieces(_) if !self.piece_segments.is_empty() => {
                self.stage = Stage::Pieces(self.snapshot.follow.copied_bytes());
                let payload = std::mem::take(&mut self.piece_segments);
                Some(Ok(self.chunk(PIECE_SEGMENTS, &payload)))
            }
            Stage::Pieces(at) => {
                let at = *at;
                let piece = match self.snapshot.follow.file().piece_at(at) {
                    Ok(piece) => piece,
                    Err(lost) => {
                        self.stage = Stage::Saved(Vec::new().into_iter());
                        return Some(Err(lost));
                    }
                };
                let Some(piece) = piece else {
                    let keys = || mvcc::Snapshot::new(self.snapshot.view.clone(), CHUNK_BYTES);
                    self.stage = match self.saved.take() {
                        Some(chunks) => Stage::Saved(chunks.into_iter()),
                        None => Stage::Keys(Box::new(keys())),
                    };
                    return self.next();
                };
                self.stage = Stage::Pieces(at + piece.len() as u64);
                Some(Ok(self.chunk(PIECE, &piece)))
            }
            Stage::Keys(keys) => keys.next(),
            Stage::Saved(chunks) => chunks.next().map(Ok),
        }
    }
}
