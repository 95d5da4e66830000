//! `report`: one archive with what somebody needs to find a fault.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::OpenOptions;
use std::io::{IsTerminal as _, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use flate2::Compression;
use flate2::write::GzEncoder;
use futures_util::AsyncReadExt as _;
use jiff::Timestamp;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::batch::v1::{CronJob, Job};
use k8s_openapi::api::core::v1::{Event, PersistentVolumeClaim, Pod, Secret, Service};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use kube::api::{DynamicObject, LogParams};
use kube::{Resource, ResourceExt as _};
use planner::crd::{RaftBackup, ours};
use serde::Serialize;
use serde_json::Value;

use super::check;
use crate::api::{self, Kubernetes, explain};
use crate::cluster::Cluster;
use crate::findings::Operator;
use crate::flags::Report;
use crate::output::{self, note, print};
use crate::secrets;
use crate::summary::{self, Detail, Summary};
use crate::text::printable;

/// Number of lines at the end of each log that are kept.
const LOG_LINES_MAX: i64 = 10_000;

/// Time for reading one log. The node of a pod may be gone.
const LOG_LIMIT: Duration = Duration::from_secs(15);

/// The files of a report.
#[derive(Default)]
struct Files {
    contents: BTreeMap<String, Vec<u8>>,
    /// Files that could not be read, each with the cause.
    missing: Vec<String>,
    /// UIDs of the objects whose events are kept.
    uids: BTreeSet<String>,
}

pub(super) async fn run(kubernetes: &Kubernetes, flags: &Report) -> Result<()> {
    let cluster = kubernetes.cluster(&flags.name).await?;
    let is_piped = flags.file.as_deref() == Some(Path::new("-"));
    ensure!(
        !is_piped || !std::io::stdout().is_terminal(),
        "the archive is binary data: redirect the output, or give a file name"
    );
    let now = kubernetes.clock().await.now();
    let top = format!("{}-report-{}", flags.name, now.strftime("%Y%m%d-%H%M%S"));
    let mut files = Files::default();
    let tree = summary::tree(&Summary::of(&cluster), Detail::Wide, now);
    files.add("status.txt", Ok(printable(&tree).into()));
    let findings = check::installed(kubernetes, std::slice::from_ref(&cluster)).await;
    files.add("check.txt", findings.map(|findings| printable(&findings.text()).into()));
    files.objects(kubernetes, &cluster).await;
    files.operator(kubernetes).await;
    let archive = files.archive(&top, now)?;
    files.missing.iter().for_each(|missing| note(&format!("left out {missing}")));
    if is_piped {
        return output::write(&archive);
    }
    let path = flags.file.clone().unwrap_or_else(|| format!("{top}.tar.gz").into());
    let file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&path);
    let written = file.and_then(|mut file| file.write_all(&archive));
    written.with_context(|| format!("cannot write {}", path.display()))?;
    print(&path.display().to_string())?;
    note(
        "It contains no contents of Secrets. The logs can contain the names of keys, users and \
         other clusters.",
    );
    Ok(())
}

impl Files {
    fn add(&mut self, name: &str, content: Result<Vec<u8>>) {
        match content {
            Ok(content) => drop(self.contents.insert(name.to_owned(), content)),
            Err(error) => self.missing.push(format!("{name}: {error:#}")),
        }
    }

    fn add_yaml(&mut self, name: &str, value: Result<impl Serialize>) {
        let text = value.and_then(|value| Ok(serde_yaml::to_string(&value)?));
        self.add(&format!("{name}.yaml"), text.map(String::into_bytes));
    }

    /// Adds the objects of a kind that have some labels, and that `is_wanted` accepts.
    async fn add_kind<K: Resource<DynamicType = ()>>(
        &mut self,
        kubernetes: &Kubernetes,
        labels: &str,
        is_wanted: impl Fn(&Value) -> bool,
    ) {
        let objects = api::list(&kubernetes.untyped::<K>(), labels).await.map_err(explain);
        let objects = objects.map(|mut objects: Vec<DynamicObject>| {
            objects.retain(|object| is_wanted(&object.data));
            objects.iter_mut().for_each(|object| object.metadata.managed_fields = None);
            self.uids.extend(objects.iter().filter_map(DynamicObject::uid));
            objects
        });
        self.add_yaml(&K::plural(&()), objects);
    }

