//! Reads a configuration file in UTF-8 or UTF-16.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use crate::error::ConfigError;

/// Largest configuration file in bytes.
const FILE_BYTES_MAX: usize = 1 << 20;

/// Maximum nesting depth of brackets. The parser's run time grows with its square.
const DEPTH_MAX: usize = 32;

/// Returns the text of a configuration file, without its byte order mark.
///
/// # Errors
///
/// If the file cannot be read, is too large, is nested too deeply, or is not text.
pub(crate) fn read(path: &Path) -> Result<String, ConfigError> {
    let mut bytes = Vec::new();
    File::open(path)
        .and_then(|file| file.take(FILE_BYTES_MAX as u64 + 1).read_to_end(&mut bytes))
        .map_err(|source: io::Error| ConfigError::FileUnreadable { path: path.into(), source })?;
    let unusable = |reason| ConfigError::FileUnusable { path: path.into(), reason };
    if bytes.len() > FILE_BYTES_MAX {
        return Err(unusable(format!("the file is larger than {FILE_BYTES_MAX} bytes")));
    }
    let text = decode(&bytes).map_err(unusable)?;
    if depth(&text) > DEPTH_MAX {
        return Err(unusable(format!("brackets are nested more than {DEPTH_MAX} levels deep")));
    }
    Ok(text)
}

/// Decodes UTF-8 and UTF-16. UTF-16 without a byte order mark is recognized by the zero byte beside
/// the first character, which is ASCII (YAML 1.2.2 §5.2).
fn decode(bytes: &[u8]) -> Result<String, String> {
    match bytes {
        [0xef, 0xbb, 0xbf, rest @ ..] => decode_utf8(rest),
        [0xff, 0xfe, rest @ ..] => decode_utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => decode_utf16(rest, u16_from_be_bytes),
        [first, 0, ..] if *first != 0 => decode_utf16(bytes, u16::from_le_bytes),
        [0, second, ..] if *second != 0 => decode_utf16(bytes, u16_from_be_bytes),
        _ => decode_utf8(bytes),
    }
}

#[expect(clippy::big_endian_bytes, reason = "the file may be big-endian")]
fn u16_from_be_bytes(bytes: [u8; 2]) -> u16 {
    u16::from_be_bytes(bytes)
}

fn decode_utf16(bytes: &[u8], unit: impl Fn([u8; 2]) -> u16) -> Result<String, String> {
    let (units, rest) = bytes.as_chunks::<2>();
    let units: Vec<u16> = units.iter().map(|pair| unit(*pair)).collect();
    match String::from_utf16(&units) {
        Ok(text) if rest.is_empty() => Ok(text),
        Ok(_) | Err(_) => Err("invalid UTF-16; save the file as UTF-8".to_owned()),
    }
}

fn decode_utf8(bytes: &[u8]) -> Result<String, String> {
    str::from_utf8(bytes).map(str::to_owned).map_err(|error| {
        let at = error.valid_up_to();
        let line = 1 + bytes[..at].iter().filter(|byte| **byte == b'\n').count();
        format!("line {line} is not UTF-8 text (byte 0x{:02x}); save the file as UTF-8", bytes[at])
    })
}

/// Returns the maximum nesting depth of brackets. It includes brackets in strings and comments,
/// which are rare in a configuration file.
fn depth(text: &str) -> usize {
    let (mut depth, mut deepest) = (0_usize, 0);
    for byte in text.bytes() {
        match byte {
            b'[' | b'{' => depth += 1,
            b']' | b'}' => depth = depth.saturating_sub(1),
            _ => {}
        }
        deepest = deepest.max(depth);
    }
    deepest
}
