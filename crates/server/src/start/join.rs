//! How a member without data finds out its ID.
//!
//! ```text
//!   new       compute all IDs ─► does a running peer object? ─────── none ───► found the cluster
//!   existing  ask peers for the members ─► find myself ─► claim the ID ──────► wait for a snapshot
//!   join      the same, but ask until I am admitted, or ordered to found
//! ```
//!
//! An ID is used by one incarnation only. A member whose data was lost may have voted or
//! acknowledged entries under its old ID, so it never starts under that ID again.
//!
//! - To join, the cluster must have recorded that the ID is in use before this member stores its
//!   first byte. If that succeeds and the response is lost, the ID is wasted: the member must be
//!   removed and added again.
//! - To found a cluster, no running peer may object: see the module `objections`.
//!
//! A member that was added learns its ID from any member that it can call, or that calls it.

use std::future::Future;
use std::pin::Pin;
use std::time::Duration;
use std::{fmt, slice};

use anyhow::{Result, anyhow, bail};
use etcd_api::holdfast::{FormRequest, FormResponse};
use member::PeerFaults;
use member::peer::{Answer, ClientTls, Dialer, Hello, Host, MemberList, Purpose, Verdict};
use member::random::jitter;
use raft::{MemberId, Membership};
use replica::{Bootstrap, Identity};
use settings::{ClusterStart, Config, Url, joined};
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};
use tonic::Status;
use tracing::{info, warn};

use super::{objections, restored};
use crate::admission::{FormRequests, first_members};
use crate::bootstrap::{
    JoiningIds, RemoteCluster, RemoteMember, admission, find_by_peer_urls, founding, resolve,
};

/// Pause between two rounds of asking peers.
const ROUND_PAUSE: Duration = Duration::from_millis(300);

/// Number of rounds after which a member that was added gives up.
const ROUNDS_MAX: u32 = 60;

/// The status of a member whose claim was not answered.
const UNCONFIRMED: &str = "the cluster has not confirmed this member's ID yet";

/// How long a claim waits for a member to call and to answer.
const CALLER_PATIENCE: Duration = Duration::from_secs(10);

/// A new member's ID, and its initial state.
#[derive(Debug)]
pub(crate) struct NewMember {
    pub(crate) member_id: u64,
    pub(crate) bootstrap: Bootstrap,
    /// Reports the outcome to the client that ordered the cluster's founding, if one did.
    pub(crate) order: Option<oneshot::Sender<Result<FormResponse, Status>>>,
}

/// Finds out the ID of this member. With `--join` it also accepts `orders` meanwhile. `host`
/// answers at the peer addresses.
///
/// # Errors
///
/// If the member cannot start. The text says what to do.
pub(crate) async fn new_member(
    config: &Config,
    tls: Option<&ClientTls>,
    host: &Host,
    orders: Option<FormRequests>,
) -> Result<NewMember> {
    let dialer = Dialer::new(tls.cloned());
    if config.cluster.start == ClusterStart::New {
        return found(config, &dialer, host).await;
    }
    let peers = known_peers(config, tls)?;
    let cluster = Cluster { dialer, host, peers: &peers, caller: None };
    match orders {
        Some(orders) => join(config, cluster, orders).await,
        None => existing(config, cluster).await,
    }
}

/// Returns the addresses of other members from the settings.
///
/// # Errors
///
/// If `--join` contains something that is not an address.
pub(crate) fn known_peers(config: &Config, tls: Option<&ClientTls>) -> Result<Vec<Url>> {
    let ClusterStart::Join(peers) = &config.cluster.start else {
        return Ok(config.cluster.initial.peer_urls_of_others(&config.name).cloned().collect());
    };
    let scheme = if tls.is_some() { "https" } else { "http" };
    let urls = peers.iter().map(|peer| {
        let text = if peer.contains("://") { peer.clone() } else { format!("{scheme}://{peer}") };
        Url::parse(&text).map_err(|error| anyhow!("--join must list addresses of peers: {error}"))
    });
    urls.collect()
}

async fn found(config: &Config, dialer: &Dialer, host: &Host) -> Result<NewMember> {
    let founding = founding(config, &mut resolve)?;
    let identity = Identity { cluster_id: founding.cluster_id, member_id: founding.member_id };
    objections::check(config, identity, dialer, host).await?;
    let voters = founding.members.keys().map(|id| MemberId(*id));
    let bootstrap = Bootstrap::NewCluster {
        cluster_id: founding.cluster_id,
        membership: Membership::of_voters(voters),
        members: founding.members,
    };
    Ok(NewMember { member_id: founding.member_id, bootstrap, order: None })
}

