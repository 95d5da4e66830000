//! The gRPC service `Admission` of `proto/holdfast`, once this member has joined a cluster.

use std::sync::Arc;

use backup::lost::{LostBackups, LostCluster};
use datadir::{DataDir, Decision, Fate, MemberIds, Recovery};
use etcd_api::holdfast::admission_server::Admission;
use etcd_api::holdfast::storage::Cause;
use etcd_api::holdfast::{
    FormRequest, FormResponse, LatestBackupRequest, LatestBackupResponse, RecoverRequest,
    RecoverResponse, RetireRequest, RetireResponse, StateRequest, StateResponse, Storage,
};
use member::Identity;
use raft::RoleKind;
use replica::{Behind, Published, Resource};
use services::Sender;
use settings::{ClusterStart, Config};
use tokio::sync::{Mutex, Notify};
use tonic::{Request, Response, Status};
use tracing::warn;

use crate::admission::first_members;
use crate::bootstrap;
use crate::layout;

/// Maximum length of an approval in bytes.
const APPROVAL_BYTES_MAX: usize = 64;

/// Number of log entries by which a follower may be behind while the leader gives a summary.
const LAG_ENTRIES_MAX: u64 = 1000;

/// The service once the member has joined a cluster.
#[derive(Clone, Debug)]
pub(crate) struct Admitted {
    pub(crate) checks: services::Admission,
    pub(crate) decisions: Arc<Decisions>,
}

/// Records what is to become of this member, if its cluster is lost.
#[derive(Debug)]
pub(crate) struct Decisions {
    data_dir: DataDir,
    /// Whether this member waits for admission if it starts without data.
    can_wait: bool,
    /// The recorded decision. There can be only one, because the process ends.
    made: Mutex<Option<Decision>>,
    ending: Notify,
    pub(crate) backups: LostBackups,
}

impl Decisions {
    pub(crate) fn new(config: &Config) -> Decisions {
        Decisions {
            data_dir: layout::data_dir_of(config),
            can_wait: matches!(config.cluster.start, ClusterStart::Join(_)),
            made: Mutex::default(),
            ending: Notify::new(),
            backups: LostBackups::new(config),
        }
    }

    /// Waits until a decision is on disk. The process must end then.
    pub(crate) async fn made(&self) {
        self.ending.notified().await;
    }

    async fn make(&self, decision: Decision) -> Result<(), Status> {
        let mut made = self.made.lock().await;
        if let Some(made) = &*made {
            return if *made == decision {
                Ok(())
            } else {
                Err(refusal("another decision about this member was recorded, and it is stopping"))
            };
        }
        let (data_dir, recorded) = (self.data_dir.clone(), decision.clone());
        let written = tokio::task::spawn_blocking(move || data_dir.record_decision(&recorded));
        match written.await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => {
                let error = anyhow::Error::new(error);
                return Err(Status::internal(format!("holdfast: {error:#}")));
            }
            Err(_) => return Err(Status::aborted("holdfast: the member is stopping")),
        }
        warn!(?decision, "stopping: the next start carries out this decision");
        *made = Some(decision);
        self.ending.notify_one();
        Ok(())
    }
}

fn refusal(text: &str) -> Status {
    Status::failed_precondition(format!("holdfast: {text}"))
}

/// Returns `StateResponse::summary`. Only hashes from one process are compared.
fn summary(published: &Published, status: &replica::Status) -> u64 {
    let (core, check) = (&status.core, status.comparison.decisive());
    let follows = |member: &raft::MemberStatus| {
        member.last_contact_ticks <= core.election_timeout_ticks
            && core.committed.0.saturating_sub(member.matched.0) <= LAG_ENTRIES_MAX
    };
    if published.role != RoleKind::Leader
        || !core.members.iter().all(follows)
        || !check.differing.is_empty()
        || !storage(status).problem.is_empty()
    {
        return 0;
    }
    let Published { term, membership, members, alarms, auth, .. } = published;
    let facts =
        (term, membership, members, alarms, auth.is_enabled(), auth.revision(), check.verdict);
    mvcc::hash(format!("{facts:?}").as_bytes(), 0).max(1)
}

