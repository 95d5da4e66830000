//! Turns a key and the flags for ranges into the two ends that the API takes.

use std::ffi::OsString;
use std::os::unix::ffi::OsStrExt;

use bytes::Bytes;
use clap::Args;

/// As a key, the first one. As the end of a range, no end.
pub(crate) const ZERO: Bytes = Bytes::from_static(b"\0");

// A key, or a range of keys.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct Range {
    /// The key, or the first one of a range.
    pub(crate) key: OsString,
    /// The end of the range (exclusive).
    #[arg(conflicts_with_all = ["prefix", "from_key"])]
    pub(crate) range_end: Option<OsString>,
    /// All keys that begin with KEY.
    #[arg(long, conflicts_with = "from_key")]
    pub(crate) prefix: bool,
    /// KEY and all keys after it, in byte order.
    #[arg(long)]
    pub(crate) from_key: bool,
}

impl Range {
    /// Returns `key` and `range_end` of a request.
    pub(crate) fn ends(&self) -> (Bytes, Bytes) {
        let key = bytes(&self.key);
        match (self.prefix, self.from_key) {
            (false, false) => (key, self.range_end.as_ref().map(bytes).unwrap_or_default()),
            _ if key.is_empty() => (ZERO, ZERO),
            (true, _) => (key.clone(), prefix_end(&key)),
            (false, true) => (key, ZERO),
        }
    }
}

pub(crate) fn bytes(word: &OsString) -> Bytes {
    Bytes::copy_from_slice(word.as_bytes())
}

/// Returns the first key after all that begin with `prefix`.
pub(crate) fn prefix_end(prefix: &[u8]) -> Bytes {
    let Some(last) = prefix.iter().rposition(|byte| *byte < u8::MAX) else { return ZERO };
    [&prefix[..last], &[prefix[last] + 1]].concat().into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_flag_makes_the_empty_key_all_keys() {
        let ends = |key: &[u8], prefix, from_key| {
            let key = std::ffi::OsStr::from_bytes(key).to_owned();
            let (key, end) = Range { key, range_end: None, prefix, from_key }.ends();
            [key, end].join(&b' ')
        };
        assert_eq!(ends(b"", false, false), b" ");
        assert_eq!(ends(b"", true, false), b"\0 \0");
        assert_eq!(ends(b"a", false, true), b"a \0");
        assert_eq!(ends(b"a/", true, false), b"a/ a0");
        assert_eq!(ends(b"a\xff", true, false), b"a\xff b");
        assert_eq!(ends(b"\xff", true, false), b"\xff \0");
    }
}
