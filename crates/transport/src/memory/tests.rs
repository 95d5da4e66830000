//! Who gets memory, who waits, and who is closed.

use std::pin::pin;

use futures_util::FutureExt;
use futures_util::future::join_all;
use tokio::time::{sleep, timeout};

use super::*;

const MIB: usize = 1 << 20;
const LONG: Duration = Duration::from_secs(10);

/// Memory is short once clients hold 48 MiB.
const ROOM: Room =
    Room { capacity: 64 * MIB, reserve: 8 * MIB, short_from: 48 * MIB, is_critical: false };

fn memory(room: Room) -> Arc<Memory> {
    let plan = Plan::new(::memory::Inputs::container(256 * MIB));
    let memory = Memory::new(&plan);
    memory.resize(plan.clients, room);
    let reclaiming = Arc::clone(&memory);
    tokio::spawn(async move { reclaiming.reclaim().await });
    memory
}

/// Opens a connection that holds memory until it is closed.
fn hold(memory: &Arc<Memory>, kind: Use, bytes: usize) -> Arc<Account> {
    let account = memory.account();
    let (charge, registration) = (account.count(kind, bytes), account.register());
    tokio::spawn(async move {
        charge.account().closed().await;
        drop(registration);
    });
    account
}

fn verdict(account: &Account) -> Option<Limit> {
    account.closed().now_or_never()
}

#[tokio::test(start_paused = true)]
async fn one_connection_borrows_most_and_leaves_room_for_those_that_hold_less() {
    let memory = memory(ROOM);
    let fill = |span| {
        let mut calls = memory.account().charge(Use::Call);
        while calls.try_grow(span, 4096).is_ok() {}
        calls
    };
    let greedy = Vec::from_iter((0..100).map(|_| fill(Span::Lasting)));
    assert!(
        54 * MIB < greedy[0].bytes()
            && MIB / 4 < greedy[1].bytes()
            && memory.used() < ROOM.capacity
    );
    assert!(memory.account().try_reserve(Use::List, MIB).is_some());
    assert!(fill(Span::Short).account().must_pause());
    drop(greedy);
    assert_eq!(memory.used(), 0);
}

#[tokio::test(start_paused = true)]
async fn burst_waits_within_the_capacity_and_closes_no_active_connection() {
    let memory = memory(ROOM);
    let active = hold(&memory, Use::Watch, 20 * MIB);
    let answer = async |_| {
        let account = memory.account();
        let _list = Arc::clone(&account).reserve(Use::List, MIB).await.unwrap();
        let _values = account.reserve(Use::Values, MIB).await.unwrap();
        assert!(memory.used() <= ROOM.capacity);
        sleep(Duration::from_millis(100)).await;
    };
    join_all((0..800).map(answer)).await;
    assert_eq!(verdict(&active), None);
}

#[tokio::test(start_paused = true)]
async fn nobody_is_closed_while_evicting_values_can_make_room() {
    let memory = memory(Room { short_from: 100 * MIB, ..ROOM });
    let frozen = hold(&memory, Use::Answer, 60 * MIB);
    let mut waiting = pin!(memory.account().reserve(Use::List, MIB));
    timeout(LONG, &mut waiting).await.unwrap_err();
    assert_eq!((memory.wanted(), verdict(&frozen)), (MIB, None));
    memory.resize(memory.shares(), Room { capacity: 70 * MIB, ..ROOM });
    waiting.now_or_never().unwrap().unwrap();
}

