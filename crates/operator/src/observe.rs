//! Observes a cluster: objects of Kubernetes from the caches, and reports of the members.

mod adoption;
mod auth;
mod backup;
mod clients;
mod credentials;
mod follow;
mod leader_report;
mod password;
mod platform;
mod pods;
mod recover;
mod revert;
mod survey;
mod volumes;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::AtomicBool;

use anyhow::{Context as _, Result};
use k8s_openapi::jiff::Timestamp;
use kube::{Api, Client};
use planner::crd::RaftCluster;
use planner::observed::{
    Audience, Child, ExternalCertificate, LeaderReport, Location, Observed, ObservedCertificates,
    ObservedChild, ObservedCluster, ObservedPod, ObservedStatefulSet, ObservedVolume, Ordinal, Uid,
};
use serde_json::Value;

use crate::cache::{Caches, Missing, Problems, Row as _, VolumeUsage, one_line};
use crate::cert_manager::Certificate;
use crate::certificates::{self, SecretSummary};
use crate::children;
use crate::errors::describe;
use crate::image::DefaultImage;
use crate::members::{Dialer, Member};
use crate::names::{CertificateSource, ClusterContext, source};
use crate::template::Templates;

pub(crate) use clients::has_server_secret;
use password::RootPassword;
pub(crate) use platform::Inheritor;
use pods::Pods;
pub(crate) use survey::Answers;
use survey::{Survey, survey};

const AUDIENCES: [Audience; 2] = [Audience::Peer, Audience::Client];

/// The observed state, and what is needed to act on it.
pub(crate) struct View {
    /// The input of the planner.
    pub(crate) observed: Observed,
    /// The wanted children.
    pub(crate) wanted: BTreeMap<Child, Value>,
    /// The wanted StatefulSet, and the last one that worked.
    pub(crate) templates: Templates,
    /// Kind, name and record of the objects that lack `spec.inheritedMetadata`.
    pub(crate) outdated_metadata: Vec<(Inheritor, String, Option<String>)>,
    /// Connections to the members that answer.
    pub(crate) members: BTreeMap<Ordinal, Member>,
    /// The members' answers, if the next observation can use them.
    pub(crate) answers: Option<Answers>,
    /// Connections to the members of an adopted etcd that have no alarm.
    pub(crate) unfenced: Vec<Member>,
}

impl View {
    /// Returns the leader, or another voter, which forwards requests.
    pub(crate) fn any_member(&self) -> Option<&Member> {
        let report = self.observed.leader_report.as_ref()?;
        let ordinals = report.voters_from_leader(&self.observed.auth.distrusting);
        ordinals.iter().find_map(|ordinal| self.members.get(ordinal))
    }
}

/// What one observation of a cluster leaves to the next.
#[derive(Default)]
pub(crate) struct Polled {
    pub(crate) dialer: Dialer,
    password: RootPassword,
    usage: VolumeUsage,
    problems: Problems,
    /// Whether an adopted etcd has had no address since it was stopped.
    is_source_unused: AtomicBool,
}

/// Observes a cluster.
#[derive(Clone, Copy)]
pub(crate) struct Observer<'a> {
    pub(crate) client: &'a Client,
    pub(crate) caches: &'a Caches,
    pub(crate) polled: &'a Polled,
    pub(crate) default_image: &'a DefaultImage,
    pub(crate) cluster: &'a RaftCluster,
    pub(crate) context: &'a ClusterContext,
    pub(crate) now: Timestamp,
}

