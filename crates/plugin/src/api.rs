//! Calls of the Kubernetes API.

mod config;

use std::fmt::Debug;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use k8s_openapi::NamespaceResourceScope;
use kube::api::{ApiResource, DynamicObject, ListParams, Patch, PatchParams, PostParams};
use kube::{Api, Client, Resource};
use planner::crd::{GROUP, RaftCluster, ours};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::change::dropped_field;
use crate::cluster::Cluster;
use crate::flags::Connection;
use crate::moment::Clock;
use crate::output::note;
use crate::text::paragraph;

pub(crate) use config::{destination, kubeconfig};

/// Name of the plugin as a field manager. Flux removes fields whose manager begins with `kubectl`.
pub(crate) const MANAGER: &str = "raft-plugin";

/// Pause between two looks at an object that is awaited.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// How often a change is decided again because the object changed meanwhile, and the pause before
/// each attempt. A busy operator writes the status many times a second.
const CONFLICTS_MAX: u32 = 100;
const CONFLICT_PAUSE: Duration = Duration::from_millis(100);

/// Number of objects in one answer to a list request.
const PAGE_OBJECTS: u32 = 500;

/// The RaftCluster does not exist.
#[derive(Debug, thiserror::Error)]
#[error("there is no RaftCluster {name} in namespace {namespace}")]
pub(crate) struct NotFound {
    name: String,
    namespace: String,
}

/// The API server has no definition of one of our kinds.
#[derive(Debug, thiserror::Error)]
#[error("Kubernetes does not know the kind {0}: install the operator, or upgrade it")]
pub(crate) struct UnknownKind(String);

/// The API server does not answer, or cannot at the moment.
#[derive(Debug, thiserror::Error)]
#[error("cannot reach Kubernetes: {0}")]
pub(crate) struct Unreachable(String);

/// A connection to Kubernetes.
#[derive(Clone)]
pub(crate) struct Kubernetes {
    pub(crate) client: Client,
    /// A client without `--request-timeout`, for watches and forwarded ports.
    pub(crate) streams: Client,
    pub(crate) namespace: String,
    /// Flags that make a suggested command reach the same Kubernetes, each after a space.
    flags: String,
}

/// The state of something that is awaited.
pub(crate) enum Progress<T> {
    Done(T),
    /// Says what is awaited.
    Waiting(String),
}

/// Turns an error of the client into one for people.
pub(crate) fn explain(error: kube::Error) -> anyhow::Error {
    if let kube::Error::Api(status) = &error {
        return match status.code {
            401 => anyhow!("Kubernetes does not accept your credentials: log in again"),
            502..=504 => Unreachable(status.message.trim().to_owned()).into(),
            _ => anyhow!("{}", status.message.trim()),
        };
    }
    let is_network = matches!(error, kube::Error::Service(_) | kube::Error::HyperError(_));
    let error = anyhow::Error::from(error);
    if is_network { Unreachable(error.root_cause().to_string()).into() } else { error }
}

/// Returns whether the API server answered with this HTTP status.
pub(crate) fn has_code(error: &kube::Error, code: u16) -> bool {
    matches!(error, kube::Error::Api(status) if status.code == code)
}

/// Returns the label selector for the objects of a cluster.
pub(crate) fn selector(cluster: &str) -> String {
    format!("{}={cluster}", ours("cluster"))
}

/// Returns the name of an object of ours as `-o name` prints it.
pub(crate) fn object_name(kind: &str, name: &str) -> String {
    format!("{kind}.{GROUP}/{name}")
}

/// Fails for a name that no object can have, so that it never becomes another path of a URL.
pub(crate) fn valid_name(name: &str) -> Result<&str> {
    let is_valid = name.starts_with(|c: char| c.is_ascii_alphanumeric())
        && name.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || "-.".contains(c));
    ensure!(is_valid, "{name:?} is not a name: use lower-case letters, digits and hyphens");
    Ok(name)
}

