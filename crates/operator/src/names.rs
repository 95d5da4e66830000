//! Names, labels and addresses of everything that belongs to a cluster.

use std::collections::BTreeMap;

use kube::ResourceExt as _;
use planner::crd::{
    ClientSecret, InheritedMetadata, OwnCertificates, RaftBackup, RaftCluster, SERVER_SECRET,
    TlsSource, TlsSpec, client_secrets, shared_secret,
};
use planner::observed::{Audience, Ordinal};

pub(crate) use planner::crd::ours;

/// The operator's name as field manager, and in labels and events.
pub(crate) const MANAGER: &str = "holdfast-operator";

/// Port for clients.
pub(crate) const CLIENT_PORT: u16 = 2379;

/// Port for members.
pub(crate) const PEER_PORT: u16 = 2380;

/// Port for metrics and probes, without TLS.
pub(crate) const METRICS_PORT: u16 = 2381;

/// Name of the server's container. A pod may have others, such as a service mesh's proxy or a log
/// collector.
pub(crate) const CONTAINER: &str = "holdfast";

/// Maximum number of members, which the rules of `spec.replicas` enforce.
const MEMBERS_MAX: u32 = 9;

/// Name, namespace and surroundings of a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ClusterContext {
    /// Name of the `RaftCluster`.
    pub(crate) name: String,
    /// Namespace of the `RaftCluster`.
    pub(crate) namespace: String,
    /// UID of the `RaftCluster`.
    pub(crate) uid: String,
    /// DNS domain of the Kubernetes cluster.
    pub(crate) domain: String,
    /// Whether the platform assigns each namespace its own range of user IDs, and refuses others.
    pub(crate) assigns_users: bool,
    /// Labels and annotations for all objects.
    pub(crate) inherited: InheritedMetadata,
    /// Further names and addresses by which clients reach the members.
    pub(crate) extra_names: Vec<String>,
    /// Lifetimes of the operator's certificates for clients and for peers.
    pub(crate) lifetimes: [OwnCertificates; 2],
    /// Whether the servers' certificate has its own Secret, which no client needs.
    pub(crate) has_server_secret: bool,
}

#[cfg(test)]
impl ClusterContext {
    /// Returns the context of the cluster `demo` in the namespace `shop`.
    pub(crate) fn demo() -> ClusterContext {
        ClusterContext {
            name: "demo".into(),
            namespace: "shop".into(),
            uid: "u".into(),
            domain: "cluster.local".into(),
            assigns_users: false,
            inherited: InheritedMetadata::default(),
            extra_names: Vec::new(),
            lifetimes: Default::default(),
            has_server_secret: false,
        }
    }
}

/// Source of the certificates of an audience.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CertificateSource<'a> {
    /// The operator issues them.
    Auto,
    /// The user provides them in a Secret of this name.
    Secret(&'a str),
    /// An issuer of cert-manager issues them.
    Issuer(&'a planner::crd::IssuerRef),
    /// TLS is disabled.
    Off,
}

impl<'a> CertificateSource<'a> {
    /// Returns the source in a specification.
    #[must_use]
    pub(crate) fn of(tls: &'a TlsSource) -> CertificateSource<'a> {
        if let Some(secret) = &tls.secret_ref {
            CertificateSource::Secret(&secret.name)
        } else if let Some(issuer) = &tls.cert_manager {
            CertificateSource::Issuer(issuer)
        } else if tls.disabled.is_some() {
            CertificateSource::Off
        } else {
            CertificateSource::Auto
        }
    }

    /// Returns whether TLS is enabled.
    #[must_use]
    pub(crate) fn is_on(self) -> bool {
        self != CertificateSource::Off
    }

    /// Returns the scheme of URLs.
    #[must_use]
    pub(crate) fn scheme(self) -> &'static str {
        if self.is_on() { "https" } else { "http" }
    }
}

/// Returns the source of the certificates of an audience.
#[must_use]
pub(crate) fn source(cluster: &RaftCluster, audience: Audience) -> CertificateSource<'_> {
    match audience {
        Audience::Peer => CertificateSource::of(&cluster.spec.tls.peer),
        Audience::Client => CertificateSource::of(&cluster.spec.tls.client),
    }
}

/// Returns the name under which the leader stores a backup. Another `RaftBackup` of the same name
/// must not get the earlier snapshot.
#[must_use]
pub(crate) fn snapshot_name(backup: &RaftBackup) -> String {
    let uid = backup.uid().unwrap_or_default();
    format!("{}.{}", backup.name_any(), uid.split('-').next().unwrap_or_default())
}

impl ClusterContext {
    /// Returns the field `lifetimes` for a specification.
    pub(crate) fn lifetimes_in(tls: &TlsSpec) -> [OwnCertificates; 2] {
        [&tls.client, &tls.peer].map(|source| source.auto.unwrap_or_default())
    }

    /// Returns the lifetimes of the operator's certificates for an audience.
    pub(crate) fn lifetimes(&self, audience: Audience) -> OwnCertificates {
        self.lifetimes[usize::from(audience == Audience::Peer)]
    }

    /// Returns the name of the headless Service that gives each pod a DNS name.
    #[must_use]
    pub(crate) fn peer_service(&self) -> String {
        format!("{}-peers", self.name)
    }

    /// Returns the DNS name of a pod, which stays the same when its address changes.
    #[must_use]
    pub(crate) fn host(&self, ordinal: Ordinal) -> String {
        let pod = ordinal.pod_name(&self.name);
        format!("{pod}.{}.{}.svc", self.peer_service(), self.namespace)
    }

