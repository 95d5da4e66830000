//! The maintenance service.

use sha2::{Digest, Sha256};

use super::member::MEMBER;
use super::*;

#[tokio::test]
async fn status_tells_what_clients_choose_by() {
    let (_member, mut clients) = Clients::alone().await;
    clients.put("k", "v").await;
    let status = clients.maintenance.status(api::StatusRequest {}).await.unwrap().into_inner();
    assert_eq!((status.version.as_str(), status.leader), ("3.7.1", MEMBER));
    let header = status.header.unwrap();
    assert_eq!((header.revision, header.raft_term), (2, status.raft_term));
    assert!(status.raft_index > 1, "{status:?}");
    assert!(status.raft_applied_index <= status.raft_index, "{status:?}");
    assert_eq!((status.errors.len(), status.is_learner), (0, false));
    assert_eq!(status.db_size_quota, 20_000_000);
    assert_eq!(status.db_size, status.db_size_in_use);
    assert_eq!(status.downgrade_info, Some(api::DowngradeInfo::default()));
}

async fn alarm(
    clients: &mut Clients,
    action: i32,
    alarm: i32,
) -> Result<api::AlarmResponse, Status> {
    let request = api::AlarmRequest { action, member_id: MEMBER, alarm };
    clients.maintenance.alarm(request).await.map(tonic::Response::into_inner)
}

#[tokio::test]
async fn alarm_is_raised_listed_and_lowered() {
    let (_member, mut clients) = Clients::alone().await;
    let raised = vec![api::AlarmMember { member_id: MEMBER, alarm: 2 }];
    assert_eq!(alarm(&mut clients, 1, 2).await.unwrap().alarms, raised);
    for (kind, listed) in [(0, raised.clone()), (1, vec![]), (2, raised.clone())] {
        assert_eq!(alarm(&mut clients, 0, kind).await.unwrap().alarms, listed, "kind {kind}");
    }
    let status = clients.maintenance.status(api::StatusRequest {}).await.unwrap().into_inner();
    assert_eq!(status.errors, [format!("memberID:{MEMBER} alarm:CORRUPT")]);
    assert_eq!(alarm(&mut clients, 2, 2).await.unwrap().alarms, raised);
    assert_eq!(alarm(&mut clients, 0, 0).await.unwrap().alarms, []);
    assert_eq!(alarm(&mut clients, 1, 0).await.unwrap().alarms, []);
}

#[tokio::test]
async fn numbers_that_stand_for_nothing_are_refused() {
    let (_member, mut clients) = Clients::alone().await;
    for (action, kind) in [(3, 0), (-1, 1), (0, 3), (1, -1)] {
        let status = alarm(&mut clients, action, kind).await.unwrap_err();
        assert_eq!(status.code(), Code::InvalidArgument, "{status}");
    }
    let downgrade = api::DowngradeRequest { action: 3, version: "3.6".to_owned() };
    assert_refused(clients.maintenance.downgrade(downgrade).await, Refusal::UnknownMethod);
}

#[tokio::test]
async fn hashes_are_of_what_is_stored() {
    let (_member, mut clients) = Clients::alone().await;
    let at = |revision| api::HashKvRequest { revision };
    clients.put("k", "1").await;
    let first = clients.maintenance.hash_kv(at(0)).await.unwrap().into_inner();
    assert_eq!((first.compact_revision, first.hash_revision), (-1, 2));
    let hash = clients.maintenance.hash(api::HashRequest {}).await.unwrap().into_inner();
    clients.put("k", "2").await;
    let again = clients.maintenance.hash_kv(at(2)).await.unwrap().into_inner();
    assert_eq!((again.hash, again.header.unwrap().revision), (first.hash, 3));
    let second = clients.maintenance.hash_kv(at(0)).await.unwrap().into_inner();
    assert_ne!(second.hash, first.hash);
    let other = clients.maintenance.hash(api::HashRequest {}).await.unwrap().into_inner();
    assert_ne!(other.hash, hash.hash);
    assert_refused(clients.maintenance.hash_kv(at(4)).await, Refusal::FutureRevision);
}

/// Corresponds to etcd's `TestVerifyHashKVAfterCompactAndDefrag`.
#[tokio::test]
async fn hash_is_the_same_after_a_compaction_and_a_defragmentation() {
    let (_member, mut clients) = Clients::alone().await;
    for value in ["1", "2", "3"] {
        clients.put("k", value).await;
    }
    let at = api::HashKvRequest { revision: 4 };
    let before = clients.maintenance.hash_kv(at).await.unwrap().into_inner();
    let compact = api::CompactionRequest { revision: 4, physical: true };
    clients.kv.compact(compact).await.unwrap();
    clients.maintenance.defragment(api::DefragmentRequest {}).await.unwrap();
    let after = clients.maintenance.hash_kv(at).await.unwrap().into_inner();
    assert_eq!(after, before);
    let now = clients.maintenance.hash_kv(api::HashKvRequest { revision: 0 }).await.unwrap();
    assert_eq!((now.get_ref().compact_revision, now.get_ref().hash_revision), (4, 4));
}

