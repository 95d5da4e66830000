//! Loads memory into the processor's cache before it is needed.

/// The size of a line of the cache on most processors, in bytes.
const LINE_BYTES: usize = 64;

/// Reads numbers that are about to be used, such as reference counts. Using them one by one would
/// wait for the memory of each in turn. Reading all of them first loads them in parallel.
pub fn touch_all(counts: impl Iterator<Item = usize>) {
    std::hint::black_box(counts.fold(0, usize::wrapping_add));
}

/// Loads all lines of some bytes in parallel.
pub(crate) fn touch_bytes(bytes: &[u8]) {
    touch_all(bytes.iter().step_by(LINE_BYTES).copied().map(usize::from));
}
