//! The audit log (`--audit-log`): one line for each call, with who has done what to which keys.
//!
//! Code that learns something about the call in progress notes it here, and [`log`] writes it when
//! the call ends or is cancelled. Without `--audit-log`, there is no entry to note it in.

mod writes;

use std::future::Future;
use std::sync::Arc;

use etcd_api::etcdserverpb::ResponseHeader;
use parking_lot::Mutex;
use settings::escaped;
use store::{Applied, AuthChange, Caller, Command, Operation, Txn};
use tonic::{Code, Status};
use transport::Remote;

use writes::Writes;

/// The target of the lines in `tracing`. They are written at every log level.
pub const AUDIT_TARGET: &str = module_path!();

/// Length after which keys and names are cut, in bytes.
const TEXT_BYTES_MAX: usize = 1024;

/// What is logged as the user for the operator's token.
const OPERATOR: &str = "(operator)";

tokio::task_local! {
    static ENTRY: Arc<Mutex<Entry>>;
}

/// What is known about the call in progress.
#[derive(Debug, Default)]
struct Entry {
    user: String,
    key: String,
    /// The user and the role that a change concerns.
    of_user: Option<String>,
    of_role: Option<String>,
    client: Option<Remote>,
    range_end: Option<String>,
    /// The lease that is revoked, in hexadecimal.
    lease: Option<String>,
    /// The transaction, until its outcome is known.
    txn: Option<Txn>,
    /// The revision after a command.
    revision: Option<u64>,
    writes: Writes,
}

impl Entry {
    /// Logs operations of a transaction that has too many for one line.
    fn log_part(&self, operations: &str) {
        let Entry { user, key, revision, .. } = self;
        let client = self.client.map(|client| client.to_string());
        tracing::info!(user, client, key, revision, operations, "part of a call");
    }
}

/// A call in progress. Dropping it writes its line.
struct Call {
    service: &'static str,
    method: &'static str,
    entry: Arc<Mutex<Entry>>,
    /// `Cancelled` until it ends. The cluster may execute a call that its client has given up.
    outcome: Code,
}

/// Runs a call, and logs it when it ends.
pub(crate) async fn log<T>(
    service: &'static str,
    method: &'static str,
    work: impl Future<Output = Result<T, Status>>,
) -> Result<T, Status> {
    let mut call = Call { service, method, entry: Arc::default(), outcome: Code::Cancelled };
    let result = ENTRY.scope(Arc::clone(&call.entry), work).await;
    call.outcome = result.as_ref().err().map_or(Code::Ok, Status::code);
    drop(call);
    result
}

impl Drop for Call {
    fn drop(&mut self) {
        let Call { service, method, entry, outcome } = &*self;
        let entry = &*entry.lock();
        let Entry { user, key, of_user, of_role, range_end, lease, revision, .. } = entry;
        let requested = entry.txn.as_ref().map(|txn| Writes::requested(txn, entry));
        tracing::info!(
            user,
            client = entry.client.map(|client| client.to_string()),
            service,
            method,
            key,
            range_end,
            lease,
            of_user,
            of_role,
            revision,
            deleted = entry.writes.deleted,
            executed = entry.writes.text(),
            requested = requested.as_ref().and_then(Writes::text),
            outcome = format!("{outcome:?}"),
            "call"
        );
    }
}

/// Returns a key or a name as it is logged.
fn shown(bytes: impl AsRef<[u8]>) -> String {
    let bytes = bytes.as_ref();
    escaped(&String::from_utf8_lossy(&bytes[..bytes.len().min(TEXT_BYTES_MAX)])).to_string()
}

/// Logs a watch, which has no call of its own.
pub(crate) fn log_watch(caller: Option<&Caller>, key: &[u8], refusal: Option<&str>) {
    let user = match caller {
        Some(Caller::User { name, .. }) => name,
        Some(Caller::Operator) => OPERATOR,
        None => "",
    };
    let (user, key, outcome) = (shown(user), shown(key), refusal.unwrap_or("Ok"));
    tracing::info!(%user, service = "etcdserverpb.Watch", method = "create", %key, outcome, "call");
}

