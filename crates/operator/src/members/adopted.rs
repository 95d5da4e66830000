//! Requests to a member of an adopted etcd.

use anyhow::{Result, bail};
use etcd_api::etcdserverpb::alarm_request::AlarmAction;
use etcd_api::etcdserverpb::maintenance_client::MaintenanceClient;
use etcd_api::etcdserverpb::{AlarmRequest, AlarmType, AuthenticateRequest};

use super::{ASK_LIMIT, Denied, Member, Target, connect, within};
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
            member.log_in_if_needed(password).await?;
        }
        Ok(member)
    }

    async fn log_in_if_needed(&mut self, password: String) -> Result<()> {
        let request = AuthenticateRequest { name: "root".to_owned(), password };
        match within(ASK_LIMIT, self.auth().authenticate(request)).await {
            Ok(answer) => self.token = answer.token.parse().ok(),
            // Older versions report their status without a login.
            Err(error) if self.status().await.is_err_and(|it| it.is::<Denied>()) => {
                bail!("root cannot log in, so etcd's writes cannot be blocked: {error}")
            }
            Err(_) => {}
        }
        Ok(())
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
    use tonic::Code;

    use super::*;
    use crate::fake_member;

    #[tokio::test]
    async fn failed_login_is_an_error_only_if_etcd_demands_one() {
        for demands_login in [false, true] {
            let (mut member, _) = fake_member::start(None, move |method| match method {
                "Authenticate" => Err((Code::InvalidArgument, "etcdserver: authentication failed")),
                _ if demands_login => {
                    Err((Code::InvalidArgument, "etcdserver: user name is empty"))
                }
                _ => Ok(&[]),
            })
            .await;
            let error = member.log_in_if_needed("old".to_owned()).await.err();
            let names_cause = error.map(|it| it.to_string().contains("authentication failed"));
            assert_eq!(names_cause, demands_login.then_some(true));
        }
    }

    #[test]
    fn alarms_are_read_as_each_version_of_etcd_prints_them() {
        assert_eq!(corrupt_member("memberID:7 alarm:CORRUPT "), Some(7));
        assert_eq!(corrupt_member("memberID:7  alarm:CORRUPT"), Some(7));
        assert_eq!(corrupt_member("alarm:CORRUPT "), Some(0));
        assert_eq!(corrupt_member("memberID:7 alarm:NOSPACE "), None);
        assert_eq!(corrupt_member("etcdserver: no leader"), None);
    }
}
