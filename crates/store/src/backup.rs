//! Turns a backup into the initial state of a new cluster.

use mvcc::Revision;

use crate::cluster::Cluster;
use crate::follow::Follow;
use crate::lineage::{HistoryId, Lineage, Origin};
use crate::snapshot::Snapshot;
use crate::state_machine::StateMachine;

/// The part of a backup's history that the new cluster keeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum History {
    /// All history in the backup.
    Kept,
    /// None. It counts as compacted, so that clients that watched the old cluster get an error and
    /// read their keys again.
    Forgotten,
}

impl StateMachine {
    /// Turns the state of an old cluster into the initial state of a new one. Keys, leases, users
    /// and roles stay. Members, alarms, and the cluster and downgrade versions are dropped.
    /// `passed_over` revisions are skipped, so that no revision stands for different contents in
    /// the old and the new cluster.
    pub fn reset_for_new_cluster(&mut self, passed_over: u64, history: History) {
        if let Some(history) = self.lineage().id {
            self.descend_from(history, 0);
        }
        self.cluster = Cluster { lineage: self.lineage(), ..Cluster::default() };
        self.auth.reset_for_new_cluster(passed_over);
        self.store.skip_revisions(passed_over);
        match history {
            History::Kept => {}
            History::Forgotten => self.forget_history(),
        }
    }

    /// Forgets that the old cluster followed another one, so that the new one takes writes.
    pub fn forget_source(&mut self) {
        self.follow = Follow::default();
    }

    /// Makes this the state of an unrelated cluster, whose backups do not succeed the old one's.
    pub fn forget_lineage(&mut self) {
        self.cluster.lineage = crate::Lineage::default();
    }

    /// Compacts all history and frees its memory now.
    pub fn drop_history(&mut self) {
        if self.store.now().revision() > Revision::FIRST {
            self.store.drop_history();
        }
    }

    fn forget_history(&mut self) {
        let now = self.store.now();
        // An empty store has no history to compact.
        if now.compacted() < Some(now.revision()) && now.revision() > Revision::FIRST {
            let revision = now.revision();
            self.store.compact(revision).expect("the current revision is not compacted yet");
            self.compacting = true;
        }
    }
}

impl StateMachine {
    /// Returns the identity of this cluster's history.
    pub fn lineage(&self) -> Lineage {
        self.cluster.lineage
    }

    /// Records that a new cluster begins with the present state, which `history` had at `millis`.
    pub fn descend_from(&mut self, history: HistoryId, millis: u64) {
        let view = self.view_now();
        let (revision, keys) = (view.revision(), view.sizes().keys as u64);
        let origin = Origin { history, revision, millis, keys };
        self.cluster.lineage = Lineage { id: None, origin: Some(origin) };
    }

    /// Gives the history another ID, unless a different leader has done so meanwhile.
    pub(crate) fn name_history(&mut self, before: Option<HistoryId>, after: HistoryId) {
        if self.cluster.lineage.id == before {
            // Data that leaves a history has not been restored from its origin a second time.
            let origin = self.cluster.lineage.origin.filter(|_| before.is_none());
            self.cluster.lineage = Lineage { id: Some(after), origin };
        }
    }
}

impl Snapshot {
    /// Returns a state machine with this state.
    pub fn into_state_machine(self) -> StateMachine {
        self.rebuild()
    }
}

#[cfg(test)]
mod tests {
    use std::num::NonZeroUsize;

    use super::*;
    use crate::{
        AlarmAction, AlarmKind, Command, FollowChange, MemberAttributes, Put, SnapshotLoader,
    };
    use crate::{MembershipContext, Rejection};

    fn put(key: &'static str, value: &'static str) -> Command {
        Command::Put(Put { key: key.into(), value: value.into(), lease: 7, ..Put::default() })
    }

    /// Returns a state machine with a member, an alarm, a lease, and a key that was written twice.
    fn state_machine() -> StateMachine {
        let mut state_machine = StateMachine::new();
        let attributes = MemberAttributes::default();
        state_machine.apply_membership(&MembershipContext::Added { member: 1, attributes });
        for command in [
            Command::LeaseGrant { id: 7, ttl: 60 },
            put("a", "1"),
            put("a", "2"),
            Command::Alarm { action: AlarmAction::Activate, member: 1, kind: AlarmKind::NoSpace },
        ] {
            state_machine.apply(&command).result.unwrap();
        }
        state_machine
    }