/// Founds a cluster as ordered by a client.
async fn found_by_order(
    config: &Config,
    dialer: &Dialer,
    host: &Host,
    request: &FormRequest,
) -> Result<NewMember, Status> {
    if request.token != config.cluster.token {
        return Err(Status::permission_denied(
            "wrong token: send the value of this member's --initial-cluster-token",
        ));
    }
    let mut config = config.clone();
    config.cluster.initial = first_members(request)?;
    config.cluster.start = ClusterStart::New;
    let founded = async {
        let member = found(&config, dialer, host).await?;
        match &request.restore {
            Some(wanted) => restored::fill(&config, member, wanted).await,
            None => Ok(member),
        }
    };
    founded.await.map_err(|error| Status::failed_precondition(format!("{error:#}")))
}

async fn existing(config: &Config, mut cluster: Cluster<'_>) -> Result<NewMember> {
    let (peers, faults) = (joined(cluster.peers), PeerFaults::default());
    let mut last_reason = String::new();
    for _ in 1..=ROUNDS_MAX {
        match existing_round(config, &mut cluster).await? {
            Ok(member) => return Ok(member),
            Err(reason) => last_reason = reason,
        }
        if faults.record(0, &last_reason) {
            info!(peers, reason = last_reason, "waiting for a member of the cluster to answer");
        }
        sleep(jitter(ROUND_PAUSE)).await;
    }
    bail!(
        "could not retrieve cluster information from the given URLs {peers}: none of them answers \
         as a member of a cluster with a leader; check --initial-cluster (last attempt: \
         {last_reason})"
    )
}

/// Asks all peers once. The inner error says what this member is waiting for.
async fn existing_round(
    config: &Config,
    cluster: &mut Cluster<'_>,
) -> Result<Result<NewMember, String>> {
    let (member_list, source) = match cluster.members().await {
        Ok(known) => known,
        Err(reason) => return Ok(Err(reason)),
    };
    let admission = match admission(config, &remote_cluster(&member_list), &mut resolve) {
        Ok(admission) => admission,
        // Any member can call, also one of another cluster whose settings are wrong.
        Err(error) if matches!(source, ListOrigin::Caller) => return Ok(Err(error.to_string())),
        Err(error) => return Err(error.into()),
    };
    Ok(match cluster.claim(config, &source, admission).await? {
        Claimed::Held => Ok(joining(admission)),
        Claimed::Refused => bail!(
            "member {:x} has run before according to {source}, and its data is not in {}: start \
             it with its data, or remove it from the cluster and add it again",
            admission.member_id,
            config.data_dir.display()
        ),
        Claimed::Later => Err(UNCONFIRMED.to_owned()),
    })
}

async fn join(
    config: &Config,
    mut cluster: Cluster<'_>,
    mut orders: FormRequests,
) -> Result<NewMember> {
    let faults = PeerFaults::default();
    // Why the last restore failed. The client may have stopped waiting, so it stays in the state.
    let mut failure: Option<String> = None;
    loop {
        let why = match join_round(config, &mut cluster).await? {
            Ok(member) => return Ok(member),
            Err(why) => failure.clone().unwrap_or(why),
        };
        if orders.wait_for(&why) && faults.record(0, &why) {
            info!(why, "waiting for admission to a cluster");
        }
        let order = tokio::select! {
            () = sleep(jitter(ROUND_PAUSE)) => continue,
            order = orders.next() => order,
        };
        if order.request.restore.is_some() {
            orders.restore();
        }
        match found_by_order(config, &cluster.dialer, cluster.host, &order.request).await {
            Ok(member) => return Ok(NewMember { order: Some(order.outcome), ..member }),
            Err(status) => {
                warn!(error = status.message(), "cannot bootstrap a cluster as requested");
                failure = order.request.restore.as_ref().map(|_| status.message().to_owned());
                drop(order.outcome.send(Err(status)));
            }
        }
    }
}

/// Asks all peers once. The inner error says what this member is waiting for.
async fn join_round(
    config: &Config,
    cluster: &mut Cluster<'_>,
) -> Result<Result<NewMember, String>> {
    let (member_list, source) = match cluster.members().await {
        Ok(known) => known,
        Err(reason) => {
            let waiting = "no peer answers as a member of a cluster with a leader";
            return Ok(Err(format!("{waiting}: {reason}")));
        }
    };
    let remote = remote_cluster(&member_list);
    let own = &config.urls.advertise_peer;
    let Some(me) = find_by_peer_urls(&remote, own, &mut resolve) else {
        let (cluster, own) = (remote.cluster_id, joined(own));
        return Ok(Err(format!("cluster {cluster:x} has no member at {own}: add it")));
    };
    let admission = JoiningIds { cluster_id: remote.cluster_id, member_id: me.id };
    Ok(match cluster.claim(config, &source, admission).await? {
        Claimed::Held => Ok(joining(admission)),
        Claimed::Refused => Err(format!(
            "member {:x} has run before and its data is not here: remove it from the cluster and \
             add it again; if it is one of the first members, send it the same bootstrap request \
             as the others",
            me.id
        )),
        Claimed::Later => Err(UNCONFIRMED.to_owned()),
    })
}

