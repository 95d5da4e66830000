//! Why this member takes no part in its cluster, for the log and for probes.

use std::time::{Duration, Instant};

use replica::Behind;
use tracing::{info, warn};

/// How long a member may wait for the call of a peer before that is logged.
const CALL_PATIENCE: Duration = Duration::from_secs(3);

/// Says what a member does whose disk was put back.
pub(crate) fn describe_rollback(behind: &Behind) -> String {
    let doing = match behind {
        Behind::Awaits(voters) => {
            let voters: Vec<String> = voters.iter().map(|voter| format!("{:x}", voter.0)).collect();
            format!(
                "it does not vote until it has heard from {}. Start these members. If one is \
                 lost, remove it; without a majority, stop all members, and run `holdfast \
                 recover` on the one with the newest data",
                voters.join(", ")
            )
        }
        Behind::Alone => {
            "it knows no other voter that could send what it has lost. Start the other members. \
             If it was the only voter, attach its newest disk again, or stop all members, and run \
             `holdfast recover` on the one with the newest data"
                .to_owned()
        }
        Behind::CatchesUp => {
            "it is catching up. If no leader is elected, stop all members, and run `holdfast \
             recover` on the one with the newest data, even if that is a learner"
                .to_owned()
        }
    };
    format!("this member's disk was rolled back to an earlier state: {doing}")
}

/// Logs each reason once.
#[derive(Debug)]
pub(crate) struct AbsenceLog {
    started: Instant,
    logged: Option<String>,
}

impl AbsenceLog {
    pub(crate) fn new() -> AbsenceLog {
        AbsenceLog { started: Instant::now(), logged: None }
    }

    /// Logs a reason if it is new. `is_certain` is false if a wait at the start explains it too.
    pub(crate) fn update(&mut self, reason: Option<String>, is_certain: bool) {
        if reason == self.logged || (!is_certain && self.started.elapsed() < CALL_PATIENCE) {
            return;
        }
        match &reason {
            Some(reason) => warn!(reason, "not taking part in the cluster"),
            None => info!("taking part in the cluster"),
        }
        self.logged = reason;
    }
}
