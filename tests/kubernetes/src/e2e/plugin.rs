//! `kubectl raft`, used as the manual shows it.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::path::PathBuf;
use std::process::{Command, Output, Stdio};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use xtask::run::{must, wait_for};
use xtask::workspace::Workspace;

use crate::cluster::Cluster;
use crate::cluster::layout::State;
use crate::e2e::backups;
use crate::e2e::behaviour::{LIMIT, ROLL_LIMIT};
use crate::e2e::certified::{TestRun, field};
use crate::e2e::probe_client::Seen;
use crate::e2e::target::{NAME, NAMESPACE, Target};

/// The program `kubectl-raft`, for the namespace of the tests.
#[derive(Clone, Debug)]
pub(super) struct Plugin {
    program: PathBuf,
    kubeconfig: PathBuf,
    namespace: &'static str,
}

impl Plugin {
    pub(super) fn new(workspace: &Workspace, state: &State) -> Result<Plugin> {
        let program = xtask::programs::program(workspace, "kubectl-raft")?;
        Ok(Plugin { program, kubeconfig: state.kubeconfig(), namespace: NAMESPACE })
    }

    pub(super) fn in_namespace(&self, namespace: &'static str) -> Plugin {
        Plugin { namespace, ..self.clone() }
    }

    pub(super) fn command(&self, words: &[&str]) -> Command {
        let mut command = Command::new(&self.program);
        command.env("KUBECONFIG", &self.kubeconfig).stdin(Stdio::null());
        command.args(["-n", self.namespace]).args(words);
        command
    }

    /// Runs a command that must end with this exit status. Returns its output and its errors.
    pub(super) fn ends(&self, words: &[&str], code: i32) -> Result<(String, String)> {
        let Output { status, stdout, stderr } = self.command(words).output()?;
        let (out, errors) = (String::from_utf8(stdout)?, String::from_utf8(stderr)?);
        let line = words.join(" ");
        ensure!(status.code() == Some(code), "`kubectl raft {line}`: {status}\n{out}{errors}");
        Ok((out, errors))
    }

    pub(super) fn must(&self, words: &[&str]) -> Result<String> {
        Ok(self.ends(words, 0)?.0)
    }

    /// Runs a command that must succeed and print `text`.
    pub(super) fn prints(&self, words: &[&str], text: &str) -> Result<()> {
        let out = self.must(words)?;
        ensure!(out.contains(text), "`{}` does not print {text:?}:\n{out}", words.join(" "));
        Ok(())
    }

    /// Runs a command that must fail with `text`. Returns its errors.
    pub(super) fn refuses(&self, words: &[&str], text: &str) -> Result<String> {
        let (_, errors) = self.ends(words, 1)?;
        ensure!(errors.contains(text), "`{}` does not say {text:?}:\n{errors}", words.join(" "));
        Ok(errors)
    }

    /// Runs a command that cannot ask, and returns the flag that it suggests for the approval.
    fn proposal(&self, words: &[&str]) -> Result<String> {
        let errors = self.refuses(words, "no terminal")?;
        let flag = errors.split_whitespace().find(|word| word.starts_with("--yes="));
        flag.map(str::to_owned).with_context(|| format!("no ID is suggested in: {errors}"))
    }

    pub(super) fn put(&self, key: &str, value: &str) -> Result<()> {
        self.prints(&["ctl", NAME, "--", "put", key, value], "OK")
    }

    pub(super) fn expect(&self, cluster: &str, key: &str, value: &str) -> Result<()> {
        let found = self.must(&["ctl", cluster, "--", "get", key, "--print-value-only"])?;
        ensure!(found.trim() == value, "{key} is {found:?} in {cluster}, instead of {value:?}");
        Ok(())
    }
}

/// The commands that take seconds.
pub(super) fn steered(target: &Target, _: &Cluster) -> Result<()> {
    let plugin = &target.plugin;
    plugin.prints(&["status", NAME, "--wait"], "Healthy, 3/3 members ready")?;
    plugin.ends(&["status", "nobody"], 2)?;
    plugin.prints(&["check"], "the operator has its main rights")?;
    plugin.put("/steered/key", "value")?;
    plugin.expect(NAME, "/steered/key", "value")?;
    plugin.refuses(&["ctl", NAME, "get", "a", "-n", "other"], "-n must come before")?;
    plugin.prints(&["top", NAME, "--prefix=/steered/"], "/steered/key")?;

    let next = target.follower()?;
    plugin.must(&["lead", NAME, &next])?;
    ensure!(target.leader()? == next, "{next} does not lead");
    let mut gone = target.pods()?;
    gone.retain(|pod, _| *pod == next);
    let (_, told) = plugin.ends(&["restart", NAME, &next], 0)?;
    ensure!(told.contains(&format!("leads instead of {next}")), "it did not hand over: {told}");
    target.wait_until_whole(3, &gone, LIMIT)
}

