//! Patroni, which decides with keys of etcd which `PostgreSQL` server is the primary. The tests
//! follow its page of the manual.

mod instance;

use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use tests::network::Network;
use tests::programs::{self, require};
use tests::{Cluster, Options, Server, wait};

use self::instance::{Instance, Programs, Site};
use super::http::Endpoint;
use super::{FEW_ROUNDS, PASSWORD, add_users, decoded, encoded, python_program};
use crate::manual::Example;
use crate::process::run;
use crate::process::slow_disks::SlowDisk;

/// Time limit until a server is created and follows the primary.
const FOLLOWS_MAX: Duration = Duration::from_secs(90);

/// Time limit until Patroni has written to the other members.
const RENEWED_MAX: Duration = Duration::from_secs(60);

/// Time limit until the copy has seen that Patroni has left its source.
const LEFT_MAX: Duration = Duration::from_secs(120);

/// How long a fault lasts. The primary steps down after ten seconds without its store.
const FAULT: Duration = Duration::from_secs(20);

const USER: &str = "patroni";
const ADD_USER: &str = "holdfast user add patroni";

const FLAGS: [&str; 2] = ["--require-catch-up", FEW_ROUNDS];

/// Returns the section of `patroni.yml` that the page shows first.
fn shown_settings() -> String {
    let mut blocks = include_str!("../../../docs/patroni.md").split("```").skip(1).step_by(2);
    let block = blocks.find_map(|it| it.strip_prefix("yaml")).expect("the page has settings");
    // The block is indented, as part of a numbered step.
    block.replace("\n   ", "\n")
}

/// Runs the block whose first line is `first`, as the administrator of a cluster. Checks that
/// it prints what the page shows.
fn paste(first: &str, cluster: &Cluster, site: &Site) -> Result<()> {
    let examples = Example::all("docs/patroni.md")?;
    let example = examples.iter().find(|it| it.command.lines().next() == Some(first));
    let example = example.with_context(|| format!("the page has no command `{first}`"))?;
    // Nobody is there to type the password.
    let commands = example.command.replace(ADD_USER, &format!("{ADD_USER}:{PASSWORD}"));
    let functions = r#"holdfast() { "$own" "$@"; }; patronictl() { "$theirs" "$@"; }"#;
    let output = Command::new("timeout")
        .args(["120", "bash", "-ec", &format!("{functions}\n{commands}")])
        .env("own", programs::holdfast()?)
        .env("theirs", python_program("patronictl")?)
        .env("ETCDCTL_ENDPOINTS", cluster.client_urls().join(","))
        .env("ETCDCTL_USER", format!("root:{PASSWORD}"))
        .env("PATRONICTL_CONFIG_FILE", site.config_file("instance0"))
        .output()?;
    ensure!(output.status.success(), "{}: {output:?}", example.place);
    example.check(&String::from_utf8(output.stdout)?)
}

/// Calls a member with Patroni's user.
fn call(cluster: &Cluster, at: usize, path: &str, body: &Value) -> Result<Value> {
    let endpoint = Endpoint::plain(&cluster.client_url(at));
    let post = |path: &str, token: Option<&str>, body: &Value| -> Result<Value> {
        let answer = endpoint.send("POST", &format!("/v3/{path}"), token, Some(body))?;
        let status = answer.status;
        let text = answer.text()?;
        ensure!(status == 200, "{path} ended with {status}: {text}");
        Ok(serde_json::from_str(&text)?)
    };
    let login = post("auth/authenticate", None, &json!({"name": USER, "password": PASSWORD}))?;
    post(path, login["token"].as_str(), body)
}

/// Waits until a member says that it is the leader. Returns its number.
fn leader(cluster: &Cluster) -> Result<usize> {
    wait::until("a leader", RENEWED_MAX, || {
        (0..cluster.members_len()).find(|at| {
            let status = call(cluster, *at, "maintenance/status", &json!({}));
            status.is_ok_and(|status| status["leader"] == status["header"]["member_id"])
        })
    })
}

/// Reads a key below Patroni's directory from a member. Returns its value and revision.
fn read(cluster: &Cluster, at: usize, key: &str) -> Result<(String, u64)> {
    let range = json!({"key": encoded(&format!("/service/demo/{key}"))});
    let found = call(cluster, at, "kv/range", &range)?;
    let kv = &found["kvs"][0];
    let revision = kv["mod_revision"].as_str().with_context(|| format!("no key {key}"))?.parse()?;
    Ok((decoded(kv["value"].as_str().unwrap_or_default())?, revision))
}

/// Checks that the primary accepts every write for some time, and then renews its lock at a member.
fn keeps_role(primary: &Instance<'_>, cluster: &Cluster, at: usize, time: Duration) -> Result<()> {
    let end = Instant::now() + time;
    let mut first = None;
    let written = wait::until("the primary to write to the store", time + RENEWED_MAX, || {
        if let Err(error) = primary.query("INSERT INTO written SELECT 1 FROM pg_sleep(0.2)") {
            return Some(Err(error));
        }
        if Instant::now() < end {
            return None;
        }
        // Patroni writes the position of the log there in each loop in which it holds its lease.
        let (_, revision) = read(cluster, at, "status").ok()?;
        (*first.get_or_insert(revision) < revision).then_some(Ok(()))
    });
    written.flatten().with_context(|| primary.said())?;
    let (holder, _) = read(cluster, at, "leader")?;
    ensure!(holder == primary.name, "{holder} replaced {}", primary.name);
    Ok(())
}