/// Judges whether this member can store entries.
fn storage(status: &replica::Status) -> Storage {
    let is_blocked = status.disk_full || status.disk_hung;
    let hung = is_blocked.then(|| "the disk does not complete writes".to_owned());
    let problem = status.shortage.as_ref().map(member::describe_shortage).or(hung);
    let has_segments = status.storage_format == Some(replica::StorageFormat::Segments);
    let cause = match status.shortage.as_ref().map(|shortage| shortage.of) {
        Some(Resource::Space) => Cause::DiskFull,
        Some(Resource::Other) => Cause::OtherShortage,
        None if is_blocked => Cause::DiskHung,
        None => Cause::Unspecified,
    };
    let value_bytes = if has_segments { 0 } else { status.footprint.value_bytes };
    Storage {
        problem: problem.unwrap_or_default(),
        is_blocked,
        has_segments,
        cause: cause.into(),
        counted_bytes: store::counted_bytes(status.live_bytes, status.sizes.past_bytes as u64),
        pinned_bytes: (status.footprint.index_bytes + value_bytes) as u64,
    }
}

impl Admitted {
    fn identity(&self) -> &Identity {
        self.checks.handle().identity()
    }

    /// Checks that the caller is an administrator, and that this member has lost its cluster.
    fn check(&self, sender: &Sender, published: &Published) -> Result<(), Status> {
        self.checks.check_admin(published, sender)?;
        match published.leader {
            Some(leader) => Err(refusal(&format!(
                "the cluster is not lost: this member follows the leader {:x}",
                leader.0
            ))),
            None => Ok(()),
        }
    }

    /// Checks that a request is meant for this member.
    fn check_identity(&self, cluster: u64, member: u64) -> Result<(), Status> {
        let Identity { cluster_id, member_id, .. } = self.identity();
        if (cluster, member) == (*cluster_id, *member_id) {
            return Ok(());
        }
        Err(refusal(&format!(
            "the request is for member {member:x} of cluster {cluster:x}, and this is member \
             {member_id:x} of cluster {cluster_id:x}"
        )))
    }
}

/// Tells this process from others that have the same member ID.
static PROCESS_ID: std::sync::LazyLock<u64> = std::sync::LazyLock::new(member::random::random);

#[tonic::async_trait]
impl Admission for Admitted {
    async fn state(
        &self,
        _request: Request<StateRequest>,
    ) -> Result<Response<StateResponse>, Status> {
        let handle = self.checks.handle();
        let (published, last) = (handle.published(), handle.status().core.last);
        Ok(Response::new(StateResponse {
            cluster_id: self.identity().cluster_id,
            member_id: self.identity().member_id,
            awaiting: String::new(),
            last_term: last.term.0,
            last_index: last.index.0,
            revision: i64::try_from(published.view.revision().0).unwrap_or(i64::MAX),
            voters: published.membership.voters().map(|voter| voter.0).collect(),
            has_leader: published.leader.is_some(),
            leader_heard_at: handle.leader_heard_at(),
            is_restoring: false,
            history: published.lineage.id.map_or(0, |history| history.0),
            copy_of: handle.copy_of().unwrap_or_default(),
            is_rolled_back: matches!(
                handle.status().behind,
                Some(Behind::Awaits(_) | Behind::Alone)
            ) || matches!(
                published.quarantine,
                Some(replica::Quarantine::Forked { .. } | replica::Quarantine::Superseded { .. })
            ),
            summary: summary(&published, &handle.status()),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            comparison: Some(handle.consistency().message()),
            process_id: *PROCESS_ID,
            storage: Some(storage(&handle.status())),
        }))
    }

