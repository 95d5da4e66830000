//! Tests Kubernetes on three members of Holdfast: clients create, list and watch a thousand
//! objects, while one member after the other is killed.
//!
//! Reads must succeed immediately. A write may fail if its member is killed, because the outcome is
//! unknown. When repeated, it must succeed, or find the object that it has created.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Mutex, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use tests::programs::{self, require};
use tests::{Cluster, Options, Server, wait};

use super::control_plane::{ControlPlane, Programs};
use crate::process::run;

/// Number of objects, and of the clients that create them.
pub(super) const OBJECTS: usize = 1000;
pub(super) const CLIENTS: usize = 4;
/// Number of objects on a page of a list.
const PAGE: usize = 100;
/// Time limits for a request, and until a repeated write succeeds.
const ANSWER_MAX: Duration = Duration::from_secs(40);
const SUCCESS_MAX: Duration = Duration::from_secs(40);
/// Time limit for the progress of the clients between two steps.
const PROGRESS_MAX: Duration = Duration::from_secs(120);
pub(super) const PATH: &str = "/api/v1/namespaces/default/configmaps";

/// The API server, from the view of a client.
#[derive(Clone, Debug)]
pub(super) struct Api {
    pub(super) address: String,
}

impl Api {
    /// Sends a request. Uses HTTP/1.0, so that the connection ends with the answer.
    fn send(&self, method: &str, path: &str, body: &str) -> Result<BufReader<TcpStream>> {
        let mut stream = TcpStream::connect(&self.address).context("the proxy is gone")?;
        stream.set_read_timeout(Some(ANSWER_MAX))?;
        let length = body.len();
        write!(
            stream,
            "{method} {path} HTTP/1.0\r\nHost: localhost\r\nContent-Type: application/json\r\n\
             Content-Length: {length}\r\n\r\n{body}"
        )?;
        Ok(BufReader::new(stream))
    }

    /// Sends a request, and returns the status and the body of the answer.
    fn ask(&self, method: &str, path: &str, body: &str) -> Result<(u16, String)> {
        let mut stream = self.send(method, path, body)?;
        let status = head(&mut stream)?;
        let mut text = String::new();
        stream.read_to_string(&mut text)?;
        Ok((status, text))
    }

    /// Sends a read, which must succeed.
    pub(super) fn get(&self, path: &str) -> Result<serde_json::Value> {
        let (status, text) = self.ask("GET", path, "")?;
        ensure!(status == 200, "GET {path} is answered with {status}: {text}");
        serde_json::from_str(&text).with_context(|| format!("GET {path} is answered with {text}"))
    }

    /// Creates an object. Returns the number of failures before it succeeded.
    pub(super) fn create(&self, number: usize) -> Result<usize> {
        let name = object_name(number);
        let body = serde_json::json!({
            "apiVersion": "v1", "kind": "ConfigMap",
            "metadata": { "name": name }, "data": { "number": number.to_string() },
        });
        let began = Instant::now();
        for failures in 0.. {
            match self.ask("POST", PATH, &body.to_string())? {
                (201, _) => return Ok(failures),
                (409, _) if failures > 0 => return Ok(failures),
                (500..=599 | 429, text) if began.elapsed() < SUCCESS_MAX => {
                    println!("creating {name} again after: {}", text.trim());
                }
                (status, text) => bail!("{name} is answered with {status}: {text}"),
            }
        }
        bail!("creating {name} never succeeded")
    }

    /// Lists all objects, one page at a time. Returns their names.
    pub(super) fn list(&self) -> Result<Vec<String>> {
        let mut names = Vec::new();
        let mut next = String::new();
        loop {
            let list = self.get(&format!("{PATH}?limit={PAGE}&continue={next}"))?;
            let items = list["items"].as_array().context("a list has items")?;
            ensure!(items.len() <= PAGE, "{} items are on a page", items.len());
            names.extend(items.iter().map(|item| text(&item["metadata"]["name"])));
            next = text(&list["metadata"]["continue"]);
            if next.is_empty() {
                return Ok(names);
            }
        }
    }

