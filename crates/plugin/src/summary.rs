//! What `status` and `backups` show. Their text is rendered from these values alone, so `-o json`
//! has everything that the text has.

mod render;

use etcd_api::holdfast::NamedBackup;
use jiff::Timestamp;
use planner::crd::{Alarm, ConditionType, Reason, RemedyAction};
use planner::observed::reported_time;
use planner::texts;
use serde::Serialize;

use crate::cluster::{Backup, Cluster, Condition, Follow, Leader, Member, Operation};
use crate::cluster::{Proposal, Range};

pub(crate) use render::{Detail, backups, list, tree};

/// The state of a cluster.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Summary {
    pub(crate) namespace: String,
    pub(crate) name: String,
    /// Whether there are no problems.
    pub(crate) well: bool,
    /// Reason of the condition `Ready`.
    state: String,
    ready_members: u32,
    replicas: u32,
    version: Option<String>,
    #[serde(rename = "clusterID")]
    cluster_id: Option<String>,
    created_at: Option<Timestamp>,
    /// Absent while no leader serves.
    leader: Option<Leader>,
    members: Vec<Member>,
    /// What the comparison of the members' data says. Only members know when it was.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) data: Option<String>,
    backup: Option<BackupSummary>,
    follow: Option<Follow>,
    operation: Option<Operation>,
    proposal: Option<Proposal>,
    pub(crate) problems: Vec<Problem>,
    /// Facts that the user should know, although the cluster is well.
    pub(crate) warnings: Vec<Problem>,
    conditions: Vec<Condition>,
}

/// Something that is not as it should be.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub(crate) struct Problem {
    pub(crate) reason: String,
    pub(crate) message: String,
    /// The command to run next.
    pub(crate) next: Option<String>,
}

/// The state of a cluster's backups.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct BackupSummary {
    url: String,
    /// Reason of the condition `BackupReady`.
    state: String,
    ranges: Vec<Range>,
    /// Whether a leader reports the ranges. Otherwise the last one may reach further than it says.
    ranges_confirmed: bool,
    rehearsed_at: Option<Timestamp>,
}

/// What can be restored of a cluster.
#[derive(Debug, Serialize)]
pub(crate) struct Restorable {
    #[serde(flatten)]
    backup: BackupSummary,
    /// Message of the condition `BackupReady`.
    message: Option<String>,
    pub(crate) snapshots: Vec<Snapshot>,
    /// Named backups in the repository that have no `RaftBackup`, as after the loss of a namespace.
    #[serde(rename = "snapshotsWithoutObject", skip_serializing_if = "Vec::is_empty")]
    without_object: Vec<Snapshot>,
}

/// A named backup.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Snapshot {
    pub(crate) name: String,
    state: String,
    message: String,
    revision: Option<String>,
    size_bytes: Option<u64>,
    time: Option<Timestamp>,
    expires_at: Option<Timestamp>,
}

impl Summary {
    pub(crate) fn of(cluster: &Cluster) -> Summary {
        let status = &cluster.status;
        let member = |member: &Member| {
            let volume = status.volumes.actual.get(&member.name).cloned();
            let member = Member { volume, ..member.clone() };
            // The operator lists the members of a sleeping cluster as missing.
            if cluster.spec.replicas == 0 && status.replicas == 0 {
                return Member { phase: "Asleep".to_owned(), last_seen: None, ..member };
            }
            // It serves, and counts as ready once Kubernetes has probed it.
            if member.phase == "Ready" && member.ready == Some(false) {
                return Member { phase: "PodNotReady".to_owned(), ..member };
            }
            member
        };
        let problems = problems(cluster);
        Summary {
            namespace: cluster.metadata.namespace.clone(),
            name: cluster.name().to_owned(),
            well: problems.is_empty(),
            state: reason(cluster.condition(ConditionType::Ready)),
            ready_members: status.ready_members,
            replicas: cluster.spec.replicas,
            version: status.versions.current.clone(),
            cluster_id: status.cluster_id.clone(),
            created_at: cluster.metadata.creation_timestamp,
            leader: status.leader.clone().filter(|_| cluster.has_quorum()),
            members: status.members.iter().map(member).collect(),
            data: cluster
                .condition(ConditionType::DataConsistent)
                .filter(|it| !it.is_false())
                .map(|it| it.message.clone()),
            backup: BackupSummary::of(cluster),
            follow: status.follow.clone(),
            operation: status.operation.clone(),
            proposal: status.proposal.clone().or_else(|| cluster.revert_proposal()),
            problems,
            warnings: warnings(cluster),
            conditions: status.conditions.clone(),
        }
    }
}

