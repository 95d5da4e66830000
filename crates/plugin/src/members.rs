//! Connections to the members of a cluster, through ports that Kubernetes forwards.

mod forward;
mod survey;

use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use ctl::{Channel, Pem, Preset};
use etcd_api::etcdserverpb::maintenance_client::MaintenanceClient;
use etcd_api::etcdserverpb::{StatusRequest, StatusResponse};
use etcd_api::holdfast::admission_client::AdmissionClient;
use etcd_api::holdfast::backups_client::BackupsClient;
use etcd_api::holdfast::checks_client::ChecksClient;
use etcd_api::holdfast::{
    CheckRequest, Finding, ListNamedBackupsRequest, NamedBackup, StateRequest,
};
use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use http::Uri;
use k8s_openapi::api::core::v1::{Pod, Secret};
use kube::ResourceExt as _;
use tonic::Code;

use crate::api::{self, Kubernetes, explain, valid_name};
use crate::cluster::Cluster;
use crate::secrets::{self, AUTHORITIES, CERTIFICATE, KEY};

pub(crate) use forward::{CLIENT_PORT, Forward};

/// Name of the server's container.
pub(crate) const CONTAINER: &str = "holdfast";

/// Time in which a member must be reached and answer.
const ANSWER_LIMIT: Duration = Duration::from_secs(8);

/// Time in which the leader must list its repository.
const LISTING_LIMIT: Duration = Duration::from_secs(60);

/// Time that a member has to answer before the next one is asked too. Members log each handshake
/// that is given up.
const HEAD_START: Duration = Duration::from_secs(1);

/// The members of a cluster that run, and the credentials for them.
pub(crate) struct Members {
    forwards: Vec<Forward>,
    /// The credentials, without endpoints.
    credentials: Preset,
}

/// A connection to a member, and the origin of requests to it.
pub(crate) type Link = (Channel, Uri);

/// Returns whether a pod is ready and stays.
pub(crate) fn is_ready(pod: &Pod) -> bool {
    let mut conditions = pod.status.iter().flat_map(|status| status.conditions.iter().flatten());
    pod.metadata.deletion_timestamp.is_none()
        && conditions.any(|condition| condition.type_ == "Ready" && condition.status == "True")
}

/// Returns whether the server's process runs in a pod.
pub(crate) fn runs(pod: &Pod) -> bool {
    let mut all = pod.status.iter().flat_map(|status| status.container_statuses.iter().flatten());
    let server = all.find(|container| container.name == CONTAINER);
    server.and_then(|server| server.state.as_ref()).is_some_and(|state| state.running.is_some())
}

/// Lists the pods of the members.
pub(crate) async fn pods(kubernetes: &Kubernetes, cluster: &Cluster) -> Result<Vec<Pod>> {
    api::list(&kubernetes.api(), &api::selector(cluster.name())).await.map_err(explain)
}

async fn secret(kubernetes: &Kubernetes, name: &str) -> Result<Secret> {
    let secret = kubernetes.api::<Secret>().get(valid_name(name)?).await;
    secret.map_err(explain).with_context(|| format!("cannot read Secret {name}"))
}

/// Reads name and password from a RaftUser's Secret that has no certificate.
async fn login(
    kubernetes: &Kubernetes,
    cluster: &Cluster,
    chosen: Option<&str>,
) -> Result<Option<(String, String)>> {
    let Some(chosen) = chosen else { return Ok(None) };
    let secret = secret(kubernetes, &secrets::of_client(cluster, chosen)).await?;
    let text = |key| String::from_utf8(secrets::value(&secret, key)?.to_vec()).ok();
    Ok(text("username").zip(text("password")).filter(|_| text(CERTIFICATE).is_none()))
}

