//! Requests to a member of an adopted etcd.

use anyhow::Result;
use etcd_api::etcdserverpb::alarm_request::AlarmAction;
use etcd_api::etcdserverpb::maintenance_client::MaintenanceClient;
use etcd_api::etcdserverpb::{AlarmRequest, AlarmType, AuthenticateRequest};

use super::{ASK_LIMIT, Member, Target, connect, within};
use crate::certificates::Identity;

/// The member ID in the operator's alarm.
const FENCE: u64 = u64::from_le_bytes(*b"holdfast");

impl Member {
    /// Connects, and logs in as `root` if that works. An etcd that is empty has no users.
    pub(crate) async fn of_etcd(
        target: Target<'_>,
        identity: Option<&Identity>,
        password: Option<String>,
    ) -> Result<Member> {
        let mut member = Member { channel: connect(target, identity)?.channel, token: None };
        if let Some(password) = password {
            let request = AuthenticateRequest { name: "root".to_owned(), password };
            let answer = within(ASK_LIMIT, member.auth().authenticate(request)).await;
            member.token = answer.ok().and_then(|answer| answer.token.parse().ok());
        }
        Ok(member)
    }

    /// Returns the member IDs in the alarms `CORRUPT`. Unlike the list of alarms, the status needs
    /// no leader.
    pub(crate) async fn corruption_alarms(&self) -> Result<Vec<u64>> {
        Ok(self.status().await?.errors.iter().filter_map(|error| corrupt_member(error)).collect())
    }

    /// Ends all writes. Reads and snapshots still work.
    pub(crate) async fn fence(&self) -> Result<()> {
        let request = self.request(AlarmRequest {
            action: AlarmAction::Activate.into(),
            member_id: FENCE,
            alarm: AlarmType::Corrupt.into(),
        });
        let mut client = MaintenanceClient::new(self.channel.clone());
        within(ASK_LIMIT, client.alarm(request)).await.map(drop)
    }
}

/// Reads an alarm in the text format of Protocol Buffers, which leaves out a zero.
fn corrupt_member(error: &str) -> Option<u64> {
    match error.trim().strip_suffix("alarm:CORRUPT")?.trim() {
        "" => Some(0),
        member => member.strip_prefix("memberID:")?.parse().ok(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn alarms_are_read_as_each_version_of_etcd_prints_them() {
        assert_eq!(corrupt_member("memberID:7 alarm:CORRUPT "), Some(7));
        assert_eq!(corrupt_member("memberID:7  alarm:CORRUPT"), Some(7));
        assert_eq!(corrupt_member("alarm:CORRUPT "), Some(0));
        assert_eq!(corrupt_member("memberID:7 alarm:NOSPACE "), None);
        assert_eq!(corrupt_member("etcdserver: no leader"), None);
    }
}
