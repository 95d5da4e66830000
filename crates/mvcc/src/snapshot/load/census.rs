//! Estimates the memory of a snapshot without loading it.

use std::sync::Arc;

use super::super::{ChunkContent, HEADER};
use super::{SegmentFiles, take_version};
use crate::log::ROW_BYTES;
use crate::meta::Meta;
use crate::save::is_set;
use crate::segment::Index;
use crate::slot::SLOT_BYTES;
use crate::view::long_key_bytes;

/// Number of bits that remember the keys that were seen: 16 MiB.
const SEEN_BITS: u64 = 1 << 27;

/// Adds up the memory that cannot be evicted. It skips what is damaged.
#[derive(Debug)]
pub struct Census {
    files: SegmentFiles,
    seen: Vec<u8>,
    bytes: usize,
}

impl Census {
    /// Begins with a stream that may name these segments.
    pub fn new(files: SegmentFiles) -> Census {
        Census { files, seen: vec![0; (SEEN_BITS / 8) as usize], bytes: 0 }
    }

    /// Counts a chunk of any stream. **Waits for the disk.**
    pub fn push(&mut self, chunk: &[u8]) {
        let mut rest = chunk.get(HEADER..).unwrap_or_default();
        match ChunkContent::of(chunk) {
            ChunkContent::Versions => {
                while let Ok((word, fields, encoded)) = take_version(&mut rest) {
                    let meta = Meta::new(word, &fields, encoded.len());
                    self.bytes += meta.body_bytes();
                    self.count(fields.key, meta);
                }
            }
            ChunkContent::Segment(checksum) => {
                let Some(file) = self.files.get(&checksum).map(Arc::clone) else { return };
                let Ok(index) = Index::read(&*file, checksum) else { return };
                let _skipped_if_damaged = index.open(file, |record, key, meta| {
                    if !is_set(&rest[size_of::<u64>()..], record) {
                        self.count(key, meta);
                    }
                    Ok(())
                });
            }
            // Leases and users take several times their encoding.
            ChunkContent::Other => self.bytes += 7 * chunk.len(),
        }
    }

    fn count(&mut self, key: &[u8], meta: Meta) {
        let bit = usize::try_from(crate::hash(key, 0) % SEEN_BITS).expect("the bits are in memory");
        if !is_set(&self.seen, bit) {
            self.seen[bit / 8] |= 1 << (bit % 8);
            let copies = 1 + usize::from(meta.lease().is_some());
            // With the row of its deletion.
            self.bytes += copies * (SLOT_BYTES + key.len()) + ROW_BYTES + long_key_bytes(key);
        }
        self.bytes += ROW_BYTES;
    }

    /// Returns the estimate in bytes. It is rather too high than too low.
    pub fn bytes(&self) -> usize {
        self.bytes
    }
}