    /// Watches from a version on, and passes on the names of new objects, until the connection
    /// ends.
    pub(super) fn watch(&self, version: &mut String, made: &mpsc::Sender<String>) -> Result<()> {
        let path = format!("{PATH}?watch=1&resourceVersion={version}");
        let mut stream = self.send("GET", &path, "")?;
        let status = head(&mut stream)?;
        ensure!(status == 200, "GET {path} is answered with {status}");
        for line in stream.lines() {
            let Ok(line) = line else { return Ok(()) };
            let event: serde_json::Value = serde_json::from_str(&line)?;
            ensure!(
                event["type"] == "ADDED",
                "unexpected event, because objects are only created: {line}"
            );
            *version = text(&event["object"]["metadata"]["resourceVersion"]);
            if made.send(text(&event["object"]["metadata"]["name"])).is_err() {
                return Ok(());
            }
        }
        Ok(())
    }
}

/// Reads the header of an answer. Returns its status.
fn head(stream: &mut impl BufRead) -> Result<u16> {
    let mut first = String::new();
    stream.read_line(&mut first)?;
    let mut line = String::new();
    while stream.read_line(&mut line)? != 0 && !line.trim().is_empty() {
        line.clear();
    }
    let status = first.split(' ').nth(1).and_then(|word| word.parse().ok());
    status.with_context(|| format!("an answer begins with {first:?}"))
}

fn object_name(number: usize) -> String {
    format!("object-{number:04}")
}

