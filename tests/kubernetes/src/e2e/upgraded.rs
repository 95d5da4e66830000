//! Upgrades chart and images of the release `b0c9229` with Helm, rolls them back, and upgrades them
//! again. Then its cluster gets the current version.

use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use xtask::arch::Arch;
use xtask::command::{CommandLine, step};
use xtask::image::{self, VERSION};
use xtask::run::must;
use xtask::workspace::Workspace;
use xtask::{files, tools};

use crate::e2e::behaviour::{LIMIT, ROLL_LIMIT};
use crate::e2e::certified::{Certified, TestRun};
use crate::e2e::plugin;
use crate::e2e::probe_client::Seen;
use crate::e2e::target::{NAME, Target};

const COMMIT: &str = "b0c9229";
/// The version that it calls itself.
const OLDER: &str = "0.1.0";
/// What the names of its images begin with. The nodes get them from archives, and pull nothing.
const OLDER_REGISTRY: &str = "ghcr.io/holdfast";
const PROGRAMS: [&str; 2] = ["holdfast", "holdfast-operator"];

/// Returns the directory with the sources of the release.
fn directory() -> Result<PathBuf> {
    Ok(tools::cache_directory()?.join("releases").join(COMMIT))
}

fn program(name: &str) -> Result<PathBuf> {
    Ok(directory()?.join("target/debug").join(name))
}

/// Builds the programs of the release from git, unless the cache has them.
pub(super) fn prepare(workspace: &Workspace) -> Result<()> {
    if PROGRAMS.iter().all(|name| program(name).is_ok_and(|path| path.is_file())) {
        return Ok(());
    }
    let directory = directory()?;
    files::empty_directory(&directory)?;
    let [root, to, archive] = [&workspace.root, &directory, &directory.join("sources.tar")]
        .map(|path| path.display().to_string());
    must(&["git", "-C", &root, "archive", "--output", &archive, COMMIT])
        .with_context(|| format!("the clone lacks the commit {COMMIT}: `git fetch --unshallow`"))?;
    must(&["tar", "--extract", "--file", &archive, "--directory", &to])?;
    let line = CommandLine::new(["cargo", "build", "--locked", "--target-dir=target"]).with([
        "--package=server",
        "--package=operator",
        "--bins",
    ]);
    let status = step(&format!("e2e: building {COMMIT}"), || line.status(&directory))?;
    ensure!(status.success(), "`{line}` failed with {status}");
    Ok(())
}

/// Members of the release keep running while the operator is upgraded and rolled back. No write
/// fails, also not when they are upgraded themselves.
pub(super) fn upgraded(run: &TestRun<'_>) -> Result<Seen> {
    let helm = &run.target.helm;
    for name in PROGRAMS {
        let (image, archive) = (format!("{OLDER_REGISTRY}/{name}:{OLDER}"), format!("{name}.tar"));
        let archive = image::write_program(
            &program(name)?,
            &image,
            &[Arch::HOST],
            directory()?.join(archive),
        )?;
        run.cluster.load(&[archive])?;
    }
    helm.uninstall()?;
    helm.install_from(&directory()?.join("charts/holdfast-operator"))?;
    let target = run.target("{client: {auto: {}}, peer: {auto: {}}}".to_owned());
    target.create()?;
    let [client, peer] = ["client", "peer"].map(|audience| format!("{NAME}-{audience}-tls"));
    let mut certified = Certified::begin(run, &target, &client, &peer)?;
    let older = format!("{OLDER_REGISTRY}/holdfast:{OLDER}");
    ensure_runs(&target, &older)?;
    plugin::works_with_an_older_operator(&target)?;

    helm.install()?;
    ensure_it_works(&target, 6)?;
    certified.ensure_not_restarted().context("the operator was upgraded")?;
    helm.roll_back()?;
    ensure_it_works(&target, 7)?;
    certified.ensure_not_restarted().context("the operator was rolled back")?;
    helm.install()?;
    ensure_it_works(&target, 5)?;
    certified.ensure_not_restarted().context("the operator was upgraded again")?;
    ensure_runs(&target, &older)?;

    let before = target.pods()?;
    target.patch(&format!(r#"{{"spec":{{"version":"{VERSION}"}}}}"#))?;
    target.wait_until_whole(3, &before, ROLL_LIMIT)?;
    ensure_runs(&target, &format!("{}/holdfast:{VERSION}", image::NO_REGISTRY))?;
    let mut seen = certified.mark("upgraded")?;
    ensure!(seen.failed_writes == 0, "writes have failed during the upgrade: {seen:?}");
    let end = certified.end()?;
    (seen.lost, seen.disordered) = (seen.lost + end.lost, seen.disordered + end.disordered);
    Ok(seen)
}

/// Checks that the operator reacts to a change of the RaftCluster.
fn ensure_it_works(target: &Target, stabilization_seconds: u32) -> Result<()> {
    let seconds = stabilization_seconds;
    let patch = format!(r#"{{"spec":{{"update":{{"stabilizationSeconds":{seconds}}}}}}}"#);
    target.patch(&patch)?;
    target.wait_until_whole(3, &Default::default(), LIMIT)
}

/// Checks the image of the pods, and that the members report its version.
fn ensure_runs(target: &Target, image: &str) -> Result<()> {
    let found = target.ask(&["get", "pods", "-o=jsonpath={.items[*].spec.containers[0].image}"])?;
    ensure!(found == [image; 3].join(" "), "expected {image}, but the pods have {found}");
    let version = target.status("versions.current")?;
    ensure!(image.ends_with(&format!(":{version}")), "the members of {image} report {version}");
    Ok(())
}
