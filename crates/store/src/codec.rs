//! Encoding of commands, in the log and in messages between members.
//!
//! ```text
//! command  0           1           2              10               18
//!          format = 2  kind (u8)   origin (u64)   sequence (u64)   body
//!
//! kind  body
//!  1    put
//!  2    deletion
//!  3    transaction
//!  4    compact     revision (i64)
//!  5    grant       lease (i64), time to live in seconds (i64)
//!  6    revoke      lease (i64)
//!  7    expire      list of: lease (i64)
//!  8    checkpoint  list of: lease (i64), remaining seconds (i64)
//!  9    alarm       action (u8: 1 activate, 2 deactivate), kind (u8), member (u64)
//! 10    publish     member (u64), name, client URLs (texts)
//! 11    update      member (u64), peer URLs (texts)
//! 12    version     text
//! 13    downgrade   0 (u8) to cancel it, or 1 and the version as text
//! 14    nothing
//! 15    by user     1 (u8), its name (text), auth revision (u64), kind and body of the command
//!       by operator 2 (u8), kind and body of the command
//! 16    auth        change (u8), and its fields in the order of the type: names and hashes as
//!                   texts, other bytes after their length (u32); optional ones after 0 or 1 (u8)
//! 17    follow      change (u8), and its fields in the order of the type: texts and bytes after
//!                   their length (u32); lists as below, of leases with two i64, or of records (see
//!                   `record`) with key and message as bytes after their length (count)
//! 18    history     0 (u8), or 1 and the ID before (u64); the new ID (u64)
//!
//! put          flags (u8)          1 previous, 2 keep value, 4 keep lease, 8 has a lease
//!              lease (i64), if it has one; key; value
//! deletion     flags (u8)          1 previous
//!              key; range end
//! range        flags (u16)         bits 0–1 order, 2–4 target, 5 keys only, 6 count only;
//!                                  from bit 7 on, one for each number that follows
//!              limit, revision, bounds of mod revision (min, max) and of create revision (min,
//!              max), each an i64, if it is not zero; key; range end
//! comparison   with (u8)           1 version, 2 create revision, 3 mod revision, 4 value, 5 lease
//!              result (u8)         1 equal, 2 greater, 3 less, 4 not equal
//!              key; range end; value as bytes or number as i64
//! transaction  list of comparisons; lists of operations for success and for failure
//! operation    kind (u8)           1 range, 2 put, 3 deletion, 4 transaction
//!              its body
//!
//! key, value   length (count), bytes
//! list         number of items (count), items
//! count        7 bits in each byte, the lowest first; the highest bit of all but the last is set;
//!              below 2^32
//! text         length (u32), UTF-8
//! texts        their number (u32), texts; used for lists of URLs
//! ```
//!
//! Numbers are little-endian, except the sequence number. It starts with the most significant byte,
//! so that consecutive commands of one member have a long common prefix, which the log omits.
//!
//! The decoder rejects any deviation: zeros that a flag could omit, counts that are longer than
//! necessary, unknown flags, and bytes after the body. So each command has exactly one encoding. A
//! number that identifies a kind is never reused.
//!
//! The context of a configuration change has a similar format, without a request ID:
//!
//! ```text
//! context  0           1           2              10
//!          format = 1  kind (u8)   member (u64)   body
//!
//! kind  body
//!  1    added       name; peer URLs (texts); client URLs (texts); whether it becomes a voter (u8)
//!  2    promoted
//!  3    removed
//! ```

mod encoder;
mod lengths;
mod read;
#[cfg(test)]
mod tests;
mod write;

use bytes::Bytes;
use thiserror::Error;

pub use self::encoder::Encoder;
pub(crate) use self::read::{PutRef, Reader};
pub(crate) use self::write::{
    alarm_kind, attributes, bytes, history, length, permission, permission_kind, replay,
};
use crate::command::{CallerRef, Command, FollowChange, MembershipContext, Range, RequestId};

/// Format of commands. No other format is supported.
const COMMAND_FORMAT: u8 = 2;

/// Format of contexts.
const CONTEXT_FORMAT: u8 = 1;

/// Number of bits in each byte of a count, least significant first.
const GROUP_BITS: u32 = 7;

/// Flag in all bytes of a count except the last.
const MORE: u8 = 1 << GROUP_BITS;

/// Maximum depth of nested transactions, including the outermost. In etcd, the limit on the number
/// of operations also limits the depth, to 129 by default. Every thread that decodes, checks or
/// executes commands must have enough stack for this depth.
pub const TXN_DEPTH_MAX: usize = 200;

/// Maximum depth that members without support for deep transactions can decode. They stop at a
/// command with deeper nesting.
pub const TXN_DEPTH_FIRST_RELEASE: usize = 64;

