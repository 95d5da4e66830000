//! Probe client: writes unique values one after the other, and reads all the time. Every
//! acknowledged write must be visible immediately, and at the end.
//!
//! ```text
//! probe-client [--certificates DIRECTORY] URL…
//!   stdin   mark NAME   prints a line of JSON about the time since the last mark
//!           end         reads back every write, prints a last line, and ends
//!   stdout  {"mark":NAME,"writes":…,"failed":…,"longest_gap_ms":…, and so on: see `Counts`}
//! ```
//!
//! Revisions must follow real time: an answer must not have a lower revision than an earlier answer
//! to a request that was finished before; a write has a higher one; and a key must have the
//! revision at which its write was acknowledged. Because every write has its own revision, a
//! history without such a contradiction is linearizable.
//!
//! With certificates (`ca.crt`, `tls.crt`, `tls.key`), the client connects again twice a second
//! with the current files, so that a wrong certificate on either side shows as a failed request.
//!
//! A failed write may have been executed or not, so that nothing is expected of it. After each
//! failure, the client tries the next URL, so that a missing member costs only one attempt.

use std::error::Error as _;
use std::io::BufRead as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use etcd_api::etcdserverpb as pb;
use tests::client::Client;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};
use tonic::Status;

/// Timeout of a request, after which another member is tried.
const ANSWER_LIMIT: Duration = Duration::from_millis(500);
/// Pause after a failed attempt.
const PAUSE: Duration = Duration::from_millis(10);
/// How long a connection with a certificate is used.
const CONNECTION_LIFE: Duration = Duration::from_millis(500);
/// Time limit for reading back all writes, including retries.
const LOOK_LIMIT: Duration = Duration::from_secs(60);
/// Number of keys that are read back in one request.
const PAGE: i64 = 5000;

/// State shared by the writing and the reading task.
#[derive(Debug)]
struct Known {
    /// All acknowledged writes, in order.
    acknowledged: Vec<Written>,
    /// Highest revision of all answers.
    highest: i64,
    last_answer: Instant,
    since: Counts,
}

/// An acknowledged write.
#[derive(Clone, Copy, Debug)]
struct Written {
    /// Number that is part of its key and value.
    number: u64,
    revision: i64,
    at: Instant,
}

/// Counts since the last mark.
#[derive(Clone, Copy, Debug, Default)]
struct Counts {
    writes: u64,
    failed: u64,
    /// Failed writes, except those for which no connection was made.
    failed_writes: u64,
    longest_gap: Duration,
    reads: u64,
    /// Acknowledged writes that a later read did not find.
    lost: u64,
    /// The first and the last write that is missing at the end.
    lost_range: Option<(Written, Written)>,
    /// Answers that contradict the order of the others.
    disordered: u64,
}

impl Counts {
    fn line(&self, name: &str) -> String {
        let (revision, time) = self
            .lost_range
            .map_or((0, Duration::ZERO), |(first, last)| (first.revision, last.at - first.at));
        format!(
            "{{\"mark\":\"{name}\",\"writes\":{},\"failed\":{},\"longest_gap_ms\":{},\"reads\":{},\
             \"failed_writes\":{},\"lost\":{},\
             \"disordered\":{},\"first_lost_revision\":{revision},\"lost_ms\":{}}}",
            self.writes,
            self.failed,
            self.longest_gap.as_millis(),
            self.reads,
            self.failed_writes,
            self.lost,
            self.disordered,
            time.as_millis()
        )
    }
}

type Shared = Arc<Mutex<Known>>;

fn known(shared: &Shared) -> MutexGuard<'_, Known> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The members, and how to connect to them.
#[derive(Clone, Debug)]
struct Members {
    urls: Vec<String>,
    /// Directory with the certificates; `None` for connections without TLS.
    certificates: Option<PathBuf>,
    clients: Vec<Client>,
    connected: Instant,
}

impl Members {
    fn new(urls: Vec<String>, certificates: Option<PathBuf>) -> Result<Members> {
        let clients = connect(&urls, certificates.as_deref())?;
        Ok(Members { urls, certificates, clients, connected: Instant::now() })
    }

