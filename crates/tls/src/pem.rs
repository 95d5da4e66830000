//! Reads certificates and keys as editors, Windows, and copy and paste leave them: with a byte
//! order mark, UTF-16, other line ends, spaces, text around the blocks, or in DER.

use base64::Engine as _;
use base64::alphabet::STANDARD;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};

/// Padding may have been lost.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// `-----BEGIN ` in base64, as in a Kubernetes Secret.
const ENCODED_BEGIN: &str = "LS0tLS1CRUdJTi";

/// Characters that word processors put in place of `-`.
const DASHES: [char; 6] = ['\u{2010}', '\u{2011}', '\u{2012}', '\u{2013}', '\u{2014}', '\u{2212}'];

/// An object in a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Block {
    /// Type, such as `CERTIFICATE`; `None` if the whole file is DER.
    pub(crate) label: Option<String>,
    /// Whether the content is encrypted, as in old keys with a passphrase.
    pub(crate) is_encrypted: bool,
    /// Content in DER.
    pub(crate) der: Vec<u8>,
}

/// Why a file cannot be parsed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum PemError {
    /// A block has no end.
    #[error("it is truncated: BEGIN {label} is not followed by END {label}")]
    Truncated {
        /// Type of the block.
        label: String,
    },
    /// A block contains characters that are not base64.
    #[error("the block {label} contains {found:?}, which is not base64")]
    NotBase64 {
        /// Type of the block.
        label: String,
        /// The first invalid character.
        found: char,
    },
    /// Characters of a block are missing.
    #[error("the block {label} is damaged: characters are missing or changed")]
    Damaged {
        /// Type of the block.
        label: String,
    },
    /// The whole file is encoded in base64.
    #[error("it is encoded in base64, like values of a Kubernetes Secret; decode it first")]
    Encoded,
}

/// Returns the objects in a file, in order. Text around them is ignored.
pub(crate) fn blocks(bytes: &[u8]) -> Result<Vec<Block>, PemError> {
    if is_der(bytes) {
        return Ok(vec![Block { label: None, is_encrypted: false, der: bytes.to_vec() }]);
    }
    let text = decode(bytes).replace(DASHES, "-");
    // Some tools write a file on one line, with `\n` instead of line ends.
    let text = text.replace("\\r", "").replace("\\n", "\n");
    let mut blocks = Vec::new();
    let mut rest = text.as_str();
    while let Some((_, begun)) = rest.split_once("-BEGIN ") {
        let (label, body) = begun.split_once('-').unwrap_or((begun, ""));
        // If the label does not end on its line, the file is truncated.
        let label = label.lines().next().unwrap_or_default().trim().to_owned();
        let end = body.split_once("-END ").filter(|(body, after)| {
            after.trim_start().starts_with(&label) && !body.contains("-BEGIN ")
        });
        let Some((body, after)) = end else { return Err(PemError::Truncated { label }) };
        blocks.push(block(label, body.trim_matches('-'))?);
        rest = after;
    }
    if blocks.is_empty() && text.trim_start().starts_with(ENCODED_BEGIN) {
        return Err(PemError::Encoded);
    }
    Ok(blocks)
}

/// Parses the lines between BEGIN and END: headers with a colon, and base64.
fn block(label: String, body: &str) -> Result<Block, PemError> {
    let (headers, data): (Vec<&str>, Vec<&str>) = body.lines().partition(|line| line.contains(':'));
    let is_encrypted =
        label.contains("ENCRYPTED") || headers.iter().any(|header| header.contains("ENCRYPTED"));
    let is_space = |symbol: &char| {
        // The last two are invisible: a byte order mark inside the text, and a zero-width space.
        symbol.is_whitespace() || matches!(symbol, '\u{feff}' | '\u{200b}')
    };
    let data: String = data.iter().flat_map(|line| line.chars()).filter(|c| !is_space(c)).collect();
    let is_base64 = |symbol: char| symbol.is_ascii_alphanumeric() || "+/=".contains(symbol);
    if let Some(found) = data.chars().find(|symbol| !is_base64(*symbol)) {
        return Err(PemError::NotBase64 { label, found });
    }
    match BASE64.decode(&data) {
        Ok(der) => Ok(Block { label: Some(label), is_encrypted, der }),
        Err(_) => Err(PemError::Damaged { label }),
    }
}

/// Returns whether a file is a DER sequence, and not text that begins with `0`.
fn is_der(bytes: &[u8]) -> bool {
    match bytes {
        [0x30, len, ..] if *len < 0x80 => bytes.len() == 2 + usize::from(*len),
        [0x30, len, ..] => matches!(len, 0x81..=0x84),
        _ => false,
    }
}

