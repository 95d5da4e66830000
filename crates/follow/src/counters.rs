//! Metrics of a cluster that follows another one.

use etcd_api::holdfast::FollowState;
use follow_core::FormerSource;
use metrics::{Page, Type};

use crate::Lag;

const STATES: [FollowState; 7] = [
    FollowState::NotFollowing,
    FollowState::Copying,
    FollowState::Following,
    FollowState::CutOff,
    FollowState::CopyingAgain,
    FollowState::Parted,
    FollowState::Promoted,
];

/// Adds the state of following to the page.
pub fn describe_metrics(lag: &Lag, page: &mut Page) {
    let name = "holdfast_follow_state";
    page.family(
        name,
        Type::Gauge,
        "State of the replication from the source: 1 for the current state, 0 for the others.",
    );
    for state in STATES {
        let label = state.as_str_name().to_lowercase();
        page.series(name, &[("state", &label)], u64::from(state == lag.state));
    }
    page.value(
        "holdfast_follow_source_revision",
        "Revision of the source (the followed cluster) when it last answered.",
        lag.source_revision,
    );
    page.value(
        "holdfast_follow_compared_revision",
        "Last revision at which this member and the source had the same hash.",
        lag.compared_revision,
    );
    page.value(
        "holdfast_follow_source_runs",
        "Whether the source still answers after this cluster was promoted.",
        u64::from(lag.former_source != FormerSource::Silent),
    );
    page.value(
        "holdfast_follow_source_writes",
        "Whether the source accepts writes again after this cluster was promoted: a split brain.",
        u64::from(lag.former_source == FormerSource::Writes),
    );
    if let Some(age) = lag.age {
        page.fraction(
            "holdfast_follow_lag_seconds",
            Type::Gauge,
            "Replication lag: how far this member is behind the source, in seconds.",
            age.as_secs_f64(),
        );
    }
}
