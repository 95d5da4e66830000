//! Programs of the cluster, and requirements of the machine.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use xtask::run::must;
use xtask::tools;

/// Required programs or files, and the Debian packages that contain them.
const PACKAGES: &[(&str, &str)] = &[
    ("containerd", "containerd"),
    ("ctr", "containerd"),
    ("runc", "runc"),
    ("/usr/lib/cni/ptp", "containernetworking-plugins"),
    ("iptables", "iptables"),
    ("nft", "nftables"),
    ("conntrack", "conntrack"),
    ("ip", "iproute2"),
    ("nsenter", "util-linux"),
];

/// Programs from the cache of tools.
#[derive(Clone, Debug)]
pub(crate) struct Programs {
    pub(super) api_server: PathBuf,
    pub(super) controller_manager: PathBuf,
    pub(super) scheduler: PathBuf,
    pub(super) kubelet: PathBuf,
    pub(super) kube_proxy: PathBuf,
    pub(super) coredns: PathBuf,
    /// Directory with containerd and its shim, unless Debian's are new enough.
    pub(super) containerd: Option<PathBuf>,
    pub(crate) kubectl: PathBuf,
}

impl Programs {
    /// Returns the paths of the programs, and builds missing ones.
    pub(crate) fn find_or_build() -> Result<Programs> {
        let path = |name| tools::path_or_build(name);
        Ok(Programs {
            api_server: path("kube-apiserver")?,
            controller_manager: path("kube-controller-manager")?,
            scheduler: path("kube-scheduler")?,
            kubelet: path("kubelet")?,
            kube_proxy: path("kube-proxy")?,
            coredns: path("coredns")?,
            containerd: containerd()?,
            kubectl: path("kubectl")?,
        })
    }
}

/// Builds the containerd that Kubernetes needs if it is built too, and returns its directory.
fn containerd() -> Result<Option<PathBuf>> {
    if tools::is_prebuilt("kubelet")? {
        return Ok(None);
    }
    tools::path_or_build("containerd-shim-runc-v2")?;
    Ok(tools::path_or_build("containerd")?.parent().map(Path::to_owned))
}

/// Checks that a cluster can be started here. With `install`, installs missing packages first.
///
/// # Errors
///
/// If anything is missing. The error lists every problem with its remedy.
pub(crate) fn check(install: bool) -> Result<()> {
    let packages = missing_packages();
    if install && !packages.is_empty() && is_root() && is_there("apt-get") {
        eprintln!("installing {}", packages.join(" "));
        must(&["apt-get", "update", "-qq"])?;
        let mut words =
            vec!["env", "DEBIAN_FRONTEND=noninteractive", "apt-get", "install", "-qq", "-y"];
        words.push("--no-install-recommends");
        words.extend(&packages);
        must(&words).context("cannot install the packages")?;
    }
    let problems = problems();
    ensure!(problems.is_empty(), "cannot start a local cluster here:\n- {}", problems.join("\n- "));
    Ok(())
}

/// Returns all problems, each with its remedy.
pub(crate) fn problems() -> Vec<String> {
    let mut problems = Vec::new();
    if !cfg!(target_os = "linux") {
        problems.push("nodes are Linux network namespaces; run this on Linux".into());
    }
    if !is_root() {
        problems.push("namespaces and containers need root; run this as root".into());
    }
    let packages = missing_packages();
    if !packages.is_empty() {
        problems.push(format!(
            "packages are missing; run `apt-get install {}` (`cluster up --install` does it)",
            packages.join(" ")
        ));
    }
    if !is_there("go") && !tools_are_built() {
        problems.push(
            "Kubernetes' programs are missing; install micromamba, which gets them from \
             conda-forge, or Go 1.26 or later, which builds them in a quarter of an hour"
                .into(),
        );
    }
    let hierarchies = ["/sys/fs/cgroup/cgroup.controllers", "/sys/fs/cgroup/memory"];
    if !hierarchies.iter().any(|path| Path::new(path).exists()) {
        problems.push(
            "control groups are not mounted at /sys/fs/cgroup; boot a kernel with CONFIG_MEMCG, or \
             mount them: `mount -t cgroup2 none /sys/fs/cgroup`"
                .into(),
        );
    }
    let filesystems = std::fs::read_to_string("/proc/filesystems").unwrap_or_default();
    if !filesystems.contains("overlay") && must(&["modprobe", "overlay"]).is_err() {
        problems.push("the kernel has no overlay file system (CONFIG_OVERLAY_FS)".into());
    }
    problems
}

fn tools_are_built() -> bool {
    ["kube-apiserver", "kubelet", "coredns"].iter().all(|name| {
        tools::is_prebuilt(name).unwrap_or(false)
            || tools::path_if_there(name).is_ok_and(|path| path.is_some())
    })
}

fn missing_packages() -> Vec<&'static str> {
    let mut packages: Vec<&str> = PACKAGES
        .iter()
        .filter(|(program, _)| !is_there(program))
        .map(|(_, package)| *package)
        .collect();
    packages.dedup();
    packages
}

/// Returns whether a program is on PATH, or a file exists.
fn is_there(program: &str) -> bool {
    if program.starts_with('/') {
        return Path::new(program).exists();
    }
    let paths = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&paths).any(|directory| directory.join(program).is_file())
}

fn is_root() -> bool {
    must(&["id", "-u"]).is_ok_and(|text| text.trim() == "0")
}
