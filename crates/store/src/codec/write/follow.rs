//! Encoding changes in following another cluster.

use super::super::follow_change;
use super::{bytes, counted, list, signed, unsigned};
use crate::command::FollowChange;
use crate::record::{Record, key_of};

/// Returns about how many bytes `write` adds.
pub(super) fn len_hint(change: &FollowChange) -> usize {
    const HEAD_BYTES: usize = 16;
    HEAD_BYTES + change.bytes_hint()
}

/// Encodes a [`FollowChange::Replay`].
pub(crate) fn replay(out: &mut Vec<u8>, granted: &[(i64, i64)], records: &[Record]) {
    out.push(follow_change::REPLAY);
    leases(out, granted);
    list(out, records, |out, record| {
        counted(out, &key_of(record.change, record.kind));
        counted(out, &record.message);
    });
}

pub(in super::super) fn write(out: &mut Vec<u8>, change: &FollowChange) {
    match change {
        FollowChange::Begin { source, again } => {
            out.push(follow_change::BEGIN);
            unsigned(out, *source);
            out.push(u8::from(*again));
        }
        FollowChange::Piece { at, bytes: piece } => {
            out.push(follow_change::PIECE);
            unsigned(out, *at);
            bytes(out, piece);
        }
        FollowChange::Load { bytes } => {
            out.push(follow_change::LOAD);
            unsigned(out, *bytes);
        }
        FollowChange::Reload { bytes } => {
            out.push(follow_change::RELOAD);
            unsigned(out, *bytes);
        }
        FollowChange::Users(update) => {
            out.push(follow_change::USERS);
            bytes(out, update);
        }
        FollowChange::Replay { leases: granted, records } => {
            replay(out, granted, records);
        }
        FollowChange::ReplayPieces { bytes } => {
            out.push(follow_change::REPLAY_PIECES);
            unsigned(out, *bytes);
        }
        FollowChange::Leases { granted, gone } => {
            out.push(follow_change::LEASES);
            leases(out, granted);
            list(out, gone, |out, id| signed(out, *id));
        }
        FollowChange::Compact { revision } => {
            out.push(follow_change::COMPACT);
            signed(out, *revision);
        }
        FollowChange::Part { why } => {
            out.push(follow_change::PART);
            bytes(out, why.as_bytes());
        }
        FollowChange::Attempt => out.push(follow_change::ATTEMPT),
        FollowChange::Promote { revision, attempt } => {
            out.push(follow_change::PROMOTE);
            unsigned(out, *revision);
            unsigned(out, *attempt);
        }
    }
}

fn leases(out: &mut Vec<u8>, leases: &[(i64, i64)]) {
    list(out, leases, |out, (id, ttl)| {
        signed(out, *id);
        signed(out, *ttl);
    });
}