fn joining(admission: JoiningIds) -> NewMember {
    let bootstrap = Bootstrap::Joining { cluster_id: admission.cluster_id };
    NewMember { member_id: admission.member_id, bootstrap, order: None }
}

/// The cluster that a member without data wants to join.
struct Cluster<'a> {
    dialer: Dialer,
    host: &'a Host,
    peers: &'a [Url],
    /// The pending question to the next member that calls.
    caller: Option<Pin<Box<dyn Future<Output = Verdict> + Send + 'a>>>,
}

/// Where the list of members came from.
enum ListOrigin {
    /// The member that answered at this URL.
    At(Url),
    /// A member that called this one.
    Caller,
}

enum Claimed {
    /// The cluster has recorded that this member uses the ID.
    Held,
    /// The ID was already in use.
    Refused,
    /// The cluster could not record it, or the outcome is unknown.
    Later,
}

impl Cluster<'_> {
    /// Asks for the members of the cluster. The error says why no peer returned them.
    async fn members(&mut self) -> Result<(MemberList, ListOrigin), String> {
        let question = Hello::ask_members();
        let host = self.host;
        let caller =
            self.caller.get_or_insert_with(|| Box::pin(host.ask_caller(Hello::ask_members())));
        tokio::select! {
            biased;
            verdict = caller => {
                self.caller = None;
                let Verdict::Members(member_list) = verdict else {
                    return Err("the member that connected to this one knows no leader".to_owned());
                };
                Ok((member_list, ListOrigin::Caller))
            }
            called = self.dialer.call(self.peers, &question) => match called {
                Ok(Answer { verdict: Verdict::Members(member_list), url, .. }) => {
                    Ok((member_list, ListOrigin::At(url)))
                }
                Ok(Answer { url, .. }) => Err(format!("{url} knows no leader")),
                Err(error) => Err(error.to_string()),
            },
        }
    }

    /// Has the cluster record that this member uses the ID. Asks only the member that returned the
    /// member list, because two claims at once would refuse each other.
    async fn claim(
        &mut self,
        config: &Config,
        source: &ListOrigin,
        admission: JoiningIds,
    ) -> Result<Claimed> {
        let JoiningIds { cluster_id, member_id } = admission;
        let mut hello = Hello::to_member(Purpose::Claim, cluster_id, member_id, 0);
        hello.name = config.name.clone();
        hello.urls = config.urls.advertise_client.iter().map(Url::to_string).collect();
        self.caller = None;
        let verdict = match source {
            ListOrigin::At(url) => {
                let called = self.dialer.call(slice::from_ref(url), &hello).await;
                called.map(|answer| answer.verdict).unwrap_or_else(|error| {
                    warn!(%error, "no answer to the request to confirm this member's ID");
                    Verdict::NotReady
                })
            }
            ListOrigin::Caller => {
                let answered = timeout(CALLER_PATIENCE, self.host.ask_caller(hello)).await;
                answered.unwrap_or(Verdict::NotReady)
            }
        };
        Ok(match verdict {
            Verdict::Welcome => Claimed::Held,
            Verdict::NotYours | Verdict::Removed => Claimed::Refused,
            Verdict::OtherCluster { cluster_id } => {
                bail!("{source} has become a member of another cluster, {cluster_id:x}")
            }
            Verdict::OtherMember { .. }
            | Verdict::Members(_)
            | Verdict::NotReady
            | Verdict::Stranger
            | Verdict::Ask(_)
            | Verdict::Profile(_) => Claimed::Later,
        })
    }
}

impl fmt::Display for ListOrigin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ListOrigin::At(url) => url.fmt(f),
            ListOrigin::Caller => f.write_str("a member that connected to this one"),
        }
    }
}

fn remote_cluster(member_list: &MemberList) -> RemoteCluster {
    let members = member_list.members.iter().map(|member| RemoteMember {
        id: member.id,
        name: member.attributes.name.clone(),
        peer_urls: member.attributes.peer_urls.clone(),
        is_learner: member.is_learner,
    });
    RemoteCluster { cluster_id: member_list.cluster_id, members: members.collect() }
}
