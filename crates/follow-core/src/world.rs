//! What following needs from outside: this member, a clock, and the members of the source.

use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use futures_util::future::{Either, select};
use mvcc::{Spill, View};
use replica::Unavailable;
use store::{Auth, Command, Follow, LeaseTable, Listing, Record, Rejection};

use crate::error::CallError;

/// What this member has published.
#[derive(Clone, Debug)]
pub struct State {
    /// The keys.
    pub view: View,
    /// Users and roles.
    pub auth: Auth,
    /// How far the cluster is in following.
    pub follow: Follow,
    /// Whether this member leads.
    pub leads: bool,
}

/// Something to wait for.
pub type Condition = dyn Fn(&State) -> bool + Send + Sync;

/// Which commands all members of this cluster can execute.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Support {
    /// None for following.
    Nothing,
    /// Those of 0.1.0.
    Following,
    /// Also those that change users and roles alone.
    Users,
}

/// How full this cluster is.
#[derive(Clone, Copy, Debug)]
pub struct Space {
    /// The size that is compared with the quota, in bytes.
    pub counted: u64,
    /// The quota in bytes; `None` if there is none.
    pub quota: Option<u64>,
    /// Whether an alarm is raised that refuses writes.
    pub has_alarm: bool,
    /// The size of this member's index, in bytes.
    pub index: usize,
    /// The size of the index at which the alarm is raised, in bytes.
    pub index_max: usize,
}

impl Space {
    /// Returns whether this cluster is too full to keep its history longer than the source does.
    pub(crate) fn is_short(&self) -> bool {
        self.has_alarm
            || self.index_max / 2 <= self.index
            || self.quota.is_some_and(|quota| quota / 2 <= self.counted)
    }
}

/// The member on which following runs.
#[async_trait]
pub trait World: Send + Sync + 'static {
    /// A connection to a member of the source.
    type Source: Source;

    /// Returns the ID of this cluster.
    fn cluster_id(&self) -> u64;
    /// Returns the published state.
    fn state(&self) -> State;
    /// Returns what all members support.
    fn support(&self) -> Support;
    /// Returns how full this cluster is.
    fn space(&self) -> Space;
    /// Returns why this member cannot write its files, if that is so.
    fn shortage(&self) -> Option<String>;
    /// Returns the place for a download that only this member needs. It is only used in
    /// [`World::compute`].
    fn spill(&self) -> Spill;
    /// Returns the time since some moment.
    fn now(&self) -> Duration;
    /// Returns the URLs of the source's members. There is at least one.
    fn urls(&self) -> Vec<String>;
    /// Waits for some time.
    async fn sleep(&self, duration: Duration);
    /// Waits until the published state meets a condition.
    async fn until(&self, is_met: &Condition);
    /// Returns a state with all that this cluster has acknowledged.
    async fn latest(&self) -> Result<State, Unavailable>;
    /// Has this cluster execute a command, and waits until its result is published.
    async fn propose(&self, command: Command) -> Result<Result<(), Rejection>, Unavailable>;
    /// Returns the leases of this cluster.
    async fn leases(&self) -> Result<LeaseTable, Unavailable>;
    /// Gives leases of this cluster their full time again, if this member leads.
    fn extend_leases(&self, ids: Vec<i64>);
    /// Runs long work where it delays nothing else.
    async fn compute<T: Send + 'static>(&self, work: Box<dyn FnOnce() -> T + Send>) -> T;
    /// Connects to the member with this index among the URLs.
    async fn connect(&self, index: usize) -> Result<Self::Source, CallError>;
}

/// With whose rights a call is made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rights {
    /// Those of the user or the certificate in the settings.
    Own,
    /// None, whatever the certificate says: the call is denied if authentication is on.
    Nobody,
}

/// What a member of the source says about itself.
#[derive(Clone, Copy, Debug)]
pub struct MemberStatus {
    /// Its revision.
    pub revision: u64,
    /// Whether it leads.
    pub leads: bool,
    /// Whether it has a leader.
    pub has_leader: bool,
    /// Whether it is a learner.
    pub is_learner: bool,
}

/// Which cluster the source is, and how far.
#[derive(Clone, Copy, Debug)]
pub struct Position {
    /// Its ID.
    pub cluster_id: u64,
    /// Its revision.
    pub revision: u64,
}

/// The state of the source's users and roles.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AuthStatus {
    /// Counts their changes. Turning authentication on is not counted.
    pub revision: u64,
    /// Whether authentication is on.
    pub is_enabled: bool,
}

