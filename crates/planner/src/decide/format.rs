//! Decides what follows from the format in which the members store their data.
//!
//! With snapshots a store must fit into memory, and versions before 0.2.0 can read it. With
//! segments neither holds. The status and the volume claims record that a cluster has segments: a
//! member says so, it was founded with them, or a member has run with `spec.storage.format:
//! Segments`. Every other cluster with data counts as one with snapshots.

use super::{autogrow, versions};
use crate::Capability::{MemoryPlan, Segments};
use crate::crd::{HoldReason, RaftClusterSpec, Reason, StorageFormat, in_bytes, quantity_of};
use crate::observed::{Identity, View};

/// Space for the Raft log and the segments that are being written, in bytes.
const SPARE_BYTES: u64 = 256 << 20;

/// The memory that a pod needs to start with an empty store, in bytes.
const START_BYTES: u64 = 16 << 20;

/// Returns whether some member is known to have segments.
pub(crate) fn has_segments(view: &View<'_>) -> bool {
    let mut pods = view.members().filter_map(|(ordinal, ..)| view.pod(ordinal));
    if view.record().has_segments || pods.any(|pod| pod.storage.has_segments) {
        return true;
    }
    if view.identity == Identity::NotFormed || Segments.is_missing_in(&view.spec.version) {
        return false;
    }
    match view.spec.storage.format {
        Some(StorageFormat::Segments) => versions::has_started(view),
        Some(StorageFormat::Snapshots) => false,
        // The first member's volume keeps its mark until a leader has answered.
        None => {
            let founder = view.observed.volumes.iter().find(|(_, volume)| volume.mark.is_founder);
            let Some(pod) = founder.and_then(|(ordinal, _)| view.pod(*ordinal)) else {
                return false;
            };
            match versions::running(view).first() {
                Some(running) => running.supports(Segments),
                None => Some(&*pod.revision) == view.specified_revision(),
            }
        }
    }
}

fn quota_bytes(view: &View<'_>) -> u64 {
    u64::try_from(view.spec.server.quota_bytes).unwrap_or(0)
}

/// Returns why the pods must not get the requested format or memory.
pub(super) fn objection(view: &View<'_>) -> Option<(Reason, String)> {
    let is_old = Segments.is_missing_in(&view.spec.version)
        || versions::running(view).first().is_some_and(|lowest| !lowest.supports(Segments));
    let (reason, text) = match view.spec.storage.format {
        Some(StorageFormat::Segments) if is_old => (
            Reason::UnsupportedVersion,
            "members before version 0.2.0 cannot read segments: remove spec.storage.format, and \
             set it when all members run 0.2.0",
        ),
        Some(StorageFormat::Snapshots) if has_segments(view) => (
            Reason::InvalidSpec,
            "the members use the format Segments, and cannot return to Snapshots: remove \
             spec.storage.format, or restore a backup into a new cluster",
        ),
        None if view.identity != Identity::NotFormed
            && !has_segments(view)
            && !is_starting(view)
            && lacks_memory(view) =>
        {
            (
                Reason::InvalidSpec,
                "resources.limits.memory is less than twice server.quotaBytes, and with the \
                 format Snapshots members keep the whole store in memory: raise the limit, or \
                 first set spec.storage.format: Segments. Also set it if the volumes already have \
                 that format",
            )
        }
        Some(StorageFormat::Segments | StorageFormat::Snapshots) | None => return None,
    };
    Some((reason, text.to_owned()))
}

/// Returns whether members are about to start on kept volumes. If no claim has a record, only they
/// can tell their format.
fn is_starting(view: &View<'_>) -> bool {
    view.leader_report().is_none() && view.observed.cluster.status.quorum.is_none()
}

