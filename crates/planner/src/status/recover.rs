//! Reports the recovery of a lost majority, in the status and in events.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use crate::crd::{
    ConditionStatus, MemberStatus, RaftClusterStatus, Reason, RecoveryStatus, Remedy, RemedyAction,
};
use crate::decide::recover::{Assessment, assess, continued, new_id, obstacle, step};
use crate::observed::{
    Membership, ObservedPod, Ordinal, StorageFault, View, has_former_data, recovery_due_at,
};
use crate::step::{Event, EventReason, Next, PublishAfter, Severity};

/// Fills in the fields of the status about a recovery, and returns what the user can do for it.
pub(super) fn report(view: &View<'_>, status: &mut RaftClusterStatus) -> Option<Remedy> {
    let before = &view.observed.cluster.status;
    status.former_cluster_ids.clone_from(&before.former_cluster_ids);

    if let Some(id) = new_id(view) {
        status.former_cluster_ids.extend(before.cluster_id.clone());
        if view.leader_report().is_none() {
            // Those were the voters of the lost cluster.
            status.quorum = None;
        }
        status.cluster_id = Some(id.to_string());
        // A survivor may lead the new cluster in the same term as the lost one.
        status.leader.take_if(|_| view.leader_report().is_none());
        if let Some(leader) = &mut status.leader {
            leader.since = Time(view.observed.now);
        }
        // The token stays: it is a flag of the pods, and a change would restart the only member.
        return None;
    }
    let assessment = assess(view);
    status.recovery = match (&before.recovery, &assessment) {
        (Some(recovery), _) => continued(view, recovery),
        (None, Assessment::Proposal(proposal, recovery))
            if view.spec.approve.as_ref() == Some(&proposal.id) && !view.spec.paused =>
        {
            Some(RecoveryStatus::clone(recovery))
        }
        (None, _) => None,
    };
    let found = match (&status.recovery, assessment) {
        (Some(recovery), _) => obstacle(view, recovery)?,
        (None, Assessment::Proposal(proposal, _)) => {
            let text = proposal.text.clone();
            status.proposal = Some(proposal);
            return Some(Remedy { action: RemedyAction::Approve, members: Vec::new(), text });
        }
        (None, Assessment::Uncertain(found) | Assessment::Futile(found)) => found,
        (None, Assessment::None) => return None,
    };
    status.obstacle = Some(found.status);
    damage_remedy(view).or(found.remedy)
}

/// Returns the node on which a member last answered.
pub(super) fn data_node(
    pod: Option<&ObservedPod>,
    before: Option<&MemberStatus>,
    member_id: Option<&String>,
) -> Option<String> {
    let is_it = |pod: &&ObservedPod| match &pod.membership {
        Membership::Member { member_id: found, .. } => Some(&found.to_string()) == member_id,
        Membership::Silent | Membership::Awaiting(_) => false,
    };
    let last = before.filter(|before| before.member_id.as_ref() == member_id);
    let last = || last.and_then(|before| before.data_node.clone());
    member_id?;
    pod.filter(is_it).and_then(|pod| pod.node.clone()).or_else(last)
}

/// Adds what can be done about a lost majority to the condition `Available`.
pub(super) fn explain(
    view: &View<'_>,
    status: &RaftClusterStatus,
    (state, reason, text): (ConditionStatus, Reason, String),
) -> (ConditionStatus, Reason, String) {
    if state == ConditionStatus::True || reason == Reason::OperatorDenied && new_id(view).is_some()
    {
        return (state, reason, text);
    }
    if let Some(recovery) = &view.observed.cluster.status.recovery {
        let text = match step(view) {
            Next::WaitFor(wait) => wait,
            Next::Suggest(remedy) | Next::WaitForUser(remedy) | Next::Delegate(_, remedy) => {
                remedy.text
            }
            Next::Step(_) | Next::Nothing => {
                format!("{} is starting the recovered cluster as its only member", recovery.member)
            }
        };
        return (ConditionStatus::False, Reason::Recovering, text);
    }
    let text = match assess(view) {
        Assessment::Futile(_) if let Some(remedy) = damage_remedy(view) => {
            format!("{text}; {}", remedy.text)
        }
        Assessment::None | Assessment::Futile(_) => {
            match (reason, recovery_due_at(view.spec, status)) {
                (Reason::QuorumLost | Reason::DataLost, Some(due)) if view.observed.now < due => {
                    format!(
                        "{text}; if this lasts until {due:.0} (repair.replaceAfterSeconds), the \
                         operator proposes a recovery without the missing members"
                    )
                }
                _ => text,
            }
        }
        Assessment::Uncertain(obstacle) => format!("{text}; {}", obstacle.status.text),
        Assessment::Proposal(proposal, _) => match &view.spec.approve {
            Some(other) if *other != proposal.id => format!(
                "{text}; {}, not to {other}, which matches no current proposal",
                proposal.text
            ),
            Some(_) | None => format!("{text}; {}", proposal.text),
        },
    };
    (state, reason, text)
}

