//! Builds remedies with the names of a cluster.

use super::id::Ordinal;
use super::view::View;
use crate::crd::{Remedy, RemedyAction, RemedyTarget};

impl View<'_> {
    /// Returns an action for these pods as an instruction.
    pub(crate) fn instruction(&self, action: RemedyAction, pods: &[Ordinal]) -> String {
        let reserved = pods.iter().filter_map(|at| self.observed.platform.reserved_volumes.get(at));
        action.text(RemedyTarget {
            namespace: &self.observed.cluster.namespace,
            cluster: &self.observed.cluster.name,
            pods: &self.pod_names(pods),
            reserved_volumes: &Vec::from_iter(reserved.cloned()),
        })
    }

    /// Returns a remedy. `sentence` puts the cause around the instruction.
    pub(crate) fn advise(
        &self,
        action: RemedyAction,
        pods: &[Ordinal],
        sentence: impl FnOnce(&str) -> String,
    ) -> Remedy {
        let text = sentence(&self.instruction(action, pods));
        Remedy { action, members: self.pod_names(pods), text }
    }

    pub(crate) fn pod_names(&self, ordinals: &[Ordinal]) -> Vec<String> {
        ordinals.iter().map(|ordinal| self.pod_name(*ordinal)).collect()
    }
}
