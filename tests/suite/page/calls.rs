//! What the page asks the members, without a browser.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use etcd_api::etcdserverpb as pb;
use etcd_api::holdfast::inspection_client::InspectionClient;
use etcd_api::holdfast::outage::Cause;
use etcd_api::holdfast::{DelaysRequest, OverviewRequest, Reach, TimelineRequest};
use tests::{Cluster, Options, Server, wait};
use tokio_stream::StreamExt;
use tonic::Code;
use tonic::transport::{Channel, Endpoint};

use crate::process::run;
use tests::pages::get;

const PATIENCE: Duration = Duration::from_secs(60);

fn channel(cluster: &Cluster, at: usize) -> Result<Channel> {
    Ok(Endpoint::from_shared(cluster.client_url(at))?.connect_lazy())
}

#[test]
fn members_without_the_page_say_how_to_get_it_and_answer_one_that_has_it() {
    run(async {
        let mut cluster = Cluster::prepare(Options::new(Server::Holdfast, 3))?;
        cluster.launch_with(0, &["--ui"], &[])?;
        cluster.start_all()?;
        cluster.await_ready(0)?;
        let (on, off) = (cluster.client_url(0), cluster.client_url(1));
        let page = get(&off, "/ui")?;
        ensure!(page.starts_with("HTTP/1.1 404") && page.contains("--ui"), "{page}");
        let refused =
            InspectionClient::new(channel(&cluster, 1)?).overview(OverviewRequest {}).await;
        ensure!(refused.is_err_and(|status| status.code() == Code::Unimplemented));
        let page = get(&on, "/ui/")?;
        ensure!(page.contains("default-src 'none'") && !page.contains("access-control"), "{page}");
        let said = cluster.process_mut(0)?.said();
        for line in [&format!("{on}/ui/"), "listening for clients", "listening for peers"] {
            ensure!(said.contains(line), "the log lacks {line}: {said}");
        }

        let mut inspection = InspectionClient::new(channel(&cluster, 0)?);
        wait::until_async("the states of all members", PATIENCE, async || {
            let members = inspection.overview(OverviewRequest {}).await.ok()?.into_inner().members;
            (members.iter().filter(|member| member.state.is_some()).count() == 3).then_some(())
        })
        .await
    });
}

#[test]
fn transfer_and_paused_leader_are_told_apart() {
    run(async {
        let mut cluster = super::start(3, &["--election-timeout=3000"])?;
        let first = cluster.leader().await?;
        let (second, here) = ((first + 1) % 3, (first + 2) % 3);
        let header = cluster.client(second)?.status().await?.header;
        let target_id = header.context("no header")?.member_id;
        let mut inspection = InspectionClient::new(channel(&cluster, here)?);
        let asker = inspection.clone();
        let until_cause = async |cause: Cause| {
            wait::until_async(&format!("an outage by {cause:?}"), PATIENCE, async || {
                let answer = asker.clone().timeline(TimelineRequest {}).await.ok()?;
                let outages = answer.into_inner().outages.into_iter();
                outages.filter(|outage| outage.new_term > 0).find(|outage| outage.cause() == cause)
            })
            .await
        };
        cluster
            .client(first)?
            .maintenance()
            .move_leader(pb::MoveLeaderRequest { target_id })
            .await?;
        ensure!(until_cause(Cause::HandedOver).await?.new_leader == target_id);

        cluster.process_mut(second)?.pause()?;
        let members = inspection.overview(OverviewRequest {}).await?.into_inner().members;
        let paused = members.iter().find(|member| member.id == target_id).context("not listed")?;
        ensure!(paused.reach() != Reach::Answered && paused.state.is_none(), "{paused:?}");
        ensure!(until_cause(Cause::LeaderSilent).await?.suspects == [target_id]);
        cluster.process_mut(second)?.resume()?;
        ensure!(until_cause(Cause::Paused).await?.suspects == [target_id]);
        Ok(())
    });
}

#[test]
fn watcher_whose_client_does_not_read_is_listed() {
    run(async {
        let cluster = super::start(1, &[])?;
        let client = cluster.client(cluster.leader().await?)?;
        let create = pb::WatchCreateRequest { key: "watched".into(), ..Default::default() };
        let request_union = Some(pb::watch_request::RequestUnion::CreateRequest(create));
        let requests = tokio_stream::once(pb::WatchRequest { request_union });
        let mut watch = pb::watch_client::WatchClient::new(channel(&cluster, 0)?);
        let mut unread = watch.watch(requests.chain(tokio_stream::pending())).await?.into_inner();
        unread.message().await?;
        let mut inspection = InspectionClient::new(channel(&cluster, 0)?);
        let value = "x".repeat(256 << 10);
        let watcher = wait::until_async("a watcher that lags", PATIENCE, async || {
            client.put("watched", &value).await.ok()?;
            let mut delays = inspection.delays(DelaysRequest {}).await.ok()?.into_inner();
            delays.members.pop()?.watchers.pop()
        })
        .await?;
        let key = &watcher.keys.as_ref().context("no keys")?.key;
        ensure!(key == "watched" && watcher.is_blocked && watcher.revisions > 0, "{watcher:?}");
        ensure!(watcher.client.starts_with("127."), "{watcher:?}");
        Ok(())
    });
}
