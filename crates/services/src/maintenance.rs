//! The service for maintenance by operators.

mod downgrade;
mod snapshot;

use std::sync::Arc;
use std::time::Instant;

use etcd_api::etcdserverpb::alarm_request::AlarmAction as Action;
use etcd_api::etcdserverpb::maintenance_server::Maintenance;
use etcd_api::{Refusal, etcdserverpb as api, unknown};
use member::{IntoRefusal, describe_shortage, refused};
use raft::MemberId;
use replica::{Published, Shortage};
use settings::ETCD_VERSION;
use store::{AlarmAction, AlarmKind, Command, Response as Executed};
use tonic::{Request, Response, Status};
use transport::Workers;

use crate::admission::{Admission, Learner, WhileServing, unexpected};
use crate::authentication::Sender;
use crate::call::{Counted, Method};
use crate::convert;
use crate::counters::{Metrics, RequestKind};
use downgrade::storage_version;
use snapshot::Parts;

static HASHER: Workers = Workers::new(1);

const NAME: &str = "etcdserverpb.Maintenance";

/// Serves alarms, status, hashes, snapshots, leadership transfers and downgrades.
#[derive(Clone, Debug)]
pub(crate) struct MaintenanceService {
    admission: Admission,
    metrics: Arc<Metrics>,
    methods: Methods,
}

impl MaintenanceService {
    /// Creates the service.
    #[must_use]
    pub(crate) fn new(admission: Admission, metrics: Arc<Metrics>) -> MaintenanceService {
        let methods = Methods::new(&metrics);
        MaintenanceService { admission, metrics, methods }
    }

    // === Alarms ===

    async fn change_alarm(
        &self,
        request: Request<api::AlarmRequest>,
    ) -> Result<api::AlarmResponse, Status> {
        let sender = Sender::of(&request);
        let published = self.admission.admit_own(request.metadata(), Learner::Refuses).await?;
        let api::AlarmRequest { action, member_id: member, alarm } = request.into_inner();
        let kind = convert::alarm_kind(alarm)?;
        if action == i32::from(Action::Get) {
            self.admission.check_identity(&published, &sender)?;
            return self.list_alarms(kind).await;
        }
        self.admission.check_admin(&published, &sender)?;
        let action = match Action::try_from(action) {
            Ok(Action::Get) => unreachable!("listing is answered above"),
            // Activating an alarm without a kind has no effect.
            Ok(Action::Activate) if kind == AlarmKind::None => {
                let header = self.admission.header(&self.admission.handle().published());
                return Ok(api::AlarmResponse { header: Some(header.message()), alarms: vec![] });
            }
            Ok(Action::Activate) => AlarmAction::Activate,
            Ok(Action::Deactivate) => AlarmAction::Deactivate,
            Err(_) => {
                let known = "0 (GET), 1 (ACTIVATE), 2 (DEACTIVATE)";
                return Err(unknown("alarm.action", action, known));
            }
        };
        let command = Command::Alarm { action, member, kind };
        let done = self.admission.propose_unchecked(command).await?;
        let header = Some(self.admission.header_of(&done).message());
        let Executed::Alarm(changed) = done.applied.result.map_err(refused)? else { unexpected() };
        let alarms = changed.into_iter().map(alarm_message).collect();
        Ok(api::AlarmResponse { header, alarms })
    }

    async fn list_alarms(&self, kind: AlarmKind) -> Result<api::AlarmResponse, Status> {
        let published = self.admission.read_index().await?;
        let is_wanted = |(_, raised): &&(u64, AlarmKind)| match kind {
            AlarmKind::None => true,
            AlarmKind::NoSpace | AlarmKind::Corrupt => *raised == kind,
        };
        let alarms = published.alarms.iter().filter(is_wanted).copied().map(alarm_message);
        Ok(api::AlarmResponse {
            alarms: alarms.collect(),
            header: Some(self.admission.header(&published).message()),
        })
    }

    // === Status and hashes ===

