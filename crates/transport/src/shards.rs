//! The threads that serve client connections.

use std::future::Future;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, mpsc};
use std::{io, thread};

use tokio::runtime::{Builder, Handle};
use tokio::sync::oneshot;

/// The number of a shard, from 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ShardId(pub usize);

/// Single-threaded runtimes. A connection is served by one of them from beginning to end, so that
/// its data does not move between processors.
///
/// Without threads for clients, the runtime that calls [`Shards::here`] does all the work.
pub struct Shards {
    shards: Vec<Shard>,
}

struct Shard {
    runtime: Handle,
    /// Number of connections that the shard serves.
    load: Arc<AtomicUsize>,
    /// The shard's thread. `None` for the runtime of the caller.
    thread: Option<Thread>,
}

struct Thread {
    /// Stops the thread when it is dropped.
    stop: oneshot::Sender<()>,
    handle: thread::JoinHandle<()>,
}

/// A connection's assignment to a shard. Dropping it reduces the shard's load.
pub(crate) struct Assignment {
    load: Arc<AtomicUsize>,
}

impl Drop for Assignment {
    fn drop(&mut self) {
        self.load.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Shards {
    /// Creates a single shard, which is the current runtime.
    ///
    /// # Panics
    ///
    /// If there is no current runtime.
    #[must_use]
    pub fn here() -> Shards {
        let shard = Shard { runtime: Handle::current(), load: Arc::default(), thread: None };
        Shards { shards: vec![shard] }
    }

    /// Starts `count` shards, each with its own thread.
    ///
    /// # Errors
    ///
    /// If the system cannot provide another thread or file descriptor.
    pub fn spawn(count: usize) -> io::Result<Shards> {
        assert!(count > 0, "the number of shards must be at least 1");
        let shards = (0..count).map(Shard::spawn).collect::<io::Result<_>>()?;
        Ok(Shards { shards })
    }

    /// Returns the IDs of all shards.
    pub fn ids(&self) -> impl Iterator<Item = ShardId> {
        (0..self.shards.len()).map(ShardId)
    }

    /// Runs a task on a shard, beside its connections.
    pub fn run<F>(&self, id: ShardId, task: F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        self.shards[id.0].runtime.spawn(task);
    }

    /// Assigns a new connection to the shard with the fewest connections.
    pub(crate) fn assign(&self) -> (ShardId, Assignment) {
        let (index, shard) = self
            .shards
            .iter()
            .enumerate()
            .min_by_key(|(_, shard)| shard.load.load(Ordering::Relaxed))
            .expect("there is a shard");
        shard.load.fetch_add(1, Ordering::Relaxed);
        (ShardId(index), Assignment { load: Arc::clone(&shard.load) })
    }

    /// Returns the number of connections on all shards.
    pub(crate) fn connections_len(&self) -> usize {
        self.shards.iter().map(|shard| shard.load.load(Ordering::Relaxed)).sum()
    }
}

impl Shard {
    fn spawn(index: usize) -> io::Result<Shard> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let handle = runtime.handle().clone();
        let (stop, stopped) = oneshot::channel();
        let (started, start) = mpsc::channel();
        let thread = thread::Builder::new().name(format!("shard-{index}")).spawn(move || {
            // An error means that the starting thread has stopped waiting, so nothing is left to
            // do.
            let _ = started.send(());
            runtime.block_on(async {
                // Both a message and a dropped sender mean stop.
                let _ = stopped.await;
            });
            runtime.shutdown_background();
        })?;
        // The shard gets work only once its thread runs.
        start
            .recv()
            .map_err(|_| io::Error::other("the thread of a shard exited during its start"))?;
        let thread = Some(Thread { stop, handle: thread });
        Ok(Shard { runtime: handle, load: Arc::default(), thread })
    }
}

impl Drop for Shards {
    fn drop(&mut self) {
        for shard in &mut self.shards {
            if let Some(Thread { stop, handle }) = shard.thread.take() {
                drop(stop);
                // If the thread panicked, it has already printed the message.
                let _ = handle.join();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_go_to_the_shard_with_the_fewest() {
        let shards = Shards::spawn(2).unwrap();
        let (first, first_assignment) = shards.assign();
        let (second, _second_assignment) = shards.assign();
        assert_eq!((first, second), (ShardId(0), ShardId(1)));
        drop(first_assignment);
        let (third, _third_assignment) = shards.assign();
        assert_eq!(third, ShardId(0));
    }

    #[test]
    fn tasks_run_on_the_thread_of_their_shard() {
        let shards = Shards::spawn(2).unwrap();
        for id in shards.ids() {
            let (tell, told) = mpsc::channel();
            shards.run(id, async move {
                tell.send(thread::current().name().map(str::to_owned)).unwrap();
            });
            assert_eq!(told.recv().unwrap(), Some(format!("shard-{}", id.0)));
        }
    }
}
