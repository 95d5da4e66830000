//! Converts a long message to JSON while it arrives, so that neither is ever whole in memory.
//!
//! ```text
//!   short fields      decoded and converted like a short message, some at a time
//!   a long message    opened: its fields follow
//!   long bytes        encoded as base64, some at a time
//! ```
//!
//! The fields keep the order of the message. The elements of a list must follow each other.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::{Buf, BytesMut};
use prost::encoding::{WireType, decode_key, decode_varint};
use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};
use tonic::Status;

use super::messages::convert;

/// Maximum length of a field that is converted as a whole, and of one step, in bytes.
const STEP_BYTES: usize = 16 << 10;

/// Maximum length of a tag with a number or a length, in bytes.
const FIELD_HEAD_BYTES_MAX: usize = 15;

/// The conversion of one message.
pub(super) struct Conversion {
    /// The messages that have begun and not ended, from the outside in.
    open: Vec<Open>,
    /// Number of bytes that are converted.
    at: usize,
    /// The end of the long bytes, while they are converted.
    bytes_end: Option<usize>,
    /// JSON that was not taken yet.
    pub(super) text: Vec<u8>,
}

/// A message that has begun.
struct Open {
    descriptor: MessageDescriptor,
    /// Where it ends in the outermost message.
    end: usize,
    /// The fields that have begun in the text.
    fields: Vec<FieldDescriptor>,
}

/// The beginning of a field.
struct Head {
    number: u32,
    len: usize,
    content_len: usize,
}

fn invalid(why: impl std::fmt::Display) -> Status {
    Status::internal(format!("the response cannot be converted to JSON: {why}"))
}

impl Head {
    /// Reads the head of the next field; `None` if it may not have arrived. `left` is the remaining
    /// length of its message.
    fn read(input: &[u8], left: usize) -> Result<Option<Head>, Status> {
        let Some(bytes) = input.get(..left.min(FIELD_HEAD_BYTES_MAX)) else { return Ok(None) };
        let mut rest = bytes;
        let (number, wire_type) = decode_key(&mut rest).map_err(invalid)?;
        let content_len = match wire_type {
            WireType::Varint => decode_varint(&mut rest).map(|_| 0).map_err(invalid)?,
            WireType::LengthDelimited => decode_varint(&mut rest).map_err(invalid)?,
            WireType::ThirtyTwoBit => 4,
            WireType::SixtyFourBit => 8,
            WireType::StartGroup | WireType::EndGroup => return Err(invalid("it has a group")),
        };
        let len = bytes.len() - rest.len();
        let content_len = usize::try_from(content_len).ok().filter(|it| *it <= left - len);
        let content_len = content_len.ok_or_else(|| invalid("a field exceeds its message"))?;
        Ok(Some(Head { number, len, content_len }))
    }

    fn field_len(&self) -> usize {
        self.len + self.content_len
    }
}

impl Open {
    /// Appends what comes before a value of a field.
    fn begin(&mut self, field: &FieldDescriptor, text: &mut Vec<u8>) -> Result<(), Status> {
        if field.is_list() && self.fields.last() == Some(field) {
            text.push(b',');
            return Ok(());
        }
        if self.fields.contains(field) {
            return Err(invalid(format_args!("it has {} twice", field.name())));
        }
        if !self.fields.is_empty() {
            self.end_field(text);
            text.push(b',');
        }
        let opening: &[u8] = if field.is_list() { b"\":[" } else { b"\":" };
        text.extend([b"\"", field.name().as_bytes(), opening].concat());
        self.fields.push(field.clone());
        Ok(())
    }

    fn end_field(&self, text: &mut Vec<u8>) {
        if self.fields.last().is_some_and(FieldDescriptor::is_list) {
            text.push(b']');
        }
    }
}

impl Conversion {
    /// Begins a message of `len` bytes, whose JSON follows `before`.
    pub(super) fn new(descriptor: MessageDescriptor, len: usize, before: &[u8]) -> Conversion {
        let open = vec![Open { descriptor, end: len, fields: Vec::new() }];
        Conversion { open, at: 0, bytes_end: None, text: [before, b"{"].concat() }
    }

    pub(super) fn is_done(&self) -> bool {
        self.open.is_empty()
    }

    /// Converts and removes the beginning of `input`. Returns false if it is done, or needs more.
    #[expect(clippy::wildcard_enum_match_arm, reason = "all other kinds are converted whole")]
    pub(super) fn step(&mut self, input: &mut BytesMut) -> Result<bool, Status> {
        if let Some(end) = self.bytes_end {
            return Ok(self.step_in_bytes(input, end));
        }
        let Some(open) = self.open.last_mut() else { return Ok(false) };
        let left = open.end - self.at;
        if left == 0 {
            open.end_field(&mut self.text);
            self.text.push(b'}');
            self.open.pop();
            return Ok(true);
        }
        let Some(head) = Head::read(input, left)? else { return Ok(false) };
        let field = open.descriptor.get_field(head.number).filter(|field| !field.is_map());
        let field = field.ok_or_else(|| invalid("a field is unknown"))?;
        let end = self.at + head.field_len();
        match field.kind() {
            Kind::Message(descriptor) if STEP_BYTES < head.content_len => {
                open.begin(&field, &mut self.text)?;
                self.text.push(b'{');
                self.open.push(Open { descriptor, end, fields: Vec::new() });
            }
            Kind::Bytes if STEP_BYTES < head.content_len => {
                open.begin(&field, &mut self.text)?;
                self.text.push(b'"');
                self.bytes_end = Some(end);
            }
            _ if input.len() < head.field_len() => return Ok(false),
            _ => return self.convert_short(input, &field, head.field_len()).map(|()| true),
        }
        input.advance(head.len);
        self.at += head.len;
        Ok(true)
    }

