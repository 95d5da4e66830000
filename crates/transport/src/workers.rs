//! A limited number of threads for blocking work that clients ask for.

use tokio::sync::Semaphore;
use tokio::task::{JoinError, JoinHandle, spawn_blocking};

/// Runs work in the order of its arrival. A thread keeps its turn, and all that the work owns,
/// until the work has ended, even if its client has gone.
#[derive(Debug)]
pub struct Workers(Semaphore);

impl Workers {
    /// Allows this many threads at a time.
    #[must_use]
    pub const fn new(threads: usize) -> Workers {
        Workers(Semaphore::const_new(threads))
    }

    /// Starts work as soon as a thread is free.
    pub async fn start<T: Send + 'static>(
        &'static self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> JoinHandle<T> {
        let turn = self.0.acquire().await;
        spawn_blocking(move || {
            let _turn = turn;
            reclaim_memory();
            work()
        })
    }

    /// Like [`Workers::start`], and waits for the result.
    ///
    /// # Errors
    ///
    /// The work has panicked, or the runtime is ending.
    pub async fn run<T: Send + 'static>(
        &'static self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, JoinError> {
        self.start(work).await.await
    }
}

/// Lets this thread reuse the memory of its earlier results, which others have freed.
///
/// mimalloc takes such memory back only at every hundredth allocation above 1 KiB, and has no safe
/// call for it. Without this, each thread would keep up to a hundred results of any size.
fn reclaim_memory() {
    for _ in 0..100 {
        drop(std::hint::black_box(Vec::<u8>::with_capacity(2 << 10)));
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn cancelled_work_keeps_its_turn_until_it_ends() {
        static ONE: Workers = Workers::new(1);
        let (end, ended) = std::sync::mpsc::channel::<()>();
        assert!(ONE.run(move || ended.recv()).now_or_never().is_none());
        assert!(ONE.start(|| ()).now_or_never().is_none(), "two run at once");
        drop(end);
        ONE.run(|| ()).await.unwrap();
    }
}
