//! The operator's process: flags, logs, health and metrics endpoints, lease and controller.

use std::net::SocketAddr;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context as _, Result};
use clap::{Args, Parser, Subcommand, ValueEnum};
use k8s_openapi::api::coordination::v1::Lease;
use kube::{Api, Client};
use operator::{LeaderElector, Metrics, Settings, Trial};
use planner::crd::RaftClusterSpec;
use tokio::signal::unix::{SignalKind, signal};
use tracing::{error, info};

/// Namespace of the Lease if the operator does not run in a pod.
const DEFAULT_NAMESPACE: &str = "default";

/// Creates and maintains etcd-compatible clusters from RaftCluster objects.
#[derive(Parser, Debug)]
#[command(name = "holdfast-operator", version)]
struct Flags {
    /// Manage clusters in this namespace only. By default, the operator manages all namespaces.
    #[arg(long, visible_alias = "watch-namespace", env = "HOLDFAST_NAMESPACE")]
    namespace: Option<String>,
    /// Address that serves /metrics.
    #[arg(long, env = "HOLDFAST_METRICS_ADDRESS", default_value = "0.0.0.0:8080")]
    metrics_address: SocketAddr,
    /// Address that serves /healthz and /readyz.
    #[arg(long, env = "HOLDFAST_HEALTH_ADDRESS", default_value = "0.0.0.0:8081")]
    health_address: SocketAddr,
    /// Whether replicas of the operator elect a leader through a Lease, so that only one is active.
    #[arg(long, env = "HOLDFAST_LEADER_ELECT", default_value_t = true,
          action = clap::ArgAction::Set, num_args = 0..=1, default_missing_value = "true")]
    leader_elect: bool,
    /// Name of the Lease.
    #[arg(long, env = "HOLDFAST_LEASE_NAME", default_value = "holdfast-operator")]
    lease_name: String,
    /// DNS domain of the Kubernetes cluster. By default it is read from /etc/resolv.conf.
    #[arg(long, env = "HOLDFAST_CLUSTER_DOMAIN")]
    cluster_domain: Option<String>,
    /// Install or upgrade the CustomResourceDefinition of RaftCluster at start. For installations
    /// without Helm: deleting their manifest then keeps the definition and all clusters.
    #[arg(long, env = "HOLDFAST_INSTALL_KIND")]
    install_kind: bool,
    /// Number of clusters that are reconciled concurrently.
    #[arg(long, env = "HOLDFAST_WORKERS", default_value_t = 4,
          value_parser = clap::value_parser!(u16).range(1..=256))]
    workers: u16,
    /// Log level, or a filter such as `operator=debug,info`.
    #[arg(long, env = "HOLDFAST_LOG_LEVEL", default_value = "info")]
    log_level: String,
    /// Log format.
    #[arg(long, env = "HOLDFAST_LOG_FORMAT", value_enum, default_value_t = LogFormat::Json)]
    log_format: LogFormat,
    /// Namespace of this pod, which also holds the Lease.
    #[arg(long, env = "POD_NAMESPACE", default_value = DEFAULT_NAMESPACE)]
    pod_namespace: String,
    /// Name of this pod. It identifies the operator in the Lease and in events.
    #[arg(long, env = "POD_NAME")]
    pod_name: Option<String>,
    #[command(subcommand)]
    command: Option<Command>,
}

/// Commands other than running the operator.
#[derive(Subcommand, Debug)]
enum Command {
    /// Create a cluster, wait until it is ready, and delete it again.
    Trial(TrialFlags),
}

#[derive(Args, Debug)]
struct TrialFlags {
    /// Namespace of the cluster.
    #[arg(long)]
    namespace: String,
    /// Name of the cluster. It must not exist yet.
    #[arg(long)]
    name: String,
    /// Seconds that the cluster may take to become ready, and again to disappear.
    #[arg(long, default_value_t = 180)]
    timeout_seconds: u64,
    /// Specification of the cluster, as JSON.
    #[arg(long, default_value = "{}", value_parser = parse_spec)]
    spec: Box<RaftClusterSpec>,
}

fn parse_spec(text: &str) -> Result<Box<RaftClusterSpec>, serde_json::Error> {
    serde_json::from_str(text)
}

/// Log format.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum LogFormat {
    /// One JSON object a line.
    Json,
    /// Plain text.
    Text,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let flags = Flags::parse();
    if let Err(error) = start_log(&flags) {
        eprintln!("{error:#}");
        return ExitCode::FAILURE;
    }
    let ended = match flags.command {
        Some(Command::Trial(trial)) => run_trial(trial).await,
        None => run(flags).await,
    };
    match ended {
        Ok(code) => code,
        Err(error) => {
            error!(error = format!("{error:#}"), "operator failed");
            ExitCode::FAILURE
        }
    }
}

