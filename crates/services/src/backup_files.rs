//! The service that shows the repository as this member sees it.

use std::sync::Arc;

use backup::Backup;
use etcd_api::holdfast as api;
use etcd_api::holdfast::backup_files_server::BackupFiles;
use tls::RevocationLists;
use tokio::sync::Semaphore;
use tonic::{Request, Response, Status};

use crate::admission::{Admission, Learner};
use crate::authentication::Sender;
use crate::call::Method;
use crate::counters::Metrics;

/// Number of calls that use the repository at a time.
const CALLS_MAX: usize = 4;

/// Probes the repository, and sends its files to administrators.
#[derive(Clone, Debug)]
pub(crate) struct BackupFilesService {
    admission: Admission,
    backup: Option<Arc<Backup>>,
    revocations: RevocationLists,
    /// Their hash at the start of this member.
    first_digest: Vec<u8>,
    permits: Arc<Semaphore>,
    probe: Method,
    list: Method,
    read: Method,
}

impl BackupFilesService {
    pub(crate) fn new(
        config: &settings::Config,
        admission: Admission,
        backup: Option<Arc<Backup>>,
        metrics: &Arc<Metrics>,
    ) -> BackupFilesService {
        let method = |name| Method::new(metrics, "holdfast.v1.BackupFiles", name);
        let revocations = RevocationLists::of(config);
        BackupFilesService {
            admission,
            backup,
            first_digest: revocations.digest(),
            revocations,
            permits: Arc::new(Semaphore::new(CALLS_MAX)),
            probe: method("Probe"),
            list: method("List"),
            read: method("Read"),
        }
    }

    async fn admit_admin<T>(&self, request: &Request<T>) -> Result<Arc<Backup>, Status> {
        let sender = Sender::of(request);
        self.admission.admit_admin(&sender, request.metadata(), Learner::Serves).await?;
        let text = "holdfast: this member has no --backup-url";
        self.backup.clone().ok_or_else(|| Status::failed_precondition(text))
    }

    /// Runs work that keeps its permit after the caller has given up. Otherwise each call would
    /// leave a thread behind while a volume hangs.
    async fn limited<T: Send + 'static>(
        &self,
        work: impl Future<Output = Result<T, Status>> + Send + 'static,
    ) -> Result<T, Status> {
        let permit = Arc::clone(&self.permits).acquire_owned().await;
        let task = tokio::spawn(async move {
            let _permit = permit;
            work.await
        });
        task.await.map_err(|_| etcd_api::Refusal::Stopped)?
    }
}

#[tonic::async_trait]
impl BackupFiles for BackupFilesService {
    async fn probe(
        &self,
        request: Request<api::ProbeRepositoryRequest>,
    ) -> Result<Response<api::ProbeRepositoryResponse>, Status> {
        let work = async {
            let sender = Sender::of(&request);
            let published = self.admission.admit_own(request.metadata(), Learner::Serves).await?;
            self.admission.check_identity(&published, &sender)?;
            let is_admin = self.admission.check_admin(&published, &sender).is_ok();
            drop(published);
            let Some(backup) = self.backup.clone() else {
                return Ok(api::ProbeRepositoryResponse::default());
            };
            let mut seen =
                self.limited(async move { backup.probe(request.get_ref()).await }).await?;
            if is_admin {
                let lists = self.revocations.clone();
                let digest = transport::offload::run(move || Ok(lists.digest())).await?;
                seen.has_new_revocations = digest != self.first_digest;
                seen.revocations_hash = digest.into();
            }
            if !is_admin && !seen.fault.is_empty() {
                "run `holdfast check` as an administrator to see the cause"
                    .clone_into(&mut seen.fault);
            }
            Ok(seen)
        };
        self.probe.answer(work).await
    }

    async fn list(
        &self,
        request: Request<api::ListBackupFilesRequest>,
    ) -> Result<Response<api::ListBackupFilesResponse>, Status> {
        let work = async {
            let backup = self.admit_admin(&request).await?;
            self.limited(async move { backup.list_files(request.get_ref()).await }).await
        };
        self.list.answer(work).await
    }

    async fn read(
        &self,
        request: Request<api::ReadBackupFileRequest>,
    ) -> Result<Response<api::ReadBackupFileResponse>, Status> {
        let work = async {
            let backup = self.admit_admin(&request).await?;
            self.limited(async move { backup.read_file(request.get_ref()).await }).await
        };
        self.read.answer(work).await
    }
}
