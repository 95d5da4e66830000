//! Decoding changes in following another cluster.

use super::super::{DecodeError, follow_change};
use super::Reader;
use crate::command::FollowChange;
use crate::record::{KEY_BYTES, Record, read_key};

/// Size of an encoded lease in bytes.
const LEASE_BYTES: usize = 16;
/// Minimum size of a record in bytes: its key and the length of its message.
const RECORD_BYTES_MIN: usize = KEY_BYTES + 2;

impl Reader<'_> {
    pub(in super::super) fn follow_change(&mut self) -> Result<FollowChange, DecodeError> {
        Ok(match self.byte()? {
            follow_change::BEGIN => FollowChange::Begin {
                source: self.unsigned()?,
                again: self.flag("whether to follow again")?,
            },
            follow_change::PIECE => {
                let at = self.unsigned()?;
                let len = self.word()? as usize;
                let bytes = self.take(len)?;
                FollowChange::Piece { at, bytes: self.bytes.slice_ref(bytes) }
            }
            follow_change::LOAD => FollowChange::Load { bytes: self.unsigned()? },
            follow_change::RELOAD => FollowChange::Reload { bytes: self.unsigned()? },
            follow_change::USERS => FollowChange::Users(self.blob()?),
            follow_change::REPLAY => FollowChange::Replay {
                leases: self.leases()?,
                records: self.items(RECORD_BYTES_MIN, Reader::record)?,
            },
            follow_change::REPLAY_PIECES => FollowChange::ReplayPieces { bytes: self.unsigned()? },
            follow_change::LEASES => FollowChange::Leases {
                granted: self.leases()?,
                gone: self.items(8, Reader::signed)?,
            },
            follow_change::COMPACT => FollowChange::Compact { revision: self.signed()? },
            follow_change::PART => FollowChange::Part { why: self.text()? },
            follow_change::ATTEMPT => FollowChange::Attempt,
            follow_change::PROMOTE => {
                FollowChange::Promote { revision: self.unsigned()?, attempt: self.unsigned()? }
            }
            other => return Err(self.unknown("change in following a cluster", other)),
        })
    }

    fn leases(&mut self) -> Result<Vec<(i64, i64)>, DecodeError> {
        self.items(LEASE_BYTES, |reader| Ok((reader.signed()?, reader.signed()?)))
    }

    fn record(&mut self) -> Result<Record, DecodeError> {
        let key = self.borrowed()?;
        let (change, kind) =
            read_key(key).ok_or_else(|| self.unknown("key of a record", key.len() as u64))?;
        Ok(Record { change, kind, message: self.shared()? })
    }
}
