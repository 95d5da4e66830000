//! Metrics of watches.

use etcd_api::etcdserverpb::watch_client::WatchClient;
use etcd_api::etcdserverpb::watch_request::RequestUnion;
use tokio_stream::wrappers::ReceiverStream;

use super::*;

/// Returns the line about watchers from the metrics page.
pub(super) fn watchers(member: &Member) -> String {
    let mut page = metrics::Page::default();
    member.metrics.describe(&mut page);
    let page = page.into_text();
    let mut lines = page.lines();
    let line = lines.find(|line| line.starts_with("etcd_debugging_mvcc_watcher_total "));
    line.expect("the page has watchers").to_owned()
}

#[tokio::test]
async fn watchers_of_a_quiet_member_are_counted_when_metrics_are_read() {
    let member = Member::alone().await;
    let admission = member.admission();
    let service = WatchService::new(admission, LIMITS, &member.metrics);
    let mut client = WatchClient::new(service.into_server(4_096));
    let (requests, received) = tokio::sync::mpsc::channel(1);
    let create = api::WatchCreateRequest { key: bytes("k"), ..Default::default() };
    let create = api::WatchRequest { request_union: Some(RequestUnion::CreateRequest(create)) };
    requests.send(create.clone()).await.unwrap();
    let answers = client.watch(ReceiverStream::new(received)).await.unwrap();
    let mut answers = answers.into_inner();
    for expected in 1..=3 {
        let answer = answers.next().await.unwrap().unwrap();
        assert!(answer.created, "{answer:?}");
        assert_eq!(watchers(&member), format!("etcd_debugging_mvcc_watcher_total {expected}"));
        requests.send(create.clone()).await.unwrap();
    }
}
