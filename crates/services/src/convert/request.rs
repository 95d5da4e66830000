//! Converts requests into commands and reads of the store.
//!
//! Invalid numbers of enums are refused here. Everything else is checked by `store::check_txn` and
//! similar functions, which are the same for all members.

mod txn;

use bytes::Bytes;
use etcd_api::etcdserverpb::compare::TargetUnion;
use etcd_api::{Refusal, etcdserverpb as api, unknown};
use store::{
    AlarmKind, Compare, CompareResult, CompareWith, DeleteRange, Order, Put, Range, Target,
};
use tonic::Status;

pub use txn::{TxnLimits, TxnRequest, txn};

/// Converts a range request.
///
/// # Errors
///
/// If the key is empty, or the sort order is unknown.
pub fn range(request: api::RangeRequest) -> Result<Range, Status> {
    if request.key.is_empty() {
        return Err(Refusal::EmptyKey.into());
    }
    let (order, target) = sorting(&request)?;
    Ok(Range {
        key: request.key,
        range_end: request.range_end,
        limit: request.limit,
        revision: request.revision,
        order,
        target,
        keys_only: request.keys_only,
        count_only: request.count_only,
        mod_revision_min: request.min_mod_revision,
        mod_revision_max: request.max_mod_revision,
        create_revision_min: request.min_create_revision,
        create_revision_max: request.max_create_revision,
    })
}

/// Converts a put request.
#[must_use]
pub fn put(request: api::PutRequest) -> Put {
    Put {
        key: request.key,
        value: request.value,
        lease: request.lease,
        previous: request.prev_kv,
        ignore_value: request.ignore_value,
        ignore_lease: request.ignore_lease,
    }
}

/// Converts a deletion request.
#[must_use]
pub fn delete_range(request: api::DeleteRangeRequest) -> DeleteRange {
    DeleteRange { key: request.key, range_end: request.range_end, previous: request.prev_kv }
}

/// Converts the kind of an alarm.
///
/// # Errors
///
/// If it is unknown.
pub fn alarm_kind(kind: i32) -> Result<AlarmKind, Status> {
    match api::AlarmType::try_from(kind) {
        Ok(api::AlarmType::None) => Ok(AlarmKind::None),
        Ok(api::AlarmType::Nospace) => Ok(AlarmKind::NoSpace),
        Ok(api::AlarmType::Corrupt) => Ok(AlarmKind::Corrupt),
        Err(_) => Err(unknown("alarm", kind, "0 (NONE), 1 (NOSPACE), 2 (CORRUPT)")),
    }
}

/// Converts a comparison. If the value does not match the target, the comparison is with zero or
/// with the empty value.
fn compare(request: api::Compare) -> Result<Compare, Status> {
    use api::compare::{CompareResult as Result, CompareTarget as Target};
    let result = match Result::try_from(request.result) {
        Ok(Result::Equal) => CompareResult::Equal,
        Ok(Result::Greater) => CompareResult::Greater,
        Ok(Result::Less) => CompareResult::Less,
        Ok(Result::NotEqual) => CompareResult::NotEqual,
        Err(_) => {
            let known = "0 (EQUAL), 1 (GREATER), 2 (LESS), 3 (NOT_EQUAL)";
            return Err(unknown("compare.result", request.result, known));
        }
    };
    let union = request.target_union;
    let with = match Target::try_from(request.target) {
        Ok(Target::Version) => CompareWith::Version(match union {
            Some(TargetUnion::Version(version)) => version,
            Some(_) | None => 0,
        }),
        Ok(Target::Create) => CompareWith::CreateRevision(match union {
            Some(TargetUnion::CreateRevision(revision)) => revision,
            Some(_) | None => 0,
        }),
        Ok(Target::Mod) => CompareWith::ModRevision(match union {
            Some(TargetUnion::ModRevision(revision)) => revision,
            Some(_) | None => 0,
        }),
        Ok(Target::Value) => CompareWith::Value(match union {
            Some(TargetUnion::Value(value)) => value,
            Some(_) | None => Bytes::new(),
        }),
        Ok(Target::Lease) => CompareWith::Lease(match union {
            Some(TargetUnion::Lease(lease)) => lease,
            Some(_) | None => 0,
        }),
        Err(_) => {
            let known = "0 (VERSION), 1 (CREATE), 2 (MOD), 3 (VALUE), 4 (LEASE)";
            return Err(unknown("compare.target", request.target, known));
        }
    };
    Ok(Compare { key: request.key, range_end: request.range_end, result, with })
}

fn sorting(request: &api::RangeRequest) -> Result<(Order, Target), Status> {
    use api::range_request::{SortOrder, SortTarget};
    let order = match SortOrder::try_from(request.sort_order) {
        Ok(SortOrder::None) => Order::None,
        Ok(SortOrder::Ascend) => Order::Ascending,
        Ok(SortOrder::Descend) => Order::Descending,
        Err(_) => return Err(Refusal::InvalidSortOption.into()),
    };
    let target = match SortTarget::try_from(request.sort_target) {
        Ok(SortTarget::Key) => Target::Key,
        Ok(SortTarget::Version) => Target::Version,
        Ok(SortTarget::Create) => Target::CreateRevision,
        Ok(SortTarget::Mod) => Target::ModRevision,
        Ok(SortTarget::Value) => Target::Value,
        Err(_) => return Err(Refusal::InvalidSortOption.into()),
    };
    Ok((order, target))
}
