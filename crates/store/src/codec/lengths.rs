//! The number of bytes that the functions of the same names in `write` append. A buffer that has to
//! grow is copied, and then takes up to twice the memory for as long as it is in the log.

use super::{GROUP_BITS, numbers_of};
use crate::command::{Compare, CompareWith, DeleteRange, Operation, Put, Range, Txn};

pub(super) fn put(put: &Put) -> usize {
    let lease = if put.lease == 0 { 0 } else { 8 };
    1 + lease + counted(&put.key) + counted(&put.value)
}

pub(super) fn delete_range(delete: &DeleteRange) -> usize {
    1 + counted(&delete.key) + counted(&delete.range_end)
}

pub(super) fn txn(txn: &Txn) -> usize {
    list(&txn.compare, compare) + list(&txn.success, operation) + list(&txn.failure, operation)
}

fn range(range: &Range) -> usize {
    let numbers_len = numbers_of(range).into_iter().filter(|number| *number != 0).count();
    2 + 8 * numbers_len + counted(&range.key) + counted(&range.range_end)
}

fn compare(compare: &Compare) -> usize {
    let with = match &compare.with {
        CompareWith::Version(_)
        | CompareWith::CreateRevision(_)
        | CompareWith::ModRevision(_)
        | CompareWith::Lease(_) => 8,
        CompareWith::Value(value) => counted(value),
    };
    2 + counted(&compare.key) + counted(&compare.range_end) + with
}

fn operation(operation: &Operation) -> usize {
    1 + match operation {
        Operation::Range(body) => range(body),
        Operation::Put(body) => put(body),
        Operation::DeleteRange(body) => delete_range(body),
        Operation::Txn(body) => txn(body),
    }
}

pub(super) fn count(count: usize) -> usize {
    let bits = usize::BITS - (count | 1).leading_zeros();
    bits.div_ceil(GROUP_BITS) as usize
}

fn counted(bytes: &[u8]) -> usize {
    count(bytes.len()) + bytes.len()
}

fn list<T>(items: &[T], len_of: fn(&T) -> usize) -> usize {
    count(items.len()) + items.iter().map(len_of).sum::<usize>()
}
