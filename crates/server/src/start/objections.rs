//! Finds out whether a running member objects to the bootstrap of a new cluster.
//!
//! A machine that boots without its volume looks like a new one, and its flags may be years old. So
//! it asks the peers that its flags name, and those that call it, because its cluster may have
//! other members by now. [`Profile::objection_to`] decides.
//!
//! A named peer that runs must answer, however long that takes. One that does not run is not waited
//! for. It refuses this member when it runs again.

use std::slice;
use std::time::Duration;

use anyhow::{Result, anyhow};
use member::LOST_DATA_REMEDY;
use member::peer::{CallError, Dialer, Host};
use member::random::jitter;
use replica::handshake::{Founder, Hello, Objection, Profile, Purpose, Verdict};
use replica::{CALL_WAIT_MILLIS, Identity};
use settings::{Config, Url, escaped, escaped_path};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout_at};
use tracing::{info, warn};

use crate::bootstrap::{leads_to, resolve};

/// Shortest and longest pause before a peer is asked again. It doubles with each attempt.
const PAUSES: (Duration, Duration) = (Duration::from_millis(20), Duration::from_millis(300));

/// How often a peer is called that seems to be cut off.
const ATTEMPTS_MAX: u32 = 3;

/// Returns once no running member objects to a new member with this identity.
///
/// # Errors
///
/// If one does. The text says what to do.
pub(super) async fn check(
    config: &Config,
    identity: Identity,
    dialer: &Dialer,
    host: &Host,
) -> Result<()> {
    let mut calls = JoinSet::new();
    for url in config.cluster.initial.peer_urls_of_others(&config.name).cloned() {
        let dialer = dialer.clone();
        calls.spawn(async move { (ask_peer(&url, &dialer, identity).await, url) });
    }
    // A lone founder waits for calls once it exists, so that it can report what is wrong.
    if calls.is_empty() {
        return Ok(());
    }

    let named_peers = async {
        while let Some(ended) = calls.join_next().await {
            let (verdict, url) = ended?;
            judge(config, identity, verdict, url.as_str())?;
        }
        Ok(())
    };
    let callers = async {
        let end = Instant::now() + Duration::from_millis(CALL_WAIT_MILLIS.into());
        while let Ok(verdict) = timeout_at(end, host.ask_caller(Hello::inquiry(None))).await {
            judge(config, identity, Some(verdict), "a member that has connected to this one")?;
        }
        Ok(())
    };
    tokio::try_join!(named_peers, callers).map(|((), ())| ())
}

/// Asks a peer whether it has met the founder. A peer of another cluster is asked for its profile.
async fn ask_peer(url: &Url, dialer: &Dialer, identity: Identity) -> Option<Verdict> {
    let hello = Hello::to_member(Purpose::Founding, identity.cluster_id, identity.member_id, 0);
    let verdict = ask(url, dialer, &hello).await?;
    if matches!(verdict, Verdict::OtherCluster { .. }) {
        return ask(url, dialer, &Hello::inquiry(None)).await;
    }
    Some(verdict)
}

/// Repeats a question until the peer answers or evidently cannot, because that peer may be the only
/// one that knows what this member has promised.
async fn ask(url: &Url, dialer: &Dialer, hello: &Hello) -> Option<Verdict> {
    let (mut failures, mut pause) = (0, PAUSES.0);
    for attempt in 1_u32.. {
        match dialer.call(slice::from_ref(url), hello).await.map(|answer| answer.verdict) {
            Ok(Verdict::NotReady) | Err(CallError::Timeout { .. }) => {}
            Ok(verdict) => return Some(verdict),
            Err(CallError::Foreign { .. }) => return None,
            Err(error) if error.is_not_listening() => return None,
            Err(error) => {
                failures += 1;
                if failures == ATTEMPTS_MAX {
                    warn!(%error, "cannot ask a peer whether this member has run before");
                    return None;
                }
            }
        }
        if attempt.is_power_of_two() {
            let peer = url.as_str();
            info!(peer, attempt, "waiting for a peer to say whether this member has run before");
        }
        sleep(jitter(pause)).await;
        pause = (pause * 2).min(PAUSES.1);
    }
    None
}

/// Turns the answer of a member into an error, if it is an objection. `source` names the member.
fn judge(
    config: &Config,
    identity: Identity,
    verdict: Option<Verdict>,
    source: &str,
) -> Result<()> {
    let objection = match verdict {
        Some(Verdict::NotYours | Verdict::Removed) => Some(Objection::HasRun),
        Some(Verdict::Profile(profile)) => objection_of(&profile, config, identity),
        Some(_) | None => None,
    };
    let data_dir = escaped_path(&config.data_dir);
    match objection {
        None => Ok(()),
        Some(Objection::HasRun) => Err(anyhow!(
            "member {:x} has already been bootstrapped according to {source}, and its data is not \
             in {data_dir}: {LOST_DATA_REMEDY}. {NEW_CLUSTER_REMEDY}",
            identity.member_id,
        )),
        Some(Objection::PeerTaken { cluster_id, url }) => Err(anyhow!(
            "refusing to bootstrap a new cluster: --initial-cluster lists {}, but that is a \
             member of cluster {cluster_id:x}, which has data, and {data_dir} has none. If the \
             volume is not mounted, mount it. To join that cluster, run `holdfast member add` \
             there, and start this member with the settings that it prints. {NEW_CLUSTER_REMEDY}",
            escaped(&url),
        )),
        Some(Objection::AddressListed { identity: Identity { cluster_id, member_id }, url }) => {
            Err(anyhow!(
                "refusing to bootstrap a new cluster: according to {source}, cluster \
                 {cluster_id:x} has data and lists {} as its member {member_id:x}, but {data_dir} \
                 has no data. If the volume is not mounted, mount it. If the member was just \
                 added, start it with the settings that `holdfast member add` has printed. If its \
                 data is lost, run `holdfast member remove {member_id:x}` and `holdfast member \
                 add` at that cluster first. {NEW_CLUSTER_REMEDY}",
                escaped(&url),
            ))
        }
    }
}

const NEW_CLUSTER_REMEDY: &str = "To start a new cluster on purpose, first stop all members of the \
                                  old one, and move their data directories aside";

fn objection_of(profile: &Profile, config: &Config, identity: Identity) -> Option<Objection> {
    let is_own_url = |url: &str| leads_to(url, &config.urls.advertise_peer, &mut resolve);
    let peers = Vec::from_iter(config.cluster.initial.peer_urls_of_others(&config.name).cloned());
    let is_url_of_peer = |url: &str| leads_to(url, &peers, &mut resolve);
    profile.objection_to(&Founder {
        identity,
        is_own_url: &is_own_url,
        is_url_of_peer: &is_url_of_peer,
    })
}