/// Numbers of the kinds of commands. They are stored in logs and must never change.
mod kind {
    pub(super) const PUT: u8 = 1;
    pub(super) const DELETE_RANGE: u8 = 2;
    pub(super) const TXN: u8 = 3;
    pub(super) const COMPACT: u8 = 4;
    pub(super) const LEASE_GRANT: u8 = 5;
    pub(super) const LEASE_REVOKE: u8 = 6;
    pub(super) const LEASE_EXPIRE: u8 = 7;
    pub(super) const LEASE_CHECKPOINT: u8 = 8;
    pub(super) const ALARM: u8 = 9;
    pub(super) const PUBLISH: u8 = 10;
    pub(super) const MEMBER_UPDATE: u8 = 11;
    pub(super) const CLUSTER_VERSION: u8 = 12;
    pub(super) const DOWNGRADE: u8 = 13;
    pub(super) const NOTHING: u8 = 14;
    pub(super) const BY: u8 = 15;
    pub(super) const AUTH: u8 = 16;
    pub(super) const FOLLOW: u8 = 17;
    pub(super) const NAME_HISTORY: u8 = 18;
}

/// Numbers of the kinds of callers.
mod caller {
    pub(super) const USER: u8 = 1;
    pub(super) const OPERATOR: u8 = 2;
}

/// Numbers of the changes to users and roles.
mod auth_change {
    pub(super) const ENABLE: u8 = 1;
    pub(super) const DISABLE: u8 = 2;
    pub(super) const USER_ADD: u8 = 3;
    pub(super) const USER_DELETE: u8 = 4;
    pub(super) const USER_CHANGE_PASSWORD: u8 = 5;
    pub(super) const USER_GRANT_ROLE: u8 = 6;
    pub(super) const USER_REVOKE_ROLE: u8 = 7;
    pub(super) const ROLE_ADD: u8 = 8;
    pub(super) const ROLE_DELETE: u8 = 9;
    pub(super) const ROLE_GRANT_PERMISSION: u8 = 10;
    pub(super) const ROLE_REVOKE_PERMISSION: u8 = 11;
}

/// Numbers of the changes in following another cluster.
mod follow_change {
    pub(super) const BEGIN: u8 = 1;
    pub(super) const PIECE: u8 = 2;
    pub(super) const LOAD: u8 = 3;
    pub(super) const REPLAY: u8 = 4;
    pub(super) const LEASES: u8 = 5;
    pub(super) const COMPACT: u8 = 6;
    pub(super) const PART: u8 = 7;
    pub(super) const ATTEMPT: u8 = 8;
    pub(super) const PROMOTE: u8 = 9;
    pub(super) const REPLAY_PIECES: u8 = 10;
    pub(super) const USERS: u8 = 11;
    pub(super) const RELOAD: u8 = 12;
}

/// Numbers of the kinds of operations in a transaction.
mod operation {
    pub(super) const RANGE: u8 = 1;
    pub(super) const PUT: u8 = 2;
    pub(super) const DELETE_RANGE: u8 = 3;
    pub(super) const TXN: u8 = 4;
}

/// Numbers of the kinds of configuration changes.
mod change {
    pub(super) const ADDED: u8 = 1;
    pub(super) const PROMOTED: u8 = 2;
    pub(super) const REMOVED: u8 = 3;
}

/// Flags of puts and deletions.
mod put_flag {
    pub(super) const PREVIOUS: u8 = 1;
    pub(super) const IGNORE_VALUE: u8 = 2;
    pub(super) const IGNORE_LEASE: u8 = 4;
    pub(super) const LEASE: u8 = 8;
}

/// Flags of a range, after order and target.
mod range_flag {
    pub(super) const ORDER_MASK: u16 = 0b11;
    pub(super) const TARGET_SHIFT: u32 = 2;
    pub(super) const TARGET_MASK: u16 = 0b111;
    pub(super) const KEYS_ONLY: u16 = 1 << 5;
    pub(super) const COUNT_ONLY: u16 = 1 << 6;
    /// Flag of the limit. The flags of the other five numbers follow it.
    pub(super) const FIRST_NUMBER: u32 = 7;
    pub(super) const END: u32 = 13;
}

/// Reasons to reject the encoding of a command or context. Positions are in bytes from the
/// beginning.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum DecodeError {
    /// The encoding is truncated.
    #[error("expected {wanted} bytes at byte {at}, but only {left} are left")]
    Truncated {
        /// Start of the incomplete field.
        at: usize,
        /// Expected length of the field, at least.
        wanted: usize,
        /// Number of bytes left.
        left: usize,
    },
    /// This program does not support the format.
    #[error("format {found} is not supported, only format {expected}")]
    Format {
        /// The format found.
        found: u8,
        /// The supported format.
        expected: u8,
    },
    /// A number has no meaning.
    #[error("unknown {what}: {found}, before byte {at}")]
    Unknown {
        /// Name of the field.
        what: &'static str,
        /// The number found.
        found: u64,
        /// End of the field.
        at: usize,
    },
    /// A count is too large, or longer than necessary.
    #[error("the count before byte {at} is too large or longer than necessary")]
    Count {
        /// End of the count.
        at: usize,
    },
    /// A zero is present that should have been omitted.
    #[error("the number before byte {at} is zero and should have been omitted")]
    Zero {
        /// End of the number.
        at: usize,
    },
    /// A text is not valid UTF-8.
    #[error("the text before byte {at} is not valid UTF-8")]
    Text {
        /// End of the text.
        at: usize,
    },
    /// Transactions are nested too deeply.
    #[error("transactions are nested more than {TXN_DEPTH_MAX} levels deep at byte {at}")]
    Depth {
        /// Start of the transaction that is nested too deeply.
        at: usize,
    },
    /// There are more bytes after the end.
    #[error("{left} unexpected bytes after the end at byte {at}")]
    Trailing {
        /// End of the command or context.
        at: usize,
        /// Number of bytes after the end.
        left: usize,
    },
}

