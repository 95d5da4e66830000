//! Lets a member begin like the other members, if those were restored earlier and already run.
//!
//! [`backup_core::start`] decides. This module asks the peers and lists the repository for it.

use std::fmt;
use std::io::ErrorKind;
use std::time::Duration;

use anyhow::{Result, bail};
use backup::reader::Reader;
use backup_core::activity::{Activity, Baseline, end_of};
use backup_core::choice::Selector;
use backup_core::listing::Depth;
use backup_core::restore::Restored;
use backup_core::start::{Arrival, Decision, Peer, Start, Surroundings};
use member::peer::{CallError, Dialer, Hello, Verdict};
use mvcc::Spill;
use settings::Url;
use store::{HistoryId, Origin};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

use super::super::{Moment, Source, restored, warn};
use crate::bootstrap::{Founding, founding_of, resolve, restored_cluster_id, restored_hash};
use crate::start::restoration::Restoration;

/// Time limit for finding out whether a member listens.
const CONNECT_MAX: Duration = Duration::from_secs(2);

/// Time within which a proxy closes a connection if no member runs behind it.
const PROXY_CLOSES_WITHIN: Duration = Duration::from_millis(500);

/// Pause between two listings of the repository.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The state with which a member begins.
pub(super) struct Beginning {
    pub(super) restored: Restored,
    /// Number of revisions to skip after it.
    pub(super) skipped: u64,
    /// Whether the other members already run. Their cluster may have later writes than this state,
    /// so they must not be restored to it again.
    pub(super) is_late: bool,
}

impl Beginning {
    fn late(restored: Restored, start: Start) -> Beginning {
        Beginning { restored, skipped: start.skipped, is_late: true }
    }
}

/// Why a start script restores nothing.
pub(super) enum Needless {
    /// The other members started empty, so this one does too. If it has lost data, they refuse it.
    OthersBeganEmpty,
    /// The cluster with this ID runs, and this member is not a late member of its restore.
    NotAwaited(u64),
}

impl fmt::Display for Needless {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Needless::OthersBeganEmpty => {
                write!(f, "the other members run, and began without data")
            }
            Needless::NotAwaited(cluster_id) => write!(
                f,
                "the other members run in cluster {cluster_id:x}, which waits for no restored \
                 member. If this one has lost its data, remove it from the cluster and add it again"
            ),
        }
    }
}

/// The member that is being restored.
pub(super) struct Member<'a> {
    source: &'a Source,
    restoration: &'a Restoration,
    founding: Founding,
}

