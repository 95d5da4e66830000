//! Installs the chart with Helm, and finds out why the operator does not start.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use serde_json::{Value, json};

use crate::command::step;
use crate::run::{Kubectl, must, wait_for};
use crate::tools;

/// Name of the Helm release.
pub const RELEASE: &str = "holdfast-operator";
/// Its default namespace.
pub const NAMESPACE: &str = "holdfast-system";

/// Time limit for the operator to start.
const LIMIT: Duration = Duration::from_secs(300);
/// Selects the objects of the release, except for those of its test.
const SELECTOR: &str =
    "--selector=app.kubernetes.io/instance=holdfast-operator,app.kubernetes.io/managed-by=Helm";

/// A Kubernetes that answers, and the operator's namespace in it.
#[derive(Debug)]
pub struct Kubernetes {
    /// kubectl for this Kubernetes.
    pub kubectl: Kubectl,
    /// Helm with its options.
    helm: Vec<String>,
    config: Option<PathBuf>,
    namespace: String,
}

impl Kubernetes {
    /// Connects as kubectl would. The user's own kubectl and Helm are preferred.
    pub fn open(
        config: Option<PathBuf>,
        context: Option<String>,
        namespace: &str,
    ) -> Result<Kubernetes> {
        let options = |context_flag: &str| -> Vec<String> {
            let config = config.iter().map(|path| format!("--kubeconfig={}", path.display()));
            config.chain(context.iter().map(|name| format!("--{context_flag}={name}"))).collect()
        };
        let kubectl = Kubectl::new(&tools::users_or_ours("kubectl")?, options("context"));
        // Without a configuration, kubectl would talk to whatever listens at localhost:8080.
        let selected = kubectl.must(&["config", "view", "--minify"]);
        let ask = ["--request-timeout=15s", "get", "--raw=/version"];
        selected.and_then(|_| kubectl.must(&ask)).context(
            "no Kubernetes answers: choose one of `kubectl config get-contexts` with --context, \
             or let `cargo xtask demo` start one",
        )?;
        let mut helm = vec![tools::users_or_ours("helm")?.display().to_string()];
        helm.extend(options("kube-context"));
        helm.push(format!("--namespace={namespace}"));
        Ok(Kubernetes { kubectl, helm, config, namespace: namespace.to_owned() })
    }

    /// Returns the configuration file that was named.
    pub(super) fn config(&self) -> Option<PathBuf> {
        self.config.clone().or_else(|| std::env::var_os("KUBECONFIG").map(PathBuf::from))
    }

    /// Runs kubectl in the operator's namespace.
    pub fn ask(&self, words: &[&str]) -> Result<String> {
        self.kubectl.must(&[&["--namespace", &self.namespace], words].concat())
    }

    /// Runs Helm in the operator's namespace.
    pub fn helm(&self, words: &[&str]) -> Result<String> {
        must(&[&self.helm.iter().map(String::as_str).collect::<Vec<_>>(), words].concat())
    }

    fn items(&self, words: &[&str]) -> Result<Vec<Value>> {
        let list: Value = self.ask(&[&["get", "--output=json"], words].concat())?.parse()?;
        Ok(list["items"].as_array().cloned().unwrap_or_default())
    }

    /// Fails if another release owns the definition of RaftCluster, as Helm would after the build.
    pub(super) fn ensure_no_other_release(&self, arguments: &[String]) -> Result<()> {
        let is_settled = |word: &String| {
            word.contains("crds.enabled=false") || word.starts_with("--take-ownership")
        };
        let definitions = ["crds", "--field-selector=metadata.name=raftclusters.raft.holdfast.dev"];
        let found = self.items(&definitions).unwrap_or_default();
        let other = found.first().and_then(|found| other_owner(found, &self.namespace));
        // An existing release here has `crds.enabled=false`, and keeps it on upgrade.
        let is_new =
            || !arguments.iter().any(is_settled) && self.helm(&["status", RELEASE]).is_err();
        let Some((name, place)) = other.filter(|_| is_new()) else { return Ok(()) };
        let status = self.helm(&["status", name, &format!("--namespace={place}")]);
        let remedy = match status {
            Err(error) if format!("{error:#}").contains("not found") => {
                "it is uninstalled, so take the definition over with `-- --take-ownership`"
            }
            Ok(_) | Err(_) => {
                "install there; or, if that operator has scope=Namespace, add another one with `-- \
                 --set crds.enabled=false,scope=Namespace`"
            }
        };
        bail!(
            "the definition of RaftCluster belongs to the release {name} in the namespace {place}: \
             {remedy}"
        )
    }

    /// Returns the only namespace that the installed operator manages, if it has only one. Warns
    /// of RaftClusters elsewhere that it has managed.
    pub(super) fn only_namespace(&self) -> Result<Option<&str>> {
        let values: Value = self.helm(&["get", "values", RELEASE, "--output=json"])?.parse()?;
        if values["scope"] != "Namespace" {
            return Ok(None);
        }
        let clusters = self.items(&["raftclusters", "--all-namespaces"]).unwrap_or_default();
        for cluster in abandoned(&clusters, &self.namespace) {
            eprintln!("warning: no operator manages the RaftCluster {cluster} any more");
        }
        Ok(Some(&self.namespace))
    }

