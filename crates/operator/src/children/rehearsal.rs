//! The CronJob that rehearses restores: nobody should learn only in an emergency that they
//! cannot be restored.
//!
//! Its pods lack the label by which the PodDisruptionBudget, the Services and the operator count
//! members.

use planner::crd::{RaftCluster, RaftClusterStatus, Rehearsal};
use planner::observed::hash;
use serde_json::{Value, json};

use super::revert::Access;
use super::{backup, pod};
use crate::names::{Site, ours};

/// What the pod has in common with that of a member.
const POD: [&str; 7] = [
    "serviceAccountName",
    "automountServiceAccountToken",
    "enableServiceLinks",
    "securityContext",
    "nodeSelector",
    "tolerations",
    "imagePullSecrets",
];

/// The same for its container.
const CONTAINER: [&str; 5] = ["name", "image", "imagePullPolicy", "resources", "securityContext"];

/// Returns the specification of the CronJob. `None` if there is nothing to restore.
pub(super) fn spec(cluster: &RaftCluster, site: &Site) -> Option<Value> {
    let backup = cluster.spec.backup.as_ref()?;
    let cluster_id = cluster.status.as_ref()?.cluster_id.as_ref()?;
    // Not all clusters should start at the same time.
    let number = hash(&[site.namespace.as_bytes(), b"/", site.name.as_bytes()]);
    let (minute, hour) = (number % 60, number / 60 % 24);
    let schedule = match backup.rehearsal {
        Rehearsal::Daily => format!("{minute} {hour} * * *"),
        Rehearsal::Weekly => format!("{minute} {hour} * * {}", number / 1440 % 7),
        Rehearsal::Never => return None,
    };
    let mut arguments = vec!["backup".to_owned(), "verify".to_owned()];
    arguments.extend(backup::repository_arguments(backup, site));
    arguments.push(format!("--cluster-id={cluster_id}"));
    let mut pod = pod(cluster, site, Access::Backups);
    pod["containers"][0]["args"] = json!(arguments);
    let metadata = metadata(&[("rehearsal", &site.name)]);
    Some(json!({
        "schedule": schedule,
        "concurrencyPolicy": "Forbid",
        "successfulJobsHistoryLimit": 1,
        "failedJobsHistoryLimit": 1,
        "jobTemplate": {"spec": {
            "backoffLimit": 1,
            "template": {"metadata": metadata, "spec": pod},
        }},
    }))
}

/// Returns the metadata of a pod that runs once. It stays outside a service mesh, whose proxy would
/// keep it from ending.
pub(super) fn metadata(own_labels: &[(&str, &str)]) -> Value {
    let (mut labels, annotations) = pod::outside_the_mesh(RaftClusterStatus::TEMPLATE);
    labels.extend(own_labels.iter().map(|(name, value)| (ours(name), (*value).to_owned())));
    json!({"labels": labels, "annotations": annotations})
}

/// Returns the specification of a pod that runs once, beside the members.
pub(super) fn pod(cluster: &RaftCluster, site: &Site, access: Access) -> Value {
    let member = pod::pod(cluster, site, "");
    let (mut pod, mut container) =
        (picked(&member, &POD), picked(&member["containers"][0], &CONTAINER));
    let is_needed = |name: &Value| match name.as_str() {
        Some("client-tls" | "operator-token") => access == Access::Members,
        Some(name) => name.starts_with("backup"),
        None => false,
    };
    let kept = |all: &Value| -> Value {
        all.as_array()
            .into_iter()
            .flatten()
            .filter(|one| is_needed(&one["name"]))
            .cloned()
            .collect()
    };
    pod["restartPolicy"] = json!("Never");
    pod["volumes"] = kept(&member["volumes"]);
    container["volumeMounts"] = kept(&member["containers"][0]["volumeMounts"]);
    container["env"] = json!(cluster.spec.backup.as_ref().map(backup::environment));
    pod["containers"] = json!([container]);
    pod
}

/// Returns an object with some fields of another one.
fn picked(from: &Value, fields: &[&str]) -> Value {
    let there =
        fields.iter().filter_map(|field| Some(((*field).to_owned(), from.get(*field)?.clone())));
    Value::Object(there.collect())
}

#[cfg(test)]
mod tests {
    use planner::crd::RaftClusterSpec;

    use super::*;

    fn cluster(backup: &str) -> RaftCluster {
        let spec: RaftClusterSpec = serde_yaml::from_str(&format!("backup: {backup}")).unwrap();
        let mut cluster = RaftCluster::new("demo", spec);
        let cluster_id = Some("c1".to_owned());
        cluster.status = Some(RaftClusterStatus { cluster_id, ..RaftClusterStatus::default() });
        cluster
    }

    #[test]
    fn pod_reads_the_backups_of_its_cluster_and_is_no_member() {
        let keys = "auth: {secretRef: {name: keys}}";
        let spec = spec(&cluster(&format!("{{url: 's3://b/eu', {keys}}}")), &Site::demo()).unwrap();
        let template = &spec["jobTemplate"]["spec"]["template"];
        let labels = json!({"raft.holdfast.dev/rehearsal": "demo",
            "sidecar.istio.io/inject": "false", "istio.io/dataplane-mode": "none"});
        assert_eq!(template["metadata"]["labels"], labels);
        let container = &template["spec"]["containers"][0];
        assert_eq!(container["args"][2], "s3://b/eu/shop/demo");
        assert_eq!(container["args"][4], "--cluster-id=c1");
        assert_eq!(container["volumeMounts"][0]["name"], "backup-keys");
        assert_eq!(container["livenessProbe"], Value::Null);
        assert_eq!(template["spec"]["securityContext"]["runAsNonRoot"], true);
    }

    #[test]
    fn prefix_to_revert_is_not_expanded_by_kubernetes() {
        let mut cluster = cluster("{url: 'pvc://nfs'}");
        cluster.spec.revert = serde_yaml::from_str("{revision: '7', prefix: '/$$/$(A)'}").unwrap();
        let job = crate::children::revert::spec(&cluster, &Site::demo()).unwrap();
        let arguments = job["template"]["spec"]["containers"][0]["args"].as_array().unwrap();
        assert!(arguments.contains(&json!("--prefix=/$$$$/$$(A)")), "{arguments:?}");
    }

    #[test]
    fn rehearsals_can_be_turned_off() {
        let of = |text: &str| spec(&cluster(text), &Site::demo());
        assert!(of("{url: 'pvc://nfs'}").is_some());
        assert!(of("{url: 'pvc://nfs', rehearsal: Never}").is_none());
    }
}
