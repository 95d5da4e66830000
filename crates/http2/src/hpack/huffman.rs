//! Decodes the Huffman code of RFC 7541, appendix B.
//!
//! The code is canonical: the codes of one length are consecutive, in the order of their symbols.
//! So the symbols of each length define it. The last code, thirty ones, stands for no symbol.

/// For each length in bits, the symbols with a code of that length.
const SYMBOLS: [(u32, &[u8]); 21] = [
    (5, b"012aceiost"),
    (6, b" %-./3456789=A_bdfghlmnpru"),
    (7, b":BCDEFGHIJKLMNOPQRSTUVWYjkqvwxyz"),
    (8, b"&*,;XZ"),
    (10, b"!\"()?"),
    (11, b"'+|"),
    (12, b"#>"),
    (13, b"\x00$@[]~"),
    (14, b"^}"),
    (15, b"<`{"),
    (19, b"\\\xc3\xd0"),
    (20, b"\x80\x82\x83\xa2\xb8\xc2\xe0\xe2"),
    (21, b"\x99\xa1\xa7\xac\xb0\xb1\xb3\xd1\xd8\xd9\xe3\xe5\xe6"),
    (
        22,
        b"\x81\x84\x85\x86\x88\x92\x9a\x9c\xa0\xa3\xa4\xa9\xaa\xad\xb2\xb5\
          \xb9\xba\xbb\xbd\xbe\xc4\xc6\xe4\xe8\xe9",
    ),
    (
        23,
        b"\x01\x87\x89\x8a\x8b\x8c\x8d\x8f\x93\x95\x96\x97\x98\x9b\x9d\x9e\
          \xa5\xa6\xa8\xae\xaf\xb4\xb6\xb7\xbc\xbf\xc5\xe7\xef",
    ),
    (24, b"\x09\x8e\x90\x91\x94\x9f\xab\xce\xd7\xe1\xec\xed"),
    (25, b"\xc7\xcf\xea\xeb"),
    (26, b"\xc0\xc1\xc8\xc9\xca\xcd\xd2\xd5\xda\xdb\xee\xf0\xf2\xf3\xff"),
    (27, b"\xcb\xcc\xd3\xd4\xd6\xdd\xde\xdf\xf1\xf4\xf5\xf6\xf7\xf8\xfa\xfb\xfc\xfd\xfe"),
    (
        28,
        b"\x02\x03\x04\x05\x06\x07\x08\x0b\x0c\x0e\x0f\x10\x11\x12\x13\x14\
          \x15\x17\x18\x19\x1a\x1b\x1c\x1d\x1e\x1f\x7f\xdc\xf9",
    ),
    (30, b"\x0a\x0d\x16"),
];

/// Returns the text. `None` if the padding is wrong, or a code stands for no symbol.
pub(super) fn decode(coded: &[u8]) -> Option<Vec<u8>> {
    let mut text = Vec::with_capacity(coded.len() * 8 / 5);
    // The next `len` bits are the highest ones of `bits`.
    let (mut bytes, mut bits, mut len) = (coded.iter(), 0_u64, 0);
    loop {
        while len <= 56
            && let Some(byte) = bytes.next()
        {
            (bits, len) = (bits | u64::from(*byte) << (56 - len), len + 8);
        }
        if len < 8 && bits.leading_ones() == len {
            return Some(text);
        }
        let (symbol, used) = first_symbol(bits)?;
        text.push(symbol);
        (bits, len) = (bits << used, len.checked_sub(used)?);
    }
}

/// Returns the symbol with whose code these bits begin, and the length of that code.
fn first_symbol(bits: u64) -> Option<(u8, u32)> {
    let (mut first, mut shorter) = (0, 0);
    for (len, symbols) in SYMBOLS {
        first <<= len - shorter;
        let rank = usize::try_from((bits >> (64 - len)) - first).ok()?;
        if let Some(symbol) = symbols.get(rank) {
            return Some((*symbol, len));
        }
        (first, shorter) = (first + symbols.len() as u64, len);
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn code_is_complete_and_decodes_the_examples_of_the_standard() {
        let mut all = SYMBOLS.map(|(_, symbols)| symbols).concat();
        all.sort_unstable();
        assert!(all.into_iter().eq(0..=255), "each byte has one code");
        let used: usize = SYMBOLS.iter().map(|(len, symbols)| symbols.len() << (30 - len)).sum();
        assert_eq!(used, (1 << 30) - 1);
        let host = b"\xf1\xe3\xc2\xe5\xf2\x3a\x6b\xa0\xab\x90\xf4\xff";
        assert_eq!(decode(host).unwrap(), b"www.example.com");
        assert_eq!(decode(b"\xa8\xeb\x10\x64\x9c\xbf").unwrap(), b"no-cache");
    }

    #[test]
    fn padding_is_shorter_than_a_byte_and_has_only_ones() {
        assert_eq!(decode(b"\x07").unwrap(), b"0");
        for wrong in [&b"\xff"[..], b"\x07\xff", b"\x06", b"\xff\xff\xff\xff"] {
            assert_eq!(decode(wrong), None, "{wrong:x?}");
        }
    }
}
