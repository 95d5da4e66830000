//! The service for backups.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use backup::named::VerifyError;
use backup::{Backup, CreateError, Expectation};
use backup_core::clock::text;
use backup_core::pins::is_name;
use backup_core::store::Cause;
use backup_core::writer::Status as BackupStatus;
use etcd_api::holdfast as api;
use etcd_api::holdfast::backups_server::Backups;
use raft::RoleKind;
use store::Origin;
use tokio::sync::Mutex;
use tonic::{Request, Response, Status};

use crate::admission::{Admission, Learner};
use crate::authentication::Sender;
use crate::call::Method;
use crate::counters::Metrics;

const NAME: &str = "holdfast.v1.Backups";

/// Shows the state of backups, and stores snapshots on demand.
#[derive(Clone, Debug)]
pub(crate) struct BackupsService {
    admission: Admission,
    /// The task that stores backups, with `--backup-url`.
    backup: Option<Arc<Backup>>,
    /// Held while a named backup is read, so that many requests need no more memory than one.
    verifying: Arc<Mutex<()>>,
    methods: Methods,
}

#[derive(Clone, Debug)]
struct Methods {
    status: Method,
    create: Method,
    release: Method,
    list: Method,
    verify: Method,
}

impl BackupsService {
    /// Creates the service.
    #[must_use]
    pub(crate) fn new(
        admission: Admission,
        backup: Option<Arc<Backup>>,
        metrics: &Arc<Metrics>,
    ) -> BackupsService {
        let method = |name| Method::new(metrics, NAME, name);
        let methods = Methods {
            status: method("Status"),
            create: method("Create"),
            release: method("Release"),
            list: method("List"),
            verify: method("Verify"),
        };
        BackupsService { admission, backup, verifying: Arc::default(), methods }
    }

    /// Checks the caller, and that this member leads. Returns what stores backups, if the member
    /// was told to.
    async fn leading<T>(&self, request: &Request<T>) -> Result<Option<Arc<Backup>>, Status> {
        let sender = Sender::of(request);
        let published =
            self.admission.admit_admin(&sender, request.metadata(), Learner::Refuses).await?;
        if published.role != RoleKind::Leader {
            return Err(Status::failed_precondition(
                "holdfast: only the leader stores backups, and this member does not lead: call the \
                 others, or give all members as --endpoints",
            ));
        }
        Ok(self.backup.clone())
    }

    /// The same for calls that need backups, with the name of one.
    async fn storing<T>(&self, request: &Request<T>, name: &str) -> Result<Arc<Backup>, Status> {
        let backup = self.leading(request).await?;
        if !is_name(name) {
            return Err(Status::invalid_argument(format!(
                "holdfast: `{name}` is not a valid name for a backup: use lower-case letters, \
                 digits, `-` and `.`"
            )));
        }
        backup.ok_or_else(|| {
            Status::failed_precondition("holdfast: there are no backups: set --backup-url")
        })
    }
}

fn unavailable(error: impl std::fmt::Display) -> Status {
    Status::unavailable(format!("holdfast: {error}"))
}

fn refusal(name: &str, error: CreateError) -> Status {
    match error {
        CreateError::Exists(pin) => Status::already_exists(format!(
            "holdfast: {name} exists already, with revision {} as of {}, and nothing was stored: \
             choose another name, or release it first",
            pin.revision,
            text(pin.taken)
        )),
        CreateError::Missing => Status::not_found(format!(
            "holdfast: the snapshot {name} is not in the backups, or its key is gone"
        )),
        CreateError::Store(error) => unavailable(error),
    }
}

fn state(status: &BackupStatus) -> api::BackupState {
    match &status.fault {
        Some(fault) if fault.cause == Cause::Denied => api::BackupState::Denied,
        Some(_) => api::BackupState::Failing,
        None if status.until.is_none() => api::BackupState::Starting,
        None if status.is_late => api::BackupState::Failing,
        None => api::BackupState::Current,
    }
}

fn describe(status: &BackupStatus, url: &str, origin: Option<Origin>) -> api::BackupStatusResponse {
    let (snapshot, state) = (status.snapshot.as_ref(), state(status));
    let late = if state == api::BackupState::Failing { "uploads take too long" } else { "" };
    let ranges = status.ranges.iter().map(|range| api::RestorableRange {
        history: range.history.0,
        from_milliseconds: range.from,
        until_milliseconds: range.until,
        first_revision: signed(range.first.0),
        last_revision: signed(range.last.0),
    });
    let others = status.others.iter().map(|other| api::OtherHistory {
        history: other.id.0,
        cluster_id: other.cluster_id,
        until_milliseconds: other.until,
        keys: other.keys,
    });
    api::BackupStatusResponse {
        state: state.into(),
        explanation: status.fault.as_ref().map_or(late, |fault| &fault.text).to_owned(),
        url: url.to_owned(),
        since_milliseconds: status.since().unwrap_or(0),
        until_milliseconds: status.until.unwrap_or(0),
        snapshot_revision: snapshot.map_or(0, |snapshot| signed(snapshot.last.revision.0)),
        snapshot_bytes: snapshot.map_or(0, |snapshot| snapshot.bytes),
        ranges: ranges.collect(),
        history: status.history.map_or(0, |history| history.0),
        warning: status.warning.clone().unwrap_or_default(),
        others: others.collect(),
        origin: origin.map(|origin| api::Origin {
            history: origin.history.0,
            revision: signed(origin.revision.0),
            time_milliseconds: origin.millis,
            keys: origin.keys,
        }),
    }
}