impl BackupSummary {
    fn of(cluster: &Cluster) -> Option<BackupSummary> {
        Some(BackupSummary {
            url: cluster.text("/backup/url")?.to_owned(),
            state: reason(cluster.condition(ConditionType::BackupReady)),
            ranges: cluster.ranges(),
            ranges_confirmed: cluster.has_quorum(),
            rehearsed_at: cluster.status.backup.rehearsed_at,
        })
    }
}

impl Restorable {
    /// `None` without `spec.backup`. `backups` may include those of other clusters. `stored` are
    /// the named backups that the leader has found in the repository.
    pub(crate) fn of(
        cluster: &Cluster,
        backups: &[Backup],
        stored: &[NamedBackup],
    ) -> Option<Restorable> {
        let mut own: Vec<&Backup> =
            backups.iter().filter(|backup| backup.spec.cluster == cluster.name()).collect();
        own.sort_by_key(|backup| backup.status.time.or(backup.metadata.creation_timestamp));
        let snapshot = |backup: &Backup| Snapshot {
            name: backup.metadata.name.clone(),
            state: reason(backup.complete()),
            message: backup.complete().map(|it| it.message.clone()).unwrap_or_default(),
            revision: backup.status.revision.clone(),
            size_bytes: backup.status.size_bytes.as_ref().and_then(|size| size.parse().ok()),
            time: backup.status.time,
            expires_at: backup.status.expires_at,
        };
        let lacks_object = |named: &&NamedBackup| {
            own.iter().all(|backup| backup.status.snapshot.as_ref() != Some(&named.name))
        };
        let without_object = stored.iter().filter(lacks_object).map(|named| Snapshot {
            name: named.name.clone(),
            state: "NoObject".to_owned(),
            message: format!("in lineage {:016x} of the repository", named.history),
            revision: Some(named.revision.to_string()),
            size_bytes: Some(named.size_bytes),
            time: reported_time(named.taken_milliseconds).map(whole_seconds),
            expires_at: reported_time(named.until_milliseconds).map(whole_seconds),
        });
        Some(Restorable {
            without_object: without_object.collect(),
            backup: BackupSummary::of(cluster)?,
            message: cluster.condition(ConditionType::BackupReady).map(|it| it.message.clone()),
            snapshots: own.into_iter().map(snapshot).collect(),
        })
    }
}

fn whole_seconds(time: Timestamp) -> Timestamp {
    Timestamp::from_second(time.as_second()).unwrap_or(time)
}

fn reason(condition: Option<&Condition>) -> String {
    condition.map_or("Unknown", |condition| &condition.reason).to_owned()
}

fn problem(reason: &str, message: &str, next: Option<String>) -> Problem {
    Problem { reason: reason.to_owned(), message: message.to_owned(), next }
}

/// Returns what keeps a cluster from being well, the most urgent first.
fn problems(cluster: &Cluster) -> Vec<Problem> {
    let mut problems = Vec::new();
    if cluster.metadata.deletion_timestamp.is_some() {
        problems.push(problem("Deleting", "the RaftCluster is being deleted", None));
    }
    if !cluster.is_observed() || cluster.condition(ConditionType::Ready).is_none() {
        let message = "waiting for the operator to read the specification; if this lasts, the \
                       operator does not run or does not manage this namespace";
        problems.push(problem("NotObserved", message, Some(cluster.command("check"))));
    }
    for kind in ConditionType::ALL {
        let Some(condition) = cluster.condition(kind).filter(|it| is_bad(kind, it)) else {
            continue;
        };
        // Several conditions often report one cause.
        let is_same =
            |it: &Problem| it.reason == condition.reason || it.message.contains(&condition.message);
        if !problems.iter().any(is_same) {
            let next = next(cluster, kind, condition);
            let subject = if kind == ConditionType::TLSReady { "Certificate" } else { "" };
            let reason = format!("{subject}{}", condition.reason);
            problems.push(problem(&reason, &condition.message, next));
        }
    }
    if let Some(proposal) = cluster.revert_proposal()
        && !problems.iter().any(|known| known.message.contains(&proposal.id))
    {
        problems.push(problem("WaitingForUser", &proposal.text, Some(cluster.command("revert"))));
    }
    // Each condition shows only its most urgent problem.
    for remedy in &cluster.status.remedies {
        if !problems.iter().any(|known| known.message.contains(&remedy.text)) {
            problems.push(problem("Remedy", &remedy.text, None));
        }
    }
    problems
}