/// With the operator and the members of the previous release, commands work or say what is missing.
pub(super) fn works_with_an_older_operator(target: &Target) -> Result<()> {
    let plugin = &target.plugin;
    plugin.prints(&["status", NAME, "--wait"], "version 0.1.0")?;
    plugin.prints(&["check"], "the operator is older than the plugin")?;
    plugin.put("older", "operator")?;
    plugin.refuses(&["top", NAME], "older Holdfast")?;
    plugin.refuses(&["ui", NAME], "spec.ui").map(drop)
}

/// A cluster with TLS, users, backups and the page loses a member, and then its majority.
pub(super) fn recovers(run: &TestRun<'_>) -> Result<Seen> {
    let target = &run.target("{client: {auto: {}}}".to_owned());
    let plugin = &target.plugin;
    target.create()?;
    target.kubectl.apply(&backups::volume(target, run.cluster, NAMESPACE)?)?;
    let spec = json!({"auth": {}, "ui": true, "scheduling": {"antiAffinity": "Required"},
        "backup": {"url": "pvc://backups", "maxLossSeconds": 2, "compression": "Zstd"},
        "repair": {"replaceAfterSeconds": 10}, "update": {"stabilizationSeconds": 0}});
    target.patch(&json!({ "spec": spec }).to_string())?;
    plugin.prints(&["status", NAME, "--wait"], "pvc://backups: Current")?;
    plugin.put("/a/key", "good")?;
    plugin.must(&["backup", NAME, "good", "--keep=1d"])?;
    plugin.prints(&["backups", NAME, "-o=name"], "/good")?;
    page(plugin)?;
    report(run, target)?;
    let before = target.pods()?;
    plugin.must(&["restart", NAME])?;
    ensure!(target.pods()?.iter().all(|(pod, uid)| before[pod] != *uid), "a pod is not restarted");
    revert(target)?;
    lose_majority(run, target)?;
    plugin.expect(NAME, "/a/key", "good")?;

    plugin.put("/a/key", "later")?;
    let restore = ["restore", NAME, "copy", "--backup=good", "--replicas=1"];
    plugin.refuses(&restore, "--yes")?;
    plugin.must(&[&restore[..], &["--yes"]].concat())?;
    plugin.expect("copy", "/a/key", "good")?;
    plugin.expect(NAME, "/a/key", "later")?;
    plugin.refuses(&["restart", "copy"], "--accept-downtime")?;
    Ok(Seen::default())
}

/// The page needs no certificate, but the secret in its address.
fn page(plugin: &Plugin) -> Result<()> {
    let mut process = plugin.command(&["ui", NAME]).stdout(Stdio::piped()).spawn()?;
    let mut lines = BufReader::new(process.stdout.take().context("no output")?).lines();
    let mut visit = || {
        let line = lines.next().context("no address is printed")??;
        let parts = line.strip_prefix("http://").and_then(|rest| rest.split_once('/'));
        let (address, path) = parts.with_context(|| format!("{line} is not an address"))?;
        for (host, path, status) in
            [(address, path, 200), (address, "ui/", 403), ("page.example", path, 403)]
        {
            let mut connection = TcpStream::connect(address)?;
            write!(
                connection,
                "GET /{path} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n"
            )?;
            let mut answer = String::new();
            connection.read_to_string(&mut answer)?;
            ensure!(answer.starts_with(&format!("HTTP/1.1 {status}")), "{host}/{path}: {answer}");
        }
        Ok(())
    };
    let result = visit();
    process.kill()?;
    process.wait()?;
    result
}

