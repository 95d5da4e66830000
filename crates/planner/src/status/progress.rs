//! Describes steps to users. Logs have the steps' own, shorter names.

use crate::crd::quantity_of;
use crate::observed::{Child, Ordinal, View};
use crate::step::{
    AuthStep, CertificateStep, ClientStep, Content, RecoverStep, RetentionStep, Step, StorageStep,
};

/// Says what the operator is doing, and why its last attempt failed.
pub(super) fn line(view: &View<'_>, step: &Step) -> String {
    match view.error_of(step) {
        Some(error) => format!("{} failed: {error}", activity(view, step)),
        None => activity(view, step),
    }
}

fn activity(view: &View<'_>, step: &Step) -> String {
    let pod = |ordinal: &Ordinal| view.pod_name(*ordinal);
    match step {
        Step::ApplyChild(child) => format!("applying {}", object(*child)),
        Step::DeleteChild(child, _) => format!("deleting {}", object(*child)),
        Step::ApplyBudget { .. } => "applying the PodDisruptionBudget".to_owned(),
        Step::DeleteBudget(_) => "deleting the PodDisruptionBudget".to_owned(),
        Step::Certificate(CertificateStep::IssueLeaf(audience)) => {
            format!("issuing the {audience} certificate")
        }
        Step::Retention(RetentionStep::KeepAuthorities(..)) => {
            "updating the owners of a Secret".to_owned()
        }
        Step::Certificate(_) => "setting up the CAs".to_owned(),
        Step::Client(ClientStep::Issue(name) | ClientStep::Update(name)) => {
            format!("writing Secret {name}")
        }
        Step::Client(ClientStep::Delete(name, _)) => format!("deleting Secret {name}"),
        Step::UpdateMetadata => "updating labels and annotations".to_owned(),
        Step::Auth(AuthStep::ApplyToken) => "creating the operator's token".to_owned(),
        Step::Auth(AuthStep::Enable) => "turning authentication on".to_owned(),
        Step::Auth(AuthStep::Disable) => "turning authentication off".to_owned(),
        Step::Auth(_) => "setting up the user root".to_owned(),
        Step::Follow(step) => format!("asking the members to {step}"),
        Step::Adoption(step) => format!("about to {step}"),
        Step::Storage(step) => storage(view, step),
        Step::Recover(RecoverStep::Retire(it)) => {
            format!("removing {} from the lost cluster", pod(&it.ordinal))
        }
        Step::Recover(_) => "starting the recovered cluster".to_owned(),
        Step::EndJob { name, .. } => format!("stopping Job {name}"),
        Step::ApplyStatefulSet { replicas: 0 } => "stopping all pods".to_owned(),
        Step::ApplyStatefulSet { .. } => "applying the StatefulSet".to_owned(),
        Step::DeleteStatefulSet(_) => "replacing the StatefulSet".to_owned(),
        Step::MarkVolume { ordinal, mark, .. } if mark.is_founder => {
            format!("choosing {} as the first member", pod(ordinal))
        }
        Step::MarkVolume { ordinal, .. }
        | Step::Retention(
            RetentionStep::KeepVolume(ordinal, _) | RetentionStep::Record(ordinal, ..),
        ) => {
            format!("updating the volume claim of {}", pod(ordinal))
        }
        Step::Form { ordinal, content, .. } => {
            let source = match content {
                Content::Empty => "",
                Content::Backup => " from a backup",
                Content::BackupOrEmpty => " from a backup, if there is one",
            };
            format!("bootstrapping the cluster on {}{source}", pod(ordinal))
        }
        Step::AddLearner(ordinal) => format!("adding {} to the cluster", pod(ordinal)),
        Step::Promote(ordinal, _) => format!("making {} a voter", pod(ordinal)),
        Step::RemoveMember(ordinal, _) => format!("removing {} from the cluster", pod(ordinal)),
        Step::TransferLeadership { from, to, .. } => {
            format!("moving the leadership from {} to {}", pod(from), pod(to))
        }
        Step::RecordTemplate => "recording the working pod template".to_owned(),
        Step::DeletePod(ordinal, _) | Step::EvictPod(ordinal, _) => {
            format!("restarting {}", pod(ordinal))
        }
        Step::DeleteVolume(ordinal, _) => format!("deleting the old volume of {}", pod(ordinal)),
    }
}

fn storage(view: &View<'_>, step: &StorageStep) -> String {
    let name = step.ordinal().map(|ordinal| view.pod_name(ordinal)).unwrap_or_default();
    match step {
        StorageStep::ReplaceStatefulSet { .. } => {
            "replacing the StatefulSet without restarting its pods".to_owned()
        }
        StorageStep::Grow { size, .. } => {
            format!("growing the volume of {name} to {}", quantity_of(*size))
        }
        StorageStep::TakeBack { .. } => format!("cancelling the growth of the volume of {name}"),
        StorageStep::Leave { class, .. } => {
            format!("moving {name} to a volume of StorageClass {class}")
        }
    }
}

fn object(child: Child) -> &'static str {
    match child {
        Child::ServiceAccount => "the ServiceAccount",
        Child::PeerService => "the Service for members",
        Child::ClientService => "the Service for clients",
        Child::ClientCertificate => "the Certificate for clients",
        Child::PeerCertificate => "the Certificate for members",
        Child::PullSecret => "the Secret for the registry",
        Child::NetworkPolicy => "the NetworkPolicy of the members",
        Child::JobNetworkPolicy => "the NetworkPolicy of the Jobs",
        Child::Rehearsal => "the CronJob for rehearsals",
        Child::Revert => "the Job of the revert",
    }
}
