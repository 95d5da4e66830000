//! Transactions, decoded from their encoding.
//!
//! prost refuses messages that are nested more than a hundred deep, which means transactions nested
//! fifty deep. So the nesting is decoded here, and everything else by prost:
//!
//! ```text
//! TxnRequest   1 compare …   2 success …   3 failure …       operations
//! RequestOp    1 range       2 put         3 delete range    4 txn: a TxnRequest
//! ```

use bytes::{Buf, Bytes, BytesMut};
use etcd_api::etcdserverpb::request_op::Request;
use etcd_api::{Refusal, etcdserverpb as api, malformed};
use prost::Message;
use prost::encoding::{DecodeContext, WireType, decode_key, decode_varint, skip_field};
use store::{Operation, TXN_DEPTH_MAX, Txn};
use tonic::Status;

use super::{compare, delete_range, put, range};

/// A client's transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TxnRequest {
    /// The transaction.
    pub txn: Txn,
    /// Whether all operations are serializable reads. False if the transaction only has
    /// comparisons. Unlike etcd, Holdfast evaluates such a transaction with a linearizable read.
    pub is_serializable: bool,
}

/// What a transaction may have.
#[derive(Clone, Copy, Debug)]
pub struct TxnLimits {
    /// The number of items in each list.
    pub operations: usize,
    /// The memory of all items, at all levels.
    pub bytes: usize,
}

impl TxnLimits {
    /// For transactions that were accepted already.
    pub const NONE: TxnLimits = TxnLimits { operations: usize::MAX, bytes: usize::MAX };
}

/// Memory of a comparison or an operation, with the spare capacity of its list, in bytes.
const ITEM_BYTES: usize = 256;

/// Decodes a transaction.
///
/// # Errors
///
/// If the bytes are not a valid transaction, an operation is empty, a sort order or comparison is
/// unknown, the nesting is too deep, or a limit is exceeded.
pub fn txn(message: Bytes, mut limits: TxnLimits) -> Result<TxnRequest, Status> {
    // Whether every operation of the outermost transaction is a serializable range.
    let mut is_serializable = true;
    let txn =
        nested(message, TXN_DEPTH_MAX, &mut limits, &mut |is_range| is_serializable &= is_range)?;
    let has_operations = !txn.success.is_empty() || !txn.failure.is_empty();
    Ok(TxnRequest { txn, is_serializable: is_serializable && has_operations })
}

/// Decodes a transaction with at most `depth_max` levels, including its own. Calls `on_operation`
/// for each operation, with whether it is a serializable range.
fn nested(
    mut message: Bytes,
    depth_max: usize,
    left: &mut TxnLimits,
    on_operation: &mut dyn FnMut(bool),
) -> Result<Txn, Status> {
    let too_many = || member::refused(Refusal::TooManyOperations);
    let below = depth_max.checked_sub(1).ok_or_else(too_many)?;
    let mut txn = Txn::default();
    while let Some((field, body)) = next_message(&mut message)? {
        match field {
            1 => {
                let message = api::Compare::decode(body).map_err(|_| malformed())?;
                push(&mut txn.compare, compare(message)?);
            }
            2 => push(&mut txn.success, operation(body, below, left, on_operation)?),
            3 => push(&mut txn.failure, operation(body, below, left, on_operation)?),
            _ => {}
        }
        // Decoding the rest could take a hundred megabytes.
        left.bytes = left.bytes.checked_sub(ITEM_BYTES).ok_or_else(too_many)?;
        if left.operations < txn.compare.len().max(txn.success.len()).max(txn.failure.len()) {
            return Err(too_many());
        }
    }
    Ok(txn)
}

/// Adds an item. Most lists have only one, for which `Vec` would allocate room for four.
fn push<T>(list: &mut Vec<T>, item: T) {
    if list.is_empty() {
        list.reserve_exact(1);
    }
    list.push(item);
}

fn operation(
    mut message: Bytes,
    depth_max: usize,
    left: &mut TxnLimits,
    on_operation: &mut dyn FnMut(bool),
) -> Result<Operation, Status> {
    if let Some(inner) = inner_txn(&mut message)? {
        on_operation(false);
        return Ok(Operation::Txn(nested(inner, depth_max, left, &mut |_| {})?));
    }
    let message = api::RequestOp::decode(message).map_err(|_| malformed())?;
    let is_serializable =
        matches!(&message.request, Some(Request::RequestRange(range)) if range.serializable);
    on_operation(is_serializable);
    match message.request {
        Some(Request::RequestRange(request)) => Ok(Operation::Range(range(request)?)),
        Some(Request::RequestPut(request)) => Ok(Operation::Put(put(request))),
        Some(Request::RequestDeleteRange(request)) => {
            Ok(Operation::DeleteRange(delete_range(request)))
        }
        Some(Request::RequestTxn(_)) => unreachable!("transactions are handled above"),
        None => Err(Refusal::KeyNotFound.into()),
    }
}

/// Returns the inner transaction of an operation, if it is one. If there are several requests, the
/// last one counts. If a transaction is split into several fields, they are merged. Only what
/// follows them is left of the operation, because prost would decode them without any limit.
fn inner_txn(operation: &mut Bytes) -> Result<Option<Bytes>, Status> {
    const TXN: u32 = 4;
    let mut rest = operation.clone();
    let mut found: Option<Bytes> = None;
    while let Some((field, body)) = next_message(&mut rest)? {
        if field == TXN {
            *operation = rest.clone();
        }
        found = match (field, found) {
            (TXN, None) => Some(body),
            (TXN, Some(before)) => {
                let mut joined = BytesMut::from(&before[..]);
                joined.extend_from_slice(&body);
                Some(joined.freeze())
            }
            (1..TXN, _) => None,
            (_, before) => before,
        };
    }
    Ok(found)
}

/// Returns the number and the content of the next length-delimited field, and skips other fields.
fn next_message(rest: &mut Bytes) -> Result<Option<(u32, Bytes)>, Status> {
    while rest.has_remaining() {
        let (field, wire_type) = decode_key(rest).map_err(|_| malformed())?;
        if wire_type != WireType::LengthDelimited {
            let context = DecodeContext::default();
            skip_field(wire_type, field, rest, context).map_err(|_| malformed())?;
            continue;
        }
        let len = decode_varint(rest).map_err(|_| malformed())?;
        let len = usize::try_from(len).ok().filter(|len| *len <= rest.len());
        return Ok(Some((field, rest.split_to(len.ok_or_else(malformed)?))));
    }
    Ok(None)
}
