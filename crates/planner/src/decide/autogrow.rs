//! Grows nearly full volumes up to `storage.maxSize`.
//!
//! A volume holds two snapshots and the log, which the quota limits. So it only fills if someone
//! raises the quota, and a few large steps are enough. Clouds allow few changes of a volume a day.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use crate::crd::{VolumeGrowth, in_bytes, quantity_of};
use crate::observed::{ObservedVolume, View};

/// Seconds between two changes of the size.
const PAUSE_SECONDS: u32 = 6 * 3600;

/// Smallest step in bytes.
const STEP_MIN: u64 = 5 << 30;

/// Returns the size that the volumes have been given by themselves, with a new one if one of them
/// is nearly full.
pub(crate) fn growth(view: &View<'_>) -> Option<VolumeGrowth> {
    let limit = in_bytes(&view.spec.storage.max_size.as_ref()?.0)?;
    let before = view.observed.cluster.status.volumes.growth.clone();
    let size = size(view, before.as_ref())?;
    let running = view.wanted().filter(|ordinal| !view.is_absent(*ordinal));
    let volumes: Vec<&ObservedVolume> = running.filter_map(|at| view.volume(at)).collect();
    let has_size = |volume: &ObservedVolume| {
        volume.size.as_deref().and_then(in_bytes).is_some_and(|capacity| size <= capacity)
            && !volume.is_growing()
    };
    let rests = before.as_ref().is_none_or(|before| view.has_passed(before.at.0, PAUSE_SECONDS));
    // A member that is fed may need more than is free, long before its volume is nearly full.
    let lacks_space =
        view.wanted().filter_map(|at| view.pod(at)).any(|pod| pod.storage.lacks_space);
    let is_due = (lacks_space || volumes.iter().any(|volume| volume.storage.is_nearly_full))
        && volumes.iter().all(|volume| has_size(volume))
        && rests;
    let largest = volumes.iter().filter_map(|volume| in_bytes(volume.size.as_ref()?)).max();
    let present = largest.unwrap_or(size).max(size);
    if !is_due || limit <= present {
        return before;
    }
    let next = present.saturating_add((present / 2).max(STEP_MIN)).min(limit);
    Some(VolumeGrowth { size: quantity_of(next), at: Time(view.observed.now) })
}

/// Returns the size that the volumes should have, in bytes.
pub(crate) fn wanted_size(view: &View<'_>) -> Option<u64> {
    size(view, growth(view).as_ref())
}

fn size(view: &View<'_>, growth: Option<&VolumeGrowth>) -> Option<u64> {
    let asked = in_bytes(&view.spec.storage.size.0)?;
    let limit = view.spec.storage.max_size.as_ref().and_then(|limit| in_bytes(&limit.0));
    let grown = growth.and_then(|growth| in_bytes(&growth.size)).zip(limit);
    Some(grown.map_or(asked, |(grown, limit)| grown.min(limit).max(asked)))
}
