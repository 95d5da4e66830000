//! Opening the segments that a checkpoint names for the pieces of a file.

use std::sync::Arc;

use super::{LoadError, SegmentFiles};
use crate::blob::Blob;
use crate::segment::Index;

impl Blob {
    /// Opens a blob of `len` bytes that was saved in the segments with these checksums. Reads only
    /// their indexes. **Waits for the disk.**
    ///
    /// # Errors
    ///
    /// A segment is missing or damaged, or they are not those of a blob.
    pub fn open(checksums: &[u64], files: &SegmentFiles, len: u64) -> Result<Blob, LoadError> {
        let wrong = |what| LoadError::Wrong(0, what);
        let open = |&checksum: &u64| {
            let file = files.get(&checksum).ok_or(LoadError::SegmentMissing(checksum))?;
            let index = Index::read(&**file, checksum);
            let index = index.map_err(|finding| LoadError::SegmentDamaged(checksum, finding))?;
            index.open(Arc::clone(file), |_, _, _| Ok(())).map(Arc::new).map_err(wrong)
        };
        let segments = checksums.iter().map(open).collect::<Result<_, _>>()?;
        Blob::of_segments(segments, len).ok_or(wrong("the pieces of a file are out of order"))
    }
}
