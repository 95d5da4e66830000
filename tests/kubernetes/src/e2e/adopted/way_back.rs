//! Follows "Return to etcd" of `docs/adopt.md` as it is written, while clients write and hold
//! locks. Nobody stops or restarts these clients, and they keep their connections.

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use xtask::run::wait_for;

use super::{SOURCE, clients, complete_adoption, etcdctl, helm, install, prepare};
use crate::e2e::behaviour::LIMIT;
use crate::e2e::certified::TestRun;
use crate::e2e::manual::{self, Page};
use crate::e2e::probe_client::Seen;
use crate::e2e::target::{NAME, NAMESPACE, Target};

const HEADING: &str = "Return to etcd";

/// The values of the chart while it runs etcd.
const WITH_ETCD: &str = "enabled=true,preUpgradeJob.enabled=false";

/// Number of members, of etcd and of the RaftCluster.
const MEMBERS: u32 = 3;

pub(in crate::e2e) fn way_back(run: &TestRun<'_>) -> Result<Seen> {
    let target = run.target;
    let page = page(run)?;
    let [cut_off, save, stop, end_adoption, _] = page.steps(HEADING)?;
    let shell = manual::shell(run, NAMESPACE)?;
    prepare(run)?;
    install(run, WITH_ETCD)?;
    clients::start(target, "http", "")?;
    complete_adoption(target, &[])?;
    helm(run, "enabled=false")?;
    await_writes(target)?;

    // The page lets the user give up after the third step.
    shell.follow([&cut_off, &save, &stop])?;
    shell.run(&format!("kubectl raft wake {NAME}; rm back.db"))?;
    await_writes(target)?;

    shell.follow([&cut_off])?;
    ensure_members_refuse_clients(target)?;
    shell.follow([&save, &stop, &end_adoption])?;
    let running = target.pods()?;
    ensure!(running.is_empty(), "the RaftCluster still has the pods {running:?}");
    for ordinal in 0..MEMBERS {
        let [_, _, _, _, restore] = for_member(&page, target, ordinal)?.steps(HEADING)?;
        shell.follow([&restore])?;
    }
    install(run, WITH_ETCD)?;
    judge_clients(target)
}

/// Returns the page with the names of the tests. It calls the cluster `store`.
fn page(run: &TestRun<'_>) -> Result<Page> {
    let page = Page::read(&run.workspace.root, "adopt.md")?;
    let rename =
        |page: Page, before| page.with(&format!("{before}store"), &format!("{before}{NAME}"));
    let page = [' ', '=', '/'].into_iter().fold(page, rename);
    Ok(page.with(".shop.svc", &format!(".{NAMESPACE}.svc")))
}

/// Waits until the gRPC client of each pod has written another key to the RaftCluster.
fn await_writes(target: &Target) -> Result<()> {
    for pod in clients::PODS {
        let prefix = format!("/{pod}/keys/grpc");
        let count_keys = || -> Result<Value> {
            let words = ["ctl", NAME, "--", "get", "--prefix", &prefix, "--limit=1", "-w", "json"];
            Ok(serde_json::from_str::<Value>(&target.plugin.must(&words)?)?["count"].take())
        };
        let before = count_keys()?;
        wait_for(&format!("a write of {pod}"), LIMIT, || {
            Ok((count_keys()? != before).then_some(()))
        })?;
    }
    Ok(())
}

/// Checks the clients that use no old name: they have the address of a member.
fn ensure_members_refuse_clients(target: &Target) -> Result<()> {
    let addresses = target.addresses()?;
    for pod in target.pods()?.keys() {
        let address = addresses.get(pod).with_context(|| format!("{pod} has no address"))?;
        let written = target.etcdctl(address, &["--command-timeout=1s", "put", "late", "write"]);
        ensure!(written.is_err(), "{pod} still takes writes");
    }
    Ok(())
}

/// Returns the page for restoring one member of etcd, whose volume is a directory of this machine.
fn for_member(page: &Page, target: &Target, ordinal: u32) -> Result<Page> {
    let claim = format!("persistentvolumeclaim/data-{SOURCE}-{ordinal}");
    let volume = target.ask(&["get", &claim, "-o=jsonpath={.spec.volumeName}"])?;
    let path =
        target.ask(&["get", "persistentvolume", &volume, "-o=jsonpath={.spec.local.path}"])?;
    let rename = |page: Page, flag| {
        page.with(&format!("{flag}{SOURCE}-0"), &format!("{flag}{SOURCE}-{ordinal}"))
    };
    let flags = ["--name ", "--initial-advertise-peer-urls http://"];
    Ok(flags.into_iter().fold(page.with("/bitnami/etcd", &path), rename))
}

/// Ends the clients with a key that only etcd has. They then look there for all their writes.
fn judge_clients(target: &Target) -> Result<Seen> {
    etcdctl(target, "put end now")?;
    let mut seen = Seen::default();
    for pod in clients::PODS {
        let counts = clients::safe_counts(target, pod)?;
        let count = |name: &str| counts[name].as_u64().unwrap_or(0);
        seen.writes += count("writes");
        seen.failed += count("failed");
        seen.longest_gap_ms = seen.longest_gap_ms.max(count("gap_ms"));
    }
    Ok(seen)
}
