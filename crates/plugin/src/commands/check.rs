//! `check`: reads what the module `findings` judges.

use std::collections::BTreeSet;
use std::process::ExitCode;

use anyhow::Result;
use futures_util::future::try_join_all;
use futures_util::{StreamExt as _, stream};
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::authorization::v1::{SelfSubjectAccessReview, SubjectAccessReview};
use k8s_openapi::api::core::v1::{ConfigMap, Secret, ServiceAccount};
use k8s_openapi::api::scheduling::v1::PriorityClass;
use kube::api::{ApiResource, DynamicObject, PostParams};
use kube::core::Selector;
use kube::{Api, Resource, ResourceExt as _};
use planner::crd::RaftCluster;
use serde_json::json;

use crate::api::{self, Kubernetes, NotFound, UnknownKind, explain, has_code};
use crate::cluster::Cluster;
use crate::findings::{self, ClusterFacts, Findings, Operator, Platform, Read, Right};
use crate::findings::{INSTALLER_RIGHTS, OPERATOR_RIGHTS, USER_RIGHTS};
use crate::flags::Check;
use crate::members::Members;
use crate::{output, secrets};

/// Number of clusters whose objects are read at the same time.
const CLUSTERS_AT_ONCE: usize = 8;

pub(super) async fn run(kubernetes: &Kubernetes, flags: &Check) -> Result<ExitCode> {
    let findings = if flags.pre {
        let platform = platform(kubernetes, INSTALLER_RIGHTS).await?;
        Findings::of(findings::before_installation(&platform))
    } else {
        let clusters = match &flags.name {
            Some(name) => {
                kubernetes.cluster(api::valid_name(name)?).await.map(|cluster| vec![cluster])
            }
            None if flags.all_namespaces => {
                kubernetes.clusters(&everywhere::<RaftCluster>(kubernetes), "").await
            }
            None => kubernetes.clusters(&kubernetes.untyped::<RaftCluster>(), "").await,
        };
        let clusters = match clusters {
            Err(error) if error.is::<NotFound>() => return Err(error),
            Err(error) if error.is::<UnknownKind>() => Ok(Vec::new()),
            clusters => clusters.map_err(|error| format!("{error:#}")),
        };
        let mut findings = installed(kubernetes, clusters.as_deref().unwrap_or_default()).await?;
        let namespace = Some(&*kubernetes.namespace).filter(|_| !flags.all_namespaces);
        findings.add_absence(&clusters, namespace);
        findings
    };
    output::result(flags.output.map(Into::into), &findings, &[], || findings.text())?;
    Ok(ExitCode::from(u8::from(!findings.passed)))
}

/// Checks the installation and some clusters.
pub(super) async fn installed(kubernetes: &Kubernetes, clusters: &[Cluster]) -> Result<Findings> {
    let platform = platform(kubernetes, USER_RIGHTS).await?;
    let mut namespaces: BTreeSet<String> =
        clusters.iter().map(|cluster| cluster.metadata.namespace.clone()).collect();
    if namespaces.is_empty() {
        namespaces.insert(kubernetes.namespace.clone());
    }
    let mut sections = findings::installation(&platform, &Vec::from_iter(namespaces));
    let check = async |cluster: &Cluster| {
        let facts = facts(&kubernetes.in_namespace(&cluster.metadata.namespace), cluster).await;
        findings::cluster(cluster, &facts, &platform)
    };
    let checked = stream::iter(clusters.iter().map(check)).buffered(CLUSTERS_AT_ONCE);
    sections.extend(checked.collect::<Vec<_>>().await);
    Ok(Findings::of(sections))
}

fn read<T>(result: kube::Result<T>) -> Read<T> {
    result.map_err(|error| match has_code(&error, 403) {
        true => "you lack the right".to_owned(),
        false => format!("{:#}", explain(error)),
    })
}

fn everywhere<K: Resource<DynamicType = ()>>(kubernetes: &Kubernetes) -> Api<DynamicObject> {
    Api::all_with(kubernetes.client.clone(), &ApiResource::erase::<K>(&()))
}

async fn platform(kubernetes: &Kubernetes, rights: &[Right]) -> Result<Platform> {
    let client = &kubernetes.client;
    let version = client.apiserver_version().await.map_err(explain)?.git_version;
    let kinds = match client.list_api_group_resources(&RaftCluster::api_version(&())).await {
        Ok(found) => found.resources.into_iter().map(|resource| resource.kind).collect(),
        Err(error) if has_code(&error, 404) => Vec::new(),
        Err(error) => return Err(explain(error)),
    };
    let coredns = kubernetes.in_namespace("kube-system").api::<ConfigMap>().get("coredns").await;
    let mut operators = operators(kubernetes).await;
    for operator in operators.iter_mut().flatten() {
        let pod = operator.deployment.spec.as_ref().and_then(|spec| spec.template.spec.as_ref());
        let account = pod.and_then(|pod| pod.service_account_name.as_deref()).unwrap_or("default");
        let home = operator.deployment.namespace().unwrap_or_default();
        let user = format!("system:serviceaccount:{home}:{account}");
        let scope = operator.scope().unwrap_or_default();
        operator.denied = denied(kubernetes, Some(&user), scope, OPERATOR_RIGHTS).await;
    }
    Ok(Platform {
        version,
        clock: kubernetes.clock().await,
        kinds,
        nodes: read(api::list(&Api::all(client.clone()), "").await),
        classes: read(api::list(&Api::all(client.clone()), "").await),
        corefile: coredns.ok().and_then(|map| map.data?.remove("Corefile")),
        operators,
        denied: denied(kubernetes, None, &kubernetes.namespace, rights).await,
    })
}

