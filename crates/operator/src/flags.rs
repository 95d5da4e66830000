//! The operator's command line.

use std::net::SocketAddr;

use clap::{Args, Parser, Subcommand, ValueEnum};
use planner::crd::RaftClusterSpec;

/// Namespace of the Lease if the operator does not run in a pod.
const DEFAULT_NAMESPACE: &str = "default";

/// Creates and maintains etcd-compatible clusters from RaftCluster objects.
#[derive(Parser, Debug)]
#[command(name = "holdfast-operator", version)]
pub struct Flags {
    /// Manage clusters in this namespace only. By default, the operator manages all namespaces.
    #[arg(long, visible_alias = "watch-namespace", env = "HOLDFAST_NAMESPACE")]
    pub namespace: Option<String>,
    /// Address that serves /metrics.
    #[arg(long, env = "HOLDFAST_METRICS_ADDRESS", default_value = "0.0.0.0:8080")]
    pub metrics_address: SocketAddr,
    /// Address that serves /healthz and /readyz.
    #[arg(long, env = "HOLDFAST_HEALTH_ADDRESS", default_value = "0.0.0.0:8081")]
    pub health_address: SocketAddr,
    /// Whether replicas of the operator elect a leader through a Lease, so that only one is active.
    #[arg(long, env = "HOLDFAST_LEADER_ELECT", default_value_t = true,
          action = clap::ArgAction::Set, num_args = 0..=1, default_missing_value = "true")]
    pub leader_elect: bool,
    /// Name of the Lease.
    #[arg(long, env = "HOLDFAST_LEASE_NAME", default_value = "holdfast-operator")]
    pub lease_name: String,
    /// DNS domain of the Kubernetes cluster. By default it is read from /etc/resolv.conf.
    #[arg(long, env = "HOLDFAST_CLUSTER_DOMAIN")]
    pub cluster_domain: Option<String>,
    /// Registry and path that hold the image `holdfast`, for clusters without
    /// `spec.image.repository`. If it is not set, their pods use the image that is already on the
    /// nodes, and never pull one.
    #[arg(long, env = "HOLDFAST_REGISTRY", value_parser = parse_registry)]
    pub registry: Option<String>,
    /// Digest of the image `holdfast` that has the operator's own version.
    #[arg(long, env = "HOLDFAST_MEMBER_IMAGE_DIGEST", requires = "registry")]
    pub member_image_digest: Option<String>,
    /// Secret in the operator's namespace with credentials for the registry. It is copied into the
    /// namespace of each cluster that uses the registry. Can be repeated.
    #[arg(long, env = "HOLDFAST_SHARE_PULL_SECRET", requires = "registry", value_delimiter = ',')]
    pub share_pull_secret: Vec<String>,
    /// Install or upgrade the CustomResourceDefinitions at start. This is for installations without
    /// Helm: the definitions are then not part of the operator's manifest, so deleting that
    /// manifest deletes no cluster.
    #[arg(long, env = "HOLDFAST_INSTALL_KIND")]
    pub install_kind: bool,
    /// Number of clusters that are reconciled concurrently.
    #[arg(long, env = "HOLDFAST_WORKERS", default_value_t = 32,
          value_parser = clap::value_parser!(u16).range(1..=256))]
    pub workers: u16,
    /// Log level, or a filter such as `operator=debug,info`.
    #[arg(long, env = "HOLDFAST_LOG_LEVEL", default_value = "info")]
    pub log_level: String,
    /// Log format.
    #[arg(long, env = "HOLDFAST_LOG_FORMAT", value_enum, default_value_t = LogFormat::Json)]
    pub log_format: LogFormat,
    /// Namespace of this pod, which also holds the Lease.
    #[arg(long, env = "POD_NAMESPACE", default_value = DEFAULT_NAMESPACE)]
    pub pod_namespace: String,
    /// Name of this pod. It identifies the operator in the Lease and in events.
    #[arg(long, env = "POD_NAME")]
    pub pod_name: Option<String>,
    /// The command. Without one, the operator runs.
    #[command(subcommand)]
    pub command: Option<Command>,
}

/// Commands other than running the operator.
#[derive(Subcommand, Debug)]
pub enum Command {
    /// Create a cluster, wait until it is ready, and delete it again.
    Trial(TrialFlags),
}

/// Flags of the command `trial`.
#[derive(Args, Debug)]
pub struct TrialFlags {
    /// Namespace of the cluster.
    #[arg(long)]
    pub namespace: String,
    /// Name of the cluster. It must not exist yet.
    #[arg(long)]
    pub name: String,
    /// Seconds to wait for the cluster to become ready, and again for its deletion.
    #[arg(long, default_value_t = 180)]
    pub timeout_seconds: u64,
    /// Specification of the cluster, as JSON.
    #[arg(long, default_value = "{}", value_parser = parse_spec)]
    pub spec: Box<RaftClusterSpec>,
}

fn parse_registry(text: &str) -> Result<String, &'static str> {
    let text = text.trim_end_matches('/');
    let is_valid = !text.is_empty()
        && !text.contains("//")
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "-._/:[]".contains(c));
    is_valid.then(|| text.to_owned()).ok_or("write it like registry.example.com/holdfast")
}

fn parse_spec(text: &str) -> Result<Box<RaftClusterSpec>, serde_json::Error> {
    serde_json::from_str(text)
}

/// Log format.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum LogFormat {
    /// One JSON object per line.
    Json,
    /// Plain text.
    Text,
}