    async fn read_status(
        &self,
        request: Request<api::StatusRequest>,
    ) -> Result<api::StatusResponse, Status> {
        let published = self.admission.admit_own(request.metadata(), Learner::Serves).await?;
        self.admission.check_identity(&published, &Sender::of(&request))?;
        let handle = self.admission.handle();
        let status = handle.status();
        // Clients divide by these values, so they are never zero.
        let live_bytes = status.live_bytes.max(1);
        let counted_bytes = store::counted_bytes(live_bytes, status.sizes.past_bytes as u64);
        // The status may be a tick older than the published state.
        let applied = published.applied.index.0;
        Ok(api::StatusResponse {
            header: Some(self.admission.header(&published).message()),
            version: ETCD_VERSION.to_owned(),
            db_size: counted_bytes.cast_signed(),
            leader: published.leader.map_or(0, |leader| leader.0),
            raft_index: status.core.committed.0.max(applied),
            raft_term: published.term.0,
            raft_applied_index: applied,
            errors: errors(&published, handle, status.shortage.as_ref()),
            db_size_in_use: live_bytes.cast_signed(),
            is_learner: self.admission.is_learner(&published),
            storage_version: storage_version(&published),
            db_size_quota: handle.identity().quota_bytes.cast_signed(),
            downgrade_info: Some(match &published.downgrade {
                Some(target) => {
                    api::DowngradeInfo { enabled: true, target_version: target.to_string() }
                }
                None => api::DowngradeInfo::default(),
            }),
        })
    }

    async fn hash_everything(
        &self,
        request: Request<api::HashRequest>,
    ) -> Result<api::HashResponse, Status> {
        let published = self
            .admission
            .admit_admin(&Sender::of(&request), request.metadata(), Learner::Refuses)
            .await?;
        let header = Some(self.admission.header(&published).message());
        // An empty store has the digest 0, which clients of the JSON gateway would not see.
        let begun = Instant::now();
        let hash = folded(published.view.digest()).max(1);
        self.metrics.member.mvcc.hash.observe(begun.elapsed());
        Ok(api::HashResponse { header, hash })
    }

    async fn hash_keys(
        &self,
        request: Request<api::HashKvRequest>,
    ) -> Result<api::HashKvResponse, Status> {
        let published = self
            .admission
            .admit_admin(&Sender::of(&request), request.metadata(), Learner::Refuses)
            .await?;
        let header = Some(self.admission.header(&published).message());
        let revision = request.into_inner().revision;
        // Hashing reads the whole store, and this thread serves other clients.
        let view = published.view.clone();
        let begun = Instant::now();
        let hash = HASHER.run(move || store::hash_kv(&view, revision)).await;
        let hash = hash.expect("hashing does not panic").map_err(refused)?;
        self.metrics.member.mvcc.hash_revision.observe(begun.elapsed());
        Ok(api::HashKvResponse {
            header,
            hash: hash.hash,
            compact_revision: hash.compacted.map_or(-1, |revision| revision.0.cast_signed()),
            hash_revision: hash.revision.0.cast_signed(),
        })
    }

    // === Operations ===

    async fn start_defragmenting(
        &self,
        request: Request<api::DefragmentRequest>,
    ) -> Result<api::DefragmentResponse, Status> {
        self.admission
            .admit_admin(&Sender::of(&request), request.metadata(), Learner::Refuses)
            .await?;
        // Defragmentation has no effect: compaction frees memory, and log and snapshot files are
        // regularly replaced. As in etcd, the response has no header.
        Ok(api::DefragmentResponse { header: None })
    }

    async fn move_leader_to(
        &self,
        request: Request<api::MoveLeaderRequest>,
    ) -> Result<api::MoveLeaderResponse, Status> {
        let published = self
            .admission
            .admit_admin(&Sender::of(&request), request.metadata(), Learner::Refuses)
            .await?;
        let successor = MemberId(request.into_inner().target_id);
        if published.leader != Some(MemberId(self.admission.handle().identity().member_id)) {
            return Err(Refusal::NotLeader.into());
        }
        if published.leader == Some(successor) {
            return Ok(api::MoveLeaderResponse { header: None });
        }
        let outcome = self.admission.handle().transfer(Some(successor)).await.map_err(refused)?;
        outcome.map_err(refused)?;
        Ok(api::MoveLeaderResponse { header: None })
    }
}

fn alarm_message((member_id, kind): (u64, AlarmKind)) -> api::AlarmMember {
    let alarm = match kind {
        AlarmKind::None => api::AlarmType::None,
        AlarmKind::NoSpace => api::AlarmType::Nospace,
        AlarmKind::Corrupt => api::AlarmType::Corrupt,
    };
    api::AlarmMember { member_id, alarm: alarm.into() }
}

