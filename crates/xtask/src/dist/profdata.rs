//! Reads the functions of a profile in LLVM's indexed format, so that a build needs no LLVM tools.
//!
//! ```text
//!  header   magic, version, unused, kind of hash, offset of the table, …     8 bytes each
//!  table    number of buckets, number of names, offset of each bucket or 0   8 bytes each
//!  bucket   number of names (2 bytes); for each: hash, length of name, length of data, name, data
//!  data     hash of the control flow, number of counters, counters, …        8 bytes each
//! ```

use anyhow::{Context, Result, ensure};

const MAGIC: &[u8] = b"\xfflprofi\x81";
/// Position of the table's offset in the header.
const TABLE_OFFSET_AT: usize = 32;

/// A function that ran while the profile was recorded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Function {
    /// Codegen unit of a function that is private to one; `None` for other functions.
    pub(super) unit: Option<String>,
    pub(super) symbol: String,
    /// Sum of its counters.
    pub(super) count: u64,
}

/// Returns all functions of a profile.
pub(super) fn functions(profile: &[u8]) -> Result<Vec<Function>> {
    ensure!(profile.starts_with(MAGIC), "it is not an indexed profile of LLVM");
    read_table(profile).context("it is damaged")
}

fn read_table(profile: &[u8]) -> Option<Vec<Function>> {
    let at = |offset: usize| profile.get(offset..).map(Reader);
    let mut table = at(at(TABLE_OFFSET_AT)?.length()?)?;
    let (buckets, names) = (table.length()?, table.length()?);
    let mut functions = Vec::new();
    for _ in 0..buckets {
        let offset = table.length()?;
        if offset == 0 {
            continue;
        }
        let mut bucket = at(offset)?;
        for _ in 0..u16::from_le_bytes(bucket.bytes(2)?.try_into().ok()?) {
            functions.push(read_function(&mut bucket)?);
        }
    }
    (functions.len() == names).then_some(functions)
}

fn read_function(bucket: &mut Reader<'_>) -> Option<Function> {
    let (_hash, name_len, data_len) = (bucket.number()?, bucket.length()?, bucket.length()?);
    let name = str::from_utf8(bucket.bytes(name_len)?).ok()?;
    let mut data = Reader(bucket.bytes(data_len)?);
    let (_hash, counters) = (data.number()?, data.length()?);
    let count = (0..counters).try_fold(0_u64, |sum, _| Some(sum.saturating_add(data.number()?)))?;
    let (unit, symbol) = match name.split_once(';') {
        Some((unit, symbol)) => (Some(unit.to_owned()), symbol),
        None => (None, name),
    };
    Some(Function { unit, symbol: symbol.to_owned(), count })
}

/// The unread bytes of a part of the file.
struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn bytes(&mut self, len: usize) -> Option<&'a [u8]> {
        self.0.split_off(..len)
    }

    fn number(&mut self) -> Option<u64> {
        Some(u64::from_le_bytes(self.bytes(8)?.try_into().ok()?))
    }

    fn length(&mut self) -> Option<usize> {
        usize::try_from(self.number()?).ok()
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::dist::PROFILE;

    fn committed() -> Vec<u8> {
        std::fs::read(Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(PROFILE)).unwrap()
    }

    #[test]
    fn committed_profile_has_counts_of_raft() {
        let functions = functions(&committed()).unwrap();
        let is_raft = |function: &&Function| function.symbol.contains("4raft");
        assert!(functions.iter().filter(is_raft).any(|function| function.count > 10_000));
        assert!(functions.iter().any(|function| function.unit.is_some()));
    }

    #[test]
    fn other_files_are_refused() {
        let error = |bytes: &[u8]| functions(bytes).unwrap_err().to_string();
        assert_eq!(error(b"text"), "it is not an indexed profile of LLVM");
        assert_eq!(error(&committed()[..1000]), "it is damaged");
    }
}