    /// Returns a client of a member. If new certificates cannot be used, keeps the old ones.
    fn at(&mut self, at: usize) -> Client {
        if self.certificates.is_some() && self.connected.elapsed() > CONNECTION_LIFE {
            self.connected = Instant::now();
            match connect(&self.urls, self.certificates.as_deref()) {
                Ok(clients) => self.clients = clients,
                Err(error) => eprintln!("probe-client: {error:#}"),
            }
        }
        self.clients[at % self.clients.len()].clone()
    }
}

fn connect(urls: &[String], certificates: Option<&Path>) -> Result<Vec<Client>> {
    urls.iter()
        .map(|url| match certificates {
            Some(directory) => Client::with_certificate(url, directory),
            None => Client::new(url),
        })
        .collect()
}

fn main() -> Result<()> {
    let mut words = std::env::args().skip(1).peekable();
    let certificates = words.next_if(|word| word == "--certificates").and_then(|_| words.next());
    let urls: Vec<String> = words.collect();
    ensure!(!urls.is_empty(), "usage: probe-client [--certificates DIRECTORY] URL…");
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .context("cannot start")?;
    runtime.block_on(async { watch(Members::new(urls, certificates.map(PathBuf::from))?).await })
}

async fn watch(mut members: Members) -> Result<()> {
    let shared = Arc::new(Mutex::new(Known {
        acknowledged: Vec::new(),
        highest: 0,
        last_answer: Instant::now(),
        since: Counts::default(),
    }));
    // A unique prefix for the keys of this run.
    let run = format!("witness/{}-{}/", std::process::id(), unix_milliseconds());
    let writer = tokio::spawn(write(members.clone(), run.clone(), shared.clone()));
    let reader = tokio::spawn(read(members.clone(), run.clone(), shared.clone()));
    let mut commands = commands();
    while let Some(command) = commands.recv().await {
        match command.split_once(' ') {
            Some(("mark", name)) => println!("{}", mark(&shared).line(name)),
            Some(_) | None if command == "end" => break,
            Some(_) | None => bail!("unknown command `{command}`; use `mark NAME` or `end`"),
        }
    }
    writer.abort();
    reader.abort();
    let acknowledged = std::mem::take(&mut known(&shared).acknowledged);
    let counts = look(&mut members, &run, &acknowledged).await?;
    println!("{}", counts.line("end"));
    Ok(())
}

/// Returns the counts since the last mark. Includes a gap that has not ended yet.
fn mark(shared: &Shared) -> Counts {
    let mut known = known(shared);
    let gap = known.last_answer.elapsed();
    known.since.longest_gap = known.since.longest_gap.max(gap);
    known.last_answer = Instant::now();
    std::mem::take(&mut known.since)
}

/// Returns the lines of stdin, which a separate thread reads.
fn commands() -> mpsc::UnboundedReceiver<String> {
    let (sender, receiver) = mpsc::unbounded_channel();
    std::thread::spawn(move || {
        for line in std::io::stdin().lock().lines().map_while(std::result::Result::ok) {
            if sender.send(line).is_err() {
                return;
            }
        }
    });
    receiver
}

fn key(run: &str, number: u64) -> String {
    format!("{run}{number:012}")
}

async fn write(mut members: Members, run: String, shared: Shared) {
    let mut at = 0;
    for number in 1_u64.. {
        let client = members.at(at);
        let highest = known(&shared).highest;
        let answer =
            timeout(ANSWER_LIMIT, client.put(&key(&run, number), &number.to_string())).await;
        let was_sent = !matches!(&answer, Ok(Err(status)) if is_unconnected(status));
        let written = answer.ok().and_then(Result::ok);
        {
            let mut known = known(&shared);
            known.since.failed_writes += u64::from(was_sent && written.is_none());
            match written {
                Some(revision) => {
                    let gap = known.last_answer.elapsed();
                    known.since.longest_gap = known.since.longest_gap.max(gap);
                    known.last_answer = Instant::now();
                    known.acknowledged.push(Written { number, revision, at: Instant::now() });
                    known.highest = known.highest.max(revision);
                    known.since.writes += 1;
                    known.since.disordered += u64::from(revision <= highest);
                }
                None => known.since.failed += 1,
            }
        }
        if written.is_none() {
            at += 1;
            sleep(PAUSE).await;
        } else {
            // Some hundred writes per second are enough to measure a gap, and leave CPU time to
            // other processes.
            sleep(Duration::from_millis(2)).await;
        }
    }
}

