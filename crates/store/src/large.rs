//! Large commands: those that another thread executes, because they read or write many keys, or
//! wait for the disk.

use bytes::Bytes;
use mvcc::{KeyRange, Unreadable, View, touch_all};

use crate::codec::{DecodeError, decode_put, first_key};
use crate::command::{
    Command, Compare, DeleteRange, FollowChange, Operation, Range, RequestId, Txn,
};
use crate::lists::{Lists, omit_lists};
use crate::range::positive;
use crate::response::Applied;
use crate::state_machine::StateMachine;
use crate::txn::{Plan, may_be_cold};

/// The result of [`StateMachine::apply_within`].
#[derive(Debug)]
pub enum Execution {
    /// The command was executed.
    Done(RequestId, Applied),
    /// The command needs more keys than allowed, or a cold value. It has taken the state with it:
    /// the state machine can only be read, until it is replaced by the result.
    TooLarge(Box<LargeCommand>),
}

/// A large command, with the state machine to execute it on.
#[derive(Debug)]
pub struct LargeCommand {
    state_machine: StateMachine,
    id: RequestId,
    command: Command,
}

impl StateMachine {
    /// Executes a command in its encoded form, as in the log, unless it reads or writes more than
    /// `keys_left` keys or would wait for the disk. Subtracts the number of its keys from
    /// `keys_left`.
    ///
    /// # Errors
    ///
    /// The bytes are not a valid command. The state machine is unchanged.
    pub fn apply_within(
        &mut self,
        bytes: &Bytes,
        keys_left: &mut usize,
    ) -> Result<Execution, DecodeError> {
        if *keys_left > 0
            && let Some((id, caller, put)) = decode_put(bytes)?
            && !put.ignore_value
        {
            *keys_left -= 1;
            return Ok(Execution::Done(id, self.apply_put_ref(caller, put)));
        }
        let (id, command) = Command::decode(bytes)?;
        match keys_left.checked_sub(self.keys_of(&command)) {
            Some(left) => {
                *keys_left = left;
                Ok(Execution::Done(id, self.apply(&command)))
            }
            None => {
                let mut state_machine = self.lend();
                // The caller still gets these changes from `self`.
                state_machine.take_lease_changes();
                Ok(Execution::TooLarge(Box::new(LargeCommand { state_machine, id, command })))
            }
        }
    }

    /// Loads the first key of each of the next [`mvcc::PREFETCHED`] commands into the processor's
    /// cache.
    pub fn prefetch<'c>(&self, commands: impl Iterator<Item = &'c Bytes> + Clone) {
        touch_all(commands.clone().filter_map(|command| command.first().copied().map(usize::from)));
        self.store().prefetch(commands.filter_map(first_key));
    }

    /// Returns the approximate number of keys that a command reads and writes, at least 1, and the
    /// maximum if it may wait for the disk.
    fn keys_of(&self, command: &Command) -> usize {
        let view = self.view_now();
        let of_lease = |id: &i64| 1 + self.leases.attached.keys(*id).len();
        match command {
            Command::DeleteRange(delete) => 1 + keys_deleted(view, delete),
            Command::Put(put) if put.ignore_value && may_be_cold(view, &put.key, &[]) => usize::MAX,
            Command::Txn(txn) if txn.needs_cold_values(view) => usize::MAX,
            Command::Txn(txn) => keys_of_txn(view, txn),
            Command::LeaseRevoke { id } => of_lease(id),
            Command::LeaseExpire { ids } => ids.iter().map(of_lease).sum::<usize>().max(1),
            Command::LeaseCheckpoint { remaining } => remaining.len().max(1),
            Command::Put(_)
            | Command::Compact { .. }
            | Command::LeaseGrant { .. }
            | Command::Alarm { .. }
            | Command::Publish { .. }
            | Command::MemberUpdate { .. }
            | Command::ClusterVersion { .. }
            | Command::Downgrade { .. }
            | Command::Auth(_)
            | Command::NameHistory { .. }
            | Command::Nothing => 1,
            Command::Follow(FollowChange::Replay { leases, records }) => {
                (leases.len() + records.len()).max(1)
            }
            // Reading a copy of a whole cluster takes long.
            Command::Follow(
                FollowChange::Load { .. }
                | FollowChange::Reload { .. }
                | FollowChange::ReplayPieces { .. },
            ) => usize::MAX,
            Command::Follow(_) => 1,
            Command::By(_, command) => self.keys_of(command),
        }
    }
}