#[tokio::test(start_paused = true)]
async fn shortage_closes_idle_connections_and_the_largest_holder_only_if_somebody_waits() {
    for kind in [Use::Answer, Use::Watch] {
        let memory = memory(ROOM);
        let holders =
            [(Use::Connection, MIB), (kind, 59 * MIB), (Use::Call, MIB), (Use::Connection, 8192)];
        let holders = holders.map(|(kind, bytes)| hold(&memory, kind, bytes));
        sleep(10 * STALL_TIMEOUT).await;
        assert!(holders.iter().all(|it| verdict(it).is_none()));
        timeout(LONG / 4, memory.account().reserve(Use::List, MIB)).await.unwrap().unwrap();
        let expected = [Some(Limit::IdleConnection), Some(Limit::LargestHolder), None, None];
        assert_eq!(holders.map(|it| verdict(&it)), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn request_for_more_than_there_is_ends_as_unavailable_and_delays_no_other() {
    let memory = memory(ROOM);
    let active = hold(&memory, Use::Watch, 20 * MIB);
    let greedy = tokio::spawn(memory.account().reserve(Use::List, 64 * MIB));
    sleep(LONG).await;
    assert!(memory.account().try_reserve(Use::List, 20 * MIB).is_some());
    assert_eq!(greedy.await.unwrap().unwrap_err().code(), tonic::Code::Unavailable);
    assert_eq!(verdict(&active), None);
}

#[tokio::test(start_paused = true)]
async fn answers_wait_for_the_unread_ones_of_their_own_connection() {
    let memory = memory(ROOM);
    let account = memory.account();
    let unread = account.count(Use::Answer, memory.shares().pace);
    let mut next = pin!(account.reserve(Use::Answer, MIB));
    timeout(10 * STALL_TIMEOUT, &mut next).await.unwrap_err();
    assert!(memory.account().try_reserve(Use::Answer, MIB).is_some());
    drop(unread);
    next.now_or_never().unwrap().unwrap();
}

#[tokio::test(start_paused = true)]
async fn without_a_memory_limit_a_client_that_leaves_much_unread_has_stalled() {
    let account = Memory::new(&Plan::default()).account();
    let mut closed = pin!(account.closed());
    timeout(LONG, &mut closed).await.unwrap_err();
    let _unread = account.count(Use::Answer, 16 * MIB);
    for _ in 0..10 {
        account.on_sent(PROGRESS_BYTES);
        timeout(STALL_TIMEOUT / 2, &mut closed).await.unwrap_err();
    }
    assert_eq!(timeout(3 * STALL_TIMEOUT, closed).await, Ok(Limit::SlowClient));
}

#[tokio::test(start_paused = true)]
async fn idle_connections_keep_out_no_watch_but_other_watches_do() {
    for (kind, is_admitted) in [(Use::Connection, true), (Use::Watch, false)] {
        let memory = memory(ROOM);
        let _crowd = hold(&memory, kind, 60 * MIB);
        for _ in 0..5 {
            memory.resize(memory.shares(), ROOM);
            sleep(Duration::from_millis(100)).await;
        }
        assert_eq!(memory.account().admits_watcher(), is_admitted);
    }
}

#[tokio::test(start_paused = true)]
async fn connection_that_waits_for_its_thread_is_not_idle() {
    let memory = memory(ROOM);
    let _watches = hold(&memory, Use::Watch, 60 * MIB);
    let [.., idle, queued] =
        [1, 1, 1, 1, 2, 2].map(|it| hold(&memory, Use::Connection, it * MIB / 4));
    queued.is_queued.store(true, Relaxed);
    for _ in 0..30 {
        memory.resize(memory.shares(), ROOM);
        sleep(Duration::from_millis(100)).await;
    }
    assert_eq!([idle, queued].map(|it| verdict(&it)), [Some(Limit::IdleConnection), None]);
}

#[tokio::test(start_paused = true)]
async fn client_whose_answers_pin_many_values_is_refused_and_then_closed_as_memory_runs_out() {
    let memory = memory(ROOM);
    let [slow, modest] = [(); 2].map(|()| hold(&memory, Use::Call, 4096));
    let _pinned = [slow.pin(100 * MIB).unwrap(), slow.pin(MIB).unwrap()];
    memory.resize(memory.shares(), Room { short_from: 0, ..ROOM });
    assert_eq!(slow.pin(MIB).unwrap_err().code(), tonic::Code::Unavailable);
    memory.resize(memory.shares(), Room { is_critical: true, ..ROOM });
    let _value = modest.pin(MIB).unwrap();
    sleep(LONG).await;
    assert_eq!([slow, modest].map(|it| verdict(&it)), [Some(Limit::LargestHolder), None]);
}

#[test]
fn streams_of_watches_leave_room_for_the_other_calls_of_their_connection() {
    let account = Memory::new(&Plan::default()).account();
    let mut watches = account.charge(Use::Call);
    while watches.try_grow(Span::Lasting, 4096).is_ok() {}
    account.charge(Use::Call).grow(100 * 4096).unwrap();
}
