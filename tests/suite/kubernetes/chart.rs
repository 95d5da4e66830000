//! Tests of the chart with the real Helm: rendered manifests, and a release on a real API server.
//!
//! `rendered` contains the recorded manifests, one file for each file in `values`.
//! `manifests/install.yaml` is for users without Helm.

use std::collections::BTreeSet;
use std::env;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use tests::programs::{self, require};
use tests::wait;
use xtask::release::INSTALL_VALUES;

use super::control_plane::{ControlPlane, Programs};

const RELEASE: &str = "holdfast-operator";
const NAMESPACE: &str = "holdfast-system";

/// First part of `install.yaml`. The CustomResourceDefinition is not in the file, because `kubectl
/// delete -f` would then delete all clusters. The operator installs it.
const INSTALL_HEAD: &str = "\
# Generated from charts/holdfast-operator by `UPDATE_GOLDENFILES=1 cargo xtask test chart`.
apiVersion: v1
kind: Namespace
metadata:
  name: holdfast-system
  labels:
    pod-security.kubernetes.io/enforce: restricted
---
# The operator installs and upgrades the definitions of RaftCluster and RaftBackup. The definitions
# and all clusters stay when the objects of this file are deleted.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: holdfast-system-holdfast-operator-kind
rules:
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    verbs: [create]
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    resourceNames:
      - raftclusters.raft.holdfast.dev
      - raftbackups.raft.holdfast.dev
      - raftusers.raft.holdfast.dev
    verbs: [get, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: holdfast-system-holdfast-operator-kind
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: holdfast-system-holdfast-operator-kind
subjects:
  - kind: ServiceAccount
    name: holdfast-operator
    namespace: holdfast-system
";

/// Permissions that the operator needs.
const MAY: &[&str] = &[
    "watch raftclusters.raft.holdfast.dev",
    "patch raftclusters.raft.holdfast.dev --subresource=status",
    "watch raftbackups.raft.holdfast.dev",
    "patch raftbackups.raft.holdfast.dev --subresource=status",
    "watch raftusers.raft.holdfast.dev",
    "update raftusers.raft.holdfast.dev --subresource=status",
    "create statefulsets.apps",
    "patch poddisruptionbudgets.policy",
    "create secrets",
    "delete pods",
    "patch persistentvolumeclaims",
    "create events.events.k8s.io",
    "list nodes",
    "create networkpolicies.networking.k8s.io",
    // For dry runs. Whoever may create StatefulSets can create these anyway.
    "create pods",
    "create persistentvolumeclaims",
    // Needed on OpenShift to take over objects from another owner.
    "delete secrets",
    "delete statefulsets.apps",
];

/// Permissions that the operator must not have.
const MAY_NOT: &[&str] = &[
    "update raftclusters.raft.holdfast.dev",
    "delete raftclusters.raft.holdfast.dev",
    "delete raftbackups.raft.holdfast.dev",
    "patch raftusers.raft.holdfast.dev",
    "create pods --subresource=exec",
    "get configmaps",
    "create deployments.apps",
    "delete nodes",
    "delete persistentvolumes",
    "create clusterrolebindings.rbac.authorization.k8s.io",
    "create customresourcedefinitions.apiextensions.k8s.io",
    "delete leases.coordination.k8s.io",
];

/// Helm and the chart.
struct Helm {
    program: PathBuf,
    chart: PathBuf,
    /// kubeconfig of the API server, if there is one.
    config: Option<PathBuf>,
}

impl Helm {
    fn find() -> Result<Helm> {
        let chart = programs::workspace().join("charts/holdfast-operator");
        Ok(Helm { program: programs::helm()?, chart, config: None })
    }

    fn run(&self, arguments: &[&str]) -> Result<String> {
        let mut command = Command::new(&self.program);
        if let Some(config) = &self.config {
            command.env("KUBECONFIG", config);
        }
        let output = command.args(arguments).output().context("cannot run helm")?;
        let said = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "helm {} said: {said}", arguments.join(" "));
        String::from_utf8(output.stdout).context("helm prints text")
    }

    /// Runs a Helm command for our release and chart.
    fn on_chart(&self, command: &str, more: &[&str]) -> Result<String> {
        let chart = self.chart.to_str().context("paths are text")?;
        let text =
            self.run(&[&[command, RELEASE, chart, "--namespace", NAMESPACE], more].concat())?;
        // Versions of Helm differ in whether a document ends with an empty line.
        Ok(text.replace("\n\n---\n", "\n---\n"))
    }
}

fn here() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("suite/kubernetes")
}

