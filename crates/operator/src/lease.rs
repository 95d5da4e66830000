//! Leader election among replicas of the operator, with a Lease.
//!
//! Clocks of different machines are never compared. Another replica's lease has expired when this
//! one has *seen* no change of it for the lease's duration. Each write names the version that was
//! read, so of two concurrent writes one is refused. A replica that cannot renew its lease in time
//! must stop: see [`LeaderElector::hold`].

use std::time::Duration;

use k8s_openapi::api::coordination::v1::{Lease, LeaseSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use k8s_openapi::jiff::Timestamp;
use kube::api::{Api, ObjectMeta, PostParams};
use tokio::time::{Instant, sleep, timeout};
use tracing::{debug, info, warn};

/// Duration of the lease after each renewal.
const DURATION: Duration = Duration::from_secs(15);

/// Time without renewal after which the holder stops. It is shorter than `DURATION`, so the holder
/// stops before another replica can take over.
const RENEWAL_LIMIT: Duration = Duration::from_secs(10);

/// Interval between attempts to acquire or renew the lease.
const PERIOD: Duration = Duration::from_secs(2);

/// Acquires and renews a lease.
pub struct LeaderElector {
    api: Api<Lease>,
    name: String,
    identity: String,
    record: Record,
}

/// The last observed content of the lease, and when it changed.
#[derive(Debug, Default)]
struct Record {
    observed: Option<(LeaseSpec, Instant)>,
}

/// State of the lease from this replica's point of view.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LeaseState {
    /// This replica holds it.
    Ours,
    /// No replica holds it, or the holder did not renew it in time.
    Free,
    /// Another replica holds it.
    Taken,
}

impl Record {
    /// Returns the state of the lease that was read at `now`.
    fn judge(&mut self, spec: &LeaseSpec, identity: &str, now: Instant) -> LeaseState {
        let since = match &self.observed {
            Some((before, since)) if before == spec => *since,
            Some(_) | None => {
                self.observed = Some((spec.clone(), now));
                now
            }
        };
        let holder = spec.holder_identity.as_deref().unwrap_or_default();
        let seconds = spec.lease_duration_seconds.and_then(|seconds| u64::try_from(seconds).ok());
        let duration = seconds.map_or(DURATION, Duration::from_secs);
        if holder == identity {
            LeaseState::Ours
        } else if holder.is_empty() || duration <= now.duration_since(since) {
            LeaseState::Free
        } else {
            LeaseState::Taken
        }
    }
}

impl LeaderElector {
    /// Returns an elector with the name `identity`, which must be unique.
    #[must_use]
    pub fn new(api: Api<Lease>, name: String, identity: String) -> LeaderElector {
        LeaderElector { api, name, identity, record: Record::default() }
    }

    /// Waits until this replica holds the lease.
    pub async fn acquire(&mut self) {
        loop {
            match self.attempt().await {
                Ok(true) => {
                    info!(lease = self.name, identity = self.identity, "acquired the lease");
                    return;
                }
                Ok(false) => {}
                Err(error) => warn!(%error, lease = self.name, "cannot acquire the lease"),
            }
            sleep(PERIOD).await;
        }
    }

    /// Renews the lease. Returns when it is lost. The process must end then, because another
    /// replica may be active.
    pub async fn hold(&mut self) {
        let mut renewed = Instant::now();
        while renewed.elapsed() < RENEWAL_LIMIT {
            sleep(PERIOD).await;
            let left = RENEWAL_LIMIT.saturating_sub(renewed.elapsed());
            let asked = Instant::now();
            match timeout(left, self.attempt()).await {
                Ok(Ok(true)) => renewed = asked,
                Ok(Ok(false)) if self.is_taken() => return,
                // Another replica wrote the lease between our read and our write. The next attempt
                // shows who holds it.
                Ok(Ok(false)) => debug!("lease changed concurrently"),
                Ok(Err(error)) => warn!(%error, "cannot renew the lease"),
                Err(_) => return,
            }
        }
    }

