//! Clients. Each has one request at a time, and waits for the answer for a limited time.
//!
//! Every value is written only once in a run, so that the result of a read identifies the write.

use std::collections::BTreeMap;

use bytes::Bytes;
use replica::{Event, Ticket};
use store::{Command, Compare, CompareResult, CompareWith, Operation as StoreOperation, Put, Txn};

use super::options::WorkloadOptions;
use super::oracle::history::{History, value_of};
use crate::linearizability::{Op, Operation};
use crate::rng::Random;

/// ID of a lease that is never granted.
const NO_LEASE: i64 = i64::MAX;

/// A request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Question {
    /// Reads a key.
    Get { key: u64 },
    /// Writes a key.
    Put { key: u64 },
    /// Writes a key if it has the value that operation `expect` wrote, or if it does not exist.
    Swap { key: u64, expect: Option<u64> },
    /// Writes a key, and in the same transaction another key with a lease that does not exist. Must
    /// fail.
    Doomed { key: u64 },
    /// Grants a lease with a time to live in seconds.
    Grant { id: i64, seconds: i64 },
    /// Writes a key that is attached to the lease.
    Attach { id: i64 },
    /// Renews a lease.
    Renew { id: i64 },
    /// Asks for the remaining time of a lease.
    Left { id: i64 },
    /// Revokes a lease.
    Revoke { id: i64 },
    /// Compacts the history.
    Compact { revision: u64 },
    /// Executes an empty command.
    Nothing,
}

/// How an operation ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ending {
    /// The operation was executed. `succeeded` is false for a swap that found another value.
    Done { succeeded: bool },
    /// A read returned the value that this operation wrote, or found no key.
    Read(Option<u64>),
    /// The operation was not executed, and never will be.
    Refused,
    /// The outcome is unknown.
    Unknown,
}

/// An operation.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Record {
    /// Number of the client; 0 for the operator.
    pub(crate) client: usize,
    pub(crate) call: u64,
    pub(crate) question: Question,
    /// Time and result of its end; `None` while it waits.
    pub(crate) ended: Option<(u64, Ending)>,
}

/// Lease of a client.
#[derive(Clone, Copy, Debug)]
struct Held {
    id: i64,
    is_attached: bool,
    /// Number of renewals before the client lets it expire.
    renewals: u64,
}

#[derive(Clone, Debug)]
struct Client {
    /// Member to which the client sends requests.
    favourite: u64,
    is_pinned: bool,
    waits_for: Option<u64>,
    lease: Option<Held>,
}

/// All clients, and the history of their operations.
#[derive(Debug)]
pub(crate) struct Clients {
    options: WorkloadOptions,
    random: Random,
    clients: Vec<Client>,
    records: Vec<Record>,
    /// Latest value of each key that any client knows.
    seen: BTreeMap<u64, u64>,
}

impl Clients {
    pub(crate) fn new(options: WorkloadOptions, members: u64, mut random: Random) -> Clients {
        let clients = (0..options.clients)
            .map(|_| Client {
                favourite: random.between(1, members),
                is_pinned: random.chance(options.pinned),
                waits_for: None,
                lease: None,
            })
            .collect();
        Clients { options, random, clients, records: Vec::new(), seen: BTreeMap::new() }
    }

    pub(crate) fn len(&self) -> usize {
        self.clients.len()
    }

    /// Returns how long a client waits before its next request.
    pub(crate) fn pause(&mut self) -> u64 {
        1 + self.random.exponential(self.options.think_mean)
    }

    /// Decides whether the sender of a request is gone before the answer arrives.
    pub(crate) fn forgets(&mut self) -> bool {
        self.random.chance(self.options.forgetful)
    }

    pub(crate) fn record(&self, operation: u64) -> &Record {
        &self.records
            [usize::try_from(operation).expect("the number of operations fits into memory")]
    }

    /// Returns the number of the next operation.
    pub(crate) fn next_number(&self) -> u64 {
        self.records.len() as u64
    }

    /// Records a request at `now`, and returns the number of the operation.
    pub(crate) fn begin(&mut self, client: usize, now: u64, question: Question) -> u64 {
        let number = self.next_number();
        self.records.push(Record { client, call: now, question, ended: None });
        number
    }

