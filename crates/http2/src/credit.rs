//! The limit for frames that make work and ask for no response.
//!
//! Real clients send such frames in proportion to what they receive: gRPC answers data with a ping
//! to measure the bandwidth. They also cancel all their calls at once when a leader is lost.

use std::time::Duration;

use crate::error::{Code, Error};

/// The credit of a new connection, and the most that one can save.
const CREDIT_MAX: usize = 65_536;

/// What a connection earns in each millisecond.
const PER_MILLISECOND: usize = 10;

/// What it earns with each head and each piece of a response.
const PER_RESPONSE: usize = 4;

/// The cost of a frame that takes constant time.
pub(crate) const FRAME: usize = 1;

/// The cost of a stream that must be reset because the client has made an error.
pub(crate) const ERROR: usize = 32;

/// The cost of settings, which can change the windows of all streams.
pub(crate) const SETTINGS: usize = 256;

/// What a connection may still spend.
#[derive(Debug)]
pub(crate) struct Credit(usize);

impl Credit {
    pub(crate) fn new() -> Credit {
        Credit(CREDIT_MAX)
    }

    pub(crate) fn spend(&mut self, cost: usize) -> Result<(), Error> {
        let reason = "too many frames that ask for no response";
        self.0 = self.0.checked_sub(cost).ok_or(Error { code: Code::EnhanceYourCalm, reason })?;
        Ok(())
    }

    /// Pays for headers of `coded` bytes that have expanded to `size` bytes.
    pub(crate) fn spend_on_headers(&mut self, coded: usize, size: usize) -> Result<(), Error> {
        const FREE_BYTES: usize = 8192;
        const BYTES_PER_CREDIT: usize = 256;
        self.spend(size.saturating_sub(FREE_BYTES + 2 * coded) / BYTES_PER_CREDIT)
    }

    pub(crate) fn on_response(&mut self) {
        self.earn(PER_RESPONSE);
    }

    pub(crate) fn on_time(&mut self, passed: Duration) {
        let earned = passed.as_micros() * PER_MILLISECOND as u128 / 1000;
        self.earn(usize::try_from(earned).unwrap_or(usize::MAX));
    }

    fn earn(&mut self, credit: usize) {
        self.0 = self.0.saturating_add(credit).min(CREDIT_MAX);
    }
}