    #[test]
    fn keys_and_leases_stay_and_the_cluster_is_forgotten() {
        let mut state_machine = state_machine();
        state_machine.reset_for_new_cluster(1000, History::Kept);
        let view = state_machine.view();
        assert_eq!(view.revision(), Revision(1003));
        assert_eq!(view.get(b"a").unwrap().load().unwrap().value(), b"2");
        assert_eq!(view.get_at(b"a", Revision(2)).unwrap().unwrap().load().unwrap().value(), b"1");
        assert!(state_machine.leases().get(7).is_some());
        assert!(state_machine.members().is_empty());
        assert_eq!(state_machine.apply(&put("a", "3")).result.err(), None::<Rejection>);
        assert_eq!(state_machine.view().revision(), Revision(1004));
    }

    #[test]
    fn restored_copy_of_another_cluster_takes_writes() {
        let mut copy = StateMachine::new();
        let begin = FollowChange::Begin { source: 1, again: false };
        copy.apply(&Command::Follow(begin)).result.unwrap();
        copy.reset_for_new_cluster(1, History::Kept);
        assert_eq!(copy.apply(&put("a", "1")).result, Err(Rejection::Follows));
        copy.forget_source();
        copy.apply(&Command::LeaseGrant { id: 7, ttl: 60 }).result.unwrap();
        copy.apply(&put("a", "1")).result.unwrap();
    }

    #[test]
    fn forgotten_history_counts_as_compacted() {
        let mut state_machine = state_machine();
        state_machine.reset_for_new_cluster(1000, History::Forgotten);
        assert_eq!(state_machine.view().compacted(), Some(Revision(1003)));
        assert!(state_machine.view().get_at(b"a", Revision(3)).is_err());
        while state_machine.compact_step(NonZeroUsize::MIN) == mvcc::Progress::Unfinished {}
        assert_eq!(state_machine.view().sizes().past_versions, 0);
        let mut empty = StateMachine::new();
        empty.reset_for_new_cluster(0, History::Forgotten);
        assert_eq!(empty.view().compacted(), None);
    }

    #[test]
    fn a_snapshot_becomes_the_state_machine_that_it_shows() {
        let mut state_machine = state_machine();
        state_machine.reset_for_new_cluster(5, History::Forgotten);
        let again = state_machine.snapshot().into_state_machine();
        assert_eq!(again.digest(), state_machine.digest());
        let mut loader = SnapshotLoader::new();
        for chunk in again.snapshot().chunks().map(Result::unwrap) {
            loader.push(&chunk).unwrap();
        }
        assert_eq!(loader.finish().unwrap().digest(), state_machine.digest());
    }

    fn name(state_machine: &mut StateMachine, before: Option<u64>, after: u64) {
        let (before, after) = (before.map(HistoryId), HistoryId(after));
        state_machine.apply(&Command::NameHistory { before, after }).result.unwrap();
    }

    #[test]
    fn first_of_two_leaders_names_the_history() {
        let mut state_machine = StateMachine::new();
        name(&mut state_machine, None, 1);
        name(&mut state_machine, None, 2);
        assert_eq!(state_machine.lineage().id, Some(HistoryId(1)));
        name(&mut state_machine, Some(1), 3);
        assert_eq!(state_machine.lineage().id, Some(HistoryId(3)));
    }

    #[test]
    fn new_cluster_knows_its_origin_also_after_a_snapshot() {
        let mut state_machine = StateMachine::new();
        name(&mut state_machine, None, 1);
        state_machine.reset_for_new_cluster(9, History::Forgotten);
        name(&mut state_machine, None, 2);
        let mut loader = SnapshotLoader::new();
        state_machine
            .snapshot()
            .chunks()
            .map(Result::unwrap)
            .for_each(|chunk| loader.push(&chunk).unwrap());
        let origin = Origin { history: HistoryId(1), revision: Revision(1), millis: 0, keys: 0 };
        let expected = Lineage { id: Some(HistoryId(2)), origin: Some(origin) };
        assert_eq!(loader.finish().unwrap().lineage(), expected);
    }
}
