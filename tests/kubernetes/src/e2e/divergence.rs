//! A member returns with other data, while a client writes. It must notice, and be replaced.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Result, ensure};
use launcher::tamper;
use xtask::run::{must, wait_for};

use crate::e2e::behaviour::ROLL_LIMIT;
use crate::e2e::certified::TestRun;
use crate::e2e::probe_client::{ProbeClient, Seen};

const VALUE: &str = "the-right-value";

pub(super) fn replaced(run: &TestRun<'_>) -> Result<Seen> {
    let target = run.target;
    target.create()?;
    target.patch(
        r#"{"spec": {"scheduling": {"antiAffinity": "Required"},
            "repair": {"replaceAfterSeconds": 60}, "update": {"stabilizationSeconds": 0}}}"#,
    )?;
    let await_reason = |reason: &str| {
        wait_for(&format!("the reason {reason}"), ROLL_LIMIT, || {
            let found = target.status("conditions[?(@.type==\"DataConsistent\")].reason")?;
            Ok((found == reason).then_some(()))
        })
    };
    target.wait_until_whole(3, &BTreeMap::new(), ROLL_LIMIT)?;
    await_reason("Equal")?;
    let pod = target.follower()?;
    let (node, claim) = (target.node_of(&pod)?, format!("pvc/data-{pod}"));
    let volume = target.ask(&["get", &claim, "-o=jsonpath={.spec.volumeName}"])?;
    let path = target.ask(&["get", "pv", &volume, "-o=jsonpath={.spec.local.path}"])?;
    let mut client = ProbeClient::start(run.program, run.state, &target.urls(3), None)?;
    target.etcdctl(&target.addresses()?[&pod], &["put", "odd", VALUE])?;

    run.cluster.lose(&node, false)?;
    let data = format!("{path}/data");
    tamper::capitalize(Path::new(&data), VALUE)?;
    must(&["chown", "--recursive", "--reference", &data, &data])?;
    run.cluster.bring_back(&node)?;
    await_reason("Diverged")?;
    await_reason("Equal")?;
    target.wait_until_whole(3, &BTreeMap::new(), ROLL_LIMIT)?;
    ensure!(!target.status("lastDivergence")?.is_empty(), "it was replaced for another reason");
    for address in target.addresses()?.values() {
        let found = target.etcdctl(address, &["get", "odd"])?;
        ensure!(found.contains(VALUE), "the member at {address} has {found}");
    }
    let (during, end) = (client.mark("replaced")?, client.end()?);
    Ok(Seen { lost: end.lost, disordered: during.disordered + end.disordered, ..during })
}
