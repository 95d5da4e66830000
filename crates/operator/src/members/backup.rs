//! Requests about backups.

use std::time::Duration;

use anyhow::Result;
use etcd_api::holdfast::backups_client::BackupsClient;
use etcd_api::holdfast::{
    self as api, BackupState as State, BackupStatusRequest, CreateBackupRequest,
    CreateBackupResponse, ReleaseBackupRequest, VerifyNamedBackupRequest,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use planner::crd::{OriginStatus, OtherHistory, RestorableRange, SourceRepository};
use planner::observed::{BackupReport, BackupState, reported_time};
use planner::{BackupAnswer, Integrity};
use tonic::transport::Channel;
use tonic::{Code, Response};

use super::{ASK_LIMIT, CHANGE_LIMIT, Member, within};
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
            history: (found.history != 0).then(|| history(found.history)),
            ranges: found.ranges.iter().filter_map(range).collect(),
            others: found.others.iter().map(other).collect(),
            origin: found.origin.as_ref().map(origin),
            warning: Some(one_line(&found.warning)).filter(|warning| !warning.is_empty()),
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
        within(CREATION_LIMIT, self.backups().create(self.request(creation(name, keep)))).await
    }

    /// Has the leader keep an existing snapshot for another time. `repository` is the leader's.
    ///
    /// # Errors
    ///
    /// If the object store refuses it, or the member does not lead or answer.
    pub(crate) async fn keep_backup(
        &self,
        name: &str,
        keep: Duration,
        repository: SourceRepository,
    ) -> Result<BackupAnswer> {
        let request = CreateBackupRequest { must_exist: true, ..creation(name, keep) };
        let answer = async {
            let answer = match self.backups().create(self.request(request)).await {
                Ok(kept) if kept.get_ref().until_milliseconds == 0 => BackupAnswer::Unsupported,
                Ok(_) => BackupAnswer::Kept(Box::new(repository), Integrity::Unknown),
                Err(status) if status.code() == Code::NotFound => BackupAnswer::Missing,
                Err(status) => return Err(status),
            };
            Ok(Response::new(answer))
        };
        within(CHANGE_LIMIT, answer).await
    }

    /// Has the leader read a snapshot and compare its checksums. Versions before 0.5.0 cannot.
    ///
    /// # Errors
    ///
    /// If the snapshot cannot be read now, or the member does not lead or answer.
    pub(crate) async fn verify_backup(&self, name: &str) -> Result<Integrity> {
        let request = VerifyNamedBackupRequest { name: name.to_owned() };
        let answer = async {
            Ok(Response::new(match self.backups().verify(self.request(request)).await {
                Ok(_) => Integrity::Intact,
                Err(status) if status.code() == Code::Unimplemented => Integrity::Unknown,
                Err(status) if status.code() == Code::DataLoss => {
                    Integrity::Damaged(one_line(status.message()))
                }
                Err(status) => return Err(status),
            }))
        };
        within(CREATION_LIMIT, answer).await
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

fn creation(name: &str, keep: Duration) -> CreateBackupRequest {
    let (name, keep_seconds) = (name.to_owned(), keep.as_secs());
    CreateBackupRequest { name, keep_seconds, ..CreateBackupRequest::default() }
}

/// Returns the ID of a history as the commands of `holdfast` print it.
fn history(id: u64) -> String {
    format!("{id:016x}")
}

fn moment(milliseconds: u64) -> Option<MicroTime> {
    reported_time(milliseconds).map(MicroTime)
}

fn range(found: &api::RestorableRange) -> Option<RestorableRange> {
    Some(RestorableRange {
        history: history(found.history),
        from: moment(found.from_milliseconds)?,
        until: moment(found.until_milliseconds)?,
        growing: false,
        first_revision: found.first_revision.to_string(),
        last_revision: found.last_revision.to_string(),
    })
}

fn other(found: &api::OtherHistory) -> OtherHistory {
    OtherHistory {
        history: history(found.history),
        until: moment(found.until_milliseconds),
        keys: found.keys.map(|keys| keys.to_string()),
    }
}

fn origin(found: &api::Origin) -> OriginStatus {
    OriginStatus {
        history: history(found.history),
        revision: found.revision.to_string(),
        time: moment(found.time_milliseconds),
        keys: found.keys.to_string(),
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
    use crate::fake_member::{Answer, start};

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
        assert!(report.lacks_histories());
    }

    #[tokio::test]
    async fn report_has_history_ranges_and_origin() {
        // Fields 8 (a range), 9 (history) and 12 (origin).
        let answer = b"\x42\x06\x08\x0a\x10\x01\x18\x02\x48\x0b\x62\x04\x08\x0a\x20\x64";
        let (member, _) = start(None, move |_| Ok(answer)).await;
        let report = member.backup_report().await.unwrap();
        assert_eq!(report.history.as_deref(), Some("000000000000000b"));
        assert_eq!(Some(&report.ranges[0].until), moment(2).as_ref());
        let origin = report.origin.unwrap();
        assert_eq!((&*origin.history, &*origin.keys), ("000000000000000a", "100"));
    }

    #[tokio::test]
    async fn leader_says_whether_it_keeps_a_backup_for_another_time() {
        let repository: SourceRepository = serde_yaml::from_str("url: pvc://b").unwrap();
        // Field 4 is the end of that time.
        let answers: [(Answer, _); 3] = [
            (Ok(b"\x20\x01"), BackupAnswer::Kept(repository.clone().into(), Integrity::Unknown)),
            (Ok(b""), BackupAnswer::Unsupported),
            (Err((Code::NotFound, "gone")), BackupAnswer::Missing),
        ];
        for (answer, meaning) in answers {
            let (member, _) = start(None, move |_| answer).await;
            let kept = member.keep_backup("b", Duration::ZERO, repository.clone()).await;
            assert_eq!(kept.unwrap(), meaning);
        }
    }

    #[tokio::test]
    async fn only_data_loss_means_that_a_backup_is_damaged() {
        let answers: [(Answer, _); 4] = [
            (Ok(b""), Some(Integrity::Intact)),
            (Err((Code::DataLoss, "bad")), Some(Integrity::Damaged("bad".to_owned()))),
            (Err((Code::Unimplemented, "old")), Some(Integrity::Unknown)),
            (Err((Code::Unavailable, "archived")), None),
        ];
        for (answer, meaning) in answers {
            let (member, _) = start(None, move |_| answer).await;
            assert_eq!(member.verify_backup("b").await.ok(), meaning);
        }
    }
}