fn is_bad(kind: ConditionType, condition: &Condition) -> bool {
    let is_one_of = |reasons: &[Reason]| reasons.iter().any(|it| condition.has_reason(*it));
    match kind {
        ConditionType::Ready => !condition.is_true(),
        ConditionType::Available => condition.is_false() && !is_one_of(&[Reason::Hibernated]),
        ConditionType::Degraded | ConditionType::Stalled => condition.is_true(),
        ConditionType::StorageReady
        | ConditionType::TLSReady
        | ConditionType::BackupReady
        | ConditionType::DataConsistent
        | ConditionType::ClusterIDConsistent => condition.is_false(),
        ConditionType::AuthEnabled => is_one_of(&[Reason::PasswordMissing, Reason::OperatorDenied]),
        ConditionType::Following => {
            condition.is_false() && !is_one_of(&[Reason::Promoted, Reason::NotRequested])
        }
        ConditionType::Restored => is_one_of(&[Reason::RestoreFailed, Reason::Unsupported]),
        ConditionType::Reverted => condition.is_false(),
        // Other conditions report the same, or these are no problems.
        ConditionType::Progressing
        | ConditionType::MembersUpdated
        | ConditionType::ScaleComplete
        | ConditionType::Promoted
        | ConditionType::Adopted
        | ConditionType::ApprovalNeeded
        | ConditionType::MajorityAtRisk
        | ConditionType::NewerBackups
        | ConditionType::FieldsIgnored => false,
    }
}

/// Returns the command that helps with a bad condition.
fn next(cluster: &Cluster, kind: ConditionType, condition: &Condition) -> Option<String> {
    let is_one_of = |reasons: &[Reason]| reasons.iter().any(|it| condition.has_reason(*it));
    let is_about_members = matches!(kind, ConditionType::Ready | ConditionType::Available);
    let updated = cluster.condition(ConditionType::MembersUpdated);
    let awaited =
        cluster.advised_pod(RemedyAction::DeletePod).or(texts::pod_to_delete(&condition.message));
    let lacks_space = match &cluster.status.alarm {
        Some(alarm) => *alarm == format!("{:?}", Alarm::NoSpace),
        None => texts::tells_of_no_space(&condition.message),
    };
    let silent = cluster.status.members.iter().find(|member| member.last_seen.is_some());
    Some(if is_about_members && cluster.spec.paused {
        cluster.command("resume")
    } else if is_one_of(&[
        Reason::Blocked,
        Reason::CannotStore,
        Reason::SourceReturned,
        Reason::SourceWrites,
        Reason::NotMarked,
        Reason::ServiceDeleted,
    ]) {
        // The message has the remedy.
        return None;
    } else if let Some(command) = cluster.obstacle_command().filter(|_| is_about_members) {
        command
    } else if (is_one_of(&[Reason::DataLost]) && cluster.status.obstacle.is_none())
        || (is_about_members && cluster.status.proposal.is_some())
    {
        cluster.command("recover")
    } else if is_one_of(&[Reason::AlarmRaised]) && lacks_space {
        cluster.command("top")
    } else if is_one_of(&[Reason::JobFailing]) {
        match cluster.status.revert.as_ref().is_some_and(|revert| revert.failures > 0) {
            true => cluster.command("revert") + " --cancel",
            false => cluster.kubectl(&format!("describe job {}-revert", cluster.name())),
        }
    } else if kind == ConditionType::Reverted {
        cluster.command("revert")
    } else if let Some(pod) = awaited
        && is_about_members
        && updated.is_some_and(|it| it.has_reason(Reason::WaitingForUser))
    {
        cluster.kubectl(&format!("raft restart {} {pod}", cluster.name()))
    } else if let Some(member) = silent
        && is_one_of(&[Reason::Repairing, Reason::MemberDown, Reason::NoLeader])
    {
        cluster.kubectl(&format!("describe pod {}", member.name))
    } else if is_one_of(&[Reason::NotRestorable, Reason::RehearsalBlocked]) {
        cluster.kubectl(&format!("describe cronjob {}-rehearsal", cluster.name()))
    } else if is_one_of(&[
        Reason::Bootstrapping,
        Reason::Scaling,
        Reason::Updating,
        Reason::Resizing,
        Reason::Recovering,
        Reason::FirstBackup,
        Reason::Copying,
    ]) {
        cluster.command("status") + " --wait"
    } else if is_one_of(&[Reason::InvalidSpec, Reason::UnsupportedVersion])
        || is_one_of(&[Reason::DowngradeForbidden, Reason::RestoreFailed])
    {
        cluster.kubectl(&format!("edit raftcluster {}", cluster.name()))
    } else if matches!(kind, ConditionType::Following | ConditionType::Restored)
        || is_one_of(&[Reason::CutOff, Reason::Parted])
    {
        return None;
    } else {
        cluster.command("check")
    })
}

