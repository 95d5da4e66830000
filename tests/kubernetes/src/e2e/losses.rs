//! A majority or all members are lost for good while a client writes, again and again in one
//! cluster. No more may be missing than the approved proposal said, and a second cluster that took
//! writes would show as answers that contradict each other.

use std::collections::BTreeMap;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use xtask::run::wait_for;

use crate::e2e::behaviour::ROLL_LIMIT;
use crate::e2e::certified::TestRun;
use crate::e2e::probe_client::{ProbeClient, Seen};
use crate::e2e::target::{NAME, Target};
use crate::e2e::{backups, helm};

/// The default of `spec.backup.maxLossSeconds`.
const LOSS_SECONDS: u64 = 10;

/// How long the survivor is cut off before the loss, so that the backups get ahead of it.
const BEHIND: Duration = Duration::from_secs(8);

/// Times after the approval at which a lost member returns, in milliseconds.
const RETURNS_MS: [u64; 5] = [1500, 0, 400, 4000, 8000];

/// Loses some of the nodes in the round with this number. Returns a node that is to return later.
type Lose = fn(&TestRun<'_>, Vec<String>, u64) -> Result<Option<String>>;

/// One node loses its volumes, and one is cut off until some moment of the recovery. In every other
/// round the survivor is behind the backups.
pub(super) fn majority(run: &TestRun<'_>) -> Result<Seen> {
    repeat(run, |run, mut nodes, round| {
        let words = ["-n", helm::NAMESPACE, "get", "pods", "-o=jsonpath={..nodeName}"];
        let operators = run.target.kubectl.must(&words)?;
        nodes.sort_by_key(|node| operators.contains(node));
        let [returning, destroyed, survivor] = &nodes[..] else { unreachable!("there are three") };
        let is_behind = round % 2 == 1;
        if is_behind {
            run.cluster.cut(survivor)?;
            sleep(BEHIND);
        }
        run.cluster.cut(returning)?;
        run.cluster.lose(destroyed, true)?;
        if is_behind {
            run.cluster.mend(survivor)?;
        }
        run.cluster.bring_back(destroyed)?;
        Ok(Some(returning.clone()))
    })
}

/// All nodes fail, and start again with empty volumes.
pub(super) fn all(run: &TestRun<'_>) -> Result<Seen> {
    repeat(run, |run, nodes, _| {
        nodes.iter().try_for_each(|node| run.cluster.lose(node, true))?;
        nodes.iter().try_for_each(|node| run.cluster.bring_back(node))?;
        Ok(None)
    })
}

fn repeat(run: &TestRun<'_>, lose: Lose) -> Result<Seen> {
    let target = run.target;
    target.create()?;
    let spec = json!({"scheduling": {"antiAffinity": "Required"},
        "repair": {"replaceAfterSeconds": 10}, "update": {"stabilizationSeconds": 0}});
    target.patch(&json!({"spec": spec}).to_string())?;
    backups::begin(target, run.cluster, LOSS_SECONDS)?;
    let mut all = Seen::default();
    for (round, returns_ms) in (0..run.rounds).zip(RETURNS_MS.into_iter().cycle()) {
        let nodes = (0..3).map(|ordinal| target.node_of(&format!("{NAME}-{ordinal}")));
        let nodes = nodes.collect::<Result<Vec<String>>>()?;
        let mut client = ProbeClient::start(run.program, run.state, &target.urls(3), None)?;
        // The loss comes at varying times between two uploads.
        sleep(Duration::from_millis(5000 + round * 700 % 5000));
        let returning = lose(run, nodes, round)?;
        let (announced, text) = approve(target)?;
        let approved = Instant::now();
        if let Some(node) = returning {
            sleep(Duration::from_millis(returns_ms));
            run.cluster.mend(&node)?;
        }
        target.wait_until_whole(3, &BTreeMap::new(), ROLL_LIMIT)?;
        let took = approved.elapsed();
        backups::wait_for(target, &format!("raftcluster/{NAME}"), "BackupReady")?;
        let during = client.mark("recovered")?;
        let Seen { writes, lost, first_lost_revision, lost_ms, disordered, .. } = client.end()?;
        eprintln!(
            "e2e: round {round}: whole {took:.1?} after the approval; {lost} of {writes} writes \
             lost ({lost_ms} ms); {text}"
        );
        ensure!(
            lost == 0 || announced < first_lost_revision,
            "revision {first_lost_revision} is lost, although {announced} was announced"
        );
        ensure!(lost_ms <= LOSS_SECONDS * 1000, "the writes of {lost_ms} ms are lost");
        // Writes that were announced as lost do not count.
        all.writes += writes - lost;
        all.reads += during.reads;
        all.failed += during.failed;
        all.disordered += during.disordered + disordered;
        all.longest_gap_ms = all.longest_gap_ms.max(during.longest_gap_ms);
        run.cluster.sweep()?;
    }
    Ok(all)
}

/// Approves proposals until the operator takes one, since the facts may still change. Returns the
/// revision that it promises to keep, and its text.
fn approve(target: &Target) -> Result<(i64, String)> {
    let mut approved = None;
    let text: String = wait_for("an approved proposal", ROLL_LIMIT, || {
        let Ok(proposal) = serde_json::from_str::<Value>(&target.status("proposal")?) else {
            return Ok(approved.take());
        };
        target.approve(proposal["id"].as_str().context("a proposal has an ID")?)?;
        approved = proposal["text"].as_str().map(str::to_owned);
        Ok(None)
    })?;
    let (_, rest) = text.split_once("up to revision ").context("no revision is announced")?;
    let digits: String = rest.chars().take_while(char::is_ascii_digit).collect();
    Ok((digits.parse()?, text))
}
