//! The etcd StatefulSet, and the objects around it.

use std::collections::{BTreeMap, BTreeSet};

use etcd_api::etcdserverpb::{Member, StatusResponse};
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod, Service};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use planner::adopt::objects::{
    Objects, Saved, annotation, client_ports, label, name_of, wanted_pods,
};
use planner::crd::AdoptionSpec;
use serde::Deserialize;

use super::certificate::Certificate;
use super::settings::{self, Mounted};
use crate::members::CLIENT_PORT;

/// A StatefulSet, and all objects of some kinds in its namespace.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Source {
    pub(crate) set: StatefulSet,
    pub(crate) sets: Vec<StatefulSet>,
    pub(crate) pods: Vec<Pod>,
    pub(crate) services: Vec<Service>,
    pub(crate) claims: Vec<PersistentVolumeClaim>,
    pub(crate) policies: Vec<NetworkPolicy>,
    #[serde(skip)]
    pub(crate) mounted: Mounted,
}

/// What the running etcd says.
#[derive(Debug, Default)]
pub(crate) struct Answers {
    /// The status of each pod's member.
    pub(crate) statuses: BTreeMap<String, StatusResponse>,
    pub(crate) members: Vec<Member>,
    pub(crate) takeover: ctl::Takeover,
    /// Whether `root` logs in with a password, and not with the certificate.
    pub(crate) has_password: bool,
    pub(crate) keys: u64,
    /// Whether it stores the object of its own StatefulSet.
    pub(crate) stores_itself: bool,
}

/// Returns whether a Service selects a pod, or the template of one.
pub(super) fn selects(service: &Service, pod: &ObjectMeta) -> bool {
    let Some(wanted) = service.spec.as_ref().and_then(|it| it.selector.as_ref()) else {
        return false;
    };
    !wanted.is_empty() && wanted.iter().all(|(key, value)| label(pod, key) == Some(value))
}

pub(super) fn claim_templates(set: &StatefulSet) -> &[PersistentVolumeClaim] {
    set.spec.as_ref().and_then(|it| it.volume_claim_templates.as_deref()).unwrap_or_default()
}

/// Returns whether all pods of an adopted etcd have the volume claims that were copied.
pub(crate) fn has_old_volumes(objects: &Objects, claims: &[PersistentVolumeClaim]) -> bool {
    let Some(set) = &objects.set else { return false };
    let is_old = |template: &PersistentVolumeClaim, pod: &str| {
        let name = format!("{}-{pod}", name_of(&template.metadata));
        let claim = claims.iter().map(|it| &it.metadata).find(|it| name_of(it) == name);
        claim.is_some_and(|it| {
            it.creation_timestamp <= objects.spec.copied_at && it.deletion_timestamp.is_none()
        })
    };
    let templates = claim_templates(set);
    !templates.is_empty()
        && objects.pod_names().all(|pod| templates.iter().all(|it| is_old(it, pod)))
}

impl Source {
    pub(crate) fn name(&self) -> &str {
        name_of(&self.set.metadata)
    }

    pub(crate) fn namespace(&self) -> &str {
        self.set.metadata.namespace.as_deref().unwrap_or_default()
    }

    pub(super) fn has_pod(&self, pod: &Pod) -> bool {
        let mut owners = pod.metadata.owner_references.iter().flatten();
        owners.any(|owner| owner.kind == "StatefulSet" && owner.name == self.name())
    }

    /// Returns the labels and annotations in the template of its pods.
    pub(super) fn pod_metadata(&self) -> Option<&ObjectMeta> {
        self.set.spec.as_ref()?.template.metadata.as_ref()
    }

    pub(super) fn settings(&self) -> BTreeMap<String, String> {
        settings::read(&self.set, &self.mounted)
    }

    pub(super) fn setting(&self, flag: &str) -> Option<String> {
        self.settings().remove(flag)
    }

    pub(super) fn is_on(&self, flag: &str) -> bool {
        self.setting(flag).is_some_and(|it| ["1", "t", "true"].contains(&&*it.to_lowercase()))
    }

    fn file(&self, flag: &str) -> Option<&str> {
        settings::file(&self.set, &self.mounted, &self.setting(flag)?)
    }

    /// Returns the password of `root`, from the variables of Bitnami's image.
    pub(crate) fn password(&self) -> Option<String> {
        let file = self.file("root-password-file").map(|it| it.trim_end_matches('\n').to_owned());
        file.or_else(|| self.setting("root-password"))
    }

    pub(super) fn certificate(&self) -> Option<Certificate> {
        Certificate::read(self.file("cert-file")?.as_bytes())
    }