impl<'a> Member<'a> {
    pub(super) fn new(source: &'a Source, restoration: &'a Restoration) -> Result<Member<'a>> {
        let founding = founding_of(&restoration.founders, &mut resolve)?;
        Ok(Member { source, restoration, founding })
    }

    /// Returns how the member begins with a restored state.
    pub(super) async fn beginning(&self, mut restored: Restored) -> Result<Beginning> {
        Ok(match self.running_start(&mut restored).await? {
            Some(start) => Beginning::late(restored, start),
            None => self.new_cluster(restored),
        })
    }

    fn new_cluster(&self, restored: Restored) -> Beginning {
        Beginning { skipped: self.to_skip(&restored), restored, is_late: false }
    }

    /// Does the same for a start script. If the other members already run, `found` may be from
    /// their own backups. The member then begins with the state with which they were restored, or
    /// with none if they began empty or do not wait for it.
    pub(super) async fn beginning_in_start_script(
        &self,
        mut found: Restored,
        spill: &Spill,
    ) -> Result<Result<Beginning, Needless>> {
        let (origin, cluster_id) = (found.state_machine.lineage().origin, found.cluster_id);
        if let Some(cluster_id) = self.refusing_successor(found.head).await? {
            return Ok(Err(Needless::NotAwaited(cluster_id)));
        }
        if let Some(start) = self.running_start(&mut found).await? {
            return Ok(Ok(Beginning::late(found, start)));
        }
        // Peers with TLS cannot be asked, but a full backup shows who had run before it.
        let own = found.state_machine.members().get(&self.founding.member_id);
        let has_run = own.is_some_and(|own| !own.client_urls.is_empty());
        // A peer that listens may just have been restored, like this member.
        let is_of_running_cluster =
            own.is_some() && self.any_peer_listens().await && self.is_written(found.head).await?;
        if !is_of_running_cluster {
            return Ok(Ok(self.new_cluster(found)));
        }
        drop(found);
        if self.founding.cluster_id == cluster_id {
            return Ok(Err(Needless::OthersBeganEmpty));
        }
        if has_run && origin.is_some() {
            return Ok(Err(Needless::NotAwaited(cluster_id)));
        }
        if let Some(origin) = origin
            && let Some(beginning) = self.beginning_of(cluster_id, origin, spill).await?
        {
            return Ok(Ok(beginning));
        }
        bail!(
            "other members of cluster {cluster_id:x} are running, and would refuse a restored one: \
             remove this member from the cluster and add it again, or stop them all"
        )
    }

    /// Returns the cluster of a history, if a restore or a recovery has made it, and a peer says
    /// that it serves without waiting for this member.
    async fn refusing_successor(&self, history: HistoryId) -> Result<Option<u64>> {
        let peers = self.ask_peers().await;
        let Reader { listing, .. } = self.source.list(Depth::Recent).await?;
        let successor = listing.get(history).filter(|history| history.parent.is_some());
        let is_refused =
            |cluster_id: &u64| peers.iter().any(|peer| peer.refuses_late_member_of(*cluster_id));
        Ok(successor.map(|history| history.cluster_id).filter(is_refused))
    }

    /// Restores the origin of a cluster, if this member's flags lead from there to its ID.
    async fn beginning_of(
        &self,
        cluster_id: u64,
        origin: Origin,
        spill: &Spill,
    ) -> Result<Option<Beginning>> {
        let selector = Selector { history: Some(origin.history), cluster_id: None };
        let moment = Moment::Revision(origin.revision);
        let kept = (self.restoration.history, spill);
        let mut first = restored(self.source, (selector, moment), kept).await?;
        // The cluster ID depends on the time, and a revision can have several.
        first.point.time = origin.millis;
        let mut starts = self.earlier_starts(&mut first).into_iter();
        let start = starts.find(|start| start.cluster_id == cluster_id);
        Ok(start.map(|start| Beginning::late(first, start)))
    }

    /// Returns the start of the cluster that waits for this member, if its other members were
    /// restored from the same state and have begun to back up.
    async fn running_start(&self, restored: &mut Restored) -> Result<Option<Start>> {
        if self.peer_urls().next().is_none() {
            return Ok(None);
        }
        let earlier = self.earlier_starts(restored);
        let Some(latest) = earlier.iter().max_by_key(|start| start.skipped) else {
            return Ok(None);
        };
        let skipped = self.to_skip(restored);
        let new = Start { skipped, cluster_id: self.cluster_id(restored, skipped) };
        let (mut arrival, mut wait) = (Arrival::new(&earlier, new), Wait::default());
        loop {
            let peers = &self.ask_peers().await;
            let is_address_in_use = is_member_at(&self.restoration.founders.advertised).await;
            let Reader { listing, now, .. } = &self.source.list(Depth::Recent).await?;
            match arrival.decide(Surroundings { peers, is_address_in_use, listing, now: *now }) {
                Decision::Join(start) => return Ok(Some(start)),
                Decision::BeginNewCluster => break,
                Decision::Wait => wait.pause().await,
                Decision::FirstSnapshotIsMissing(history) => bail!(
                    "lineage {history} has no full backup yet, so it is not known whether this \
                     member belongs to the running cluster that writes it: repeat the command \
                     when `holdfast backup status` shows that backup"
                ),
            }
        }
        if latest.cluster_id != new.cluster_id {
            warn(&format!(
                "this state was restored before, as cluster {:x}. This member begins a new cluster \
                 with higher revisions, so restore all members again. If it has never run in the \
                 earlier cluster and should join it, start the other members, delete this \
                 member's new data, and repeat the command. If it has only lost its disk, \
                 replace it instead: a new cluster lacks the later writes of the earlier one",
                latest.cluster_id
            ));
        }
        Ok(None)
    }

    fn to_skip(&self, restored: &Restored) -> u64 {
        restored.known.to_skip(restored.source(self.restoration.passed_over))
    }

    /// Gives the state its origin, which is part of the cluster ID, and returns the starts of the
    /// earlier restores of it.
    fn earlier_starts(&self, restored: &mut Restored) -> Vec<Start> {
        restored.state_machine.descend_from(restored.history, restored.point.time);
        let source = restored.source(self.restoration.passed_over);
        restored.known.earlier_starts(source, |skipped| self.cluster_id(restored, skipped))
    }

    fn cluster_id(&self, restored: &Restored, skipped: u64) -> u64 {
        let hash = restored_hash(&restored.state_machine, skipped, self.restoration.history);
        restored_cluster_id(self.founding.cluster_id, &hash)
    }

    /// Returns the peer URLs of each other initial member.
    fn peer_urls(&self) -> impl Iterator<Item = &[Url]> {
        let founders = &self.restoration.founders;
        founders.initial.members().filter(|(name, _)| *name != founders.name).map(|(_, urls)| urls)
    }

    async fn ask_peers(&self) -> Vec<Peer> {
        let mut peers = Vec::new();
        for urls in self.peer_urls() {
            peers.push(self.ask(urls).await);
        }
        peers
    }

    /// Asks a peer for its member list, which it gives only with a quorum. The command has no peer
    /// certificate, so a peer with TLS stays unknown.
    async fn ask(&self, urls: &[Url]) -> Peer {
        let answer = Dialer::new(None).call(urls, &Hello::ask_members()).await;
        match answer.map(|answer| answer.verdict) {
            Ok(Verdict::Members(list)) => {
                let own = list.members.iter().find(|listed| listed.id == self.founding.member_id);
                // A member publishes its client URLs when it first runs.
                let awaits_member = own.is_some_and(|own| own.attributes.client_urls.is_empty());
                Peer::Serving { cluster_id: list.cluster_id, awaits_member }
            }
            Err(CallError::Unreachable { cause, .. })
                if matches!(cause.kind(), ErrorKind::ConnectionRefused | ErrorKind::NotFound) =>
            {
                Peer::Stopped
            }
            Ok(_) | Err(_) => Peer::Unknown,
        }
    }

    async fn any_peer_listens(&self) -> bool {
        for url in self.peer_urls().flatten() {
            if connect(url).await.is_some() {
                return true;
            }
        }
        false
    }

    /// Returns whether a leader still adds to a history. Waits until that is clear.
    async fn is_written(&self, history: HistoryId) -> Result<bool> {
        let (mut baseline, mut wait) = (None, Wait::default());
        loop {
            let Reader { listing, now, .. } = self.source.list(Depth::Recent).await?;
            let Some(end) = listing.get(history).map(end_of) else { return Ok(false) };
            match baseline.get_or_insert_with(|| Baseline::new([end], now)).activity(end, now) {
                Activity::Written => return Ok(true),
                Activity::Silent => return Ok(false),
                Activity::Unclear => wait.pause().await,
            }
        }
    }
}

/// A wait for the next file in the repository, which the user is told of once.
#[derive(Default)]
struct Wait {
    is_announced: bool,
}

impl Wait {
    async fn pause(&mut self) {
        if !std::mem::replace(&mut self.is_announced, true) {
            warn("waiting for up to 70 s to see whether the cluster of these backups still runs");
        }
        sleep(POLL_INTERVAL).await;
    }
}

async fn connect(url: &Url) -> Option<TcpStream> {
    let (_, address) = url.as_str().split_once("://")?;
    timeout(CONNECT_MAX, TcpStream::connect(address)).await.ok()?.ok()
}

/// Returns whether a member listens at one of these URLs. It waits for the caller to speak first.
/// A forwarded port of a container also accepts connections, but closes them at once.
async fn is_member_at(urls: &[Url]) -> bool {
    for url in urls {
        if let Some(stream) = connect(url).await
            && timeout(PROXY_CLOSES_WITHIN, stream.peek(&mut [0])).await.is_err()
        {
            return true;
        }
    }
    false
}
