//! The flags that every member of a local cluster has.

use std::path::Path;

/// Name, data directory and addresses of a member.
#[derive(Clone, Copy, Debug)]
pub struct Flags<'a> {
    /// Its name in the cluster.
    pub name: &'a str,
    /// Its data directory.
    pub data: &'a Path,
    /// URL on which it serves clients.
    pub client_url: &'a str,
    /// URL on which it listens for peers.
    pub peer_url: &'a str,
    /// URL under which peers reach it.
    pub advertised_peer_url: &'a str,
    /// URL of its metrics and health pages.
    pub metrics_url: &'a str,
    /// Token of a new cluster.
    pub token: &'a str,
}

impl Flags<'_> {
    /// Returns the arguments for etcd or Holdfast.
    #[must_use]
    pub fn words(&self) -> Vec<String> {
        vec![
            format!("--name={}", self.name),
            format!("--data-dir={}", self.data.display()),
            format!("--listen-client-urls={}", self.client_url),
            format!("--advertise-client-urls={}", self.client_url),
            format!("--listen-peer-urls={}", self.peer_url),
            format!("--initial-advertise-peer-urls={}", self.advertised_peer_url),
            format!("--listen-metrics-urls={}", self.metrics_url),
            format!("--initial-cluster-token={}", self.token),
        ]
    }
}

/// Returns the arguments with which these members, each `NAME=PEER_URL`, create a cluster.
#[must_use]
pub fn new_cluster(members: &[String]) -> Vec<String> {
    vec![
        format!("--initial-cluster={}", members.join(",")),
        "--initial-cluster-state=new".to_owned(),
    ]
}
