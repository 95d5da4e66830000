//! Encoding commands.

mod follow;

pub(crate) use self::follow::replay;
pub(super) use self::follow::write as follow_change;
use super::{
    COMMAND_FORMAT, CONTEXT_FORMAT, GROUP_BITS, MORE, auth_change, caller, change, kind, lengths,
    numbers_of, operation, put_flag, range_flag,
};
use crate::command::{
    AlarmAction, AlarmKind, AuthChange, Caller, Command, Compare, CompareResult, CompareWith,
    DeleteRange, MembershipContext, Operation, Order, Permission, PermissionKind, Put, Range,
    RequestId, Target, Txn,
};
use crate::lineage::HistoryId;
use crate::members::MemberAttributes;

/// Number of bytes before the body of a command.
const HEAD_BYTES: usize = 18;

/// Returns the exact length of an encoded put, deletion or transaction, and an estimate for other
/// commands.
pub(super) fn len_hint(command: &Command) -> usize {
    let body = match command {
        Command::Put(put) => lengths::put(put),
        Command::DeleteRange(delete) => lengths::delete_range(delete),
        Command::Txn(txn) => lengths::txn(txn),
        Command::LeaseExpire { ids } => lengths::count(ids.len()) + 8 * ids.len(),
        Command::LeaseCheckpoint { remaining } => {
            lengths::count(remaining.len()) + 16 * remaining.len()
        }
        Command::Compact { .. }
        | Command::LeaseGrant { .. }
        | Command::LeaseRevoke { .. }
        | Command::Alarm { .. }
        | Command::Publish { .. }
        | Command::MemberUpdate { .. }
        | Command::ClusterVersion { .. }
        | Command::Downgrade { .. }
        | Command::Auth(_)
        | Command::NameHistory { .. }
        | Command::Nothing => 16,
        Command::Follow(change) => follow::len_hint(change),
        Command::By(caller, command) => 2 + caller_len(caller) + len_hint(command) - HEAD_BYTES,
    };
    HEAD_BYTES + body
}

pub(super) fn command(command: &Command, id: RequestId, out: &mut Vec<u8>) {
    out.push(COMMAND_FORMAT);
    out.push(kind_of(command));
    unsigned(out, id.origin);
    sequence(out, id.sequence);
    body(command, out);
}

fn body(command: &Command, out: &mut Vec<u8>) {
    match command {
        Command::Put(body) => put(out, body),
        Command::DeleteRange(body) => delete_range(out, body),
        Command::Txn(body) => txn(out, body),
        Command::Compact { revision } => signed(out, *revision),
        Command::LeaseGrant { id, ttl } => {
            signed(out, *id);
            signed(out, *ttl);
        }
        Command::LeaseRevoke { id } => signed(out, *id),
        Command::LeaseExpire { ids } => list(out, ids, |out, id| signed(out, *id)),
        Command::LeaseCheckpoint { remaining } => list(out, remaining, |out, (id, seconds)| {
            signed(out, *id);
            signed(out, *seconds);
        }),
        Command::Alarm { action, member, kind } => {
            out.push(match action {
                AlarmAction::Activate => 1,
                AlarmAction::Deactivate => 2,
            });
            out.push(alarm_kind(*kind));
            unsigned(out, *member);
        }
        Command::Publish { member, name, client_urls } => {
            unsigned(out, *member);
            bytes(out, name.as_bytes());
            texts(out, client_urls);
        }
        Command::MemberUpdate { member, peer_urls } => {
            unsigned(out, *member);
            texts(out, peer_urls);
        }
        Command::ClusterVersion { version } => bytes(out, version.as_bytes()),
        Command::Downgrade { target } => {
            out.push(u8::from(target.is_some()));
            if let Some(version) = target {
                bytes(out, version.as_bytes());
            }
        }
        Command::Auth(change) => auth(out, change),
        Command::Follow(change) => follow_change(out, change),
        Command::By(caller, command) => {
            match caller {
                Caller::User { name, revision } => {
                    out.push(caller::USER);
                    bytes(out, name.as_bytes());
                    unsigned(out, *revision);
                }
                Caller::Operator => out.push(caller::OPERATOR),
            }
            out.push(kind_of(command));
            body(command, out);
        }
        Command::NameHistory { before, after } => {
            history(out, *before);
            unsigned(out, after.0);
        }
        Command::Nothing => {}
    }
}

pub(crate) fn history(out: &mut Vec<u8>, id: Option<HistoryId>) {
    out.push(u8::from(id.is_some()));
    id.into_iter().for_each(|id| unsigned(out, id.0));
}