/// Lists objects, a page at a time.
pub(crate) async fn list<K>(api: &Api<K>, labels: &str) -> kube::Result<Vec<K>>
where
    K: Clone + Debug + DeserializeOwned,
{
    let mut parameters = ListParams::default().labels(labels).limit(PAGE_OBJECTS);
    let mut objects = Vec::new();
    loop {
        let page = api.list(&parameters).await?;
        objects.extend(page.items);
        match page.metadata.continue_.filter(|token| !token.is_empty()) {
            Some(token) => parameters = parameters.continue_token(&token),
            None => return Ok(objects),
        }
    }
}

/// Calls `look` until it is done, and prints what is awaited whenever that changes.
pub(crate) async fn wait<T>(
    limit: Duration,
    mut look: impl AsyncFnMut() -> Result<Progress<T>>,
) -> Result<T> {
    let (began, mut shown) = (Instant::now(), String::new());
    loop {
        let text = match look().await {
            Ok(Progress::Done(result)) => return Ok(result),
            Ok(Progress::Waiting(text)) => text,
            Err(error) if error.is::<Unreachable>() => error.to_string(),
            Err(error) => return Err(error),
        };
        if began.elapsed() >= limit {
            let limit = humantime::format_duration(limit);
            bail!("stopped waiting after {limit} (--timeout): {text}");
        }
        if text != shown {
            note(&paragraph("… ", &text));
            shown = text;
        }
        sleep(POLL_INTERVAL).await;
    }
}

impl Kubernetes {
    pub(crate) async fn connect(flags: &Connection) -> Result<Kubernetes> {
        let mut config = config::load(flags).await?;
        let namespace = flags.namespace.clone().filter(|namespace| !namespace.is_empty());
        let namespace = namespace.unwrap_or_else(|| config.default_namespace.clone());
        valid_name(&namespace)?;
        // A refused eviction must not be repeated after the facts that allowed it have changed.
        config.default_retry = false;
        let limit = flags.request_timeout.filter(|limit| !limit.is_zero());
        config.connect_timeout = limit.or(config.connect_timeout);
        let client = |config| Client::try_from(config).context("cannot use the kubeconfig");
        let streams = client(config.clone())?;
        config.read_timeout = limit;
        let client = if limit.is_some() { client(config)? } else { streams.clone() };
        Ok(Kubernetes { client, streams, namespace, flags: config::for_suggestions(flags) })
    }

    /// Returns the clock of the API server, or this machine's if it does not tell its time.
    pub(crate) async fn clock(&self) -> Clock {
        let request = http::Request::get("/version").body(Vec::new().into());
        let answer = self.client.send(request.expect("the path is valid")).await.ok();
        let date =
            answer.as_ref().and_then(|it| it.headers().get(http::header::DATE)?.to_str().ok());
        Clock::of(date, jiff::Timestamp::now())
    }

    /// Returns the API for a built-in kind in the namespace.
    pub(crate) fn api<K>(&self) -> Api<K>
    where
        K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>,
    {
        Api::namespaced(self.client.clone(), &self.namespace)
    }

    /// Returns the API for objects of a kind as plain JSON, in the namespace.
    pub(crate) fn untyped<K: Resource<DynamicType = ()>>(&self) -> Api<DynamicObject> {
        let resource = ApiResource::erase::<K>(&());
        Api::namespaced_with(self.client.clone(), &self.namespace, &resource)
    }

    /// Returns the same connection for another namespace.
    pub(crate) fn in_namespace(&self, namespace: &str) -> Kubernetes {
        Kubernetes { namespace: namespace.to_owned(), ..self.clone() }
    }

    pub(crate) fn read(&self, object: &DynamicObject) -> Result<Cluster> {
        Cluster::read(serde_json::to_value(object)?, &self.flags)
    }

    pub(crate) async fn cluster(&self, name: &str) -> Result<Cluster> {
        match self.untyped::<RaftCluster>().get(valid_name(name)?).await {
            Ok(object) => self.read(&object),
            Err(kube::Error::Api(status)) if status.code == 404 => {
                let is_known = status.details.is_some_and(|details| details.name == name);
                ensure!(is_known, UnknownKind("RaftCluster".to_owned()));
                Err(NotFound { name: name.to_owned(), namespace: self.namespace.clone() }.into())
            }
            Err(error) => Err(explain(error)),
        }
    }

