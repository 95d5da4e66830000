//! The checks of Kubernetes, the operator and the user's rights.

use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::{Container, Node, Pod};
use k8s_openapi::api::storage::v1::StorageClass;
use kube::ResourceExt as _;
use planner::crd::GROUP;

use super::{Read, Section, Verdict, obstacle};
use crate::moment::Clock;

/// Oldest version of Kubernetes that the operator supports.
const KUBERNETES_MIN: (u32, u32) = (1, 30);

/// Difference between this machine's clock and that of Kubernetes that is reported, in seconds.
const SKEW_SECONDS_MAX: u64 = 30;

/// A right in Kubernetes: verb, API group, resource, and what needs it.
pub(crate) type Right = (&'static str, &'static str, &'static str, &'static str);

/// What the installation of the chart needs.
pub(crate) const INSTALLER_RIGHTS: &[Right] = &[
    ("create", "apiextensions.k8s.io", "customresourcedefinitions", "the kinds"),
    ("create", "rbac.authorization.k8s.io", "clusterroles", "the operator's rights"),
    ("create", "rbac.authorization.k8s.io", "clusterrolebindings", "the operator's rights"),
    ("create", "", "serviceaccounts", "the operator"),
    ("create", "apps", "deployments", "the operator"),
];

/// A sample of what every version of the operator needs.
pub(crate) const OPERATOR_RIGHTS: &[Right] = &[
    ("watch", GROUP, "raftclusters", "everything"),
    ("patch", GROUP, "raftclusters/status", "the status"),
    ("create", "apps", "statefulsets", "members"),
    ("create", "", "services", "members"),
    ("create", "", "secrets", "certificates"),
    ("create", "policy", "poddisruptionbudgets", "evictions"),
    ("delete", "", "pods", "updates"),
    ("delete", "", "persistentvolumeclaims", "repairs"),
    ("create", "batch", "jobs", "reverts"),
];

/// What the commands of the plugin need.
pub(crate) const USER_RIGHTS: &[Right] = &[
    ("get", GROUP, "raftclusters", "all commands"),
    ("patch", GROUP, "raftclusters", "restart, sleep, wake, pause, resume, revert and recover"),
    ("create", GROUP, "raftclusters", "restore"),
    ("create", GROUP, "raftbackups", "backup"),
    ("get", "", "secrets", "ctl, env, top, ui, lead and restart"),
    ("get", "", "pods/portforward", "ctl, top, ui, lead and restart"),
    ("create", "", "pods/eviction", "restart"),
    ("delete", "", "pods", "restart without a leader"),
    ("patch", "", "persistentvolumeclaims", "replace"),
    ("get", "", "pods/log", "report"),
];

/// What `check` knows about Kubernetes.
#[derive(Debug)]
pub(crate) struct Platform {
    /// Version of the API server, such as `v1.33.2-eks-1`.
    pub(crate) version: String,
    pub(crate) clock: Clock,
    /// Our kinds that the API server serves.
    pub(crate) kinds: Vec<String>,
    pub(crate) nodes: Read<Vec<Node>>,
    pub(crate) classes: Read<Vec<StorageClass>>,
    /// The configuration of CoreDNS.
    pub(crate) corefile: Option<String>,
    pub(crate) operators: Read<Vec<Operator>>,
    /// The rights that the user lacks.
    pub(crate) denied: Read<Vec<Right>>,
}

/// An installation of the operator.
#[derive(Debug)]
pub(crate) struct Operator {
    pub(crate) deployment: Deployment,
    pub(crate) pods: Vec<Pod>,
    /// The rights that it lacks.
    pub(crate) denied: Read<Vec<Right>>,
}

impl Operator {
    /// Label selector of the operator's Deployments.
    pub(crate) const SELECTOR: &str = "app.kubernetes.io/part-of=holdfast";

    /// Name of the operator's container.
    pub(crate) const CONTAINER: &str = "operator";

    fn container(&self) -> Option<&Container> {
        let pod = self.deployment.spec.as_ref()?.template.spec.as_ref()?;
        pod.containers.iter().find(|container| container.name == Operator::CONTAINER)
    }

    /// Returns the value of one of its flags, as the chart writes them.
    fn flag(&self, name: &str) -> Option<&str> {
        let mut arguments = self.container()?.args.as_ref()?.iter();
        arguments.find_map(|argument| argument.strip_prefix(name)?.strip_prefix('='))
    }

    /// Returns whether the Deployment is an operator, and not only labelled like one.
    pub(crate) fn is_one(&self) -> bool {
        self.container().is_some()
    }

    /// Returns the only namespace that it manages, if it does not manage all.
    pub(crate) fn scope(&self) -> Option<&str> {
        self.flag("--namespace")
    }