/// Reads the client certificate in the Secret `chosen`, or that of the cluster. `None` without TLS.
pub(crate) async fn certificate(
    kubernetes: &Kubernetes,
    cluster: &Cluster,
    chosen: Option<&str>,
) -> Result<Option<Pem>> {
    let Some(own) = secrets::for_clients(cluster) else {
        ensure!(chosen.is_none(), "{} has no TLS for clients: remove --secret", cluster.name());
        return Ok(None);
    };
    let name = &chosen.map_or(own, |chosen| secrets::of_client(cluster, chosen));
    certificate_in(kubernetes, name).await.map(Some)
}

/// Reads the authorities, the certificate and its key from a Secret.
pub(crate) async fn certificate_in(kubernetes: &Kubernetes, name: &str) -> Result<Pem> {
    let secret = secret(kubernetes, name).await?;
    let value = |key| {
        let value = secrets::value(&secret, key).map(<[u8]>::to_vec);
        value.with_context(|| format!("Secret {name} has no key {key}"))
    };
    Ok(Pem { ca: value(AUTHORITIES)?, identity: Some((value(CERTIFICATE)?, value(KEY)?)) })
}

async fn token(kubernetes: &Kubernetes, cluster: &Cluster) -> Result<Option<String>> {
    let Some(name) = secrets::with_token(cluster) else { return Ok(None) };
    let secret = secret(kubernetes, &name).await?;
    let token = secrets::value(&secret, "token").and_then(|token| str::from_utf8(token).ok());
    Ok(Some(token.with_context(|| format!("Secret {name} has no token"))?.trim().to_owned()))
}

pub(crate) async fn status((channel, origin): Link) -> Result<StatusResponse, tonic::Status> {
    let answer = MaintenanceClient::with_origin(channel, origin).status(StatusRequest {}).await;
    answer.map(tonic::Response::into_inner)
}

/// Fails if a call of a member takes too long.
pub(crate) async fn in_time<T>(call: impl Future<Output = Result<T>>) -> Result<T> {
    let late = |_| anyhow!("no answer within {} s", ANSWER_LIMIT.as_secs());
    tokio::time::timeout(ANSWER_LIMIT, call).await.map_err(late)?
}

impl Members {
    /// Prepares connections to all members, or to one. With a `secret`, the caller is the user of
    /// its certificate or password; otherwise it has the operator's rights.
    pub(crate) async fn open(
        kubernetes: &Kubernetes,
        cluster: &Cluster,
        secret: Option<&str>,
        member: Option<&str>,
    ) -> Result<Members> {
        cluster.ensure_awake()?;
        let members = Members::prepare(kubernetes, cluster, secret, member).await?;
        let which =
            member.map_or("no member runs".to_owned(), |it| format!("member {it} does not run"));
        ensure!(!members.forwards.is_empty(), "{which}: see {}", cluster.command("check"));
        Ok(members)
    }

    /// Does the same, also if no member runs.
    pub(crate) async fn prepare(
        kubernetes: &Kubernetes,
        cluster: &Cluster,
        secret: Option<&str>,
        member: Option<&str>,
    ) -> Result<Members> {
        let only = member.map(|member| cluster.pod_name(member)).transpose()?;
        let mut forwards = Vec::new();
        let mut pods = pods(kubernetes, cluster).await?;
        pods.sort_by_key(|pod| !is_ready(pod));
        for pod in pods.iter().filter(|pod| runs(pod)) {
            if only.as_ref().is_none_or(|only| *only == pod.name_any()) {
                forwards.push(Forward::open(kubernetes, cluster, &pod.name_any()).await?);
            }
        }
        let login = login(kubernetes, cluster, secret).await?;
        let tls = certificate(kubernetes, cluster, secret.filter(|_| login.is_none())).await?;
        let token = if secret.is_some() { None } else { token(kubernetes, cluster).await? };
        Ok(Members { forwards, credentials: Preset { tls, token, login, ..Preset::default() } })
    }