    /// Returns whether another replica held the lease when it was last read.
    fn is_taken(&self) -> bool {
        let holder =
            self.record.observed.as_ref().and_then(|(spec, _)| spec.holder_identity.as_deref());
        holder.is_some_and(|holder| holder != self.identity)
    }

    /// Releases the lease, so that another replica can take over at once.
    pub async fn release(&self) {
        let Ok(mut lease) = self.api.get(&self.name).await else { return };
        let Some(spec) = &mut lease.spec else { return };
        if spec.holder_identity.as_deref() != Some(&self.identity) {
            return;
        }
        spec.holder_identity = Some(String::new());
        spec.lease_duration_seconds = Some(1);
        let given = self.api.replace(&self.name, &PostParams::default(), &lease).await;
        match given {
            Ok(_) => info!(lease = self.name, "released the lease"),
            Err(error) => warn!(%error, "cannot release the lease"),
        }
    }

    /// Acquires or renews the lease if possible. Returns whether this replica holds it now.
    async fn attempt(&mut self) -> Result<bool, kube::Error> {
        let now = MicroTime(Timestamp::now());
        let Some(mut lease) = self.api.get_opt(&self.name).await? else {
            let mut spec = self.renewed(LeaseSpec::default(), &now);
            spec.acquire_time = Some(now);
            let metadata = ObjectMeta { name: Some(self.name.clone()), ..ObjectMeta::default() };
            let lease = Lease { metadata, spec: Some(spec) };
            return won(self.api.create(&PostParams::default(), &lease).await);
        };
        let before = lease.spec.take().unwrap_or_default();
        let verdict = self.record.judge(&before, &self.identity, Instant::now());
        let mut spec = self.renewed(before, &now);
        match verdict {
            LeaseState::Taken => return Ok(false),
            LeaseState::Ours => {}
            LeaseState::Free => {
                spec.acquire_time = Some(now);
                spec.lease_transitions = Some(spec.lease_transitions.unwrap_or(0) + 1);
            }
        }
        lease.spec = Some(spec);
        won(self.api.replace(&self.name, &PostParams::default(), &lease).await)
    }

    fn renewed(&self, mut spec: LeaseSpec, now: &MicroTime) -> LeaseSpec {
        spec.holder_identity = Some(self.identity.clone());
        spec.lease_duration_seconds = Some(15);
        spec.renew_time = Some(now.clone());
        spec
    }
}

/// Converts the result of a write: a conflict means that another replica was faster, and is not an
/// error.
fn won<T>(outcome: Result<T, kube::Error>) -> Result<bool, kube::Error> {
    match outcome {
        Ok(_) => Ok(true),
        Err(kube::Error::Api(status)) if status.code == 409 => Ok(false),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spec(holder: &str, renewals: i64) -> LeaseSpec {
        let at = Timestamp::from_second(renewals).expect("small");
        LeaseSpec {
            holder_identity: Some(holder.to_owned()),
            lease_duration_seconds: Some(15),
            renew_time: Some(MicroTime(at)),
            ..LeaseSpec::default()
        }
    }

    #[test]
    fn a_lease_has_run_out_when_it_was_seen_not_to_change() {
        let mut record = Record::default();
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        // The age in the record does not matter.
        assert_eq!(record.judge(&spec("other", 0), "me", at(0)), LeaseState::Taken);
        assert_eq!(record.judge(&spec("other", 0), "me", at(14)), LeaseState::Taken);
        assert_eq!(record.judge(&spec("other", 1), "me", at(14)), LeaseState::Taken, "renewed");
        assert_eq!(record.judge(&spec("other", 1), "me", at(28)), LeaseState::Taken);
        assert_eq!(record.judge(&spec("other", 1), "me", at(29)), LeaseState::Free);
    }

    #[test]
    fn a_lease_that_was_given_up_is_free() {
        let mut record = Record::default();
        assert_eq!(record.judge(&spec("", 0), "me", Instant::now()), LeaseState::Free);
        assert_eq!(record.judge(&spec("me", 0), "me", Instant::now()), LeaseState::Ours);
    }

    #[test]
    fn who_cannot_renew_stops_before_another_begins() {
        assert!(RENEWAL_LIMIT + PERIOD < DURATION);
    }
}