    async fn form(&self, request: Request<FormRequest>) -> Result<Response<FormResponse>, Status> {
        let Identity { cluster_id, member_id, .. } = *self.identity();
        let request = request.into_inner();
        let members = first_members(&request)?;
        let ids = members.members().map(|(_, urls)| bootstrap::member_id(urls, &request.token));
        let asked = bootstrap::cluster_id(ids);
        // The ID of a cluster that began with a backup also follows from the backup.
        if asked != cluster_id && request.restore.is_none() {
            return Err(Status::failed_precondition(format!(
                "member {member_id:x} already belongs to cluster {cluster_id:x} and cannot \
                 bootstrap cluster {asked:x}"
            )));
        }
        Ok(Response::new(FormResponse { cluster_id, member_id }))
    }

    async fn latest_backup(
        &self,
        request: Request<LatestBackupRequest>,
    ) -> Result<Response<LatestBackupResponse>, Status> {
        self.checks.check_admin(&self.checks.handle().published(), &Sender::of(&request))?;
        let cluster_id = request.get_ref().cluster_id;
        let own = self.checks.handle().published().lineage.id;
        let history = own.filter(|_| cluster_id == self.identity().cluster_id);
        self.decisions.backups.latest(LostCluster { cluster_id, history }).await.map(Response::new)
    }

    async fn recover(
        &self,
        request: Request<RecoverRequest>,
    ) -> Result<Response<RecoverResponse>, Status> {
        let sender = Sender::of(&request);
        let published = self.checks.handle().published();
        let request = request.into_inner();
        let is_plain = |byte: u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-');
        let approval = request.approval;
        if approval.is_empty()
            || approval.len() > APPROVAL_BYTES_MAX
            || !approval.bytes().all(is_plain)
        {
            return Err(Status::invalid_argument(
                "holdfast: approval must have 1 to 64 lower-case letters, digits and hyphens",
            ));
        }
        let cluster_id = bootstrap::recovered_cluster_id(request.cluster_id, &approval);
        if (cluster_id, request.member_id)
            == (self.identity().cluster_id, self.identity().member_id)
        {
            self.checks.check_admin(&published, &sender)?;
            return Ok(Response::new(RecoverResponse { cluster_id }));
        }
        self.check(&sender, &published)?;
        self.check_identity(request.cluster_id, request.member_id)?;
        let last = self.checks.handle().status().core.last;
        if (request.last_term, request.last_index) != (last.term.0, last.index.0) {
            return Err(refusal(&format!(
                "the log ends at index {} of term {} now: ask for the state again",
                last.index.0, last.term.0
            )));
        }
        let skip_revisions = request.skip_revisions.max(bootstrap::REVISIONS_SKIPPED_MIN);
        let revision = published.view.revision().0.checked_add(skip_revisions);
        if revision.is_none_or(|revision| i64::MAX as u64 / 2 < revision) {
            return Err(Status::invalid_argument("holdfast: skip_revisions is too large"));
        }
        let backup = u64::try_from(request.backup_revision)
            .map_err(|_| Status::invalid_argument("holdfast: backup_revision is negative"))?;
        let backup = (backup != 0).then_some(backup);
        if let (Some(_), Some(failure)) = (backup, self.decisions.backups.failure()) {
            return Err(refusal(&format!(
                "the backup could not be restored: {failure}; restart this member to try again"
            )));
        }
        let fate = Fate::Recover(Recovery { approval, skip_revisions, backup_revision: backup });
        let member = MemberIds { cluster_id: request.cluster_id, member_id: request.member_id };
        self.decisions.make(Decision { member, fate }).await?;
        Ok(Response::new(RecoverResponse { cluster_id }))
    }

    async fn retire(
        &self,
        request: Request<RetireRequest>,
    ) -> Result<Response<RetireResponse>, Status> {
        let sender = Sender::of(&request);
        self.check(&sender, &self.checks.handle().published())?;
        let RetireRequest { cluster_id, member_id } = request.into_inner();
        self.check_identity(cluster_id, member_id)?;
        if !self.decisions.can_wait {
            return Err(refusal(
                "this member was started without --join, so it could not wait for admission: stop \
                 it, and move its data directory away",
            ));
        }
        let decision = Decision { member: MemberIds { cluster_id, member_id }, fate: Fate::Retire };
        self.decisions.make(decision).await?;
        Ok(Response::new(RetireResponse {}))
    }
}
