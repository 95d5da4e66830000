//! The codec of all servers: how tonic encodes responses and decodes requests.

use std::marker::PhantomData;

use bytes::{Buf, Bytes};
use prost::Message;
use tonic::Status;
use tonic::codec::{BufferSettings, DecodeBuf, Decoder, EncodeBuf, Encoder};

use crate::encoded::{Encode, Encoded};

/// Initial size of a call's buffer in each direction, in bytes. Buffers grow with the messages.
const BUFFER_BYTES: usize = 512;

/// Encoded bytes after which tonic passes a buffer to the connection, even if more messages are
/// ready.
const YIELD_BYTES: usize = 32 * 1024;

fn buffer_settings() -> BufferSettings {
    BufferSettings::new(BUFFER_BYTES, YIELD_BYTES)
}

/// A response: a prost message or [`Encoded`].
pub trait Outgoing: Send + 'static {
    /// Appends the encoded message to the buffer.
    fn write(&self, buffer: &mut EncodeBuf<'_>);
}

impl<M: Message + 'static> Outgoing for M {
    fn write(&self, buffer: &mut EncodeBuf<'_>) {
        buffer.reserve(self.encoded_len());
        self.encode_raw(buffer);
    }
}

impl Outgoing for Encoded {
    fn write(&self, buffer: &mut EncodeBuf<'_>) {
        buffer.reserve(self.encoded_len());
        self.encode(buffer);
    }
}

/// A request: a prost message or [`Undecoded`].
pub trait Incoming: Send + Sized + 'static {
    /// Decodes the message in the buffer.
    ///
    /// # Errors
    ///
    /// The bytes are not a valid encoding of the message.
    fn read(buffer: &mut DecodeBuf<'_>) -> Result<Self, Status>;
}

impl<M: Message + Default + 'static> Incoming for M {
    fn read(buffer: &mut DecodeBuf<'_>) -> Result<M, Status> {
        decode(buffer)
    }
}

/// Decodes a request.
///
/// # Errors
///
/// The bytes are not a valid encoding of the message.
pub fn decode<M: Message + Default>(bytes: impl Buf) -> Result<M, Status> {
    // Not prost's own text: it would name the invalid field by our Rust names.
    M::decode(bytes).map_err(|_| malformed())
}

/// A request that the service decodes itself, because prost rejects messages nested more than 100
/// levels deep.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Undecoded(pub Bytes);

impl Incoming for Undecoded {
    fn read(buffer: &mut DecodeBuf<'_>) -> Result<Undecoded, Status> {
        Ok(Undecoded(buffer.copy_to_bytes(buffer.remaining())))
    }
}

/// The codec of all servers, with responses of type `E` and requests of type `D`.
#[derive(Debug)]
pub struct Codec<E, D> {
    messages: PhantomData<(E, D)>,
}

impl<E, D> Default for Codec<E, D> {
    fn default() -> Codec<E, D> {
        Codec { messages: PhantomData }
    }
}

impl<E: Outgoing, D: Incoming> tonic::codec::Codec for Codec<E, D> {
    type Encode = E;
    type Decode = D;
    type Encoder = Writer<E>;
    type Decoder = Reader<D>;

    fn encoder(&mut self) -> Writer<E> {
        Writer { messages: PhantomData }
    }

    fn decoder(&mut self) -> Reader<D> {
        Reader { messages: PhantomData }
    }
}

/// Encodes responses.
#[derive(Debug)]
pub struct Writer<E> {
    messages: PhantomData<E>,
}

impl<E: Outgoing> Encoder for Writer<E> {
    type Item = E;
    type Error = Status;

    fn encode(&mut self, item: E, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        item.write(buffer);
        Ok(())
    }

    fn buffer_settings(&self) -> BufferSettings {
        buffer_settings()
    }
}

/// Decodes requests.
#[derive(Debug)]
pub struct Reader<D> {
    messages: PhantomData<D>,
}

impl<D: Incoming> Decoder for Reader<D> {
    type Item = D;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<D>, Status> {
        D::read(buffer).map(Some)
    }

    fn buffer_settings(&self) -> BufferSettings {
        buffer_settings()
    }
}

/// Returns the error for a request that cannot be decoded. Code and text are those of Go's gRPC
/// library, which etcd uses.
#[must_use]
pub fn malformed() -> Status {
    Status::internal(
        "grpc: error unmarshalling request: proto: cannot parse invalid wire-format data",
    )
}
