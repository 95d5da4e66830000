//! A server whose member cannot serve clients yet.

use tokio::sync::watch;

use super::harness::{self, Client, Harness, Setup};
use super::*;

#[tokio::test]
async fn clients_wait_until_the_server_is_opened() {
    let (open, opened) = watch::channel(false);
    let harness = Harness::start(Setup { opened, ..Setup::default() }).await;
    let mut client = Client::connect(harness.dial().await).await;
    let mut call = std::pin::pin!(client.range("key"));
    let turns = async {
        for _ in 0..100 {
            tokio::task::yield_now().await;
        }
    };
    tokio::select! {
        _ = &mut call => panic!("the server has answered"),
        () = turns => {}
    }
    assert_eq!(harness.metrics.connections.value(), 0, "nothing was accepted");
    open.send_replace(true);
    call.await.unwrap();
}

#[tokio::test]
async fn pages_for_probes_do_not_wait() {
    for serves in [Serves::Pages, Serves::Metrics] {
        let (_open, opened) = watch::channel(false);
        let harness = Harness::start(Setup { opened, serves, ..Setup::default() }).await;
        harness::page(harness.dial().await, "/health").await;
    }
}
