//! The network between members.
//!
//! ```text
//!         driver ── post, flush ─► Link ─► Outbox ──── connection ────► accept ─► Inbox ─► driver
//!           │                       └ connects, pings, reconnects
//!           └── snapshot ─────────► snapshot ── separate connection ──► accept ─► file
//! ```
//!
//! Each member connects to each other member and sends its messages on that connection, so a pair
//! of members has one connection for each direction. If a member cannot connect to a peer, because
//! a name does not resolve or a firewall allows connections in one direction only, it uses the
//! connection that the peer made (module `frame`). All messages that a turn of the driver produces
//! for a peer are encoded once and sent with one write. A message that cannot be sent is dropped.
//! If it is certain that it was not sent, the sender is told so, and may forward a forwarded
//! command again.
//!
//! # Invariants
//!
//! - No message is delivered twice: each is given to one connection, once.
//! - Messages are accepted only from a caller that belongs to this cluster, connects to the right
//!   member, was not removed, and speaks only for itself.
//! - Of a peer that has lost its data and returns under its old ID, only the history and the
//!   profile are read: see the modules `incarnations` and `inquiry`.
//! - A process sends no message before it is known to be the member: see [`replica::AddressFacts`].
//! - A snapshot does not delay messages.
//! - A long message delays heartbeats, so its arriving parts count as signs of life at both ends.
//!
//! # Decisions
//!
//! - **Frames over TCP, not gRPC.** Every write by a single client needs four of these messages,
//!   one after another. A frame costs a fraction of a gRPC message, and its format fits on one
//!   page.
//! - **A broken connection is a signal.** The kernel closes the connections of a process that dies,
//!   so followers need not wait for the election timeout: see the module `redial`.

mod accept;
mod announcement;
mod bytes;
mod dial;
mod discover;
mod frame;
mod fuzz;
mod hello;
mod incarnations;
mod inquiry;
mod link;
mod listen;
mod net;
mod outbox;
mod questions;
mod redial;
mod reverse;
mod route;
mod snapshot;
mod stock;
mod wire;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, Weak};

use parking_lot::Mutex;
use raft::{Body, MemberId, Message};
use replica::{Event, ForwardRefusal, Outgoing, PeerMessage, Published, Reporting, SnapshotStore};
use settings::Url;
use tokio::sync::{Notify, oneshot, watch};
use tracing::{error, warn};
use versions::{Capability, Level};

use crate::counters::Metrics;
use crate::{Identity, PeerFaults, Shared};

pub use accept::Host;
pub use dial::{Answer, Dialer};
pub use discover::discover_members;
pub use fuzz::read_as_peer;
pub use incarnations::Incarnations;
pub(crate) use link::Link;
pub use listen::{accept, bind};
use net::Stream;
pub use net::{CallError, ClientTls};
use outbox::Posted;
pub use questions::{Answerer, PeerAnswer, Unanswered};
pub use replica::handshake::{Hello, MemberList, Purpose, Verdict};
use reverse::ReverseConnections;
pub use route::Reachability;

/// The reasons for which a peer refuses this member.
const REMOVED: &str = "a peer has removed this member from its cluster";
const DISOWNED: &str = "a peer has seen this member run with a different data directory";

/// What connections need to know about the local member.
pub struct Local {
    identity: Identity,
    shared: Arc<Shared>,
    dialer: Dialer,
    snapshot_store: SnapshotStore,
    incarnations: Incarnations,
    /// Number of connections on which each peer sends messages.
    inbound: Mutex<HashMap<u64, usize>>,
    /// Connections made by peers on which this member can send messages.
    reverse: ReverseConnections,
    /// The same of peers that know another incarnation of this member. They take only reports.
    refusing: ReverseConnections,
    /// Snapshot transfers that wait for the peer to connect and fetch them.
    fetches: Mutex<HashMap<u64, oneshot::Sender<Stream>>>,
    /// Callers that were refused, so that each is logged rarely.
    refused_callers: PeerFaults,
    /// URLs of callers that are not in this member's list of members.
    introduced: Mutex<BTreeMap<u64, Vec<String>>>,
    /// Whether a caller was introduced that has no link yet.
    has_introduced: AtomicBool,
    metrics: Arc<Metrics>,
    /// IDs of the removed members, for the tasks that serve their connections.
    removed_peers: watch::Sender<Arc<BTreeSet<u64>>>,
    /// See [`replica::handshake::OwnIdentity::is_founder`].
    is_founder: AtomicBool,
    /// Whether a peer has said that this member was removed.
    is_removed: AtomicBool,
    /// Wakes the links that wait to connect, because a peer has asked to be called.
    call_wanted: Notify,
    /// The links to the peers, for questions. The driver owns them.
    links: Mutex<HashMap<u64, Weak<Link>>>,
    /// Answers the questions of peers, once all parts of the member have started.
    answerer: OnceLock<Answerer>,
}

