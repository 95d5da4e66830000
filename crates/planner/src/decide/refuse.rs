//! Specifications that the operator refuses to follow because they are unsafe.

use std::collections::BTreeSet;

use super::{format, restore, versions};
use crate::crd::{BucketLookup, Reason, Remedy, RemedyAction};
use crate::observed::{ClusterId, Identity, Ordinal, RootUser, View};
use crate::{Capability, Version};

/// Why the operator does not follow the specification.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Refusal {
    /// The specification is invalid. The operator changes nothing.
    Contradiction(String),
    /// Members or volumes belong to several clusters. The operator changes nothing.
    Mismatch(Remedy),
    /// The members cannot run with the requested version or settings. The operator does not update
    /// the pods.
    Version(Reason, String),
}

impl Refusal {
    pub(crate) fn reason(&self) -> Reason {
        match self {
            Refusal::Contradiction(_) => Reason::InvalidSpec,
            Refusal::Mismatch(_) => Reason::Mismatch,
            Refusal::Version(reason, _) => *reason,
        }
    }

    pub(crate) fn message(&self) -> &str {
        match self {
            Refusal::Contradiction(text) | Refusal::Version(_, text) => text,
            Refusal::Mismatch(remedy) => &remedy.text,
        }
    }

    pub(crate) fn remedy(&self) -> Remedy {
        match self {
            Refusal::Contradiction(text) | Refusal::Version(_, text) => Remedy {
                action: RemedyAction::CorrectSpec,
                members: Vec::new(),
                text: text.clone(),
            },
            Refusal::Mismatch(remedy) => remedy.clone(),
        }
    }
}

/// Returns the most severe reason not to follow the specification.
pub(super) fn refusal(view: &View<'_>) -> Option<Refusal> {
    if let Identity::Mixed(ids) = &view.identity {
        return Some(Refusal::Mismatch(mismatch(view, ids)));
    }
    let replicas = view.spec.replicas;
    if replicas > 9 || (replicas != 0 && replicas.is_multiple_of(2)) {
        return Some(Refusal::Contradiction(format!(
            "replicas is {replicas}: set it to 1, 3, 5, 7 or 9, or to 0 to hibernate"
        )));
    }
    let Some(wanted) = Version::parse(&view.spec.version) else {
        return Some(Refusal::Contradiction(format!(
            "version is {:?}: use three numbers, like 0.4.0",
            view.spec.version
        )));
    };
    if let Some(refusal) = tls_over_volumes(view) {
        return Some(refusal);
    }
    let running = versions::running(view);
    if let Some(lowest) = running.first()
        && (wanted.major != lowest.major || lowest.minor + 1 < wanted.minor)
    {
        return Some(Refusal::Version(
            Reason::UnsupportedVersion,
            format!(
                "the running version {lowest} cannot be upgraded directly to {wanted}: upgrade by \
                 one minor version at a time, and wait for each upgrade to finish"
            ),
        ));
    }
    if let Some(text) = beyond_version(view).or_else(|| restore::beyond_version(view)) {
        return Some(Refusal::Version(Reason::UnsupportedVersion, text));
    }
    if let Some((reason, text)) = format::objection(view) {
        return Some(Refusal::Version(reason, text));
    }
    let floor = versions::floor(view)?;
    (wanted < floor).then(|| {
        let text = format!(
            "version {wanted} cannot read the data, and {floor} is the oldest version that can: go \
             back no further than that, or restore a snapshot into a new cluster"
        );
        Refusal::Version(Reason::DowngradeForbidden, text)
    })
}

