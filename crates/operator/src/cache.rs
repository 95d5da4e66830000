//! Caches of Kubernetes objects. Each watched object is reduced to a row with the few fields that
//! the operator uses.
//!
//! ```text
//!  Kubernetes ─► an object ─► its row ─► table, by namespace and cluster
//!                (dropped)       └─► if the row changed: a notice with the name of the cluster
//! ```
//!
//! An object takes 10 KB or more, a row a few hundred bytes. Rows contain no secrets. They may be
//! stale, so steps that delete something read the objects again.

mod backup_keys;
#[cfg(test)]
pub(crate) mod fed;
mod given;
mod jobs;
mod marked;

mod pod;
mod problems;
mod pull_secrets;
mod row;
mod storage;
mod table;
mod topology;
mod usage;
mod users;

use std::fmt::Debug;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use anyhow::{Result, ensure};
use futures_util::StreamExt as _;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::batch::v1::{CronJob, Job};
use k8s_openapi::api::core::v1::{
    Node, PersistentVolume, PersistentVolumeClaim, Pod, Secret, Service, ServiceAccount,
};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use k8s_openapi::api::storage::v1::StorageClass;
use kube::core::{NamespaceResourceScope, PartialObjectMeta};
use kube::runtime::reflector::ObjectRef;
use kube::runtime::{WatchStreamExt as _, watcher};
use kube::{Api, Client, Resource, ResourceExt as _};
use planner::crd::RaftCluster;
use planner::observed::ObservedChild;
use serde::de::DeserializeOwned;
use tokio::sync::mpsc;
use tokio::time::sleep;
use tracing::warn;

use crate::cert_manager::Certificate;
use crate::certificates::SecretSummary;
use crate::names::ours;

pub(crate) use backup_keys::BackupKeys;
pub(crate) use given::UserSecrets;
pub(crate) use jobs::{JobProblems, JobRow, lingering, newest_pod};

pub(crate) use pod::{PodRow, own_status, resources_of};
pub(crate) use problems::{Missing, Problems};
pub(crate) use pull_secrets::{DOCKER_CONFIG, PullSecrets};
pub(crate) use row::{
    BudgetRow, ClaimRow, NodeRow, RehearsalRow, Row, SetRow, VolumeRow, error_line, one_line,
};
pub(crate) use storage::ClassRow;
use table::Writer;
pub(crate) use table::{Stopped, Table};
pub(crate) use topology::{HOSTNAME, nodes_of};
pub(crate) use usage::VolumeUsage;

/// Number of objects in one page of a list, which are in memory together.
pub(crate) const PAGE_LEN: u32 = 50;

/// First pause before listing a kind again that the operator may not read.
const DENIED_FIRST: Duration = Duration::from_secs(1);

/// Longest pause before listing such a kind again.
const DENIED_LONGEST: Duration = Duration::from_secs(30);

/// Receives the name of each cluster whose objects changed.
pub(crate) type Triggers = mpsc::UnboundedSender<ObjectRef<RaftCluster>>;

/// All caches.
pub(crate) struct Caches {
    /// StatefulSets of clusters.
    pub(crate) sets: Arc<Table<SetRow>>,
    /// Pods of clusters.
    pub(crate) pods: Arc<Table<PodRow>>,
    /// Volume claims of clusters.
    pub(crate) claims: Arc<Table<ClaimRow>>,
    /// Services of clusters.
    pub(crate) services: Arc<Table<ObservedChild>>,
    /// ServiceAccounts of clusters.
    pub(crate) accounts: Arc<Table<ObservedChild>>,
    /// PodDisruptionBudgets of clusters.
    pub(crate) budgets: Arc<Table<BudgetRow>>,
    /// Secrets of clusters that the operator or cert-manager created.
    pub(crate) secrets: Arc<Table<SecretSummary>>,
    /// NetworkPolicies of clusters. Roles of version 0.1.0 do not allow reading them.
    pub(crate) policies: Arc<Table<ObservedChild>>,
    /// `RaftUser`s. The kind may not be installed.
    pub(crate) users: Arc<Table<users::UserRow>>,
    /// Services of an adopted etcd.
    pub(crate) marked: Arc<Table<marked::MarkedRow>>,
    /// All nodes.
    pub(crate) nodes: Arc<Table<NodeRow>>,
    /// All volumes.
    pub(crate) volumes: Arc<Table<VolumeRow>>,
    /// All StorageClasses.
    pub(crate) classes: Arc<Table<ClassRow>>,
    /// Secrets that specifications name.
    pub(crate) given: UserSecrets,
    /// The keys of backups that they name.
    pub(crate) backup_keys: BackupKeys,
    /// The operator's credentials for its registry.
    pub(crate) pull_secrets: PullSecrets,

