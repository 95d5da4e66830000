//! Recognizes a directory that `etcdutl snapshot restore` has made, and that has never served.
//!
//! Its log has one entry of term 1 for each member, and a snapshot at the last of them. A leader
//! adds an entry of a later term, and a new cluster has no snapshot.

use std::collections::BTreeMap;
use std::path::Path;

use prost::Message;
use serde_json::Value;
use store::MemberAttributes;

use super::etcd_log::{Entry, EtcdLog};

/// The first file of a log.
const FIRST: &str = "0000000000000000-0000000000000000.wal";

/// `raftpb.ConfChange`. The context is the member as JSON.
#[derive(Message)]
struct Addition {
    #[prost(uint64, tag = "3")]
    id: u64,
    #[prost(bytes = "vec", tag = "4")]
    context: Vec<u8>,
}

/// The cluster that a restore was made for.
pub(crate) struct FreshRestore {
    pub(crate) cluster_id: u64,
    pub(crate) member_id: u64,
    pub(crate) members: BTreeMap<u64, MemberAttributes>,
}

/// Reads the directory of a log. Returns `None` for every other log.
pub(crate) fn fresh_restore(dir: &Path) -> Option<FreshRestore> {
    let paths = dir.read_dir().ok()?.flatten().map(|entry| entry.path());
    let mut logs = paths.filter(|path| path.extension().is_some_and(|it| it == "wal"));
    let log = logs.all(|path| path.ends_with(FIRST)).then(|| EtcdLog::read(dir, 0))?.ok()?;
    let members = log.entries.iter().map(member).collect::<Option<BTreeMap<_, _>>>()?;
    let (len, member_id) = (members.len() as u64, log.metadata.member);
    let is_fresh =
        (log.last(), log.snapshot()) == ((1, len), len) && members.contains_key(&member_id);
    is_fresh.then_some(FreshRestore { cluster_id: log.metadata.cluster, member_id, members })
}

fn member(entry: &Entry) -> Option<(u64, MemberAttributes)> {
    let Addition { id, context } = Addition::decode(&*entry.data).ok()?;
    let mut json: BTreeMap<String, Value> = serde_json::from_slice(&context).ok()?;
    let name = serde_json::from_value(json.remove("name")?).ok()?;
    let peer_urls = serde_json::from_value(json.remove("peerURLs")?).ok()?;
    Some((id, MemberAttributes { name, peer_urls, ..MemberAttributes::default() }))
}