    /// Lists the clusters that `api` covers.
    pub(crate) async fn clusters(
        &self,
        api: &Api<DynamicObject>,
        labels: &str,
    ) -> Result<Vec<Cluster>> {
        let objects = list(api, labels).await.map_err(|error| of_kind(error, "RaftCluster"))?;
        objects.iter().map(|object| self.read(object)).collect()
    }

    /// Reads a cluster again, and fails if it was replaced by another one of the same name.
    pub(crate) async fn again(&self, cluster: &Cluster) -> Result<Cluster> {
        let (name, found) = (cluster.name(), self.cluster(cluster.name()).await?);
        ensure!(found.metadata.uid == cluster.metadata.uid, "{name} was deleted and created again");
        Ok(found)
    }

    /// Changes the specification as `decide` says, provided that the object is still the one that
    /// it saw. Returns the changed cluster, or `None` if it decided on no change.
    pub(crate) async fn change(
        &self,
        cluster: &Cluster,
        decide: impl Fn(&Cluster) -> Result<Option<Value>>,
    ) -> Result<Option<Cluster>> {
        let api = self.untyped::<RaftCluster>();
        let real = PatchParams { field_manager: Some(MANAGER.to_owned()), ..Default::default() };
        for attempt in 0..CONFLICTS_MAX {
            let seen = self.again(cluster).await?;
            let Some(spec) = decide(&seen)? else { return Ok(None) };
            if attempt == 0 {
                self.try_change(&seen, &spec).await?;
            }
            let version = &seen.metadata.resource_version;
            let patch = json!({"metadata": {"resourceVersion": version}, "spec": spec});
            match api.patch(seen.name(), &real, &Patch::Merge(&patch)).await {
                Err(error) if has_code(&error, 409) => sleep(CONFLICT_PAUSE).await,
                result => return self.read(&result.map_err(explain)?).map(Some),
            }
        }
        bail!("{} keeps changing: try again", cluster.name())
    }

    /// Fails if Kubernetes would refuse a change of the specification, or drop one of its fields.
    pub(crate) async fn try_change(&self, cluster: &Cluster, spec: &Value) -> Result<()> {
        let (api, patch) = (self.untyped::<RaftCluster>(), json!({"spec": spec}));
        let trial = PatchParams::default().dry_run();
        let stored = api.patch(cluster.name(), &trial, &Patch::Merge(&patch)).await;
        ensure_understood(&patch, &stored.map_err(explain)?)
    }

    /// Fails if Kubernetes would refuse an object, or drop one of its fields.
    pub(crate) async fn try_create<K>(&self, manifest: &Value) -> Result<()>
    where
        K: Resource<DynamicType = ()>,
    {
        let trial = PostParams { dry_run: true, field_manager: Some(MANAGER.to_owned()) };
        let stored = self.post::<K>(&trial, manifest).await?;
        ensure_understood(&json!({"spec": manifest["spec"]}), &stored)
    }

    pub(crate) async fn create<K>(&self, manifest: &Value) -> Result<DynamicObject>
    where
        K: Resource<DynamicType = ()>,
    {
        let real = PostParams { dry_run: false, field_manager: Some(MANAGER.to_owned()) };
        self.post::<K>(&real, manifest).await
    }

    async fn post<K>(&self, parameters: &PostParams, manifest: &Value) -> Result<DynamicObject>
    where
        K: Resource<DynamicType = ()>,
    {
        let object = serde_json::from_value(manifest.clone())?;
        let created = self.untyped::<K>().create(parameters, &object).await;
        created.map_err(|error| of_kind(error, &K::kind(&())))
    }
}

/// Explains the error of a request for a whole kind, where "not found" can only mean the kind.
pub(crate) fn of_kind(error: kube::Error, kind: &str) -> anyhow::Error {
    if has_code(&error, 404) { UnknownKind(kind.to_owned()).into() } else { explain(error) }
}

fn ensure_understood(wanted: &Value, stored: &DynamicObject) -> Result<()> {
    match dropped_field(wanted, &stored.data) {
        Some(field) => bail!("the installed operator is too old for {field}: upgrade it"),
        None => Ok(()),
    }
}
