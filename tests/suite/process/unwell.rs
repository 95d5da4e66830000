//! Makes every call, by gRPC and JSON, at a member that is unwell, and compares the answers with
//! those that were recorded from etcd. `unwell/differences.txt` lists where they may differ.
//!
//! `UPDATE_GOLDENFILES=1` records etcd's answers again.

mod calls;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use std::{env, fs};

use anyhow::{Context, Result, ensure};
use etcd_api::etcdserverpb as pb;
use tests::{Cluster, Options, Server, pages, programs, wait};

use self::calls::Target;
use super::run;

const PATIENCE: Duration = Duration::from_secs(60);

/// The answer to each call.
type Answers = BTreeMap<String, String>;

/// Starts a cluster with a key and a lease. Returns it with the number of a follower, if any.
async fn start(options: Options) -> Result<(Cluster, usize)> {
    let cluster = Cluster::start(options.flags(&["--bcrypt-cost=4"]))?;
    let at = (cluster.leader().await? + 1) % cluster.members_len();
    let client = cluster.client(at)?;
    client.lease().lease_grant(pb::LeaseGrantRequest { id: 7, ttl: 600 }).await?;
    client.put("key", "value").await?;
    client.lease().lease_leases(pb::LeaseLeasesRequest {}).await?;
    Ok((cluster, at))
}

async fn without_leader(server: Server) -> Result<(Cluster, usize, Target)> {
    let (mut cluster, at) = start(Options::new(server, 3).in_memory()).await?;
    // The other follower goes first, so that there is no election.
    [1, 2].into_iter().for_each(|step| cluster.kill((at + step) % 3));
    let client = cluster.client(at)?;
    let has_none = async || client.status().await.ok().filter(|status| status.leader == 0);
    wait::until_async("the loss of the leader", PATIENCE, has_none).await?;
    let target = Target::of(&cluster, at).await?;
    Ok((cluster, at, target))
}

/// Reads blocks of an answer and, indented, the calls that get it.
fn parse(text: &str) -> Answers {
    let mut answers = Answers::new();
    let mut answer = "";
    for line in text.lines().filter(|line| !line.starts_with('#')) {
        match line.strip_prefix("  ") {
            Some(calls) => answers.extend(calls.split(' ').map(|it| (it.into(), answer.into()))),
            None => answer = line,
        }
    }
    answers
}

fn print(answers: &Answers) -> String {
    let mut text = String::new();
    for answer in BTreeSet::from_iter(answers.values()) {
        let calls = answers.iter().filter(|it| it.1 == answer).map(|it| it.0.as_str());
        let lines = Vec::from_iter(Vec::from_iter(calls).chunks(5).map(|line| line.join(" ")));
        text += &format!("{answer}\n  {}\n", lines.join("\n  "));
    }
    text
}

fn compare(state: &str, ask: impl AsyncFn(Server) -> Result<Answers>) {
    run(async {
        let path = programs::workspace().join(format!("tests/suite/process/unwell/etcd/{state}"));
        if env::var("UPDATE_GOLDENFILES").is_ok_and(|value| value != "0") {
            fs::write(&path, print(&ask(Server::Etcd).await?))?;
        }
        let recorded = parse(&fs::read_to_string(path)?);
        let mut sections = include_str!("unwell/differences.txt").split("\n== ");
        let listed = sections.find_map(|it| it.strip_prefix(state)?.strip_prefix('\n'));
        let listed = parse(listed.unwrap_or_default());
        let mut found = ask(Server::Holdfast).await?;
        ensure!(found.keys().eq(recorded.keys()), "the calls have changed: record etcd again");
        found.retain(|call, answer| recorded[call] != *answer);
        ensure!(found == listed, "these answers differ from etcd's:\n{}", print(&found));
        Ok(())
    });
}

#[test]
fn member_without_a_leader_answers_like_etcd() {
    compare("leaderless", async |server| {
        let (_cluster, _, target) = without_leader(server).await?;
        target.ask_all().await
    });
}

#[test]
fn client_that_requires_a_leader_is_refused_like_by_etcd() {
    compare("leader-required", async |server| {
        let (_cluster, _, mut target) = without_leader(server).await?;
        target.requires_leader = true;
        target.ask_all().await
    });
}

