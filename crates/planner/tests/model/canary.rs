//! Changes of pods that one member tries first.

use k8s_openapi::jiff::SignedDuration;
use planner::observed::{ObservedPod, Ordinal};

use super::world::World;

impl World {
    /// Asserts that the first changed pod served long enough before a second one changes.
    pub(super) fn assert_canary_served(&self, next: Ordinal) {
        let Some(revision) = self.objects.set.as_ref().and_then(|set| set.revision.as_ref()) else {
            return;
        };
        let pods = &self.objects.pods;
        let changed: Vec<&ObservedPod> =
            pods.values().filter(|pod| pod.revision == *revision).collect();
        let is_second = changed.len() == 1 && pods[&next].revision != *revision;
        if is_second && pods[&next].ready_since.is_some() {
            let served = changed[0].ready_since.map(|since| self.now.duration_since(since));
            let needed = SignedDuration::from_secs(self.spec.update.canary_seconds.into());
            assert!(Some(needed) <= served, "{next} changes {served:?} after the first pod");
        }
    }
}
