//! A node: containerd, kubelet and kube-proxy in a network namespace.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};
use xtask::run::{may, must, wait_for};

use crate::cluster::files;
use crate::cluster::layout::{Node, State, VOLUMES_PER_NODE};
use crate::cluster::process::{self, Program, Stop};
use crate::cluster::programs::Programs;
use crate::cluster::{network, pause};

const CONTAINERD_LIMIT: Duration = Duration::from_secs(30);
/// Programs of a node, in the order in which they start.
const PROGRAMS: [&str; 3] = ["containerd", "kubelet", "kube-proxy"];

/// Creates the directories of a node and writes the configuration of its programs.
pub(super) fn write_files(state: &State, node: Node) -> Result<()> {
    let directory = node.directory(state);
    for below in ["cni", "pod-logs", "kubelet", "volumes"] {
        make_directory(&directory.join(below))?;
    }
    for number in 0..VOLUMES_PER_NODE {
        make_directory(Path::new(&files::volume_directory(state, node, number)))?;
    }
    let name = node.name();
    let client = directory.join("kubelet.kubeconfig");
    let proxy_client = directory.join("kube-proxy.kubeconfig").display().to_string();
    let texts = [
        (client, files::kubeconfig(state, &name)),
        (directory.join("kube-proxy.kubeconfig"), files::kubeconfig(state, "proxy")),
        (directory.join("kubelet.yaml"), files::kubelet(state, node)),
        (directory.join("kube-proxy.yaml"), files::proxy(node, &proxy_client)),
        (directory.join("containerd.toml"), files::containerd(state, node)),
        (directory.join("resolv.conf"), String::new()),
    ];
    for (path, text) in texts {
        fs::write(&path, text).with_context(|| format!("cannot write {}", path.display()))?;
    }
    Ok(())
}

fn make_directory(path: &Path) -> Result<()> {
    fs::create_dir_all(path)
        .with_context(|| format!("cannot create the directory {}", path.display()))
}

/// Starts the programs of a node.
pub(super) fn start(state: &State, programs: &Programs, node: Node) -> Result<()> {
    process::make_control_groups(node)?;
    start_containerd(state, programs, node)?;
    let directory = node.directory(state);
    let file = |name: &str| directory.join(name).display().to_string();
    let kubelet = Program {
        name: node.process("kubelet"),
        path: &programs.kubelet,
        arguments: vec![
            format!("--hostname-override={}", node.name()),
            format!("--kubeconfig={}", file("kubelet.kubeconfig")),
            format!("--config={}", file("kubelet.yaml")),
            format!("--root-dir={}", file("kubelet")),
            format!("--cert-dir={}", file("kubelet/pki")),
            format!("--node-ip={}", node.address()),
        ],
        node: Some(node),
    };
    process::start(state, &kubelet)?;
    let proxy = Program {
        name: node.process("kube-proxy"),
        path: &programs.kube_proxy,
        arguments: vec![format!("--config={}", file("kube-proxy.yaml"))],
        node: Some(node),
    };
    process::start(state, &proxy)
}

/// Starts containerd, waits until it answers, and loads the pause image.
fn start_containerd(state: &State, programs: &Programs, node: Node) -> Result<()> {
    let name = node.process("containerd");
    let config = node.directory(state).join("containerd.toml").display().to_string();
    // It pulls only from a registry with a certificate of the cluster's own authority.
    let mut arguments = vec![format!("SSL_CERT_FILE={}", state.certificate("ca", "crt"))];
    if let Some(directory) = &programs.containerd {
        let path = std::env::var("PATH").unwrap_or_default();
        arguments.push(format!("PATH={}:{path}", directory.display()));
    }
    arguments.extend(["containerd".to_owned(), "--config".to_owned(), config]);
    let containerd =
        Program { name: name.clone(), path: Path::new("env"), arguments, node: Some(node) };
    process::start(state, &containerd)?;
    let socket = node.socket(state);
    wait_for(&name, CONTAINERD_LIMIT, || {
        process::ensure_running(state, &name)?;
        Ok(must(&["ctr", "-a", &socket, "version"]).ok())
    })?;
    load(state, node, &pause::archive(state)?)
}

