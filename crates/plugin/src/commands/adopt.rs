//! `adopt`: moves the data and the clients of an etcd StatefulSet to a RaftCluster.

mod copy;
mod driver;
mod inspect;
mod objects;
mod questions;
mod signals;

use std::time::Duration;

use anyhow::{Error, Result, anyhow, bail, ensure};
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::Secret;
use planner::adopt::command::{Outcome, Record};
use planner::adopt::objects::Objects;
use planner::crd::{AdoptionSpec, ConditionType, RaftCluster};

use crate::adoption::{self, Refusal};
use crate::api::{Kubernetes, NotFound, selector};
use crate::cluster::Cluster;
use crate::flags::Adopt;
use crate::output::{self, note};
use crate::secrets;
use crate::text::{GOOD, WARNING, paragraph};
use driver::Driver;
use inspect::{Wanted, refuse};

pub(super) use objects::read_objects;

/// Time from the user's answer after which a promotion is called off. An etcd that has returned
/// gets the same time to prove that it took no writes.
const PROMOTION_LIMIT: Duration = Duration::from_secs(30);

/// Annotation of a RaftCluster that this command has created, with the name of the source.
const CREATED_FOR: &str = "raft.holdfast.dev/created-for";

pub(super) async fn run(kubernetes: &Kubernetes, flags: &Adopt) -> Result<()> {
    let Adopt { source, name, .. } = flags;
    let copy = find_cluster(kubernetes, name).await?;
    inspect::ensure_rights(kubernetes).await?;
    let (record, wanted) = prepare(kubernetes, flags, copy.as_ref()).await?;
    if let Some(copy) = &copy
        && !flags.cancel
    {
        kubernetes.try_change(copy, &serde_json::json!({"adoption": record})).await?;
    }
    if flags.dry_run {
        let Some(manifest) = wanted.cluster else {
            note(&format!("The RaftCluster {name} exists, and would be used as it is."));
            return Ok(());
        };
        return output::write(serde_yaml::to_string(&manifest)?.as_bytes());
    }
    if let Some(secret) = &wanted.secret {
        kubernetes.create::<Secret>(secret).await?;
    }
    let mut driver = Driver::new(kubernetes, flags, record, copy, wanted.cluster);
    let outcome = driver.drive().await?;
    let Some(copy) = &driver.copy else {
        note(&format!("There is no RaftCluster {name}, and no Service of {source} leads to it."));
        return Ok(());
    };
    let adopt = adoption::command(copy, &driver.objects.spec);
    match outcome {
        Outcome::Copied => note(&format!("{name} is in step. Without --copy-only, it takes over.")),
        Outcome::Adopted => conclude(copy, &driver.objects)?,
        Outcome::SourceRuns => bail!("{}", verdict(copy)),
        Outcome::Cancelled if flags.cancel => remove(kubernetes, copy, source).await?,
        Outcome::Cancelled => bail!(
            "{name} was not promoted within {} s, so {source} has its Services back and takes \
             writes: see {}",
            PROMOTION_LIMIT.as_secs(),
            copy.command("check")
        ),
        Outcome::TooLate if flags.cancel => {
            bail!("{name} is promoted, which cannot be undone: to finish the move, run {adopt}")
        }
        Outcome::TooLate => bail!("{name} has begun to take over: to finish the move, run {adopt}"),
    }
    Ok(())
}

/// Inspects the source, unless the copy has begun to take over.
async fn prepare(
    kubernetes: &Kubernetes,
    flags: &Adopt,
    copy: Option<&Cluster>,
) -> Result<(AdoptionSpec, Wanted)> {
    if let Some(copy) = copy
        && let Some(mut record) = adoption::record::of(copy)?
    {
        let is_other = record.stateful_set != flags.source;
        refuse(is_other.then_some(Refusal::OtherCluster("it has adopted another StatefulSet")))?;
        if adoption::record::place(copy) == Record::Annotation
            && objects::find::<StatefulSet>(kubernetes, &flags.source).await?.is_some()
        {
            let source = inspect::source(kubernetes, &flags.source).await?;
            record.domain = source.domain(&record);
            record.service_ports = source.record().service_ports;
        }
        return Ok((record, Wanted::default()));
    }
    let source = inspect::source(kubernetes, &flags.source).await?;
    let record = source.record();
    if flags.cancel {
        ensure!(
            !record.pods.is_empty(),
            "the adoption cannot be cancelled, because {} is already stopped. If you deleted the \
             RaftCluster, create it again without spec.follow: its volumes have the data. If they \
             are gone, restore its backups",
            flags.source
        );
        refuse(copy.and_then(|copy| adoption::of_copy(&source, copy)))?;
        return Ok((record, Wanted::default()));
    }
    Ok((record, inspect::judge(kubernetes, flags, &source, copy).await?))
}

