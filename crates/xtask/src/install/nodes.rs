//! The nodes of a Kubernetes: their architectures, and how images are loaded into them.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use clap::ValueEnum as _;
use serde_json::Value;

use super::operator::Kubernetes;
use crate::arch::Arch;
use crate::command::on_path;
use crate::image::Quality;
use crate::kubernetes;
use crate::run::must;
use crate::tools;
use crate::workspace::Workspace;

/// What an installation needs to know about the nodes.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Nodes {
    /// Architectures of the nodes with Linux, or why they are unknown.
    found: Result<BTreeSet<String>, String>,
    pub(super) loader: Option<Loader>,
}

/// A tool that loads images into the nodes of its cluster with this name.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Loader {
    Kind(String),
    K3d(String),
    Minikube(String),
    /// `cargo xtask cluster`, with its directory.
    Local(PathBuf),
}

impl Nodes {
    pub(super) fn of(kubernetes: &Kubernetes) -> Result<Nodes> {
        let mut nodes = match kubernetes.ask(&["get", "nodes", "--output=json"]) {
            Ok(text) => Nodes::listed(&text.parse().context("kubectl prints no JSON")?),
            Err(error) => Nodes { found: Err(format!("{error:#}")), loader: None },
        };
        let directory = kubernetes.config().and_then(|path| Some(path.parent()?.to_owned()));
        let local = directory.filter(|directory| directory.join("cluster.json").is_file());
        nodes.loader = nodes.loader.or(local.map(Loader::Local));
        Ok(nodes)
    }

    fn listed(list: &Value) -> Nodes {
        let nodes = || list["items"].as_array().into_iter().flatten();
        let systems = nodes().map(|node| &node["status"]["nodeInfo"]);
        let systems = systems.filter(|system| system["operatingSystem"] == "linux");
        let found = systems.filter_map(|system| Some(system["architecture"].as_str()?.to_owned()));
        let found: BTreeSet<String> = found.collect();
        let found =
            if found.is_empty() { Err("there is none with Linux".into()) } else { Ok(found) };
        Nodes { found, loader: nodes().find_map(Loader::of) }
    }

    /// Returns the architectures to build for.
    ///
    /// # Errors
    ///
    /// If one of them cannot be built here. Pods would fail on its nodes.
    pub(super) fn architectures(&self, asked: &[Arch], quality: &Quality) -> Result<Vec<Arch>> {
        const REMEDY: &str = "name the architectures with --arch, and keep the pods off other \
                              nodes with nodeSelector in the chart and in spec.podTemplate";
        let wanted: BTreeSet<Arch> = match (asked, &self.found) {
            ([], Err(why)) => {
                bail!("cannot tell the architecture of the nodes ({why}): use --arch")
            }
            ([], Ok(found)) => {
                let parse = |name: &String| {
                    let arch = Arch::from_str(name, false).ok();
                    arch.with_context(|| format!("Holdfast does not run on {name}: {REMEDY}"))
                };
                found.iter().map(parse).collect::<Result<_>>()?
            }
            (asked, _) => asked.iter().copied().collect(),
        };
        if let Some(obstacle) = wanted.iter().find_map(|arch| quality.obstacle(*arch)) {
            ensure!(wanted.len() == 1, "{obstacle}; or {REMEDY}");
            bail!("{obstacle}");
        }
        Ok(wanted.into_iter().collect())
    }
}

impl Loader {
    /// Recognizes the tool that has created a node.
    fn of(node: &Value) -> Option<Loader> {
        let provider = node["spec"]["providerID"].as_str().unwrap_or_default();
        // kind://RUNTIME/CLUSTER/NODE
        if let Some(path) = provider.strip_prefix("kind://") {
            return Some(Loader::Kind(path.split('/').nth(1)?.to_owned()));
        }
        // k3s://k3d-CLUSTER-server-0
        if let Some((cluster, _)) =
            provider.strip_prefix("k3s://k3d-").and_then(|name| name.rsplit_once("-server-"))
        {
            return Some(Loader::K3d(cluster.to_owned()));
        }
        let profile = node["metadata"]["labels"]["minikube.k8s.io/name"].as_str()?;
        Some(Loader::Minikube(profile.to_owned()))
    }

    /// Returns the tool's command line, without the archive at its end.
    fn words(&self) -> Vec<&str> {
        match self {
            Loader::Kind(name) => vec!["kind", "load", "image-archive", "--name", name],
            Loader::K3d(name) => vec!["k3d", "image", "import", "--cluster", name],
            Loader::Minikube(name) => vec!["minikube", "image", "load", "--profile", name],
            Loader::Local(_) => Vec::new(),
        }
    }

    /// Returns the path of the tool.
    fn program(name: &str) -> Result<PathBuf> {
        let built = if name == "kind" { tools::path_if_there(name)? } else { None };
        on_path(name).or(built).with_context(|| {
            format!(
                "this Kubernetes is {name}, which is not on PATH: install it, or use --registry"
            )
        })
    }

    /// Fails if the tool is missing.
    pub(super) fn check(&self) -> Result<()> {
        self.words().first().map_or(Ok(()), |name| Loader::program(name).map(drop))
    }

    pub(super) fn load(&self, workspace: &Workspace, archives: &[PathBuf]) -> Result<()> {
        let text = |path: &Path| path.display().to_string();
        if let Loader::Local(directory) = self {
            return kubernetes::load(workspace, archives, Some(text(directory)));
        }
        let words = self.words();
        let program = text(&Loader::program(words[0])?);
        let load =
            |archive: &PathBuf| must(&[&[&*program], &words[1..], &[&text(archive)]].concat());
        archives.iter().try_for_each(|archive| load(archive).map(drop))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn tools_are_recognized_by_their_nodes() {
        let line = |node: Value| Loader::of(&node).map(|loader| loader.words().join(" "));
        let provided = |id: &str| line(json!({"spec": {"providerID": id}}));
        assert_eq!(
            provided("kind://podman/a-b/a-b-worker").unwrap(),
            "kind load image-archive --name a-b"
        );
        assert_eq!(provided("k3s://k3d-a-b-server-0").unwrap(), "k3d image import --cluster a-b");
        assert_eq!(
            line(json!({"metadata": {"labels": {"minikube.k8s.io/name": "p"}}})).unwrap(),
            "minikube image load --profile p"
        );
        assert_eq!((provided("k3s://web-server-1"), provided("aws:///eu-1a/i-1")), (None, None));
    }

    #[test]
    fn every_architecture_of_linux_nodes_must_be_built() {
        let host = Arch::HOST.to_string();
        let of = |others: &[(&str, &str)], asked: &[Arch]| {
            let node = |(system, arch): &(&str, &str)| {
                let system = json!({"operatingSystem": system, "architecture": arch});
                json!({"status": {"nodeInfo": system}})
            };
            let items: Vec<Value> = others.iter().chain(&[("linux", &*host)]).map(node).collect();
            let found =
                Nodes::listed(&json!({ "items": items })).architectures(asked, &Quality::FAST);
            found.map_err(|error| error.to_string())
        };
        assert_eq!(of(&[("windows", "386")], &[]), Ok(vec![Arch::HOST]));
        assert!(of(&[("linux", "s390x")], &[]).unwrap_err().contains("does not run on s390x"));
        let both = [("linux", "arm64"), ("linux", "amd64")];
        assert!(of(&both, &[]).unwrap_err().contains("name the architectures with --arch"));
        assert_eq!(of(&both, &[Arch::HOST]), Ok(vec![Arch::HOST]));
    }
}
