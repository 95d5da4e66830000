//! Requests to survivors of a cluster whose majority is lost.

use anyhow::Result;
use etcd_api::holdfast::admission_client::AdmissionClient;
use etcd_api::holdfast::{LatestBackupRequest, RecoverRequest, RetireRequest, StateResponse};
use k8s_openapi::jiff::Timestamp;
use planner::observed::{BackupEnd, ClusterId, LogReport, MemberId, reported_time};
use planner::step::Survivor;

use super::{CHANGE_LIMIT, Member, within};
use crate::cache::one_line;

impl Member {
    /// Asks how far the backups of a lost cluster reach.
    pub(crate) async fn latest_backup(&self, ClusterId(cluster_id): ClusterId) -> BackupEnd {
        let mut client = AdmissionClient::new(self.channel.clone());
        let request = self.request(LatestBackupRequest { cluster_id });
        match within(CHANGE_LIMIT, client.latest_backup(request)).await {
            Ok(end) if !end.restore_failure.is_empty() => {
                BackupEnd::Unrestorable(one_line(&end.restore_failure))
            }
            Ok(end) => reported_time(end.until_milliseconds)
                .map_or(BackupEnd::Missing, |until| BackupEnd::Stored(end.revision, until)),
            Err(error) => BackupEnd::Unreadable(one_line(&error.to_string())),
        }
    }

    /// Asks the member to give up its membership. Its process ends.
    ///
    /// # Errors
    ///
    /// If the member refuses, or does not answer.
    pub(crate) async fn retire(&self, survivor: Survivor) -> Result<()> {
        let mut client = AdmissionClient::new(self.channel.clone());
        let Survivor { cluster_id, member_id, .. } = survivor;
        let request = RetireRequest { cluster_id: cluster_id.0, member_id: member_id.0 };
        within(CHANGE_LIMIT, client.retire(self.request(request))).await.map(drop)
    }

    /// Asks the member to begin a new cluster. Its process ends. `last` is the last entry that it
    /// reported, and `backup` the revision of newer backups.
    ///
    /// # Errors
    ///
    /// If the member refuses, or does not answer.
    pub(crate) async fn recover(
        &self,
        survivor: Survivor,
        approval: String,
        last: (u64, u64),
        backup: Option<i64>,
    ) -> Result<()> {
        let mut client = AdmissionClient::new(self.channel.clone());
        let request = RecoverRequest {
            cluster_id: survivor.cluster_id.0,
            member_id: survivor.member_id.0,
            approval,
            skip_revisions: 0,
            last_term: last.0,
            last_index: last.1,
            backup_revision: backup.unwrap_or(0),
        };
        within(CHANGE_LIMIT, client.recover(self.request(request))).await.map(drop)
    }
}

/// Returns a member's report about its log. `None` if it has none, or if its version does not
/// support a recovery.
pub(crate) fn log_report(state: &StateResponse) -> Option<LogReport> {
    let heard = Some(state.leader_heard_at).filter(|millis| *millis != 0);
    (state.last_term != 0).then(|| LogReport {
        last: (state.last_term, state.last_index),
        revision: state.revision,
        voters: state.voters.iter().map(|id| MemberId(*id)).collect(),
        has_leader: state.has_leader,
        leader_heard_at: heard.and_then(|millis| Timestamp::from_millisecond(millis).ok()),
        copy_of: Some(one_line(&state.copy_of)).filter(|address| !address.is_empty()),
        is_rolled_back: state.is_rolled_back,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn member_of_an_earlier_version_reports_no_log() {
        let earlier = StateResponse { cluster_id: 1, member_id: 2, ..StateResponse::default() };
        assert_eq!(log_report(&earlier), None);
        let state = StateResponse { last_term: 3, last_index: 9, voters: vec![2], ..earlier };
        let report = log_report(&state).unwrap();
        assert_eq!((report.last, report.leader_heard_at), ((3, 9), None));
        assert_eq!(report.voters, [MemberId(2)].into());
    }
}