fn start_log(flags: &Flags) -> Result<()> {
    let filter = tracing_subscriber::EnvFilter::try_new(&flags.log_level).with_context(|| {
        format!(
            "--log-level is {:?}: use a level, or a filter such as operator=debug,info",
            flags.log_level
        )
    })?;
    let log = tracing_subscriber::fmt().with_env_filter(filter).with_writer(std::io::stderr);
    match flags.log_format {
        LogFormat::Json => {
            log.json().flatten_event(true).with_current_span(false).with_span_list(false).init()
        }
        LogFormat::Text => log.init(),
    }
    Ok(())
}

async fn run_trial(flags: TrialFlags) -> Result<ExitCode> {
    let client = Client::try_default().await.context("cannot connect to Kubernetes")?;
    let TrialFlags { namespace, name, timeout_seconds, spec } = flags;
    let limit = Duration::from_secs(timeout_seconds);
    Trial { namespace, name, spec: *spec, limit }.run(client).await?;
    Ok(ExitCode::SUCCESS)
}

async fn run(flags: Flags) -> Result<ExitCode> {
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    let metrics = Arc::new(Metrics::default());
    let is_ready = Arc::new(AtomicBool::new(false));
    serve_pages(&flags, &metrics, &is_ready).await?;

    let client = Client::try_default().await.context("cannot connect to Kubernetes")?;
    let identity =
        flags.pod_name.clone().unwrap_or_else(|| format!("local-{}", std::process::id()));
    let settings = Settings {
        namespace: flags.namespace.clone(),
        domain: flags.cluster_domain.clone().unwrap_or_else(domain),
        assigns_users: operator::assigns_users(&client).await?,
        workers: flags.workers,
        identity: identity.clone(),
    };
    info!(version = env!("CARGO_PKG_VERSION"), ?settings, "starting");
    // A replica that waits for the lease is ready, too.
    is_ready.store(true, Ordering::Relaxed);

    let leases: Api<Lease> = Api::namespaced(client.clone(), &flags.pod_namespace);
    let mut elector = LeaderElector::new(leases, flags.lease_name.clone(), identity);
    let work = async {
        if flags.leader_elect {
            elector.acquire().await;
        }
        if flags.install_kind
            && let Err(error) = operator::install_kinds(&client).await
        {
            error!(error = format!("{error:#}"), "cannot install the definition of RaftCluster");
            return;
        }
        metrics.lead(true);
        let hold = async {
            if flags.leader_elect {
                elector.hold().await;
            } else {
                std::future::pending::<()>().await;
            }
        };
        tokio::select! {
            () = hold => error!("lost the lease: another operator may be active"),
            () = operator::run(client, settings, metrics.clone()) => {
                error!("the controller stopped unexpectedly");
            }
        }
    };
    tokio::select! {
        () = work => return Ok(ExitCode::FAILURE),
        _ = terminate.recv() => {}
        _ = interrupt.recv() => {}
    }
    if flags.leader_elect {
        elector.release().await;
    }
    info!("shutting down");
    Ok(ExitCode::SUCCESS)
}

async fn serve_pages(
    flags: &Flags,
    metrics: &Arc<Metrics>,
    is_ready: &Arc<AtomicBool>,
) -> Result<()> {
    let is_ready = is_ready.clone();
    let health = move |path: &str| match path {
        "/healthz" => Some((200, "ok\n".to_owned())),
        "/readyz" if is_ready.load(Ordering::Relaxed) => Some((200, "ok\n".to_owned())),
        "/readyz" => Some((503, "not connected to Kubernetes yet\n".to_owned())),
        _ => None,
    };
    operator::serve(flags.health_address, Arc::new(health)).await?;
    let metrics = metrics.clone();
    let page = move |path: &str| (path == "/metrics").then(|| (200, metrics.text()));
    operator::serve(flags.metrics_address, Arc::new(page)).await
}

/// Reads the DNS domain of the Kubernetes cluster from the pod's resolver configuration.
fn domain() -> String {
    let text = std::fs::read_to_string("/etc/resolv.conf").unwrap_or_default();
    let mut words = text.split_whitespace();
    let found = words.find_map(|word| word.strip_prefix("svc.").map(str::to_owned));
    found.unwrap_or_else(|| "cluster.local".to_owned())
}