fn warnings(cluster: &Cluster) -> Vec<Problem> {
    let mut warnings = Vec::new();
    if cluster.spec.paused {
        let message = "the operator neither repairs nor changes this cluster";
        warnings.push(problem("Paused", message, Some(cluster.command("resume"))));
    }
    if cluster.spec.replicas == 0 && cluster.status.replicas == 0 {
        let message = "the cluster serves nobody; its volumes are kept";
        warnings.push(problem("Hibernated", message, Some(cluster.command("wake"))));
    }
    // With a quorum, the condition `FieldsIgnored` says so.
    if !cluster.spec.lost.is_empty() && !cluster.has_quorum() {
        let message = format!("spec.lost declares {} lost for good", cluster.spec.lost.join(", "));
        warnings.push(problem("DeclaredLost", &message, None));
    }
    if let Ok(Some(old)) = crate::adoption::record::in_annotation(cluster) {
        let message = "the operator does not know of this adoption, so a chart can undo it";
        warnings.push(problem(
            "NotHandedOver",
            message,
            Some(crate::adoption::command(cluster, &old)),
        ));
    }
    // A standby gets its users from its source.
    if cluster.status.users.foreign > 0 && cluster.field("/follow").is_none() {
        let message = "the credentials of another cluster's RaftUsers work here, and nobody \
                       manages them: delete their users, and their roles that begin with raftuser:";
        let list = format!("{} -- user list", cluster.command("ctl"));
        warnings.push(problem("ForeignUsers", message, Some(list)));
    }
    let ignored = cluster.condition(ConditionType::FieldsIgnored);
    // An old status may be about fields that are gone.
    let ignored = ignored.filter(|it| it.is_true() && cluster.is_observed());
    let restored = cluster.condition(ConditionType::Restored);
    let risks = [ConditionType::MajorityAtRisk, ConditionType::NewerBackups];
    let others = restored.filter(|it| it.has_reason(Reason::OtherBackups));
    // The other reasons are problems, which other conditions have too.
    let lesser = [Reason::NotRequested, Reason::Released, Reason::NotRecorded];
    let adopted = cluster.condition(ConditionType::Adopted);
    let adopted = adopted.filter(|it| lesser.iter().any(|reason| it.has_reason(*reason)));
    let conditions = ignored
        .into_iter()
        .chain(others)
        .chain(adopted)
        .chain(risks.into_iter().filter_map(|kind| cluster.condition(kind)));
    warnings.extend(conditions.map(|it| problem(&it.reason, &it.message, None)));
    let warning = cluster.status.backup.warning.as_ref();
    warnings.extend(warning.map(|text| problem("BackupWarning", text, None)));
    warnings
}