/// Finds the installations of the operator, without looking at their rights.
pub(super) async fn operators(kubernetes: &Kubernetes) -> Read<Vec<Operator>> {
    let all: Api<Deployment> = Api::all(kubernetes.client.clone());
    let deployments = match read(api::list(&all, Operator::SELECTOR).await) {
        Ok(deployments) => deployments,
        // Somebody who may read only one namespace may have an operator there.
        Err(cause) => {
            let own = api::list(&kubernetes.api(), Operator::SELECTOR).await;
            own.ok().filter(|own| !own.is_empty()).ok_or(cause)?
        }
    };
    let mut operators = Vec::new();
    for deployment in deployments {
        let home = kubernetes.in_namespace(&deployment.namespace().unwrap_or_default());
        let selector = deployment.spec.as_ref().map(|spec| spec.selector.clone());
        let pods = match selector.and_then(|selector| Selector::try_from(selector).ok()) {
            Some(labels) => api::list(&home.api(), &labels.to_string()).await.unwrap_or_default(),
            None => Vec::new(),
        };
        operators.push(Operator { deployment, pods, denied: Err("not asked".to_owned()) });
    }
    operators.retain(Operator::is_one);
    Ok(operators)
}

/// Returns the rights that a user lacks in a namespace. `None` is the caller.
pub(super) async fn denied(
    kubernetes: &Kubernetes,
    user: Option<&str>,
    namespace: &str,
    rights: &[Right],
) -> Read<Vec<Right>> {
    let kind = match user {
        Some(_) => ApiResource::erase::<SubjectAccessReview>(&()),
        None => ApiResource::erase::<SelfSubjectAccessReview>(&()),
    };
    let api: Api<DynamicObject> = Api::all_with(kubernetes.client.clone(), &kind);
    let ask = async |right: &Right| {
        let (verb, group, what, _) = *right;
        let (resource, subresource) = what.split_once('/').unwrap_or((what, ""));
        let is_global = resource.starts_with("cluster") || resource.starts_with("customresource");
        let mut spec = json!({"resourceAttributes": {"verb": verb, "group": group,
            "resource": resource, "subresource": subresource,
            "namespace": if is_global { "" } else { namespace }}});
        if let Some(user) = user {
            spec["user"] = json!(user);
            spec["groups"] = json!(["system:serviceaccounts", "system:authenticated"]);
        }
        let review = DynamicObject::new("", &kind).data(json!({"spec": spec}));
        let answer = read(api.create(&PostParams::default(), &review).await)?;
        Read::Ok((answer.data["status"]["allowed"] != true).then_some(*right))
    };
    Ok(try_join_all(rights.iter().map(ask)).await?.into_iter().flatten().collect())
}

async fn facts(kubernetes: &Kubernetes, cluster: &Cluster) -> ClusterFacts {
    let provided = secrets::provided(cluster);
    let secrets = provided.iter().map(|name| ("Secret", kubernetes.untyped::<Secret>(), &**name));
    let others = [
        ("ConfigMap", kubernetes.untyped::<ConfigMap>(), "/backup/caRef/name"),
        (
            "ServiceAccount",
            kubernetes.untyped::<ServiceAccount>(),
            "/podTemplate/serviceAccountName",
        ),
        (
            "PriorityClass",
            everywhere::<PriorityClass>(kubernetes),
            "/podTemplate/priorityClassName",
        ),
    ];
    let others =
        others.into_iter().filter_map(|(kind, api, at)| Some((kind, api, cluster.text(at)?)));
    let mut references = Vec::new();
    for (kind, api, name) in secrets.chain(others) {
        let found = read(api.get_metadata_opt(name).await);
        references.push((format!("{kind} {name}"), found.map(|found| found.is_some())));
    }
    let judged =
        async { Members::prepare(kubernetes, cluster, None, None).await?.findings().await };
    let adopted = async {
        let Some(record) = crate::adoption::record::of(cluster)? else {
            return Ok(None);
        };
        super::adopt::read_objects(kubernetes, cluster.name(), &record).await.map(Some)
    };
    ClusterFacts {
        adopted: adopted.await.map_err(|error| format!("{error:#}")),
        pods: read(api::list(&kubernetes.api(), &api::selector(cluster.name())).await),
        claims: read(api::list(&kubernetes.api(), "").await),
        references,
        findings: judged.await.map_err(|error| format!("{error:#}")),
    }
}
