//! Health checks: `/health`, `/livez`, `/readyz`.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::{Response, StatusCode};
use http_body_util::Full;
use serde_json::Value;
use tokio::time::timeout;
use tracing::warn;

use super::query::Query;
use super::{Alarm, CheckResult, Consistency, Health, page};

/// Page that runs checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Probe {
    /// `/health`, which has one result for all checks.
    Health,
    /// `/livez`: fails if the process should be restarted.
    Live,
    /// `/readyz`: fails if the member should not receive requests.
    Ready,
}

/// A health check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Check {
    /// All checks of `/health`.
    Whole,
    /// Passes unless the alarm `CORRUPT` is active, or the member is in quarantine.
    DataCorruption,
    /// Passes if this member can read its own data.
    SerializableRead,
    /// Passes if a linearizable read succeeds within the time limit.
    LinearizableRead,
    /// Passes if the member is a voter.
    NonLearner,
}

const LIVE: &[Check] = &[Check::SerializableRead];

const READY: &[Check] =
    &[Check::DataCorruption, Check::SerializableRead, Check::LinearizableRead, Check::NonLearner];

impl fmt::Display for Probe {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Probe::Health => "health",
            Probe::Live => "livez",
            Probe::Ready => "readyz",
        })
    }
}

impl fmt::Display for Check {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Check::Whole => "health",
            Check::DataCorruption => "data_corruption",
            Check::SerializableRead => "serializable_read",
            Check::LinearizableRead => "linearizable_read",
            Check::NonLearner => "non_learner",
        })
    }
}

/// Checks that a path selects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Asked {
    /// `/livez`, `/readyz`: all checks except those that the query excludes.
    All(Probe),
    /// `/livez/CHECK`: only this check, even if the query excludes it.
    One(Probe, Check),
}

/// Returns the checks for a path; `None` if there is no such page.
pub(super) fn find(path: &str) -> Option<Asked> {
    let path = path.strip_prefix('/')?;
    let (name, check) = match path.split_once('/') {
        Some((name, check)) => (name, Some(check)),
        None => (path, None),
    };
    let probe = [Probe::Live, Probe::Ready].into_iter().find(|known| known.to_string() == name)?;
    let Some(check) = check else { return Some(Asked::All(probe)) };
    let check = checks_of(probe).iter().find(|known| known.to_string() == check)?;
    Some(Asked::One(probe, *check))
}

fn checks_of(probe: Probe) -> &'static [Check] {
    match probe {
        Probe::Health => &[Check::Whole],
        Probe::Live => LIVE,
        Probe::Ready => READY,
    }
}

/// Answers health checks.
pub(super) struct Answerer {
    pub(super) health: Arc<dyn Health>,
    pub(super) read_timeout: Duration,
}

