//! Installs programs from conda-forge with `micromamba`, which takes seconds instead of minutes.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};

use crate::command::on_path;
use crate::tools::cache;

/// A package of conda-forge.
pub(super) struct Package {
    pub(super) name: &'static str,
    pub(super) version: &'static str,
    /// The programs that we use.
    pub(super) programs: &'static [&'static str],
}

/// Version of Kubernetes, unless [`KUBERNETES_VERSION`] is set.
const KUBERNETES: &str = "1.34.3";

/// Environment variable with another version of Kubernetes that conda-forge has.
pub const KUBERNETES_VERSION: &str = "TOOLS_KUBERNETES_VERSION";

/// Ends the names of the programs of an etcd that is older than the one which is built.
const OLD_ETCD: &str = "-3.4";

/// All packages. conda-forge has no current etcd.
pub(super) const PACKAGES: &[Package] = &[
    package(
        "kubernetes-server",
        KUBERNETES,
        &["kube-apiserver", "kube-controller-manager", "kube-scheduler"],
    ),
    package("kubernetes-node", KUBERNETES, &["kubelet", "kube-proxy", "kubeadm"]),
    package("kubernetes-client", KUBERNETES, &["kubectl"]),
    package("kubernetes-helm", "4.2.0", &["helm"]),
    package("coredns", "1.8.4", &["coredns"]),
    package("etcd", "3.4.16", &["etcd-3.4", "etcdctl-3.4"]),
    package("cargo-deny", "0.19.0", &["cargo-deny"]),
    package("cargo-machete", "0.9.1", &["cargo-machete"]),
    package("actionlint", "1.7.12", &["actionlint"]),
    package("llvm-tools", "22.1.2", &["llvm-profdata"]),
    package("shellcheck", "0.11.0", &["shellcheck"]),
];

/// File that marks a complete installation. An environment cannot be moved into place instead,
/// because it contains its own path.
const COMPLETE: &str = "complete";

const fn package(
    name: &'static str,
    version: &'static str,
    programs: &'static [&'static str],
) -> Package {
    Package { name, version, programs }
}

/// Returns the package that has the program `name`.
pub(super) fn package_of(name: &str) -> Option<&'static Package> {
    PACKAGES.iter().find(|package| package.programs.contains(&name))
}

fn program(directory: &Path, name: &str) -> PathBuf {
    directory.join("prefix/bin").join(name.trim_end_matches(OLD_ETCD))
}

/// Returns whether packages can be installed here.
pub(super) fn is_possible() -> bool {
    on_path("micromamba").is_some()
}

impl Package {
    /// Returns whether it has programs of Kubernetes itself.
    pub(super) fn is_kubernetes(&self) -> bool {
        self.version == KUBERNETES
    }

    fn version(&self) -> String {
        let chosen = std::env::var(KUBERNETES_VERSION).ok().filter(|_| self.is_kubernetes());
        chosen.unwrap_or_else(|| self.version.to_owned())
    }

    /// Returns the path of its program `name`, if the package is installed.
    pub(super) fn installed(&self, name: &str) -> Result<Option<PathBuf>> {
        let directory = self.directory()?;
        Ok(directory.join(COMPLETE).is_file().then(|| program(&directory, name)))
    }

    /// Installs the package unless it is there, and returns the path of its program `name`.
    pub(super) fn install(&self, name: &str) -> Result<PathBuf> {
        let directory = self.directory()?;
        let _lock = cache::lock(&directory)?;
        let complete = directory.join(COMPLETE);
        if !complete.is_file() {
            self.create(&directory.join("prefix")).with_context(|| {
                format!("cannot install {} {} from conda-forge", self.name, self.version())
            })?;
            fs::write(&complete, "")
                .with_context(|| format!("cannot write {}", complete.display()))?;
        }
        Ok(program(&directory, name))
    }

    fn create(&self, prefix: &Path) -> Result<()> {
        eprintln!("tools: installing {} {} from conda-forge", self.name, self.version());
        if prefix.exists() {
            // A run was killed while it installed the package.
            fs::remove_dir_all(prefix)
                .with_context(|| format!("cannot remove {}", prefix.display()))?;
        }
        let output = Command::new("micromamba")
            .args(["create", "--quiet", "--yes", "--override-channels"])
            .args(["--channel", "conda-forge", "--prefix"])
            .arg(prefix)
            .arg(format!("{}=={}", self.name, self.version()))
            .stdin(Stdio::null())
            .output()
            .context("cannot run `micromamba`")?;
        let errors = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "micromamba failed: {}", errors.trim());
        Ok(())
    }

    fn directory(&self) -> Result<PathBuf> {
        let name = format!("{}-{}", self.name, self.version());
        Ok(cache::directory()?.join("tools").join("conda-forge").join(name))
    }
}
