//! Loads memory into the processor's cache before it is needed.

/// Reads reference counts that are about to change. Changing them one by one would wait for the
/// memory of each in turn. Reading all of them first loads them in parallel.
pub(crate) fn touch_all(counts: impl Iterator<Item = usize>) {
    std::hint::black_box(counts.fold(0, usize::wrapping_add));
}