/// Lists the current problems with etcd's texts. Alarms look as in Go's output. If there is no
/// leader, the reasons why peers cannot be reached follow. The last line says why the member cannot
/// write its files.
fn errors(
    published: &Published,
    handle: &member::Handle,
    shortage: Option<&Shortage>,
) -> Vec<String> {
    let leaderless = published.leader.is_none().then(|| Refusal::NoLeader.text().to_owned());
    let faults = handle.peer_faults().into_iter().filter(|_| published.leader.is_none());
    let alarms = published.alarms.iter().map(|(member, kind)| {
        let kind = match kind {
            AlarmKind::None => "NONE",
            AlarmKind::NoSpace => "NOSPACE",
            AlarmKind::Corrupt => "CORRUPT",
        };
        format!("memberID:{member} alarm:{kind}")
    });
    let shortage = shortage.map(describe_shortage);
    let consistency = handle.consistency();
    let quarantine = published.quarantine.map(|cause| cause.into_refusal().text().to_owned());
    let doubts = quarantine.into_iter().chain(consistency.second_leader());
    leaderless.into_iter().chain(doubts).chain(alarms).chain(faults).chain(shortage).collect()
}

/// Folds a hash to the 32 bits that the message has room for.
fn folded(hash: u64) -> u32 {
    u32::try_from((hash >> 32) ^ (hash & u64::from(u32::MAX))).expect("the value has 32 bits")
}

#[derive(Clone, Debug)]
struct Methods {
    alarm: Method,
    status: Method,
    defragment: Method,
    hash_kv: Method,
    hash: Method,
    snapshot: Method,
    move_leader: Method,
    downgrade: Method,
}

impl Methods {
    fn new(metrics: &Arc<Metrics>) -> Methods {
        let method = |name| Method::new(metrics, NAME, name);
        Methods {
            alarm: method("Alarm"),
            status: method("Status"),
            defragment: method("Defragment"),
            hash_kv: method("HashKV"),
            hash: method("Hash"),
            snapshot: method("Snapshot"),
            move_leader: method("MoveLeader"),
            downgrade: method("Downgrade"),
        }
    }
}

#[tonic::async_trait]
impl Maintenance for MaintenanceService {
    type SnapshotStream = Counted<WhileServing<Parts>>;

    async fn alarm(
        &self,
        request: Request<api::AlarmRequest>,
    ) -> Result<Response<api::AlarmResponse>, Status> {
        self.methods.alarm.answer_kind(RequestKind::Alarm, self.change_alarm(request)).await
    }

    async fn status(
        &self,
        request: Request<api::StatusRequest>,
    ) -> Result<Response<api::StatusResponse>, Status> {
        self.methods.status.answer(self.read_status(request)).await
    }

    async fn defragment(
        &self,
        request: Request<api::DefragmentRequest>,
    ) -> Result<Response<api::DefragmentResponse>, Status> {
        self.methods.defragment.answer(self.start_defragmenting(request)).await
    }

    async fn hash(
        &self,
        request: Request<api::HashRequest>,
    ) -> Result<Response<api::HashResponse>, Status> {
        self.methods.hash.answer(self.hash_everything(request)).await
    }

    async fn hash_kv(
        &self,
        request: Request<api::HashKvRequest>,
    ) -> Result<Response<api::HashKvResponse>, Status> {
        self.methods.hash_kv.answer(self.hash_keys(request)).await
    }

    async fn snapshot(
        &self,
        request: Request<api::SnapshotRequest>,
    ) -> Result<Response<Self::SnapshotStream>, Status> {
        self.methods.snapshot.stream(self.send_snapshot(request)).await
    }

    async fn move_leader(
        &self,
        request: Request<api::MoveLeaderRequest>,
    ) -> Result<Response<api::MoveLeaderResponse>, Status> {
        self.methods.move_leader.answer(self.move_leader_to(request)).await
    }

    async fn downgrade(
        &self,
        request: Request<api::DowngradeRequest>,
    ) -> Result<Response<api::DowngradeResponse>, Status> {
        self.methods
            .downgrade
            .answer_kind(RequestKind::DowngradeInfoSet, self.change_version(request))
            .await
    }
}
