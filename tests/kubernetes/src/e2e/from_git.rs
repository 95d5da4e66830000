//! RaftUsers, and clusters that begin with outside sources: runs `tests/guides/from-git.sh`.

use std::env;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use xtask::{programs, tools};

use crate::e2e::backups;
use crate::e2e::certified::TestRun;
use crate::e2e::probe_client::Seen;
use crate::e2e::target::NAMESPACE;

pub(super) fn from_git(run: &TestRun<'_>) -> Result<Seen> {
    let (target, volume) = (run.target, run.cluster.directory("backups"));
    // The example would restore the backups of an earlier run.
    drop(std::fs::remove_dir_all(volume.join(NAMESPACE)));
    target.make_namespace()?;
    target.kubectl.apply(&backups::volume(target, run.cluster, NAMESPACE)?)?;
    let programs = [
        programs::program(run.workspace, "kubectl-raft")?,
        tools::path_or_build("kubectl")?,
        tools::path_or_build("etcd")?,
        target.etcdctl.clone(),
    ];
    let own = programs.iter().filter_map(|program| program.parent()).map(Path::to_owned);
    let path = env::var_os("PATH").unwrap_or_default();
    let status = Command::new("bash")
        .arg(run.workspace.root.join("tests/guides/from-git.sh"))
        .arg(NAMESPACE)
        .arg(volume)
        .env("KUBECONFIG", run.state.kubeconfig())
        .env("PATH", env::join_paths(own.chain(env::split_paths(&path)))?)
        .status()
        .context("cannot run bash")?;
    ensure!(status.success(), "from-git.sh failed with {status}");
    Ok(Seen::default())
}
