//! Calls a leader whose connections have broken, so that [`Redial`] can decide whether it is dead.

use std::sync::Arc;
use std::time::Duration;

use raft::MemberId;
use replica::{Event, Redial};
use tokio::time::sleep;
use tracing::info;

use super::{CallError, Local, Purpose, Verdict};

/// Pause before the first call. The kernel closes the sockets of a dead process one by one, and a
/// proxy that reloads may need a moment to listen again.
const PAUSE: Duration = Duration::from_millis(25);

/// Handles the end of a connection on which a peer sent messages.
pub(super) fn on_disconnected(local: &Arc<Local>, from: u64) {
    if local.disconnected(from) == 0 && is_missed(local, from) {
        tokio::spawn(campaign_if_gone(local.clone(), from));
    }
}

fn is_missed(local: &Local, leader: u64) -> bool {
    local.shared.published().leader == Some(MemberId(leader)) && local.connections(leader) == 0
}

async fn campaign_if_gone(local: Arc<Local>, leader: u64) {
    // A firewall may refuse all calls in this direction.
    let Some(link) = local.link(leader).filter(|link| link.was_just_connected()) else { return };
    sleep(PAUSE).await;
    let hello = local.hello(Purpose::CallBack, leader);
    let mut calls = Vec::new();
    while is_missed(&local, leader) {
        match Redial::is_leader_gone(&calls) {
            Some(true) => {
                info!(leader = format!("{leader:x}"), "lost all connections of the leader");
                return local.shared.inbox.push(Event::LeaderGone);
            }
            Some(false) => return,
            None => {}
        }
        calls.push(match local.dialer.call(&link.urls(), &hello).await.map(|it| it.verdict) {
            Ok(Verdict::OtherCluster { .. } | Verdict::OtherMember { .. }) => Redial::Refused,
            // A process that is starting says so, but 0.2.0 always does.
            Ok(Verdict::NotReady) if link.supports(versions::Capability::Comparison) => {
                Redial::Refused
            }
            Ok(_) => Redial::Answered,
            Err(error) if error.is_not_listening() => Redial::Refused,
            Err(CallError::Connection { .. }) => Redial::Closed,
            Err(_) => Redial::Silent,
        });
    }
}
