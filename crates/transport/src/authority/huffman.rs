//! Decodes HPACK's Huffman code (RFC 7541, appendix B), as far as an authority needs it.
//!
//! The code is canonical: the codes of one length are consecutive, in the order of their symbols.
//! So the symbols of each length define it.

/// Stands for each byte that is not printable ASCII. No authority may have one.
const OTHER: u8 = 0xff;

/// For each length in bits: the number of codes, and the first of their symbols.
const CODES: [(u32, u32, &[u8]); 21] = [
    (5, 10, b"012aceiost"),
    (6, 26, b" %-./3456789=A_bdfghlmnpru"),
    (7, 32, b":BCDEFGHIJKLMNOPQRSTUVWYjkqvwxyz"),
    (8, 6, b"&*,;XZ"),
    (10, 5, b"!\"()?"),
    (11, 3, b"'+|"),
    (12, 2, b"#>"),
    (13, 6, b"\0$@[]~"),
    (14, 2, b"^}"),
    (15, 3, b"<`{"),
    (19, 3, b"\\"),
    (20, 8, b""),
    (21, 13, b""),
    (22, 26, b""),
    (23, 29, b""),
    (24, 12, b""),
    (25, 4, b""),
    (26, 15, b""),
    (27, 19, b""),
    (28, 29, b""),
    (30, 4, b""),
];

/// Returns the text, with [`OTHER`] for rare bytes. `None` if the padding is wrong.
pub(super) fn decode(coded: &[u8]) -> Option<Vec<u8>> {
    let (mut text, mut code, mut len) = (Vec::new(), 0_u32, 0);
    for bit in coded.iter().flat_map(|byte| (0..8).rev().map(move |at| u32::from(byte >> at & 1))) {
        (code, len) = (code << 1 | bit, len + 1);
        if let Some(symbol) = symbol(code, len) {
            text.push(symbol);
            (code, len) = (0, 0);
        }
    }
    (len < 8 && code == (1 << len) - 1).then_some(text)
}

/// Returns the symbol if these bits are a whole code.
fn symbol(code: u32, len: u32) -> Option<u8> {
    let (mut first, mut shorter) = (0, 0);
    for (bits, count, symbols) in CODES.into_iter().take_while(|(bits, ..)| *bits <= len) {
        first <<= bits - shorter;
        if bits == len && (first..first + count).contains(&code) {
            return Some(symbols.get((code - first) as usize).copied().unwrap_or(OTHER));
        }
        (first, shorter) = (first + count, bits);
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn code_is_complete_and_decodes_the_examples_of_the_standard() {
        assert_eq!(CODES.iter().map(|(_, count, _)| count).sum::<u32>(), 257);
        assert_eq!(CODES.iter().map(|(bits, count, _)| count << (30 - bits)).sum::<u32>(), 1 << 30);
        let host = b"\xf1\xe3\xc2\xe5\xf2\x3a\x6b\xa0\xab\x90\xf4\xff";
        assert_eq!(decode(host).unwrap(), b"www.example.com");
        assert_eq!(decode(b"\xa8\xeb\x10\x64\x9c\xbf").unwrap(), b"no-cache");
        assert_eq!(decode(b"\xff"), None);
    }
}
