//! The operator's process: logs, health and metrics endpoints, lease and controller.

use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context as _, Result};
use clap::Parser as _;
use hyper::StatusCode;
use k8s_openapi::api::coordination::v1::Lease;
use kube::{Api, Client};
use operator::{
    Command, DefaultImage, Flags, LeaderElector, LogFormat, Metrics, Parts, Settings, Trial,
    TrialFlags, describe, short_page,
};
use tokio::signal::unix::{SignalKind, signal};
use tracing::{error, info};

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
            error!(error = describe(&*error), "operator failed");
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
        image: DefaultImage {
            registry: flags.registry.clone(),
            digest: flags.member_image_digest.clone(),
            namespace: flags.pod_namespace.clone(),
            pull_secrets: flags.share_pull_secret.clone(),
        },
        workers: flags.workers,
        identity: identity.clone(),
        installation: format!("{}/{}", flags.pod_namespace, flags.lease_name),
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
            error!(error = describe(&*error), "cannot install the definition of RaftCluster");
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
        "/healthz" => Some(short_page(StatusCode::OK, "ok\n")),
        "/readyz" if is_ready.load(Ordering::Relaxed) => Some(short_page(StatusCode::OK, "ok\n")),
        "/readyz" => {
            Some(short_page(StatusCode::SERVICE_UNAVAILABLE, "not connected to Kubernetes yet\n"))
        }
        _ => None,
    };
    operator::serve(flags.health_address, Arc::new(health)).await?;
    let metrics = metrics.clone();
    let page = move |path: &str| {
        (path == "/metrics").then(|| (StatusCode::OK, Box::new(metrics.clone().parts()) as Parts))
    };
    operator::serve(flags.metrics_address, Arc::new(page)).await
}

/// Reads the DNS domain of the Kubernetes cluster from the pod's resolver configuration.
fn domain() -> String {
    let text = std::fs::read_to_string("/etc/resolv.conf").unwrap_or_default();
    let mut words = text.split_whitespace();
    let found = words.find_map(|word| word.strip_prefix("svc.").map(str::to_owned));
    found.unwrap_or_else(|| "cluster.local".to_owned())
}
