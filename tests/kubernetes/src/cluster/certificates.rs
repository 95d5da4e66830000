//! Creates a certificate authority, and the certificates of the cluster's programs.

use std::fs;

use anyhow::{Context, Result};
use certificates::{Authority, Request};

use crate::cluster::layout::{Node, State, addresses};

/// Creates all certificates and keys.
pub(super) fn write_all(state: &State, nodes: &[Node]) -> Result<()> {
    let directory = state.path("certificates");
    fs::create_dir_all(&directory)
        .with_context(|| format!("cannot create the directory {}", directory.display()))?;
    let authority = Authority::new("holdfast")?;
    authority.identity().write(&directory, "ca")?;
    for (file, request) in requests(nodes) {
        let signed = authority.sign(&request);
        signed
            .with_context(|| format!("cannot create the certificate {file}"))?
            .write(&directory, &file)?;
    }
    // Service accounts need only a key pair. The public key is in the file that otherwise holds the
    // certificate.
    certificates::write_key_pair(&directory.join("accounts.crt"), &directory.join("accounts.key"))
}

/// Returns the certificates to create, each with its file name without extension.
fn requests(nodes: &[Node]) -> Vec<(String, Request)> {
    let api_hosts = [
        "kubernetes",
        "kubernetes.default",
        "kubernetes.default.svc",
        "kubernetes.default.svc.cluster.local",
        "localhost",
        "127.0.0.1",
        addresses().api_service,
        addresses().host,
    ];
    let control_plane = [
        ("admin", Request::client("admin").organization("system:masters")),
        ("kubelet-client", Request::client("kube-apiserver").organization("system:masters")),
        ("controller-manager", Request::client("system:kube-controller-manager")),
        ("scheduler", Request::client("system:kube-scheduler")),
        ("proxy", Request::client("system:kube-proxy")),
        ("apiserver", Request::server(api_hosts).common_name("kube-apiserver")),
    ];
    let mut all = Vec::from(control_plane.map(|(file, request)| (file.to_owned(), request)));
    for node in nodes {
        let name = node.name();
        let user = format!("system:node:{name}");
        let server = Request::server([name.clone(), node.address()]).common_name(&user);
        all.push((format!("{name}-server"), server.organization("system:nodes")));
        all.push((name, Request::client(&user).organization("system:nodes")));
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kubelet_is_known_as_a_node_of_its_group() {
        let all = requests(&[Node(2)]);
        let find = |name: &str| all.iter().find(|(file, _)| file == name).map(|(_, found)| found);
        let client = find("node-2").expect("each node has a client certificate");
        assert_eq!(client.common_name.as_deref(), Some("system:node:node-2"));
        assert_eq!(client.organization.as_deref(), Some("system:nodes"));
        let server = find("node-2-server").expect("each node has a server certificate");
        assert_eq!(server.hosts, ["node-2", "10.123.0.12"]);
    }
}
