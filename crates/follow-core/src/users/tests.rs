//! A copy whose commands can time out, and be applied later.

use std::sync::{Arc, Mutex};

use async_trait::async_trait;
use bytes::Bytes;
use futures_util::FutureExt;
use mvcc::Spill;
use replica::Unavailable;
use sha2::{Digest, Sha256};
use store::{AuthChange, Command, EtcdFile, LeaseTable, Rejection, StateMachine};

use super::*;
use crate::error::CallError;
use crate::world::{Condition, Feed, Hash, MemberStatus, Parts, Position, Rights, Space, State};

#[test]
fn listing_that_is_applied_after_its_timeout_leaves_no_revoked_right() {
    let source = TestSource(Arc::new(Mutex::new(StateMachine::new())));
    source.change(AuthChange::RoleAdd { name: "admin".into() });
    source.change(AuthChange::UserAdd { name: "ann".into(), password_hash: Some("old".into()) });
    let follower = Follower::new(TestCopy::of(&source));
    let copy = follower.world();
    let link = follower.connect(None).now_or_never().unwrap().unwrap();
    let take_users = || follower.take_users(&link, Care::Roles, Replay::Waits).now_or_never();

    // A listing does not show the new password, so the copy proposes it without a new revision.
    source.change(AuthChange::UserGrantRole { user: "ann".into(), role: "admin".into() });
    source
        .change(AuthChange::UserChangePassword { name: "ann".into(), password_hash: "new".into() });
    copy.log.lock().unwrap().is_stalled = true;
    assert!(matches!(take_users(), Some(Err(Error::Member(Unavailable::Timeout)))));

    // Ann ends as the copy knows her, so no difference to its applied state names her.
    source.change(AuthChange::UserRevokeRole { user: "ann".into(), role: "admin".into() });
    source
        .change(AuthChange::UserChangePassword { name: "ann".into(), password_hash: "old".into() });
    copy.log.lock().unwrap().is_stalled = false;
    take_users().unwrap().unwrap();

    assert_eq!(copy.state().auth.revision(), source.auth().revision());
    assert_eq!(copy.state().auth.listing(), source.auth().listing());
}

struct TestCopy {
    source: TestSource,
    state: Mutex<StateMachine>,
    log: Mutex<Log>,
}

#[derive(Default)]
struct Log {
    /// Whether proposals time out.
    is_stalled: bool,
    /// The commands that have timed out. They are applied before the next one that does not.
    pending: Vec<Command>,
}

impl TestCopy {
    fn of(source: &TestSource) -> TestCopy {
        let mut state = StateMachine::new();
        let file = source.file();
        for change in [
            FollowChange::Begin { source: 1, again: false },
            FollowChange::Piece { at: 0, bytes: file.clone() },
            FollowChange::Load { bytes: file.len() as u64 },
        ] {
            state.apply(&Command::Follow(change)).result.unwrap();
        }
        TestCopy { source: source.clone(), state: Mutex::new(state), log: Mutex::default() }
    }
}

#[async_trait]
impl World for TestCopy {
    type Source = TestSource;

    fn state(&self) -> State {
        let state = self.state.lock().unwrap();
        State {
            view: state.view(),
            auth: state.auth().clone(),
            follow: state.follow().clone(),
            leads: true,
        }
    }

    async fn propose(&self, command: Command) -> Result<Result<(), Rejection>, Unavailable> {
        let mut log = self.log.lock().unwrap();
        if log.is_stalled {
            log.pending.push(command);
            return Err(Unavailable::Timeout);
        }
        let mut state = self.state.lock().unwrap();
        for earlier in log.pending.drain(..) {
            state.apply(&earlier).result.unwrap();
        }
        Ok(state.apply(&command).result.map(drop))
    }

    fn support(&self) -> Support {
        Support::Users
    }

    fn spill(&self) -> Spill {
        Spill::nowhere()
    }

    fn urls(&self) -> Vec<String> {
        vec!["source".to_owned()]
    }

    async fn sleep(&self, _: Duration) {
        std::future::pending::<()>().await;
    }

    async fn compute<T: Send + 'static>(&self, work: Box<dyn FnOnce() -> T + Send>) -> T {
        work()
    }

    async fn connect(&self, _: usize) -> Result<TestSource, CallError> {
        Ok(self.source.clone())
    }

    fn cluster_id(&self) -> u64 {
        unreachable!()
    }

    fn space(&self) -> Space {
        unreachable!()
    }

    fn shortage(&self) -> Option<String> {
        unreachable!()
    }

    fn now(&self) -> Duration {
        unreachable!()
    }

    async fn until(&self, _: &Condition) {
        unreachable!()
    }

    async fn latest(&self) -> Result<State, Unavailable> {
        unreachable!()
    }

    async fn leases(&self) -> Result<LeaseTable, Unavailable> {
        unreachable!()
    }

    fn extend_leases(&self, _: Vec<i64>) {
        unreachable!()
    }
}

#[derive(Clone)]
struct TestSource(Arc<Mutex<StateMachine>>);

impl TestSource {
    fn change(&self, change: AuthChange) {
        self.0.lock().unwrap().apply(&Command::Auth(change)).result.unwrap();
    }

    fn auth(&self) -> Auth {
        self.0.lock().unwrap().auth().clone()
    }

    fn file(&self) -> Bytes {
        let snapshot = self.0.lock().unwrap().snapshot();
        EtcdFile::new(&snapshot, 1, 1).flat_map(Result::unwrap).collect()
    }
}

#[async_trait]
impl Parts for std::vec::IntoIter<Bytes> {
    async fn next(&mut self) -> Result<Option<Bytes>, CallError> {
        Ok(Iterator::next(self))
    }
}

#[async_trait]
impl Source for TestSource {
    async fn log_in(&self) -> Result<(), CallError> {
        Ok(())
    }

    async fn status(&self) -> Result<MemberStatus, CallError> {
        Ok(MemberStatus { revision: 1, leads: false, has_leader: true, is_learner: false })
    }

    async fn position(&self, _: Rights) -> Result<Position, CallError> {
        Ok(Position { cluster_id: 1, revision: 1 })
    }

    async fn auth_status(&self) -> Result<Option<AuthStatus>, CallError> {
        Ok(Some(AuthStatus { revision: self.auth().revision(), is_enabled: false }))
    }

    async fn listing(&self) -> Result<Listing, CallError> {
        Ok(self.auth().listing())
    }

    async fn snapshot(&self) -> Result<Box<dyn Parts>, CallError> {
        let file = self.file();
        let hash = Bytes::copy_from_slice(&Sha256::digest(&file));
        Ok(Box::new(vec![file, hash].into_iter()))
    }

    fn is_closed(&self) -> bool {
        unreachable!()
    }

    async fn can_read_at(&self, _: u64) -> Result<bool, CallError> {
        unreachable!()
    }

    async fn watch(&self, _: u64) -> Result<Box<dyn Feed>, CallError> {
        unreachable!()
    }

    async fn leases(&self) -> Result<Vec<i64>, CallError> {
        unreachable!()
    }

    async fn lease_ttl(&self, _: i64) -> Result<Option<i64>, CallError> {
        unreachable!()
    }

    async fn lease_seconds_left(&self, _: i64) -> Result<i64, CallError> {
        unreachable!()
    }

    async fn hash(&self, _: u64) -> Result<Option<Hash>, CallError> {
        unreachable!()
    }

    async fn alarms(&self) -> Result<Vec<u64>, CallError> {
        unreachable!()
    }

    async fn set_alarm(&self, _: u64, _: bool) -> Result<Option<u64>, CallError> {
        unreachable!()
    }
}
