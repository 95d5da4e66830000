//! Commands with several endpoints, while members are lost.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use anyhow::{Context, Result, ensure};
use rustix::process::Signal;
use serde_json::Value;
use tests::programs::{self, require};
use tests::{Cluster, Options, Server, wait};

use super::{LIMIT, end_of, fails, holdfast, launch, must, signal, start_cluster};

const ROOT: &str = "--user=root:pw";

/// Writes a key once, even if an election leaves the outcome of an attempt unknown.
fn put_once(endpoints: &str, key: &str, directory: &std::path::Path) -> Result<()> {
    let input = directory.join("txn");
    std::fs::write(&input, format!("version(\"{key}\") = \"0\"\n\nput {key} v\n\n\n"))?;
    wait::until("a write", LIMIT, || {
        let mut txn = holdfast(endpoints, &format!("txn {ROOT}")).ok()?;
        txn.stdin(std::fs::File::open(&input).ok()?).output().ok()?.status.success().then_some(())
    })
}

#[test]
fn watch_and_lease_survive_a_new_token_and_members_that_die_or_hang() -> Result<()> {
    let mut cluster = start_cluster(3)?;
    let (all, last) = (cluster.client_urls().join(","), cluster.client_url(2));
    let directory = cluster.directory().to_owned();
    must(&all, "user add root:pw")?;
    must(&all, "auth enable")?;
    let granted = must(&all, &format!("lease grant 15 {ROOT}"))?;
    let id = granted.split(' ').nth(1).context("no ID")?;
    let mut lease = launch(&all, &format!("lease keep-alive {id} {ROOT}"), &directory)?;
    let checks = "--keepalive-time=200ms --keepalive-timeout=1s --dial-timeout=2s";
    let mut watch = launch(&all, &format!("watch k --prefix --rev=1 {checks} {ROOT}"), &directory)?;
    put_once(&last, "k1", &directory)?;
    watch.wait_for("k1\n", LIMIT)?;
    lease.wait_for("keepalived", LIMIT)?;

    // A new password ends all tokens of its user, even if it is the old one.
    std::fs::write(directory.join("password"), "pw\n")?;
    let mut passwd = holdfast(&last, &format!("user passwd root --interactive=false {ROOT}"))?;
    ensure!(
        passwd.stdin(std::fs::File::open(directory.join("password"))?).output()?.status.success()
    );
    put_once(&last, "k2", &directory)?;
    watch.wait_for("k2\n", LIMIT)?;

    cluster.kill(0);
    put_once(&all, "k3", &directory)?;
    watch.wait_for("k3\n", LIMIT)?;
    let renewals = |said: String| said.matches("keepalived").count();
    let before = renewals(lease.said());
    wait::until("a renewal", LIMIT, || (renewals(lease.said()) > before).then_some(()))?;

    cluster.start_member(0)?;
    cluster.process_mut(1)?.pause()?;
    put_once(&last, "k4", &directory)?;
    watch.wait_for("k4\n", LIMIT)?;
    let said = watch.said();
    let keys = Vec::from_iter(said.lines().filter(|line| line.starts_with('k')));
    ensure!(keys == ["k1", "k2", "k3", "k4"], "{said}");
    Ok(())
}

#[test]
fn status_and_move_leader_find_the_members_from_one_address() -> Result<()> {
    let mut cluster = start_cluster(3)?;
    let first = cluster.client_url(0);
    let status =
        || anyhow::Ok(serde_json::from_str::<Vec<Value>>(&must(&first, "status -w json")?)?);
    let id = |row: &Value| row["Status"]["header"]["member_id"].as_u64();
    let rows = wait::until("all members to be known", LIMIT, || {
        status().ok().filter(|rows| rows.iter().filter_map(id).count() == 3)
    })?;
    let names = Vec::from_iter(rows.iter().filter_map(|row| row["Name"].as_str()));
    ensure!(names == ["m0", "m1", "m2"], "{rows:?}");
    for target in [1, 2] {
        must(&first, &format!("move-leader {:x}", id(&rows[target]).context("no ID")?))?;
        let leads = |rows: Vec<Value>| rows[0]["Status"]["leader"].as_u64() == id(&rows[target]);
        wait::until("the new leader", LIMIT, || leads(status().ok()?).then_some(()))?;
    }
    ensure!(rows.iter().all(|row| row["Holdfast"] == env!("CARGO_PKG_VERSION")), "{rows:?}");
    cluster.kill(1);
    let (dead, rows) = (id(&rows[1]), status()?);
    ensure!(rows[1]["ID"].as_u64() == dead, "{rows:?}");
    ensure!(rows[1]["Name"] == "m1" && rows[1]["Error"].is_string(), "{rows:?}");
    let said = fails(&first, &format!("move-leader {:x}", dead.context("no ID")?))?;
    ensure!(said.contains("did not take over in time, and "), "{said}");
    ensure!(must(&first, "status --cluster=false -w simple")?.lines().count() == 1);
    let with_dead = holdfast(&cluster.client_urls().join(","), "status -w simple")?.output()?;
    let text = String::from_utf8(with_dead.stdout)?;
    ensure!(with_dead.status.code() == Some(1) && text.lines().count() == 3, "{text}");
    Ok(())
}

