//! Collects the facts by which [`AddressFacts`] decides whether this process is the member.
//!
//! The empty file `called` in the member's directory records that a peer has once called it.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use datadir::SmallFile;
use disk::{Disk, DiskError};
use parking_lot::Mutex;
use replica::{AddressFacts, Published};
use settings::{Url, joined};
use tokio::net::lookup_host;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::sleep;
use tracing::warn;

/// Pause between two attempts to resolve this member's own names.
const RESOLVE_PAUSE: Duration = Duration::from_millis(250);

/// How long a peer counts as running after its last answer.
const ANSWER_LASTS: Duration = Duration::from_secs(5);

/// What this process knows about its address.
#[derive(Debug)]
pub struct Address {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    advertised: Vec<Url>,
    /// This member's URLs in the member list.
    listed: Mutex<Vec<Url>>,
    /// When a peer last answered a request to be called.
    answered_at: Mutex<Option<Instant>>,
    /// They stop changing once they say that this is the member.
    facts: watch::Sender<AddressFacts>,
}

impl Address {
    /// Reads what the member's directory says. For `is_pod`, see [`AddressFacts`].
    ///
    /// # Errors
    ///
    /// If the directory cannot be read.
    pub fn read(
        disk: Arc<dyn Disk>,
        dir: &Path,
        advertised: Vec<Url>,
        is_pod: bool,
    ) -> Result<Address, DiskError> {
        let was_called = SmallFile::Called.exists(&*disk, dir)?;
        let facts = watch::Sender::new(AddressFacts { was_called, is_pod, ..Default::default() });
        Ok(Address {
            disk,
            dir: dir.to_owned(),
            advertised,
            listed: Mutex::default(),
            answered_at: Mutex::default(),
            facts,
        })
    }

    pub(crate) fn facts(&self) -> AddressFacts {
        *self.facts.borrow()
    }

    /// Returns the member's URLs in the member list. A new member is not in its list yet.
    fn listed_in(&self, member: u64, published: &Published) -> Vec<Url> {
        match published.members.get(&member) {
            Some(me) => me.peer_urls.iter().filter_map(|url| Url::parse(url).ok()).collect(),
            None => self.advertised.clone(),
        }
    }

    fn advertises_any_of(&self, urls: &[Url]) -> bool {
        urls.iter().any(|url| {
            self.advertised.iter().any(|advertised| advertised.normalized() == url.normalized())
        })
    }

    /// Returns the advertised URLs if the member list has none of them, and otherwise nothing.
    pub(crate) fn unlisted(&self, member: u64, published: &Published) -> Vec<String> {
        if self.advertises_any_of(&self.listed_in(member, published)) {
            return Vec::new();
        }
        self.advertised.iter().map(Url::to_string).collect()
    }

    /// Compares the settings with the member list.
    pub(crate) fn compare(&self, member: u64, published: &Published) {
        let listed = self.listed_in(member, published);
        let is_listed = self.advertises_any_of(&listed);
        let is_alone = published.members.keys().eq([&member]);
        let answered_at = *self.answered_at.lock();
        self.learn(|facts| {
            (facts.is_listed, facts.is_alone) = (is_listed, is_alone);
            facts.was_answered = answered_at.is_some();
            facts.is_answered = answered_at.is_some_and(|at| at.elapsed() < ANSWER_LASTS);
        });
        *self.listed.lock() = listed;
    }

    /// Records that a peer has answered a request to be called.
    pub(crate) fn on_answered(&self) {
        *self.answered_at.lock() = Some(Instant::now());
    }

    /// Records that a peer has called this member.
    pub(crate) fn on_called(&self) {
        let before = self.facts();
        if before.is_called {
            return;
        }
        self.facts.send_modify(|facts| facts.is_called = true);
        if before.was_called {
            return;
        }
        let (disk, dir) = (self.disk.clone(), self.dir.clone());
        spawn_blocking(move || {
            if let Err(error) = SmallFile::Called.create(&*disk, &dir) {
                warn!(%error, "cannot record that peers reach this member");
            }
        });
    }

    /// Waits until this process is known to be the member.
    pub(crate) async fn confirmed(&self) {
        let mut facts = self.facts.subscribe();
        facts.wait_for(|facts| facts.is_member()).await.expect("the sender is here");
    }

    /// Finds out whether the listed names are missing in DNS, as long as that matters.
    pub(crate) async fn resolve(&self) {
        while !self.facts().is_member() {
            let listed = self.listed.lock().clone();
            let mut is_unresolved = true;
            for url in &listed {
                let is_name = !url.scheme().is_unix();
                is_unresolved &= is_name && lookup_host((url.host(), url.port())).await.is_err();
            }
            self.learn(|facts| facts.is_unresolved = is_unresolved);
            sleep(RESOLVE_PAUSE).await;
        }
    }

    /// Returns the listed URLs if this process is at another address, and no peer has called it.
    pub(crate) fn original(&self) -> Option<String> {
        let facts = self.facts();
        (!facts.is_member() && !facts.is_listed).then(|| joined(&self.listed.lock()))
    }

    /// Says why this process takes no part yet, and what to do. `None` if it does.
    pub(crate) fn explain(&self, member: u64, is_sole_voter: bool) -> Option<String> {
        let facts = self.facts();
        let (listed, advertised) = (joined(&self.listed.lock()), joined(&self.advertised));
        let remedy = if facts.is_listed {
            let file = SmallFile::Called.path(&self.dir);
            format!(
                "If it is not a copy, start the other members, or let them reach that address; if \
                 they cannot, delete {} and restart this member",
                file.display()
            )
        } else if is_sole_voter && !facts.is_pod {
            format!(
                "If the member has moved, stop its learners, restart it, and run `holdfast member \
                 update {member:x} --peer-urls {advertised}` here"
            )
        } else {
            format!(
                "If the member has moved, run `holdfast member update {member:x} --peer-urls \
                 {advertised}` with --endpoints of another member; if the others do not form a \
                 majority, stop all members, and run `holdfast recover --addresses NAME=URL,...` \
                 on each. If the list is right, restart it with {listed} in --listen-peer-urls \
                 and --initial-advertise-peer-urls"
            )
        };
        (!facts.is_member()).then(|| {
            format!(
                "no peer has reached this process at {listed}, so it may run on a copy of member \
                 {member:x}, and stays out of the cluster. {remedy}. To make a separate cluster \
                 from a copy, stop it, and run `holdfast recover --copy`"
            )
        })
    }

    fn learn(&self, change: impl FnOnce(&mut AddressFacts)) {
        self.facts.send_modify(|facts| {
            if !facts.is_member() {
                change(facts);
            }
        });
    }
}
