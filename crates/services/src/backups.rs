//! The service for backups.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use backup::pins::is_name;
use backup::stored::millis;
use backup::{Backup, BackupStatus};
use etcd_api::holdfast as api;
use etcd_api::holdfast::backups_server::Backups;
use raft::RoleKind;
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
    methods: Methods,
}

#[derive(Clone, Debug)]
struct Methods {
    status: Method,
    create: Method,
    release: Method,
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
        };
        BackupsService { admission, backup, methods }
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
                 others",
            ));
        }
        Ok(self.backup.clone())
    }

    /// The same for calls that need backups, with the name of one.
    async fn storing<T>(&self, request: &Request<T>, name: &str) -> Result<Arc<Backup>, Status> {
        let backup = self.leading(request).await?;
        if !is_name(name) {
            return Err(Status::invalid_argument(format!(
                "holdfast: `{name}` is no name for a backup: use lower-case letters, digits, `-` \
                 and `.`"
            )));
        }
        backup.ok_or_else(|| {
            Status::failed_precondition("holdfast: there are no backups: set --backup-url")
        })
    }
}

fn unavailable(error: &anyhow::Error) -> Status {
    Status::unavailable(format!("holdfast: {error:#}"))
}

fn state(status: &BackupStatus) -> api::BackupState {
    match &status.fault {
        Some(fault) if fault.is_denied => api::BackupState::Denied,
        Some(_) => api::BackupState::Failing,
        None if status.until.is_none() => api::BackupState::Starting,
        None => api::BackupState::Current,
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
            let status = backup.status();
            let snapshot = status.snapshot.as_ref();
            Ok(api::BackupStatusResponse {
                state: state(&status).into(),
                explanation: status.fault.as_ref().map_or("", |fault| &fault.text).to_owned(),
                url: backup.url().to_owned(),
                since_milliseconds: status.since.map_or(0, millis),
                until_milliseconds: status.until.map_or(0, millis),
                snapshot_revision: snapshot.map_or(0, |snapshot| signed(snapshot.last.revision.0)),
                snapshot_bytes: snapshot.map_or(0, |snapshot| snapshot.bytes),
            })
        };
        self.methods.status.answer(work).await
    }

    async fn create(
        &self,
        request: Request<api::CreateBackupRequest>,
    ) -> Result<Response<api::CreateBackupResponse>, Status> {
        let work = async {
            let api::CreateBackupRequest { name, keep_seconds } = request.get_ref().clone();
            let backup = self.storing(&request, &name).await?;
            let keep = Duration::from_secs(keep_seconds);
            if keep.is_zero() || SystemTime::now().checked_add(keep).is_none() {
                return Err(Status::invalid_argument(format!(
                    "holdfast: a backup cannot be kept for {keep_seconds} seconds"
                )));
            }
            let pin = backup.create(name, keep).await.map_err(|error| unavailable(&error))?;
            Ok(api::CreateBackupResponse {
                revision: signed(pin.revision),
                size_bytes: pin.bytes,
                taken_milliseconds: pin.taken,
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
            backup.release(name).await.map_err(|error| unavailable(&error))?;
            Ok(api::ReleaseBackupResponse {})
        };
        self.methods.release.answer(work).await
    }
}
