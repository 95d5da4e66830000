//! Reads files with passwords, tokens and keys, in the forms in which editors and shells save them.

use std::io::{self, ErrorKind};
use std::path::Path;

/// Reads a secret, without a byte order mark and without the line breaks at its end.
///
/// # Errors
///
/// If the file cannot be read, is no text, or has nothing but white space.
pub fn read(path: &Path) -> io::Result<String> {
    let invalid = |text| io::Error::new(ErrorKind::InvalidData, text);
    let text =
        text(&std::fs::read(path)?).ok_or_else(|| invalid("it is not text: save it as UTF-8"))?;
    match text.trim().is_empty() {
        true => Err(invalid("it is empty: write the secret into it")),
        false => Ok(text.trim_end_matches(['\r', '\n']).to_owned()),
    }
}

/// Decodes UTF-8, or UTF-16 with a byte order mark. Returns `None` for anything else.
#[must_use]
pub fn text(bytes: &[u8]) -> Option<String> {
    let wide = |bytes: &[u8], unit: fn([u8; 2]) -> u16| match bytes.as_chunks::<2>() {
        (pairs, []) => {
            char::decode_utf16(pairs.iter().copied().map(unit)).map(Result::ok).collect()
        }
        _ => None,
    };
    let text = match bytes {
        [0xff, 0xfe, rest @ ..] => wide(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => wide(rest, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, rest @ ..] | rest => String::from_utf8(rest.to_vec()).ok(),
    };
    // UTF-16 without a mark would pass as UTF-8.
    text.filter(|text| !text.contains('\0'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forms_that_windows_saves_give_the_same_text() {
        let wide = |bytes: fn(u16) -> [u8; 2]| -> Vec<u8> {
            "\u{feff}ä b".encode_utf16().flat_map(bytes).collect()
        };
        let (little, big) = (wide(u16::to_le_bytes), wide(u16::to_be_bytes));
        for bytes in ["ä b".as_bytes(), "\u{feff}ä b".as_bytes(), &little, &big] {
            assert_eq!(text(bytes).as_deref(), Some("ä b"));
        }
        for bytes in [&little[..5], &little[4..], b"\xe4 b"] {
            assert_eq!(text(bytes), None);
        }
    }
}
