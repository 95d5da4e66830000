//! Where the source's names lead, and the changes that move them.

use anyhow::{Context as _, Result};
use planner::adopt::{Names, Route, SourceState};
use planner::crd::{GROUP, ours};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{entries, items, name_of, text};
use crate::cluster::Cluster;
use crate::members::CLIENT_PORT;

/// Annotation of a RaftCluster with a [`Record`].
pub(crate) const RECORD: &str = "raft.holdfast.dev/adopted";
/// Annotation of a Service with [`Saved`].
const SAVED: &str = "raft.holdfast.dev/before-adoption";
/// Annotation with which `helm upgrade` keeps an object that has left the chart.
const POLICY: &str = "helm.sh/resource-policy";
/// Label of an EndpointSlice with the name of its Service.
pub(crate) const SERVICE_NAME: &str = "kubernetes.io/service-name";

/// The source as it was before the adoption.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(crate) struct Record {
    /// Name of the StatefulSet.
    pub(crate) source: String,
    pub(crate) uid: String,
    /// Label selector of its pods.
    pub(crate) selector: String,
    /// Names and number of its port for clients.
    pub(crate) targets: Vec<Value>,
    /// The Helm release that it belongs to.
    pub(crate) release: Option<String>,
    #[serde(flatten)]
    pub(crate) names: Names,
}

/// A Service as it was before the adoption.
#[derive(Deserialize, Serialize)]
pub(super) struct Saved {
    pub(super) source: String,
    pub(super) cluster: String,
    selector: Value,
    ports: Value,
    policy: Value,
}

/// Returns what an adoption has saved in a Service.
pub(super) fn adopter(service: &Value) -> Option<Saved> {
    serde_json::from_str(service["metadata"]["annotations"][SAVED].as_str()?).ok()
}

impl Record {
    pub(crate) fn of(cluster: &Cluster) -> Result<Option<Record>> {
        let record = cluster.object["metadata"]["annotations"][RECORD].as_str();
        let record = record.map(serde_json::from_str).transpose();
        record.with_context(|| format!("the annotation {RECORD} of {} is damaged", cluster.name()))
    }

    pub(super) fn client_ports<'a>(&self, service: &'a Value) -> impl Iterator<Item = &'a Value> {
        items(&service["spec"]["ports"])
            .iter()
            .filter(|it| self.targets.contains(&it["targetPort"]))
    }
}

/// The objects that a [`Record`] names, as far as they exist.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Routes {
    pub(crate) record: Record,
    /// Name of the RaftCluster.
    pub(crate) cluster: String,
    /// The Service of the RaftCluster.
    pub(crate) own: Option<Value>,
    pub(crate) set: Option<Value>,
    pub(crate) pods: Vec<Value>,
    pub(crate) services: Vec<Value>,
    pub(crate) headless: Option<Value>,
    pub(crate) slices: Vec<Value>,
}

/// Returns a merge patch for this version of a Service, which replaces its whole selector.
fn patch(service: &Value, selector: &Value, ports: &Value, annotations: &Value) -> Value {
    let old = entries(&service["spec"]["selector"]).map(|(key, _)| (key.clone(), Value::Null));
    let new = entries(selector).map(|(key, value)| (key.clone(), value.clone()));
    let version = &service["metadata"]["resourceVersion"];
    json!({
        "metadata": {"resourceVersion": version, "annotations": annotations},
        "spec": {"selector": Value::from_iter(old.chain(new)), "ports": ports},
    })
}

impl Routes {
    fn selector(&self) -> Value {
        json!({ours("cluster"): self.cluster})
    }

    fn slices_of(&self, service: &str) -> impl Iterator<Item = &Value> {
        self.slices.iter().filter(move |it| it["metadata"]["labels"][SERVICE_NAME] == service)
    }

    pub(crate) fn route(&self, service: &Value) -> Route {
        let is_redirected = service["spec"]["selector"] == self.selector();
        let endpoints = self.slices_of(name_of(service)).flat_map(|it| items(&it["endpoints"]));
        let ready = endpoints.filter(|endpoint| endpoint["conditions"]["ready"] != false);
        let (new, old): (Vec<_>, Vec<_>) = ready.partition(|endpoint| {
            let pod = text(&endpoint["targetRef"]["name"]);
            pod.rsplit_once('-').is_some_and(|(set, _)| set == self.cluster)
        });
        let is_settled =
            if is_redirected { old.is_empty() && !new.is_empty() } else { new.is_empty() };
        Route { is_redirected, is_settled }
    }

    pub(crate) fn source(&self) -> SourceState {
        let stays = |pod: &Value| pod["metadata"]["deletionTimestamp"].is_null();
        if self.set.iter().any(|it| it["spec"]["replicas"] != 0) || self.pods.iter().any(stays) {
            SourceState::Running
        } else if self.pods.is_empty() {
            SourceState::Stopped
        } else {
            SourceState::Stopping
        }
    }

