//! Commands for what others report: alarms of the members, and claims of other operators.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use planner::crd::Claim;
use planner::observed::Alarm;

use super::ScriptRunner;

impl ScriptRunner {
    /// Lets one operator claim the cluster of another. The operator `a` plans.
    pub(super) fn claim(&mut self, claimant: &str, owner: &str) {
        let claim = Claim { operator: claimant.to_owned(), time: Time(self.observed.now) };
        let status = &mut self.observed.cluster.status;
        (status.operator, status.claim) = (Some(owner.to_owned()), Some(claim));
        self.observed.platform.operator = Some("a".to_owned());
    }

    pub(super) fn alarm(&mut self, name: &str) {
        let alarm = if name == "NOSPACE" { Alarm::NoSpace } else { Alarm::Corrupt };
        self.observed.leader_report.as_mut().unwrap().alarm = Some(alarm);
    }
}

/// Returns what a member says about its data. A member diverges at index 50.
pub(super) fn data(word: &str, version: &str) -> planner::observed::DataReport {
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