/// Deletes a copy that this command has created, unless its volumes would go with it.
async fn remove(kubernetes: &Kubernetes, copy: &Cluster, source: &str) -> Result<()> {
    let name = copy.name();
    note(&format!("The adoption is cancelled: the Services lead to {source}."));
    let is_ours = copy.annotation(CREATED_FOR) == Some(source);
    if !is_ours || copy.text("/storage/retention/whenDeleted") == Some("Delete") {
        let delete = copy.kubectl(&format!("delete raftcluster {name}"));
        note(&format!("{name} keeps following it. To remove it:\n  {delete}"));
        return Ok(());
    }
    objects::delete::<RaftCluster>(kubernetes, name).await?;
    let delete = copy.kubectl(&format!("delete pvc,secret -l {}", selector(name)));
    note(&format!("{name} is deleted. To remove its volumes and Secrets:\n  {delete}"));
    if let Some(secret) = secrets::provided(copy).get(&adoption::password_secret(name)) {
        note(&format!("  {}", copy.kubectl(&format!("delete secret {secret}"))));
    }
    Ok(())
}

/// Prints the manifests of the old names, and what is left to do.
fn conclude(copy: &Cluster, objects: &Objects) -> Result<()> {
    for manifest in objects.manifests() {
        output::write(format!("---\n{}", serde_yaml::to_string(&manifest)?).as_bytes())?;
    }
    let name = copy.name();
    let source = &objects.spec.stateful_set;
    note(&format!("{GOOD} {name} has taken over from {source}. Left to do:"));
    let remind = |text: &str| note(&paragraph(&format!("{WARNING} "), text));
    let scheme = if secrets::for_clients(copy).is_some() { "https" } else { "http" };
    let url = format!("{scheme}://{name}.{}.svc:2379", copy.metadata.namespace);
    for service in objects.missing_services() {
        remind(&match objects.spec.service_ports.contains_key(service) {
            true => format!("The Service {service} is gone: apply the printed manifests."),
            false => format!("The Service {service} is gone: apply your earlier manifest of it."),
        });
    }
    remind(&match &objects.spec.release {
        Some(release) => format!(
            "In the Helm release {release}, turn etcd off, and set the external endpoint to {url}. \
             Until then, an upgrade or a rollback starts etcd again, and disturbs the clients. \
             The operator takes the names back; if the status then says NotMarked, run this \
             command again. `helm uninstall` \
             deletes the old Services: keep the manifests that this command has printed."
        ),
        None => format!(
            "In your manifests, replace {source} and its Services by those that this command has \
             printed. New clients can use {url}."
        ),
    });
    if copy.annotation(CREATED_FOR).is_none() {
        remind(&format!("Remove spec.follow from your manifest of {name}."));
    }
    if let Some(ignored) = copy.condition(ConditionType::FieldsIgnored) {
        remind(&ignored.message);
    }
    if copy.field("/backup").is_none() {
        remind(&format!("Set spec.backup of {name}. The old volumes are no reliable way back."));
    }
    Ok(())
}

async fn find_cluster(kubernetes: &Kubernetes, name: &str) -> Result<Option<Cluster>> {
    match kubernetes.cluster(name).await {
        Err(error) if error.is::<NotFound>() => Ok(None),
        found => found.map(Some),
    }
}

/// Returns what the operator says of the adoption.
fn verdict(copy: &Cluster) -> &str {
    match copy.condition(ConditionType::Adopted) {
        _ if copy.spec.paused => "spec.paused is true: the operator changes nothing",
        Some(condition) if !condition.is_true() => &condition.message,
        Some(_) | None => "waiting for the operator",
    }
}

fn is_healthy(copy: &Cluster) -> bool {
    use ConditionType::{Available, MembersUpdated, Ready};
    copy.is_observed() && [Ready, Available, MembersUpdated].into_iter().all(|it| copy.is(it))
}

/// Reduces the answer of a member to its text.
fn plain(error: Error) -> Error {
    error.downcast().map_or_else(|error| error, |it: tonic::Status| anyhow!("{}", it.message()))
}