    /// Returns the URL at which other members reach a pod.
    #[must_use]
    pub(crate) fn peer_url(&self, ordinal: Ordinal, peer: CertificateSource<'_>) -> String {
        format!("{}://{}:{PEER_PORT}", peer.scheme(), self.host(ordinal))
    }

    /// Returns the pod that a member's URL belongs to.
    #[must_use]
    pub(crate) fn ordinal_of(&self, peer_url: &str) -> Option<Ordinal> {
        let (_, rest) = peer_url.split_once("://")?;
        let (host, _) = rest.rsplit_once(':')?;
        let (pod, _) = host.split_once('.')?;
        let ordinal = Ordinal::of_pod(pod, &self.name)?;
        (host == self.host(ordinal)).then_some(ordinal)
    }

    /// Returns all possible pods of the cluster.
    pub(crate) fn ordinals(&self) -> impl Iterator<Item = Ordinal> + use<> {
        (0..MEMBERS_MAX).map(Ordinal)
    }

    /// Returns the name of a pod's volume claim.
    #[must_use]
    pub(crate) fn claim(&self, ordinal: Ordinal) -> String {
        format!("data-{}", ordinal.pod_name(&self.name))
    }

    /// Returns the pod that a volume claim belongs to.
    #[must_use]
    pub(crate) fn ordinal_of_claim(&self, claim: &str) -> Option<Ordinal> {
        Ordinal::of_pod(claim.strip_prefix("data-")?, &self.name)
    }

    /// Returns the name of the Secret with the certificate that the operator or cert-manager issues
    /// for an audience.
    #[must_use]
    pub(crate) fn leaf_secret(&self, audience: Audience) -> String {
        match audience {
            Audience::Client if self.has_server_secret => self.server_secret(),
            Audience::Client | Audience::Peer => format!("{}-{audience}-tls", self.name),
        }
    }

    /// Returns the name of the servers' own Secret. With its dot, it is unlikely to be in use.
    pub(crate) fn server_secret(&self) -> String {
        format!("{}{SERVER_SECRET}", self.name)
    }

    /// Returns the name of the Secret that all clients may use.
    pub(crate) fn shared_secret(&self) -> String {
        shared_secret(&self.name).name
    }

    /// Returns the Secrets that the operator writes for clients.
    pub(crate) fn client_secrets<'a>(&self, cluster: &'a RaftCluster) -> Vec<ClientSecret<'a>> {
        let mut secrets = client_secrets(&self.name, &cluster.spec.clients);
        secrets.retain(|secret| !secret.is_duplicate);
        secrets.extend(self.has_server_secret.then(|| shared_secret(&self.name)));
        secrets
    }

    /// Returns the name of the Secret with the authorities of an audience.
    #[must_use]
    pub(crate) fn authority_secret(&self, audience: Audience) -> String {
        format!("{}-{audience}-ca", self.name)
    }

    /// Returns the name of the Secret with the token by which members recognize the operator.
    #[must_use]
    pub(crate) fn token_secret(&self) -> String {
        format!("{}-operator-token", self.name)
    }

    /// Returns the name of the Secret with a copy of the operator's credentials for its registry.
    #[must_use]
    pub(crate) fn pull_secret(&self) -> String {
        format!("{}-registry", self.name)
    }

    /// Returns all names and addresses that a certificate for an audience must contain.
    #[must_use]
    pub(crate) fn hosts(&self, audience: Audience) -> Vec<String> {
        let ClusterContext { name, namespace, domain, .. } = self;
        let peers = self.peer_service();
        let mut hosts = vec![
            format!("*.{peers}.{namespace}.svc"),
            format!("*.{peers}.{namespace}.svc.{domain}"),
            format!("{peers}.{namespace}.svc"),
            format!("{peers}.{namespace}.svc.{domain}"),
        ];
        match audience {
            Audience::Peer => {}
            Audience::Client => hosts.extend([
                name.clone(),
                format!("{name}.{namespace}"),
                format!("{name}.{namespace}.svc"),
                format!("{name}.{namespace}.svc.{domain}"),
                "localhost".to_owned(),
                "127.0.0.1".to_owned(),
                "::1".to_owned(),
            ]),
        }
        for name in self.extra_names.iter().filter(|_| audience == Audience::Client) {
            if !hosts.contains(name) {
                hosts.push(name.clone());
            }
        }
        hosts
    }

    /// Returns the label by which the objects of the cluster are selected.
    #[must_use]
    pub(crate) fn selector(&self) -> BTreeMap<String, String> {
        BTreeMap::from([(ours("cluster"), self.name.clone())])
    }

    /// Returns the operator's labels for all objects of the cluster.
    #[must_use]
    pub(crate) fn labels(&self) -> BTreeMap<String, String> {
        let mut labels = self.selector();
        for (key, value) in [
            ("app.kubernetes.io/name", "holdfast"),
            ("app.kubernetes.io/instance", &self.name),
            ("app.kubernetes.io/managed-by", MANAGER),
        ] {
            labels.insert(key.to_owned(), value.to_owned());
        }
        labels
    }

    /// Returns the labels of Secrets. They lack the `instance` label, because Argo CD deletes
    /// objects without an owner whose `instance` label names one of its applications.
    #[must_use]
    pub(crate) fn secret_labels(&self) -> BTreeMap<String, String> {
        let mut labels = self.inherited.labels.clone();
        labels.extend(self.labels());
        labels.remove("app.kubernetes.io/instance");
        labels
    }
}
