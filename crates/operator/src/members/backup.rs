//! Requests about backups.

use std::time::Duration;

use anyhow::Result;
use etcd_api::holdfast::backups_client::BackupsClient;
use etcd_api::holdfast::{
    BackupState as State, BackupStatusRequest, CreateBackupRequest, CreateBackupResponse,
    ReleaseBackupRequest,
};
use planner::observed::{BackupReport, BackupState, reported_time};
use tonic::transport::Channel;

use super::{ASK_LIMIT, Member, within};
use crate::cache::one_line;

/// Timeout for a backup on demand, which stores everything. The member continues without the
/// operator, and returns the same backup to the next request.
const CREATION_LIMIT: Duration = Duration::from_secs(300);

impl Member {
    fn backups(&self) -> BackupsClient<Channel> {
        BackupsClient::new(self.channel.clone())
    }

    /// Returns the leader's report about backups.
    ///
    /// # Errors
    ///
    /// If the member does not lead, or does not answer.
    pub(crate) async fn backup_report(&self) -> Result<BackupReport> {
        let mut client = self.backups();
        let found = within(ASK_LIMIT, client.status(self.request(BackupStatusRequest {}))).await?;
        Ok(BackupReport {
            state: state(found.state()),
            explanation: one_line(&found.explanation),
            url: one_line(&found.url),
            since: reported_time(found.since_milliseconds),
            until: reported_time(found.until_milliseconds),
            snapshot_revision: found.snapshot_revision,
            snapshot_bytes: found.snapshot_bytes,
        })
    }

    /// Has the leader store a snapshot and keep it for some time.
    ///
    /// # Errors
    ///
    /// If the object store refuses it, or the member does not lead or answer.
    pub(crate) async fn create_backup(
        &self,
        name: &str,
        keep: Duration,
    ) -> Result<CreateBackupResponse> {
        let request = CreateBackupRequest { name: name.to_owned(), keep_seconds: keep.as_secs() };
        within(CREATION_LIMIT, self.backups().create(self.request(request))).await
    }

    /// Lets the leader delete a snapshot when its time comes.
    ///
    /// # Errors
    ///
    /// If the object store refuses it, or the member does not lead or answer.
    pub(crate) async fn release_backup(&self, name: &str) -> Result<()> {
        let request = ReleaseBackupRequest { name: name.to_owned() };
        within(ASK_LIMIT, self.backups().release(self.request(request))).await?;
        Ok(())
    }
}

fn state(state: State) -> BackupState {
    match state {
        State::Off => BackupState::Off,
        State::Starting => BackupState::Starting,
        State::Current => BackupState::Current,
        State::Failing => BackupState::Failing,
        State::Denied => BackupState::Denied,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake_member::start;

    #[tokio::test]
    async fn report_has_what_the_leader_says() {
        // Fields 1 (state), 2 (explanation), 4 (since), 5 (until) and 6 (revision).
        let answer = b"\x08\x03\x12\x04full\x20\xe8\x07\x28\xd0\x0f\x30\x09";
        let (member, _) = start(None, move |_| Ok(answer)).await;
        let report = member.backup_report().await.unwrap();
        assert_eq!((report.state, &*report.explanation), (BackupState::Failing, "full"));
        assert_eq!((report.since, report.until), (reported_time(1000), reported_time(2000)));
        assert_eq!(report.since.unwrap().as_second(), 1);
        assert_eq!(report.snapshot_revision, 9);
    }
}
