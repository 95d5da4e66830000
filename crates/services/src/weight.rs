//! How much memory commands occupy while they wait.

use store::{Command, Operation, Txn};

/// Estimates how many bytes of memory a command occupies while it waits.
pub(crate) fn weight(command: &Command) -> usize {
    const OVERHEAD: usize = 128;
    OVERHEAD
        + match command.content() {
            Command::Put(put) => put.key.len() + put.value.len(),
            Command::Txn(txn) => txn_weight(txn),
            Command::DeleteRange(delete) => delete.key.len() + delete.range_end.len(),
            Command::Follow(change) => change.bytes_hint(),
            Command::Compact { .. }
            | Command::LeaseGrant { .. }
            | Command::LeaseRevoke { .. }
            | Command::LeaseExpire { .. }
            | Command::LeaseCheckpoint { .. }
            | Command::Alarm { .. }
            | Command::Publish { .. }
            | Command::MemberUpdate { .. }
            | Command::ClusterVersion { .. }
            | Command::Downgrade { .. }
            | Command::Auth(_)
            | Command::By(..)
            | Command::NameHistory { .. }
            | Command::Nothing => 0,
        }
}

/// Returns the memory of a transaction besides its keys and values, in bytes.
pub(crate) fn decoded_bytes(txn: &Txn) -> usize {
    let operations = txn.success.iter().chain(&txn.failure).map(|operation| match operation {
        Operation::Txn(inner) => size_of::<Operation>() + decoded_bytes(inner),
        Operation::Put(_) | Operation::Range(_) | Operation::DeleteRange(_) => {
            size_of::<Operation>()
        }
    });
    size_of_val(&txn.compare[..]) + operations.sum::<usize>()
}

fn txn_weight(txn: &Txn) -> usize {
    const OVERHEAD: usize = 64;
    let operation = |operation: &Operation| {
        OVERHEAD
            + match operation {
                Operation::Put(put) => put.key.len() + put.value.len(),
                Operation::Txn(txn) => txn_weight(txn),
                Operation::Range(range) => range.key.len(),
                Operation::DeleteRange(delete) => delete.key.len(),
            }
    };
    OVERHEAD * txn.compare.len()
        + txn.success.iter().chain(&txn.failure).map(operation).sum::<usize>()
}