    /// Creates the next request of a client at `now`, while the history is at `revision`. Returns
    /// the number of the operation, and the member for it.
    pub(crate) fn ask(
        &mut self,
        client: usize,
        now: u64,
        revision: u64,
        members: &[u64],
    ) -> (u64, u64) {
        let [get, put, swap, lease, compact] = self.options.mix;
        let choices = [(get, 0), (put, 1), (swap, 2), (lease, 3), (compact, 4)];
        let key = self.options.first + self.random.below(self.options.keys);
        let question = match self.random.weighted(&choices) {
            0 => Question::Get { key },
            1 => Question::Put { key },
            2 if self.random.chance(100) => Question::Doomed { key },
            2 => {
                let known = self.seen.get(&key).copied();
                Question::Swap { key, expect: known.filter(|_| self.random.chance(850)) }
            }
            3 => self.ask_about_lease(client),
            _ => Question::Compact { revision: revision.saturating_sub(self.random.below(8)) },
        };
        if !self.clients[client].is_pinned && self.random.chance(300) {
            self.clients[client].favourite =
                self.random.pick(members).expect("the list is not empty");
        }
        let member = self.clients[client].favourite;
        let operation = self.begin(client + 1, now, question);
        self.clients[client].waits_for = Some(operation);
        (operation, member)
    }

    /// Returns the next request about a client's lease.
    fn ask_about_lease(&mut self, client: usize) -> Question {
        let number = i64::try_from(self.options.first + self.next_number())
            .expect("the number of operations fits into memory");
        let Some(held) = &mut self.clients[client].lease else {
            let seconds = self.random.between(1, self.options.ttl_max);
            let seconds = i64::try_from(seconds).expect("a time to live is short");
            let renewals = self.random.below(10);
            let id = number + 1;
            self.clients[client].lease = Some(Held { id, is_attached: false, renewals });
            return Question::Grant { id, seconds };
        };
        let id = held.id;
        if !held.is_attached {
            return Question::Attach { id };
        }
        if let Some(left) = held.renewals.checked_sub(1) {
            held.renewals = left;
            return if self.random.chance(200) {
                Question::Left { id }
            } else {
                Question::Renew { id }
            };
        }
        self.clients[client].lease = None;
        if self.random.chance(300) { Question::Revoke { id } } else { Question::Left { id } }
    }

    /// Returns the event that sends an operation to a member.
    pub(crate) fn event(&self, operation: u64) -> Event {
        let ticket = Ticket(operation);
        let command = match self.record(operation).question {
            Question::Get { .. } => return Event::Read(ticket),
            Question::Renew { id } => return Event::LeaseRenew { ticket, id },
            Question::Left { id } => return Event::LeaseTimeToLive { ticket, id },
            Question::Put { key } => Command::Put(self.put(operation, key_of(key), 0)),
            Question::Swap { key, expect } => {
                let with = match expect {
                    Some(before) => CompareWith::Value(self.value(before)),
                    None => CompareWith::Version(0),
                };
                let (key, result) = (Bytes::from(key_of(key)), CompareResult::Equal);
                let compare = Compare { key: key.clone(), range_end: Bytes::new(), result, with };
                let put = StoreOperation::Put(self.put(operation, key_of_bytes(&key), 0));
                let (compare, success) = (vec![compare], vec![put]);
                Command::Txn(Txn { compare, success, failure: Vec::new() })
            }
            Question::Doomed { key } => {
                let first = self.put(operation, key_of(key), 0);
                let second = self.put(operation, key_of(key + 1), NO_LEASE);
                let success = [first, second].map(StoreOperation::Put).into();
                Command::Txn(Txn { compare: Vec::new(), success, failure: Vec::new() })
            }
            Question::Grant { id, seconds } => Command::LeaseGrant { id, ttl: seconds },
            Question::Attach { id } => Command::Put(self.put(operation, lease_key(id), id)),
            Question::Revoke { id } => Command::LeaseRevoke { id },
            Question::Nothing => Command::Nothing,
            Question::Compact { revision } => {
                Command::Compact { revision: i64::try_from(revision).expect("revisions are few") }
            }
        };
        let caller = self.options.logs_in.then_some(store::Caller::Operator);
        Event::Propose { ticket, command: command.by(caller) }
    }

    fn put(&self, operation: u64, key: String, lease: i64) -> Put {
        Put { key: key.into(), value: self.value(operation), lease, ..Put::default() }
    }

    fn value(&self, operation: u64) -> Bytes {
        value_of(operation, self.options.padding).into()
    }

    /// Ends an operation at `now`. Returns the client that waited for it.
    pub(crate) fn end(&mut self, operation: u64, now: u64, ending: Ending) -> Option<usize> {
        let at = usize::try_from(operation).expect("the number of operations fits into memory");
        let record = &mut self.records[at];
        if record.ended.is_some() {
            return None;
        }
        record.ended = Some((now, ending));
        let Record { question, client, .. } = *record;
        match (question, ending) {
            (Question::Get { key }, Ending::Read(Some(value))) => {
                self.seen.insert(key, value);
            }
            (
                Question::Put { key } | Question::Swap { key, .. },
                Ending::Done { succeeded: true },
            ) => {
                self.seen.insert(key, operation);
            }
            _ => {}
        }
        let client = client.checked_sub(1)?;
        self.follow_lease(client, question, ending);
        let waits_for = &mut self.clients[client].waits_for;
        if *waits_for != Some(operation) {
            return None;
        }
        *waits_for = None;
        Some(client)
    }

