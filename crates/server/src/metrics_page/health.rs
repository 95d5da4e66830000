//! Metrics of health checks.

use std::collections::BTreeMap;

use metrics::{Counter, Page, Type};
use parking_lot::Mutex;
use transport::pages::{Check, CheckResult, Probe};

/// Results of health checks.
#[derive(Debug, Default)]
pub(crate) struct HealthMetrics {
    passed: Counter,
    failed: Counter,
    checks: Mutex<BTreeMap<(Probe, Check), Tally>>,
}

/// Results of one health check.
#[derive(Debug, Default)]
struct Tally {
    passed: u64,
    failed: u64,
    last: Option<CheckResult>,
}

impl HealthMetrics {
    pub(crate) fn on_check(&self, probe: Probe, check: Check, result: CheckResult) {
        match (probe, result) {
            (Probe::Health, CheckResult::Passed) => self.passed.increment(),
            (Probe::Health, CheckResult::Failed) => self.failed.increment(),
            (Probe::Live | Probe::Ready, _) => {
                let mut checks = self.checks.lock();
                let tally = checks.entry((probe, check)).or_default();
                match result {
                    CheckResult::Passed => tally.passed += 1,
                    CheckResult::Failed => tally.failed += 1,
                }
                tally.last = Some(result);
            }
        }
    }

    pub(crate) fn describe(&self, page: &mut Page) {
        page.counter(
            "etcd_server_health_success",
            "Requests of /health that passed.",
            &self.passed,
        );
        page.counter(
            "etcd_server_health_failures",
            "Requests of /health that failed.",
            &self.failed,
        );
        let checks = self.checks.lock();
        let name = "etcd_server_healthcheck";
        page.family(name, Type::Gauge, "Whether the last run of each health check passed.");
        for ((probe, check), tally) in checks.iter() {
            let labels = [("name", &*check.to_string()), ("type", &*probe.to_string())];
            page.series(name, &labels, u64::from(tally.last == Some(CheckResult::Passed)));
        }
        let name = "etcd_server_healthchecks_total";
        page.family(name, Type::Counter, "Results of each health check.");
        for ((probe, check), tally) in checks.iter() {
            let (check, probe) = (check.to_string(), probe.to_string());
            for (status, count) in [("error", tally.failed), ("success", tally.passed)] {
                if count > 0 {
                    let labels = [("name", &*check), ("status", status), ("type", &*probe)];
                    page.series(name, &labels, count);
                }
            }
        }
    }
}