    /// Returns the ports that other pods can call, each with whether it has TLS.
    pub(super) fn listeners(&self) -> BTreeSet<(u16, bool)> {
        let lists = ["listen-client-urls", "listen-client-http-urls"].map(|it| self.setting(it));
        let is_local =
            |url: &str| ["/127.", "/localhost:", "/[::1]"].iter().any(|it| url.contains(it));
        let urls = lists.iter().flatten().flat_map(|it| it.split(',')).filter(|it| !is_local(it));
        urls.filter_map(|url| Some((url.rsplit(':').next()?.parse().ok()?, url.contains("https:"))))
            .collect()
    }

    pub(crate) fn port(&self) -> u16 {
        self.listeners().first().map_or(CLIENT_PORT, |(port, _)| *port)
    }

    pub(crate) fn has_tls(&self) -> bool {
        self.listeners().first().map_or(self.setting("cert-file").is_some(), |(_, tls)| *tls)
    }

    /// Returns the Services that select a pod of the source, or did so before an adoption.
    pub(super) fn own_services(&self) -> impl Iterator<Item = &Service> {
        self.services.iter().filter(|service| {
            let pods = self.pods.iter().filter(|pod| self.has_pod(pod)).map(|pod| &pod.metadata);
            pods.chain(self.pod_metadata()).any(|pod| selects(service, pod))
                || Saved::of(service).is_some_and(|saved| saved.source == self.name())
        })
    }

    pub(crate) fn record(&self) -> AdoptionSpec {
        let port = i32::from(self.port());
        let ports =
            settings::container(&self.set).and_then(|it| it.ports.as_ref()).into_iter().flatten();
        let headless = self.set.spec.as_ref().and_then(|spec| spec.service_name.clone());
        let mut record = AdoptionSpec {
            stateful_set: self.name().to_owned(),
            pods: wanted_pods(&self.set),
            headless_service: headless.unwrap_or_default(),
            port,
            port_names: ports
                .filter(|it| it.container_port == port)
                .filter_map(|it| it.name.clone())
                .collect(),
            release: annotation(&self.set.metadata, "meta.helm.sh/release-name").map(str::to_owned),
            ..AdoptionSpec::default()
        };
        for service in self.own_services() {
            let name = name_of(&service.metadata);
            let port = client_ports(&record, service).next().map(|it| it.port);
            record.service_ports.extend(port.map(|port| (name.to_owned(), port)));
            let serves = Saved::of(service).is_some() || port.is_some();
            if serves && name != record.headless_service {
                record.services.push(name.to_owned());
            }
        }
        record.domain = self.domain(&record);
        record
    }

    /// Returns the names of the pods in DNS.
    pub(crate) fn hosts(&self) -> Vec<String> {
        let record = self.record();
        record.followed(&record.domain)
    }

    /// Returns the end of those names, in a form for which the pods' certificate is valid.
    pub(crate) fn domain(&self, record: &AdoptionSpec) -> String {
        let namespace = self.namespace();
        let usual = format!(".{namespace}.svc");
        let urls = self.setting("advertise-client-urls").unwrap_or_default();
        let advertised = urls.split_once(&usual).and_then(|(_, rest)| rest.split(':').next());
        let advertised = advertised.filter(|domain| !domain.contains('$')).unwrap_or_default();
        let first = format!("{usual}{advertised}");
        let domains =
            [&first, &usual, &format!("{usual}.cluster.local"), &format!(".{namespace}"), ""];
        let covered = self.certificate().and_then(|certificate| {
            let is_covered =
                |domain: &&str| record.followed(domain).iter().all(|it| certificate.covers(it));
            domains.into_iter().find(is_covered)
        });
        covered.unwrap_or(&first).to_owned()
    }

    /// Describes the source in one line.
    pub(crate) fn summary(&self, answers: &Answers) -> String {
        let largest = answers.statuses.values().max_by_key(|status| status.db_size);
        let StatusResponse { version, db_size, .. } = largest.cloned().unwrap_or_default();
        let members = answers.members.len();
        let no = |has: bool| if has { "" } else { "no " };
        format!(
            "{}: etcd {version}, {members} member{}, {}, {}users, {}TLS{}",
            self.name(),
            if members == 1 { "" } else { "s" },
            ctl::table::size(db_size.unsigned_abs()),
            no(answers.takeover.has_users),
            no(self.has_tls()),
            self.record().release.map(|it| format!("; Helm release {it}")).unwrap_or_default()
        )
    }
}
