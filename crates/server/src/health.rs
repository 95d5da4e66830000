//! The member's health, for probes.

use std::sync::{Arc, OnceLock};

use etcd_api::holdfast::FollowState;
use member::{Handle, describe_shortage};
use serde_json::{Map, Value, json};
use store::AlarmKind;
use transport::pages::{
    Alarm, Check, CheckResult, Consistency, Health, Probe, ReadFuture, Shortage, Versions,
};

use crate::metrics_page::Metrics;
use crate::parts::Parts;

/// Source of the probes' results. Before the member has started, it reports no leader and fails
/// reads.
#[derive(Debug)]
pub(crate) struct MemberHealth {
    parts: OnceLock<Parts>,
    metrics: Arc<Metrics>,
}

impl MemberHealth {
    pub(crate) fn new(metrics: Arc<Metrics>) -> MemberHealth {
        MemberHealth { parts: OnceLock::new(), metrics }
    }

    /// Sets the parts once the member has started.
    pub(crate) fn set(&self, parts: Parts) {
        assert!(self.parts.set(parts).is_ok(), "a process runs one member");
    }

    fn handle(&self) -> Option<&Handle> {
        self.parts.get().map(|parts| &parts.handle)
    }
}

impl Health for MemberHealth {
    fn alarms(&self) -> Vec<Alarm> {
        let Some(handle) = self.handle() else { return Vec::new() };
        let published = handle.published();
        let alarms = published.alarms.iter().filter_map(|(_, kind)| match kind {
            AlarmKind::NoSpace => Some(Alarm::NoSpace),
            AlarmKind::Corrupt => Some(Alarm::Corrupt),
            AlarmKind::None => None,
        });
        alarms.collect()
    }

    fn has_leader(&self) -> bool {
        self.handle().is_some_and(|handle| handle.published().leader.is_some())
    }

    fn peer_faults(&self) -> Vec<String> {
        self.handle().map(Handle::peer_faults).unwrap_or_default()
    }

    fn quarantine(&self) -> Option<String> {
        self.handle()?.consistency().quarantine()
    }

    fn second_leader(&self) -> Option<String> {
        self.handle()?.consistency().second_leader()
    }

    fn is_learner(&self) -> bool {
        let Some(handle) = self.handle() else { return false };
        !handle.published().membership.is_voter(raft::MemberId(handle.identity().member_id))
    }

    fn shortage(&self) -> Option<Shortage> {
        let status = self.handle()?.status();
        let reason = describe_shortage(status.shortage.as_ref()?);
        Some(Shortage { reason, blocks: status.disk_full })
    }

    fn following(&self) -> Option<Value> {
        let lag = self.parts.get()?.mirror.as_ref()?.lag();
        if lag.state == FollowState::Promoted {
            return None;
        }
        Some(json!({
            "state": lag.state.as_str_name().to_lowercase(),
            "revision": lag.revision,
            "sourceRevision": lag.source_revision,
            "lagSeconds": lag.age.map(|age| age.as_secs_f64()),
        }))
    }

    fn read(&self, consistency: Consistency) -> ReadFuture {
        let Some(handle) = self.handle().cloned() else {
            return Box::pin(async { Err("waiting for admission to a cluster".to_owned()) });
        };
        Box::pin(async move {
            match consistency {
                Consistency::Serializable => Ok(()),
                Consistency::Linearizable => match handle.read_index().await {
                    Ok(_) => Ok(()),
                    Err(error) => Err(member::refused(error).message().to_owned()),
                },
            }
        })
    }

    fn versions(&self) -> Versions {
        let cluster = self.handle().map(|handle| handle.published().etcd_version().to_owned());
        Versions {
            server: settings::ETCD_VERSION.to_owned(),
            cluster: cluster.filter(|version| !version.is_empty()),
            storage: Some(STORAGE_VERSION.to_owned()),
        }
    }

    fn members(&self) -> Option<(u64, Value)> {
        let handle = self.handle()?;
        let published = handle.published();
        let members = published.members.iter().map(|(id, known)| {
            let mut member = json!({ "id": id, "peerURLs": known.peer_urls });
            // As in etcd, empty fields are left out.
            if published.is_learner(*id) {
                member["isLearner"] = json!(true);
            }
            if !known.name.is_empty() {
                member["name"] = json!(known.name);
            }
            if !known.client_urls.is_empty() {
                member["clientURLs"] = json!(known.client_urls);
            }
            member
        });
        Some((handle.identity().cluster_id, members.collect()))
    }

    fn metrics(&self) -> String {
        self.metrics.render(self.parts.get())
    }

    fn variables(&self) -> Map<String, Value> {
        Map::new()
    }

    fn on_check(&self, probe: Probe, check: Check, result: CheckResult) {
        self.metrics.health.on_check(probe, check, result);
    }
}

/// The version of the storage format, in etcd's numbers.
const STORAGE_VERSION: &str = "3.7.0";
