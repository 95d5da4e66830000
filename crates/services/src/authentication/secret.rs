//! Makes and replaces the secret with which all members sign tokens.

use std::time::Duration;

use bytes::Bytes;
use etcd_api::Refusal;
use member::{Feature, Handle};
use raft::RoleKind;
use ring::rand::{SecureRandom, SystemRandom};
use store::{AuthChange, Caller, Command, SECRET_BYTES, SecretKind};
use tokio::time::sleep;
use tracing::info;

/// How often the leader checks whether the secret can be replaced.
const INTERVAL: Duration = Duration::from_secs(1);

/// Returns a change with a new secret. Members of 0.1.0 need the kind that they know.
///
/// # Errors
///
/// If the system has no random numbers.
pub(crate) fn with_new_secret(handle: &Handle, kind: SecretKind) -> Result<AuthChange, Refusal> {
    let mut random = [0; SECRET_BYTES];
    SystemRandom::new().fill(&mut random).map_err(|_| Refusal::Stopped)?;
    let kind = if handle.all_support(Feature::Reports) { kind } else { SecretKind::Exposed };
    Ok(AuthChange::Enable { secret: Bytes::from(kind.mark(random)) })
}

/// Replaces a secret that 0.1.0 may have written into snapshots and backups, once no member runs
/// that version. Runs as long as the member.
pub async fn replace_exposed_secret(handle: Handle) {
    loop {
        sleep(INTERVAL).await;
        let published = handle.published();
        let is_due = published.role == RoleKind::Leader
            && published.auth.is_enabled()
            && SecretKind::of(published.auth.secret()) == Some(SecretKind::Exposed)
            && handle.all_support(Feature::Reports);
        drop(published);
        if is_due
            && let Ok(change) = with_new_secret(&handle, SecretKind::Replacing)
            && handle.propose(Command::Auth(change).by(Some(Caller::Operator))).await.is_ok()
        {
            info!("replaced the secret for tokens, which files of 0.1.0 hold: users log in again");
        }
    }
}