/// Names the way to the backups if all members with data report damage.
fn damage_remedy(view: &View<'_>) -> Option<Remedy> {
    let members = view.observed.cluster.status.members.iter().filter(|it| it.member_id.is_some());
    let members = Vec::from_iter(members.map(|member| Ordinal(member.ordinal)));
    let are_damaged = members.iter().all(|at| view.fault(*at) == Some(StorageFault::Damaged));
    if members.is_empty() || !are_damaged || view.spec.backup.is_none() {
        return None;
    }
    let recover = view.kubectl(&format!("raft recover {}", view.observed.cluster.name));
    let goal = "to abandon the damaged files and recover from the backups";
    Some(view.advise(RemedyAction::DeleteVolumes, &members, |delete| {
        format!("{goal}, {delete} and then {recover}")
    }))
}

/// Returns the events for changes of the status.
pub(super) fn changes(view: &View<'_>, after: &RaftClusterStatus) -> Vec<Event> {
    let before = &view.observed.cluster.status;
    let mut events = Vec::new();
    let mut add = |reason, severity, message| {
        events.push(Event { reason, severity, message, publish_after: PublishAfter::Status });
    };
    let is_same = |id: &String| before.proposal.as_ref().is_some_and(|known| known.id == *id);
    if let Some(proposal) = &after.proposal {
        if !is_same(&proposal.id) {
            let text = proposal.text.clone();
            add(EventReason::RecoveryProposed, Severity::Warning, text);
        }
        let is_new = before.observed_generation != after.observed_generation;
        let is_other = |id: &&String| is_new && **id != proposal.id;
        if let Some(other) = view.spec.approve.as_ref().filter(is_other) {
            let text = format!("spec.approve is {other}, but the proposal is {}", proposal.id);
            add(EventReason::RefusedUnsafeAction, Severity::Warning, text);
        }
    }
    match (&before.recovery, &after.recovery) {
        (None, Some(recovery)) => {
            let text = format!(
                "{} starts the recovered cluster: {} is approved",
                recovery.member, recovery.id
            );
            add(EventReason::RecoveryApproved, Severity::Warning, text);
        }
        (Some(recovery), None) if before.cluster_id == after.cluster_id => {
            let text =
                format!("{} was cancelled: the members or the backups have changed", recovery.id);
            add(EventReason::RefusedUnsafeAction, Severity::Warning, text);
        }
        (Some(recovery), None) => {
            let id = after.cluster_id.as_deref().unwrap_or_default();
            let text = format!(
                "{} started the recovered cluster {id}; the other members will join it",
                recovery.member
            );
            add(EventReason::ClusterRecovered, Severity::Normal, text);
        }
        (None, None) | (Some(_), Some(_)) => {}
    }
    events
}

/// Describes the data of a lost cluster that a volume holds, if a member has reported it.
pub(super) fn old_data(view: &View<'_>, ordinal: Ordinal) -> String {
    match view.observed.recover.reports.get(&ordinal) {
        Some(report) if has_former_data(view, ordinal) => {
            format!(", which had the lost cluster's data up to revision {}", report.revision)
        }
        Some(_) | None => String::new(),
    }
}
