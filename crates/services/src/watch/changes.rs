//! Lets another service wait for changes of keys.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::ready;

use etcd_api::Refusal;
use etcd_api::etcdserverpb::WatchCreateRequest;
use etcd_api::etcdserverpb::watch_request::RequestUnion;
use tonic::Status;

use super::arena::Key;
use super::hub::Stream;
use super::shard::Shard;
use crate::authentication::Sender;

/// A watch whose events are only counted. The service reads the new state itself.
pub(crate) struct Changes {
    shard: Arc<Shard>,
    stream: Key<Stream>,
}

impl Changes {
    pub(super) fn open(
        shard: &Arc<Shard>,
        keys: &WatchCreateRequest,
        sender: Sender,
    ) -> Result<Changes, Refusal> {
        let changes = Changes { shard: Arc::clone(shard), stream: shard.open()? };
        shard.on_request(changes.stream, &RequestUnion::CreateRequest(keys.clone()));
        shard.restrict(changes.stream, sender);
        Ok(changes)
    }

    /// Waits until the keys have changed, or the watch has ended because its revision is compacted
    /// or its client has lost the permission.
    pub(crate) async fn wait(self) -> Result<(), Status> {
        // The first message says that the watch was created.
        let mut is_created = false;
        let mut taken = VecDeque::new();
        poll_fn(|context| {
            loop {
                ready!(self.shard.poll_take(self.stream, &mut taken, context))?;
                let first = usize::from(!is_created);
                is_created = true;
                if first < taken.len() {
                    return std::task::Poll::Ready(Ok(()));
                }
                taken.clear();
            }
        })
        .await
    }
}

impl Drop for Changes {
    fn drop(&mut self) {
        self.shard.close(self.stream);
    }
}