    /// Creates or changes a pull secret. The credentials appear in no command line.
    pub(super) fn store_pull_secret(&self, name: &str, credentials: &str) -> Result<()> {
        if self.ask(&["get", "namespace", &self.namespace]).is_err() {
            self.ask(&["create", "namespace", &self.namespace])?;
        }
        let secret = json!({"apiVersion": "v1", "kind": "Secret",
            "metadata": {"name": name, "namespace": self.namespace},
            "type": "kubernetes.io/dockerconfigjson",
            "stringData": {".dockerconfigjson": credentials}});
        self.kubectl.apply(&secret.to_string())?;
        eprintln!(
            "stored your credentials in Secret {}/{name}; every namespace with a RaftCluster gets \
             a copy",
            self.namespace
        );
        Ok(())
    }

    /// Installs or upgrades the chart, and waits until the operator runs. Values that the user has
    /// set before stay.
    pub fn install(&self, chart: &Path, more: &[String]) -> Result<()> {
        let chart = chart.display().to_string();
        let mut words = vec!["upgrade", "--install", RELEASE, &chart, "--create-namespace"];
        words.push("--reset-then-reuse-values");
        words.extend(more.iter().map(String::as_str));
        step("installing the chart", || self.helm(&words).map_err(with_remedy))?;
        let mut last = String::new();
        let waited = step("waiting for the operator", || {
            wait_for("its pods", LIMIT, || {
                let (deployments, pods) =
                    (self.items(&["deployments", SELECTOR])?, self.items(&["pods", SELECTOR])?);
                let deployment = deployments.first().context("the release has no Deployment")?;
                match progress(deployment, &pods) {
                    Progress::Done => return Ok(Some(())),
                    Progress::Waiting(why) if why.is_empty() || why == last => {}
                    Progress::Waiting(why) => {
                        eprintln!("the operator does not run yet{why}");
                        last = why;
                    }
                    Progress::Failed(why) => bail!("{why}"),
                }
                Ok(None)
            })
        });
        waited
            .with_context(|| format!("the chart is installed, but the operator does not run{last}"))
    }

    /// Runs the chart's test, if volumes can be had for it.
    pub(super) fn test(&self) -> Result<()> {
        let marks = |class: &Value| {
            class["metadata"]["annotations"]["storageclass.kubernetes.io/is-default-class"]
                == "true"
        };
        if self.items(&["storageclasses"]).is_ok_and(|classes| !classes.iter().any(marks)) {
            eprintln!(
                "no cluster was tried, because this Kubernetes has no default StorageClass: each \
                 RaftCluster needs spec.storage.storageClassName"
            );
            return Ok(());
        }
        let tried = step("trying a cluster", || self.helm(&["test", RELEASE, "--timeout=7m"]));
        tried.map(drop).with_context(|| {
            let log = self.ask(&["logs", &format!("{RELEASE}-trial"), "--tail=3"]);
            let log = log.unwrap_or_default();
            format!("the operator runs, but a test cluster does not (--no-test skips it)\n{log}")
        })
    }
}

/// Returns name and namespace of the release that owns an object, unless it is ours in `namespace`.
fn other_owner<'a>(object: &'a Value, namespace: &str) -> Option<(&'a str, &'a str)> {
    let annotation = |key: &str| object["metadata"]["annotations"][key].as_str();
    let name = annotation("meta.helm.sh/release-name")?;
    let place = annotation("meta.helm.sh/release-namespace")?;
    ((name, place) != (RELEASE, namespace)).then_some((name, place))
}

/// Names the RaftClusters outside a namespace that the operator in it has managed.
fn abandoned(clusters: &[Value], namespace: &str) -> Vec<String> {
    let own = format!("{namespace}/{RELEASE}");
    let name = |cluster: &Value| {
        let place = cluster["metadata"]["namespace"].as_str().filter(|it| *it != namespace)?;
        // Operators of version 0.1.0 do not write their name.
        let is_own = cluster["status"]["operator"].as_str().is_none_or(|operator| operator == own);
        is_own.then_some(format!("{place}/{}", cluster["metadata"]["name"].as_str()?))
    };
    clusters.iter().filter_map(name).collect()
}

/// Adds the remedy to Helm's refusal of objects that it has not created, or that others changed.
fn with_remedy(error: anyhow::Error) -> anyhow::Error {
    let text = format!("{error:#}");
    if text.contains("invalid ownership metadata") {
        error.context(
            "the operator was installed without this release: take it over with `-- \
             --take-ownership`, and with Helm 4 also `--force-conflicts`",
        )
    } else if text.contains("conflict with") || text.contains("conflicts with") {
        error.context("others have changed the release: overwrite that with `-- --force-conflicts`")
    } else {
        error
    }
}

