//! The Job that puts keys back to an earlier moment. It first counts the differences, and writes
//! them in a second run when the user has approved that.

use planner::crd::{RaftCluster, RevertSpec, RevertTask, RevertedChange};
use planner::observed::{Audience, Child};
use serde_json::{Value, json};

use super::job::{self, Access};
use super::{backup, child_name, digest, object};
use crate::names::{CLIENT_PORT, ClusterContext, source};

/// File whose content Kubernetes shows in the status of the pod.
pub(super) const RESULT_PATH: &str = "/dev/termination-log";

/// Returns the Job. `None` if there is nothing to count or to write.
pub(super) fn job(cluster: &RaftCluster, context: &ClusterContext) -> Option<Value> {
    let revert = cluster.spec.revert.as_ref()?;
    let backup = cluster.spec.backup.as_ref()?;
    let status = cluster.status.as_ref()?;
    let progress = status.revert.as_ref()?;
    let task = progress.task(&request(revert), cluster.spec.approve.as_deref())?;
    let mut arguments = vec!["backup".to_owned(), "revert".to_owned()];
    arguments.extend(backup::repository_arguments(backup, context));
    arguments.push(backup::selection(cluster)?);
    arguments.extend(revert.time.as_ref().map(|time| format!("--time={}", time.0)));
    arguments.extend(revert.revision.as_ref().map(|revision| format!("--revision={revision}")));
    arguments.extend(revert.accept_loss.then(|| "--accept-loss=true".to_owned()));
    arguments.extend(selection(revert));
    match task {
        RevertTask::Count => arguments.push("--dry-run=true".to_owned()),
        RevertTask::Write(plan) => {
            arguments.push("--dry-run=false".to_owned());
            arguments.extend(plan.map(|plan| format!("--expect={plan}")));
        }
    }
    arguments.push(format!("--output-file={RESULT_PATH}"));
    arguments.push("-o=json".to_owned());
    arguments.extend(members(cluster, context));
    let own = [("revert", &*context.name), ("run", &*progress.run)];
    let mut spec = job::spec((cluster, context), &own, Access::Members, &arguments);
    // The planner decides about further attempts, because an approval may be void by then.
    spec["backoffLimit"] = json!(0);
    add_scratch_space(&mut spec["template"]["spec"]);
    let mut job =
        object(context, "batch/v1", "Job", &child_name(context, Child::Revert), ("spec", spec));
    job["metadata"]["labels"] = json!(job::labels(cluster, context, &own));
    Some(job)
}

/// Returns the flags that select the keys.
fn selection(revert: &RevertSpec) -> Vec<String> {
    // Kubernetes expands `$(NAME)` in arguments, and reads `$$` as `$`.
    let prefix = revert.prefix.replace('$', "$$");
    let mut flags = match &revert.kubernetes_namespace {
        None => vec![format!("--prefix={prefix}")],
        Some(name) if prefix.is_empty() => vec![format!("--namespace={name}")],
        Some(name) => vec![format!("--namespace={name}"), format!("--kubernetes-prefix={prefix}")],
    };
    flags.extend(revert.only.iter().map(|change| match change {
        RevertedChange::Deleted => "--only=deleted".to_owned(),
        RevertedChange::Changed => "--only=changed".to_owned(),
        RevertedChange::Created => "--only=created".to_owned(),
    }));
    flags
}

/// Gives a pod a directory on the node's disk, in which the command keeps the earlier values.
fn add_scratch_space(pod: &mut Value) {
    let push = |list: &mut Value, item| list.as_array_mut().expect("it is a list").push(item);
    push(&mut pod["volumes"], json!({"name": "scratch", "emptyDir": {}}));
    push(
        &mut pod["containers"][0]["volumeMounts"],
        json!({"name": "scratch", "mountPath": "/tmp"}),
    );
}

/// Returns a hash of a request, by which its results are recognized.
pub(crate) fn request(revert: &RevertSpec) -> String {
    let mut request = json!(revert);
    // Times are serialized without fractions of a second.
    if let Some(time) = revert.time.as_ref().filter(|time| time.0.subsec_nanosecond() != 0) {
        request["time"] = json!(time.0.to_string());
    }
    digest(&request).chars().filter(char::is_ascii_alphanumeric).take(16).collect()
}

/// Returns the flags with which a command reaches the members.
fn members(cluster: &RaftCluster, context: &ClusterContext) -> Vec<String> {
    let source = source(cluster, Audience::Client);
    let host = format!("{}.{}.svc", context.name, context.namespace);
    let mut arguments = vec![format!("--endpoints={}://{host}:{CLIENT_PORT}", source.scheme())];
    if source.is_on() {
        let dir = super::pod::dir(Audience::Client);
        arguments.push(format!("--cacert={dir}/ca.crt"));
        arguments.push(format!("--cert={dir}/tls.crt"));
        arguments.push(format!("--key={dir}/tls.key"));
    }
    if super::pod::operator_token(cluster).is_some() {
        arguments.push(format!("--operator-token-file={}/token", super::pod::TOKEN_PATH));
    }
    arguments
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_that_select_keys_become_flags() {
        for (spec, flags) in [
            ("{}", "--prefix="),
            (
                "{prefix: a$, only: [deleted, changed]}",
                "--prefix=a$$ --only=deleted --only=changed",
            ),
            ("{kubernetesNamespace: shop}", "--namespace=shop"),
            ("{kubernetesNamespace: shop, prefix: /a}", "--namespace=shop --kubernetes-prefix=/a"),
        ] {
            assert_eq!(selection(&serde_yaml::from_str(spec).unwrap()).join(" "), flags);
        }
    }
}
