//! Decoding commands. Their bytes are untrusted input, so everything in them is checked.

mod follow;
mod members;
mod users;

use std::str;

use bytes::Bytes;

use super::{
    COMMAND_FORMAT, DecodeError, GROUP_BITS, MORE, TXN_DEPTH_MAX, kind, operation, put_flag,
    range_flag,
};
use crate::command::{
    AlarmAction, AlarmKind, Caller, CallerRef, Command, Compare, CompareResult, CompareWith,
    DeleteRange, Operation, Order, Put, Range, RequestId, Target, Txn,
};
use crate::lineage::HistoryId;

/// Minimum size of an operation in bytes: its kind, and a deletion with empty keys.
const OPERATION_BYTES_MIN: usize = 4;
/// Minimum size of a comparison in bytes.
const COMPARE_BYTES_MIN: usize = 5;
/// Size of the length of a text in bytes.
const LENGTH_BYTES: usize = 4;

/// The fields before the body of a command.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Envelope {
    pub(crate) id: RequestId,
    pub(crate) kind: u8,
}

/// A put that borrows its key and value.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PutRef<'a> {
    pub(crate) key: &'a [u8],
    pub(crate) value: &'a [u8],
    pub(crate) lease: i64,
    pub(crate) previous: bool,
    pub(crate) ignore_value: bool,
    pub(crate) ignore_lease: bool,
}

impl<'a> From<&'a Put> for PutRef<'a> {
    fn from(put: &'a Put) -> PutRef<'a> {
        PutRef {
            key: &put.key,
            value: &put.value,
            lease: put.lease,
            previous: put.previous,
            ignore_value: put.ignore_value,
            ignore_lease: put.ignore_lease,
        }
    }
}

/// A position in the bytes that are being decoded.
pub(crate) struct Reader<'a> {
    bytes: &'a Bytes,
    at: usize,
}

impl<'a> Reader<'a> {
    pub(crate) fn new(bytes: &'a Bytes) -> Reader<'a> {
        Reader { bytes, at: 0 }
    }

    /// Checks that everything was read.
    pub(crate) fn finish(&self) -> Result<(), DecodeError> {
        match self.left() {
            0 => Ok(()),
            left => Err(DecodeError::Trailing { at: self.at, left }),
        }
    }

    // === Commands ===

    pub(super) fn envelope(&mut self) -> Result<Envelope, DecodeError> {
        self.format(COMMAND_FORMAT)?;
        let kind = self.byte()?;
        let id = RequestId { origin: self.unsigned()?, sequence: self.sequence()? };
        Ok(Envelope { id, kind })
    }

    /// Reads the envelope and the caller. Returns the kind of the command behind them.
    pub(super) fn head(&mut self) -> Result<(RequestId, Option<CallerRef<'a>>, u8), DecodeError> {
        match self.envelope()? {
            Envelope { id, kind: kind::BY } => Ok((id, Some(self.caller()?), self.byte()?)),
            Envelope { id, kind } => Ok((id, None, kind)),
        }
    }

    /// See [`super::first_key`].
    pub(super) fn first_key(&mut self, kind: u8) -> Result<Option<&'a [u8]>, DecodeError> {
        let is_write = match kind {
            kind::TXN if self.count()? > 0 => {
                let _target_and_result = self.array::<2>()?;
                return self.borrowed().map(Some);
            }
            kind::TXN => {
                self.count()? > 0
                    && matches!(self.byte()?, operation::PUT | operation::DELETE_RANGE)
            }
            other => matches!(other, kind::PUT | kind::DELETE_RANGE),
        };
        if !is_write {
            return Ok(None);
        }
        let flags = self.byte()?;
        if flags & put_flag::LEASE != 0 {
            self.signed()?;
        }
        self.borrowed().map(Some)
    }