/// Decodes UTF-8 and UTF-16, with or without a byte order mark. Other bytes are replaced; inside a
/// block they are later reported as invalid base64.
fn decode(bytes: &[u8]) -> String {
    let utf16 = |bytes: &[u8], unit: fn([u8; 2]) -> u16| {
        let units: Vec<u16> = bytes.as_chunks().0.iter().map(|pair| unit(*pair)).collect();
        String::from_utf16_lossy(&units)
    };
    match bytes {
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes),
        [first, 0, ..] if *first != 0 => utf16(bytes, u16::from_le_bytes),
        [0, second, ..] if *second != 0 => utf16(bytes, u16::from_be_bytes),
        _ => String::from_utf8_lossy(bytes).into_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLEAN: &str = "-----BEGIN CERTIFICATE-----\nMAMCAQc=\n-----END CERTIFICATE-----\n";
    const DER: [u8; 5] = [0x30, 3, 2, 1, 7];

    fn read(bytes: &[u8]) -> Vec<(Option<String>, Vec<u8>)> {
        let blocks = blocks(bytes).unwrap_or_else(|error| panic!("{error}: {bytes:?}"));
        blocks.into_iter().map(|block| (block.label, block.der)).collect()
    }

    #[test]
    fn files_saved_by_editors_are_equal_to_clean_ones() {
        let expected = [(Some("CERTIFICATE".to_owned()), DER.to_vec())];
        let utf16 =
            |unit: fn(u16) -> [u8; 2]| -> Vec<u8> { CLEAN.encode_utf16().flat_map(unit).collect() };
        let texts = [
            CLEAN.to_owned(),
            format!("\u{feff}{CLEAN}"),
            format!("\u{feff}\u{feff}{CLEAN}"),
            CLEAN.replace('\n', "\r\n"),
            CLEAN.replace('\n', "\r"),
            CLEAN.replace('\n', " \t\n"),
            CLEAN.replace('\n', "\n\n"),
            CLEAN.replace('\n', "\n    "),
            CLEAN.replace('\n', " "),
            CLEAN.replace('\n', "\\n"),
            CLEAN.replace('\n', "\u{a0}\n"),
            CLEAN.replace("-----", "\u{2014}\u{2013}"),
            CLEAN.replace('=', ""),
            CLEAN.trim_end().to_owned(),
            format!("subject=CN = caf\u{e9}\nissuer=/CN=a: b\n\n{CLEAN}end of mail"),
            format!("certificate: |\n  \"{CLEAN}\""),
        ];
        for text in texts {
            assert_eq!(read(text.as_bytes()), expected, "{text:?}");
        }
        for unit in [u16::to_le_bytes, u16::to_be_bytes] {
            let plain = utf16(unit);
            assert_eq!(read(&plain), expected);
            assert_eq!(read(&[&unit(0xfeff), &plain[..]].concat()), expected);
        }
        assert_eq!(read(&DER), [(None, DER.to_vec())]);
        assert_eq!(read(b"0 s:CN = a"), []);
    }

    #[test]
    fn blocks_are_found_even_if_a_line_end_is_missing_between_them() {
        let two = format!("{}{CLEAN}", CLEAN.trim_end());
        assert_eq!(read(two.as_bytes()).len(), 2);
        assert_eq!(read(b"no certificate"), []);
    }

    #[test]
    fn encrypted_keys_are_recognized() {
        let old = "-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-128-CBC,\
                   0A\n\nMAMCAQc=\n-----END RSA PRIVATE KEY-----\n";
        let new = CLEAN.replace("CERTIFICATE", "ENCRYPTED PRIVATE KEY");
        for (text, is_encrypted) in [(old, true), (&new, true), (CLEAN, false)] {
            assert_eq!(blocks(text.as_bytes()).unwrap()[0].is_encrypted, is_encrypted, "{text}");
        }
    }

    #[test]
    fn damaged_files_are_refused_with_the_cause() {
        for (text, reason) in [
            (&CLEAN[..35], "truncated"),
            (&CLEAN[..20], "truncated"),
            (&CLEAN.replace("END CERT", "END X CERT"), "truncated"),
            (&format!("{}{CLEAN}", &CLEAN[..35]), "truncated"),
            (&CLEAN.replace("MAM", "> MAM"), "contains '>', which is not base64"),
            (&CLEAN.replace("MAMCAQc=", "MAMCA"), "characters are missing or changed"),
            (&BASE64.encode(CLEAN), "decode it first"),
        ] {
            let error = blocks(text.as_bytes()).unwrap_err().to_string();
            assert!(error.contains(reason), "{text}: {error}");
        }
    }
}