    /// Kubernetes' explanations for Jobs that do not start.
    pub(crate) job_problems: JobProblems,
    /// Certificates of cert-manager: see [`Caches::certificates`].
    certificates: OnceLock<Arc<Table<ObservedChild>>>,
    /// CronJobs for rehearsals: see [`Caches::rehearsals`].
    rehearsals: OnceLock<Arc<Table<RehearsalRow>>>,
    /// Jobs: see [`Caches::jobs`].
    jobs: OnceLock<Arc<Table<JobRow>>>,
    scope: Scope,
}

impl Caches {
    /// Starts to watch objects in one namespace or in all.
    #[must_use]
    pub(crate) fn start(client: &Client, namespace: Option<&str>, triggers: &Triggers) -> Caches {
        let (client, triggers) = (client.clone(), triggers.clone());
        let scope = Scope { client, namespace: namespace.map(str::to_owned), triggers };
        Caches {
            sets: scope.follow::<StatefulSet, _>(),
            pods: scope.follow::<Pod, _>(),
            claims: scope.follow::<PersistentVolumeClaim, _>(),
            services: scope.follow::<PartialObjectMeta<Service>, _>(),
            accounts: scope.follow::<PartialObjectMeta<ServiceAccount>, _>(),
            budgets: scope.follow::<PodDisruptionBudget, _>(),
            secrets: scope.follow::<Secret, _>(),
            policies: scope.follow::<PartialObjectMeta<NetworkPolicy>, _>(),
            users: users::watch(&scope),
            marked: marked::watch(&scope),
            nodes: follow_all::<PartialObjectMeta<Node>, _>(&scope.client),
            volumes: follow_all::<PersistentVolume, _>(&scope.client),
            classes: follow_all::<StorageClass, _>(&scope.client),
            given: UserSecrets::default(),
            backup_keys: BackupKeys::default(),
            pull_secrets: PullSecrets::default(),

            job_problems: JobProblems::default(),
            certificates: OnceLock::new(),
            rehearsals: OnceLock::new(),
            jobs: OnceLock::new(),
            scope,
        }
    }

    /// Queues a cluster for reconciliation, as a change of one of its objects does.
    pub(crate) fn trigger(&self, namespace: &str, cluster: &str) {
        self.scope.notifier()(&format!("{namespace}/{cluster}/"));
    }

    /// Returns the cache of cert-manager's Certificates. The watch starts with the first call:
    /// without cert-manager it would only report that the kind does not exist.
    #[must_use]
    pub(crate) fn certificates(&self) -> &Table<ObservedChild> {
        let follow = || self.scope.follow::<PartialObjectMeta<Certificate>, _>();
        self.certificates.get_or_init(follow)
    }

    /// Returns the cache of CronJobs for rehearsals. The watch starts with the first call: roles of
    /// version 0.1.0 may not allow it.
    #[must_use]
    pub(crate) fn rehearsals(&self) -> &Table<RehearsalRow> {
        self.rehearsals.get_or_init(|| self.scope.follow::<CronJob, _>())
    }

    /// Returns the cache of Jobs. The watch starts with the first call, as that of CronJobs does.
    #[must_use]
    pub(crate) fn jobs(&self) -> &Table<JobRow> {
        self.jobs.get_or_init(|| self.scope.follow::<Job, _>())
    }

    /// Waits until all objects of clusters have been listed once. Nodes, volumes and
    /// StorageClasses are not awaited, because the operator may lack the right to read them.
    ///
    /// # Errors
    ///
    /// If a watch has stopped.
    pub(crate) async fn ready(&self) -> Result<(), Stopped> {
        self.sets.ready().await?;
        self.pods.ready().await?;
        self.claims.ready().await?;
        self.services.ready().await?;
        self.marked.ready().await?;
        self.accounts.ready().await?;
        self.budgets.ready().await?;
        self.secrets.ready().await
    }

    /// Fails if the operator can no longer read all objects of clusters: without its pods and
    /// volumes, a cluster looks as if it had lost them.
    ///
    /// # Errors
    ///
    /// If a kind cannot be read. The error names it.
    pub(crate) fn ensure_complete(&self) -> Result<()> {
        let kinds = [
            ("statefulsets", self.sets.is_complete()),
            ("pods", self.pods.is_complete()),
            ("persistentvolumeclaims", self.claims.is_complete()),
            ("services", self.services.is_complete()),
            ("serviceaccounts", self.accounts.is_complete()),
            ("poddisruptionbudgets", self.budgets.is_complete()),
            ("secrets", self.secrets.is_complete()),
        ];
        for (kind, is_complete) in kinds {
            ensure!(
                is_complete,
                "cannot read {kind}: allow the operator's role to get, list and watch them"
            );
        }
        Ok(())
    }
}

