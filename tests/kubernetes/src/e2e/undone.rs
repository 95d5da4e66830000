//! A deleted namespace of the local Kubernetes returns by the manual's commands.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use xtask::run::{must, wait_for};

use crate::e2e::certified::TestRun;
use crate::e2e::probe_client::Seen;

const WIDGET: &str =
    "apiVersion: example.com/v1\nkind: Widget\nmetadata: {name: w, namespace: shop}";

const UIDS: &str = "get deploy,rs,pod,svc,secret,cm,sa,widget -o=jsonpath={.items[*].metadata.uid}";

/// Time for which the objects must stay, and within which the pods must run.
const MINUTE: Duration = Duration::from_secs(60);

pub(super) fn undone(run: &TestRun<'_>) -> Result<Seen> {
    let (cluster, program) = (run.cluster, xtask::programs::program(run.workspace, "holdfast")?);
    let (program, endpoints) = (program.display().to_string(), cluster.store_endpoints());
    let kubectl =
        |line: &str| cluster.kubectl.must(&Vec::from_iter(line.split(' ').chain(["-n=shop"])));
    let holdfast =
        |line: &str| must(&Vec::from_iter([&*program].into_iter().chain(line.split(' '))));
    cluster.kubectl.apply(include_str!("../../../suite/kubernetes/undo.yaml"))?;
    wait_for("the definition", MINUTE, || Ok(cluster.kubectl.apply(WIDGET).ok()))?;
    kubectl("rollout status deployment/web --timeout=120s")?;
    let containers =
        || kubectl("get pods -o=jsonpath={..containerStatuses[?(@.ready)].containerID}");
    let (uids, old) = (kubectl(UIDS)?, containers()?);
    kubectl("delete namespace shop --timeout=180s")?;

    let history = holdfast(&format!("history --namespace shop --endpoints {endpoints}"))?;
    let (_, words) = history.trim().rsplit_once(": holdfast undo").context(history.clone())?;
    let diff = holdfast(&format!("undo{words} --dry-run"))?;
    ensure!(diff.contains("Deployment shop/web") && diff.contains("Widget shop/w"), "{diff}");
    cluster.without_controllers(|| holdfast(&format!("undo{words} --yes")))?;

    let began = Instant::now();
    wait_for("a minute", 2 * MINUTE, || {
        ensure!(kubectl(UIDS)? == uids, "the objects differ:\n{}", kubectl("get all")?);
        Ok((MINUTE < began.elapsed()).then_some(()))
    })?;
    // The pods' status has returned too, so only new containers show that they run.
    let new = containers()?.split(' ').filter(|id| !old.contains(id)).count();
    ensure!(new == 2, "the pods do not run:\n{}", kubectl("describe pods")?);
    kubectl("wait --for=condition=Ready pods --all --timeout=0")?;
    kubectl("delete namespace/shop crd/widgets.example.com --timeout=180s")?;
    Ok(Seen::default())
}