/// Says so if the data of a member does not fit into a lower quota or memory limit, or into the
/// memory plan of the next version.
pub(super) fn misfit(view: &View<'_>) -> Option<String> {
    let before = view.observed.platform.working.as_ref().map(|working| &working.spec);
    let quota = quota_bytes(view);
    let had_more = before.is_some_and(|it| view.spec.server.quota_bytes < it.server.quota_bytes);
    let lower_limit = memory_limit(view.spec).filter(|limit| {
        before.is_some_and(|before| memory_limit(before).is_none_or(|before| *limit < before))
    });
    // A change that did not fit must not roll out by itself after the next compaction.
    let held = view.observed.cluster.status.held_change.as_ref();
    let was_held = held.is_some_and(|it| {
        it.reason == HoldReason::TooSmall && it.digest == view.observed.wanted_pods
    });
    let room = |bytes: u64| if was_held { bytes / 2 } else { bytes };
    let mut needs = view.observed.pods.values().filter_map(|pod| pod.storage.needs);
    if needs
        .clone()
        .any(|it| (had_more || quota < it.quota_bytes) && room(quota) <= it.counted_bytes)
    {
        return Some(format!(
            "the store is too large for a spec.server.quotaBytes of {}, so the change waits until \
             the store needs less than half of that",
            quantity_of(quota)
        ));
    }
    let is_upgrade = before.is_some_and(|it| MemoryPlan.is_missing_in(&it.version))
        && !MemoryPlan.is_missing_in(&view.spec.version);
    let needed = view.observed.pods.values().filter_map(|pod| pod.storage.upgrade_limit).max();
    if let Some((needed, limit)) = needed.zip(memory_limit(view.spec))
        && is_upgrade
        && limit < needed
    {
        return Some(format!(
            "with this data, version {} needs a spec.resources.limits.memory of {}, or writes may \
             stop",
            view.spec.version,
            quantity_of(needed)
        ));
    }
    let limit = lower_limit?;
    if limit < START_BYTES {
        let limit = quantity_of(limit);
        return Some(format!("no member can start with a spec.resources.limits.memory of {limit}"));
    }
    let shares = memory::Plan::new(memory::Inputs::container(usize::try_from(limit).ok()?)).store;
    let share = if has_segments(view) { shares.index } else { shares.whole };
    needs.any(|it| room(share as u64) <= it.pinned_bytes).then(|| {
        format!(
            "there are too many keys for a spec.resources.limits.memory of {}, so the change \
             waits until they need less than half of that",
            quantity_of(limit)
        )
    })
}

fn memory_limit(spec: &RaftClusterSpec) -> Option<u64> {
    in_bytes(&spec.resources.limits.as_ref()?.get("memory")?.0)
}

fn lacks_memory(view: &View<'_>) -> bool {
    memory_limit(view.spec).is_some_and(|limit| limit < 2 * quota_bytes(view))
}

/// Says so if the data of older members may not fit into the memory plan of the requested version.
pub(crate) fn small_memory(view: &View<'_>) -> Option<String> {
    let unmeasured = view.observed.pods.values().filter(|pod| pod.storage.upgrade_limit.is_none());
    let stored = unmeasured.map(|pod| pod.storage.unplanned_bytes).max()?;
    // They do not say how many keys they have. The smallest take three times their counted size.
    let needed = memory::limit_for(usize::try_from(stored).ok()?.saturating_mul(3)) as u64;
    let is_small = 0 < stored && memory_limit(view.spec)? < needed;
    let remedy = match has_segments(view) {
        true => "unless holdfast_index_bytes is below half of holdfast_index_limit_bytes",
        false => "or switch to spec.storage.format: Segments",
    };
    (is_small && !MemoryPlan.is_missing_in(&view.spec.version)).then(|| {
        format!(
            "with {} of data, members of version {} may refuse writes or fail to start: raise \
             resources.limits.memory (up to {} for the smallest values), {remedy}",
            quantity_of(stored),
            view.spec.version,
            quantity_of(needed)
        )
    })
}

/// Says so if the volumes can be full before the quota is. Segments take up to one and a half times
/// the live data and the history, each of which may be as large as the quota.
pub(crate) fn small_volumes(view: &View<'_>) -> Option<String> {
    let most = view.spec.storage.max_size.as_ref().and_then(|size| in_bytes(&size.0));
    let size = most.max(autogrow::wanted_size(view))?;
    let needed = 3 * quota_bytes(view) + SPARE_BYTES;
    (has_segments(view) && size < needed).then(|| {
        format!(
            "the volumes can be full before spec.server.quotaBytes is reached: raise \
             spec.storage.size or maxSize to {}, or lower the quota",
            quantity_of(needed.next_multiple_of(1 << 20))
        )
    })
}
