//! `kubectl raft adopt` takes over a real etcd, from the chart in `etcd-chart`.

mod afterwards;
mod clients;
mod way_back;

use std::process::Stdio;

use anyhow::{Context, Result, ensure};
use certificates::{Authority, Request};
use serde_json::json;
use xtask::arch::Arch;
use xtask::run::{must, wait_for};
use xtask::{image, install, tools};

use crate::e2e::behaviour::LIMIT;
use crate::e2e::certified::TestRun;
use crate::e2e::probe_client::Seen;
use crate::e2e::target::{NAME, NAMESPACE, Target};

pub(super) use afterwards::returned;
pub(super) use way_back::way_back;

const SOURCE: &str = "shop-etcd";
const SET: &str = "statefulset/shop-etcd";
/// Secret with the certificate of the source and its clients.
const OLD_TLS: &str = "old-tls";

pub(super) fn plain(run: &TestRun<'_>) -> Result<Seen> {
    let (target, plugin) = (run.target, &run.target.plugin);
    prepare(run)?;
    install(run, "enabled=true")?;
    plugin.refuses(&["adopt", SET, SOURCE], "choose another name")?;
    plugin.prints(&adopt(&["--dry-run"]), "--max-txn-ops=256")?;
    ensure!(target.ask(&["get", "raftclusters", "-o", "name"])?.is_empty(), "it was no dry run");
    clients::start(target, "http", "")?;
    let seen = take_over(target, &[])?;
    plugin.refuses(&adopt(&["--cancel"]), "cannot be undone")?;

    ensure_hook_is_refused(run, "enabled=true")?;
    helm(run, "preUpgradeJob.enabled=false")?;
    // If the pods start before the operator has reacted, they prove nothing without their names.
    eprint!("{}", plugin.ends(&adopt(&["--yes"]), 0)?.1);
    helm(run, "enabled=false")?;
    plugin.prints(&["check", NAME], "its names lead to")?;

    let file = run.workspace.target.join("e2e/adopted.db").display().to_string();
    plugin.prints(&["ctl", NAME, "--", "snapshot", "save", &file], "Snapshot saved")?;
    must(&[&tools::path_or_build("etcdutl")?.to_string_lossy(), "snapshot", "status", &file])?;
    Ok(seen)
}

pub(super) fn with_users(run: &TestRun<'_>) -> Result<Seen> {
    let target = run.target;
    prepare(run)?;
    install(run, "rootPassword=first")?;
    for line in ["add root:first", "add app:second", "grant-role app root"] {
        etcdctl(target, &format!("user {line}"))?;
    }
    etcdctl(target, "auth enable")?;
    target.ask(&["create", "secret", "generic", "wrong", "--from-literal=a=b"])?;
    target.plugin.refuses(&adopt(&["--password-secret=wrong"]), "refuses the password")?;
    clients::start(target, "http", "second")?;
    let seen = take_over(target, &[])?;
    ensure_hook_is_refused(run, "rootPassword=first")?;
    Ok(seen)
}

fn ensure_hook_is_refused(run: &TestRun<'_>, value: &str) -> Result<()> {
    ensure!(helm(run, value).is_err(), "the hook has passed");
    let log = run.target.ask(&["logs", &format!("job/{SOURCE}-pre-upgrade")])?;
    ensure!(log.contains("only with the operator's token"), "the hook says: {log}");
    Ok(())
}

pub(super) fn with_tls(run: &TestRun<'_>) -> Result<Seen> {
    let (target, authority) = (run.target, Authority::new("shop")?);
    prepare(run)?;
    let domain = format!("{NAMESPACE}.svc");
    let names = [
        "127.0.0.1".to_owned(),
        format!("{SOURCE}.{domain}.cluster.local"),
        format!("*.{SOURCE}-headless.{domain}.cluster.local"),
        format!("{NAME}.{domain}"),
        format!("*.{NAME}-peers.{domain}"),
    ];
    for (secret, names) in [(OLD_TLS, &names[..3]), ("new-tls", &names[1..])] {
        let signed = authority.sign(&Request::peer(names))?;
        let manifest = json!({"apiVersion": "v1", "kind": "Secret",
            "metadata": {"name": secret, "namespace": NAMESPACE},
            "stringData": {"ca.crt": authority.identity().certificate,
                "tls.crt": signed.certificate, "tls.key": signed.key}});
        target.kubectl.apply(&manifest.to_string())?;
    }
    install(run, &format!("tlsSecret={OLD_TLS}"))?;
    target.plugin.refuses(&adopt(&[]), "add --tls-secret")?;
    target.plugin.refuses(&adopt(&["--tls-secret", OLD_TLS]), "lacks the names")?;
    clients::start(target, "https", "")?;
    take_over(target, &["--tls-secret=new-tls"])
}