/// Reads the latest acknowledged write, with a linearizable read.
async fn read(mut members: Members, run: String, shared: Shared) {
    let mut at = 0;
    loop {
        sleep(PAUSE).await;
        let (written, highest) = {
            let known = known(&shared);
            (known.acknowledged.last().copied(), known.highest)
        };
        let Some(Written { number, revision, .. }) = written else {
            continue;
        };
        // Reads from the members in turn, because none of them may return old data.
        let client = members.at(at);
        at += 1;
        let Some(response) = attempt(client.range(&key(&run, number))).await else {
            continue;
        };
        let now = response.header.as_ref().map_or(0, |header| header.revision);
        let kv = response.kvs.first();
        let is_there = kv.is_some_and(|kv| kv.value == number.to_string());
        let is_in_place = kv.is_none_or(|kv| kv.mod_revision == revision) && highest <= now;
        let mut known = known(&shared);
        known.highest = known.highest.max(now);
        known.since.reads += 1;
        known.since.lost += u64::from(!is_there);
        known.since.disordered += u64::from(!is_in_place);
    }
}

/// Returns whether a request failed before it was sent. etcd's clients send it to another member.
fn is_unconnected(status: &Status) -> bool {
    let mut causes = std::iter::successors(status.source(), |cause| (*cause).source());
    causes.any(|cause| cause.is::<tonic::ConnectError>())
}

async fn attempt<T>(call: impl Future<Output = Result<T, Status>>) -> Option<T> {
    timeout(ANSWER_LIMIT, call).await.ok()?.ok()
}

/// Reads back all acknowledged writes.
async fn look(members: &mut Members, run: &str, acknowledged: &[Written]) -> Result<Counts> {
    let began = Instant::now();
    let mut counts = Counts { writes: count(acknowledged.len()), ..Counts::default() };
    for page in acknowledged.chunks(usize::try_from(PAGE).context("a page is small")?) {
        let (Some(first), Some(last)) = (page.first(), page.last()) else {
            continue;
        };
        let there = loop {
            ensure!(began.elapsed() < LOOK_LIMIT, "no member answers when reading back all writes");
            let mut found = None;
            for at in 0..members.urls.len() {
                let request = pb::RangeRequest {
                    key: key(run, first.number).into(),
                    range_end: key(run, last.number + 1).into(),
                    ..Default::default()
                };
                found = timeout(LOOK_LIMIT, members.at(at).kv().range(request)).await.ok();
                if found.as_ref().is_some_and(Result::is_ok) {
                    break;
                }
            }
            match found {
                Some(Ok(response)) => break response.into_inner().kvs,
                Some(Err(_)) | None => sleep(PAUSE).await,
            }
        };
        for written @ Written { number, revision, .. } in page {
            let name = key(run, *number);
            let value = number.to_string();
            let found = there.binary_search_by(|kv| kv.key[..].cmp(name.as_bytes()));
            let found = found.ok().map(|at| &there[at]).filter(|kv| kv.value == value);
            let is_there = found.is_some();
            let is_in_place = found.is_none_or(|kv| kv.mod_revision == *revision);
            counts.disordered += u64::from(!is_in_place);
            counts.reads += 1;
            if !is_there {
                counts.lost += 1;
                counts.lost_range.get_or_insert((*written, *written)).1 = *written;
            }
        }
    }
    Ok(counts)
}

fn count(len: usize) -> u64 {
    u64::try_from(len).unwrap_or(u64::MAX)
}

fn unix_milliseconds() -> u128 {
    let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH);
    now.map_or(0, |since| since.as_millis())
}