#[tokio::test]
async fn snapshot_is_whole_and_signed() {
    let (member, mut clients) = Clients::alone().await;
    for at in 0..50 {
        clients.put(&format!("k{at}"), &"v".repeat(2_000)).await;
    }
    let parts = clients.maintenance.snapshot(api::SnapshotRequest {}).await.unwrap();
    let parts: Vec<_> = parts.into_inner().map(Result::unwrap).collect().await;
    let bytes: Vec<u8> = parts.iter().flat_map(|part| part.blob.to_vec()).collect();
    assert_eq!(bytes.len() % 512, 32);
    let (snapshot, digest) = bytes.split_at(bytes.len() - 32);
    assert_eq!(Sha256::digest(snapshot)[..], *digest);
    let raft::EntryId { index, term } = member.handle.published().applied;
    let stored = member.handle.snapshot().await.unwrap();
    let expected = store::EtcdFile::new(&stored, index.0, term.0)
        .map(Result::unwrap)
        .collect::<Vec<_>>()
        .concat();
    assert!(snapshot == expected, "it is not etcd's file");
    let mut left = snapshot.len();
    for part in &parts[..parts.len() - 1] {
        left -= part.blob.len();
        assert_eq!(part.remaining_bytes, left as u64);
    }
}

#[tokio::test]
async fn leadership_goes_only_to_voters() {
    let (_member, mut clients) = Clients::alone().await;
    let to = |target_id| api::MoveLeaderRequest { target_id };
    assert_refused(clients.maintenance.move_leader(to(99)).await, Refusal::BadTransferee);
    assert!(
        clients.maintenance.move_leader(to(MEMBER)).await.is_ok(),
        "a transfer to the leader itself fails"
    );
    let member = Member::without_leader();
    let mut clients = Clients::of(&member);
    assert_refused(clients.maintenance.move_leader(to(2)).await, Refusal::NotLeader);
}

#[tokio::test]
async fn cluster_goes_back_to_the_version_before_and_to_no_other() {
    let (member, mut clients) = Clients::alone().await;
    let mut downgrade = async |action, version: &str| {
        let request = api::DowngradeRequest { action, version: version.to_owned() };
        clients.maintenance.downgrade(request).await.map(|answer| answer.into_inner().version)
    };
    let (validate, enable, cancel) = (0, 1, 2);
    let refused = Refusal::ClusterVersionUnavailable;
    assert_refused(downgrade(validate, "3.6").await, refused);
    let version = store::Command::ClusterVersion { version: "3.7.0".to_owned() };
    member.handle.propose(version).await.unwrap();
    assert_refused(downgrade(validate, "three").await, Refusal::WrongDowngradeVersion);
    assert_refused(downgrade(validate, "3.5").await, Refusal::InvalidDowngradeTarget);
    assert_eq!(downgrade(validate, "3.6").await.unwrap(), "3.7");
    assert_eq!(downgrade(enable, "3.6.0").await.unwrap(), "3.7");
    assert_refused(downgrade(enable, "3.6").await, Refusal::DowngradeInProgress);
    assert_eq!(member.handle.published().downgrade.as_deref(), Some("3.6.0"));
    assert_eq!(downgrade(cancel, "").await.unwrap(), "3.7");
    assert_eq!(downgrade(cancel, "").await.unwrap(), "3.7");
    assert_eq!(member.handle.published().downgrade, None);
}

#[tokio::test]
async fn member_is_not_ready_before_the_cluster_has_a_version() {
    let member = Member::alone().await;
    let handle = &member.handle;
    let name = || "ready".to_owned();
    let id = handle.identity().member_id;
    let publish = store::Command::Publish { member: id, name: name(), client_urls: Vec::new() };
    handle.propose(publish).await.unwrap();
    let ready = ::member::background::publish(handle.clone(), name(), Vec::new());
    let mut ready = std::pin::pin!(ready);
    assert_eq!(futures_util::FutureExt::now_or_never(&mut ready), None);
    handle.propose(store::Command::ClusterVersion { version: "3.7.0".to_owned() }).await.unwrap();
    ready.await;
}