    async fn objects(&mut self, kubernetes: &Kubernetes, cluster: &Cluster) {
        let (name, own) = (cluster.name(), api::selector(cluster.name()));
        self.add_yaml("raftcluster", Ok(&cluster.object));
        self.uids.insert(cluster.metadata.uid.clone());
        self.add_kind::<RaftBackup>(kubernetes, "", |it| it["spec"]["cluster"] == name).await;
        self.add_kind::<StatefulSet>(kubernetes, &own, |_| true).await;
        self.add_kind::<Service>(kubernetes, &own, |_| true).await;
        self.add_kind::<PersistentVolumeClaim>(kubernetes, &own, |_| true).await;
        self.add_kind::<PodDisruptionBudget>(kubernetes, &own, |_| true).await;
        self.add_kind::<NetworkPolicy>(kubernetes, &own, |_| true).await;
        self.add_kind::<CronJob>(kubernetes, &own, |_| true).await;
        self.add_kind::<Job>(kubernetes, &own, |_| true).await;
        self.add_yaml("secrets", outlines(kubernetes, cluster).await);
        for label in ["cluster", "rehearsal", "revert"] {
            match api::list(&kubernetes.api(), &format!("{}={name}", ours(label))).await {
                Ok(pods) => self.add_pods(kubernetes, "pods", pods).await,
                Err(error) => self.add(&format!("pods of the {label}"), Err(explain(error))),
            }
        }
        // Events of a member's earlier pods have its name, and another UID.
        let uids = self.uids.clone();
        let is_wanted = |event: &Value| {
            let field = |name: &str| event["involvedObject"][name].as_str().unwrap_or_default();
            uids.contains(field("uid"))
                || cluster.status.members.iter().any(|member| member.name == field("name"))
        };
        self.add_kind::<Event>(kubernetes, "", is_wanted).await;
    }

    async fn operator(&mut self, kubernetes: &Kubernetes) {
        let operators = match check::operators(kubernetes).await {
            Ok(operators) => operators,
            Err(cause) => return self.add("operator", Err(anyhow::Error::msg(cause))),
        };
        let managing = operators.into_iter().filter(|it| it.manages(&kubernetes.namespace));
        for Operator { mut deployment, pods, .. } in managing {
            let namespace = deployment.namespace().unwrap_or_default();
            let directory = format!("operator/{namespace}");
            deployment.metadata.managed_fields = None;
            self.add_yaml(&format!("{directory}/{}", deployment.name_any()), Ok(deployment));
            self.add_pods(&kubernetes.in_namespace(&namespace), &directory, pods).await;
        }
    }

    /// Adds pods with their logs, also those from before the last restart of a container.
    async fn add_pods(&mut self, kubernetes: &Kubernetes, directory: &str, pods: Vec<Pod>) {
        for mut pod in pods {
            let name = pod.name_any();
            let containers =
                pod.status.iter().flat_map(|it| it.container_statuses.iter().flatten());
            for container in containers {
                let runs = [(false, "log"), (true, "previous.log")];
                for (previous, ending) in
                    runs.into_iter().take(1 + usize::from(container.restart_count > 0))
                {
                    let parameters = LogParams {
                        container: Some(container.name.clone()),
                        previous,
                        tail_lines: Some(LOG_LINES_MAX),
                        ..LogParams::default()
                    };
                    let file = format!("{directory}/{name}.{}.{ending}", container.name);
                    self.add(&file, log(kubernetes, &name, &parameters).await);
                }
            }
            self.uids.extend(pod.uid());
            pod.metadata.managed_fields = None;
            self.add_yaml(&format!("{directory}/{name}"), Ok(pod));
        }
    }

    fn archive(&self, top: &str, now: Timestamp) -> Result<Vec<u8>> {
        let mut archive = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::default()));
        let missing = ("missing.txt".to_owned(), (self.missing.join("\n") + "\n").into_bytes());
        let missing = (!self.missing.is_empty()).then_some((&missing.0, &missing.1));
        for (name, content) in self.contents.iter().chain(missing) {
            let mut header = tar::Header::new_gnu();
            header.set_size(content.len() as u64);
            header.set_mode(0o600);
            header.set_mtime(now.as_second().unsigned_abs());
            archive.append_data(&mut header, format!("{top}/{name}"), &content[..])?;
        }
        Ok(archive.into_inner()?.finish()?)
    }
}

async fn log(kubernetes: &Kubernetes, pod: &str, parameters: &LogParams) -> Result<Vec<u8>> {
    let read = async {
        let api = kubernetes.api::<Pod>();
        let mut stream = std::pin::pin!(api.log_stream(pod, parameters).await.map_err(explain)?);
        let mut log = Vec::new();
        stream.read_to_end(&mut log).await?;
        Ok(log)
    };
    tokio::time::timeout(LOG_LIMIT, read).await.context("the node does not answer")?
}

/// Describes the cluster's Secrets, without their values.
async fn outlines(kubernetes: &Kubernetes, cluster: &Cluster) -> Result<Vec<Value>> {
    let api = kubernetes.api::<Secret>();
    let mut all = api::list(&api, &api::selector(cluster.name())).await.map_err(explain)?;
    for name in secrets::provided(cluster) {
        all.extend(api.get_opt(&name).await.map_err(explain)?);
    }
    Ok(all.iter().map(secrets::outline).collect())
}
