//! IDs of clusters and their members, computed like in etcd.
//!
//! ```text
//! member  = first 8 bytes, big-endian, of SHA-1(peer URLs, sorted, joined; token or unix seconds)
//! cluster = first 8 bytes, big-endian, of SHA-1(member IDs, sorted, 8 bytes big-endian each)
//! ```

use settings::Url;
use sha1::{Digest, Sha1};
use sha2::Sha256;
use store::{History, StateMachine};

/// Returns the ID of an initial member.
#[must_use]
pub(crate) fn member_id(peer_urls: &[Url], token: &str) -> u64 {
    let mut sorted: Vec<&str> = peer_urls.iter().map(Url::as_str).collect();
    sorted.sort_unstable();
    hash(&[sorted.concat().as_bytes(), token.as_bytes()])
}

/// Returns the ID of the cluster with these initial members.
#[must_use]
pub(crate) fn cluster_id(member_ids: impl IntoIterator<Item = u64>) -> u64 {
    let mut ids: Vec<u64> = member_ids.into_iter().collect();
    ids.sort_unstable();
    let bytes: Vec<u8> = ids.into_iter().flat_map(u64::to_be_bytes).collect();
    hash(&[&bytes])
}

/// Returns the ID of a cluster that is restored from a snapshot. `founded` is the ID that the
/// members would have without a snapshot. The result is the same on all members, and differs from
/// the ID of the old cluster even if the members are the same.
#[must_use]
pub(crate) fn restored_cluster_id(founded: u64, snapshot_hash: &[u8; 32]) -> u64 {
    hash(&[&founded.to_le_bytes(), snapshot_hash])
}

/// Returns the `snapshot_hash` for a file with this hash. Other flags than the default ones give
/// another state, and so another cluster.
#[must_use]
pub(crate) fn hash_with_flags(file: [u8; 32], passed_over: u64, history: History) -> [u8; 32] {
    let is_kept = history == History::Kept;
    if passed_over == super::REVISIONS_SKIPPED_MIN && !is_kept {
        return file;
    }
    Sha256::digest([&file[..], &passed_over.to_le_bytes(), &[is_kept.into()]].concat()).into()
}

/// Returns the `snapshot_hash` for a state from backups. Members agree on it only if they begin
/// with the same state, whichever files they have read.
#[must_use]
pub(crate) fn restored_hash(state: &StateMachine, passed_over: u64, history: History) -> [u8; 32] {
    let mut first = state.snapshot().into_state_machine();
    first.forget_source();
    first.reset_for_new_cluster(passed_over, history);
    Sha256::digest(first.digest().to_le_bytes()).into()
}

/// Returns the ID of the cluster that one member of a lost cluster begins: the first 8 bytes,
/// little-endian, of SHA-256(ID of the lost cluster, 8 bytes little-endian; approval). The operator
/// computes the same ID.
#[must_use]
pub(crate) fn recovered_cluster_id(lost: u64, approval: &str) -> u64 {
    let digest = Sha256::new().chain_update(lost.to_le_bytes()).chain_update(approval).finalize();
    u64::from_le_bytes(*digest.first_chunk::<8>().expect("SHA-256 has 32 bytes"))
}

fn hash(parts: &[&[u8]]) -> u64 {
    let mut hasher = Sha1::new();
    for part in parts {
        hasher.update(part);
    }
    let digest = hasher.finalize();
    let first = digest.first_chunk::<8>().expect("SHA-1 has 20 bytes");
    #[expect(clippy::big_endian_bytes, reason = "etcd's IDs are defined that way")]
    let id = u64::from_be_bytes(*first);
    id
}