fn kind_of(command: &Command) -> u8 {
    match command {
        Command::Put(_) => kind::PUT,
        Command::DeleteRange(_) => kind::DELETE_RANGE,
        Command::Txn(_) => kind::TXN,
        Command::Compact { .. } => kind::COMPACT,
        Command::LeaseGrant { .. } => kind::LEASE_GRANT,
        Command::LeaseRevoke { .. } => kind::LEASE_REVOKE,
        Command::LeaseExpire { .. } => kind::LEASE_EXPIRE,
        Command::LeaseCheckpoint { .. } => kind::LEASE_CHECKPOINT,
        Command::Alarm { .. } => kind::ALARM,
        Command::Publish { .. } => kind::PUBLISH,
        Command::MemberUpdate { .. } => kind::MEMBER_UPDATE,
        Command::ClusterVersion { .. } => kind::CLUSTER_VERSION,
        Command::Downgrade { .. } => kind::DOWNGRADE,
        Command::Auth(_) => kind::AUTH,
        Command::Follow(_) => kind::FOLLOW,
        Command::NameHistory { .. } => kind::NAME_HISTORY,
        Command::By(..) => kind::BY,
        Command::Nothing => kind::NOTHING,
    }
}

fn caller_len(caller: &Caller) -> usize {
    match caller {
        Caller::User { name, .. } => 12 + name.len(),
        Caller::Operator => 0,
    }
}

fn auth(out: &mut Vec<u8>, change: &AuthChange) {
    match change {
        AuthChange::Enable { secret } => {
            out.push(auth_change::ENABLE);
            bytes(out, secret);
        }
        AuthChange::Disable => out.push(auth_change::DISABLE),
        AuthChange::UserAdd { name, password_hash } => {
            out.push(auth_change::USER_ADD);
            bytes(out, name.as_bytes());
            out.push(u8::from(password_hash.is_some()));
            if let Some(hash) = password_hash {
                bytes(out, hash.as_bytes());
            }
        }
        AuthChange::UserDelete { name } => named(out, auth_change::USER_DELETE, [name]),
        AuthChange::UserChangePassword { name, password_hash } => {
            named(out, auth_change::USER_CHANGE_PASSWORD, [name, password_hash]);
        }
        AuthChange::UserGrantRole { user, role } => {
            named(out, auth_change::USER_GRANT_ROLE, [user, role]);
        }
        AuthChange::UserRevokeRole { user, role } => {
            named(out, auth_change::USER_REVOKE_ROLE, [user, role]);
        }
        AuthChange::RoleAdd { name } => named(out, auth_change::ROLE_ADD, [name]),
        AuthChange::RoleDelete { name } => named(out, auth_change::ROLE_DELETE, [name]),
        AuthChange::RoleGrantPermission { role, permission: granted } => {
            named(out, auth_change::ROLE_GRANT_PERMISSION, [role]);
            out.push(u8::from(granted.is_some()));
            if let Some(granted) = granted {
                permission(out, granted);
            }
        }
        AuthChange::RoleRevokePermission { role, key, range_end } => {
            named(out, auth_change::ROLE_REVOKE_PERMISSION, [role]);
            bytes(out, key);
            bytes(out, range_end);
        }
    }
}

/// Encodes the number of a change and its texts.
fn named<const N: usize>(out: &mut Vec<u8>, change: u8, texts: [&String; N]) {
    out.push(change);
    for text in texts {
        bytes(out, text.as_bytes());
    }
}

/// Returns the number of a kind of permission. etcd's database has the same numbers.
pub(crate) fn permission_kind(kind: PermissionKind) -> u8 {
    match kind {
        PermissionKind::Read => 0,
        PermissionKind::Write => 1,
        PermissionKind::ReadWrite => 2,
    }
}

/// Encodes a permission. Also used in snapshots.
pub(crate) fn permission(out: &mut Vec<u8>, permission: &Permission) {
    out.push(permission_kind(permission.kind));
    bytes(out, &permission.key);
    bytes(out, &permission.range_end);
}

pub(super) fn membership(context: &MembershipContext, out: &mut Vec<u8>) {
    out.push(CONTEXT_FORMAT);
    out.push(match context {
        MembershipContext::Added { .. } => change::ADDED,
        MembershipContext::Promoted { .. } => change::PROMOTED,
        MembershipContext::Removed { .. } => change::REMOVED,
    });
    unsigned(out, context.member());
    match context {
        MembershipContext::Added { attributes: added, .. } => attributes(out, added),
        MembershipContext::Promoted { .. } | MembershipContext::Removed { .. } => {}
    }
}

fn put(out: &mut Vec<u8>, put: &Put) {
    let mut flags = 0;
    let asked = [
        (put.previous, put_flag::PREVIOUS),
        (put.ignore_value, put_flag::IGNORE_VALUE),
        (put.ignore_lease, put_flag::IGNORE_LEASE),
        (put.lease != 0, put_flag::LEASE),
    ];
    for (is_set, flag) in asked {
        flags |= if is_set { flag } else { 0 };
    }
    out.push(flags);
    if put.lease != 0 {
        signed(out, put.lease);
    }
    counted(out, &put.key);
    counted(out, &put.value);
}

fn delete_range(out: &mut Vec<u8>, delete: &DeleteRange) {
    out.push(if delete.previous { put_flag::PREVIOUS } else { 0 });
    counted(out, &delete.key);
    counted(out, &delete.range_end);
}

