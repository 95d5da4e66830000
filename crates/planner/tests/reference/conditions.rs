//! Describes conditions and events. The meanings are the comments of the enums' variants.
//!
//! Nothing can be missing: the scripts and the model pass every status to [`assert_documented`],
//! and [`page`] fails if a reason belongs to no condition.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use planner::crd::{ConditionStatus, ConditionType, RaftClusterStatus, Reason};

const CONDITIONS: &str = include_str!("../../src/crd/condition.rs");
const BACKUPS: &str = include_str!("../../src/crd/raft_backup.rs");
const USERS: &str = include_str!("../../src/crd/raft_user.rs");
const EVENTS: &str = include_str!("../../src/step/event.rs");

const STATES: [ConditionStatus; 3] =
    [ConditionStatus::True, ConditionStatus::False, ConditionStatus::Unknown];

/// Conditions of a RaftBackup: type, enum of the reasons, the reason for `True`, and meaning.
const BACKUP_CONDITIONS: [(&str, &str, &str, &str); 2] = [
    (
        "Complete",
        "BackupReason",
        "Complete",
        "The backup is stored, and is kept until `status.expiresAt`.",
    ),
    (
        "KeepDaysApplied",
        "KeepReason",
        "Applied",
        "`status.expiresAt` follows from `spec.keepDays`. Only present once the backup is stored.",
    ),
];

const HEAD: &str = "# Conditions and events

The operator reports the state of a [RaftCluster](raftcluster.md), a [RaftBackup](raftbackup.md)
and a [RaftUser](raftuser.md) in `status.conditions`, and changes as events. Programs may match on
types and reasons. Messages name the cause and the remedy, and may change.

```sh
kubectl describe raftcluster demo                           # conditions and recent events
kubectl wait raftcluster demo --for=condition=Available     # waits until clients are served
```

## Conditions of a RaftCluster
";

/// Returns the reasons that a condition has with each of [`STATES`].
#[rustfmt::skip]
fn reasons(kind: ConditionType) -> [&'static [Reason]; 3] {
    use Reason::*;
    match kind {
        ConditionType::Ready => [
            &[Healthy, Paused, Hibernated],
            &[Bootstrapping, Scaling, Updating, Resizing, Repairing, NoLeader, QuorumLost, DataLost,
              Recovering, Hibernated, Paused, Unreachable, OperatorDenied, InvalidSpec, Mismatch,
              UnsupportedVersion, DowngradeForbidden, AlarmRaised, CannotStore, Blocked,
              NoEndpoints, Adopting, NotFollowing, Copying, CutOff, CopyingAgain, Parted,
              SourceWrites, SourceReturned, NotMarked],
            &[Unreachable],
        ],
        ConditionType::Adopted => [
            &[TakenOver],
            &[NotRequested, Adopting, SourceReturned, SourceWrites, NotMarked, Released,
              ServiceDeleted, NotRecorded],
            &[Unreachable],
        ],
        ConditionType::Available => [
            &[QuorumHealthy],
            &[Bootstrapping, NoLeader, QuorumLost, DataLost, Recovering, Hibernated, CannotStore,
              NoEndpoints, AlarmRaised, Mismatch, Copying],
            &[Unreachable, OperatorDenied],
        ],
        ConditionType::Progressing => [
            &[Bootstrapping, ScalingOut, ScalingIn, Updating, Resizing, Repairing],
            &[Reconciled, Paused, DeadlineExceeded, InvalidSpec, Mismatch, UnsupportedVersion,
              DowngradeForbidden, Blocked],
            &[],
        ],
        ConditionType::Degraded => [
            &[AlarmRaised, MemberDown, CannotStore, LearnerStuck, SpreadViolated, CutOff, Parted,
              SourceWrites, SourceReturned, NotMarked, ServiceDeleted],
            &[AllMembersServe, NoLeader],
            &[OperatorDenied],
        ],
        ConditionType::MembersUpdated => [
            &[AllUpdated],
            &[Updating, WaitingForQuorum, WaitingForUser, UnsupportedVersion, DowngradeForbidden,
              InvalidSpec, Blocked],
            &[],
        ],
        ConditionType::ScaleComplete => [
            &[AsRequested, Hibernated],
            &[ScalingOut, ScalingIn],
            &[NoLeader],
        ],
        ConditionType::StorageReady => [
            &[Bound],
            &[VolumePending, VolumeLost, Resizing, ResizeRefused],
            &[],
        ],
        ConditionType::TLSReady => [&[Valid, Off], &[Missing, Invalid, Expiring], &[]],
        ConditionType::AuthEnabled => [
            &[Enabled, Switching, PasswordMissing, OperatorDenied],
            &[Disabled, Switching, PasswordMissing],
            &[NoLeader],
        ],
        ConditionType::Following => [
            &[InStep],
            &[NotFollowing, Copying, Behind, CutOff, CopyingAgain, Parted, Promoted, NotRequested],
            &[NoLeader],
        ],
        ConditionType::Promoted => [&[Promoted], &[NotRequested, Promoting], &[]],
        ConditionType::BackupReady => [
            &[Current],
            &[FirstBackup, Late, Denied, Failing, NotRestorable, RehearsalBlocked],
            &[NoLeader],
        ],
        ConditionType::Restored => [
            &[Restored],
            &[Restoring, RestoreFailed, NoBackups, VolumesKept, NotNeeded, OtherBackups,
              Unsupported],
            &[NoLeader],
        ],
        ConditionType::Reverted => [
            &[Reverted],
            &[Counting, WaitingForUser, Reverting, JobFailing, DeletedAgain],
            &[],
        ],
        ConditionType::ClusterIDConsistent => [&[Consistent], &[Mismatch], &[]],
        ConditionType::DataConsistent => [&[Equal], &[Diverged, Disputed], &[NotCompared]],
        ConditionType::Stalled => [
            &[DeadlineExceeded, DataLost, InvalidSpec, Mismatch, UnsupportedVersion,
              DowngradeForbidden, Blocked],
            &[Reconciled],
            &[],
        ],
        ConditionType::ApprovalNeeded => [&[WaitingForUser], &[], &[]],
        ConditionType::FieldsIgnored => [&[NoEffect], &[], &[]],
        ConditionType::NewerBackups => [&[OtherBackups], &[], &[]],
        ConditionType::MajorityAtRisk => [&[SameNode, SameZone], &[], &[]],
    }
}