fn signed(revision: u64) -> i64 {
    i64::try_from(revision).unwrap_or(i64::MAX)
}

#[tonic::async_trait]
impl Backups for BackupsService {
    async fn status(
        &self,
        request: Request<api::BackupStatusRequest>,
    ) -> Result<Response<api::BackupStatusResponse>, Status> {
        let work = async {
            let Some(backup) = self.leading(&request).await? else {
                return Ok(api::BackupStatusResponse::default());
            };
            let origin = self.admission.handle().published().lineage.origin;
            Ok(describe(&backup.status(), backup.url(), origin))
        };
        self.methods.status.answer(work).await
    }

    async fn create(
        &self,
        request: Request<api::CreateBackupRequest>,
    ) -> Result<Response<api::CreateBackupResponse>, Status> {
        let work = async {
            let api::CreateBackupRequest { name, keep_seconds, must_be_new, must_exist } =
                request.get_ref().clone();
            let backup = self.storing(&request, &name).await?;
            let keep = Duration::from_secs(keep_seconds);
            if keep.is_zero() || SystemTime::now().checked_add(keep).is_none() {
                return Err(Status::invalid_argument(format!(
                    "holdfast: a backup cannot be kept for {keep_seconds} seconds"
                )));
            }
            let expectation = match (must_be_new, must_exist) {
                (false, false) => Expectation::Either,
                (true, false) => Expectation::New,
                (false, true) => Expectation::Existing,
                (true, true) => {
                    let text = "holdfast: must_be_new and must_exist contradict each other";
                    return Err(Status::invalid_argument(text));
                }
            };
            let created = backup.create(name.clone(), keep, expectation).await;
            let pin = created.map_err(|error| refusal(&name, error))?;
            Ok(api::CreateBackupResponse {
                revision: signed(pin.revision),
                size_bytes: pin.bytes,
                taken_milliseconds: pin.taken,
                until_milliseconds: pin.until,
            })
        };
        self.methods.create.answer(work).await
    }

    async fn release(
        &self,
        request: Request<api::ReleaseBackupRequest>,
    ) -> Result<Response<api::ReleaseBackupResponse>, Status> {
        let work = async {
            let name = &request.get_ref().name;
            let backup = self.storing(&request, name).await?;
            let was_kept = backup.release(name).await.map_err(unavailable)?;
            Ok(api::ReleaseBackupResponse { was_missing: !was_kept })
        };
        self.methods.release.answer(work).await
    }

    async fn list(
        &self,
        request: Request<api::ListNamedBackupsRequest>,
    ) -> Result<Response<api::ListNamedBackupsResponse>, Status> {
        let work = async {
            let Some(backup) = self.leading(&request).await? else {
                return Ok(api::ListNamedBackupsResponse::default());
            };
            let found = backup.list_named().await.map_err(unavailable)?;
            let backups = found.into_iter().map(|named| api::NamedBackup {
                name: named.name,
                history: named.history.0,
                revision: signed(named.pin.revision),
                size_bytes: named.pin.bytes,
                taken_milliseconds: named.pin.taken,
                until_milliseconds: named.pin.until,
            });
            Ok(api::ListNamedBackupsResponse { backups: backups.collect() })
        };
        self.methods.list.answer(work).await
    }

    async fn verify(
        &self,
        request: Request<api::VerifyNamedBackupRequest>,
    ) -> Result<Response<api::VerifyNamedBackupResponse>, Status> {
        let work = async {
            let name = &request.get_ref().name;
            let backup = self.storing(&request, name).await?;
            let _only_one = self.verifying.lock().await;
            match backup.verify_named(name).await {
                Ok(()) => Ok(api::VerifyNamedBackupResponse {}),
                Err(VerifyError::Missing) => Err(refusal(name, CreateError::Missing)),
                Err(VerifyError::Damaged(why)) => Err(Status::data_loss(why)),
                Err(VerifyError::Store(error)) => Err(unavailable(error)),
            }
        };
        self.methods.verify.answer(work).await
    }
}
