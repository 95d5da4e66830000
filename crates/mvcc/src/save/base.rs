//! What a store that is behind has in its own segments.
//!
//! ```text
//! changes      for each segment: the number of its records, and then for each record
//!              the distance to the revision before it, and its sub           all as varints
//! ```

use std::sync::Arc;

use crate::changes::Changes;
use crate::encoding::{put_varint, take_varint};
use crate::revision::{Change, Revision};
use crate::segment::Segment;
use crate::view::View;

/// The segments of one store, which have all its versions up to a revision. A store that is further
/// ahead in the same history need only send the later ones.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Base {
    /// The revision.
    pub revision: Revision,
    /// The checksum and the dead bits of each segment, oldest first.
    pub segments: Vec<(u64, Vec<u8>)>,
    /// The changes of all their records, in about two bytes each. Empty until they are listed.
    pub changes: Vec<u8>,
}

impl Base {
    /// Lists the changes, given the segments of this base. Takes time for each record.
    pub fn list_changes(&mut self, segments: &[Arc<Segment>]) {
        let checksums = segments.iter().map(|segment| segment.checksum());
        assert!(checksums.eq(self.segments.iter().map(|it| it.0)), "the base has other segments");
        self.changes.clear();
        let mut before = 0;
        for segment in segments {
            put_varint(&mut self.changes, segment.table().len() as u64);
            for Change { revision, sub } in segment.table().entries().map(|it| it.change()) {
                put_varint(&mut self.changes, revision.0 - before);
                put_varint(&mut self.changes, sub.into());
                before = revision.0;
            }
        }
    }

    /// Marks the records as dead that a view no longer has. The view must be compacted beyond this
    /// base. Returns `None` if the changes are not listed, or do not fit the dead bits.
    pub(super) fn compact_like(&mut self, view: &View) -> Option<()> {
        let listed = std::mem::take(&mut self.changes);
        let (kept, mut rest, mut revision) = (Changes::of(view.clone()), &listed[..], Revision(0));
        for (_, dead) in &mut self.segments {
            let len = usize::try_from(take_varint(&mut rest)?).ok();
            for record in 0..len.filter(|len| len.div_ceil(8) == dead.len())? {
                revision.0 = revision.0.checked_add(take_varint(&mut rest)?)?;
                let sub = u32::try_from(take_varint(&mut rest)?).ok()?;
                let is_kept = kept.has_older(Change { revision, sub });
                dead[record / 8] |= u8::from(!is_kept) << (record % 8);
            }
        }
        (rest.is_empty() && revision <= self.revision).then_some(())
    }
}