/// Without the operator, no promotion happens.
pub(super) fn cancelled(run: &TestRun<'_>) -> Result<Seen> {
    let (target, plugin) = (run.target, &run.target.plugin);
    prepare(run)?;
    install(run, "replicaCount=1")?;
    let service = || target.ask(&["get", "service", SOURCE, "-o=jsonpath={.spec}{..annotations}"]);
    let before = service()?;
    plugin.must(&adopt(&["--copy-only"]))?;
    let operator =
        |words: &[&str]| target.kubectl.must(&[&["-n", install::NAMESPACE], words].concat());
    operator(&["scale", "deployment", install::RELEASE, "--replicas=0"])?;
    let stopped = operator(&["delete", "pods", "--all"]);
    let result = stopped.and_then(|_| {
        let mut command = plugin.command(&adopt(&["--yes"])).stderr(Stdio::null()).spawn()?;
        let requested = wait_for("the request for a promotion", LIMIT, || {
            let path = "-o=jsonpath={.spec.follow.promote}";
            Ok((target.ask(&["get", "raftcluster", NAME, path])? == "true").then_some(()))
        });
        command.kill().and_then(|()| command.wait())?;
        requested?;
        ensure!(service()? != before, "the Service was not marked");
        plugin.refuses(&adopt(&["--yes"]), "was not promoted within 30 s")
    });
    operator(&["scale", "deployment", install::RELEASE, "--replicas=2"])?;
    result?;
    ensure!(service()? == before, "the Service differs from {before}: {}", service()?);
    plugin.must(&adopt(&["--cancel"]))?;
    target.ask(&["wait", "--for=delete", &format!("statefulset/{NAME}"), "--timeout=60s"])?;
    target.ask(&["get", "persistentvolumeclaim", &format!("data-{NAME}-0")])?;
    etcdctl(target, "put still writable")?;
    Ok(Seen::default())
}

fn adopt<'a>(flags: &[&'a str]) -> Vec<&'a str> {
    [&["adopt", SET, NAME, "--timeout=4m"], flags].concat()
}

fn complete_adoption(target: &Target, flags: &[&str]) -> Result<()> {
    target.plugin.refuses(&adopt(flags), "no terminal")?;
    target.patch(r#"{"spec": {"update": {"stabilizationSeconds": 5}}}"#)?;
    let status = target.plugin.command(&adopt(&["--yes"])).stdout(Stdio::null()).status()?;
    ensure!(status.success(), "the adoption has failed");
    Ok(())
}

/// Adopts etcd, and judges what its clients saw meanwhile.
fn take_over(target: &Target, flags: &[&str]) -> Result<Seen> {
    complete_adoption(target, flags)?;
    let seen = clients::end(target)?;
    target.plugin.prints(&["check", NAME], "its names lead to")?;
    Ok(seen)
}

/// Loads the images of etcd and of its clients, and creates the namespace.
fn prepare(run: &TestRun<'_>) -> Result<()> {
    load_images(run)?;
    run.target.make_namespace()
}

pub(super) fn load_images(run: &TestRun<'_>) -> Result<()> {
    let (etcd, clients) = (tools::path_or_build("etcd")?, clients::build(run.workspace)?);
    for (name, program) in [("source-etcd", etcd), ("adoption-clients", clients)] {
        let archive = run.workspace.target.join(format!("images/{name}.tar"));
        let name = format!("{}/{name}:test", image::NO_REGISTRY);
        run.cluster.load(&[image::write_program(&program, &name, &[Arch::HOST], archive)?])?;
    }
    Ok(())
}

fn install(run: &TestRun<'_>, value: &str) -> Result<()> {
    helm(run, value)?;
    run.target.ask(&["rollout", "status", SET, "--timeout=120s"]).map(drop)
}

fn helm(run: &TestRun<'_>, value: &str) -> Result<()> {
    let chart = run.workspace.root.join("tests/kubernetes/etcd-chart").display().to_string();
    let mut words = vec!["upgrade", "--install", "shop", &chart, "--set", value];
    // Helm 4 applies on the server, which would refuse to undo the adoption.
    if !run_helm(run, &["version", "--short"])?.starts_with("v3") {
        words.push("--server-side=false");
    }
    run_helm(run, &words).map(drop)
}

fn run_helm(run: &TestRun<'_>, words: &[&str]) -> Result<String> {
    let program = run.target.helm.program.to_string_lossy();
    let config = format!("--kubeconfig={}", run.state.kubeconfig().display());
    must(&[&[&*program, &config, "-n", NAMESPACE], words].concat())
}

fn etcdctl(target: &Target, line: &str) -> Result<String> {
    let address = target.addresses()?.remove(&format!("{SOURCE}-0")).context("etcd has no pod")?;
    target.etcdctl(&address, &Vec::from_iter(line.split(' ')))
}
