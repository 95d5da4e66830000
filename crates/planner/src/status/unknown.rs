//! The status of a cluster that cannot be observed.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;

use crate::crd::{Condition, ConditionStatus, ConditionType, RaftClusterStatus, Reason};

/// Returns a status that marks itself as out of date: `Ready` and `Available` become `Unknown`,
/// with the reason in `why`.
#[must_use]
pub fn unknown(
    before: &RaftClusterStatus,
    generation: i64,
    now: Timestamp,
    why: &str,
) -> RaftClusterStatus {
    let mut status = before.clone();
    for kind in [ConditionType::Ready, ConditionType::Available] {
        let found = status.conditions.iter().position(|found| found.r#type == kind);
        let before = found.map(|at| status.conditions.remove(at));
        let same = before.filter(|before| before.status == ConditionStatus::Unknown);
        let condition = Condition {
            r#type: kind,
            status: ConditionStatus::Unknown,
            observed_generation: generation,
            last_transition_time: same.map_or(Time(now), |same| same.last_transition_time),
            reason: Reason::Unreachable,
            message: why.to_owned(),
        };
        status.conditions.insert(found.unwrap_or(status.conditions.len()), condition);
    }
    status.observed_generation = generation;
    status.summary = Some(Reason::Unreachable);
    status
}