impl LargeCommand {
    /// Returns the request ID of the command.
    pub fn id(&self) -> RequestId {
        self.id
    }

    /// Returns [`Lists::extra_bytes`] of its response.
    pub fn lists_bytes(&self) -> usize {
        let Command::Txn(txn) = self.command.content() else { return 0 };
        let view = self.state_machine.view_now();
        Lists::of(view, txn).extra_bytes(view)
    }

    /// Leaves the versions of ranges out of its response, because nobody will read it.
    pub fn omit_lists(&mut self) {
        let mut command = &mut self.command;
        while let Command::By(_, inner) = command {
            command = inner;
        }
        if let Command::Txn(txn) = command {
            omit_lists(txn);
        }
    }

    /// Executes the command. Returns the resulting state machine. If a value that the command needs
    /// is found to be lost beforehand, the state machine is unchanged, and may try again after a
    /// repair.
    pub fn run(mut self) -> (StateMachine, Result<Applied, Unreadable>) {
        let checked = check_readable(self.state_machine.view_now(), self.command.content());
        let applied = checked.map(|()| self.state_machine.apply(&self.command));
        (self.state_machine, applied)
    }
}

/// Reads the values that a command will need.
fn check_readable(view: &View, command: &Command) -> Result<(), Unreadable> {
    if let Command::Put(put) = command {
        put.check_readable(view)?;
    }
    if let Command::Txn(txn) = command
        && txn.needs_cold_values(view)
    {
        txn.check_readable(view, &Plan::of(view, txn)?)?;
    }
    Ok(())
}

/// Both branches are counted, because the comparisons have not been evaluated yet.
fn keys_of_txn(view: &View, txn: &Txn) -> usize {
    let compared = txn.compare.iter().map(|compare| 1 + keys_compared(view, compare));
    let operations = txn.success.iter().chain(&txn.failure).map(|operation| match operation {
        Operation::Range(range) => 1 + keys_read(view, range),
        Operation::Put(_) => 1,
        Operation::DeleteRange(delete) => 1 + keys_deleted(view, delete),
        Operation::Txn(txn) => keys_of_txn(view, txn),
    });
    compared.chain(operations).fold(1, usize::saturating_add)
}

fn keys_compared(view: &View, compare: &Compare) -> usize {
    keys_in(view, &compare.key, &compare.range_end, 0)
}

fn keys_read(view: &View, range: &Range) -> usize {
    keys_in(view, &range.key, &range.range_end, range.revision)
}

fn keys_deleted(view: &View, delete: &DeleteRange) -> usize {
    keys_in(view, &delete.key, &delete.range_end, 0)
}