/// Which objects are watched, and where changes are reported.
struct Scope {
    client: Client,
    namespace: Option<String>,
    triggers: Triggers,
}

impl Scope {
    fn follow<K, R>(&self) -> Arc<Table<R>>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope>
            + Clone
            + DeserializeOwned
            + Debug
            + Send
            + 'static,
        R: Row<K>,
    {
        let config = watcher::Config::default().labels(&ours("cluster"));
        follow(self.api::<K>(), config, table::key, self.notifier())
    }

    fn api<K: Resource<DynamicType = (), Scope = NamespaceResourceScope>>(&self) -> Api<K> {
        match &self.namespace {
            Some(namespace) => Api::namespaced(self.client.clone(), namespace),
            None => Api::all(self.client.clone()),
        }
    }

    /// Returns a function that has the cluster in a key reconciled.
    fn notifier(&self) -> impl Fn(&str) + Send + use<> {
        let triggers = self.triggers.clone();
        move |key| {
            if let Some((namespace, cluster)) = table::cluster_of(key) {
                // If the receiver is gone, the process is about to end.
                let _is_heard = triggers.send(ObjectRef::new(cluster).within(namespace));
            }
        }
    }
}

fn follow_all<K, R>(client: &Client) -> Arc<Table<R>>
where
    K: Resource<DynamicType = ()> + Clone + DeserializeOwned + Debug + Send + 'static,
    R: Row<K>,
{
    let name = |object: &K| Some(object.name_any().into_boxed_str());
    follow(Api::all(client.clone()), watcher::Config::default(), name, |_| ())
}

/// Watches objects, and reports the keys of those that changed.
fn follow<K, R>(
    api: Api<K>,
    config: watcher::Config,
    key: impl Fn(&K) -> Option<Box<str>> + Send + 'static,
    tell: impl Fn(&str) + Send + 'static,
) -> Arc<Table<R>>
where
    K: Resource<DynamicType = ()> + Clone + DeserializeOwned + Debug + Send + 'static,
    R: Row<K>,
{
    let (table, mut writer) = Writer::new();
    let config = config.page_size(PAGE_LEN);
    tokio::spawn(async move {
        let mut pause = DENIED_FIRST;
        loop {
            let mut changes = watcher(api.clone(), config.clone()).default_backoff().boxed();
            while let Some(change) = changes.next().await {
                match change {
                    Ok(event) => {
                        if is_readable(&event) {
                            pause = DENIED_FIRST;
                        }
                        writer.take(event, &key, &tell);
                    }
                    Err(error) => {
                        warn!(%error, kind = %K::kind(&()), "watch failed");
                        if is_denied(&error) {
                            writer.forget();
                            break;
                        }
                    }
                }
            }
            // A resumed watch would miss the changes in between, so everything is listed again.
            sleep(pause).await;
            pause = (2 * pause).min(DENIED_LONGEST);
        }
    });
    table
}

/// Returns whether an event shows that the operator may read the kind. The first event of a list
/// comes before the API server has answered.
fn is_readable<K>(event: &watcher::Event<K>) -> bool {
    !matches!(event, watcher::Event::Init)
}

/// Returns whether a watch failed because the operator may not read the kind, or because the kind
/// does not exist.
fn is_denied(error: &watcher::Error) -> bool {
    let code = match error {
        watcher::Error::InitialListFailed(error)
        | watcher::Error::WatchStartFailed(error)
        | watcher::Error::WatchFailed(error) => {
            let kube::Error::Api(status) = error else { return false };
            status.code
        }
        watcher::Error::WatchError(status) => status.code,
        watcher::Error::NoResourceVersion => return false,
    };
    matches!(code, 401 | 403 | 404)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn begun_list_does_not_show_that_a_kind_can_be_read() {
        assert!(!is_readable(&watcher::Event::<Node>::Init));
        assert!(is_readable(&watcher::Event::<Node>::InitDone));
        assert!(is_readable(&watcher::Event::Apply(Node::default())));
    }

    #[test]
    fn only_a_refusal_makes_rows_unknown() {
        let status = |code: u16| serde_json::from_value(json!({"code": code})).unwrap();
        let failed = |code| watcher::Error::WatchStartFailed(kube::Error::Api(status(code)));
        assert!([401, 403, 404].into_iter().all(|code| is_denied(&failed(code))));
        assert!(!is_denied(&failed(503)) && !is_denied(&watcher::Error::WatchError(status(410))));
    }
}