/// Sets up a new cluster as the page says. Returns the primary and its follower.
fn start<'s>(cluster: &Cluster, site: &'s Site) -> Result<[Instance<'s>; 2]> {
    add_users(&Endpoint::plain(&cluster.client_url(0)), "other", "/other/")?;
    paste(ADD_USER, cluster, site)?;
    let mut instances = [site.start(0, cluster)?, site.start(1, cluster)?];
    // The copy with which a follower begins is a connection of its own, with another name.
    let follows = "SELECT count(*) FROM pg_stat_replication \
                   WHERE application_name LIKE 'instance_' AND state = 'streaming'";
    let primary = wait::until("a primary and a follower", FOLLOWS_MAX, || {
        (0..2).find(|at| instances[*at].query(follows).is_ok_and(|count| count == "1"))
    });
    let primary = primary.with_context(|| instances.each_ref().map(Instance::said).concat())?;
    instances.swap(0, primary);
    instances[0].query("CREATE TABLE written (number int)")?;
    Ok(instances)
}

fn check_no_failover([primary, follower]: &[Instance<'_>; 2]) -> Result<()> {
    let count = "SELECT count(*) FROM written";
    let written = primary.query(count)?;
    wait::until("the follower to have all rows", FOLLOWS_MAX, || {
        follower.query(count).is_ok_and(|rows| rows == written).then_some(())
    })?;
    // Each promotion begins a timeline.
    let timeline = primary.query("SELECT timeline_id FROM pg_control_checkpoint()")?;
    ensure!(timeline == "1", "the primary was replaced in between:\n{}", primary.said());
    Ok(())
}

#[cfg(feature = "all-levels")]
mod group_clients {
    use super::*;

    #[test]
    fn patroni_keeps_its_primary_while_one_member_is_unwell() {
        let programs = require(Programs::find());
        require(Network::check().and_then(|()| SlowDisk::check()));
        run(async {
            let options = Options::new(Server::Holdfast, 3).in_namespaces().flags(&FLAGS);
            let mut cluster = Cluster::start(options)?;
            let site = Site::create(programs)?;
            let instances = start(&cluster, &site)?;
            let primary = &instances[0];

            let at = leader(&cluster)?;
            cluster.kill(at);
            keeps_role(primary, &cluster, (at + 1) % 3, Duration::ZERO).context("a dead leader")?;
            cluster.start_member(at)?;

            let at = primary.member(&cluster)?;
            let others = [1, 2].map(|step| (at + step) % 3);
            cluster.network()?.cut(&[at], &others)?;
            keeps_role(primary, &cluster, others[0], FAULT).context("a partition")?;
            cluster.kill(at);
            cluster.launch(at)?;
            keeps_role(primary, &cluster, others[0], FAULT / 2).context("a returning member")?;
            cluster.network()?.heal()?;
            cluster.await_ready(at)?;

            let at = leader(&cluster)?;
            let _stalled = SlowDisk::begin(cluster.process_mut(at)?.id(), FAULT, true)?;
            keeps_role(primary, &cluster, (at + 1) % 3, FAULT).context("a stalled disk")?;
            check_no_failover(&instances)
        });
    }

    #[test]
    fn patroni_moves_from_etcd_as_its_page_says() {
        let programs = require(Programs::find());
        require(programs::etcd());
        run(async {
            let mut source = Cluster::start(Options::new(Server::Etcd, 1).flags(&[FEW_ROUNDS]))?;
            let site = Site::create(programs)?;
            let mut instances = start(&source, &site)?;

            let password = source.directory().join("password");
            std::fs::write(&password, PASSWORD)?;
            let password = format!("--follow-password-file={}", password.display());
            let following =
                [&format!("--follow={}", source.client_url(0)), "--follow-user=root", &password];
            let mut copy = Cluster::prepare(Options::new(Server::Holdfast, 3).flags(&FLAGS))?;
            (0..3).try_for_each(|at| copy.launch_with(at, &following, &[]))?;
            let step = |first| paste(first, &copy, &site);
            wait::until("the copy", RENEWED_MAX, || {
                step("holdfast follow promote --dry-run").ok()
            })?;
            step("patronictl pause --wait")?;
            step("holdfast follow promote")?;
            instances.iter_mut().try_for_each(|instance| instance.restart(&copy))?;
            step("patronictl resume --wait")?;
            wait::until("Patroni to leave etcd", LEFT_MAX, || step("holdfast follow status").ok())?;
            source.kill(0);
            for at in 0..3 {
                copy.stop(at)?;
                copy.start_member(at)?;
            }
            keeps_role(&instances[0], &copy, 0, FAULT)?;
            check_no_failover(&instances)
        });
    }
}
