//! Go's string literals, which etcdctl prints and reads.

use std::ffi::OsString;
use std::fmt::Write;
use std::os::unix::ffi::OsStringExt;

/// Characters with an escape of their own, and its letter.
const ESCAPES: [(u8, u8); 9] = [
    (0x07, b'a'),
    (0x08, b'b'),
    (0x0c, b'f'),
    (b'\n', b'n'),
    (b'\r', b'r'),
    (b'\t', b't'),
    (0x0b, b'v'),
    (b'\\', b'\\'),
    (b'"', b'"'),
];

/// Returns text as one word for a POSIX shell.
pub fn shell_word(text: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_./:@=,".contains(c);
    if !text.is_empty() && text.chars().all(is_plain) {
        return text.to_owned();
    }
    format!("'{}'", text.replace('\'', r"'\''"))
}

/// Does the same for any bytes. The word has no control characters, so it can be printed.
pub(crate) fn shell_bytes(bytes: &[u8]) -> String {
    match str::from_utf8(bytes) {
        Ok(text) if text.chars().all(is_printable) => shell_word(text),
        Ok(_) | Err(_) => {
            let escape = |byte: &u8| match byte {
                b' '..=b'~' if !b"'\\!".contains(byte) => char::from(*byte).to_string(),
                _ => format!("\\{byte:03o}"),
            };
            format!("$'{}'", String::from_iter(bytes.iter().map(escape)))
        }
    }
}

/// Returns a key as it is if that is unambiguous in a line, and otherwise as a literal.
pub(crate) fn key_text(key: &[u8]) -> String {
    let is_plain = |c: char| match c.is_ascii() {
        true => c.is_ascii_graphic() && c != '"',
        false => is_printable(c),
    };
    let plain = str::from_utf8(key).ok().filter(|text| text.chars().all(is_plain));
    plain.map_or_else(|| quoted(key), str::to_owned)
}

/// Returns bytes as a literal in double quotes.
pub(crate) fn quoted(bytes: impl AsRef<[u8]>) -> String {
    let mut text = String::from('"');
    for chunk in bytes.as_ref().utf8_chunks() {
        for c in chunk.valid().chars() {
            let code = u32::from(c);
            let written = match ESCAPES.iter().find(|(byte, _)| u32::from(*byte) == code) {
                Some((_, letter)) => write!(text, "\\{}", char::from(*letter)),
                None if is_printable(c) => write!(text, "{c}"),
                None if c.is_ascii() => write!(text, "\\x{code:02x}"),
                None if code <= 0xffff => write!(text, "\\u{code:04x}"),
                None => write!(text, "\\U{code:08x}"),
            };
            written.expect("a string takes any text");
        }
        text += &hex(chunk.invalid());
    }
    text + "\""
}

/// Returns an escape for each byte.
pub(crate) fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("\\x{byte:02x}")).collect()
}

fn is_printable(c: char) -> bool {
    // Rust escapes a combining character only at the beginning of a text.
    c == '\'' || format!("a{c}").escape_debug().count() == 2
}

/// Reads the literal at the beginning of `text`. Returns its bytes, and the text after it.
pub(crate) fn unquote(text: &str) -> Option<(Vec<u8>, &str)> {
    let mut rest = text.strip_prefix('"')?;
    let mut bytes = Vec::new();
    loop {
        let (plain, special) = rest.split_at(rest.find(['"', '\\'])?);
        bytes.extend(plain.bytes());
        let Some(escape) = special.strip_prefix('\\') else { return Some((bytes, &special[1..])) };
        let letter = *escape.as_bytes().first()?;
        let (digits, radix) = match letter {
            b'x' => (1..3, 16),
            b'u' => (1..5, 16),
            b'U' => (1..9, 16),
            b'0'..=b'7' => (0..3, 8),
            _ => {
                bytes.push(ESCAPES.iter().find(|(_, own)| *own == letter)?.0);
                rest = &escape[1..];
                continue;
            }
        };
        rest = escape.get(digits.end..)?;
        let code = u32::from_str_radix(escape.get(digits)?, radix).ok()?;
        match letter {
            b'u' | b'U' => bytes.extend(char::from_u32(code)?.to_string().bytes()),
            _ => bytes.push(u8::try_from(code).ok()?),
        }
    }
}

/// Splits a line into words, which may be in single or double quotes. Returns `None` if a quote is
/// not closed or an escape is unknown.
pub(crate) fn words(line: &str) -> Option<Vec<OsString>> {
    let (mut words, mut rest) = (Vec::new(), line.trim_start());
    while !rest.is_empty() {
        let (word, after) = if rest.starts_with('"') {
            unquote(rest)?
        } else if let Some(inside) = rest.strip_prefix('\'') {
            inside.split_once('\'').map(|(word, after)| (word.into(), after))?
        } else {
            let (word, after) = rest.split_once(char::is_whitespace).unwrap_or((rest, ""));
            (word.into(), after)
        };
        words.push(OsString::from_vec(word));
        rest = after.trim_start();
    }
    Some(words)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn literals_are_read_back() {
        let bytes = ["a'\"\\\n\u{1b}é\u{202e}".as_bytes(), b"\xff"].concat();
        let literal = quoted(&bytes);
        assert_eq!(literal, r#""a'\"\\\n\x1bé\u202e\xff""#);
        assert_eq!(unquote(&format!("{literal})")), Some((bytes, ")")));
        for bad in [r#""a"#, r#""\q""#, r#""\x1""#, r#""\777""#, r#""\xé""#, "a"] {
            assert_eq!(unquote(bad), None, "{bad}");
        }
    }

    #[test]
    fn words_may_be_quoted() {
        assert_eq!(words(r#" put "a\tb" 'c "d' """#).unwrap(), ["put", "a\tb", "c \"d", ""]);
        assert_eq!(words("put 'a"), None);
    }
}
