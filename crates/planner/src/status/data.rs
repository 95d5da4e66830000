//! Computes the condition `DataConsistent`. It has no times, so that an idle cluster stays idle.

use crate::crd::{ConditionStatus, ConditionType, Reason};
use crate::observed::{DataVerdict, View};

/// Returns status, reason and message; `None` if the members are too old to compare their data.
pub(super) fn condition(view: &View<'_>) -> Option<(ConditionStatus, Reason, String)> {
    let named = |is_meant: fn(DataVerdict) -> bool| {
        let pods = view.observed.pods.keys().copied();
        let found = pods.filter(|at| view.data(*at).is_some_and(|data| is_meant(data.verdict)));
        Some(Vec::from_iter(found.map(|at| view.pod_name(at))).join(", "))
            .filter(|it| !it.is_empty())
    };
    let cluster = &view.observed.cluster;
    let save = format!(
        "`holdfast snapshot save FILE`, with the variables from `kubectl raft env {} -n {}` and a \
         port-forward to port 2379 of the pod",
        cluster.name, cluster.namespace
    );
    let mut before = cluster.status.conditions.iter();
    let unknown =
        |text: &str| Some((ConditionStatus::Unknown, Reason::NotCompared, text.to_owned()));
    if let Some(names) = named(DataVerdict::is_wrong) {
        let text = format!(
            "the data of {names} differs from that of the majority, and a replacement will delete \
             it: to keep it, set spec.paused to true and run {save}"
        );
        Some((ConditionStatus::False, Reason::Diverged, text))
    } else if let Some(names) = named(|it| it == DataVerdict::Disputed) {
        let text = format!(
            "the data of {names} differs, and no majority agrees: save each member's data with \
             {save}, and choose which to keep"
        );
        Some((ConditionStatus::False, Reason::Disputed, text))
    } else if named(|it| matches!(it, DataVerdict::Equal(_))).is_some() {
        Some((
            ConditionStatus::True,
            Reason::Equal,
            "the last check found no difference".to_owned(),
        ))
    } else if named(|it| it == DataVerdict::Alone).is_some() {
        unknown("one voter: nothing to compare")
    } else if named(|_| true).is_some()
        || before.any(|it| it.r#type == ConditionType::DataConsistent)
    {
        unknown("waiting until a majority has compared its data")
    } else {
        None
    }
}