impl Observer<'_> {
    /// Returns the present state. With `earlier` answers, only the leader is asked, unless
    /// something has changed.
    ///
    /// # Errors
    ///
    /// If the API server does not answer. Members that do not answer are part of the state.
    pub(crate) async fn observe(&self, earlier: Option<Answers>) -> Result<View> {
        let Observer { client, caches, cluster, context, .. } = *self;
        caches.ensure_complete()?;
        let object = observed_cluster(cluster, context);
        let (image_spec, image) = self.default_image.resolve(cluster, context);
        let mut resolved = cluster.clone();
        resolved.spec.image = image_spec;
        let mut wanted = children::wanted(&resolved, context);

        let survey = self.ask_members(earlier).await?;
        let auth = auth::observe(self, &survey).await?;
        let follow = follow::report(&cluster.spec, &object.status, &survey).await;
        let (adoption, unfenced) =
            adoption::observe(self, &object.status, &survey, follow.as_ref()).await;
        let recover = recover::observe(self, &object.status, &survey).await;
        let Survey { pods, leader_report, distrusting, answers, .. } = survey;
        let backup =
            backup::report(&cluster.spec, &pods.members, leader_report.as_ref(), &distrusting)
                .await;

        let (mut children, issuer_error) =
            observed_children(client, caches, context, &wanted).await;
        let (mut platform, found) = platform::observe(self, image, &mut wanted).await?;
        children.extend(found);
        let outdated_metadata = platform::outdated_metadata(caches, context);
        platform.has_outdated_metadata = !outdated_metadata.is_empty();
        let (job, rehearsal) = backup::rehearsal(client, caches, cluster, context).await;
        children.extend(job.map(|job| (Child::Rehearsal, job)));
        let (job, revert) = revert::observe(client, caches, cluster, context).await?;
        children.extend(job.map(|job| (Child::Revert, job)));

        let ordinals = ordinals(&object, &pods.observed, leader_report.as_ref());
        let mut volumes = volumes::observe(self, &ordinals, &mut platform).await?;
        volumes::ask_members(self, &mut volumes).await;
        let set = caches.sets.get(context, &context.name);
        let (templates, working) =
            Templates::of(resolved, context, &object.token(), set.as_ref(), &pods.observed);
        platform.lacks_working = working.is_none();
        platform.working = working;
        let stateful_set = set.map(|row| row.observed);
        let missing = missing(stateful_set.as_ref(), &pods.observed, &volumes);

        let mut observed = Observed {
            now: self.now,
            cluster: object,
            wanted: wanted.iter().map(|(child, body)| (*child, children::digest(body))).collect(),
            wanted_pods: templates.wanted.digest.clone(),
            wanted_claims: templates.wanted.claims.clone(),
            children,
            budget: caches.budgets.get(context, &context.name).map(|row| row.observed),
            stateful_set,
            problems: self.polled.problems.ask(client, context, &missing).await,
            pods: pods.observed,
            volumes,
            certificates: observed_certificates(caches, cluster, context),
            issued: external_certificates(caches, cluster, context),
            issuer_error,
            clients: clients::observe(client, caches, cluster, context).await?,
            platform,
            auth,
            follow,
            adoption,
            backup,
            rehearsal,
            revert,
            failures: Vec::new(),
            is_plain: None,
            recover,
            leader_report,
        };
        if observed.leader_report.is_none() {
            leader_report::add_unconfirmed_lists(context, &pods.members, &mut observed).await;
        }
        platform::compare_with_template(self, &templates.wanted.set, &mut observed);
        Ok(View {
            observed,
            wanted,
            templates,
            outdated_metadata,
            members: pods.members,
            answers,
            unfenced,
        })
    }

    async fn ask_members(&self, earlier: Option<Answers>) -> Result<Survey> {
        let Observer { client, caches, cluster, context, polled, .. } = *self;
        refresh_given_secrets(client, caches, cluster, context).await?;
        let access = &credentials::needed(caches, cluster, context);
        let dial = |addresses| async move {
            let read = credentials::fetch(client, access, context);
            polled.dialer.dial(context, &addresses, access, read).await
        };
        survey(context, access, Pods::listed(caches, cluster, context), earlier, dial).await
    }
}

