//! Progress notifications of a member that has nothing else to do.

use std::time::Duration;

use anyhow::{Context, ensure};
use etcd_api::etcdserverpb as pb;
use tests::{Cluster, Options};
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_stream::wrappers::ReceiverStream;

use super::{run, server};

#[test]
fn watch_that_is_added_to_a_stream_gets_progress_without_any_write() {
    run(async {
        let flags = ["--watch-progress-notify-interval=100ms"];
        let cluster = Cluster::start(Options::new(server(), 1).flags(&flags))?;
        let create = |progress_notify| {
            let key = "k".into();
            let create = pb::WatchCreateRequest { key, progress_notify, ..Default::default() };
            let request_union = Some(pb::watch_request::RequestUnion::CreateRequest(create));
            pb::WatchRequest { request_union }
        };
        let (requests, receiver) = mpsc::channel(1);
        requests.send(create(false)).await?;
        let responses = cluster.client(0)?.watch().watch(ReceiverStream::new(receiver)).await?;
        let mut responses = responses.into_inner();
        let mut next = async || {
            let response = timeout(Duration::from_secs(4), responses.message()).await;
            response.context("no response")??.context("the stream ended")
        };
        ensure!(next().await?.created, "the first watch is not created");
        requests.send(create(true)).await?;
        let (created, progress) = (next().await?, next().await?);
        ensure!(progress.watch_id == created.watch_id && !progress.canceled, "{progress:?}");
        Ok(())
    });
}
