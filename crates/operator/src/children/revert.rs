//! The Job that puts keys back to an earlier moment. It first counts the differences, and writes
//! them in a second run when the user has approved that.

use planner::crd::{RaftCluster, RevertSpec};
use planner::observed::Audience;
use serde_json::{Value, json};

use super::{backup, digest, rehearsal};
use crate::names::{CLIENT_PORT, Site, source};

/// File whose content Kubernetes shows in the status of the pod.
const RESULT_PATH: &str = "/dev/termination-log";

/// Returns the specification of the Job. `None` if there is nothing to put back.
pub(super) fn spec(cluster: &RaftCluster, site: &Site) -> Option<Value> {
    let revert = cluster.spec.revert.as_ref()?;
    let backup = cluster.spec.backup.as_ref()?;
    let status = cluster.status.as_ref()?;
    let cluster_id = status.cluster_id.as_ref()?;
    let request = request(revert);
    let before = status.revert.as_ref().filter(|before| before.request == request);
    if before.is_some_and(|before| before.finished) {
        return None;
    }
    let id = before.and_then(|before| before.id.as_ref());
    let is_approved = id.is_some() && id == cluster.spec.approve.as_ref();
    let mut arguments = vec!["backup".to_owned(), "revert".to_owned()];
    arguments.extend(backup::repository_arguments(backup, site));
    arguments.push(format!("--cluster-id={cluster_id}"));
    arguments.extend(revert.time.as_ref().map(|time| format!("--time={}", time.0)));
    arguments.extend(revert.revision.as_ref().map(|revision| format!("--revision={revision}")));
    // Kubernetes expands `$(NAME)` in arguments, and reads `$$` as `$`.
    arguments.push(format!("--prefix={}", revert.prefix.replace('$', "$$")));
    arguments.push(format!("--dry-run={}", !is_approved));
    arguments.push(format!("--output-file={RESULT_PATH}"));
    arguments.push("-o=json".to_owned());
    let mut pod = rehearsal::pod(cluster, site, Access::Members);
    arguments.extend(members(cluster, site));
    pod["containers"][0]["args"] = json!(arguments);
    pod["containers"][0]["terminationMessagePolicy"] = json!("FallbackToLogsOnError");
    let metadata = rehearsal::metadata(&[("revert", &site.name), ("request", &request)]);
    Some(json!({
        "backoffLimit": 3,
        "template": {"metadata": metadata, "spec": pod},
    }))
}

/// Returns a hash of a request, by which its results are recognized.
pub(crate) fn request(revert: &RevertSpec) -> String {
    digest(&json!(revert)).chars().filter(char::is_ascii_alphanumeric).take(16).collect()
}

/// Returns the flags with which a command reaches the members.
fn members(cluster: &RaftCluster, site: &Site) -> Vec<String> {
    let source = source(cluster, Audience::Client);
    let host = format!("{}.{}.svc", site.name, site.namespace);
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

/// What a pod beside the members needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Access {
    /// Only the backups.
    Backups,
    /// Also the members.
    Members,
}
