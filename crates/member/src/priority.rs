//! Runs long work so that it leaves the processors to the requests of clients.

use std::thread;

/// Gives the work a tenth of a processor that others want too, so that it still ends.
const NICENESS: i32 = 10;

/// Runs work with low priority, and waits for it. It gets a thread of its own, because a thread
/// cannot raise its priority again.
pub(crate) fn run_low<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    let mut work = Some(work);
    let mut run = || work.take().expect("the work runs once")();
    let joined = thread::scope(|scope| {
        let thread =
            thread::Builder::new().name("background".to_owned()).spawn_scoped(scope, || {
                // On Linux, this concerns only the calling thread.
                let _is_lowered = rustix::process::nice(NICENESS);
                run()
            });
        thread.map(thread::ScopedJoinHandle::join)
    });
    match joined {
        Ok(done) => done.unwrap_or_else(|panic| std::panic::resume_unwind(panic)),
        // There are no more threads.
        Err(_) => run(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_work_has_low_priority() {
        let niceness = || rustix::process::getpriority_process(None).unwrap();
        let before = niceness();
        assert_eq!(run_low(niceness), (before + NICENESS).min(19));
        assert_eq!(niceness(), before);
    }
}