impl Local {
    /// Creates the state that all connections to peers share.
    pub fn new(
        shared: Arc<Shared>,
        snapshot_store: SnapshotStore,
        incarnations: Incarnations,
        tls: Option<ClientTls>,
        metrics: Arc<Metrics>,
    ) -> Arc<Local> {
        Arc::new(Local {
            identity: shared.identity.clone(),
            shared,
            dialer: Dialer::new(tls),
            snapshot_store,
            incarnations,
            inbound: Mutex::default(),
            reverse: ReverseConnections::default(),
            refusing: ReverseConnections::default(),
            fetches: Mutex::default(),
            refused_callers: PeerFaults::default(),
            introduced: Mutex::default(),
            has_introduced: AtomicBool::new(false),
            metrics,
            removed_peers: watch::Sender::default(),
            is_founder: AtomicBool::new(false),
            is_removed: AtomicBool::new(false),
            call_wanted: Notify::new(),
            links: Mutex::default(),
            answerer: OnceLock::new(),
        })
    }

    /// Marks the member as one that its own flags have founded. They would do so again after the
    /// loss of its disk, so it matters who else calls its address.
    pub fn set_founder(&self) {
        self.is_founder.store(true, Ordering::Relaxed);
    }

    /// Sets the function that answers the questions of peers.
    pub fn set_answerer(&self, answerer: Answerer) {
        assert!(self.answerer.set(answerer).is_ok(), "a member has one answerer");
    }

    /// Asks a peer about a topic, on the connection for messages.
    ///
    /// # Errors
    ///
    /// See [`Unanswered`].
    pub async fn ask(&self, peer: u64, topic: u8) -> Result<PeerAnswer, Unanswered> {
        self.link(peer).ok_or(Unanswered::NotConnected)?.ask(topic).await
    }

    /// Returns which peers this member reaches at their listed URLs.
    pub fn reachability(&self) -> Reachability {
        let mut found = Reachability::default();
        for (peer, link) in self.links.lock().iter() {
            let Some(link) = link.upgrade() else { continue };
            if link.route.is_connected_at_listed_url() {
                found.reached_peers.push(*peer);
            } else if link.route.is_unreachable() && self.reverse.is_open(*peer) {
                found.unreachable_peers.push(*peer);
            }
        }
        found
    }

    fn link(&self, peer: u64) -> Option<Arc<Link>> {
        self.links.lock().get(&peer).and_then(Weak::upgrade)
    }

    /// Returns this member's greeting for a peer.
    fn hello(&self, purpose: Purpose, to: u64) -> Hello {
        let Identity { cluster_id, member_id, .. } = self.identity;
        let mut hello = Hello::to_member(purpose, cluster_id, member_id, to);
        hello.incarnation = self.incarnations.own();
        if let Some(me) = self.shared.published().members.get(&member_id) {
            hello.urls.clone_from(&me.peer_urls);
        }
        hello
    }

    /// Remembers the URLs of a caller that this member does not know. This member's snapshot may be
    /// older than the caller's membership, or it has none yet, and it must answer the caller to
    /// make progress.
    fn introduce(&self, peer: u64, urls: &[String]) {
        if peer == self.identity.member_id || self.shared.published().members.contains_key(&peer) {
            return;
        }
        let before = self.introduced.lock().insert(peer, urls.to_vec());
        if before.is_none_or(|before| before != urls) {
            self.has_introduced.store(true, Ordering::Relaxed);
        }
    }

    /// Returns whether a caller was introduced since the last call.
    pub(crate) fn take_introduced(&self) -> bool {
        self.has_introduced.swap(false, Ordering::Relaxed)
    }

    /// Tells the replica that a connection with a peer has begun.
    fn on_connection(&self, peer: u64, level: Level) {
        let reporting = if level.supports(Capability::Stamps) {
            Reporting::Stamps
        } else if level.supports(Capability::Reports) {
            Reporting::Marks
        } else {
            Reporting::Nothing
        };
        self.shared.inbox.push(Event::Connected { peer: MemberId(peer), reporting });
    }

