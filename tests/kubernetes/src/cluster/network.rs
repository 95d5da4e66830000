//! The bridge, and for each node a network namespace with a link to it.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use xtask::run::{may, must};

use crate::cluster::layout::{BRIDGE, Node, addresses};

/// The host's IP forwarding setting.
const FORWARD: &str = "/proc/sys/net/ipv4/ip_forward";
/// The same for IPv6.
const FORWARD_IPV6: &str = "/proc/sys/net/ipv6/conf/all/forwarding";

/// Returns whether the bridge of a cluster exists.
pub(super) fn is_there() -> bool {
    Path::new("/sys/class/net").join(BRIDGE).exists()
}

/// Creates the bridge, and enables forwarding if the cluster has IPv4. That of IPv6 stays as it is,
/// because the host would stop configuring its own addresses.
pub(super) fn make_bridge() -> Result<()> {
    must(&["ip", "link", "add", BRIDGE, "type", "bridge"])?;
    add_address(&[], addresses().host, BRIDGE)?;
    must(&["ip", "link", "set", BRIDGE, "up"])?;
    if addresses().is_ipv6 { Ok(()) } else { set_forwarding("1") }
}

/// Gives a device an address in the nodes' network. `options` are those of `ip`.
fn add_address(options: &[&str], address: &str, device: &str) -> Result<()> {
    let address = format!("{address}/{}", addresses().prefix_bits);
    // Otherwise the address could not be used for a second.
    let flags: &[&str] = if addresses().is_ipv6 { &["nodad"] } else { &[] };
    must(&[&["ip"], options, &["address", "add", &address, "dev", device], flags].concat())
        .map(drop)
}

/// Returns the host's IP forwarding setting.
pub(super) fn forwarding() -> Result<String> {
    let text = fs::read_to_string(FORWARD).with_context(|| format!("cannot read {FORWARD}"))?;
    Ok(text.trim().to_owned())
}

/// Changes the host's IP forwarding setting.
pub(super) fn set_forwarding(value: &str) -> Result<()> {
    fs::write(FORWARD, value).with_context(|| format!("cannot write {FORWARD}"))
}

/// Creates the network namespace of a node and connects it.
pub(super) fn make_node(node: Node) -> Result<()> {
    let namespace = node.namespace();
    must(&["ip", "netns", "add", &namespace])?;
    must(&["ip", "-n", &namespace, "link", "set", "lo", "up"])?;
    let forward = if addresses().is_ipv6 { FORWARD_IPV6 } else { FORWARD };
    let file = format!("--net={}", node.namespace_file().display());
    must(&["nsenter", &file, "sh", "-c", &format!("echo 1 > {forward}")])?;
    connect(node)
}

/// Connects a node to the bridge. The caller must then set the routes to the other nodes again.
pub(super) fn connect(node: Node) -> Result<()> {
    let (namespace, cable) = (node.namespace(), node.cable());
    must(&[
        "ip", "link", "add", &cable, "type", "veth", "peer", "name", "eth0", "netns", &namespace,
    ])?;
    must(&["ip", "link", "set", &cable, "master", BRIDGE, "up"])?;
    add_address(&["-n", &namespace], &node.address(), "eth0")?;
    must(&["ip", "-n", &namespace, "link", "set", "eth0", "up"])?;
    must(&["ip", "-n", &namespace, "route", "replace", "default", "via", addresses().host])?;
    Ok(())
}

/// Disconnects a node from the bridge, if it is connected.
pub(super) fn disconnect(node: Node) {
    may(&["ip", "link", "delete", &node.cable()]);
}

/// Removes the links from a node to its pods. The kernel would also remove them, but later: a new
/// pod with the address of an old one would then lose its route together with the old link.
pub(super) fn disconnect_pods(node: Node) {
    let namespace = node.namespace();
    let links = must(&["ip", "-n", &namespace, "-o", "link"]).unwrap_or_default();
    for name in links.lines().filter_map(|line| line.split(": ").nth(1)) {
        let name = name.split('@').next().unwrap_or(name);
        if name.starts_with("veth") {
            may(&["ip", "-n", &namespace, "link", "delete", name]);
        }
    }
}

/// Returns whether a node is connected to the bridge.
pub(super) fn is_connected(node: Node) -> bool {
    Path::new("/sys/class/net").join(node.cable()).exists()
}

/// Sets routes to the pod subnets of all connected nodes, on the host and on each connected node.
pub(super) fn route(subnets: &[(Node, String)]) -> Result<()> {
    let connected: Vec<&(Node, String)> =
        subnets.iter().filter(|(node, _)| is_connected(*node)).collect();
    for (node, subnet) in &connected {
        must(&["ip", "route", "replace", subnet, "via", &node.address()])?;
        for (other, _) in connected.iter().filter(|(other, _)| other != node) {
            let namespace = other.namespace();
            let address = node.address();
            must(&["ip", "-n", &namespace, "route", "replace", subnet, "via", &address])?;
        }
    }
    Ok(())
}

/// Removes the namespaces, links and the bridge. Ignores missing ones.
pub(super) fn remove(nodes: &[Node]) {
    for node in nodes {
        disconnect(*node);
        may(&["ip", "netns", "delete", &node.namespace()]);
    }
    may(&["ip", "link", "delete", BRIDGE]);
}
