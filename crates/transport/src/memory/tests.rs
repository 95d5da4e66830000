//! The limits of accounts, and when they give up answers.

use std::pin::pin;

use tokio::time::timeout;

use super::*;

const MIB: usize = 1 << 20;
const SHARES: ClientShares = ClientShares {
    connections: 10,
    calls: 16 * MIB,
    calls_of_one: 8 * MIB,
    long_requests: 4 * MIB,
    unsent: 8 * MIB,
};

#[test]
fn limits_hold_for_one_connection_and_for_all_but_leave_room_for_small_ones() {
    let memory = Memory::new(&SHARES);
    let [mut first, mut second] = [(); 2].map(|()| memory.account().charge(Use::Request));
    let mut third = memory.account().charge(Use::Call);
    first.grow(8 * MIB).unwrap();
    first.grow(1).unwrap_err();
    second.grow(6 * MIB).unwrap();
    second.grow(1).unwrap_err();
    third.grow(32 << 10).unwrap();
    third.grow(1).unwrap_err();
    memory.resize(&ClientShares { calls: 32 * MIB, ..SHARES });
    third.grow(MIB).unwrap();
    drop((first, second, third));
    assert_eq!([Use::Call, Use::Request].map(|kind| memory.total(kind)), [0, 0]);
}

#[test]
fn many_small_connections_do_not_exceed_the_limit() {
    let memory = Memory::new(&SHARES);
    let mut charges = Vec::from_iter((0..2000).map(|_| memory.account().charge(Use::Call)));
    assert_eq!(charges.iter_mut().filter_map(|it| it.grow(32 << 10).ok()).count(), 512);
}

#[tokio::test(start_paused = true)]
async fn answers_wait_for_unread_ones_and_a_client_that_reads_none_has_stalled() {
    let account = Memory::new(&SHARES).account();
    let mut room = pin!(std::future::poll_fn(|cx| account.poll_room(cx)));
    let unread = account.answer(2 * MIB).unwrap().attach(Bytes::from_static(b"answer"));
    let mut stalled = pin!(account.stalled());
    for _ in 0..10 {
        account.on_sent(PROGRESS_BYTES);
        timeout(STALL_TIMEOUT / 2, &mut stalled).await.unwrap_err();
    }
    timeout(3 * STALL_TIMEOUT, stalled).await.unwrap();
    timeout(STALL_TIMEOUT, &mut room).await.unwrap_err();
    drop(unread);
    room.await;
}

#[tokio::test(start_paused = true)]
async fn little_that_is_unread_is_given_up_only_while_others_wait() {
    let memory = Memory::new(&SHARES);
    let (idle, busy) = (memory.account(), memory.account());
    tokio::spawn(async move { memory.sweep().await });
    let _unread = (idle.answer(100).unwrap(), busy.answer(4 * MIB).unwrap());
    let mut stalled = pin!(idle.stalled());
    timeout(10 * STALL_TIMEOUT, &mut stalled).await.unwrap_err();
    tokio::spawn(std::future::poll_fn(move |cx| busy.poll_room(cx)));
    timeout(UNREAD_TIMEOUT, &mut stalled).await.unwrap_err();
    timeout(UNREAD_TIMEOUT, stalled).await.unwrap();
}

#[test]
fn streams_of_watches_leave_room_for_the_other_calls_of_their_connection() {
    let account = Memory::new(&SHARES).account();
    let mut watches = account.charge(Use::Call);
    while account.admits_watch() {
        watches.grow(4096).unwrap();
    }
    account.charge(Use::Call).grow(100 * 4096).unwrap();
}