    fn connected(&self, peer: u64) {
        *self.inbound.lock().entry(peer).or_default() += 1;
    }

    /// Returns the number of connections on which the peer still sends.
    fn disconnected(&self, peer: u64) -> usize {
        let mut inbound = self.inbound.lock();
        let left = inbound.get_mut(&peer).expect("it was connected");
        *left -= 1;
        *left
    }

    fn connections(&self, peer: u64) -> usize {
        self.inbound.lock().get(&peer).copied().unwrap_or(0)
    }

    /// Waits for a peer to connect and fetch a snapshot, because this member cannot connect to it.
    fn await_fetch(&self, peer: u64) -> oneshot::Receiver<Stream> {
        let (sender, stream) = oneshot::channel();
        self.fetches.lock().insert(peer, sender);
        stream
    }

    /// Hands the connection of a peer that fetches a snapshot to the waiting transfer.
    fn hand_over(&self, peer: u64, stream: Stream) {
        let waiting = self.fetches.lock().remove(&peer);
        // If the transfer has given up, the connection is closed, and the leader offers the
        // snapshot again.
        drop(waiting.map(|waiting| waiting.send(stream)));
    }

    /// Logs that a caller was refused.
    fn report_refused(&self, hello: &Hello, verdict: &Verdict) {
        let reason = match verdict {
            Verdict::OtherCluster { .. } => "the peer belongs to another cluster",
            Verdict::OtherMember { .. } => {
                "the peer expected another member at this URL: its list of peer URLs is outdated"
            }
            Verdict::Removed => "the peer was removed from the cluster",
            Verdict::NotYours => "the peer's ID is unknown, or the peer has lost its data",
            Verdict::Welcome
            | Verdict::Members(_)
            | Verdict::NotReady
            | Verdict::Stranger
            | Verdict::Ask(_)
            | Verdict::Profile(_) => return,
        };
        if self.refused_callers.record(hello.from, reason) {
            let (peer, cluster) = (format!("{:x}", hello.from), format!("{:x}", hello.cluster_id));
            warn!(peer, cluster, urls = ?hello.urls, reason, "refused the connection of a peer");
        }
    }

    /// Waits until a peer is removed.
    async fn removal_of(&self, peer: u64) {
        let mut removed = self.removed_peers.subscribe();
        let seen = removed.wait_for(|removed| removed.contains(&peer)).await;
        seen.expect("the sender is here");
    }

    /// Records that a peer has applied the removal of this member.
    fn on_removed(&self, by: MemberId) {
        self.report_refused_by(by, REMOVED);
        self.is_removed.store(true, Ordering::Relaxed);
        self.shared.inbox.wake();
    }

    /// Tells the replica that a peer has met another incarnation of this member.
    fn on_disowned(&self, by: MemberId) {
        self.report_refused_by(by, DISOWNED);
        self.shared.inbox.push(Event::Disowned(by));
    }

    fn report_refused_by(&self, peer: MemberId, reason: &str) {
        if self.shared.peer_faults.record(peer.0, reason) {
            error!(
                peer = format!("{:x}", peer.0),
                reason, "a peer permanently refuses this member"
            );
        }
    }

    pub(crate) fn is_removed(&self) -> bool {
        self.is_removed.load(Ordering::Relaxed)
    }
}

impl fmt::Debug for Local {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Local").field("identity", &self.identity).finish_non_exhaustive()
    }
}

/// All peers of this member.
#[derive(Debug)]
pub(crate) struct Peers {
    local: Arc<Local>,
    links: BTreeMap<MemberId, Arc<Link>>,
}

impl Peers {
    pub(crate) fn new(local: Arc<Local>) -> Peers {
        Peers { local, links: BTreeMap::new() }
    }

