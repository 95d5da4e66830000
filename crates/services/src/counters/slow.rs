//! The latest slow requests, for the live page.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use bytes::Bytes;
use etcd_api::holdfast::{KeySpan, SlowRequest};
use member::micros;
use parking_lot::Mutex;

/// Number of requests that are kept.
const REQUESTS_MAX: usize = 50;

/// Length after which a key is cut, in bytes.
pub(super) const KEY_BYTES_MAX: usize = 512;

/// The latest slow requests, each with the time of its end.
#[derive(Debug, Default)]
pub(crate) struct SlowRequests(Mutex<VecDeque<(Instant, SlowRequest)>>);

/// Copies keys that are to be kept, so that they do not keep their whole request in memory.
pub(crate) fn key_span(key: &[u8], range_end: &[u8]) -> KeySpan {
    let cut = |key: &[u8]| Bytes::copy_from_slice(&key[..key.len().min(KEY_BYTES_MAX)]);
    let is_cut = KEY_BYTES_MAX < key.len().max(range_end.len());
    KeySpan { key: cut(key), range_end: cut(range_end), is_cut }
}

impl SlowRequests {
    pub(super) fn push(&self, kind: String, keys: Option<KeySpan>, code: String, took: Duration) {
        let request = SlowRequest { age_micros: 0, micros: micros(took), kind, keys, code };
        let mut requests = self.0.lock();
        requests.truncate(REQUESTS_MAX - 1);
        requests.push_front((Instant::now(), request));
    }

    /// Returns the requests, newest first.
    pub(crate) fn read(&self) -> Vec<SlowRequest> {
        let aged = |(at, request): &(Instant, SlowRequest)| SlowRequest {
            age_micros: micros(at.elapsed()),
            ..request.clone()
        };
        self.0.lock().iter().map(aged).collect()
    }
}
