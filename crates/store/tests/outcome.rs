//! Results without the store's types, so that those of the state machine and the model can be
//! compared.

use mvcc::Version;
use store::{
    AlarmKind, Applied, DeletedRange, OperationResponse, RangeAnswer, Rejection, Response,
    TxnResponse,
};

/// One version of one key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Row {
    pub(crate) key: Vec<u8>,
    pub(crate) value: Vec<u8>,
    pub(crate) create_revision: i64,
    pub(crate) mod_revision: i64,
    pub(crate) version: i64,
    pub(crate) lease: i64,
}

/// A result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    Range { rows: Vec<Row>, more: bool, count: i64, keys_only: bool },
    Put(Option<Row>),
    Delete { deleted: i64, previous: Vec<Row> },
    Txn { succeeded: bool, outcome: Vec<Outcome> },
    Compact,
    Granted(i64),
    Done,
    Alarms(Vec<(u64, AlarmKind)>),
}

impl From<&Version> for Row {
    fn from(version: &Version) -> Row {
        Row {
            key: version.key().to_vec(),
            value: version.load().unwrap().value().to_vec(),
            create_revision: version.create_revision().0.try_into().unwrap(),
            mod_revision: version.mod_revision().0.try_into().unwrap(),
            version: version.version().try_into().unwrap(),
            lease: version.lease().unwrap_or(0),
        }
    }
}

fn rows(versions: &[Version]) -> Vec<Row> {
    versions.iter().map(Row::from).collect()
}

/// Returns the revision and the result.
pub(crate) fn outcome(applied: &Applied) -> (i64, Result<Outcome, Rejection>) {
    let outcome = applied.result.as_ref().map(of_response).map_err(|rejection| *rejection);
    (applied.revision.0.try_into().unwrap(), outcome)
}

fn of_response(response: &Response) -> Outcome {
    match response {
        Response::Put(before) => Outcome::Put(before.as_ref().map(Row::from)),
        Response::DeleteRange(deleted) => of_deleted(deleted),
        Response::Txn(txn) => of_txn(txn),
        Response::Compact => Outcome::Compact,
        Response::LeaseGrant { ttl } => Outcome::Granted(*ttl),
        Response::Done => Outcome::Done,
        Response::Alarm(alarms) => Outcome::Alarms(alarms.clone()),
    }
}

pub(crate) fn of_range(answer: &RangeAnswer) -> Outcome {
    let RangeAnswer { versions, more, count, keys_only, target: _ } = answer;
    Outcome::Range { rows: rows(versions), more: *more, count: *count, keys_only: *keys_only }
}

fn of_deleted(range: &DeletedRange) -> Outcome {
    Outcome::Delete { deleted: range.deleted, previous: rows(&range.previous) }
}

pub(crate) fn of_txn(txn: &TxnResponse) -> Outcome {
    let outcome = txn.responses.iter().map(|response| match response {
        OperationResponse::Range(answer) => of_range(answer),
        OperationResponse::Put(before) => Outcome::Put(before.as_ref().map(Row::from)),
        OperationResponse::DeleteRange(deleted) => of_deleted(deleted),
        OperationResponse::Txn(txn) => of_txn(txn),
    });
    Outcome::Txn { succeeded: txn.succeeded, outcome: outcome.collect() }
}
