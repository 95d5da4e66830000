//! The etcd StatefulSet, and the objects around it.

use std::collections::{BTreeMap, BTreeSet};

use etcd_api::etcdserverpb::{Member, StatusResponse};
use planner::adopt::Names;
use serde::Deserialize;
use serde_json::Value;

use super::certificate::Certificate;
use super::routes::{Record, adopter};
use super::settings::{self, Mounted};
use super::{entries, items, name_of, text};
use crate::members::CLIENT_PORT;

/// A StatefulSet, and all objects of some kinds in its namespace.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Source {
    pub(crate) set: Value,
    pub(crate) sets: Vec<Value>,
    pub(crate) pods: Vec<Value>,
    pub(crate) services: Vec<Value>,
    pub(crate) claims: Vec<Value>,
    pub(crate) policies: Vec<Value>,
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

/// Returns whether a pod belongs to the StatefulSet of this name.
pub(crate) fn has_pod(set: &str, pod: &Value) -> bool {
    let mut owners = items(&pod["metadata"]["ownerReferences"]).iter();
    owners.any(|owner| owner["kind"] == "StatefulSet" && owner["name"] == set)
}

/// Returns whether a Service selects a pod, or the template of one.
pub(super) fn selects(service: &Value, pod: &Value) -> bool {
    let mut wanted = entries(&service["spec"]["selector"]).peekable();
    wanted.peek().is_some() && wanted.all(|(key, value)| pod["metadata"]["labels"][key] == *value)
}

impl Source {
    pub(crate) fn name(&self) -> &str {
        name_of(&self.set)
    }

    pub(crate) fn namespace(&self) -> &str {
        text(&self.set["metadata"]["namespace"])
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
    pub(super) fn own_services(&self) -> impl Iterator<Item = &Value> {
        self.services.iter().filter(|service| {
            let pods = self.pods.iter().filter(|pod| has_pod(self.name(), pod));
            pods.chain([&self.set["spec"]["template"]]).any(|pod| selects(service, pod))
                || adopter(service).is_some_and(|saved| saved.source == self.name())
        })
    }

    pub(crate) fn record(&self) -> Record {
        let (spec, port) = (&self.set["spec"], self.port());
        let first = spec["ordinals"]["start"].as_u64().unwrap_or(0);
        let ordinals = first..first + spec["replicas"].as_u64().unwrap_or(1);
        let ports = items(&settings::container(&self.set)["ports"]).iter();
        let named = ports.filter(|it| it["containerPort"] == port).filter_map(|it| it.get("name"));
        let labels = entries(&spec["selector"]["matchLabels"]);
        let labels: Vec<_> = labels.map(|(key, it)| format!("{key}={}", text(it))).collect();
        let release = &self.set["metadata"]["annotations"]["meta.helm.sh/release-name"];
        let mut record = Record {
            source: self.name().to_owned(),
            uid: text(&self.set["metadata"]["uid"]).to_owned(),
            selector: labels.join(","),
            targets: named.cloned().chain([port.into()]).collect(),
            release: release.as_str().map(str::to_owned),
            names: Names {
                pods: ordinals.map(|ordinal| format!("{}-{ordinal}", self.name())).collect(),
                headless: text(&spec["serviceName"]).to_owned(),
                services: Vec::new(),
            },
        };
        let serves = |it: &&Value| adopter(it).is_some() || record.client_ports(it).count() > 0;
        let services = self.own_services().filter(serves).map(|it| name_of(it).to_owned());
        record.names.services = services.filter(|it| *it != record.names.headless).collect();
        record
    }

    /// Returns the names of the pods in DNS, in a form for which their certificate is valid.
    pub(crate) fn hosts(&self) -> Vec<String> {
        let (names, namespace) = (self.record().names, self.namespace());
        let usual = format!(".{namespace}.svc");
        let urls = self.setting("advertise-client-urls").unwrap_or_default();
        let advertised = urls.split_once(&usual).and_then(|(_, rest)| rest.split(':').next());
        let advertised = advertised.filter(|domain| !domain.contains('$')).unwrap_or_default();
        let first = format!("{usual}{advertised}");
        let domains =
            [&first, &usual, &format!("{usual}.cluster.local"), &format!(".{namespace}"), ""];
        let covered = self.certificate().and_then(|certificate| {
            let mut forms = domains.iter().map(|domain| names.followed(domain));
            forms.find(|hosts| hosts.iter().all(|host| certificate.covers(host)))
        });
        covered.unwrap_or_else(|| names.followed(&first))
    }

    /// Describes the source in one line.
    pub(crate) fn summary(&self, answers: &Answers) -> String {
        let largest = answers.statuses.values().max_by_key(|status| status.db_size);
        let StatusResponse { version, db_size, .. } = largest.cloned().unwrap_or_default();
        let (members, no) = (answers.members.len(), |has: bool| if has { "" } else { "no " });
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