    /// Connects to a member, and asks for its status. `None` if the caller may not ask.
    async fn ask(&self, forward: &Forward) -> Result<(Link, Option<StatusResponse>)> {
        let refusals = [Code::PermissionDenied, Code::Unauthenticated, Code::InvalidArgument];
        let answer = in_time(async {
            let link = self.credentials.connect(&forward.endpoint).await?;
            match status(link.clone()).await {
                Ok(status) => Ok((link, Some(status))),
                Err(status) if refusals.contains(&status.code()) => Ok((link, None)),
                Err(status) => Err(anyhow!("{}", status.message())),
            }
        });
        let cause = |error| forward.take_error().unwrap_or_else(|| ctl::failure::explained(error));
        answer.await.map_err(cause).with_context(|| forward.pod.clone())
    }

    /// Asks a member when it last compared its data with the others.
    pub(crate) async fn comparison(&self) -> Option<String> {
        let (_, (channel, origin)) = self.reach().await.ok()?;
        let state = AdmissionClient::with_origin(channel, origin).state(StateRequest {}).await;
        Some(state.ok()?.into_inner().comparison?.text)
    }

    /// Has a member judge the cluster. Those before 0.3.0 find nothing.
    pub(crate) async fn findings(&self) -> Result<Vec<Finding>> {
        ensure!(!self.forwards.is_empty(), "none runs");
        let (_, (channel, origin)) = self.reach().await?;
        in_time(async {
            match ChecksClient::with_origin(channel, origin).check(CheckRequest {}).await {
                Ok(answer) => Ok(answer.into_inner().findings),
                Err(status) if status.code() == Code::Unimplemented => Ok(Vec::new()),
                Err(status) => Err(anyhow!("{}", status.message())),
            }
        })
        .await
    }

    /// Has the leader list the named backups in the repository. Members before 0.5.0 list none.
    pub(crate) async fn named_backups(&self) -> Result<Vec<NamedBackup>> {
        let (_, (channel, origin)) = self.reach().await?;
        let mut client = BackupsClient::with_origin(channel, origin);
        let answer = tokio::time::timeout(LISTING_LIMIT, client.list(ListNamedBackupsRequest {}));
        match answer.await.context("the leader takes too long to list the repository")? {
            Ok(answer) => Ok(answer.into_inner().backups),
            Err(status) if status.code() == Code::Unimplemented => Ok(Vec::new()),
            Err(status) => Err(anyhow!("{}", status.message())),
        }
    }

    /// Returns the pods whose members answer.
    pub(crate) async fn answering(&self) -> Vec<String> {
        let ask = async |it: &Forward| self.ask(it).await.ok().map(|_| it.pod.clone());
        join_all(self.forwards.iter().map(ask)).await.into_iter().flatten().collect()
    }

    /// Returns the first member that answers and follows a leader, or else any that answers. The
    /// forwarded port of a member accepts connections even if the member is gone.
    pub(crate) async fn reach(&self) -> Result<(String, Link)> {
        let ask = async |(place, forward): (u32, &Forward)| {
            tokio::time::sleep(HEAD_START * place).await;
            (forward.pod.clone(), self.ask(forward).await)
        };
        let mut answers: FuturesUnordered<_> = (0..).zip(&self.forwards).map(ask).collect();
        let (mut fallback, mut errors) = (None, Vec::new());
        while let Some((pod, answer)) = answers.next().await {
            match answer {
                Ok((link, Some(status))) if status.leader == 0 || status.is_learner => {
                    fallback = Some((pod, link));
                }
                Ok((link, _)) => return Ok((pod, link)),
                Err(error) => errors.push(format!("\n  {error:#}")),
            }
        }
        errors.sort();
        match fallback {
            Some(found) => Ok(found),
            None => bail!("no member answers:{}", errors.concat()),
        }
    }

    /// Returns the settings for the crate `ctl`, with a member that answers as the first endpoint.
    pub(crate) async fn preset(&self) -> Result<Preset> {
        let (first, _) = self.reach().await?;
        let mut forwards: Vec<&Forward> = self.forwards.iter().collect();
        forwards.sort_by_key(|forward| forward.pod != first);
        let endpoints = forwards.iter().map(|forward| forward.endpoint.clone()).collect();
        Ok(Preset { endpoints, ..self.credentials.clone() })
    }
}