/// Returns the numbers of a range in the order of their encoding.
fn numbers_of(range: &Range) -> [i64; 6] {
    [
        range.limit,
        range.revision,
        range.mod_revision_min,
        range.mod_revision_max,
        range.create_revision_min,
        range.create_revision_max,
    ]
}

impl Command {
    /// Encodes the command with its request ID.
    pub fn encode(&self, id: RequestId) -> Bytes {
        let mut out = Vec::with_capacity(write::len_hint(self));
        self.encode_into(id, &mut out);
        Bytes::from(out)
    }

    /// Appends the encoded command to a buffer.
    pub fn encode_into(&self, id: RequestId, out: &mut Vec<u8>) {
        write::command(self, id, out);
    }

    /// Decodes a command. Its keys and values share the allocation of `bytes`.
    ///
    /// # Errors
    ///
    /// The bytes are not a valid encoding.
    pub fn decode(bytes: &Bytes) -> Result<(RequestId, Command), DecodeError> {
        let mut reader = Reader::new(bytes);
        let envelope = reader.envelope()?;
        let command = reader.command(envelope.kind)?;
        reader.finish()?;
        Ok((envelope.id, command))
    }
}

impl FollowChange {
    /// Encodes the change without a request ID.
    pub fn encode(&self) -> Bytes {
        let mut out = Vec::new();
        write::follow_change(&mut out, self);
        Bytes::from(out)
    }

    /// Decodes what [`FollowChange::encode`] has returned.
    ///
    /// # Errors
    ///
    /// The bytes are something else.
    pub fn decode(bytes: &Bytes) -> Result<FollowChange, DecodeError> {
        let mut reader = Reader::new(bytes);
        let change = reader.follow_change()?;
        reader.finish()?;
        Ok(change)
    }
}

impl RequestId {
    /// Decodes only the request ID of an encoded command.
    ///
    /// # Errors
    ///
    /// The bytes are too short or have another format.
    pub fn of_encoded(bytes: &Bytes) -> Result<RequestId, DecodeError> {
        Ok(Reader::new(bytes).envelope()?.id)
    }
}

impl MembershipContext {
    /// Encodes the context.
    pub fn encode(&self) -> Bytes {
        let mut out = Vec::new();
        write::membership(self, &mut out);
        Bytes::from(out)
    }

    /// Decodes a context.
    ///
    /// # Errors
    ///
    /// The bytes are not a valid encoding.
    pub fn decode(bytes: &Bytes) -> Result<MembershipContext, DecodeError> {
        let mut reader = Reader::new(bytes);
        let context = reader.membership()?;
        reader.finish()?;
        Ok(context)
    }
}

/// Decodes a command that may change users or roles, without its caller. Returns `None` for others,
/// at less cost than decoding them.
pub fn decode_if_of_users(bytes: &Bytes) -> Option<Command> {
    let mut reader = Reader::new(bytes);
    let (_, _, kind) = reader.head().ok()?;
    let command = matches!(kind, kind::AUTH | kind::FOLLOW).then(|| reader.command(kind))?.ok()?;
    matches!(
        command,
        Command::Auth(_)
            | Command::Follow(
                FollowChange::Load { .. } | FollowChange::Reload { .. } | FollowChange::Users(_)
            )
    )
    .then_some(command)
}

/// Returns the key that a command looks up first, if it is a put, a deletion, or a transaction that
/// begins with one of these or with a comparison. Checks only the bytes before that key.
pub(crate) fn first_key(bytes: &Bytes) -> Option<&[u8]> {
    let mut reader = Reader::new(bytes);
    let (_, _, kind) = reader.head().ok()?;
    reader.first_key(kind).ok()?
}

/// A put that borrows its bytes, with its request ID and its caller.
type DecodedPut<'a> = (RequestId, Option<CallerRef<'a>>, PutRef<'a>);

/// Decodes a put without copying its bytes. Returns `None` for other commands.
pub(crate) fn decode_put(bytes: &Bytes) -> Result<Option<DecodedPut<'_>>, DecodeError> {
    let mut reader = Reader::new(bytes);
    let (id, caller, kind) = reader.head()?;
    if kind != kind::PUT {
        return Ok(None);
    }
    let put = reader.put_ref()?;
    reader.finish()?;
    Ok(Some((id, caller, put)))
}