#[test]
fn write_whose_answer_is_lost_is_not_repeated() -> Result<()> {
    let cluster = start_cluster(1)?;
    let (member, proxy) = (cluster.client_url(0), TcpListener::bind("127.0.0.1:0")?);
    must(&member, "put before 1")?;
    let endpoints = format!("{},{member}", proxy.local_addr()?);
    let mut put = launch(&endpoints, "put unanswered 1", cluster.directory())?;
    let (client, server) = (proxy.accept()?.0, TcpStream::connect(&member["http://".len()..])?);
    let is_sent = Arc::new(AtomicBool::new(false));
    for (from, to, is_answer) in [(&client, &server, false), (&server, &client, true)] {
        let (mut from, mut to, is_sent) = (from.try_clone()?, to.try_clone()?, is_sent.clone());
        thread::spawn(move || {
            let mut buffer = [0; 4096];
            while let Ok(len @ 1..) = from.read(&mut buffer) {
                let has_key = buffer[..len].windows(10).any(|part| part == b"unanswered");
                if !(is_sent.fetch_or(has_key, Ordering::SeqCst) && is_answer) {
                    drop(to.write_all(&buffer[..len]));
                }
            }
        });
    }
    let read = || must(&member, "get unanswered -w fields");
    wait::until("the write", LIMIT, || read().ok().filter(|text| text.contains("\"Count\" : 1")))?;
    client.shutdown(Shutdown::Both)?;
    ensure!(end_of(&mut put)?.code() == Some(1), "{}", put.said());
    ensure!(put.said().contains("is unknown, so check"), "{}", put.said());
    ensure!(read()?.contains("\"Version\" : 1\n"));
    Ok(())
}

#[test]
fn status_warns_of_endpoints_of_different_clusters() -> Result<()> {
    let clusters = [start_cluster(1)?, start_cluster(1)?];
    let endpoints = clusters.each_ref().map(|cluster| cluster.client_url(0)).join(",");
    let output = holdfast(&endpoints, "status -w simple")?.output()?;
    let (rows, warning) = (String::from_utf8(output.stdout)?, String::from_utf8(output.stderr)?);
    ensure!(warning.contains("different clusters"), "{warning}");
    ensure!(rows.lines().filter(|row| row.ends_with(", m0")).count() == 2, "{rows}");
    Ok(())
}

#[test]
fn login_without_a_leader_is_explained_and_status_shows_what_needs_none() -> Result<()> {
    let mut cluster = start_cluster(2)?;
    let first = cluster.client_url(0);
    must(&first, "user add root:pw")?;
    must(&first, "auth enable")?;
    cluster.kill(1);
    let status = wait::until("the loss of the leader", LIMIT, || {
        fails(&first, &format!("status -w json {ROOT}"))
            .ok()
            .filter(|said| said.contains("no login"))
    })?;
    ensure!(
        status.contains(r#""Revision":1"#) && status.contains("client certificate"),
        "{status}"
    );
    for line in ["usage", "get k --consistency=s", "put k v"] {
        let said = fails(&first, &format!("{line} {ROOT} --command-timeout=2s"))?;
        ensure!(said.contains("a login with a password needs a leader"), "{line}: {said}");
    }
    Ok(())
}

#[test]
fn interrupted_promotion_is_shown_and_can_be_canceled() -> Result<()> {
    let mut source = start_cluster(1)?;
    let from = source.client_url(0);
    must(&from, "put k v")?;
    source.process_mut(0)?.pause()?;
    let flag = format!("--follow={from}");
    let mut copy = Cluster::prepare(Options::new(Server::Holdfast, 1).flags(&[&flag]))?;
    copy.launch(0)?;
    let to = copy.client_url(0);
    let shows = |text: &str| {
        let status = || must(&to, "follow status -w simple").ok();
        wait::until(text, LIMIT, || status().filter(|said| said.contains(text)))
    };
    shows(", waiting, ")?;
    source.process_mut(0)?.resume()?;
    shows(", following, ")?;

    source.process_mut(0)?.pause()?;
    let mut promote = launch(&to, "follow promote", copy.directory())?;
    shows("a promotion is in progress")?;
    signal(promote.id().into(), Signal::INT)?;
    ensure!(!end_of(&mut promote)?.success() && promote.said().contains("follow cancel"));
    let cancel = holdfast(&to, "follow cancel")?.stdout(Stdio::null()).spawn();
    wait::until("the end of the promotion", LIMIT, || {
        must(&to, "follow status").ok().filter(|said| !said.contains("in progress"))
    })?;
    source.process_mut(0)?.resume()?;
    ensure!(cancel?.wait()?.success());
    must(&from, "put k later")?;
    shows(", following, 3, ").map(drop)
}

#[test]
fn decimal_lease_in_a_comparison_gets_a_hint() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let input = directory.path().join("txn");
    std::fs::write(&input, "lease(\"k\") = \"7587883126430214661\"\n\n\n\n")?;
    let output = holdfast("127.0.0.1:1", "txn")?.stdin(std::fs::File::open(input)?).output()?;
    ensure!(String::from_utf8(output.stderr)?.contains("hexadecimal ID"));
    Ok(())
}

#[cfg(feature = "all-levels")]
mod gate {
    use super::*;

    #[test]
    fn calls_that_etcd_lacks_go_to_the_next_member_or_are_explained() -> Result<()> {
        require(programs::etcd());
        let (etcd, ours) = (Cluster::start(Options::new(Server::Etcd, 1))?, start_cluster(1)?);
        let (etcd_url, our_url) = (etcd.client_url(0), ours.client_url(0));
        ensure!(must(&format!("{etcd_url},{our_url}"), "usage")?.contains("Total: 0 keys"));
        ensure!(fails(&etcd_url, "usage")?.contains("give an upgraded member"));
        for line in ["follow status", "follow promote"] {
            let said = fails(&etcd_url, line)?;
            ensure!(said.contains("this is etcd"), "{line}: {said}");
        }
        Ok(())
    }
}