    /// Returns whether another StatefulSet runs under the source's name. It may have other data.
    pub(crate) fn is_replaced(&self) -> bool {
        let mut others = self.set.iter().filter(|it| it["metadata"]["uid"] != *self.record.uid);
        others.any(|set| set["spec"]["replicas"] != 0)
    }

    /// Returns the patch that takes a Service from the source.
    pub(crate) fn redirect(&self, service: &Value) -> Value {
        let saved = adopter(service).unwrap_or_else(|| Saved {
            source: self.record.source.clone(),
            cluster: self.cluster.clone(),
            selector: service["spec"]["selector"].clone(),
            ports: service["spec"]["ports"].clone(),
            policy: service["metadata"]["annotations"][POLICY].clone(),
        });
        let annotations = json!({SAVED: json!(saved).to_string(), POLICY: "keep"});
        let mut ports = service["spec"]["ports"].clone();
        if name_of(service) == self.record.names.headless {
            return patch(service, &Value::Null, &ports, &annotations);
        }
        for port in ports.as_array_mut().into_iter().flatten() {
            if self.record.targets.contains(&port["targetPort"]) {
                port["targetPort"] = json!("client");
            }
        }
        patch(service, &self.selector(), &ports, &annotations)
    }

    /// Returns the patch that gives a Service back.
    pub(crate) fn restore(service: &Value) -> Result<Value> {
        let Saved { selector, ports, policy, .. } = adopter(service).with_context(|| {
            format!("the Service {} has lost {SAVED}: set its selector by hand", name_of(service))
        })?;
        Ok(patch(service, &selector, &ports, &json!({SAVED: null, POLICY: policy})))
    }

    /// Returns the EndpointSlice in which each old pod has the address of the cluster's Service.
    pub(crate) fn slice(&self) -> Option<Value> {
        let (headless, names) = (self.headless.as_ref()?, &self.record.names);
        let address = self.own.as_ref()?["spec"]["clusterIP"].as_str()?;
        let endpoint =
            |pod| json!({"addresses": [address], "hostname": pod, "conditions": {"ready": true}});
        let port = self.record.client_ports(headless).next().map_or("", |it| text(&it["name"]));
        Some(json!({
            "apiVersion": "discovery.k8s.io/v1",
            "kind": "EndpointSlice",
            "metadata": {
                "name": self.slice_name(),
                "namespace": headless["metadata"]["namespace"],
                "labels": {
                    SERVICE_NAME: names.headless,
                    "endpointslice.kubernetes.io/managed-by": GROUP,
                },
            },
            "addressType": if address.contains(':') { "IPv6" } else { "IPv4" },
            "endpoints": Vec::from_iter(names.pods.iter().map(endpoint)),
            "ports": [{"name": port, "port": CLIENT_PORT}],
        }))
    }

    fn slice_name(&self) -> String {
        format!("{}-adopted", self.record.names.headless)
    }

    /// Returns the other slices of the headless Service. Kubernetes leaves them, with the old
    /// addresses, when the selector is removed.
    pub(crate) fn stale_slices(&self) -> Vec<&str> {
        let all = self.slices_of(&self.record.names.headless).map(name_of);
        all.filter(|name| *name != self.slice_name()).collect()
    }

    pub(crate) fn are_names_kept(&self) -> bool {
        let Some(headless) = &self.headless else { return true };
        let mut found = self.slices_of(name_of(headless));
        entries(&headless["spec"]["selector"]).count() == 0
            && self.stale_slices().is_empty()
            && self
                .slice()
                .is_some_and(|it| found.any(|found| found["endpoints"] == it["endpoints"]))
    }

    /// Returns the manifests that bring the old names back if they are deleted.
    pub(crate) fn manifests(&self) -> Vec<Value> {
        let manifest = |service: &Value| {
            let (old, mut spec) = (&service["metadata"], service["spec"].clone());
            if let Some(spec) = spec.as_object_mut() {
                spec.retain(|field, value| !field.starts_with("clusterIP") || value == "None");
            }
            let dropped = [SAVED, "meta.helm.sh/", "kubectl.kubernetes.io/"];
            let kept = entries(&old["annotations"]).map(|(key, it)| (key.clone(), it.clone()));
            let kept = kept.filter(|(key, _)| !dropped.iter().any(|it| key.starts_with(it)));
            let mut metadata = json!({"name": old["name"], "namespace": old["namespace"]});
            metadata["annotations"] = kept.collect();
            json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec})
        };
        self.services.iter().chain(&self.headless).map(manifest).chain(self.slice()).collect()
    }
}