    pub(super) fn command(&mut self, kind: u8) -> Result<Command, DecodeError> {
        Ok(match kind {
            kind::PUT => Command::Put(self.put()?),
            kind::DELETE_RANGE => Command::DeleteRange(self.delete_range()?),
            kind::TXN => Command::Txn(self.txn(TXN_DEPTH_MAX)?),
            kind::COMPACT => Command::Compact { revision: self.signed()? },
            kind::LEASE_GRANT => Command::LeaseGrant { id: self.signed()?, ttl: self.signed()? },
            kind::LEASE_REVOKE => Command::LeaseRevoke { id: self.signed()? },
            kind::LEASE_EXPIRE => Command::LeaseExpire { ids: self.items(8, Reader::signed)? },
            kind::LEASE_CHECKPOINT => Command::LeaseCheckpoint {
                remaining: self.items(16, |reader| Ok((reader.signed()?, reader.signed()?)))?,
            },
            kind::ALARM => {
                let action = match self.byte()? {
                    1 => AlarmAction::Activate,
                    2 => AlarmAction::Deactivate,
                    other => return Err(self.unknown("action on an alarm", other)),
                };
                Command::Alarm { action, kind: self.alarm_kind()?, member: self.unsigned()? }
            }
            kind::PUBLISH => Command::Publish {
                member: self.unsigned()?,
                name: self.text()?,
                client_urls: self.texts()?,
            },
            kind::MEMBER_UPDATE => {
                Command::MemberUpdate { member: self.unsigned()?, peer_urls: self.texts()? }
            }
            kind::CLUSTER_VERSION => Command::ClusterVersion { version: self.text()? },
            kind::DOWNGRADE => {
                let target = match self.byte()? {
                    0 => None,
                    1 => Some(self.text()?),
                    other => return Err(self.unknown("presence flag of a downgrade", other)),
                };
                Command::Downgrade { target }
            }
            kind::NAME_HISTORY => {
                Command::NameHistory { before: self.history()?, after: HistoryId(self.unsigned()?) }
            }
            kind::NOTHING => Command::Nothing,
            kind::AUTH => Command::Auth(self.auth_change()?),
            kind::FOLLOW => Command::Follow(self.follow_change()?),
            kind::BY => {
                let caller = match self.caller()? {
                    CallerRef::User { name, revision } => {
                        Caller::User { name: name.into(), revision }
                    }
                    CallerRef::Operator => Caller::Operator,
                };
                match self.byte()? {
                    kind::BY => return Err(self.unknown("kind of a user's command", kind::BY)),
                    kind => Command::By(caller, Box::new(self.command(kind)?)),
                }
            }
            other => return Err(self.unknown("kind of a command", other)),
        })
    }

    // === Parts of commands ===