/// Asserts that the page lists every condition of a status with its reason.
pub(crate) fn assert_documented(status: &RaftClusterStatus) {
    for found in &status.conditions {
        let mut listed = STATES.iter().zip(reasons(found.r#type));
        assert!(
            listed
                .any(|(state, reasons)| *state == found.status && reasons.contains(&found.reason)),
            "tests/reference/conditions.rs lacks {found:?}"
        );
    }
}

/// Returns the page about conditions and events.
pub(super) fn page() -> String {
    let (kinds, meanings) = (variants(CONDITIONS, "ConditionType"), variants(CONDITIONS, "Reason"));
    assert_eq!(kinds.len(), ConditionType::ALL.len(), "ConditionType::ALL is incomplete");
    let mut unused: BTreeSet<&str> = meanings.iter().map(|(name, _)| *name).collect();
    let table = "| status | reason | meaning |\n| --- | --- | --- |";
    let mut text = HEAD.to_owned();
    for kind in ConditionType::ALL {
        writeln!(text, "\n### {kind:?}\n\n{}\n\n{table}", meaning(&kinds, &kind)).unwrap();
        for (state, reasons) in STATES.iter().zip(reasons(kind)) {
            for reason in reasons {
                unused.remove(format!("{reason:?}").as_str());
                let meaning = meaning(&meanings, reason);
                writeln!(text, "| {state:?} | `{reason:?}` | {meaning} |").unwrap();
            }
        }
    }
    assert!(unused.is_empty(), "no condition lists the reasons {unused:?}");

    text.push_str("\n## Conditions of a RaftBackup\n");
    for (kind, reasons, holds, what) in BACKUP_CONDITIONS {
        writeln!(text, "\n### {kind}\n\n{what}\n\n{table}").unwrap();
        for (name, meaning) in variants(BACKUPS, reasons) {
            let state = if name == holds { ConditionStatus::True } else { ConditionStatus::False };
            writeln!(text, "| {state:?} | `{name}` | {meaning} |").unwrap();
        }
    }

    text.push_str(
        "\n### Ready and Stalled\n\nFor Helm and Flux, with the reason of `Complete`. `Ready` is \
         true if that is `Complete` or `Expired`, and `Stalled` if it is `Missing` or `Damaged`.\n",
    );
    writeln!(text, "\n## The condition Ready of a RaftUser\n\n{table}").unwrap();
    for (name, meaning) in variants(USERS, "UserReason") {
        let state = if name == "Applied" { ConditionStatus::True } else { ConditionStatus::False };
        writeln!(text, "| {state:?} | `{name}` | {meaning} |").unwrap();
    }

    text.push_str("\n## Remedies\n\nThe values of `status.remedies[].action`.\n\n");
    text.push_str("| action | meaning |\n| --- | --- |\n");
    for (name, meaning) in variants(include_str!("../../src/crd/remedy.rs"), "RemedyAction") {
        writeln!(text, "| `{name}` | {meaning} |").unwrap();
    }
    text.push_str("\n## Events\n\n| reason | meaning |\n| --- | --- |\n");
    for (name, meaning) in variants(EVENTS, "EventReason") {
        writeln!(text, "| `{name}` | {meaning} |").unwrap();
    }
    text
}

fn meaning<'a>(variants: &'a [(&str, String)], value: &impl std::fmt::Debug) -> &'a str {
    &variants.iter().find(|(name, _)| *name == format!("{value:?}")).unwrap().1
}

/// Returns the variants of an enum in a source file, each with its comment.
fn variants<'a>(source: &'a str, name: &str) -> Vec<(&'a str, String)> {
    let (_, rest) = source.split_once(&format!("pub enum {name} {{\n")).unwrap();
    let mut variants = Vec::new();
    let mut comment = Vec::new();
    for line in rest.lines().map(str::trim).take_while(|line| *line != "}") {
        if let Some(text) = line.strip_prefix("/// ") {
            comment.push(text);
        } else {
            let variant = line.strip_suffix(',').filter(|_| !comment.is_empty());
            let variant = variant.unwrap_or_else(|| panic!("no variant with a comment: {line}"));
            variants.push((variant, std::mem::take(&mut comment).join(" ")));
        }
    }
    variants
}
