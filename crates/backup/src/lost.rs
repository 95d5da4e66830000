//! Reads the backups of a cluster that has lost its majority.

use std::sync::OnceLock;
use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context, Result, ensure};
use etcd_api::holdfast::LatestBackupResponse;
use mvcc::{Revision, View};
use settings::{Config, RepositoryConfig};
use store::History;
use tokio::sync::Mutex;
use tonic::Status;

use crate::directory::Directory;
use crate::repository::Repository;
use crate::restore::{Moment, Restored, restore};
use crate::session::continues;
use crate::stored::{Position, millis};

/// How long an answer is repeated. The operator asks every few seconds, and listings cost money.
const ANSWER_LIFETIME: Duration = Duration::from_secs(10);

/// The backups at this member's own repository.
#[derive(Debug)]
pub struct LostBackups {
    repository: Option<RepositoryConfig>,
    /// The last answer, with its time and the ID of the cluster.
    answer: Mutex<Option<(Instant, u64, LatestBackupResponse)>>,
    /// Why a recovery from the backups failed when this process started.
    failure: OnceLock<String>,
}

impl LostBackups {
    /// Creates a reader for the repository that the settings name, if any.
    pub fn new(config: &Config) -> LostBackups {
        let repository = config.backup.as_ref().map(|backup| backup.repository.clone());
        LostBackups { repository, answer: Mutex::default(), failure: OnceLock::new() }
    }

    /// Answers `Admission.LatestBackup`.
    pub async fn latest(&self, cluster_id: u64) -> Result<LatestBackupResponse, Status> {
        if let Some(restore_failure) = self.failure().map(str::to_owned) {
            return Ok(LatestBackupResponse { restore_failure, ..Default::default() });
        }
        let mut last = self.answer.lock().await;
        if let Some((at, id, answer)) = &*last
            && *id == cluster_id
            && at.elapsed() < ANSWER_LIFETIME
        {
            return Ok(answer.clone());
        }
        let end = self.end(cluster_id).await;
        let end = end.map_err(|error| Status::unavailable(format!("{error:#}")))?;
        let answer = end.map_or_else(Default::default, |(end, until)| LatestBackupResponse {
            revision: i64::try_from(end.revision.0).unwrap_or(i64::MAX),
            until_milliseconds: millis(until),
            restore_failure: String::new(),
        });
        *last = Some((Instant::now(), cluster_id, answer.clone()));
        Ok(answer)
    }

    /// Returns whether `view` contains every change in the backups, which reach at least
    /// `revision`.
    pub async fn are_within(
        &self,
        cluster_id: u64,
        revision: Revision,
        view: &View,
    ) -> Result<bool> {
        let end = self.end(cluster_id).await?;
        Ok(end.is_some_and(|(end, _)| revision <= end.revision && continues(view, end)))
    }

    /// Restores the latest state, which must reach at least `revision`.
    pub async fn restore(&self, cluster_id: u64, revision: Revision) -> Result<Restored> {
        let directory = self.directory(cluster_id)?;
        let restored = restore(&directory, Moment::Latest, History::Forgotten).await?;
        let reached = restored.state_machine.view().revision();
        ensure!(
            revision <= reached,
            "the backups end at revision {reached}, but revision {revision} was approved"
        );
        Ok(restored)
    }

    /// Records that a recovery from the backups has failed.
    pub fn on_failure(&self, error: &anyhow::Error) {
        self.failure.get_or_init(|| format!("{error:#}"));
    }

    /// Returns why a recovery from the backups has failed, if it has.
    pub fn failure(&self) -> Option<&str> {
        self.failure.get().map(String::as_str)
    }

    /// Returns the last state that can be restored, and its time.
    async fn end(&self, cluster_id: u64) -> Result<Option<(Position, SystemTime)>> {
        let directory = self.directory(cluster_id)?;
        let Some(snapshot) = directory.snapshots().await?.pop() else { return Ok(None) };
        let changes = directory.changes_since(snapshot.until).await?;
        let chain = snapshot.continued_by(&changes);
        Ok(Some((chain.end, chain.files.last().map_or(snapshot.until, |file| file.until))))
    }

    fn directory(&self, cluster_id: u64) -> Result<Directory> {
        let repository =
            self.repository.as_ref().context("this member was started without --backup-url")?;
        Ok(Repository::open(repository)?.directory(cluster_id))
    }
}
