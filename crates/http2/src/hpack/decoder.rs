//! Decodes the headers of requests (RFC 7541 §5 and §6).

use std::borrow::Cow;

use super::table::{Entry, Table};
use super::{TABLE_BYTES, huffman};
use crate::error::{Code, Error};

const UNDECODABLE: Error = Error { code: Code::Compression, reason: "headers cannot be decoded" };

/// The state of the headers that a client sends. It must see all of them, in order.
#[derive(Debug)]
pub(crate) struct Decoder {
    table: Table,
}

impl Decoder {
    pub(crate) fn new() -> Decoder {
        Decoder { table: Table::new() }
    }

    /// Calls `visit` with the name and the value of each field of a block, until it fails.
    pub(crate) fn decode(
        &mut self,
        mut block: &[u8],
        mut visit: impl FnMut(&[u8], &[u8]) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let block = &mut block;
        while let Some(0x20..0x40) = block.first() {
            let size = integer(block, 5).filter(|size| *size <= TABLE_BYTES);
            self.table.resize(size.ok_or(UNDECODABLE)?);
        }
        while let Some(first) = block.first() {
            match first {
                0x80.. => {
                    let field = integer(block, 7).and_then(|index| self.table.get(index));
                    let (name, value) = field.ok_or(UNDECODABLE)?;
                    visit(name, value)?;
                }
                0x40.. => {
                    let [name, value] = self.literal(block, 6).ok_or(UNDECODABLE)?;
                    visit(&name, &value)?;
                    let entry = Entry::new(&name, &value);
                    self.table.insert(entry);
                }
                // The size of the table changes only at the beginning of a block.
                0x20.. => return Err(UNDECODABLE),
                _ => {
                    let [name, value] = self.literal(block, 4).ok_or(UNDECODABLE)?;
                    visit(&name, &value)?;
                }
            }
        }
        Ok(())
    }

    /// Reads a field whose value is spelled out.
    fn literal<'f, 'b: 'f>(
        &'f self,
        block: &mut &'b [u8],
        bits: u32,
    ) -> Option<[Cow<'f, [u8]>; 2]> {
        let name = match integer(block, bits)? {
            0 => text(block)?,
            index => Cow::Borrowed(self.table.get(index)?.0),
        };
        Some([name, text(block)?])
    }
}

/// Reads an integer that begins in the low bits of a byte. None that is needed has over 28 bits.
fn integer(block: &mut &[u8], bits: u32) -> Option<usize> {
    let full = (1 << bits) - 1;
    let mut number = usize::from(*block.split_off_first()?) & full;
    if number < full {
        return Some(number);
    }
    for shift in [0, 7, 14, 21] {
        let byte = usize::from(*block.split_off_first()?);
        number += (byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(number);
        }
    }
    None
}

fn text<'b>(block: &mut &'b [u8]) -> Option<Cow<'b, [u8]>> {
    let is_coded = block.first()? & 0x80 != 0;
    let len = integer(block, 7)?;
    let bytes = block.split_off(..len)?;
    if is_coded { huffman::decode(bytes).map(Cow::Owned) } else { Some(Cow::Borrowed(bytes)) }
}