    /// Converts the first `len` bytes, which are one field, and further elements if it is a list.
    fn convert_short(
        &mut self,
        input: &mut BytesMut,
        field: &FieldDescriptor,
        mut len: usize,
    ) -> Result<(), Status> {
        let open = self.open.last_mut().expect("the field is in a message");
        let left = open.end - self.at;
        while field.is_list()
            && len < left
            && let Some(next) = Head::read(&input[len..], left - len)?
            && next.number == field.number()
            && len + next.field_len() <= STEP_BYTES.min(input.len())
        {
            len += next.field_len();
        }
        let alone = convert(&open.descriptor, input.split_to(len).freeze())?;
        self.at += len;
        // It is `{"name":VALUE}`, `{"name":[VALUES]}`, or `{}` for a default value.
        let brackets = usize::from(field.is_list());
        let values = field.name().len() + 4 + brackets..alone.len() - 1 - brackets;
        if let Some(values) = alone.get(values) {
            open.begin(field, &mut self.text)?;
            self.text.extend_from_slice(values);
        }
        Ok(())
    }

    fn step_in_bytes(&mut self, input: &mut BytesMut, end: usize) -> bool {
        let (left, there) = (end - self.at, input.len().min(STEP_BYTES));
        // Only the last part may need padding.
        let len = if left <= there { left } else { there - there % 3 };
        self.text.extend_from_slice(BASE64_STANDARD.encode(&input[..len]).as_bytes());
        input.advance(len);
        self.at += len;
        if len == left {
            self.text.push(b'"');
            self.bytes_end = None;
        }
        len > 0
    }
}

#[cfg(test)]
mod tests {
    use etcd_api::etcdserverpb::response_op::Response;
    use etcd_api::etcdserverpb::{RangeResponse, ResponseHeader, ResponseOp, TxnResponse};
    use etcd_api::mvccpb::KeyValue;
    use prost::Message;

    use super::*;

    fn output() -> MessageDescriptor {
        super::super::methods::find(&http::Method::POST, "/v3/kv/txn").unwrap().output.clone()
    }

    fn converted(message: &[u8], piece_len: usize) -> Result<Vec<u8>, Status> {
        let mut conversion = Conversion::new(output(), message.len(), b"");
        let mut input = BytesMut::new();
        // The next message may arrive with the end of this one.
        for piece in [message, b"next"].concat().chunks(piece_len) {
            input.extend_from_slice(piece);
            while conversion.step(&mut input)? {}
            assert!(input.len() <= STEP_BYTES + FIELD_HEAD_BYTES_MAX, "the input piles up");
        }
        assert!(conversion.is_done() && input == b"next"[..], "{} bytes are left", input.len());
        Ok(conversion.text)
    }

    fn txn(responses: Vec<Response>) -> TxnResponse {
        let header = Some(ResponseHeader { revision: 7, ..Default::default() });
        let responses = responses.into_iter().map(|it| ResponseOp { response: Some(it) });
        TxnResponse { header, succeeded: true, responses: responses.collect() }
    }

    fn range(lens: impl Iterator<Item = usize>) -> Response {
        let kvs = lens.map(|len| KeyValue {
            key: len.to_string().into(),
            value: (0..=255).cycle().take(len).collect(),
            lease: -1,
            ..Default::default()
        });
        Response::ResponseRange(RangeResponse {
            kvs: kvs.collect(),
            count: 1,
            ..Default::default()
        })
    }

    #[test]
    fn text_is_that_of_the_whole_message_however_it_arrives() {
        let around_step = STEP_BYTES - 30..STEP_BYTES + 4;
        let inner = txn(vec![range(0..0), range(around_step.chain([0, 100_000, 1]))]);
        let message = txn(vec![range(0..400), Response::ResponseTxn(inner), range(0..2)]);
        let message = message.encode_to_vec();
        let whole = convert(&output(), message.clone().into()).unwrap();
        for piece_len in [7, 1_000, 50_000, usize::MAX] {
            assert!(converted(&message, piece_len).unwrap() == whole, "pieces of {piece_len}");
        }
    }

    #[test]
    fn message_that_would_give_wrong_text_is_refused() {
        let message = txn(vec![range(0..2)]).encode_to_vec();
        converted(&message.repeat(2), 100).unwrap_err();
        converted(&message[..message.len() - 1], 100).unwrap_err();
    }
}