impl Answerer {
    /// Answers `/health`.
    pub(super) async fn health(self, query: Query) -> Response<Full<Bytes>> {
        let consistency = match query.first("serializable") {
            Some("true") => Consistency::Serializable,
            Some(_) | None => Consistency::Linearizable,
        };
        let failure = self.find_failure(&query, consistency).await;
        let failure = failure.map_err(|reason| self.explained(reason));
        self.count(Probe::Health, Check::Whole, &failure);
        let (flag, reason) = match &failure {
            Ok(()) => ("true", ""),
            Err(reason) => ("false", reason.as_str()),
        };
        let following = self.health.following();
        let following = following.map_or(String::new(), |lag| format!(r#","following":{lag}"#));
        let reason_text = Value::from(reason);
        let body = format!(r#"{{"health":"{flag}","reason":{reason_text}{following}}}"#);
        if failure.is_ok() {
            return page::text(StatusCode::OK, body);
        }
        warn!(reason, "health check failed");
        page::error(StatusCode::SERVICE_UNAVAILABLE, &body)
    }

    /// Returns the first problem, in the order in which etcd checks.
    async fn find_failure(&self, query: &Query, consistency: Consistency) -> Result<(), String> {
        for alarm in self.health.alarms() {
            let name = alarm_name(alarm);
            if query.values("exclude").all(|excluded| excluded != name) {
                return Err(format!("ALARM {name}"));
            }
        }
        // Liveness probes use the serializable form, and a restart would cure none of these.
        if consistency == Consistency::Linearizable {
            if let Some(reason) = self.health.quarantine() {
                return Err(format!("DATA DIFFERS: {reason}"));
            }
            if let Some(reason) = self.health.second_leader() {
                return Err(format!("SECOND LEADER: {reason}"));
            }
            if !self.health.has_leader() {
                return Err(self.with_peer_faults("RAFT NO LEADER".to_owned()));
            }
        }
        self.read(consistency).await.map_err(|error| format!("RANGE ERROR:{error}"))?;
        match self.health.shortage() {
            Some(shortage) if shortage.blocks && consistency == Consistency::Linearizable => {
                Err("CANNOT WRITE".to_owned())
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Adds the cause to a reason in etcd's words, if a resource is running out.
    fn explained(&self, reason: String) -> String {
        match self.health.shortage() {
            Some(shortage) => format!("{reason}: {}", shortage.reason),
            None => reason,
        }
    }

    /// Answers `/livez`, `/readyz` and their single checks.
    pub(super) async fn probe(self, asked: Asked, query: Query) -> Response<Full<Bytes>> {
        let (probe, checks) = match asked {
            Asked::All(probe) => {
                let excluded: Vec<&str> = query.values("exclude").collect();
                let is_wanted = |check: &&Check| !excluded.contains(&check.to_string().as_str());
                (probe, checks_of(probe).iter().filter(is_wanted).copied().collect())
            }
            Asked::One(probe, check) => (probe, vec![check]),
        };
        let mut report = String::new();
        let mut failed = false;
        for check in checks {
            let result = self.check(check).await.map_err(|reason| self.explained(reason));
            self.count(probe, check, &result);
            match result {
                Ok(()) => report += &format!("[+]{check} ok\n"),
                Err(reason) => {
                    failed = true;
                    report += &format!("[-]{check} failed: {reason}\n");
                }
            }
        }
        if failed {
            warn!(%probe, report, "health check failed");
            return page::error(StatusCode::SERVICE_UNAVAILABLE, &report);
        }
        if !query.has("verbose") {
            report.clear();
        }
        page::text_only(StatusCode::OK, report + "ok\n")
    }

    async fn check(&self, check: Check) -> Result<(), String> {
        match check {
            Check::Whole | Check::LinearizableRead => {
                let read = self.read(Consistency::Linearizable).await;
                read.map_err(|reason| self.with_peer_faults(reason))
            }
            Check::SerializableRead => self.read(Consistency::Serializable).await,
            Check::DataCorruption if self.health.alarms().contains(&Alarm::Corrupt) => {
                Err("alarm activated: CORRUPT".to_owned())
            }
            Check::NonLearner if self.health.is_learner() => {
                Err("not supported for learner".to_owned())
            }
            Check::DataCorruption => self.health.quarantine().map_or(Ok(()), Err),
            Check::NonLearner => Ok(()),
        }
    }

    /// Appends the reasons for unreachable peers to etcd's text, which clients match.
    fn with_peer_faults(&self, reason: String) -> String {
        let faults = self.health.peer_faults();
        if faults.is_empty() { reason } else { format!("{reason}: {}", faults.join("; ")) }
    }

    async fn read(&self, consistency: Consistency) -> Result<(), String> {
        match timeout(self.read_timeout, self.health.read(consistency)).await {
            Ok(result) => result,
            Err(_elapsed) => Err("context deadline exceeded".to_owned()),
        }
    }

    fn count(&self, probe: Probe, check: Check, result: &Result<(), String>) {
        let result = match result {
            Ok(()) => CheckResult::Passed,
            Err(_) => CheckResult::Failed,
        };
        self.health.on_check(probe, check, result);
    }
}

fn alarm_name(alarm: Alarm) -> &'static str {
    match alarm {
        Alarm::NoSpace => "NOSPACE",
        Alarm::Corrupt => "CORRUPT",
    }
}
