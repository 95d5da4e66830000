//! This member, as following sees it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use async_trait::async_trait;
use follow_core::{CallError, Condition, Space, State, Support, World};
use member::{Capability, Handle, describe_shortage};
use mvcc::Spill;
use parking_lot::Mutex;
use raft::RoleKind;
use replica::{Published, Unavailable};
use settings::FollowConfig;
use store::{Command, LeaseTable, Rejection};

use crate::logins::Logins;
use crate::source::SourceClient;

/// This member and its settings for following.
#[derive(Debug)]
pub struct Local {
    pub(crate) config: FollowConfig,
    pub(crate) handle: Handle,
    spill: Spill,
    started: Instant,
    /// One for each URL of the source.
    logins: Vec<Arc<Mutex<Logins>>>,
}

impl Local {
    pub(crate) fn new(config: FollowConfig, handle: Handle, spill: Spill) -> Local {
        let logins = config.urls.iter().map(|_| Arc::default()).collect();
        Local { config, handle, spill, started: Instant::now(), logins }
    }
}

fn state_of(published: &Published) -> State {
    let (view, auth, follow) =
        (published.view.clone(), published.auth.clone(), published.follow.clone());
    State { view, auth, follow, leads: published.role == RoleKind::Leader }
}

#[async_trait]
impl World for Local {
    type Source = SourceClient;

    fn cluster_id(&self) -> u64 {
        self.handle.identity().cluster_id
    }

    fn state(&self) -> State {
        state_of(&self.handle.published())
    }

    fn support(&self) -> Support {
        let needed = [Capability::Following, Capability::FollowingUsers];
        match needed.map(|capability| self.handle.all_support(capability)) {
            [_, true] => Support::Users,
            [true, false] => Support::Following,
            [false, false] => Support::Nothing,
        }
    }

    fn space(&self) -> Space {
        let status = self.handle.status();
        Space {
            counted: store::counted_bytes(status.live_bytes, status.sizes.past_bytes as u64),
            quota: Some(self.handle.identity().quota_bytes).filter(|bytes| *bytes != 0),
            has_alarm: !self.handle.published().alarms.is_empty(),
            index: status.footprint.index_bytes,
            index_max: status.index_bytes_max,
        }
    }

    fn shortage(&self) -> Option<String> {
        self.handle.status().shortage.as_ref().map(describe_shortage)
    }

    fn spill(&self) -> Spill {
        self.spill.clone()
    }

    fn now(&self) -> Duration {
        self.started.elapsed()
    }

    fn urls(&self) -> Vec<String> {
        self.config.urls.iter().map(ToString::to_string).collect()
    }

    async fn sleep(&self, duration: Duration) {
        tokio::time::sleep(duration).await;
    }

    async fn until(&self, is_met: &Condition) {
        let mut changes = self.handle.changes();
        while !is_met(&self.state()) {
            changes.changed().await.expect("the handle keeps the sender");
        }
    }

    async fn latest(&self) -> Result<State, Unavailable> {
        self.handle.read_index().await.map(|published| state_of(&published))
    }

    async fn propose(&self, command: Command) -> Result<Result<(), Rejection>, Unavailable> {
        Ok(self.handle.propose(command).await?.applied.result.map(drop))
    }

    async fn leases(&self) -> Result<LeaseTable, Unavailable> {
        self.handle.lease_table().await
    }

    fn extend_leases(&self, ids: Vec<i64>) {
        self.handle.extend_leases(ids);
    }

    async fn compute<T: Send + 'static>(&self, work: Box<dyn FnOnce() -> T + Send>) -> T {
        match tokio::task::spawn_blocking(work).await {
            Ok(done) => done,
            Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
            // The process is ending.
            Err(_) => std::future::pending().await,
        }
    }

    async fn connect(&self, index: usize) -> Result<SourceClient, CallError> {
        let waiting_bytes_max = self.handle.bulk().plan().following;
        let logins = Arc::clone(&self.logins[index]);
        SourceClient::connect(&self.config, &self.config.urls[index], logins, waiting_bytes_max)
            .await
    }
}