    fn follow_lease(&mut self, client: usize, question: Question, ending: Ending) {
        let lease = &mut self.clients[client].lease;
        let succeeded = ending == Ending::Done { succeeded: true };
        match (question, lease) {
            // The client does not know whether the lease exists, and requests another one.
            (Question::Grant { .. }, lease) if !succeeded => *lease = None,
            (Question::Attach { id }, Some(held)) if id == held.id => held.is_attached |= succeeded,
            _ => {}
        }
    }

    /// Records that a client has lost its lease.
    pub(crate) fn lose_lease(&mut self, operation: u64) {
        if let Some(client) = self.record(operation).client.checked_sub(1) {
            self.clients[client].lease = None;
        }
    }

    /// Returns whether an operation has ended with an answer.
    pub(crate) fn is_answered(&self, operation: u64) -> bool {
        matches!(self.record(operation).ended, Some((_, Ending::Done { .. } | Ending::Read(_))))
    }

    pub(crate) fn is_waiting(&self, operation: u64) -> bool {
        self.record(operation).ended.is_none()
    }

    /// Returns whether an operation with an unknown outcome has written something.
    pub(crate) fn has_unknown_written(&self, history: &History) -> bool {
        let is_unknown =
            |record: &Record| matches!(record.ended, None | Some((_, Ending::Unknown)));
        let mut records = (0..).zip(&self.records);
        records.any(|(number, record)| is_unknown(record) && history.revision_of(number).is_some())
    }

    /// Returns the history of the registers that the clients saw. The history of the store
    /// completes writes with an unknown outcome. `shown` contains the time when each revision was
    /// first published.
    ///
    /// # Errors
    ///
    /// If a write was executed after its client was told that it was not.
    pub(crate) fn history(
        &self,
        history: &History,
        shown: &BTreeMap<u64, u64>,
    ) -> Result<Vec<Operation>, String> {
        let mut operations = Vec::new();
        for (number, record) in self.records.iter().enumerate() {
            let written = history.revision_of(number as u64);
            if let (Some(revision), Some((at, Ending::Refused))) = (written, record.ended) {
                return Err(format!(
                    "operation {number} was refused at {at}, but has written {revision}"
                ));
            }
            if let (Some(revision), Question::Doomed { .. }) = (written, record.question) {
                return Err(format!("operation {number} must fail, but has written {revision}"));
            }
            operations.extend(record.operation(number as u64, written, shown));
        }
        Ok(operations)
    }
}

impl Record {
    /// Returns the operation on a register; `None` if it is of another kind, or never took effect.
    fn operation(
        &self,
        number: u64,
        written: Option<u64>,
        shown: &BTreeMap<u64, u64>,
    ) -> Option<Operation> {
        let (client, call) = (self.client as u64, self.call);
        let ended = self.ended;
        let (key, op, ret) = match self.question {
            Question::Get { key } => {
                let Some((at, Ending::Read(value))) = ended else { return None };
                (key, Op::Read { value }, at)
            }
            Question::Put { key } => {
                let at = written.map(|revision| shown[&revision]);
                let ret = match ended {
                    Some((at, Ending::Done { .. })) => at,
                    Some(_) | None => at?,
                };
                (key, Op::Write { value: number }, ret)
            }
            Question::Swap { key, expect } => {
                let at = written.map(|revision| shown[&revision]);
                let (succeeded, ret) = match ended {
                    Some((at, Ending::Done { succeeded })) => (succeeded, at),
                    Some(_) | None => (true, at?),
                };
                let succeeded = Some(succeeded);
                (key, Op::Cas { expect, value: number, succeeded }, ret)
            }
            Question::Doomed { .. }
            | Question::Grant { .. }
            | Question::Attach { .. }
            | Question::Renew { .. }
            | Question::Left { .. }
            | Question::Revoke { .. }
            | Question::Compact { .. }
            | Question::Nothing => return None,
        };
        Some(Operation { client, call, ret: Some(ret), key, op })
    }
}

/// Returns the key of a register.
pub(crate) fn key_of(key: u64) -> String {
    format!("register{key}")
}

fn key_of_bytes(key: &[u8]) -> String {
    String::from_utf8_lossy(key).into_owned()
}

/// Returns the key that is attached to a lease.
pub(crate) fn lease_key(id: i64) -> String {
    format!("lease{id}")
}

/// Returns the lease to which a key is attached.
pub(crate) fn lease_of(key: &str) -> Option<i64> {
    key.strip_prefix("lease")?.parse().ok()
}
