//! Why a stream or a connection ends.

/// An error code (RFC 9113 §7).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Code {
    /// Nothing is wrong.
    NoError = 0,
    /// The client has violated the protocol.
    Protocol = 1,
    /// The server has failed.
    Internal = 2,
    /// A window was exceeded, or has grown too large.
    FlowControl = 3,
    /// A frame came after the end of its stream.
    StreamClosed = 5,
    /// A frame has a wrong length.
    FrameSize = 6,
    /// The request was not processed, and may be sent again.
    RefusedStream = 7,
    /// The stream is no longer needed.
    Cancel = 8,
    /// Headers cannot be decoded.
    Compression = 9,
    /// The client causes too much load.
    EnhanceYourCalm = 11,
}

/// An error that ends the connection. The client is told its code and reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{reason}")]
pub struct Error {
    /// The code.
    pub code: Code,
    /// What the client has done.
    pub reason: &'static str,
}

/// Fails with this error unless a condition holds.
pub(crate) fn ensure(holds: bool, code: Code, reason: &'static str) -> Result<(), Error> {
    if holds { Ok(()) } else { Err(Error { code, reason }) }
}
