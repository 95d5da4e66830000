//! The local Kubernetes of a run: an existing one, or one that is started for the run.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use xtask::run::Kubectl;
use xtask::workspace::Workspace;

use crate::cluster::layout::State;
use crate::cluster::plane::Store;
use crate::cluster::{self, Cluster};

/// File with the PID of the run that started the cluster and will remove it.
const OWNER: &str = "e2e.pid";
/// kubectl commands whose output is shown after a failure, and the number of lines to show.
const QUESTIONS: &[(&[&str], usize)] = &[
    (&["get", "nodes"], 10),
    (&["get", "raftclusters", "-A", "-o", "yaml"], 150),
    (&["get", "pods,persistentvolumeclaims", "-A", "-o", "wide"], 40),
    (&["get", "events", "-n", "e2e", "--sort-by=.lastTimestamp"], 30),
    (&["logs", "-n", "holdfast-system", "deployment/holdfast-operator", "--tail=60"], 60),
    (&["logs", "-n", "e2e", "subject-0", "--tail=25"], 25),
    (&["logs", "-n", "e2e", "subject-1", "--tail=25"], 25),
    (&["logs", "-n", "e2e", "subject-2", "--tail=25"], 25),
];

/// The cluster of a run.
pub(super) struct LocalCluster {
    state: State,
    /// Whether this run started the cluster.
    is_own: bool,
}

impl LocalCluster {
    /// Uses an existing cluster if it answers, or starts one. First removes the cluster of a killed
    /// run.
    pub(super) fn prepare(
        workspace: &Workspace,
        state: &State,
        store: Store,
    ) -> Result<LocalCluster> {
        if cluster::is_up(state) && is_abandoned(state)? {
            eprintln!("e2e: removing an abandoned or unresponsive cluster");
            cluster::down(state)?;
        }
        let is_own = !cluster::is_up(state);
        if is_own {
            fs::create_dir_all(&state.directory).with_context(|| {
                format!("cannot create the directory {}", state.directory.display())
            })?;
            let owner = state.path(OWNER);
            fs::write(&owner, std::process::id().to_string())
                .with_context(|| format!("cannot write {}", owner.display()))?;
            cluster::up(workspace, state, 3, store, false)?;
        }
        Ok(LocalCluster { state: state.clone(), is_own })
    }

    /// Removes the cluster if this run started it. With `keep`, it stays and has no owner any more.
    pub(super) fn leave(self, keep: bool) -> Result<()> {
        if self.is_own && keep {
            let _ = fs::remove_file(self.state.path(OWNER));
        } else if self.is_own {
            cluster::down(&self.state)?;
        }
        Ok(())
    }
}

/// Returns whether a cluster can be removed: the run that owns it has ended, or it does not answer.
fn is_abandoned(state: &State) -> Result<bool> {
    if let Ok(owner) = fs::read_to_string(state.path(OWNER)) {
        let program = fs::read_link(Path::new("/proc").join(owner.trim()).join("exe"));
        let lives =
            program.is_ok_and(|path| path.to_string_lossy().contains(env!("CARGO_BIN_NAME")));
        ensure!(
            !lives,
            "another `cargo xtask e2e` (PID {}) is using {}; wait until it has finished",
            owner.trim(),
            state.directory.display()
        );
        return Ok(true);
    }
    let kubectl = Cluster::open(state)?.kubectl;
    let answers = kubectl.must(&["--request-timeout=5s", "get", "--raw", "/readyz"]).is_ok();
    let wait = ["wait", "--for=condition=Ready", "nodes", "--all", "--timeout=20s"];
    Ok(!answers || kubectl.must(&wait).is_err())
}

/// Prints the state of the cluster after a failure, and writes it to a file.
pub(super) fn tell(kubectl: &Kubectl, directory: &Path) -> Result<PathBuf> {
    let mut text = String::new();
    for (words, lines) in QUESTIONS {
        let words = [&["--request-timeout=10s"], *words].concat();
        let answer = kubectl.must(&words).unwrap_or_else(|error| format!("{error:#}"));
        let all: Vec<&str> = answer.lines().collect();
        let end = &all[all.len().saturating_sub(*lines)..];
        text.push_str(&format!("$ kubectl {}\n{}\n\n", words[1..].join(" "), end.join("\n")));
    }
    eprintln!("{text}");
    fs::create_dir_all(directory)
        .with_context(|| format!("cannot create the directory {}", directory.display()))?;
    let path = directory.join("failure.txt");
    fs::write(&path, text).with_context(|| format!("cannot write {}", path.display()))?;
    Ok(path)
}
