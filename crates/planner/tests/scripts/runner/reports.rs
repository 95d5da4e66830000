//! Commands for what others report: alarms of the members, and claims of other operators.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use planner::crd::{Claim, RestoreResult};
use planner::observed::{Alarm, ObservedPod, Ordinal, Requirement, StorageFault};

use super::{ScriptRunner, Word};

impl ScriptRunner {
    /// Lets one operator claim the cluster of another. The operator `a` plans.
    pub(super) fn claim(&mut self, claimant: &str, owner: &str) {
        let claim = Claim { operator: claimant.to_owned(), time: Time(self.observed.now) };
        let status = &mut self.observed.cluster.status;
        (status.operator, status.claim) = (Some(owner.to_owned()), Some(claim));
        self.observed.platform.operator = Some("a".to_owned());
    }

    /// Sets what Kubernetes says: `refuses-pod=2`, `zone=1` (pod 1 is in the zone `east`), …
    pub(super) fn platform(&mut self, (key, value): Word<'_>) {
        let platform = &mut self.observed.platform;
        let ordinal = || Ordinal(value.parse().unwrap());
        let mut refuse = |what| drop(platform.unmet.insert(what, "Kubernetes refuses".to_owned()));
        match key.unwrap() {
            "refuses-pod" => refuse(Requirement::Pod(ordinal())),
            "refuses-volume" => refuse(Requirement::Volume(ordinal())),
            "zone" => drop(platform.zones.insert(ordinal(), "east".to_owned())),
            "tied-to-node" => drop(platform.tied_to_node.insert(ordinal())),
            "tied-to-zone" => drop(platform.tied_to_zone.insert(ordinal())),
            "restored" => {
                let time = Some(value.to_owned()).filter(|time| time != "file");
                platform.restore_result = Some(RestoreResult { time, keys: "100".to_owned() });
            }
            "restarted" => platform.restore_result = None,
            "deletes-backups" => {
                platform.deleted_backup_claim =
                    Some((value.to_owned(), self.observed.pods.keys().copied().collect()))
            }
            other => panic!("no such word about the platform: {other}"),
        }
    }

    pub(super) fn alarm(&mut self, name: &str) {
        let alarm = match name {
            "NOSPACE" => Alarm::NoSpace,
            "log-lost" => Alarm::LogLost,
            _ => Alarm::Corrupt,
        };
        self.observed.leader_report.as_mut().unwrap().alarm = Some(alarm);
    }
}

/// Sets what a member says about its storage or its data.
pub(super) fn tell(pod: &mut ObservedPod, word: &str, version: &str) {
    let (fault, why) = match word {
        "short" => (StorageFault::Short, "the disk is nearly full"),
        "full" => (StorageFault::Blocked, "the disk is full"),
        "damaged" => (StorageFault::Damaged, "its data is damaged"),
        "unfed" => return pod.storage.lacks_space = true,
        "large" => return pod.storage.unplanned_bytes = 1 << 30,
        other => return pod.data = Some(data(other, version)),
    };
    pod.storage.fault = Some((fault, why.to_owned()));
}

/// Returns what a member says about its data. A member diverges at index 50.
fn data(word: &str, version: &str) -> planner::observed::DataReport {
    use planner::observed::{DataReport, DataVerdict};
    let (verdict, is_quarantined) = match word {
        "equal" => (DataVerdict::Equal(40), false),
        "equal-later" => (DataVerdict::Equal(60), false),
        "disputed" => (DataVerdict::Disputed, false),
        "diverged" => (DataVerdict::Diverged(50), true),
        "diverged-and-serving" => (DataVerdict::Diverged(50), false),
        "forked" => (DataVerdict::Forked, true),
        other => panic!("no such pod: {other}"),
    };
    DataReport { verdict, is_quarantined, version: version.to_owned() }
}
