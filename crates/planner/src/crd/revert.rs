//! Putting keys of a running cluster back to an earlier moment.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::rule::{self, rules};

/// Reverts keys of the running cluster to an earlier point in time. The operator first reports what
/// would change, and waits for `spec.approve`.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = rules(rule::REVERT)))]
pub struct RevertSpec {
    /// Point in time to revert to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time: Option<Time>,
    /// Revision to revert to, instead of a time.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 19))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::REVERT_REVISION)))]
    pub revision: Option<String>,
    /// Revert only keys with this prefix. Default: all keys. With `kubernetesNamespace`, this is
    /// the API server's `--etcd-prefix` instead, by default `/registry/`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schemars(length(max = 1024))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::REVERT_PREFIX)))]
    pub prefix: String,
    /// If backup files are missing or damaged, revert to the last intact point in time before the
    /// requested one. The proposal reports that time.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub accept_loss: bool,
    /// Revert only keys that have been `deleted`, `changed` or `created` since that time. Default:
    /// all three, or only `deleted` with `kubernetesNamespace`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(min = 1, max = 3))]
    pub only: Vec<RevertedChange>,
    /// For a cluster that stores the objects of another Kubernetes: revert only this namespace,
    /// with everything in it. Stop the controller manager of that Kubernetes first.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 63))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::REVERT_NAMESPACE)))]
    pub kubernetes_namespace: Option<String>,
}

/// What has happened to a key.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
pub enum RevertedChange {
    /// It no longer exists, and returns.
    Deleted,
    /// It has another value, and gets the earlier one.
    Changed,
    /// It is new, and is deleted.
    Created,
}

/// Progress of `spec.revert`.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct RevertStatus {
    /// Hash of `spec.revert`.
    pub request: String,
    /// `Counting`, `Proposed`, `Rechecking` or `Writing`. Absent once the revert is finished.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub phase: Option<RevertPhase>,
    /// Set `spec.approve` to this ID to start the revert. It appears once the differences are
    /// counted, and changes with each new count.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// Fingerprint of the proposed changes. Absent if the members' version does not report it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub plan: Option<String>,
    /// Number of keys that the revert would restore, and number that it would delete, as `3/1`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub counts: Option<String>,
    /// Whether the proposal is limited by `only` or `kubernetesNamespace`. Operators before 0.3.0
    /// ignore these fields.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub selective: bool,
    /// What would change, or has changed.
    pub text: String,
    /// Whether the revert is finished.
    pub finished: bool,
    /// Label of the Job whose result the operator is waiting for.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub run: String,
    /// Why the Job cannot start, why the last Job failed, or what a finished revert could not
    /// restore.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
    /// Number of Jobs that have failed in a row.
    #[serde(default)]
    pub failures: u32,
}

/// Phase of `spec.revert`.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum RevertPhase {
    /// A Job counts the differences.
    Counting,
    /// The proposal waits for `spec.approve`.
    Proposed,
    /// The proposal is approved and has no fingerprint, so a Job counts again.
    Rechecking,
    /// A Job writes the approved changes.
    Writing,
}

/// What the Job of a revert does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RevertTask<'a> {
    /// It counts the differences.
    Count,
    /// It writes them, if they have this fingerprint.
    Write(Option<&'a str>),
}

impl RevertStatus {
    /// Returns whether `spec.approve` holds the ID of the proposal.
    #[must_use]
    pub fn is_approved(&self, approve: Option<&str>) -> bool {
        self.id.is_some() && self.id.as_deref() == approve
    }

    /// Returns the task of the Job for a request. `None` if no Job may run.
    #[must_use]
    pub fn task(&self, request: &str, approve: Option<&str>) -> Option<RevertTask<'_>> {
        match self.phase.filter(|_| self.request == request)? {
            RevertPhase::Counting | RevertPhase::Rechecking => Some(RevertTask::Count),
            RevertPhase::Proposed => None,
            RevertPhase::Writing => {
                self.is_approved(approve).then_some(RevertTask::Write(self.plan.as_deref()))
            }
        }
    }
}