/// Describes a field that the requested version does not support. Its members or Jobs would not
/// start.
///
/// Two builds call themselves 0.1.0. The first has neither users nor backups, and is recognized by
/// its answer about users.
pub(crate) fn beyond_version(view: &View<'_>) -> Option<String> {
    let spec = view.spec;
    let is_first_build =
        view.observed.auth.report.is_some_and(|report| report.root == RootUser::Unsupported);
    let backup = spec.backup.as_ref();
    let lookup = backup.and_then(|backup| backup.bucket_lookup);
    let has_sse = backup.is_some_and(|it| it.sse.is_some() || it.sse_kms_key_id.is_some());
    let has_lookup = lookup.is_some_and(|lookup| lookup != BucketLookup::Auto);
    let omits_checksums = backup.is_some_and(|backup| backup.checksums == Some(false));
    let accepts_loss = spec.revert.as_ref().is_some_and(|revert| revert.accept_loss);
    let has_only = spec.revert.as_ref().is_some_and(|revert| !revert.only.is_empty());
    let has_namespace = spec.revert.as_ref().is_some_and(|it| it.kubernetes_namespace.is_some());
    let is_compressed = backup.is_some_and(|backup| backup.is_compressed());
    let fields = [
        (spec.ui, "ui", Capability::LivePage),
        // The first version of which every build has backups.
        (backup.is_some() && is_first_build, "backup", Capability::Histories),
        (has_lookup, "backup.bucketLookup", Capability::S3Options),
        (has_sse, "backup.sse", Capability::S3Options),
        (omits_checksums, "backup.checksums", Capability::S3Options),
        (accepts_loss, "revert.acceptLoss", Capability::AcceptLoss),
        (has_only, "revert.only", Capability::SelectiveReverts),
        (has_namespace, "revert.kubernetesNamespace", Capability::SelectiveReverts),
        (is_compressed, "backup.compression", Capability::CompressedBackups),
    ];
    let (_, field, needed) =
        fields.into_iter().find(|(is_set, _, it)| *is_set && it.is_missing_in(&spec.version))?;
    Some(format!(
        "the members of version {} do not support spec.{field}: set spec.version to {}, or remove \
         the field",
        spec.version,
        needed.since()
    ))
}

/// Refuses to switch TLS between members on or off while they have data: the stored addresses of
/// the members contain the scheme, and members with and without TLS cannot connect to each other.
fn tls_over_volumes(view: &View<'_>) -> Option<Refusal> {
    let is_plain = view.observed.is_plain.filter(|_| !view.is_preceded)?;
    let is_disabled = view.spec.tls.peer.disabled.is_some();
    let (found, asked, change) = match (is_plain, is_disabled) {
        (true, false) => ("without", "enables it", "with"),
        (false, true) => ("with", "disables it", "without"),
        (true, true) | (false, false) => return None,
    };
    Some(Refusal::Contradiction(format!(
        "the existing members connect {found} TLS, but spec.tls.peer {asked}: set \
         storage.retention.whenDeleted to Retain, delete the RaftCluster, and create it again \
         {change} tls.peer.disabled"
    )))
}

/// The status is no proof of which cluster has the data that matters, so no side is called wrong.
fn mismatch(view: &View<'_>, ids: &BTreeSet<ClusterId>) -> Remedy {
    let holders = |id: &ClusterId| {
        let holds = |ordinal: &Ordinal| {
            let running = view.pod(*ordinal).and_then(|pod| pod.membership.cluster_id());
            let marked = view.volume(*ordinal).and_then(|volume| volume.mark.cluster_id);
            [running, marked].contains(&Some(*id))
        };
        view.pod_names(&Vec::from_iter(view.observed.volumes.keys().copied().filter(holds)))
    };
    let sides = ids.iter().map(|id| match &holders(id)[..] {
        [] => format!("{id} only in the status"),
        pods => format!("{id} on {}", pods.join(", ")),
    });
    let cause = format!(
        "members and volumes belong to different clusters ({}), so the operator changes nothing",
        Vec::from_iter(sides).join("; ")
    );
    if ids.iter().filter(|id| !holders(id).is_empty()).count() == 1 {
        return view.advise(RemedyAction::Recreate, &[], |recreate| {
            format!("{cause}. To continue with the cluster on the volumes, {recreate}")
        });
    }
    view.advise(RemedyAction::SaveSnapshot, &[], |save| {
        format!(
            "{cause}. Each cluster may have keys that the others lack: choose one pod of each, \
             and {save}. Then keep one cluster, and delete the volume claims and pods of the \
             others"
        )
    })
}