/// How far the operator's Deployment is.
#[derive(Debug, PartialEq, Eq)]
enum Progress {
    Done,
    /// Holds what is known of the cause, as the end of a sentence.
    Waiting(String),
    Failed(String),
}

fn progress(deployment: &Value, pods: &[Value]) -> Progress {
    let (spec, status) = (&deployment["spec"], &deployment["status"]);
    let counts = ["replicas", "updatedReplicas", "availableReplicas"];
    let has_all = |count: &&str| status[*count].as_u64().unwrap_or(0) == spec["replicas"];
    if status["observedGeneration"] == deployment["metadata"]["generation"]
        && counts.iter().all(has_all)
    {
        return Progress::Done;
    }
    // Pods of an earlier attempt may fail for reasons that were mended since.
    let wanted = &spec["template"]["spec"];
    let is_current = |pod: &&Value| {
        let secrets = wanted["imagePullSecrets"].as_array().into_iter().flatten();
        let has = |secret| {
            pod["spec"]["imagePullSecrets"].as_array().is_some_and(|it| it.contains(secret))
        };
        pod["spec"]["containers"][0]["image"] == wanted["containers"][0]["image"]
            && secrets.into_iter().all(has)
    };
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let mut causes = Vec::new();
    for pod in pods.iter().filter(is_current) {
        let waiting = &pod["status"]["containerStatuses"][0]["state"]["waiting"];
        let (reason, message) = (text(&waiting["reason"]), text(&waiting["message"]));
        if reason == "ErrImagePull" && is_refusal(&message) {
            return Progress::Failed(format!(
                "the registry refuses the nodes ({message}); run this again with --pull-secret \
                 NAME or --share-credentials"
            ));
        }
        let remedy = match reason.as_str() {
            "ErrImageNeverPull" => "; the node did not get the image: try --registry",
            _ => "",
        };
        causes.extend((!message.is_empty()).then(|| format!("{reason}: {message}{remedy}")));
    }
    let conditions = pods.iter().map(|pod| &pod["status"]).chain([status]);
    let conditions = conditions.flat_map(|it| it["conditions"].as_array().into_iter().flatten());
    let refused = |it: &&Value| it["reason"] == "Unschedulable" || it["reason"] == "FailedCreate";
    causes.extend(conditions.filter(refused).map(|condition| text(&condition["message"])));
    Progress::Waiting(causes.first().map(|cause| format!(" ({cause})")).unwrap_or_default())
}

fn is_refusal(message: &str) -> bool {
    let words = ["unauthorized", "authorization failed", "denied", "403 forbidden"];
    words.iter().any(|word| message.to_lowercase().contains(word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn release_in_another_namespace_is_another_owner() {
        let object = json!({"metadata": {"annotations": {
            "meta.helm.sh/release-name": RELEASE, "meta.helm.sh/release-namespace": "a"}}});
        assert_eq!(other_owner(&object, "a"), None);
        assert_eq!(other_owner(&object, "b"), Some((RELEASE, "a")));
        assert_eq!(other_owner(&json!({}), "b"), None);
    }

    #[test]
    fn clusters_of_other_operators_are_not_abandoned() {
        let cluster = |namespace: &str, operator: &str| {
            json!({"metadata": {"namespace": namespace, "name": "x"},
                "status": {"operator": format!("{operator}/{RELEASE}")}})
        };
        let clusters = [cluster("a", "a"), cluster("b", "a"), cluster("c", "c")];
        assert_eq!(abandoned(&clusters, "a"), ["b/x"]);
    }

    #[test]
    fn refusals_of_helm_get_a_remedy() {
        let said = |text: &'static str| with_remedy(anyhow::anyhow!(text)).to_string();
        assert!(said("exists: invalid ownership metadata").contains("--take-ownership"));
        assert!(said("1 conflict: conflict with \"kubectl\"").contains("--force-conflicts"));
        assert_eq!(said("no such value"), "no such value");
    }

    #[test]
    fn refused_pull_fails_at_once_unless_it_is_of_an_earlier_attempt() {
        let spec =
            |secrets: Value| json!({"containers": [{"image": "a"}], "imagePullSecrets": secrets});
        let deployment =
            |secrets| json!({"spec": {"replicas": 1, "template": {"spec": spec(secrets)}}});
        let waiting = json!({"reason": "ErrImagePull", "message": "401 Unauthorized"});
        let pods = [json!({"spec": spec(Value::Null),
            "status": {"containerStatuses": [{"state": {"waiting": waiting}}]}})];
        let Progress::Failed(text) = progress(&deployment(Value::Null), &pods) else {
            panic!("waiting would not help");
        };
        assert!(text.contains("--pull-secret"), "{text}");
        let mended = deployment(json!([{"name": "login"}]));
        assert_eq!(progress(&mended, &pods), Progress::Waiting(String::new()));
    }
}
