//! Differential test: sends the same random operations to etcd and to Holdfast. Answers, revisions,
//! errors and watch events must be equal. `known` lists the permitted differences.
//!
//! ```text
//!  seed ─► generate ─► operations ─┬─► Driver (etcd) ────► text ─┐
//!                                  └─► Driver (holdfast) ► text ─┴─ equal? ─ no ─► shrink, print
//! ```
//!
//! Each sequence begins with new processes, so that the seed determines a run. Most tests compare
//! keys, leases and watches. One compares users, permissions, locks and elections.
//!
//! | variable | default | |
//! | --- | --- | --- |
//! | `DIFFERENTIAL_OPS` | 100000 | minimum number of operations to compare |
//! | `DIFFERENTIAL_SEED` | from `TESTS_SAMPLE` | first seed; set it to repeat a failed run |

use std::env;
use std::fmt;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use anyhow::Result;
use tests::programs::require;
use tests::{Cluster, Options, Server};

mod call;
mod driver;
mod generate;
mod known;
mod op;
mod shrink;

use driver::Driver;
use op::Op;

/// Default number of operations in a run.
const OPS_MIN: u64 = 100_000;
/// Number of operations in a sequence.
const SEQUENCE_LEN: usize = 1000;
/// Number of sequences that run at the same time.
const PAIRS: usize = 3;

/// The operations that are compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Topic {
    /// Keys, leases and watches, without authentication.
    Keys,
    /// Users and their permissions, locks and elections.
    Users,
}

/// Options of the two clusters that are compared.
#[derive(Clone, Debug)]
struct Pair {
    left: Options,
    right: Options,
    topic: Topic,
}

/// A difference between two clusters.
#[derive(Debug)]
struct Difference {
    /// Number of operations before it.
    at: usize,
    op: String,
    left: String,
    right: String,
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Difference { at, op, left, right } = self;
        let (op, left, right) = (cut(op), cut(left), cut(right));
        write!(f, "operation {at}, {op}\n left: {left}\nright: {right}")
    }
}

/// Truncates a long text.
fn cut(text: &str) -> String {
    const CHARS_MAX: usize = 2000;
    let mut cut: String = text.chars().take(CHARS_MAX).collect();
    cut.push_str(if cut.len() < text.len() { "…" } else { "" });
    cut
}

impl Pair {
    fn of(left: Options, right: Options) -> Pair {
        // With one member, elections do not matter, and a short timeout makes it start faster.
        let quick = ["--heartbeat-interval=20", "--election-timeout=200"];
        let slow = ["--heartbeat-interval=100", "--election-timeout=1000"];
        let timing = if right.members > 1 { slow } else { quick };
        let with_flags = |options: Options| {
            // The lowest cost, because a password is checked at every login.
            options.flags(&timing).flags(&["--bcrypt-cost=4"]).in_memory()
        };
        Pair { left: with_flags(left), right: with_flags(right), topic: Topic::Keys }
    }

    fn about(self, topic: Topic) -> Pair {
        Pair { topic, ..self }
    }

    /// Returns the operations for a seed.
    fn sequence(&self, seed: u64) -> Vec<Op> {
        let mut ops = match self.topic {
            Topic::Keys => generate::sequence(seed, SEQUENCE_LEN),
            Topic::Users => generate::users::sequence(seed, SEQUENCE_LEN),
        };
        if self.left.members != self.right.members {
            // The clusters have different members.
            ops.retain(|op| !matches!(op, Op::Members));
        }
        ops
    }

    /// Starts both clusters, executes a sequence on both, and returns the first difference.
    fn run(&self, ops: &[Op]) -> Result<Option<Difference>> {
        let left = Cluster::start(self.left.clone())?;
        let right = Cluster::start(self.right.clone())?;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        runtime.block_on(async {
            let (mut left, mut right) = (Driver::new(&left)?, Driver::new(&right)?);
            for (at, op) in ops.iter().enumerate() {
                let (left, right) = tokio::join!(left.execute(op), right.execute(op));
                if let Some(difference) = difference(at, Some(op), left, right) {
                    return Ok(Some(difference));
                }
            }
            let (left, right) = tokio::join!(left.finish(), right.finish());
            Ok(difference(ops.len(), None, left, right))
        })
    }
}

/// Compares the answers of both sides. Without an operation, these are the events at the end.
fn difference(at: usize, op: Option<&Op>, left: String, right: String) -> Option<Difference> {
    let is_broken = left.contains("BROKEN") || right.contains("BROKEN");
    let is_known = || op.is_some_and(|op| known::is_known(op, &left, &right));
    if !is_broken && (left == right || is_known()) {
        return None;
    }
    let op = op.map_or("the end".to_owned(), Op::draw);
    Some(Difference { at, op, left, right })
}

