//! Converts a document with many values one field at a time.
//!
//! The library builds a tree of the whole document, which takes up to a kilobyte for each object.
//! But a protobuf message is only its fields, one after the other.

use prost::encoding::{WireType, encode_key, encode_varint};
use prost_reflect::{FieldDescriptor, MessageDescriptor};
use serde::de::Error as _;
use serde_json::Error;

/// A document with up to this many values is converted at once.
const VALUES_MAX: usize = 2048;

/// Appends the message for a document, which must be valid JSON.
pub(super) fn encode(
    input: &MessageDescriptor,
    text: &[u8],
    out: &mut Vec<u8>,
) -> Result<(), Error> {
    if text.iter().filter(|byte| matches!(byte, b',' | b'{')).nth(VALUES_MAX).is_none() {
        return super::encode_whole(input, text, out);
    }
    let (mut items, mut chosen) = (items(text, b'{')?, Vec::new());
    while let (Some(name), Some(value)) = (items.next(), items.next()) {
        let name: String = serde_json::from_slice(name)?;
        let field = input.get_field_by_json_name(&name).or_else(|| input.get_field_by_name(&name));
        let Some(field) = field.filter(|_| value != b"null") else { continue };
        if let Some(oneof) = field.containing_oneof() {
            if chosen.contains(&oneof) {
                return Err(Error::custom(format_args!("{} has several fields", oneof.name())));
            }
            chosen.push(oneof);
        }
        if field.is_list() {
            self::items(value, b'[')?.try_for_each(|item| encode_field(&field, item, out))?;
        } else {
            encode_field(&field, value, out)?;
        }
    }
    Ok(())
}

/// Appends a field with one value.
fn encode_field(field: &FieldDescriptor, value: &[u8], out: &mut Vec<u8>) -> Result<(), Error> {
    if let Some(input) = field.kind().as_message() {
        let mut inner = Vec::new();
        encode(input, value, &mut inner)?;
        encode_key(field.number(), WireType::LengthDelimited, out);
        encode_varint(inner.len() as u64, out);
        out.append(&mut inner);
        return Ok(());
    }
    if matches!(value, [b'{' | b'[', ..]) {
        return Err(Error::custom(format_args!("{} must be a single value", field.name())));
    }
    let [open, close] = if field.is_list() { ["[", "]}"] } else { ["", "}"] };
    let text =
        [format!("{{\"{}\":{open}", field.name()).as_bytes(), value, close.as_bytes()].concat();
    super::encode_whole(field.parent_message(), &text, out)
}

/// Returns the items of an array, or the names and values of an object in turn.
fn items(text: &[u8], open: u8) -> Result<impl Iterator<Item = &[u8]>, Error> {
    let expected = || Error::custom(format_args!("expected `{}`", char::from(open)));
    let mut rest = text.trim_ascii().strip_prefix(&[open]).ok_or_else(expected)?;
    Ok(std::iter::from_fn(move || {
        let (item, behind) = rest.split_at(super::first_len(rest).ok()??);
        // Skips the comma, the colon or the closing bracket.
        rest = behind.trim_ascii_start().get(1..)?;
        Some(item.trim_ascii())
    }))
}

#[cfg(test)]
mod tests {
    use prost_reflect::DynamicMessage;

    use super::*;
    use crate::gateway::methods;

    #[test]
    fn long_document_means_the_same_as_if_it_were_converted_at_once() {
        let many = |item| vec![item; VALUES_MAX + 1].join(" , ");
        let (puts, zeros) = (many(r#"{"requestPut":{"key":"YQ==","lease":"1e3"}}"#), many("0"));
        for (path, is_valid, text) in [
            ("kv/txn", true, format!(r#" {{"compare":[ ], "failure":null, "success":[{puts}] }}"#)),
            (
                "kv/txn",
                true,
                format!(r#"{{"failure":[{{"request_txn":{{"success":[{puts}]}}}}]}}"#),
            ),
            ("kv/range", true, format!(r#"{{"x":[{zeros}],"limit":7,"keys_only":true}}"#)),
            ("watch", true, format!(r#"{{"create_request":{{"filters":[{zeros},"NODELETE"]}}}}"#)),
            (
                "watch",
                false,
                format!(r#"{{"createRequest":{{}},"cancelRequest":{{}},"x":[{zeros}]}}"#),
            ),
            ("kv/range", false, format!(r#"{{"key":[{zeros}]}}"#)),
            ("kv/range", false, format!("[{zeros}]")),
        ] {
            let input = &methods::find(&http::Method::POST, &format!("/v3/{path}")).unwrap().input;
            let [apart, whole] = [encode, super::super::encode_whole].map(|encode| {
                let mut out = Vec::new();
                encode(input, text.as_bytes(), &mut out).ok()?;
                Some(DynamicMessage::decode(input.clone(), &*out).unwrap())
            });
            assert!(apart == whole && whole.is_some() == is_valid, "{}", &text[..60]);
        }
    }
}