fn range(out: &mut Vec<u8>, range: &Range) {
    let order: u16 = match range.order {
        Order::None => 0,
        Order::Ascending => 1,
        Order::Descending => 2,
    };
    let target: u16 = match range.target {
        Target::Key => 0,
        Target::Version => 1,
        Target::CreateRevision => 2,
        Target::ModRevision => 3,
        Target::Value => 4,
    };
    let mut flags = order | (target << range_flag::TARGET_SHIFT);
    flags |= if range.keys_only { range_flag::KEYS_ONLY } else { 0 };
    flags |= if range.count_only { range_flag::COUNT_ONLY } else { 0 };
    let numbers = numbers_of(range);
    for (number, bit) in numbers.iter().zip(range_flag::FIRST_NUMBER..) {
        flags |= u16::from(*number != 0) << bit;
    }
    out.extend_from_slice(&flags.to_le_bytes());
    for number in numbers.into_iter().filter(|number| *number != 0) {
        signed(out, number);
    }
    counted(out, &range.key);
    counted(out, &range.range_end);
}

fn compare(out: &mut Vec<u8>, compare: &Compare) {
    out.push(match compare.with {
        CompareWith::Version(_) => 1,
        CompareWith::CreateRevision(_) => 2,
        CompareWith::ModRevision(_) => 3,
        CompareWith::Value(_) => 4,
        CompareWith::Lease(_) => 5,
    });
    out.push(match compare.result {
        CompareResult::Equal => 1,
        CompareResult::Greater => 2,
        CompareResult::Less => 3,
        CompareResult::NotEqual => 4,
    });
    counted(out, &compare.key);
    counted(out, &compare.range_end);
    match &compare.with {
        CompareWith::Version(number)
        | CompareWith::CreateRevision(number)
        | CompareWith::ModRevision(number)
        | CompareWith::Lease(number) => signed(out, *number),
        CompareWith::Value(value) => counted(out, value),
    }
}

fn txn(out: &mut Vec<u8>, txn: &Txn) {
    list(out, &txn.compare, compare);
    list(out, &txn.success, operation);
    list(out, &txn.failure, operation);
}

fn operation(out: &mut Vec<u8>, operation: &Operation) {
    match operation {
        Operation::Range(body) => {
            out.push(operation::RANGE);
            range(out, body);
        }
        Operation::Put(body) => {
            out.push(operation::PUT);
            put(out, body);
        }
        Operation::DeleteRange(body) => {
            out.push(operation::DELETE_RANGE);
            delete_range(out, body);
        }
        Operation::Txn(body) => {
            out.push(operation::TXN);
            txn(out, body);
        }
    }
}

/// Encodes the attributes of a member. Also used in snapshots.
pub(crate) fn attributes(out: &mut Vec<u8>, attributes: &MemberAttributes) {
    bytes(out, attributes.name.as_bytes());
    texts(out, &attributes.peer_urls);
    texts(out, &attributes.client_urls);
    out.push(u8::from(attributes.becomes_voter));
}

/// Returns the number of a kind of alarm. Also used in snapshots.
pub(crate) fn alarm_kind(kind: AlarmKind) -> u8 {
    match kind {
        AlarmKind::None => 0,
        AlarmKind::NoSpace => 1,
        AlarmKind::Corrupt => 2,
    }
}

#[expect(clippy::big_endian_bytes, reason = "gives consecutive commands a common prefix")]
fn sequence(out: &mut Vec<u8>, number: u64) {
    out.extend_from_slice(&number.to_be_bytes());
}

fn signed(out: &mut Vec<u8>, number: i64) {
    out.extend_from_slice(&number.to_le_bytes());
}

fn unsigned(out: &mut Vec<u8>, number: u64) {
    out.extend_from_slice(&number.to_le_bytes());
}

/// Encodes a fixed-size length, as used for texts and in snapshots.
pub(crate) fn length(out: &mut Vec<u8>, length: usize) {
    let length = u32::try_from(length).expect("a command is shorter than 4 GiB");
    out.extend_from_slice(&length.to_le_bytes());
}

/// Encodes bytes after their fixed-size length.
pub(crate) fn bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    length(out, bytes.len());
    out.extend_from_slice(bytes);
}

fn texts(out: &mut Vec<u8>, texts: &[String]) {
    length(out, texts.len());
    for text in texts {
        bytes(out, text.as_bytes());
    }
}

/// Encodes a variable-size count of bytes or items.
fn count(out: &mut Vec<u8>, count: usize) {
    let mut rest = u32::try_from(count).expect("a command is shorter than 4 GiB");
    while u32::from(MORE) <= rest {
        let group = u8::try_from(rest % u32::from(MORE)).expect("seven bits");
        out.push(MORE | group);
        rest >>= GROUP_BITS;
    }
    out.push(u8::try_from(rest).expect("the rest is below 128"));
}

/// Encodes a key or a value after its variable-size length.
fn counted(out: &mut Vec<u8>, bytes: &[u8]) {
    count(out, bytes.len());
    out.extend_from_slice(bytes);
}

fn list<T>(out: &mut Vec<u8>, items: &[T], mut write: impl FnMut(&mut Vec<u8>, &T)) {
    count(out, items.len());
    for item in items {
        write(out, item);
    }
}
