//! Reads a member's metrics, for what its version tells in no call.

use std::future::poll_fn;
use std::time::Duration;

use http_body_util::{BodyExt as _, Limited};
use memory::UnplannedStore;
use tonic::codegen::Service as _;

use super::Member;

const PAGE_BYTES_MAX: usize = 4 << 20;
const TIMEOUT: Duration = Duration::from_secs(2);

impl Member {
    /// Returns the store of a member of version 0.2.0, if it tells that in time.
    pub(crate) async fn unplanned_store(&self) -> Option<UnplannedStore> {
        let mut channel = self.channel.clone();
        let read = async {
            poll_fn(|cx| channel.poll_ready(cx)).await.ok()?;
            let request = hyper::Request::get("/metrics").body(tonic::body::Body::empty()).ok()?;
            let body = channel.call(request).await.ok()?.into_body();
            Limited::new(body, PAGE_BYTES_MAX).collect().await.ok()
        };
        let page = tokio::time::timeout(TIMEOUT, read).await.ok()??.to_bytes();
        UnplannedStore::of_metrics(&String::from_utf8_lossy(&page))
    }
}
