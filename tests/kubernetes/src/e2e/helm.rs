//! Installs the operator with Helm, like users do.

use std::path::{Path, PathBuf};

use anyhow::Result;
pub(super) use xtask::install::NAMESPACE;
use xtask::install::RELEASE;
use xtask::run::{Kubectl, must};
use xtask::tools;
use xtask::workspace::Workspace;

use crate::cluster::layout::State;

/// Time limit for each Helm command.
const LIMIT: &str = "120s";
/// The namespace enforces the strictest pod security standard.
const NAMESPACE_YAML: &str = "apiVersion: v1
kind: Namespace
metadata:
  name: holdfast-system
  labels:
    pod-security.kubernetes.io/enforce: restricted
";

/// Helm and the chart.
#[derive(Clone, Debug)]
pub(super) struct Helm {
    pub(super) program: PathBuf,
    pub(super) chart: PathBuf,
    config: PathBuf,
    kubectl: Kubectl,
}

impl Helm {
    /// Finds Helm, or builds it.
    pub(super) fn find(workspace: &Workspace, state: &State, kubectl: &Kubectl) -> Result<Helm> {
        Ok(Helm {
            program: tools::path_or_build("helm")?,
            chart: workspace.root.join("charts/holdfast-operator"),
            config: state.kubeconfig(),
            kubectl: kubectl.clone(),
        })
    }

    /// Installs or upgrades the operator. Restarts an existing one, because its image may have
    /// changed under the same name.
    pub(super) fn install(&self) -> Result<()> {
        self.install_from(&self.chart)
    }

    /// Installs or upgrades the operator from another chart.
    pub(super) fn install_from(&self, chart: &Path) -> Result<()> {
        self.kubectl.apply(NAMESPACE_YAML)?;
        let deployment = format!("deployment/{RELEASE}");
        let was_there = self.ask(&["get", &deployment]).is_ok();
        let chart = chart.display().to_string();
        let words = ["upgrade", "--install", RELEASE, &chart, "--reset-values"];
        self.run(&[&words[..], &["--wait", "--timeout", LIMIT]].concat())?;
        if was_there {
            self.ask(&["rollout", "restart", &deployment])?;
            self.ask(&["rollout", "status", &deployment, &format!("--timeout={LIMIT}")])?;
        }
        Ok(())
    }

    /// Rolls back to the previous release.
    pub(super) fn roll_back(&self) -> Result<()> {
        self.run(&["rollback", RELEASE, "--wait", "--timeout", LIMIT])
    }

    /// Uninstalls the operator. The CustomResourceDefinition and the clusters stay.
    pub(super) fn uninstall(&self) -> Result<()> {
        self.run(&["uninstall", RELEASE, "--wait", "--timeout", LIMIT])
    }

    /// Runs the chart's test, which creates a cluster, waits for it and deletes it.
    pub(super) fn test(&self) -> Result<()> {
        self.run(&["test", RELEASE, "--timeout", LIMIT])
    }

    fn ask(&self, words: &[&str]) -> Result<()> {
        self.kubectl.must(&[&["-n", NAMESPACE], words].concat()).map(drop)
    }

    fn run(&self, words: &[&str]) -> Result<()> {
        let program = self.program.display().to_string();
        let config = self.config.display().to_string();
        let first = [program.as_str(), "--kubeconfig", &config, "-n", NAMESPACE];
        must(&[&first, words].concat()).map(drop)
    }
}