/// Loads an image on a node.
pub(super) fn load(state: &State, node: Node, archive: &Path) -> Result<()> {
    let archive = archive.display().to_string();
    let socket = node.socket(state);
    // Only imports the image. The first pod unpacks it.
    must(&["ctr", "-a", &socket, "-n", "k8s.io", "images", "import", &archive])?;
    Ok(())
}

/// Removes all images from a node, except for the pause image.
pub(super) fn unload(state: &State, node: Node) -> Result<()> {
    let socket = node.socket(state);
    let ctr =
        |words: &[&str]| must(&[&["ctr", "-a", &socket, "-n", "k8s.io", "images"], words].concat());
    let names = ctr(&["list", "--quiet"])?;
    let mut ours = names.lines().filter(|name| name.contains("/holdfast"));
    ours.try_for_each(|name| ctr(&["remove", name]).map(drop))
}

/// Writes the CNI configuration with the node's subnet of the pod network.
pub(super) fn set_subnet(state: &State, node: Node, subnet: &str) -> Result<()> {
    let path = node.directory(state).join("cni").join("10-holdfast.conflist");
    fs::write(&path, files::cni(state, node, subnet))
        .with_context(|| format!("cannot write {}", path.display()))
}

/// Kills everything on a node, like a power failure. Its disk stays.
pub(super) fn kill(state: &State, node: Node) -> Result<()> {
    let names: Vec<String> = PROGRAMS.iter().map(|program| node.process(program)).collect();
    process::stop(state, &names, Stop::AtOnce)?;
    process::kill_containers(state, node)?;
    process::remove_control_groups(node);
    unmount_below(&node.directory(state));
    network::disconnect_pods(node);
    // State of containerd about processes that no longer exist. A reboot would clear it as well.
    for below in ["run", "addresses"] {
        let _ = fs::remove_dir_all(node.directory(state).join(below));
    }
    Ok(())
}

/// Deletes the data on all local volumes of a node.
pub(super) fn wipe_volumes(state: &State, node: Node) -> Result<()> {
    for number in 0..VOLUMES_PER_NODE {
        wipe_volume(Path::new(&files::volume_directory(state, node, number)))?;
    }
    Ok(())
}

/// Empties a local volume.
pub(super) fn wipe_volume(directory: &Path) -> Result<()> {
    if directory.exists() {
        fs::remove_dir_all(directory)
            .with_context(|| format!("cannot remove {}", directory.display()))?;
    }
    make_directory(directory)
}

/// Disconnects a node and kills everything on it.
pub(super) fn lose(state: &State, node: Node) -> Result<()> {
    network::disconnect(node);
    kill(state, node)
}

/// Unmounts everything below `directory`, innermost first.
pub(super) fn unmount_below(directory: &Path) {
    let mounts = fs::read_to_string("/proc/self/mounts").unwrap_or_default();
    for place in mount_points_below(&mounts, &directory.display().to_string()) {
        may(&["umount", "--lazy", &place]);
    }
}

/// Returns the mount points below `directory`, innermost first. `mounts` has the format of
/// `/proc/self/mounts`.
fn mount_points_below(mounts: &str, directory: &str) -> Vec<String> {
    let below = format!("{directory}/");
    let mut places: Vec<String> = mounts
        .lines()
        .filter_map(|line| line.split(' ').nth(1))
        // The kernel writes a space as an octal escape.
        .map(|place| place.replace("\\040", " "))
        .filter(|place| place.starts_with(&below))
        .collect();
    // Later mounts may cover earlier ones.
    places.reverse();
    places.sort_by_key(|place| std::cmp::Reverse(place.matches('/').count()));
    places
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn innermost_mount_goes_first_and_others_stay() {
        let mounts = "tmpfs /s/a tmpfs rw 0 0\nproc /proc proc rw 0 0\noverlay /s/a/b/c o rw 0 0\n\
                      tmpfs /s/a\\040b tmpfs rw 0 0\ntmpfs /sa tmpfs rw 0 0\n";
        assert_eq!(mount_points_below(mounts, "/s"), ["/s/a/b/c", "/s/a b", "/s/a"]);
    }
}
