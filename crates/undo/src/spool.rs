//! The changes of a plan in a temporary file.
//!
//! ```text
//! change   0       8        16           24             32
//!          seen    object   key length   value length   key, value
//! ```
//!
//! All numbers are little-endian. `u64::MAX` stands for no object, and for no value.

use std::io::{self, BufRead, BufReader, Read, Seek, Write};

use bytes::{Buf as _, Bytes};

const NONE: u64 = u64::MAX;

/// Size of the buffers for the file, in bytes.
pub(crate) const BUFFER_BYTES: usize = 256 << 10;

/// A write of a plan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The key.
    pub key: Bytes,
    /// The `mod_revision` that it must still have; 0 if it must not exist.
    pub seen: i64,
    /// The value to put; `None` to delete the key.
    pub value: Option<Bytes>,
    /// Number of the value among the objects of the plan.
    pub(crate) object: Option<usize>,
}

impl Change {
    pub(crate) fn write_to(&self, file: &mut impl Write) -> io::Result<()> {
        file.write_all(&self.seen.to_le_bytes())?;
        for number in [self.object, Some(self.key.len()), self.value.as_ref().map(Bytes::len)] {
            file.write_all(&number.map_or(NONE, |number| number as u64).to_le_bytes())?;
        }
        file.write_all(&self.key)?;
        file.write_all(self.value.as_deref().unwrap_or_default())
    }

    pub(crate) fn read_from(file: &mut impl BufRead) -> io::Result<Option<Change>> {
        if file.fill_buf()?.is_empty() {
            return Ok(None);
        }
        let mut head = [0; 32];
        file.read_exact(&mut head)?;
        let mut head = &head[..];
        let seen = head.get_i64_le();
        let [object, key_len, value_len] =
            [(); 3].map(|()| Some(head.get_u64_le()).filter(|it| *it != NONE)?.try_into().ok());
        let mut both = vec![0; key_len.unwrap_or(0) + value_len.unwrap_or(0)];
        file.read_exact(&mut both)?;
        let mut value = Bytes::from(both);
        let key = value.split_to(key_len.unwrap_or(0));
        Ok(Some(Change { key, seen, value: value_len.map(|_| value), object }))
    }
}

/// Reads all changes from the beginning.
pub(crate) fn read(
    file: &mut (impl Read + Seek),
) -> io::Result<impl Iterator<Item = io::Result<Change>>> {
    file.rewind()?;
    let mut file = BufReader::with_capacity(BUFFER_BYTES, file);
    Ok(std::iter::from_fn(move || Change::read_from(&mut file).transpose()))
}