    pub(crate) fn manages(&self, namespace: &str) -> bool {
        self.scope().is_none_or(|scope| scope == namespace)
    }

    /// Returns the tag of its image, or else the version of its chart.
    pub(crate) fn version(&self) -> &str {
        let image = self.container().and_then(|container| container.image.as_deref());
        let tag = image.and_then(|image| image.split('@').next()?.rsplit_once(':'));
        let tag = tag.map(|(_, tag)| tag).filter(|tag| minor_version(tag).is_some());
        let label = self.deployment.labels().get("app.kubernetes.io/version");
        tag.or(label.map(String::as_str)).unwrap_or("unknown")
    }

    pub(crate) fn name(&self) -> String {
        let namespace = self.deployment.namespace().unwrap_or_default();
        format!("{namespace}/{}", self.deployment.name_any())
    }
}

/// Returns the first two numbers of a version.
pub(super) fn minor_version(version: &str) -> Option<(u32, u32)> {
    let mut numbers = version.trim_start_matches('v').split('.');
    Some((numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
}

/// Checks whether the operator can be installed.
pub(crate) fn before_installation(platform: &Platform) -> Vec<Section> {
    let mut kubernetes = kubernetes(platform);
    if let Some(classes) = kubernetes.known("storage", &platform.classes) {
        kubernetes.storage_class(classes, None, Verdict::Warning);
    }
    let mut section = Section::new("Installation");
    if let Some(denied) = section.known("your rights", &platform.denied) {
        if denied.is_empty() {
            section.pass("you may install the operator");
        } else {
            let remedy = "ask an administrator to install it";
            section.fail(format!("you may not {}", lacking(denied)), remedy);
        }
    }
    if let Some(operators) = section.known("earlier installations", &platform.operators) {
        if operators.is_empty() {
            section.pass("no operator is installed yet");
        }
        for operator in operators {
            section.warn(
                format!("operator {} is installed as {}", operator.version(), operator.name()),
                "upgrade that one: two operators must not manage the same namespace",
            );
        }
    }
    vec![kubernetes, section]
}

/// Checks an installation, for clusters in these namespaces.
pub(crate) fn installation(platform: &Platform, namespaces: &[String]) -> Vec<Section> {
    let mut section = Section::new("Operator");
    let is_missing = |kind: &&str| !platform.kinds.iter().any(|known| known == kind);
    let missing: Vec<&str> = ["RaftCluster", "RaftBackup"].into_iter().filter(is_missing).collect();
    if missing.is_empty() {
        section.pass("Kubernetes knows RaftCluster and RaftBackup");
    } else {
        let message = format!("Kubernetes does not know {}", missing.join(" and "));
        section.fail(message, "install the operator, with the chart's value crds.enabled=true");
    }
    if let Some(operators) = section.known("the operator", &platform.operators) {
        for namespace in namespaces {
            let managing = operators.iter().filter(|operator| operator.manages(namespace));
            match &managing.map(Operator::name).collect::<Vec<String>>()[..] {
                [] => section.fail(
                    format!("no operator manages namespace {namespace}"),
                    "install one there, or one with the chart's value scope=Cluster",
                ),
                [_] => {}
                names => section.fail(
                    format!("several operators manage namespace {namespace}: {}", names.join(", ")),
                    "uninstall all but one",
                ),
            }
        }
        let is_needed = |it: &&Operator| namespaces.iter().any(|namespace| it.manages(namespace));
        for found in operators.iter().filter(is_needed) {
            operator(&mut section, found, platform);
        }
    }
    let mut rights = Section::new("Your rights");
    match rights.known("rights", &platform.denied) {
        Some(denied) if denied.is_empty() => rights.pass("you may use all commands"),
        Some(denied) => rights.warn(
            format!("you may not {}", lacking(denied)),
            "ask for the role edit in the namespace",
        ),
        None => {}
    }
    vec![kubernetes(platform), section, rights]
}

fn lacking(rights: &[Right]) -> String {
    let rights = rights.iter().map(|(verb, _, what, why)| format!("{verb} {what} (for {why})"));
    rights.collect::<Vec<String>>().join(", ")
}

fn kubernetes(platform: &Platform) -> Section {
    let mut section = Section::new("Kubernetes");
    let (version, (major, minor)) = (&platform.version, KUBERNETES_MIN);
    match minor_version(version) {
        Some(found) if found >= KUBERNETES_MIN => section.pass(format!("version {version}")),
        Some(_) => {
            section.fail(
                format!("version {version} is too old"),
                format!("upgrade to {major}.{minor}"),
            );
        }
        None => section.add(Verdict::Skipped, format!("version {version} is unknown"), None),
    }
    let skew = platform.clock.skew.as_secs();
    if skew.unsigned_abs() > SKEW_SECONDS_MAX {
        let side = if skew > 0 { "behind" } else { "ahead of" };
        section.warn(
            format!("this machine's clock is {} s {side} that of Kubernetes", skew.unsigned_abs()),
            "set the clock: certificates may seem invalid",
        );
    }
    if let Some(nodes) = section.known("nodes", &platform.nodes) {
        let usable = nodes.iter().filter(|node| takes_pods(node)).count();
        let message = format!("{usable} of {} nodes are ready for members", nodes.len());
        let down: Vec<String> =
            nodes.iter().filter(|it| !is_ready(it)).map(Node::name_any).collect();
        if usable >= 3 {
            section.pass(message);
        } else if !down.is_empty() {
            section.warn(message, format!("bring back {}", down.join(", ")));
        } else {
            let remedy =
                "add nodes: a cluster survives the loss of a node only if it is spread over three";
            section.warn(message, remedy);
        }
    }
    section
}

fn is_ready(node: &Node) -> bool {
    let mut conditions = node.status.iter().flat_map(|it| it.conditions.iter().flatten());
    conditions.any(|condition| condition.type_ == "Ready" && condition.status == "True")
}

/// Returns whether a node takes pods that have no tolerations.
fn takes_pods(node: &Node) -> bool {
    let mut taints = node.spec.iter().flat_map(|spec| spec.taints.iter().flatten());
    is_ready(node)
        && taints.all(|taint| taint.effect == "PreferNoSchedule")
        && node.labels().get("kubernetes.io/os").is_none_or(|system| system == "linux")
}

fn operator(section: &mut Section, operator: &Operator, platform: &Platform) {
    let (name, version, own) = (operator.name(), operator.version(), env!("CARGO_PKG_VERSION"));
    let deployment = &operator.deployment;
    let namespace = deployment.namespace().unwrap_or_default();
    let describe = format!("kubectl describe deployment {} -n {namespace}", deployment.name_any());
    if deployment.status.as_ref().and_then(|status| status.ready_replicas).unwrap_or(0) > 0 {
        section.pass(format!("{name} runs version {version}"));
    } else if deployment.spec.as_ref().is_some_and(|spec| spec.replicas == Some(0)) {
        let scale = format!("kubectl scale deployment {} --replicas 1", deployment.name_any());
        let message = format!("{name} has 0 replicas, so the status of clusters is out of date");
        section.fail(message, format!("{scale} -n {namespace}"));
    } else {
        let message = format!("{name} has no ready pod, so the status of clusters is out of date");
        section.fail(message, &describe);
    }
    for message in operator.pods.iter().filter_map(obstacle) {
        section.warn(message, &describe);
    }
    match (minor_version(version), minor_version(own)) {
        (Some(its), Some(ours)) if its < ours => section.warn(
            format!("the operator is older than the plugin ({own}), and lacks some features"),
            "upgrade the chart; no member restarts",
        ),
        (Some(its), Some(ours)) if its > ours => section
            .warn(format!("the plugin ({own}) is older than the operator"), "upgrade the plugin"),
        _ => {}
    }
    match section.known("the operator's rights", &operator.denied) {
        Some(denied) if denied.is_empty() => section.pass("the operator has its main rights"),
        Some(denied) => section.fail(
            format!("the operator may not {}", lacking(denied)),
            "upgrade the chart with rbac.create=true, or grant the rights that its README lists",
        ),
        None => {}
    }
    // Without the flag, the operator reads the domain from its resolver, which is always right.
    let served = platform.corefile.as_deref().map(zones).filter(|zones| !zones.is_empty());
    match (operator.flag("--cluster-domain"), served) {
        (Some(domain), Some(zones)) if zones.contains(&domain.trim_end_matches('.')) => {
            section.pass(format!("the DNS domain is {domain}"));
        }
        (Some(domain), Some(zones)) => section.fail(
            format!("certificates name the DNS domain {domain}, but CoreDNS serves {}", zones[0]),
            "remove the chart's value clusterDomain",
        ),
        (Some(domain), None) => {
            let message = format!("DNS domain {domain}: not checked: CoreDNS cannot be read");
            section.add(Verdict::Skipped, message, None);
        }
        (None, _) => section.pass("the operator finds the DNS domain by itself"),
    }
}

/// Returns the zones in which CoreDNS answers for Services.
fn zones(corefile: &str) -> Vec<&str> {
    let lines = corefile.lines().filter_map(|line| line.trim().strip_prefix("kubernetes "));
    let words = lines.flat_map(str::split_whitespace).map(|zone| zone.trim_end_matches('.'));
    words.filter(|zone| !zone.starts_with('{') && !zone.ends_with(".arpa")).collect()
}
