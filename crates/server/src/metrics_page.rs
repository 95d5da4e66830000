//! The page `/metrics`, assembled from the metrics that each part of the process owns.
//!
//! Names, types, labels and bounds are those of etcd 3.7, so that its published dashboards and
//! alerts work. Where etcd measures a part that Holdfast does not have, the closest equivalent is
//! measured, and the help text of the metric says so: `etcd_disk_backend_commit_duration_seconds`
//! is the time to apply a batch, and both sizes of the database are the bytes that count against
//! the quota.
//!
//! # Left out
//!
//! - Metrics of Go's runtime, of bbolt's phases, of defragmentation, and of the proxy.
//! - `etcd_server_client_requests_total`, by the client's version: every call would have to search
//!   its headers.
//! - `etcd_server_apply_duration_seconds`: measuring a command takes as long as applying it.
//!
//! Metrics that etcd does not have begin with `holdfast_`.

mod health;
mod reading;

use std::sync::Arc;

use member::{ColdMetrics, RequestMetrics};
use metrics::{Page, Process, Type, Volume};
use settings::{Config, ETCD_VERSION, FeatureGates};
use tls::TlsFactory;
use transport::ClientMetrics;

use crate::parts::Parts;
use health::HealthMetrics;
use reading::Reading;

/// Metrics of this process.
#[derive(Debug)]
pub(crate) struct Metrics {
    /// Elections, disk, keys and peers.
    pub(crate) member: Arc<member::Metrics>,
    /// Calls and watches.
    pub(crate) services: Arc<services::Metrics>,
    /// Connections of clients.
    pub(crate) clients: Arc<ClientMetrics>,
    /// Health checks.
    pub(crate) health: HealthMetrics,
    volume: Volume,
    /// The memory plan at the start.
    plan: memory::Plan,
    features: FeatureGates,
    tls: TlsFactory,
}

impl Metrics {
    /// Creates metrics that are all zero.
    pub(crate) fn new(config: &Config) -> Metrics {
        let member = Arc::new(member::Metrics::new(config));
        Metrics {
            services: Arc::new(services::Metrics::new(config, Arc::clone(&member))),
            member,
            clients: Arc::default(),
            health: HealthMetrics::default(),
            volume: Volume::new(&config.data_dir),
            plan: crate::budget::plan(config),
            features: config.features.clone(),
            tls: TlsFactory::default(),
        }
    }

    /// Also reports the ends of these certificates.
    pub(crate) fn with_tls(self, tls: TlsFactory) -> Metrics {
        Metrics { tls, ..self }
    }

    /// Returns all metrics in Prometheus' text format. `parts` is `None` before the member has
    /// joined a cluster; its state is then shown as zeros, with no leader.
    pub(crate) fn render(&self, parts: Option<&Parts>) -> String {
        let reading = parts.map(|parts| Reading::of(&parts.handle)).unwrap_or_default();
        self.page(&reading, parts).into_text()
    }

    fn page(&self, reading: &Reading, parts: Option<&Parts>) -> Page {
        let mut page = Page::default();
        self.describe_version(&mut page);
        reading.describe(&mut page);
        self.member.describe(&mut page, reading.member_id);
        parts.map(|parts| parts.handle.consistency()).unwrap_or_default().describe(&mut page);
        let no_requests = RequestMetrics::default();
        parts.map_or(&no_requests, |parts| parts.handle.request_metrics()).describe(&mut page);
        let no_reads = ColdMetrics::default();
        parts.map_or(&no_reads, |parts| parts.handle.readers().metrics()).describe(&mut page);
        let plan = parts.map_or(self.plan, |parts| parts.handle.bulk().plan());
        let index_max = parts.map_or(plan.store.index, |it| it.handle.status().index_bytes_max);
        let help = "Memory budget for the key index and cached values, in bytes. It applies only \
                    to the storage format segments.";
        page.value("holdfast_memory_budget_bytes", help, plan.store.budget as u64);
        let help = "Size of the key index at which the alarm NOSPACE is raised, in bytes.";
        page.value("holdfast_index_limit_bytes", help, index_max as u64);
        let clients = parts.map(|parts| parts.handle.bulk().clients());
        let help = "Memory used by client connections, calls, watches and responses, in bytes.";
        page.value("holdfast_client_memory_bytes", help, clients.map_or(0, |it| it.used()) as u64);
        self.services.describe(&mut page);
        self.clients.describe(&mut page);
        if let Some(mirror) = parts.and_then(|parts| parts.mirror.as_ref()) {
            follow::describe_metrics(&mirror.lag(), &mut page);
        }
        if let Some(backup) = parts.and_then(|parts| parts.backup.as_ref()) {
            backup::describe_metrics(&backup.status(), &mut page);
        }
        let name = "holdfast_certificate_not_after_seconds";
        page.family(
            name,
            Type::Gauge,
            "When each certificate in use expires, in seconds since 1970, labelled with its flag.",
        );
        for end in self.tls.expiries() {
            page.series(name, &[("flag", end.flag)], end.not_after.max(0).cast_unsigned());
        }
        let help = "Log lines, including audit records, that could not be written to an output.";
        page.count("holdfast_log_lines_lost_total", help, crate::log::lines_lost());
        self.health.describe(&mut page);
        self.volume.describe(&mut page);
        Process::now().describe(&mut page);
        page
    }

    fn describe_version(&self, page: &mut Page) {
        let name = "etcd_server_version";
        page.family(name, Type::Gauge, "Version of etcd whose API is served, as a label.");
        page.series(name, &[("server_version", ETCD_VERSION)], 1);
        let name = "holdfast_version";
        page.family(name, Type::Gauge, "Version of Holdfast, as a label.");
        page.series(name, &[("version", env!("CARGO_PKG_VERSION"))], 1);
        let name = "etcd_server_feature_enabled";
        page.family(name, Type::Gauge, "Whether each feature gate is on.");
        for (feature, stage, is_on) in self.features.iter() {
            page.series(name, &[("name", feature), ("stage", stage)], u64::from(is_on));
        }
    }
}

#[cfg(test)]
pub(crate) mod tests;
