//! The decisions of the Kubernetes operator, as a pure function.
//!
//! [`plan()`] takes the specification of a [`crd::RaftCluster`] and its [`observed::Observed`]
//! state. It returns at most one [`step::Step`], the new status, and events. The crate `operator`
//! observes, executes the step, and calls it again. This crate has no Kubernetes client, so scripts
//! and a model of Kubernetes test every decision without one.
//!
//! Each module imports only those above it:
//!
//! ```text
//!   crd        the custom resources: specification, status, validation rules
//!   adopt      the adoption of an etcd: its objects, and the steps of the plugin and the operator
//!   observed   the input: pods, volumes, the member list, …, and queries about them
//!   step       the output: steps and events
//!   decide     the order of the checks, and one file for each: roll, scale, repair, recover, …
//!   users      RaftUsers: their own steps and status
//!   status     conditions, the operation in progress, and events about their changes
//!   plan       spec + Observed ─► decide ─► status ─► Plan
//! ```
//!
//! [`replacement`] stands apart: it prepares and reads the dry runs of the operator and the plugin.
//!
//! # Contract
//!
//! 1. Equal input gives equal plans. The planner has no memory except the status, and no clock
//!    except [`observed::Observed::now`].
//! 2. A step leaves nothing to decide. The caller may crash before or after it, or execute it
//!    twice: objects to delete are named by UID, members by an ID that is never reused.
//! 3. Observed Kubernetes objects may be stale. The member list may not: a leader confirmed it
//!    during the same observation, or it is absent.
//! 4. The caller writes the status on the condition that the object has not changed, so that a
//!    stale view never overwrites a newer one.
//! 5. A plan counts only if its [`Plan::requirements`] are met. Otherwise the caller plans again.
//!
//! # Invariants
//!
//! - A cluster is bootstrapped only if no cluster ID exists: not in the status, not on a volume,
//!   not in a member. No other step follows before the ID is in the status. The first member is
//!   recorded on its volume beforehand, and no other is chosen while that one may have bootstrapped
//!   the cluster. Each volume that may hold data has answered first (`decide::bootstrap`).
//! - The loss of the status only delays: what cannot be observed again is on the volume claims.
//! - A change of the pods that cannot work, or fails on the first member, is not in the
//!   StatefulSet. All other work continues with the last working template (`decide::change`).
//! - A step that has failed comes after all steps that do not depend on it.
//! - A member is removed only if the remaining ones form a quorum. A pod is restarted only if a
//!   quorum serves without it, except the pod of a single member, where waiting would not help.
//!   Only members that can store entries count (`observed::fitness`).
//! - No step releases the last copy of data or backups, or gives up something that works for
//!   something that Kubernetes will refuse (`decide::harm`).
//! - What a cluster needs to return lives as long as its volumes (`decide::retention`).
//! - A volume is deleted only if its member is not in the member list of the same observation.
//! - Volumes of members that someone else removed are deleted one at a time (`decide::removed`).
//! - Data counts as lost only if its volume claim is gone, if it was on a single node that is
//!   gone, or if its member reports damage. Unknown data does not count as lost.
//! - There is at most one learner, and the operator makes at most one pod unavailable. The leader's
//!   pod restarts last, after leadership has been transferred.
//! - Only the specification sets the goal, never the observed state. No state is final.
//! - Without a leader, members stay as they are, and volumes only grow. Only pods that serve nobody
//!   are updated, so that a correction reaches them (`decide::leaderless`). If all members refuse
//!   the operator, their probes replace the member list for restarts (`decide::auth`).
//! - A survivor of a lost majority begins a new cluster only if the user approved it, and if the
//!   others can never elect a leader (`decide::recover`).
//! - A cluster with `spec.restore` begins empty only if that names no state and no other cluster
//!   (`decide::restore`).
//! - A revert writes only the changes that the user approved, and each approval works once
//!   (`decide::revert`).
//! - Volumes grow one at a time, the leader's last. They are never asked to be smaller than they
//!   are.
//! - A member moves to a volume of another StorageClass only if the specification has changed, and
//!   while all other members are healthy.
//! - No version runs that cannot read the data of the highest version that ever ran.
//! - Authentication is turned on only when all pods have the operator's token.
//! - A cluster that follows another one is promoted only while `spec.follow.promote` is true, and
//!   the attempt is in the status before the other cluster stops taking writes.
//!
//! # Decisions
//!
//! - **Pods before members.** A pod with an empty volume waits to be added, so that the member list
//!   never contains a learner that cannot start.
//! - **Any pod that is ready is added.** A pod that cannot run blocks neither the bootstrap nor the
//!   members after it, if its volume is new.
//! - **Same ordinal, new identity.** A member that lost its data is removed, and a new member joins
//!   under the same pod name, because StatefulSets cannot have gaps.
//! - **Leadership transfers have a deadline.** The operator retries a transfer until the operation
//!   is overdue. Then it restarts the leader anyway: an election costs less than an operation that
//!   never ends.
//! - **Rounded lag.** The status shows a negligible lag as zero, and others as a power of two.
//!   Otherwise each write to the cluster would also change the status.

pub mod adopt;
pub mod crd;
mod decide;
pub mod observed;
mod ownership;
mod plan;
pub mod replacement;
mod status;
pub mod step;
pub mod users;

pub use decide::certificate::step_for as certificate_step;
pub use decide::on_demand::{
    BackupAnswer, BackupRequest, Integrity, backup_request, backup_status, former_repository,
    former_url,
};
pub use ownership::{CLAIM_PATIENCE, Contest, ContestStep};
pub use plan::{Pause, Plan, is_idle, plan};
pub use status::unknown;
pub use versions::{Capability, Version, texts};