fn note(change: impl FnOnce(&mut Entry)) {
    // Outside a call that is logged, there is nothing to do.
    let _is_logged = ENTRY.try_with(|entry| change(&mut entry.lock()));
}

/// Notes from where the call comes.
pub(crate) fn note_client(client: Option<Remote>) {
    note(|entry| entry.client = client.or(entry.client));
}

/// Notes who calls.
pub(crate) fn note_caller(caller: Option<&Caller>) {
    note(|entry| match caller {
        Some(Caller::User { name, .. }) => entry.user = shown(&**name),
        Some(Caller::Operator) => entry.user = shown(OPERATOR),
        None => {}
    });
}

/// Notes the name with which somebody tries to log in.
pub(crate) fn note_user(name: &str) {
    note(|entry| entry.user = shown(name));
}

/// Notes the first key that the call concerns.
pub(crate) fn note_key(key: &[u8]) {
    note(|entry| entry.key = shown(key));
}

/// Notes the range that the call concerns.
pub(crate) fn note_range(key: &[u8], end: &[u8]) {
    note(|entry| {
        (entry.key, entry.range_end) = (shown(key), (!end.is_empty()).then(|| shown(end)))
    });
}

/// Notes what a command has done.
pub(crate) fn note_result(applied: &Applied) {
    note(|entry| {
        if let Ok(response) = &applied.result {
            entry.revision = Some(applied.revision.0);
            entry.writes = Writes::executed(entry.txn.take().as_ref(), response, entry);
        }
    });
}

/// Notes what a followed cluster has answered to a write.
pub(crate) fn note_forwarded(header: Option<ResponseHeader>, deleted: Option<i64>) {
    let revision = header.map(|header| header.revision.cast_unsigned());
    note(|entry| (entry.revision, entry.writes.deleted) = (revision, deleted));
}

/// Notes the keys or the lease that a command concerns.
pub(crate) fn note_command(command: &Command) {
    if let Command::Put(put) = command {
        note_key(&put.key);
    } else if let Command::DeleteRange(delete) = command {
        note_range(&delete.key, &delete.range_end);
    } else if let Command::Txn(txn) = command {
        note_txn(txn);
    } else if let Command::LeaseRevoke { id } = command {
        note(|entry| entry.lease = Some(format!("{id:016x}")));
    }
}

/// Notes the keys of a transaction.
pub(crate) fn note_txn(txn: &Txn) {
    note(|entry| {
        entry.key = first_key(txn).map(shown).unwrap_or_default();
        entry.txn = Some(txn.clone());
    });
}

/// Notes the user and the role that a call changes.
pub(crate) fn note_subject(user: Option<&String>, role: Option<&String>) {
    note(|entry| (entry.of_user, entry.of_role) = (user.map(shown), role.map(shown)));
}

/// Notes whom and which key a change of users or roles concerns.
pub(crate) fn note_change(change: &AuthChange) {
    match change {
        AuthChange::Enable { .. } | AuthChange::Disable => {}
        AuthChange::UserAdd { name, .. }
        | AuthChange::UserDelete { name }
        | AuthChange::UserChangePassword { name, .. } => note_subject(Some(name), None),
        AuthChange::UserGrantRole { user, role } | AuthChange::UserRevokeRole { user, role } => {
            note_subject(Some(user), Some(role));
        }
        AuthChange::RoleAdd { name } | AuthChange::RoleDelete { name } => {
            note_subject(None, Some(name));
        }
        AuthChange::RoleGrantPermission { role, permission } => {
            note_subject(None, Some(role));
            permission.iter().for_each(|permission| note_key(&permission.key));
        }
        AuthChange::RoleRevokePermission { role, key, .. } => {
            note_subject(None, Some(role));
            note_key(key);
        }
    }
}

/// Returns the first key that a transaction concerns.
pub(crate) fn first_key(txn: &Txn) -> Option<&bytes::Bytes> {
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
