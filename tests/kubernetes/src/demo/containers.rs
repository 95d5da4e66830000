//! A Kubernetes for the demo whose nodes are containers: kind or k3d, where Docker runs.

use std::path::{Path, PathBuf};

use anyhow::Result;
use xtask::command::{on_path, step};
use xtask::run::must;
use xtask::{files, tools};

/// Name of the cluster.
const NAME: &str = "holdfast-demo";

/// One node would not have room for the requests of five members.
const KIND_CONFIG: &str = "kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
nodes: [{role: control-plane}, {role: worker}, {role: worker}]
";

/// The tool that runs the cluster.
#[derive(Clone, Copy, Debug)]
pub(super) enum Tool {
    Kind,
    K3d,
}

impl Tool {
    /// Returns the tool to use, if Docker answers this user. kind is built if neither is installed.
    pub(super) fn available() -> Option<Tool> {
        must(&["docker", "info"]).ok()?;
        match (on_path("kind"), on_path("k3d")) {
            (None, Some(_)) => Some(Tool::K3d),
            (None, None) if on_path("go").is_none() => {
                eprintln!("demo: Docker runs, but neither kind, k3d nor Go is installed");
                None
            }
            (Some(_), _) | (None, None) => Some(Tool::Kind),
        }
    }

    /// Returns the tool whose cluster exists.
    pub(super) fn running() -> Result<Option<Tool>> {
        let directory = tools::cache_directory()?;
        Ok([Tool::Kind, Tool::K3d].into_iter().find(|tool| tool.config(&directory).is_file()))
    }

    /// Returns the cluster's own kubeconfig. That of the user stays as it is.
    fn config(self, cache: &Path) -> PathBuf {
        cache.join(format!("demo/{self:?}.kubeconfig").to_lowercase())
    }

    fn run(self, words: &[&str]) -> Result<String> {
        let program = match self {
            Tool::Kind => tools::users_or_ours("kind")?.display().to_string(),
            Tool::K3d => "k3d".to_owned(),
        };
        must(&[&[&*program], words].concat())
    }

    /// Starts the cluster unless it exists, and returns its kubeconfig.
    pub(super) fn up(self) -> Result<PathBuf> {
        let config = self.config(&tools::cache_directory()?);
        let nodes = config.with_file_name("kind.yaml");
        files::write(&nodes, KIND_CONFIG)?;
        let [path, nodes] = [&config, &nodes].map(|path| path.display().to_string());
        let create = || match self {
            Tool::Kind => {
                let options = ["--name", NAME, "--kubeconfig", &path, "--config", &nodes];
                self.run(&[&["create", "cluster", "--wait", "5m"], &options[..]].concat())
            }
            Tool::K3d => {
                let options = ["--agents", "2", "--kubeconfig-update-default=false"];
                self.run(&[&["cluster", "create", NAME], &options[..]].concat())?;
                self.run(&["kubeconfig", "write", NAME, "--output", &path])
            }
        };
        if !config.is_file() {
            step("demo: starting a Kubernetes in Docker", create)?;
        }
        Ok(config)
    }

    /// Removes the cluster.
    pub(super) fn down(self) -> Result<()> {
        let config = self.config(&tools::cache_directory()?);
        let path = config.display().to_string();
        match self {
            Tool::Kind => {
                self.run(&["delete", "cluster", "--name", NAME, "--kubeconfig", &path])?
            }
            Tool::K3d => self.run(&["cluster", "delete", NAME])?,
        };
        Ok(std::fs::remove_file(config)?)
    }
}