/// The report has logs and the names of Secrets, but not their contents.
fn report(run: &TestRun<'_>, target: &Target) -> Result<()> {
    let archive = run.workspace.target.join("e2e-report.tar.gz").display().to_string();
    target.plugin.must(&["report", NAME, "--file", &archive])?;
    let names = must(&["tar", "--list", "--file", &archive]);
    let content = must(&["tar", "--extract", "--to-stdout", "--file", &archive]);
    std::fs::remove_file(&archive)?;
    let (names, content) = (names?, content?);
    ensure!(names.contains(&format!("{NAME}-2.holdfast.log")), "a log is missing among\n{names}");
    ensure!(content.contains("certificatesExpireAt"), "the Secrets are not described");
    let secret = format!("{NAME}-operator-token");
    let encoded = target.ask(&["get", "secret", &secret, "-o=jsonpath={.data.token}"])?;
    for text in [field(target, &secret, "token")?, encoded, "PRIVATE KEY".to_owned()] {
        ensure!(!content.contains(&text), "the report reveals a Secret");
    }
    Ok(())
}

/// A revert writes nothing until the ID of its proposal is given.
fn revert(target: &Target) -> Result<()> {
    let plugin = &target.plugin;
    let revision = target.ask(&["get", "raftbackup/good", "-o=jsonpath={.status.revision}"])?;
    plugin.put("/a/key", "bad")?;
    plugin.put("/a/new", "stays")?;
    plugin.prints(
        &["ctl", NAME, "--", "diff", "--all", "--revision", &revision],
        "created  /a/new",
    )?;
    let yes = plugin.proposal(&[
        "revert",
        NAME,
        "--revision",
        &revision,
        "--prefix=/a/",
        "--only=changed",
    ])?;
    let (status, _) = plugin.ends(&["status", NAME], 1)?;
    ensure!(status.contains("/a/key"), "the proposal names no key:\n{status}");
    plugin.refuses(&["revert", NAME, "--yes=revert-00000000"], &yes)?;
    plugin.expect(NAME, "/a/key", "bad")?;
    plugin.must(&["revert", NAME, &yes])?;
    plugin.expect(NAME, "/a/new", "stays")?;
    plugin.expect(NAME, "/a/key", "good")
}

/// With one member gone, no other may restart. With two gone, the survivor continues.
fn lose_majority(run: &TestRun<'_>, target: &Target) -> Result<()> {
    let plugin = &target.plugin;
    plugin.refuses(&["recover", NAME], "has a quorum")?;
    let mut pods: Vec<(String, String)> = Vec::new();
    for pod in (0..3).map(|ordinal| format!("{NAME}-{ordinal}")) {
        pods.push((target.node_of(&pod)?, pod));
    }
    let words = ["-n", super::helm::NAMESPACE, "get", "pods", "-o=jsonpath={..nodeName}"];
    let operators = target.kubectl.must(&words)?;
    pods.sort_by_key(|(node, _)| operators.contains(node));
    let [(first, down), (second, other), (_, survivor)] = &pods[..] else {
        unreachable!("there are three")
    };

    // While it is paused, the operator neither replaces the member nor stands in for the plugin.
    plugin.must(&["pause", NAME])?;
    plugin.must(&["lead", NAME, other])?;
    run.cluster.lose(first, true)?;
    let before = target.pods()?;
    plugin.refuses(&["restart", NAME, other], &format!("{down} must serve first"))?;
    plugin.refuses(&["lead", NAME, down], "is down")?;
    ensure!(target.pods()?[other] == before[other], "{other} was restarted");
    plugin.expect(NAME, "/a/key", "good")?;

    run.cluster.lose(second, true)?;
    [first, second].into_iter().try_for_each(|node| run.cluster.bring_back(node))?;
    plugin.must(&["resume", NAME])?;
    // The proposal changes until both pods have answered with their empty volumes.
    wait_for("a proposal that counts both members as gone", ROLL_LIMIT, || {
        let (out, _) = plugin.ends(&["status", NAME, "-o=json"], 1)?;
        let text = serde_json::from_str::<Value>(&out)?["proposal"]["text"].to_string();
        Ok((text.matches("counts as lost").count() == 2).then_some(()))
    })?;
    plugin.refuses(&["recover", NAME, "--lost", survivor], "is running and answers")?;
    let yes = plugin.proposal(&["recover", NAME])?;
    plugin.refuses(&["recover", NAME, "--yes=recover-00000000"], &yes)?;
    plugin.prints(&["recover", NAME, &yes], "serves again")?;
    plugin.must(&["status", NAME, "--wait"])?;
    target.wait_until_whole(3, &BTreeMap::new(), LIMIT)
}
