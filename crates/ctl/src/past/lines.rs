//! Keys as JSON lines, which `dump` writes and `load` reads.
//!
//! ```text
//! {"key":"/app/a","value":"text"}
//! {"keyBase64":"/w==","valueBase64":"gA==","lease":"694d77aa9e38260f"}
//! ```
//!
//! Bytes that are UTF-8 are text. The file has no header and no end, so that `grep`, `jq` and `cat`
//! make valid files of others. The lines may have any order.

use std::collections::HashSet;
use std::hash::{BuildHasher, RandomState};
use std::io::{BufRead, Read};

use anyhow::{Context, Result, anyhow, bail, ensure};
use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use undo::Pair;

use crate::quoting::key_text;

/// Longest line, in bytes. A byte of a value can take six.
const LINE_BYTES_MAX: u64 = 256 << 20;

#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct Line {
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    key_base64: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value_base64: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    lease: Option<String>,
}

/// Returns the line for a key, without its end.
pub(crate) fn encode(pair: &Pair) -> String {
    let [(key, key_base64), (value, value_base64)] = [&pair.key, &pair.value].map(|bytes| {
        let text = str::from_utf8(bytes).ok();
        (text.map(str::to_owned), text.is_none().then(|| BASE64_STANDARD.encode(bytes)))
    });
    let lease = pair.lease.map(|id| format!("{id:x}"));
    serde_json::to_string(&Line { key, key_base64, value, value_base64, lease })
        .expect("it is text")
}

fn field(name: &str, text: Option<String>, base64: Option<String>) -> Result<Bytes> {
    match (text, base64) {
        (Some(text), None) => Ok(text.into()),
        (None, Some(text)) => {
            let decoded = BASE64_STANDARD.decode(text);
            Ok(decoded.with_context(|| format!("`{name}Base64` is not Base64"))?.into())
        }
        (None, None) | (Some(_), Some(_)) => bail!("it needs either `{name}` or `{name}Base64`"),
    }
}

fn decode(line: &[u8]) -> Result<Pair> {
    ensure!(!line.contains(&0), "it is compressed, binary or UTF-16: convert the file to UTF-8");
    let expected = r#"expected one object like {"key":"a","value":"b"} in each line"#;
    ensure!(line.starts_with(b"{"), "{expected}");
    let line: Line = serde_json::from_slice(line).map_err(|error| {
        anyhow!("{}; {expected}", error.to_string().replace(" at line 1 ", " at "))
    })?;
    let key = field("key", line.key, line.key_base64)?;
    ensure!(!key.is_empty(), "the key is empty");
    let lease = line.lease.map(|id| u64::from_str_radix(&id, 16)).transpose();
    let lease = lease.context("`lease` is not a hexadecimal number")?.map(u64::cast_signed);
    Ok(Pair { key, value: field("value", line.value, line.value_base64)?, revision: 0, lease })
}

/// Reads keys from lines.
pub(crate) struct Reader<R> {
    input: R,
    /// Number of the last line that was read.
    number: u64,
    /// Two hashes of each key so far, which take less memory than the keys.
    seen: HashSet<[u64; 2]>,
    hashers: [RandomState; 2],
}

impl<R: BufRead> Reader<R> {
    pub(crate) fn new(input: R) -> Reader<R> {
        Reader { input, number: 0, seen: HashSet::new(), hashers: Default::default() }
    }

    pub(crate) fn next(&mut self) -> Result<Option<Pair>> {
        self.read().with_context(|| format!("line {}", self.number))
    }

    fn read(&mut self) -> Result<Option<Pair>> {
        loop {
            let mut line = Vec::new();
            self.number += 1;
            match Read::take(&mut self.input, LINE_BYTES_MAX).read_until(b'\n', &mut line)? as u64 {
                0 => return Ok(None),
                LINE_BYTES_MAX => bail!("it is longer than {LINE_BYTES_MAX} bytes"),
                _ => {}
            }
            // Editors add a byte order mark, and `cat` moves it into the middle.
            let line = line.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&line).trim_ascii();
            if !line.is_empty() {
                let pair = decode(line)?;
                ensure!(
                    self.seen.insert(self.hashers.each_ref().map(|it| it.hash_one(&pair.key))),
                    "an earlier line has the key {:.200} too: keep one of them",
                    key_text(&pair.key)
                );
                return Ok(Some(pair));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<Vec<Pair>> {
        let mut reader = Reader::new(text.as_bytes());
        std::iter::from_fn(|| reader.next().transpose()).collect()
    }

    #[test]
    fn every_byte_survives_also_an_editor() {
        let pairs = Vec::from_iter((0..=u8::MAX).map(|byte| Pair {
            key: vec![byte].into(),
            value: vec![byte; usize::from(byte % 3)].into(),
            revision: 0,
            lease: (byte == 7).then_some(-5),
        }));
        let lines = Vec::from_iter(pairs.iter().map(encode));
        assert_eq!(read(&format!("\u{feff}{}", lines.join(" \r\n\r\n"))).unwrap(), pairs);
    }

    #[test]
    fn bad_line_is_named_with_its_fault() {
        for (line, fault) in [
            (r#"{"key":"a","value":""}"#, "has the key a too"),
            (r#"{"key":"b"}"#, "either `value`"),
            (r#"{"key":"","value":""}"#, "is empty"),
            (r#"{"key":"Yg==","value":"","version":1}"#, "unknown field `version`"),
            (r#"{"key":"b","valueBase64":"?"}"#, "not Base64"),
            (r#"{"key":"b","val"#, "EOF"),
            ("{\0", "UTF-16"),
        ] {
            let error = read(&format!("{{\"key\":\"a\",\"value\":\"\"}}\n{line}")).unwrap_err();
            let text = format!("{error:#}");
            assert!(text.starts_with("line 2: ") && text.contains(fault), "{text}");
        }
    }
}