/// Compares with the recorded text, or records it.
fn assert_recorded(path: &Path, made: &str) {
    if env::var("UPDATE_GOLDENFILES").is_ok_and(|value| value != "0") {
        fs::write(path, made).expect("it can be written");
    }
    let recorded = fs::read_to_string(path).unwrap_or_default();
    let differs = recorded.lines().zip(made.lines()).position(|(was, is)| was != is);
    let line = differs.unwrap_or_else(|| recorded.lines().count().min(made.lines().count())) + 1;
    assert!(
        recorded == made,
        "{}, line {line}, is not what the chart makes: run UPDATE_GOLDENFILES=1 cargo xtask \
         test chart, and read the difference",
        path.display()
    );
}

fn text_of(path: &str) -> String {
    let path = programs::workspace().join(path);
    fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// Returns the last line of `install.yaml`: a checksum of all files from which it is rendered.
fn sources_line() -> String {
    let chart = programs::workspace().join("charts/holdfast-operator");
    let mut files = vec![chart.join("Chart.yaml"), chart.join("values.yaml")];
    let templates = fs::read_dir(chart.join("templates")).expect("the chart has templates");
    files.extend(templates.map(|file| file.expect("it is listed").path()));
    files.retain(|file| file.is_file());
    files.sort();
    let texts = files.iter().map(|file| fs::read(file).expect("it can be read"));
    let checksum = texts.fold(0, |sum, text| crc32c::crc32c_append(sum, &text));
    format!("# Sources: {checksum:08x}\n")
}

#[test]
fn install_file_is_made_from_the_present_chart_also_where_helm_is_missing() {
    let install = text_of("manifests/install.yaml");
    assert!(
        install.starts_with(INSTALL_HEAD) && install.ends_with(&sources_line()),
        "manifests/install.yaml is out of date: build helm with `cargo xtask tools helm`, and run \
         UPDATE_GOLDENFILES=1 cargo xtask test chart"
    );
}

#[test]
fn chart_has_the_version_of_the_workspace() {
    let version = env!("CARGO_PKG_VERSION");
    let chart = text_of("charts/holdfast-operator/Chart.yaml");
    for line in [format!("\nversion: {version}\n"), format!("\nappVersion: {version}\n")] {
        assert!(chart.contains(&line), "Chart.yaml lacks `{}`", line.trim());
    }
}

#[test]
fn every_alert_has_a_runbook_and_every_runbook_an_alert() {
    let alerts = text_of("charts/holdfast-operator/files/alerts.yaml");
    let names = alerts.lines().filter_map(|line| line.trim().strip_prefix("- alert: "));
    let names: BTreeSet<String> = names.map(|name| format!("{name}.md")).collect();
    let runbooks = programs::workspace().join("charts/holdfast-operator/runbooks");
    let files = fs::read_dir(runbooks).expect("there are runbooks");
    let files: BTreeSet<String> = files
        .map(|file| file.expect("it is listed").file_name().to_string_lossy().into_owned())
        .filter(|name| name != "README.md")
        .collect();
    assert_eq!(names, files, "alerts on the left, runbooks on the right");
    for name in &names {
        assert!(alerts.contains(&format!("runbook_url: RUNBOOKS/{name}")), "{name} is not linked");
    }
}

#[test]
fn alerts_and_dashboard_use_metrics_that_there_are() {
    // Other tests compare these pages with the metrics of the programs.
    let listed = text_of("docs/reference/metrics.md") + &text_of("docs/reference/operator.md");
    for file in ["alerts.yaml", "dashboard.json"] {
        let text = text_of(&format!("charts/holdfast-operator/files/{file}"));
        let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        let is_ours = |word: &&str| word.starts_with("etcd_") || word.starts_with("holdfast_");
        for word in words.filter(is_ours) {
            let name = word.strip_suffix("_bucket").unwrap_or(word);
            let exists = listed.contains(&format!("| `{name}` |"));
            assert!(exists, "{file} uses {name}: there is none");
        }
    }
}

#[cfg(feature = "all-levels")]
mod gate {
    use super::*;

    #[test]
    fn chart_is_what_helm_likes_and_makes_what_is_recorded() {
        let helm = require(Helm::find());
        let chart = helm.chart.to_str().expect("paths are text");
        helm.run(&["lint", "--strict", chart]).expect("the chart passes");
        for values in ["default", "namespaced", "everything"] {
            let file = here().join(format!("values/{values}.yaml"));
            let file = file.to_str().expect("paths are text");
            let made = helm.on_chart("template", &["--values", file]).expect("it is rendered");
            assert_recorded(&here().join(format!("rendered/{values}.yaml")), &made);
        }
        let rendered = helm.on_chart("template", &INSTALL_VALUES).expect("it is rendered");
        let install = programs::workspace().join("manifests/install.yaml");
        assert_recorded(&install, &format!("{INSTALL_HEAD}{rendered}{}", sources_line()));
    }

    #[test]
    fn chart_refuses_values_that_it_does_not_know() {
        let helm = require(Helm::find());
        let bad = [
            "replica=3",
            "image.repo=x",
            "scope=Everywhere",
            "replicas=many",
            "monitoring.rules.enable=true",
            "extraArgs[0]=x",
            "image.digest=latest",
            "registry=holdfast",
            "registry=https://r.example",
        ];
        for values in bad {
            let refused = helm.on_chart("template", &["--set", values]);
            let error = refused.expect_err(values).to_string();
            assert!(error.contains("don't meet the specifications"), "{values}: {error}");
        }
    }

    #[test]
    fn without_a_registry_nothing_is_pulled_or_linked() {
        let helm = require(Helm::find());
        // As `helm upgrade --reuse-values` passes them from version 0.1.0.
        let reused = "image.repository=ghcr.io/holdfast/holdfast-operator,registry=null,\
                      members=null,networkPolicy=null,monitoring.rules.runbooks=\
                      https://github.com/holdfast/holdfast/blob/main/\
                      charts/holdfast-operator/runbooks";
        for values in ["replicas=2", reused] {
            let values = ["--set", values, "--set", "monitoring.rules.enabled=true"];
            let made = helm.on_chart("template", &values).expect("it is rendered");
            assert_eq!(made.matches("imagePullPolicy: Never").count(), 2, "operator and test");
            assert!(!made.contains("ghcr.io") && !made.contains("runbook_url"));
            assert!(!made.contains("//holdfast.dev"));
        }
    }

    #[test]
    fn chart_can_be_a_dependency_on_openshift() {
        let helm = require(Helm::find());
        let parent = tempfile::tempdir().expect("there is a directory");
        let description = "{apiVersion: v2, name: parent, version: 1.0.0, dependencies: \
                           [{name: holdfast-operator, version: '*', alias: myStore, \
                           condition: myStore.enabled}]}";
        fs::write(parent.path().join("Chart.yaml"), description).expect("it can be written");
        let [chart, charts] =
            [&helm.chart, &parent.path().join("charts")].map(|path| path.display().to_string());
        helm.run(&["package", &chart, "--destination", &charts]).expect("it is packed");
        let parent = Helm { chart: parent.path().to_owned(), ..helm };
        let render = |is_enabled: bool| {
            let enabled = format!("--set=myStore.enabled={is_enabled},global.a=b");
            let words = [&enabled, "--api-versions=security.openshift.io/v1", "--skip-crds"];
            parent.on_chart("template", &words).expect("it is rendered")
        };
        let made = render(true);
        assert!(made.contains("kind: Deployment") && made.contains("kind: Pod\n"));
        assert!(!made.contains("65532"), "OpenShift refuses a fixed user");
        assert!(
            made.contains("-mystore\n") && !made.contains("-myStore"),
            "names have no capitals"
        );
        assert_eq!(render(false).trim(), "");
    }

    #[test]
    fn images_of_a_release_are_neither_dropped_nor_forced() {
        let helm = require(Helm::find());
        let (copy, digest) = (tempfile::tempdir().expect("there is a directory"), "1".repeat(64));
        let [from, to] = [helm.chart.join("."), copy.path().to_owned()];
        let copied = std::process::Command::new("cp").arg("-R").args([&from, &to]).status();
        assert!(copied.expect("cp runs").success());
        let description = text_of("charts/holdfast-operator/Chart.yaml");
        let description = format!("{description}  raft.holdfast.dev/digest: sha256:{digest}\n");
        fs::write(to.join("Chart.yaml"), description).expect("it can be written");
        let release = Helm { chart: to, ..helm };
        let reused =
            release.on_chart("template", &["--set=registry=null"]).expect_err("no registry");
        assert!(reused.to_string().contains("--reset-then-reuse-values"), "{reused}");
        let values =
            format!("--set=registry=r.example/a,image.digest=sha256:{digest},image.tag=9.9.9");
        let made = release.on_chart("template", &[&values]).expect("it is rendered");
        assert!(made.contains("image: r.example/a/holdfast-operator:9.9.9\n"));
    }

    #[test]
    fn release_comes_changes_goes_and_comes_again_while_clusters_stay() {
        let needed = Helm::find().and_then(|helm| Ok((helm, Programs::find()?)));
        let (mut helm, programs) = require(needed);
        let plane = ControlPlane::start(&programs).expect("an API server starts");
        helm.config = Some(plane.config());
        let kubectl = |arguments: &[&str], input: &str| {
            plane.must(&programs, arguments, input).expect("kubectl succeeds")
        };
        let (namespace, _) = INSTALL_HEAD.split_once("\n---\n").expect("the namespace comes first");
        let namespace = namespace.replace("enforce", "warn");
        kubectl(&["apply", "--filename=-"], &namespace);

        let notes = helm.on_chart("install", &[]).expect("it is installed");
        for told in ["kubectl apply -n default", "kubectl get raftclusters -n default --watch"] {
            assert!(notes.contains(told), "the notes lack `{told}`:\n{notes}");
        }
        let examples = programs::workspace().join("manifests/examples");
        let examples = format!("--filename={}", examples.display());
        kubectl(&["apply", &examples], "");
        let clusters = || kubectl(&["get", "raftclusters", "--output=name"], "").lines().count();
        let made = clusters();
        assert!(made >= 5, "{made} clusters are there");

        let more = ["--set", "replicas=3,monitoring.dashboard.enabled=true"];
        helm.on_chart("upgrade", &more).expect("it is upgraded");
        let shown = ["get", "deployments,configmaps", "--output=name", "--namespace", NAMESPACE];
        let names = kubectl(&shown, "");
        assert!(names.contains("holdfast-operator-dashboard"), "{names}");

        helm.run(&["uninstall", RELEASE, "--namespace", NAMESPACE]).expect("it is removed");
        assert_eq!(kubectl(&shown, ""), "", "what was installed is gone");
        let roles = kubectl(&["get", "clusterroles", "--output=name"], "");
        assert!(!roles.contains("holdfast"), "{roles}");
        assert_eq!(clusters(), made, "clusters outlive the release");

        helm.on_chart("install", &[]).expect("it is installed again");
        helm.run(&["uninstall", RELEASE, "--namespace", NAMESPACE]).expect("it is removed");
        let install = programs::workspace().join("manifests/install.yaml");
        let install = format!("--filename={}", install.display());
        let applied = plane.kubectl(&programs, &["apply", &install], "").expect("kubectl runs");
        let warned = String::from_utf8_lossy(&applied.stderr);
        assert!(applied.status.success(), "install.yaml is refused: {warned}");
        assert!(
            !warned.contains("PodSecurity"),
            "the operator's pods are not restricted: {warned}"
        );
        let said = kubectl(&["apply", &install], "");
        assert!(!said.contains("created"), "the second time nothing is new:\n{said}");

        kubectl(&["delete", "--wait=false", &install], "");
        assert_eq!(clusters(), made, "clusters outlive what install.yaml has installed");
    }

    #[test]
    fn operator_may_do_what_it_does_and_no_more() {
        let needed = Helm::find().and_then(|helm| Ok((helm, Programs::find()?)));
        let (mut helm, programs) = require(needed);
        let plane = ControlPlane::start(&programs).expect("an API server starts");
        helm.config = Some(plane.config());
        let account = format!("--as=system:serviceaccount:{NAMESPACE}:{RELEASE}");
        let may = |what: &str, namespace: &str| {
            let words = ["auth", "can-i", &account, "--namespace", namespace];
            let words: Vec<&str> = words.into_iter().chain(what.split(' ')).collect();
            let asked = plane.kubectl(&programs, &words, "").expect("kubectl runs");
            String::from_utf8_lossy(&asked.stdout).trim() == "yes"
        };

        // The API server's discovery and authorizer learn of new objects after they are written.
        let until = |is_allowed: bool, what: &str, namespace: &str| {
            let awaited = format!("`can-i {what}` to be {is_allowed} in {namespace}");
            let is_so = || (may(what, namespace) == is_allowed).then_some(());
            wait::until(awaited, Duration::from_secs(30), is_so).unwrap();
        };

        helm.on_chart("install", &["--create-namespace"]).expect("it is installed");
        MAY.iter().for_each(|what| until(true, what, "default"));
        for what in MAY_NOT {
            assert!(!may(what, "default"), "may {what}");
        }
        assert!(may("create leases.coordination.k8s.io", NAMESPACE), "may make no lease");
        assert!(!may("create leases.coordination.k8s.io", "default"), "may make leases anywhere");

        let only_here = ["--set", "scope=Namespace,rbac.nodes=false"];
        helm.on_chart("upgrade", &only_here).expect("it is upgraded");
        MAY.iter().for_each(|what| until(false, what, "default"));
        until(true, "delete pods", NAMESPACE);
    }
}