pub(super) fn text(value: &serde_json::Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

/// Progress of the clients.
#[derive(Debug, Default)]
pub(super) struct Done {
    /// Number of objects whose creation has begun, and has succeeded.
    begun: AtomicUsize,
    made: AtomicUsize,
    /// Number of writes that succeeded only after a repetition.
    pub(super) repeated: AtomicUsize,
    /// Milliseconds that the slowest write took.
    pub(super) slowest: AtomicU64,
    /// Number of complete lists.
    lists: AtomicUsize,
    pub(super) is_over: AtomicBool,
    /// Errors that must not happen.
    failures: Mutex<Vec<String>>,
}

impl Done {
    /// Continues after this number of objects.
    pub(super) fn after(made: usize) -> Done {
        Done { begun: made.into(), made: made.into(), ..Done::default() }
    }

    fn note<T>(&self, result: Result<T>) -> Option<T> {
        result
            .map_err(|error| {
                self.failures
                    .lock()
                    .expect("no thread panics with the lock")
                    .push(format!("{error:#}"));
            })
            .ok()
    }

    /// Creates objects until there are enough.
    pub(super) fn make(&self, api: &Api) {
        loop {
            let number = self.begun.fetch_add(1, Ordering::Relaxed);
            if number >= OBJECTS || self.is_over.load(Ordering::Relaxed) {
                return;
            }
            let begun = Instant::now();
            let Some(repeated) = self.note(api.create(number)) else { return };
            let millis = u64::try_from(begun.elapsed().as_millis()).expect("it is short");
            self.slowest.fetch_max(millis, Ordering::Relaxed);
            self.repeated.fetch_add(repeated, Ordering::Relaxed);
            self.made.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Lists all objects repeatedly. Everything that was created before must be there.
    pub(super) fn read(&self, api: &Api) {
        while !self.is_over.load(Ordering::Relaxed) {
            let made = self.made.load(Ordering::Relaxed);
            let Some(names) = self.note(api.list()) else { return };
            let listed = names.iter().filter(|name| name.starts_with("object-")).count();
            if listed < made {
                let lost = format!("{listed} objects were listed after {made} were made");
                self.note::<()>(Err(anyhow::Error::msg(lost)));
            }
            self.lists.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Waits until this number of objects is created.
    pub(super) fn wait_for(&self, made: usize) -> Result<()> {
        let reached = wait::until(format!("{made} objects"), PROGRESS_MAX, || {
            let is_broken =
                !self.failures.lock().expect("no thread panics with the lock").is_empty();
            (is_broken || made <= self.made.load(Ordering::Relaxed)).then_some(())
        });
        reached?;
        let failures = self.failures.lock().expect("no thread panics with the lock");
        ensure!(failures.is_empty(), "failed: {failures:#?}");
        Ok(())
    }
}

/// Kills a member, and starts it again after the clients have made progress.
fn lose(cluster: &mut Cluster, at: usize, done: &Done) -> Result<()> {
    let began = Instant::now();
    cluster.kill(at);
    done.wait_for(done.made.load(Ordering::Relaxed) + OBJECTS / 10)?;
    println!("{} objects were made without {at} in {:.1?}", OBJECTS / 10, began.elapsed());
    cluster.start_member(at)
}

/// Kills every member in turn: first the leader, then a follower, then the last one.
async fn lose_each(cluster: &mut Cluster, done: &Done) -> Result<()> {
    let mut left: BTreeSet<usize> = (0..3).collect();
    while !left.is_empty() {
        done.wait_for(OBJECTS / 10 + (3 - left.len()) * OBJECTS / 4)?;
        let leader = cluster.leader().await?;
        let follower = left.iter().copied().find(|at| *at != leader);
        let at = follower.filter(|_| left.len() < 3).unwrap_or(leader);
        let at = if left.remove(&at) { at } else { left.pop_first().context("one is left")? };
        let lost = lose(cluster, at, done);
        lost.with_context(|| format!("without {at}, when {leader} led"))?;
    }
    done.wait_for(OBJECTS)
}

/// Checks that all objects are listed, and that a watch got one event for each from `first` on.
pub(super) fn check_objects(api: &Api, told: &mpsc::Receiver<String>, first: usize) -> Result<()> {
    let objects = |from: usize| (from..OBJECTS).map(object_name).collect::<BTreeSet<_>>();
    let listed: Vec<String> = api.list()?;
    let listed: BTreeSet<String> =
        listed.into_iter().filter(|name| name.starts_with("object-")).collect();
    ensure!(listed == objects(0), "{} of {OBJECTS} objects are listed", listed.len());
    let mut seen = BTreeSet::new();
    while seen.len() < OBJECTS - first {
        let next = told.recv_timeout(ANSWER_MAX);
        let next = next.with_context(|| format!("the watch got {} objects", seen.len()))?;
        if next.starts_with("object-") {
            ensure!(seen.insert(next.clone()), "{next} has two events");
        }
    }
    ensure!(seen == objects(first), "the watched objects differ from the created ones");
    Ok(())
}

#[cfg(feature = "all-levels")]
mod gate {
    use super::*;

    #[test]
    fn kubernetes_goes_on_when_any_member_is_killed() {
        let programs = require(Programs::find());
        programs::holdfast().expect("holdfast builds");
        run(async {
            let mut cluster = Cluster::start(Options::new(Server::Holdfast, 3))?;
            cluster.leader().await?;
            let plane = ControlPlane::start_on(&programs, &cluster.client_urls())?;
            let (_proxy, address) = plane.proxy(&programs)?;
            let api = Api { address };
            let begun = Instant::now();
            let mut version = text(&api.get(PATH)?["metadata"]["resourceVersion"]);
            let (sender, told) = mpsc::channel();
            let watcher = api.clone();
            // This thread ends with the proxy.
            thread::spawn(move || while let Ok(()) = watcher.watch(&mut version, &sender) {});

            let done = Done::default();
            let result = thread::scope(|scope| {
                (0..CLIENTS).for_each(|_| drop(scope.spawn(|| done.make(&api))));
                scope.spawn(|| done.read(&api));
                let result = tokio::task::block_in_place(|| {
                    tokio::runtime::Handle::current().block_on(lose_each(&mut cluster, &done))
                });
                done.is_over.store(true, Ordering::Relaxed);
                result
            });
            result?;
            let (repeated, lists) = (done.repeated.into_inner(), done.lists.into_inner());
            println!(
                "{repeated} writes were repeated, {lists} lists read in {:.1?}",
                begun.elapsed()
            );

            check_objects(&api, &told, 0)
        });
    }
}
