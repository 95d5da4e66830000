//! Locks and elections.

use etcd_api::v3electionpb::election_client::ElectionClient;
use etcd_api::v3electionpb::{self as election, LeaderKey};
use etcd_api::v3lockpb::lock_client::LockClient;
use etcd_api::v3lockpb::{LockRequest, UnlockRequest};

use super::*;

fn service(member: &Member) -> (Admission, WatchService) {
    let admission = member.admission();
    let watch = WatchService::new(admission.clone(), LIMITS, &member.metrics);
    (admission, watch)
}

fn locks(member: &Member) -> LockClient<LockServer<LockService>> {
    let (admission, watch) = service(member);
    LockClient::new(LockServer::new(LockService::new(admission, watch, &member.metrics)))
}

fn elections(member: &Member) -> ElectionClient<ElectionServer<ElectionService>> {
    let (admission, watch) = service(member);
    let service = ElectionService::new(admission, watch, &member.metrics);
    ElectionClient::new(ElectionServer::new(service))
}

fn lock() -> LockRequest {
    LockRequest { name: bytes("l"), lease: 0 }
}

/// Waits until the queue has this number of keys.
async fn await_len(clients: &mut Clients, name: &str, len: i64) {
    while clients.range(&format!("{name}/"), &format!("{name}0")).await.count != len {
        tokio::task::yield_now().await;
    }
}

#[tokio::test]
async fn lock_passes_from_one_client_to_the_next() {
    let (member, mut clients) = Clients::alone().await;
    let mut holder = locks(&member);
    let first = holder.lock(lock()).await.unwrap().into_inner();
    let mut waits = locks(&member);
    let second = tokio::spawn(async move { waits.lock(lock()).await });
    await_len(&mut clients, "l", 2).await;
    assert!(!second.is_finished(), "two clients have the lock");
    let unlocked = holder.unlock(UnlockRequest { key: first.key }).await.unwrap().into_inner();
    let second = second.await.unwrap().unwrap().into_inner();
    assert!(unlocked.header.unwrap().revision <= second.header.unwrap().revision);
    assert_eq!(clients.range(std::str::from_utf8(&second.key).unwrap(), "").await.count, 1);
}

#[tokio::test]
async fn client_that_stops_waiting_for_a_lock_blocks_nobody() {
    let (member, mut clients) = Clients::alone().await;
    let mut holder = locks(&member);
    let held = holder.lock(lock()).await.unwrap().into_inner();
    let mut waits = locks(&member);
    let gone = tokio::spawn(async move { waits.lock(lock()).await });
    await_len(&mut clients, "l", 2).await;
    gone.abort();
    await_len(&mut clients, "l", 1).await;
    assert_eq!(clients.range(std::str::from_utf8(&held.key).unwrap(), "").await.count, 1);
}

/// An old state keeps all keys in memory that it had, even if they were compacted since.
#[tokio::test]
async fn clients_that_wait_keep_no_old_state() {
    let (member, mut clients) = Clients::alone().await;
    let held = locks(&member).lock(lock()).await.unwrap().into_inner();
    let mut waits = locks(&member);
    let lock = tokio::spawn(async move { waits.lock(lock()).await });
    let observe = election::LeaderRequest { name: bytes("e") };
    let mut observed = elections(&member).observe(observe).await.unwrap().into_inner();
    let observer = tokio::spawn(async move { observed.next().await });
    await_len(&mut clients, "l", 2).await;
    // Both clients have looked at this state when their watches exist. The lock has two.
    while watch::watchers(&member) != "etcd_debugging_mvcc_watcher_total 3" {
        tokio::task::yield_now().await;
    }
    let old = Arc::downgrade(&member.handle.published());
    clients.put("a", "").await;
    let is_gone = async {
        while old.upgrade().is_some() {
            tokio::task::yield_now().await;
        }
    };
    let is_gone = tokio::time::timeout(Duration::from_secs(10), is_gone).await;
    assert!(is_gone.is_ok(), "a client that waits keeps an old state");
    assert!(!lock.is_finished() && !observer.is_finished(), "nothing has changed for them");
    locks(&member).unlock(UnlockRequest { key: held.key }).await.unwrap();
}

#[tokio::test]
async fn lock_is_lost_with_the_lease_of_the_client_that_waits() {
    let (member, mut clients) = Clients::alone().await;
    let grant = api::LeaseGrantRequest { ttl: 100, id: 7 };
    clients.lease.lease_grant(grant).await.unwrap();
    let held = locks(&member).lock(lock()).await.unwrap().into_inner();
    let mut waits = locks(&member);
    let expired =
        tokio::spawn(async move { waits.lock(LockRequest { name: bytes("l"), lease: 7 }).await });
    await_len(&mut clients, "l", 2).await;
    clients.lease.lease_revoke(api::LeaseRevokeRequest { id: 7 }).await.unwrap();
    let refused = expired.await.unwrap().unwrap_err();
    locks(&member).unlock(UnlockRequest { key: held.key }).await.unwrap();
    assert_eq!((refused.code(), refused.message()), (Code::Unknown, "mutex: session is expired"));
}

#[tokio::test]
async fn observer_sees_each_value_and_the_next_leader() {
    let (member, mut clients) = Clients::alone().await;
    let mut first = elections(&member);
    let name = || bytes("e");
    let none = first.leader(election::LeaderRequest { name: name() }).await.unwrap_err();
    assert_eq!((none.code(), none.message()), (Code::Unknown, "election: no leader"));
    let observe = election::LeaderRequest { name: name() };
    let mut observed = elections(&member).observe(observe).await.unwrap().into_inner();
    let campaign =
        |value: &str| election::CampaignRequest { name: name(), lease: 0, value: bytes(value) };
    let elected = first.campaign(campaign("a")).await.unwrap().into_inner();
    let leader: LeaderKey = elected.leader.unwrap();
    let mut next = async || observed.next().await.unwrap().unwrap().kv.unwrap().value;
    assert_eq!(next().await, "a");
    for value in ["b", "c"] {
        let proclaim =
            election::ProclaimRequest { leader: Some(leader.clone()), value: bytes(value) };
        first.proclaim(proclaim).await.unwrap();
    }
    assert_eq!([next().await, next().await], ["b", "c"]);

    let mut waits = elections(&member);
    let second = campaign("d");
    let second = tokio::spawn(async move { waits.campaign(second).await });
    await_len(&mut clients, "e", 2).await;
    let resign = election::ResignRequest { leader: Some(leader.clone()) };
    first.resign(resign).await.unwrap();
    second.await.unwrap().unwrap();
    assert_eq!(next().await, "d");
    let late = election::ProclaimRequest { leader: Some(leader), value: bytes("x") };
    assert_eq!(first.proclaim(late).await.unwrap_err().message(), "election: not leader");
}

#[tokio::test]
async fn refused_campaign_has_resigned_when_it_answers() {
    let (member, mut clients) = Clients::alone().await;
    clients.kv.put(api::PutRequest { key: bytes("e/7"), ..Default::default() }).await.unwrap();
    let without_lease = election::CampaignRequest { name: bytes("e"), lease: 7, value: bytes("a") };
    elections(&member).campaign(without_lease).await.unwrap_err();
    assert!(
        member.admission().handle().published().view.get(b"e/7").is_none_or(|it| it.is_tombstone())
    );
}
