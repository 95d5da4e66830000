//! Keeps connections from holding up the other tasks of their thread, such as Raft.
//!
//! tokio runs ready tasks in the order of their arrival. So after a burst, a heartbeat would wait
//! for one turn of each of thousands of connections.

use std::cell::Cell;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::ready;
use std::time::{Duration, Instant};

use tokio::sync::{Mutex, Semaphore};
use tokio::task::yield_now;

/// Time for which connections run before other tasks do.
pub(crate) const SLICE: Duration = Duration::from_millis(2);

/// Number of waiting connections that continue together, so that their requests share a batch.
const TOGETHER: usize = 128;

thread_local! {
    /// The number of the current slice, and how much of it is spent.
    static SPENT: Cell<(u64, Duration)> = const { Cell::new((0, Duration::ZERO)) };
    static WAITING: Arc<Semaphore> = Arc::new(Semaphore::new(TOGETHER));
    /// The queue of the connections that have long turns.
    static LONG_TURNS: Arc<Mutex<()>> = Arc::default();
}

/// Runs a connection within the slices of this thread. `is_queued` is set while it waits for one.
pub(crate) fn sliced<F: Future>(
    mut work: Pin<&mut F>,
    is_queued: &AtomicBool,
) -> impl Future<Output = F::Output> {
    let mut waiting = None;
    poll_fn(move |cx| {
        if waiting.is_some() || SLICE <= SPENT.get().1 {
            is_queued.store(true, Ordering::Relaxed);
            ready!(waiting.get_or_insert_with(|| Box::pin(next_slice())).as_mut().poll(cx));
            waiting = None;
            is_queued.store(false, Ordering::Relaxed);
        }
        let begun = Instant::now();
        let polled = work.as_mut().poll(cx);
        let (number, spent) = SPENT.get();
        SPENT.set((number, spent + begun.elapsed()));
        polled
    })
}

async fn next_slice() {
    let _place = WAITING.with(Arc::clone).acquire_owned().await;
    while let (number, spent) = SPENT.get()
        && SLICE <= spent
    {
        yield_now().await;
        if SPENT.get().0 == number {
            SPENT.set((number + 1, Duration::ZERO));
        }
    }
}

/// Waits after a long turn. Such connections continue one at a time, and all other tasks run in
/// between, so that a small request waits for one long turn and not for one of each connection.
pub(crate) async fn give_way() {
    let _first = LONG_TURNS.with(Arc::clone).lock_owned().await;
    yield_now().await;
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicUsize;

    use super::*;

    #[tokio::test]
    async fn other_task_runs_before_the_connections_that_were_ready_first() {
        let (turns, mut connections) = (Arc::new(AtomicUsize::new(0)), tokio::task::JoinSet::new());
        for turns in vec![Arc::clone(&turns); 2 * TOGETHER] {
            let turn = async move {
                std::thread::sleep(SLICE);
                turns.fetch_add(1, Ordering::Relaxed)
            };
            connections.spawn(async { sliced(std::pin::pin!(turn), &AtomicBool::default()).await });
        }
        let before = tokio::spawn(async move { turns.load(Ordering::Relaxed) }).await.unwrap();
        assert!(before < 4, "it has waited for {before} connections");
        assert_eq!(connections.join_all().await.len(), 2 * TOGETHER);
    }
}
