//! Addresses, names and state directory of the local cluster.
//!
//! ```text
//! STATE/                cluster.json    description of the cluster, written before the start
//!                       lock            held by the command that changes the cluster
//!                       kubeconfig      for users
//!                       pids/NAME       "PID START-TIME" of each process that was started
//!                       logs/NAME.log
//!                       certificates/   a certificate authority and its certificates
//!                       store/          data of the API server's store
//!                       nodes/node-1/   containerd, kubelet, CNI, and the local volumes
//! ```

use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use xtask::run::Kubectl;

/// The host's bridge that connects the nodes. If it exists, there is a cluster.
pub(super) const BRIDGE: &str = "holdfast0";
/// Environment variable. If it is set, nodes, pods and services have only IPv6 addresses.
pub(crate) const IPV6: &str = "TESTS_IPV6";
/// Port of the API server.
pub(super) const API_PORT: u16 = 6443;
/// Maximum number of nodes. Their addresses end in 11 and above.
const NODES_MAX: u64 = 20;
/// Number of local volumes of each node.
pub(super) const VOLUMES_PER_NODE: u32 = 8;

/// The addresses of a cluster.
#[derive(Debug)]
pub(crate) struct Addresses {
    pub(crate) is_ipv6: bool,
    /// The host's address on the bridge, for the API server and DNS.
    pub(crate) host: &'static str,
    /// Length of the prefix of the nodes' network, and of each node's subnet for pods.
    pub(super) prefix_bits: u8,
    /// Network of the pods. Each node has a subnet of it.
    pub(super) pods: &'static str,
    /// Network of the services.
    pub(super) services: &'static str,
    /// Address of the API server's service.
    pub(super) api_service: &'static str,
    /// Address of the DNS service.
    pub(super) dns: &'static str,
    /// The address that stands for all.
    pub(super) any: &'static str,
}

/// Returns the addresses of the family that [`IPV6`] selects.
pub(crate) fn addresses() -> &'static Addresses {
    match std::env::var_os(IPV6) {
        None => &Addresses {
            is_ipv6: false,
            host: "10.123.0.1",
            prefix_bits: 24,
            pods: "10.124.0.0/16",
            services: "10.0.0.0/24",
            api_service: "10.0.0.1",
            dns: "10.0.0.10",
            any: "0.0.0.0",
        },
        Some(_) => &Addresses {
            is_ipv6: true,
            host: "fd7b:123::1",
            prefix_bits: 64,
            pods: "fd7b:124::/56",
            services: "fd7b:125::/112",
            api_service: "fd7b:125::1",
            dns: "fd7b:125::10",
            any: "::",
        },
    }
}

/// Returns an address with a port, as in a URL.
pub(crate) fn with_port(address: &str, port: u16) -> String {
    if address.contains(':') { format!("[{address}]:{port}") } else { format!("{address}:{port}") }
}

/// State directory of a cluster.
#[derive(Clone, Debug)]
pub(crate) struct State {
    /// Absolute path.
    pub(crate) directory: PathBuf,
}

impl State {
    /// Returns a path below the directory.
    pub(crate) fn path(&self, below: &str) -> PathBuf {
        self.directory.join(below)
    }

    /// Returns the path of the kubeconfig file for clients.
    pub(crate) fn kubeconfig(&self) -> PathBuf {
        self.path("kubeconfig")
    }

    /// Returns `program` with the options that select this cluster.
    pub(crate) fn kubectl(&self, program: &Path) -> Kubectl {
        let options =
            [("kubeconfig", self.kubeconfig()), ("cache-dir", self.path("kubectl-cache"))];
        let options = options.map(|(name, path)| format!("--{name}={}", path.display()));
        Kubectl::new(program, options.into())
    }

    /// Returns the path of a certificate or its key.
    pub(crate) fn certificate(&self, name: &str, extension: &str) -> String {
        self.path("certificates").join(format!("{name}.{extension}")).display().to_string()
    }
}

/// A node, identified by its number from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Node(pub(crate) u64);

impl Node {
    /// Returns the nodes of a cluster with `count` nodes.
    pub(super) fn all(count: u64) -> Result<Vec<Node>> {
        ensure!(
            (1..=NODES_MAX).contains(&count),
            "a cluster has 1 to {NODES_MAX} nodes, not {count}"
        );
        Ok((1..=count).map(Node).collect())
    }

    /// Finds a node by its name, in a cluster with `count` nodes.
    pub(super) fn named(name: &str, count: u64) -> Result<Node> {
        let nodes = Node::all(count)?;
        let found = nodes.iter().find(|node| node.name() == name);
        let known: Vec<String> = nodes.iter().map(|node| node.name()).collect();
        ensure!(found.is_some(), "unknown node `{name}`; the nodes are {}", known.join(", "));
        Ok(found.copied().unwrap_or(Node(1)))
    }

    /// Returns the node's name in Kubernetes.
    pub(crate) fn name(self) -> String {
        format!("node-{}", self.0)
    }

    /// Returns the node's address.
    pub(super) fn address(self) -> String {
        format!("{}{}", addresses().host.trim_end_matches('1'), 10 + self.0)
    }

    /// Returns the name of the node's network namespace.
    pub(super) fn namespace(self) -> String {
        format!("holdfast-{}", self.name())
    }

    /// Returns the file with which `nsenter` enters the node's network namespace.
    pub(super) fn namespace_file(self) -> PathBuf {
        Path::new("/run/netns").join(self.namespace())
    }

    /// Returns the name of the host's end of the node's link ("cable") to the bridge.
    pub(super) fn cable(self) -> String {
        format!("hf-node{}", self.0)
    }

    /// Returns the control group of the node's pods, without the leading slash.
    pub(super) fn control_group(self) -> String {
        format!("holdfast-{}", self.name())
    }

    /// Returns the node's directory.
    pub(super) fn directory(self, state: &State) -> PathBuf {
        state.path("nodes").join(self.name())
    }

    /// Returns the socket of the node's containerd.
    pub(crate) fn socket(self, state: &State) -> String {
        self.directory(state).join("containerd.sock").display().to_string()
    }

    /// Returns the recorded name of one of the node's processes, for example `kubelet`.
    pub(super) fn process(self, program: &str) -> String {
        format!("{}-{program}", self.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn node_is_found_by_its_name_and_another_is_refused() {
        assert_eq!(Node::named("node-2", 3).unwrap(), Node(2));
        let error = Node::named("node-4", 3).expect_err("the cluster has three nodes").to_string();
        assert_eq!(error, "unknown node `node-4`; the nodes are node-1, node-2, node-3");
    }

    #[test]
    fn name_of_a_cable_is_short_enough_for_the_kernel() {
        for node in Node::all(NODES_MAX).unwrap() {
            assert!(node.cable().len() <= 15, "{}", node.cable());
        }
        assert!(Node::all(NODES_MAX + 1).is_err(), "there are no addresses for more nodes");
    }
}
