//! Decides which tests run at the same time.
//!
//! Tests of processes mostly wait, and have time limits. The others mostly compute. So each kind
//! has its own threads.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use anyhow::Result;

use crate::levels::runs_alone;
use crate::record::Entry;
use crate::testing::Test;

/// Number of lines about the progress of a long run.
const PROGRESS_LINES: usize = 20;

/// Tests that several threads take in order.
#[derive(Default)]
struct Queue<'a> {
    tests: Vec<(usize, &'a Test)>,
    next: AtomicUsize,
}

/// Calls `work` once for each test, with its position. Returns all results.
pub(super) fn run(
    tests: &[&Test],
    cores: usize,
    work: impl Fn(usize, &Test) -> Result<Vec<Entry>> + Sync,
) -> Result<Vec<Entry>> {
    let [mut alone, mut processes, mut others] = <[Queue<'_>; 3]>::default();
    for (number, test) in tests.iter().enumerate() {
        let queue = match (runs_alone(&test.name), test.starts_processes()) {
            (true, _) => &mut alone,
            (false, true) => &mut processes,
            (false, false) => &mut others,
        };
        queue.tests.push((number, test));
    }
    let ended = AtomicUsize::new(0);
    let drain = |queue: &Queue<'_>| -> Result<Vec<Entry>> {
        let mut entries = Vec::new();
        while let Some((at, test)) = queue.tests.get(queue.next.fetch_add(1, Ordering::Relaxed)) {
            entries.extend(work(*at, test)?);
            let ended = ended.fetch_add(1, Ordering::Relaxed) + 1;
            if ended.is_multiple_of((tests.len() / PROGRESS_LINES).max(10)) {
                println!("{ended} of {} tests have run", tests.len());
            }
        }
        Ok(entries)
    };
    let results: Result<Vec<Vec<Entry>>> = thread::scope(|scope| {
        let queues = [&processes, &others].repeat(cores);
        let threads = Vec::from_iter(queues.into_iter().map(|queue| scope.spawn(|| drain(queue))));
        threads.into_iter().map(|thread| thread.join().expect("no thread panics")).collect()
    });
    let mut entries = results?.concat();
    entries.extend(drain(&alone)?);
    Ok(entries)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::Verdict;

    #[test]
    fn each_test_runs_once_and_one_that_must_be_alone_runs_last() {
        let test = |(package, name): (&str, &str)| Test {
            package: package.to_owned(),
            target: "suite".to_owned(),
            name: name.to_owned(),
            executable: "test".into(),
            directory: ".".into(),
        };
        let tests = [("tests", "a::alone_a"), ("tests", "b"), ("wal", "c"), ("wal", "d")].map(test);
        let ended = AtomicUsize::new(0);
        let entries = run(&tests.each_ref(), 2, |number, test| {
            assert_eq!(ended.fetch_add(1, Ordering::SeqCst) == 3, number == 0, "{test:?}");
            Ok(vec![Entry::new(&test.name, Verdict::Failed(None))])
        });
        let mut names = Vec::from_iter(entries.unwrap().into_iter().map(|entry| entry.name));
        names.sort();
        assert_eq!(names, ["a::alone_a", "b", "c", "d"]);
    }
}