/// Reads the Secrets with certificates that the specification names.
async fn refresh_given_secrets(
    client: &Client,
    caches: &Caches,
    cluster: &RaftCluster,
    context: &ClusterContext,
) -> Result<()> {
    for audience in AUDIENCES {
        if let CertificateSource::Secret(name) = source(cluster, audience) {
            caches.given.refresh(client, context, name, cluster.spec.replicas).await?;
        }
    }
    Ok(())
}

fn observed_cluster(cluster: &RaftCluster, context: &ClusterContext) -> ObservedCluster {
    ObservedCluster {
        name: context.name.clone(),
        namespace: context.namespace.clone(),
        uid: Uid(context.uid.clone()),
        generation: cluster.metadata.generation.unwrap_or_default(),
        is_deleting: cluster.metadata.deletion_timestamp.is_some(),
        status: cluster.status.clone().unwrap_or_default(),
    }
}

/// Returns the ordinals that have a pod or a member, and therefore a volume, unless it is lost.
fn ordinals(
    cluster: &ObservedCluster,
    pods: &BTreeMap<Ordinal, ObservedPod>,
    leader_report: Option<&LeaderReport>,
) -> BTreeSet<Ordinal> {
    let listed = leader_report.into_iter().flat_map(|leader_report| leader_report.members.values());
    let known = cluster.status.members.iter().filter(|member| member.member_id.is_some());
    let known = known.map(|member| Ordinal(member.ordinal));
    let members = listed.filter_map(|member| member.ordinal).chain(known);
    pods.keys().copied().chain(members).collect()
}

/// Returns the pods and volumes that do not appear, and whose objects do not explain why.
fn missing(
    set: Option<&ObservedStatefulSet>,
    pods: &BTreeMap<Ordinal, ObservedPod>,
    volumes: &BTreeMap<Ordinal, ObservedVolume>,
) -> BTreeMap<Ordinal, Missing> {
    let ordinals = (0..set.map_or(0, |set| set.replicas)).map(Ordinal);
    let missing = ordinals.filter_map(|ordinal| {
        let volume = volumes.get(&ordinal);
        let what = match pods.get(&ordinal) {
            // Kubernetes creates the claim first, so a refused pod may have one.
            None => Missing::Pod,
            Some(_) if volume.is_some_and(|volume| volume.location == Location::Unbound) => {
                Missing::Volume
            }
            Some(pod) if !pod.state.is_running() && pod.problem.is_none() => Missing::Start,
            Some(_) if volume.is_some_and(ObservedVolume::is_growing) => Missing::Growth,
            Some(_) => return None,
        };
        Some((ordinal, what))
    });
    missing.collect()
}

/// Returns the existing children, and why Certificates of cert-manager cannot be read, if they
/// cannot.
async fn observed_children(
    client: &Client,
    caches: &Caches,
    context: &ClusterContext,
    wanted: &BTreeMap<Child, Value>,
) -> (BTreeMap<Child, ObservedChild>, Option<String>) {
    let mut observed = BTreeMap::new();
    let mut issuer_error = None;
    let mut add = |child: Child, found: Option<ObservedChild>| {
        if let Some(found) = found {
            observed.insert(child, found);
        }
    };
    for child in [Child::PeerService, Child::ClientService] {
        add(child, caches.services.get(context, &children::child_name(context, child)));
    }
    add(Child::ServiceAccount, caches.accounts.get(context, &context.name));
    for child in [Child::ClientCertificate, Child::PeerCertificate] {
        let secret = caches.secrets.get(context, &children::child_name(context, child));
        if wanted.contains_key(&child) {
            match observed_certificate(client, caches, context, child).await {
                Ok(found) => add(child, found),
                Err(error) => issuer_error = Some(one_line(&describe(&*error))),
            }
        } else if secret.is_some_and(|secret| secret.is_issued) {
            // A Certificate that is no longer wanted writes into the Secret until it is deleted. If
            // it cannot be read any more, cert-manager or the right to use it has been removed.
            add(
                child,
                observed_certificate(client, caches, context, child).await.unwrap_or_default(),
            );
        }
    }
    (observed, issuer_error)
}

