//! Makes the values of a store cold, with segments in memory.

use std::io;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use mvcc::{SegmentFile, SegmentSink, Store, Unreadable};

/// A disk for segments.
#[derive(Debug, Default)]
pub(crate) struct Segments {
    current: Vec<u8>,
    is_broken: Arc<AtomicBool>,
}

#[derive(Debug)]
struct File {
    bytes: Vec<u8>,
    is_broken: Arc<AtomicBool>,
}

impl Segments {
    /// Saves all versions of a store, and evicts all values that can go.
    pub(crate) fn evict(&mut self, store: &mut Store) {
        let saved = store.begin_save(64 << 10).run(self).unwrap();
        store.end_save(Some(&saved));
        store.evict(0, NonZeroUsize::MAX);
    }

    /// Makes all later reads fail.
    pub(crate) fn break_down(&self) {
        self.is_broken.store(true, Ordering::Relaxed);
    }
}

impl SegmentSink for Segments {
    type Error = Unreadable;

    fn write(&mut self, bytes: &[u8]) -> Result<(), Unreadable> {
        self.current.extend_from_slice(bytes);
        Ok(())
    }

    fn finish(&mut self, _: u64) -> Result<Arc<dyn SegmentFile>, Unreadable> {
        let bytes = std::mem::take(&mut self.current);
        Ok(Arc::new(File { bytes, is_broken: Arc::clone(&self.is_broken) }))
    }
}

impl SegmentFile for File {
    fn size(&self) -> u64 {
        self.bytes.len() as u64
    }

    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        if self.is_broken.load(Ordering::Relaxed) {
            return Err(io::Error::other("the disk is broken"));
        }
        buffer.copy_from_slice(&self.bytes[usize::try_from(offset).unwrap()..][..buffer.len()]);
        Ok(())
    }
}