    /// Keeps links to all current members, at their current addresses, and to callers that are
    /// neither known members nor removed ones.
    pub(crate) fn follow(&mut self, published: &Published) {
        let mut known: BTreeMap<u64, Vec<String>> = published
            .members
            .iter()
            .map(|(id, attributes)| (*id, attributes.peer_urls.clone()))
            .collect();
        {
            let mut introduced = self.local.introduced.lock();
            introduced.retain(|id, _| !known.contains_key(id) && !published.removed.contains(id));
            known.extend(introduced.clone());
        }
        known.remove(&self.local.identity.member_id);
        self.local.removed_peers.send_if_modified(|before| {
            let is_news = !Arc::ptr_eq(before, &published.removed);
            before.clone_from(&published.removed);
            is_news
        });
        self.links.retain(|id, link| {
            let stays = known.contains_key(&id.0) || published.membership.contains(*id);
            if !stays {
                link.end();
                self.local.links.lock().remove(&id.0);
                self.local.metrics.network.forget_peer(id.0);
                self.local.shared.peer_faults.clear(id.0);
            }
            stays
        });
        for (id, urls) in known {
            let urls = addresses(id, &urls);
            match self.links.get(&MemberId(id)) {
                Some(link) => link.route.set_listed(urls),
                None => {
                    let link = Link::start(MemberId(id), urls, self.local.clone());
                    self.local.links.lock().insert(id, Arc::downgrade(&link));
                    self.links.insert(MemberId(id), link);
                }
            }
        }
    }

    /// Sends messages, as far as that is possible without waiting. If a message certainly cannot
    /// arrive and a request waits for its answer, a refusal in the peer's name is returned. Feed
    /// these events to the replica after a pause.
    #[must_use]
    pub(crate) fn send(&self, messages: Vec<Outgoing>) -> Vec<Event> {
        let mut touched: Vec<MemberId> = Vec::new();
        let mut refused = Vec::new();
        for Outgoing { to, message } in messages {
            let Some(link) = self.links.get(&to) else {
                refused.extend(refusal_of(to, message));
                continue;
            };
            if let PeerMessage::Raft(message) = &message
                && let Body::InstallSnapshot { .. } = message.body
            {
                if link.is_connected() {
                    snapshot::send(&self.local, link, message.clone());
                } else {
                    refused.push(Event::SnapshotFailed(to));
                }
                continue;
            }
            match link.post(&message) {
                Posted::Waiting if touched.contains(&to) => {}
                Posted::Waiting => touched.push(to),
                Posted::Dropped => refused.extend(refusal_of(to, message)),
            }
        }
        for id in touched {
            self.links[&id].flush();
        }
        refused
    }

    /// Returns the peers that this member can send messages to.
    pub(crate) fn connected(&self) -> impl Iterator<Item = MemberId> {
        self.links.iter().filter(|(_, link)| link.is_connected()).map(|(peer, _)| *peer)
    }

    /// Returns whether this member can send messages to a peer.
    pub(crate) fn is_connected(&self, peer: MemberId) -> bool {
        self.links.get(&peer).is_some_and(|link| link.is_connected())
    }
}

/// Parses the URLs of a peer. Logs and skips invalid ones.
fn addresses(peer: u64, urls: &[String]) -> Vec<Url> {
    let urls = urls.iter().filter_map(|text| match Url::parse(text) {
        Ok(url) => Some(url),
        Err(error) => {
            warn!(peer = format!("{peer:x}"), url = text, %error, "ignored an invalid peer URL");
            None
        }
    });
    urls.collect()
}

/// Returns the event that replaces the answer to a message that was certainly not sent. `None` if
/// no request waits for an answer: Raft tolerates lost messages.
fn refusal_of(to: MemberId, message: PeerMessage) -> Option<Event> {
    let refused = |term, sequences| {
        let reason = ForwardRefusal::NotLeader;
        Some(PeerMessage::ForwardRefused { term, sequences, reason })
    };
    let answer = match message {
        PeerMessage::Forward { term, commands } => {
            let ids =
                commands.iter().filter_map(|command| store::RequestId::of_encoded(command).ok());
            refused(term, ids.map(|id| id.sequence).collect())
        }
        PeerMessage::ForwardChange { term, id, .. } => refused(term, vec![id.sequence]),
        PeerMessage::LeaseRequest { nonce, .. } => Some(PeerMessage::LeaseRefused { nonce }),
        PeerMessage::Raft(Message { body: Body::InstallSnapshot { .. }, .. }) => {
            return Some(Event::SnapshotFailed(to));
        }
        PeerMessage::Raft(_)
        | PeerMessage::Report(_)
        | PeerMessage::CheckResults(_)
        | PeerMessage::RecordsWanted(_)
        | PeerMessage::Records(_)
        | PeerMessage::ShortOfSpace
        | PeerMessage::ForwardRefused { .. }
        | PeerMessage::LeaseResponse { .. }
        | PeerMessage::LeaseRefused { .. } => None,
    };
    answer.map(|message| Event::Peer { from: to, message })
}

#[cfg(test)]
mod tests;