/// Returns a Certificate of cert-manager. Until the watch on them works, each one is requested,
/// which reports a missing cert-manager or a missing right.
async fn observed_certificate(
    client: &Client,
    caches: &Caches,
    context: &ClusterContext,
    child: Child,
) -> Result<Option<ObservedChild>> {
    let name = children::child_name(context, child);
    let followed = caches.certificates();
    if followed.is_complete() {
        return Ok(followed.get(context, &name));
    }
    let api: Api<Certificate> = Api::namespaced(client.clone(), &context.namespace);
    let found = api.get_metadata_opt(&name).await;
    let found = found.context(
        "Certificates of cert-manager cannot be read: install cert-manager, and give the operator \
         the right to them (rbac.certManager in its Helm chart)",
    )?;
    Ok(found.as_ref().and_then(ObservedChild::of))
}

/// Returns the Secrets that the operator created for an audience: authorities and certificate.
fn own_secrets(
    caches: &Caches,
    context: &ClusterContext,
    audience: Audience,
) -> (Option<SecretSummary>, Option<SecretSummary>) {
    let of = |name: &str| caches.secrets.get(context, name);
    (of(&context.authority_secret(audience)), of(&context.leaf_secret(audience)))
}

fn observed_certificates(
    caches: &Caches,
    cluster: &RaftCluster,
    context: &ClusterContext,
) -> ObservedCertificates {
    let own =
        AUDIENCES.iter().filter(|audience| source(cluster, **audience) == CertificateSource::Auto);
    own.map(|audience| {
        let (authority, leaf) = own_secrets(caches, context, *audience);
        (*audience, certificates::observed(context, *audience, authority.as_ref(), leaf.as_ref()))
    })
    .collect()
}

/// Returns the certificates from cert-manager and from Secrets that the specification names.
fn external_certificates(
    caches: &Caches,
    cluster: &RaftCluster,
    context: &ClusterContext,
) -> BTreeMap<Audience, ExternalCertificate> {
    let of_audience = |audience: Audience| {
        let (name, found) = match source(cluster, audience) {
            CertificateSource::Issuer(_) => {
                let name = context.leaf_secret(audience);
                let found = caches.secrets.get(context, &name).map(|found| (found.flaw(), found));
                (name, found)
            }
            CertificateSource::Secret(name) => {
                let found =
                    caches.given.get(context, name).map(|given| (given.flaw, given.summary));
                (name.to_owned(), found)
            }
            CertificateSource::Auto | CertificateSource::Off => return None,
        };
        let issued = match found {
            None => ExternalCertificate::Absent,
            Some((Some(flaw), _)) => ExternalCertificate::Flawed(name, flaw),
            Some((None, summary)) => {
                summary.leaf().map_or(ExternalCertificate::Absent, ExternalCertificate::Valid)
            }
        };
        Some((audience, issued))
    };
    AUDIENCES.into_iter().filter_map(of_audience).collect()
}

#[cfg(test)]
mod tests {
    use planner::observed::{Mark, ObservedStorage};

    use super::*;

    #[test]
    fn refused_pod_is_missing_although_its_claim_exists() {
        let set = ObservedStatefulSet {
            uid: Uid("s".to_owned()),
            digest: String::new(),
            replicas: 2,
            revision: None,
            claims: None,
            follows_size: true,
        };
        let claim = ObservedVolume {
            uid: Uid("v".to_owned()),
            is_deleting: false,
            is_labelled: true,
            is_leftover: false,
            record: Default::default(),
            is_to_be_replaced: false,
            mark: Mark::default(),
            location: Location::Unbound,
            size: None,
            storage: ObservedStorage::default(),
        };
        let volumes = [(Ordinal(0), claim)].into();
        let missing = missing(Some(&set), &BTreeMap::new(), &volumes);
        assert_eq!(missing, [(Ordinal(0), Missing::Pod), (Ordinal(1), Missing::Pod)].into());
    }
}