fn keys_in(view: &View, key: &[u8], range_end: &[u8], revision: i64) -> usize {
    match KeyRange::of_request(key, range_end) {
        // A single key is not worth a search.
        KeyRange::Single(_) => 0,
        keys @ (KeyRange::Between(..) | KeyRange::From(_)) => {
            view.versions_read(keys, positive(revision))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{OperationResponse, Put, Response};

    const ID: RequestId = RequestId { origin: 1, sequence: 1 };

    /// Returns a state machine with keys `a` to `e`, two of which are attached to lease 7.
    fn state_machine() -> StateMachine {
        let mut state_machine = StateMachine::new();
        let _granted = state_machine.apply(&Command::LeaseGrant { id: 7, ttl: 60 });
        for (key, lease) in [("a", 0), ("b", 7), ("c", 0), ("d", 7), ("e", 0)] {
            let put = Put { key: key.into(), value: "1".into(), lease, ..Put::default() };
            assert!(state_machine.apply_put(&put).result.is_ok(), "{key} is put");
        }
        state_machine
    }

    fn all() -> DeleteRange {
        DeleteRange { key: "a".into(), range_end: "\0".into(), previous: false }
    }

    #[test]
    fn command_is_executed_elsewhere_if_it_needs_more_keys_than_are_left() {
        let read = Range { key: "a".into(), range_end: "\0".into(), ..Range::default() };
        let reads = Txn { failure: vec![Operation::Range(read); 2], ..Txn::default() };
        let nested = Txn { success: vec![Operation::Txn(reads)], ..Txn::default() };
        for (command, keys) in [
            (Command::Put(Put { key: "a".into(), ..Put::default() }), 1),
            (Command::DeleteRange(all()), 6),
            (Command::LeaseRevoke { id: 7 }, 3),
            (Command::LeaseExpire { ids: vec![7, 8] }, 4),
            (Command::Txn(nested), 14),
        ] {
            let bytes = command.encode(ID);
            let (mut here, mut there, mut left) = (state_machine(), state_machine(), keys - 1);
            let execution = there.apply_within(&bytes, &mut left).unwrap();
            let Execution::TooLarge(large) = execution else { panic!("{command:?} is done") };
            assert_eq!((left, there.digest()), (keys - 1, state_machine().digest()), "{command:?}");
            let (after, applied) = large.run();
            let applied = applied.unwrap();
            left = keys;
            let execution = here.apply_within(&bytes, &mut left).unwrap();
            let Execution::Done(_, expected) = execution else { panic!("{command:?} is not done") };
            assert_eq!((left, after.digest()), (0, here.digest()), "{command:?}");
            assert_eq!(applied, expected, "{command:?}");
        }
    }

    #[test]
    fn deletion_of_many_keys_is_like_many_deletions() {
        let key = |number: u32| Bytes::from(format!("{number:06}"));
        let mut state_machine = StateMachine::new();
        let _granted = state_machine.apply(&Command::LeaseGrant { id: 7, ttl: 60 });
        for number in 0..3000 {
            let lease = if number % 3 == 0 { 7 } else { 0 };
            let put = Put { key: key(number), lease, ..Put::default() };
            assert!(state_machine.apply_put(&put).result.is_ok(), "{number} is put");
        }
        let mut one_by_one = state_machine.snapshot().into_state_machine();
        let range = DeleteRange { key: key(100), range_end: key(2900), previous: true };
        let each = (100..2900).map(|number| {
            Operation::DeleteRange(DeleteRange { key: key(number), ..DeleteRange::default() })
        });
        let each = Txn { success: each.collect(), ..Txn::default() };
        let deleted = state_machine.apply(&Command::DeleteRange(range)).result.unwrap();
        let Response::DeleteRange(deleted) = deleted else { panic!("{deleted:?}") };
        assert_eq!((deleted.deleted, deleted.previous.len()), (2800, 2800));
        let Response::Txn(txn) = one_by_one.apply(&Command::Txn(each)).result.unwrap() else {
            panic!("unexpected response")
        };
        assert!(txn.responses.iter().all(OperationResponse::has_changed));
        assert_eq!(state_machine.digest(), one_by_one.digest());
        assert_eq!(state_machine.lease_keys(7).iter().len(), 67);
        let stream = |state_machine: &StateMachine| {
            state_machine.snapshot().chunks().map(Result::unwrap).collect::<Vec<_>>()
        };
        assert_eq!(stream(&state_machine), stream(&one_by_one));
        let _revoked = state_machine.apply(&Command::LeaseRevoke { id: 7 });
        assert_eq!(state_machine.view_now().sizes().keys, 200 - 67);
    }
}
