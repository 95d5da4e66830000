//! The StatefulSets that the members may get: the wanted one, and the last one that worked.
//!
//! An annotation of the StatefulSet records what the working one was built from. It is built again
//! from that, so that it has today's token and owner.

use std::collections::BTreeMap;
use std::mem::discriminant;
use std::sync::Arc;

use planner::crd::{RaftCluster, RaftClusterSpec, VersionStatus};
use planner::observed::{Audience, ObservedPod, Ordinal, WorkingTemplate};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::cache::SetRow;
use crate::children;
use crate::names::{ClusterContext, source};

/// A StatefulSet without its number of pods.
#[derive(Clone, Debug, Default)]
pub(crate) struct Template {
    pub(crate) set: Value,
    pub(crate) digest: String,
    /// Digest of its volume claim templates.
    pub(crate) claims: String,
}

/// What a template is built from.
#[derive(Deserialize, Serialize)]
struct Inputs {
    /// The specification, with the operator's default image filled in.
    spec: RaftClusterSpec,
    /// The value of `status.template`.
    generation: u32,
}

/// The templates of a cluster.
#[derive(Debug, Default)]
pub(crate) struct Templates {
    pub(crate) wanted: Template,
    pub(crate) working: Option<Template>,
    /// The annotation from which that one is built.
    pub(crate) recorded: Option<Arc<str>>,
    /// Whether the plan is about the working one.
    pub(crate) falls_back: bool,
    /// The cluster that the wanted one is built from.
    resolved: Option<Box<RaftCluster>>,
}

impl Template {
    fn of(cluster: &RaftCluster, context: &ClusterContext, token: &str) -> Template {
        let set = children::stateful_set(cluster, context, token);
        let claims = children::digest(&set["spec"]["volumeClaimTemplates"]);
        Template { digest: children::digest(&set), claims, set }
    }
}

impl Templates {
    /// Builds the templates of a cluster whose image is filled in. Also returns what the planner
    /// must know of the working one.
    pub(crate) fn of(
        resolved: RaftCluster,
        context: &ClusterContext,
        token: &str,
        set: Option<&SetRow>,
        pods: &BTreeMap<Ordinal, ObservedPod>,
    ) -> (Templates, Option<Box<WorkingTemplate>>) {
        let wanted = Template::of(&resolved, context, token);
        let recorded = set.and_then(|set| {
            // The next change ends a trial. It has passed if a pod is ready with its template,
            // unless that pod is a canary.
            let is_proof = |pod: &&ObservedPod| {
                pod.is_ready() && Some(&pod.revision) == set.observed.revision.as_ref()
            };
            let has_passed = |record: &Arc<str>| {
                let has_canary =
                    earlier(&resolved, record).is_some_and(|it| 0 < it.spec.update.canary_seconds);
                let needed = if has_canary && 1 < pods.len() { 2 } else { 1 };
                needed <= pods.values().filter(is_proof).count()
            };
            let ended = set.on_trial.clone().filter(|_| set.observed.digest != wanted.digest);
            ended.filter(has_passed).or_else(|| set.working.clone())
        });
        let mut templates = Templates { wanted, recorded, ..Templates::default() };
        let observed = set.and_then(|set| {
            let earlier = earlier(&resolved, templates.recorded.as_ref()?)?;
            let working = if earlier.spec == resolved.spec
                && children::generation(&earlier) == children::generation(&resolved)
            {
                templates.wanted.clone()
            } else {
                let context = ClusterContext {
                    inherited: earlier.spec.inherited_metadata.clone(),
                    ..context.clone()
                };
                Template::of(&earlier, &context, token)
            };
            let working = templates.working.insert(working);
            Some(Box::new(WorkingTemplate {
                spec: earlier.spec,
                pods: working.digest.clone(),
                claims: working.claims.clone(),
                is_applied: set.on_trial.is_none(),
                unmet: Default::default(),
            }))
        });
        templates.resolved = Some(Box::new(resolved));
        (templates, observed)
    }

    /// Returns the template that the plan is about.
    pub(crate) fn planned(&self) -> &Template {
        match &self.working {
            Some(working) if self.falls_back => working,
            Some(_) | None => &self.wanted,
        }
    }

    /// Returns whether no member has proven the planned template yet.
    pub(crate) fn is_on_trial(&self) -> bool {
        self.working.as_ref().is_none_or(|working| working.digest != self.planned().digest)
    }

    /// Returns the annotation that makes the wanted template the working one.
    pub(crate) fn record(&self) -> Option<String> {
        let cluster = self.resolved.as_ref()?;
        let generation = children::generation(cluster);
        Some(json!(Inputs { spec: cluster.spec.clone(), generation }).to_string())
    }
}

/// Returns the cluster as a record has it. `None` if the operator could not reach its members.
fn earlier(cluster: &RaftCluster, record: &str) -> Option<RaftCluster> {
    let Inputs { spec, generation } = serde_json::from_str(record).ok()?;
    let mut status = cluster.status.clone()?;
    status.template = Some(generation);
    status.versions = VersionStatus::default();
    let earlier = RaftCluster { metadata: cluster.metadata.clone(), spec, status: Some(status) };
    let is_same = |audience| {
        discriminant(&source(cluster, audience)) == discriminant(&source(&earlier, audience))
    };
    (is_same(Audience::Client) && is_same(Audience::Peer)).then_some(earlier)
}
