//! Segments in memory, which a test can damage.

use std::cell::Cell;
use std::io;
use std::sync::{Arc, Mutex};

use mvcc::{
    Finding, LoadError, Loader, Saved, SegmentFile, SegmentFiles, SegmentSink, Store, Unreadable,
};

thread_local! {
    /// The number of reads that this thread has made.
    pub(crate) static READS: Cell<usize> = const { Cell::new(0) };
}

/// The bytes of a file, and how many it had when it was finished as a segment.
#[derive(Debug)]
pub(crate) struct File(pub(crate) Mutex<Vec<u8>>, pub(crate) Option<u64>);

/// All files that were written, oldest first.
#[derive(Default)]
pub(crate) struct Files {
    pending: Vec<u8>,
    pub(crate) written: Vec<(u64, Arc<File>)>,
    /// The size of the dead records that cleanings have reported, in bytes.
    pub(crate) skipped_bytes: u64,
}

impl SegmentFile for File {
    fn size(&self) -> u64 {
        self.0.lock().unwrap().len() as u64
    }

    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        READS.set(READS.get() + 1);
        let (bytes, offset) = (self.0.lock().unwrap(), usize::try_from(offset).unwrap());
        let found = bytes.get(offset..offset + buffer.len()).ok_or(io::ErrorKind::UnexpectedEof)?;
        buffer.copy_from_slice(found);
        Ok(())
    }

    fn displacement(&self) -> Option<Finding> {
        let (expected, found) = ("its old size".to_owned(), "another one".to_owned());
        (self.size() != self.1?).then_some(Finding { offset: 0, expected, found })
    }
}

impl SegmentSink for Files {
    type Error = Unreadable;

    fn write(&mut self, bytes: &[u8]) -> Result<(), Unreadable> {
        self.pending.extend_from_slice(bytes);
        Ok(())
    }

    fn on_skipped(&mut self, bytes: u64) {
        self.skipped_bytes += bytes;
    }

    fn finish(&mut self, checksum: u64) -> Result<Arc<dyn SegmentFile>, Unreadable> {
        let size = self.pending.len() as u64;
        let file = Arc::new(File(Mutex::new(std::mem::take(&mut self.pending)), Some(size)));
        self.written.push((checksum, Arc::clone(&file)));
        Ok(file)
    }
}

impl Files {
    /// Saves a store at once.
    pub(crate) fn save(&mut self, store: &mut Store, segment_bytes: u64) -> Saved {
        let saved = store.begin_save(segment_bytes).run(self).unwrap();
        store.end_save(Some(&saved));
        saved
    }
}

/// Loads a store from only the segments that a save names.
pub(crate) fn load(saved: &Saved) -> Result<Store, LoadError> {
    let files = saved.segments().map(|segment| (segment.checksum(), Arc::clone(segment.file())));
    let mut loader = Loader::with_segments(files.collect::<SegmentFiles>());
    saved.chunks().iter().try_for_each(|chunk| loader.push(chunk))?;
    loader.finish()
}