    pub(super) fn put_ref(&mut self) -> Result<PutRef<'a>, DecodeError> {
        use put_flag::{IGNORE_LEASE, IGNORE_VALUE, LEASE, PREVIOUS};
        let flags = self.byte()?;
        if flags & !(PREVIOUS | IGNORE_VALUE | IGNORE_LEASE | LEASE) != 0 {
            return Err(self.unknown("flags of a put", flags));
        }
        let lease = if flags & LEASE == 0 { 0 } else { self.nonzero()? };
        Ok(PutRef {
            key: self.borrowed()?,
            value: self.borrowed()?,
            lease,
            previous: flags & PREVIOUS != 0,
            ignore_value: flags & IGNORE_VALUE != 0,
            ignore_lease: flags & IGNORE_LEASE != 0,
        })
    }

    fn put(&mut self) -> Result<Put, DecodeError> {
        let put = self.put_ref()?;
        Ok(Put {
            key: self.bytes.slice_ref(put.key),
            value: self.bytes.slice_ref(put.value),
            lease: put.lease,
            previous: put.previous,
            ignore_value: put.ignore_value,
            ignore_lease: put.ignore_lease,
        })
    }

    fn delete_range(&mut self) -> Result<DeleteRange, DecodeError> {
        let flags = self.byte()?;
        if flags & !put_flag::PREVIOUS != 0 {
            return Err(self.unknown("flags of a deletion", flags));
        }
        let (key, range_end) = (self.shared()?, self.shared()?);
        Ok(DeleteRange { key, range_end, previous: flags != 0 })
    }

    fn range(&mut self) -> Result<Range, DecodeError> {
        let flags = u16::from_le_bytes(self.array()?);
        if flags >> range_flag::END != 0 {
            return Err(self.unknown("flags of a range", flags));
        }
        let order = match flags & range_flag::ORDER_MASK {
            0 => Order::None,
            1 => Order::Ascending,
            2 => Order::Descending,
            other => return Err(self.unknown("order of a range", other)),
        };
        let target = match (flags >> range_flag::TARGET_SHIFT) & range_flag::TARGET_MASK {
            0 => Target::Key,
            1 => Target::Version,
            2 => Target::CreateRevision,
            3 => Target::ModRevision,
            4 => Target::Value,
            other => return Err(self.unknown("target of a range", other)),
        };
        let mut numbers = [0; 6];
        for (number, bit) in numbers.iter_mut().zip(range_flag::FIRST_NUMBER..) {
            if flags & (1 << bit) != 0 {
                *number = self.nonzero()?;
            }
        }
        let [limit, revision, mod_min, mod_max, create_min, create_max] = numbers;
        Ok(Range {
            key: self.shared()?,
            range_end: self.shared()?,
            limit,
            revision,
            order,
            target,
            keys_only: flags & range_flag::KEYS_ONLY != 0,
            count_only: flags & range_flag::COUNT_ONLY != 0,
            mod_revision_min: mod_min,
            mod_revision_max: mod_max,
            create_revision_min: create_min,
            create_revision_max: create_max,
        })
    }

    fn compare(&mut self) -> Result<Compare, DecodeError> {
        let with = self.byte()?;
        let result = match self.byte()? {
            1 => CompareResult::Equal,
            2 => CompareResult::Greater,
            3 => CompareResult::Less,
            4 => CompareResult::NotEqual,
            other => return Err(self.unknown("result of a comparison", other)),
        };
        let (key, range_end) = (self.shared()?, self.shared()?);
        let with = match with {
            1 => CompareWith::Version(self.signed()?),
            2 => CompareWith::CreateRevision(self.signed()?),
            3 => CompareWith::ModRevision(self.signed()?),
            4 => CompareWith::Value(self.shared()?),
            5 => CompareWith::Lease(self.signed()?),
            other => return Err(self.unknown("target of a comparison", other)),
        };
        Ok(Compare { key, range_end, result, with })
    }

    /// Decodes a transaction with up to `depth_max` levels of nesting, including itself.
    fn txn(&mut self, depth_max: usize) -> Result<Txn, DecodeError> {
        let Some(below) = depth_max.checked_sub(1) else {
            return Err(DecodeError::Depth { at: self.at });
        };
        Ok(Txn {
            compare: self.items(COMPARE_BYTES_MIN, Reader::compare)?,
            success: self.items(OPERATION_BYTES_MIN, |reader| reader.operation(below))?,
            failure: self.items(OPERATION_BYTES_MIN, |reader| reader.operation(below))?,
        })
    }

    fn operation(&mut self, depth_max: usize) -> Result<Operation, DecodeError> {
        Ok(match self.byte()? {
            operation::RANGE => Operation::Range(self.range()?),
            operation::PUT => Operation::Put(self.put()?),
            operation::DELETE_RANGE => Operation::DeleteRange(self.delete_range()?),
            operation::TXN => Operation::Txn(self.txn(depth_max)?),
            other => return Err(self.unknown("kind of an operation", other)),
        })
    }

    pub(crate) fn alarm_kind(&mut self) -> Result<AlarmKind, DecodeError> {
        match self.byte()? {
            0 => Ok(AlarmKind::None),
            1 => Ok(AlarmKind::NoSpace),
            2 => Ok(AlarmKind::Corrupt),
            other => Err(self.unknown("kind of an alarm", other)),
        }
    }

    // === Numbers, bytes, texts, lists ===

    pub(crate) fn byte(&mut self) -> Result<u8, DecodeError> {
        let [byte] = self.array()?;
        Ok(byte)
    }

    pub(crate) fn signed(&mut self) -> Result<i64, DecodeError> {
        Ok(i64::from_le_bytes(self.array()?))
    }

    pub(crate) fn unsigned(&mut self) -> Result<u64, DecodeError> {
        Ok(u64::from_le_bytes(self.array()?))
    }

    #[expect(clippy::big_endian_bytes, reason = "gives consecutive commands a common prefix")]
    fn sequence(&mut self) -> Result<u64, DecodeError> {
        Ok(u64::from_be_bytes(self.array()?))
    }

    pub(crate) fn word(&mut self) -> Result<u32, DecodeError> {
        Ok(u32::from_le_bytes(self.array()?))
    }

    pub(crate) fn text(&mut self) -> Result<String, DecodeError> {
        self.borrowed_text().map(str::to_owned)
    }

    fn borrowed_text(&mut self) -> Result<&'a str, DecodeError> {
        let len = self.word()? as usize;
        let bytes = self.take(len)?;
        str::from_utf8(bytes).map_err(|_| DecodeError::Text { at: self.at })
    }

    /// Decodes bytes after their fixed-size length. The copy does not keep the input in memory.
    pub(crate) fn blob(&mut self) -> Result<Bytes, DecodeError> {
        let len = self.word()? as usize;
        Ok(Bytes::copy_from_slice(self.take(len)?))
    }

    pub(crate) fn history(&mut self) -> Result<Option<HistoryId>, DecodeError> {
        let is_present = self.flag("presence flag of a history")?;
        is_present.then(|| self.unsigned().map(HistoryId)).transpose()
    }

    pub(crate) fn flag(&mut self, what: &'static str) -> Result<bool, DecodeError> {
        match self.byte()? {
            0 => Ok(false),
            1 => Ok(true),
            other => Err(self.unknown(what, other)),
        }
    }

    pub(crate) fn texts(&mut self) -> Result<Vec<String>, DecodeError> {
        self.list(LENGTH_BYTES, Reader::text)
    }

    /// Decodes a list with a fixed-size length, as used for texts and in snapshots. Each item has
    /// at least `bytes_min` bytes.
    pub(crate) fn list<T>(
        &mut self,
        bytes_min: usize,
        item: impl FnMut(&mut Reader<'a>) -> Result<T, DecodeError>,
    ) -> Result<Vec<T>, DecodeError> {
        let count = self.word()? as usize;
        self.so_many(count, bytes_min, item)
    }

    /// Decodes a list with a variable-size count, as used in commands.
    fn items<T>(
        &mut self,
        bytes_min: usize,
        item: impl FnMut(&mut Reader<'a>) -> Result<T, DecodeError>,
    ) -> Result<Vec<T>, DecodeError> {
        let count = self.count()?;
        self.so_many(count, bytes_min, item)
    }

    fn so_many<T>(
        &mut self,
        count: usize,
        bytes_min: usize,
        mut item: impl FnMut(&mut Reader<'a>) -> Result<T, DecodeError>,
    ) -> Result<Vec<T>, DecodeError> {
        self.has(count.saturating_mul(bytes_min))?;
        let mut items = Vec::with_capacity(count);
        for _ in 0..count {
            items.push(item(self)?);
        }
        Ok(items)
    }

    fn format(&mut self, expected: u8) -> Result<(), DecodeError> {
        match self.byte()? {
            found if found == expected => Ok(()),
            found => Err(DecodeError::Format { found, expected }),
        }
    }

    fn nonzero(&mut self) -> Result<i64, DecodeError> {
        match self.signed()? {
            0 => Err(DecodeError::Zero { at: self.at }),
            number => Ok(number),
        }
    }

    fn borrowed(&mut self) -> Result<&'a [u8], DecodeError> {
        let len = self.count()?;
        self.take(len)
    }

    /// Decodes a variable-size count of bytes or items, which must be in its shortest form.
    fn count(&mut self) -> Result<usize, DecodeError> {
        let mut count = 0;
        for shift in (0..u32::BITS).step_by(GROUP_BITS as usize) {
            let group = self.byte()?;
            count |= u64::from(group & !MORE) << shift;
            if group & MORE == 0 {
                let is_shortest = group != 0 || shift == 0;
                let count = u32::try_from(count).ok().filter(|_| is_shortest);
                return count.map(|count| count as usize).ok_or(self.no_count());
            }
        }
        Err(self.no_count())
    }

    fn no_count(&self) -> DecodeError {
        DecodeError::Count { at: self.at }
    }

    fn shared(&mut self) -> Result<Bytes, DecodeError> {
        let bytes = self.borrowed()?;
        Ok(self.bytes.slice_ref(bytes))
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], DecodeError> {
        let bytes = self.take(N)?;
        Ok(bytes.try_into().expect("`take` returns N bytes"))
    }

    fn take(&mut self, len: usize) -> Result<&'a [u8], DecodeError> {
        self.has(len)?;
        let taken = &self.bytes[self.at..self.at + len];
        self.at += len;
        Ok(taken)
    }

    fn has(&self, wanted: usize) -> Result<(), DecodeError> {
        let left = self.left();
        if left < wanted {
            return Err(DecodeError::Truncated { at: self.at, wanted, left });
        }
        Ok(())
    }

    fn left(&self) -> usize {
        self.bytes.len() - self.at
    }

    pub(crate) fn unknown(&self, what: &'static str, found: impl Into<u64>) -> DecodeError {
        DecodeError::Unknown { what, found: found.into(), at: self.at }
    }
}