#[test]
fn restarted_member_answers_like_etcd() {
    compare("restarted", async |server| {
        let (mut cluster, at, target) = without_leader(server).await?;
        cluster.stop(at)?;
        cluster.launch_with(at, &[], &[("HOLDFAST_REQUIRE_CATCH_UP".into(), "true".into())])?;
        wait::until("its port", PATIENCE, || std::net::TcpStream::connect(&target.address).ok())?;
        target.ask_all().await
    });
}

#[test]
fn learner_answers_like_etcd() {
    compare("learner", async |server| {
        let (mut cluster, voter) = start(Options::new(server, 1).in_memory()).await?;
        let at = cluster.join()?;
        let add = pb::MemberAddRequest { peer_ur_ls: vec![cluster.peer_url(at)], is_learner: true };
        cluster.client(voter)?.cluster().member_add(add).await?;
        cluster.start_member(at)?;
        Target::of(&cluster, at).await?.ask_all().await
    });
}

#[test]
fn stopping_member_ends_calls_like_etcd() {
    compare("stopping", async |server| {
        let (mut cluster, at, target) = without_leader(server).await?;
        let urls = [cluster.client_url(at)];
        // Each server leaves some streams out of the other counter.
        let counter = if server == Server::Etcd { "msg_received" } else { "started" };
        let received = || pages::metric(&urls, &format!("grpc_server_{counter}_total"));
        let all = received()? + Target::requests_len() as f64;
        let answers = tokio::spawn(async move { target.ask_all().await });
        wait::until("all calls to arrive", PATIENCE, || received().ok().filter(|it| all <= *it))
            .with_context(|| format!("{:?} of {all} have", received()))?;
        cluster.process_mut(at)?.terminate(PATIENCE)?;
        answers.await?
    });
}

#[test]
fn full_member_answers_like_etcd() {
    compare("full", async |server| {
        let options = Options::new(server, 1).flags(&["--quota-backend-bytes=300000"]);
        let (cluster, at) = start(options.in_memory()).await?;
        let client = cluster.client(at)?;
        let mut key = 0;
        while client.put(&format!("fill/{key}"), &"v".repeat(5000)).await.is_ok() {
            key += 1;
        }
        let has_alarm = async || client.status().await.ok().filter(|it| !it.errors.is_empty());
        wait::until_async("the alarm", PATIENCE, has_alarm).await?;
        Target::of(&cluster, at).await?.ask_all().await
    });
}

#[test]
fn call_by_get_is_not_executed_and_scrapes_are_no_client_traffic() {
    run(async {
        let cluster = Cluster::start(Options::new(Server::Holdfast, 1).in_memory())?;
        let urls = cluster.client_urls();
        let sent = || pages::metric(&urls, "etcd_network_client_grpc_sent_bytes_total");
        ensure!(sent()? + sent()? == 0.0, "pages count as traffic");
        let mut target = Target::of(&cluster, 0).await?;
        target.method = http::Method::GET;
        let put = calls::all().find(|call| call.name == "Put").context("there is no put")?;
        let answer = target.by_grpc(&put).await?;
        ensure!(answer.starts_with("Internal"), "{answer}");
        ensure!(cluster.client(0)?.range("key").await?.count == 0, "the put was executed");
        ensure!(sent()? > 0.0, "calls do not count as traffic");
        Ok(())
    });
}

#[test]
fn lagging_member_answers_like_etcd() {
    compare("lagging", async |server| {
        let (mut cluster, at) = start(Options::new(server, 3).in_memory()).await?;
        // It keeps its leader, from which no more entries come.
        cluster.stop(at)?;
        cluster.launch_with(at, &["--election-timeout=50000"], &[])?;
        cluster.await_ready(at)?;
        cluster.client(at)?.lease().lease_leases(pb::LeaseLeasesRequest {}).await?;
        [1, 2].into_iter().try_for_each(|step| cluster.process_mut((at + step) % 3)?.pause())?;
        Target::of(&cluster, at).await?.ask_all().await
    });
}