/// Compares sequences until `ops_min` operations were executed, several at a time. Shortens the
/// first one that differs, and panics.
fn compare(pair: &Pair, first_seed: u64, ops_min: u64) {
    let (next, done) = (AtomicU64::new(0), AtomicU64::new(0));
    let began = Instant::now();
    let first_found = Mutex::new(None);
    std::thread::scope(|scope| {
        for _ in 0..PAIRS {
            scope.spawn(|| {
                while done.load(Ordering::Relaxed) < ops_min {
                    let seed = first_seed.wrapping_add(next.fetch_add(1, Ordering::Relaxed));
                    let ops = pair.sequence(seed);
                    let found = pair.run(&ops).expect("both clusters start");
                    if let Some(found) = found {
                        // Makes the other threads stop soon.
                        done.store(ops_min, Ordering::Relaxed);
                        first_found.lock().expect("no thread panics").get_or_insert((seed, found));
                    }
                    done.fetch_add(SEQUENCE_LEN as u64, Ordering::Relaxed);
                }
            });
        }
    });
    if let Some((seed, found)) = first_found.into_inner().expect("no thread panicked") {
        panic!("{}", report(pair, seed, &pair.sequence(seed), &found));
    }
    let (ops, took) = (done.load(Ordering::Relaxed), began.elapsed());
    println!("differential: {ops} operations are equal, in {took:.1?}, from seed {first_seed}");
}

/// Shortens a sequence that differs, and describes how to repeat it.
fn report(pair: &Pair, seed: u64, ops: &[Op], found: &Difference) -> String {
    const TRIES: usize = 3;
    eprintln!("seed {seed} differs; shortening it, which takes a while: {found}");
    let upto = &ops[..ops.len().min(found.at + 1)];
    let differs = |ops: &[Op]| pair.run(ops).is_ok_and(|found| found.is_some());
    let again = format!("DIFFERENTIAL_SEED={seed} cargo xtask test differential");
    if !(0..TRIES).any(|_| differs(upto)) {
        return format!("seed {seed} differs: {found}\nbut not again in {TRIES} runs: {again}");
    }
    let mut shortest = shrink::shrink(upto, differs);
    for at in 0..shortest.len() {
        shortest = shrink::shrink_parts(&shortest, at, differs);
    }
    let drawn: Vec<String> =
        shortest.iter().enumerate().map(|(at, op)| format!("{at:4} {}", cut(&op.draw()))).collect();
    let last = (0..TRIES).find_map(|_| pair.run(&shortest).ok().flatten());
    let last = last.map_or("(not every time)".to_owned(), |last| last.to_string());
    let drawn = drawn.join("\n");
    format!("seed {seed} differs: {found}\n\nshortest sequence:\n{drawn}\n{last}\n\nagain: {again}")
}

/// Returns the number in an environment variable.
fn number(variable: &str) -> Option<u64> {
    let value = env::var(variable).ok()?;
    Some(value.parse().unwrap_or_else(|_| panic!("{variable} must be a number, not `{value}`")))
}

fn first_seed() -> u64 {
    number("DIFFERENTIAL_SEED")
        .unwrap_or_else(|| u64::from(xtask::sample::read().expect("the sample is valid")) * 1000)
}

#[cfg(feature = "all-levels")]
mod gate {
    use super::*;

    #[test]
    fn differential_finds_nothing_between_etcd_and_holdfast() {
        require(Server::Etcd.program());
        let pair = Pair::of(Options::new(Server::Etcd, 1), Options::new(Server::Holdfast, 1));
        compare(&pair, first_seed(), number("DIFFERENTIAL_OPS").unwrap_or(OPS_MIN));
    }

    #[test]
    fn differential_finds_the_same_permissions_in_etcd_and_holdfast() {
        require(Server::Etcd.program());
        let pair = Pair::of(Options::new(Server::Etcd, 1), Options::new(Server::Holdfast, 1));
        let ops = number("DIFFERENTIAL_OPS").unwrap_or(OPS_MIN);
        // Logins and waiting for locks make these operations slow.
        compare(&pair.about(Topic::Users), first_seed(), ops / 25);
    }

    #[test]
    fn differential_finds_nothing_between_one_etcd_and_three_holdfasts() {
        require(Server::Etcd.program());
        let pair = Pair::of(Options::new(Server::Etcd, 1), Options::new(Server::Holdfast, 3));
        compare(&pair, first_seed(), number("DIFFERENTIAL_OPS").unwrap_or(OPS_MIN) / 10);
    }

    #[test]
    fn differential_finds_nothing_between_etcd_and_itself() {
        require(Server::Etcd.program());
        let pair = Pair::of(Options::new(Server::Etcd, 1), Options::new(Server::Etcd, 1));
        compare(&pair, first_seed(), number("DIFFERENTIAL_OPS").unwrap_or(OPS_MIN) / 50);
    }

    #[test]
    fn differential_finds_a_server_that_allows_fewer_operations() {
        require(Server::Etcd.program());
        let strict = Options::new(Server::Etcd, 1).flags(&["--max-txn-ops=2"]);
        let pair = Pair::of(Options::new(Server::Etcd, 1), strict);
        let ops = generate::sequence(1, 200);
        let found = pair.run(&ops).expect("both start").expect("some transactions are larger");
        let few =
            shrink::shrink(&ops[..=found.at], |ops| pair.run(ops).expect("both start").is_some());
        assert_eq!(few.len(), 1, "one transaction is all that is needed, not {few:?}");
    }
}
