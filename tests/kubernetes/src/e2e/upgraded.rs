//! Upgrades the operator with Helm from the previous version, rolls it back, and upgrades it again.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use xtask::image;

use crate::cluster::run::must;
use crate::e2e::behaviour::{LIMIT, ROLL_LIMIT};
use crate::e2e::certified::{Certified, TestRun};
use crate::e2e::probe_client::Seen;
use crate::e2e::target::{NAME, Target};

/// The previous version. It differs only in its version number and in `COLUMN`.
const OLDER: &str = "0.1.0";
const CURRENT: &str = env!("CARGO_PKG_VERSION");
/// A printer column that the previous version does not have.
const COLUMN: &str = "        - jsonPath: \".status.leader.term\"
          name: \"Term\"
          type: \"string\"
";

/// Members of the previous version keep running while the operator is upgraded and rolled back.
/// Then they are upgraded as well.
pub(super) fn upgraded(run: &TestRun<'_>) -> Result<Seen> {
    let helm = &run.target.helm;
    run.cluster.load(&image::renamed(run.workspace, OLDER)?)?;
    let older = older_chart(run)?;
    helm.uninstall()?;
    helm.install_from(&older)?;
    let target = run.target("{client: {auto: {}}, peer: {auto: {}}}".to_owned());
    target.create()?;
    let [client, peer] = ["client", "peer"].map(|audience| format!("{NAME}-{audience}-tls"));
    let certified = Certified::begin(run, &target, &client, &peer)?;
    ensure_shown(&target, OLDER, false)?;

    helm.install()?;
    ensure_it_works(&target, 6)?;
    ensure_shown(&target, OLDER, true)?;
    certified.ensure_not_restarted().context("the operator was upgraded")?;

    helm.roll_back()?;
    ensure_it_works(&target, 7)?;
    ensure_shown(&target, OLDER, false)?;
    certified.ensure_not_restarted().context("the operator was rolled back")?;

    helm.install()?;
    ensure_it_works(&target, 5)?;
    certified.ensure_not_restarted().context("the operator was upgraded again")?;
    let before = target.pods()?;
    target.patch(&format!(r#"{{"spec":{{"version":"{CURRENT}"}}}}"#))?;
    target.wait_until_whole(3, &before, ROLL_LIMIT)?;
    ensure_shown(&target, CURRENT, true)?;
    certified.end()
}

/// Checks that the operator reacts to a change of the RaftCluster.
fn ensure_it_works(target: &Target, stabilization_seconds: u32) -> Result<()> {
    let seconds = stabilization_seconds;
    let patch = format!(r#"{{"spec":{{"update":{{"stabilizationSeconds":{seconds}}}}}}}"#);
    target.patch(&patch)?;
    target.wait_until_whole(3, &Default::default(), LIMIT)
}

/// Checks that `kubectl get` shows the version of the members, and the columns of the installed
/// definition.
fn ensure_shown(target: &Target, version: &str, has_column: bool) -> Result<()> {
    let table = target.ask(&["get", "raftclusters"])?;
    ensure!(
        table.contains(version) && table.contains("TERM") == has_column,
        "expected version {version} {} a column for the term, found:\n{table}",
        if has_column { "with" } else { "without" }
    );
    Ok(())
}

/// Packs the chart of the previous version.
fn older_chart(run: &TestRun<'_>) -> Result<PathBuf> {
    let directory = run.workspace.target.join("e2e").join("older");
    let _ = fs::remove_dir_all(&directory);
    let chart = directory.join("holdfast-operator");
    copy(&run.target.helm.chart, &chart)?;
    let change = |below: &str, from: &str, to: &str| {
        let path = chart.join(below);
        let text =
            fs::read_to_string(&path).with_context(|| format!("cannot read {}", path.display()))?;
        ensure!(text.contains(from), "{} has no {from}", path.display());
        fs::write(&path, text.replace(from, to))
            .with_context(|| format!("cannot write {}", path.display()))
    };
    change("Chart.yaml", &format!("ersion: {CURRENT}"), &format!("ersion: {OLDER}"))?;
    let kind = "files/raftclusters.raft.holdfast.dev.yaml";
    change(kind, &format!("default: \"{CURRENT}\""), &format!("default: \"{OLDER}\""))?;
    change(kind, COLUMN, "")?;
    let [chart, to] = [&chart, &directory].map(|path| path.display().to_string());
    let helm = run.target.helm.program.display().to_string();
    must(&[&helm, "package", &chart, "--destination", &to])?;
    Ok(directory.join(format!("holdfast-operator-{OLDER}.tgz")))
}

/// Copies a directory with its contents.
fn copy(from: &Path, to: &Path) -> Result<()> {
    fs::create_dir_all(to)
        .with_context(|| format!("cannot create the directory {}", to.display()))?;
    for entry in fs::read_dir(from).with_context(|| format!("cannot list {}", from.display()))? {
        let entry = entry.with_context(|| format!("cannot list {}", from.display()))?;
        let target = to.join(entry.file_name());
        if entry.path().is_dir() {
            copy(&entry.path(), &target)?;
        } else {
            fs::copy(entry.path(), &target)
                .with_context(|| format!("cannot write {}", target.display()))?;
        }
    }
    Ok(())
}
