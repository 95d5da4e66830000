//! Patroni, which decides with keys of etcd which `PostgreSQL` server is the primary.

mod instance;

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use tests::programs::require;
use tests::{Cluster, Options, Server, wait};

use self::instance::{Instance, Programs, Site};
use super::http::Endpoint;
use super::{FEW_ROUNDS, PASSWORD, add_users, decoded, encoded};
use crate::process::run;

/// Time limit until a server is created and follows the primary.
const FOLLOWS_MAX: Duration = Duration::from_secs(90);
/// Time limit until Patroni has written to the other members.
const RENEWED_MAX: Duration = Duration::from_secs(60);
const USER: &str = "patroni";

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

/// Kills the leader of the cluster, and checks that the primary keeps its role and accepts every
/// write meanwhile.
fn survives_the_leader(cluster: &mut Cluster, primary: &Instance<'_>) -> Result<()> {
    let leader = leader(cluster)?;
    let other = (leader + 1) % 3;
    cluster.kill(leader);
    let mut first = None;
    wait::until("the primary to write to the other members", RENEWED_MAX, || {
        if let Err(error) = primary.query("INSERT INTO written DEFAULT VALUES") {
            return Some(Err(error));
        }
        // Patroni writes the position of the log there in each loop in which it holds its lease.
        let (_, revision) = read(cluster, other, "status").ok()?;
        (*first.get_or_insert(revision) < revision).then_some(Ok(()))
    })??;
    let (holder, _) = read(cluster, other, "leader")?;
    ensure!(holder == primary.name, "{holder} replaced {}", primary.name);
    cluster.start_member(leader)
}

#[cfg(feature = "all-levels")]
mod group_clients {
    use super::*;

    #[test]
    fn patroni_keeps_its_primary_when_the_leader_is_killed() {
        let programs = require(Programs::find());
        run(async {
            let options = Options::new(Server::Holdfast, 3).flags(&[FEW_ROUNDS]);
            let mut cluster = Cluster::start(options)?;
            add_users(&Endpoint::plain(&cluster.client_url(0)), USER, "/service/")?;
            let site = Site::create(programs, &cluster.client_urls())?;
            let instances = [site.start(0)?, site.start(1)?];
            // The copy with which a follower begins is a connection of its own, with another name.
            let follows = "SELECT count(*) FROM pg_stat_replication \
                           WHERE application_name LIKE 'instance_' AND state = 'streaming'";
            let primary = wait::until("a primary and a follower", FOLLOWS_MAX, || {
                (0..2).find(|at| instances[*at].query(follows).is_ok_and(|count| count == "1"))
            });
            let said = || instances.each_ref().map(Instance::said).concat();
            let primary = primary.with_context(said)?;
            let (primary, follower) = (&instances[primary], &instances[1 - primary]);
            primary.query("CREATE TABLE written (number serial)")?;
            for round in 0..2 {
                let survived = survives_the_leader(&mut cluster, primary);
                survived.with_context(|| format!("in round {round}:\n{}", said()))?;
            }
            let count = "SELECT count(*) FROM written";
            let written = primary.query(count)?;
            wait::until("the follower to have all rows", FOLLOWS_MAX, || {
                follower.query(count).is_ok_and(|rows| rows == written).then_some(())
            })?;
            // Each promotion begins a timeline.
            let timeline = primary.query("SELECT timeline_id FROM pg_control_checkpoint()")?;
            ensure!(timeline == "1", "the primary was replaced in between:\n{}", said());
            Ok(())
        });
    }
}
