//! The audit log (`--audit-log`): one line for each call, with its user, method, key and outcome.
//!
//! Code that learns something about the call in progress notes it here, and [`log`] writes it when
//! the call ends. Without `--audit-log`, there is no entry to note it in.

use std::cell::RefCell;
use std::future::Future;

use settings::escaped;
use store::{Caller, Command, Operation, Txn};
use tonic::{Code, Status};

/// Length after which a key is cut, in bytes.
const KEY_BYTES_MAX: usize = 128;

/// What is logged as the user for the operator's token.
const OPERATOR: &str = "(operator)";

tokio::task_local! {
    static ENTRY: RefCell<Entry>;
}

/// What is known about the call in progress.
#[derive(Debug, Default)]
struct Entry {
    user: Option<String>,
    key: Option<Vec<u8>>,
}

/// Runs a call, and logs it when it ends.
pub(crate) async fn log<T>(
    service: &'static str,
    method: &'static str,
    work: impl Future<Output = Result<T, Status>>,
) -> Result<T, Status> {
    let work = async {
        let result = work.await;
        ENTRY.with(|entry| {
            let entry = entry.borrow();
            let code = result.as_ref().err().map_or(Code::Ok, Status::code);
            write(&entry, service, method, code);
        });
        result
    };
    ENTRY.scope(RefCell::default(), work).await
}

fn write(entry: &Entry, service: &str, method: &str, code: Code) {
    let user = entry.user.as_deref().unwrap_or_default();
    let key = entry.key.as_deref().map(String::from_utf8_lossy).unwrap_or_default();
    let (user, key) = (escaped(user), escaped(&key));
    tracing::info!(%user, service, method, %key, outcome = ?code, "call");
}

/// Logs a watch, which has no call of its own.
pub(crate) fn log_watch(caller: Option<&Caller>, key: &[u8], refusal: Option<&str>) {
    let user = match caller {
        Some(Caller::User { name, .. }) => name,
        Some(Caller::Operator) => OPERATOR,
        None => "",
    };
    let key = String::from_utf8_lossy(&key[..key.len().min(KEY_BYTES_MAX)]);
    let (user, key, outcome) = (escaped(user), escaped(&key), refusal.unwrap_or("Ok"));
    tracing::info!(%user, service = "etcdserverpb.Watch", method = "create", %key, outcome, "call");
}

fn note(change: impl FnOnce(&mut Entry)) {
    // Outside a call that is logged, there is nothing to do.
    let _is_logged = ENTRY.try_with(|entry| change(&mut entry.borrow_mut()));
}

/// Notes who calls.
pub(crate) fn note_caller(caller: Option<&Caller>) {
    note(|entry| match caller {
        Some(Caller::User { name, .. }) => entry.user = Some(name.to_string()),
        Some(Caller::Operator) => entry.user = Some(OPERATOR.to_owned()),
        None => {}
    });
}

/// Notes the name with which somebody tries to log in.
pub(crate) fn note_user(name: &str) {
    note(|entry| entry.user = Some(name.to_owned()));
}

/// Notes the first key that the call concerns.
pub(crate) fn note_key(key: &[u8]) {
    note(|entry| entry.key = Some(key[..key.len().min(KEY_BYTES_MAX)].to_vec()));
}

/// Notes the first key that a command concerns.
pub(crate) fn note_command(command: &Command) {
    let key = if let Command::Put(put) = command {
        Some(&put.key)
    } else if let Command::DeleteRange(delete) = command {
        Some(&delete.key)
    } else if let Command::Txn(txn) = command {
        first_key(txn)
    } else {
        None
    };
    if let Some(key) = key {
        note_key(key);
    }
}

fn first_key(txn: &Txn) -> Option<&bytes::Bytes> {
    if let Some(compare) = txn.compare.first() {
        return Some(&compare.key);
    }
    txn.success.iter().chain(&txn.failure).find_map(|operation| match operation {
        Operation::Range(range) => Some(&range.key),
        Operation::Put(put) => Some(&put.key),
        Operation::DeleteRange(delete) => Some(&delete.key),
        Operation::Txn(txn) => first_key(txn),
    })
}