/// The hash of the source's keys.
#[derive(Clone, Copy, Debug)]
pub struct Hash {
    /// The hash.
    pub hash: u32,
    /// The revision from which on it covers the history; `None` for all.
    pub compacted: Option<u64>,
}

/// The changes of one revision.
#[derive(Clone, Debug)]
pub struct Changes {
    /// The revision.
    pub revision: u64,
    /// Its changes.
    pub records: Vec<Record>,
    /// The leases that its keys are attached to.
    pub leases: Vec<i64>,
    /// About how many bytes they take in a command.
    pub bytes: usize,
}

/// A connection to a member of the source. Calls have no time limit.
#[async_trait]
pub trait Source: Send + Sync + 'static {
    /// Returns whether the connection is known to be broken.
    fn is_closed(&self) -> bool;
    /// Gets a new token for [`Rights::Own`], if the settings name a user and authentication is on.
    async fn log_in(&self) -> Result<(), CallError>;
    /// Asks the member about itself.
    async fn status(&self) -> Result<MemberStatus, CallError>;
    /// Returns the position after all writes that the source has acknowledged.
    async fn position(&self, rights: Rights) -> Result<Position, CallError>;
    /// Returns whether the source can still be read at a revision.
    async fn can_read_at(&self, revision: u64) -> Result<bool, CallError>;
    /// Asks for the source's database file, followed by its SHA-256.
    async fn snapshot(&self) -> Result<Box<dyn Parts>, CallError>;
    /// Watches all keys from a revision on.
    async fn watch(&self, from: u64) -> Result<Box<dyn Feed>, CallError>;
    /// Returns the IDs of the leases that the member knows.
    async fn leases(&self) -> Result<Vec<i64>, CallError>;
    /// Returns the granted time to live of a lease in seconds; `None` if it does not exist.
    async fn lease_ttl(&self, id: i64) -> Result<Option<i64>, CallError>;
    /// Returns the remaining time of a lease in seconds, rounded down; negative if it has none.
    async fn lease_seconds_left(&self, id: i64) -> Result<i64, CallError>;
    /// Hashes the keys up to a revision. `None` if the member does not have that revision.
    async fn hash(&self, revision: u64) -> Result<Option<Hash>, CallError>;
    /// Returns the state of users and roles. `None` for etcd 3.4, which does not tell it.
    async fn auth_status(&self) -> Result<Option<AuthStatus>, CallError>;
    /// Asks for all users and roles, one by one. Leaves out those that are deleted meanwhile.
    async fn listing(&self) -> Result<Listing, CallError>;
    /// Returns the members for which the alarm `CORRUPT` is raised.
    async fn alarms(&self) -> Result<Vec<u64>, CallError>;
    /// Raises or clears that alarm for a member. Returns the revision; `None` for etcd 3.4.
    async fn set_alarm(&self, member: u64, is_raised: bool) -> Result<Option<u64>, CallError>;
}

/// The parts of a file.
#[async_trait]
pub trait Parts: Send {
    /// Waits for the next part; `None` at the end.
    async fn next(&mut self) -> Result<Option<Bytes>, CallError>;
}

/// The changes of the source, in order.
#[async_trait]
pub trait Feed: Send {
    /// Waits for the next revision. Nothing is lost if the future is dropped.
    async fn next(&mut self) -> Result<Changes, CallError>;
    /// Returns the next revision if it has arrived.
    fn ready(&mut self) -> Result<Option<Changes>, CallError>;
}

/// Returns the result of the future that ends first.
pub(crate) async fn race<T>(first: impl Future<Output = T>, second: impl Future<Output = T>) -> T {
    select(Box::pin(first), Box::pin(second)).await.factor_first().0
}

/// Returns the result of a future; `None` if it takes longer than `limit`.
pub(crate) async fn within<T>(
    world: &impl World,
    limit: Duration,
    work: impl Future<Output = T>,
) -> Option<T> {
    match select(Box::pin(work), world.sleep(limit)).await {
        Either::Left((result, _)) => Some(result),
        Either::Right(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn space_is_short_from_half_of_either_limit_on() {
        let ample =
            Space { counted: 49, quota: Some(100), has_alarm: false, index: 4, index_max: 10 };
        assert!(!ample.is_short());
        assert!(Space { counted: 50, ..ample }.is_short());
        assert!(Space { index: 5, ..ample }.is_short());
        assert!(Space { has_alarm: true, ..ample }.is_short());
    }
}
