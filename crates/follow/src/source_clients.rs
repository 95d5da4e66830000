//! Finds out from the metrics of the source whether clients still use it.

use std::convert::Infallible;
use std::time::{Duration, Instant};

use follow_core::{FormerSource, World as _};
use futures_util::future::join_all;
use settings::{FollowConfig, Url};
use tokio::time::{sleep, timeout};

use crate::Mirror;
use crate::source::access;

/// Time limit for a question to a member.
pub(crate) const PATIENCE: Duration = Duration::from_secs(5);

/// Time between two readings after a promotion.
const INTERVAL: Duration = Duration::from_secs(3);

/// Time without a use after which the clients count as gone.
const QUIET_TIME: Duration = Duration::from_secs(20);

/// Calls that a promoted copy never makes. Its own reads cannot be told from those of clients.
const CALLS: [&str; 6] = ["Put", "Txn", "DeleteRange", "LeaseGrant", "LeaseKeepAlive", "Watch"];

/// How much a member of the source is used.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Use {
    pub(crate) watchers: f64,
    /// Number of requests of [`CALLS`], and of writes of API v2, since its start.
    requests: f64,
}

impl Use {
    fn of(metrics: &str) -> Option<Use> {
        let series = metrics.lines().filter_map(|line| {
            let (name, value) = line.rsplit_once(' ')?;
            Some((name, value.parse::<f64>().ok()?))
        });
        let watchers = series.clone().find(|it| it.0 == "etcd_debugging_mvcc_watcher_total")?.1;
        let is_counted = |name: &str| {
            let is_call = name.starts_with("grpc_server_msg_received_total{")
                && CALLS.iter().any(|call| name.contains(&format!("grpc_method=\"{call}\"")));
            is_call || (name.starts_with("etcd_http_received_total{") && !name.contains("\"GET\""))
        };
        Some(Use { watchers, requests: series.filter(|it| is_counted(it.0)).map(|it| it.1).sum() })
    }
}

/// The readings since the source has last begun to answer.
#[derive(Debug)]
pub(crate) struct Readings {
    /// The last one of each member.
    last: Vec<Option<Use>>,
    /// When a member was last used, or else the time of the first reading.
    quiet_since: Instant,
    was_used: bool,
    /// The longest time to live of a lease. Its holder can be quiet for that long.
    longest_lease: Duration,
    /// Number of the source's members, once it has said so.
    members_len: Option<usize>,
}

impl Readings {
    fn new(now: Instant, longest_lease: Duration) -> Readings {
        Readings {
            last: Vec::new(),
            quiet_since: now,
            was_used: false,
            longest_lease,
            members_len: None,
        }
    }

    fn record(&mut self, found: Vec<Option<Use>>, now: Instant) {
        let mut pairs = self.last.iter().zip(&found).filter_map(|(before, now)| before.zip(*now));
        if pairs.any(|(before, now)| before.requests < now.requests || now.watchers > 0.0) {
            self.quiet_since = now;
            self.was_used = true;
        }
        self.last = found;
    }

    pub(crate) fn describe(&self, urls: &[Url], now: Instant) -> String {
        // The lines of `follow status` drop commas, so these texts need none.
        const QUIET: &str = "nobody has watched or written lately";
        let quiet = now - self.quiet_since;
        if quiet < QUIET_TIME {
            let unknown = "it is not known yet whether it has clients";
            return if self.was_used { "clients still use it: move them first" } else { unknown }
                .into();
        }
        let unread = urls.iter().zip(&self.last).find(|(_, found)| found.is_none());
        let wait = self.longest_lease.saturating_sub(quiet);
        match (unread, self.members_len) {
            (Some((url, _)), _) => {
                format!("{url}/metrics cannot be read, so that member may still have clients")
            }
            (None, None) => format!("{QUIET} but it does not list its members"),
            (None, Some(len)) if urls.len() < len => format!(
                "{QUIET} at the members in --follow: name all {len} there to see all clients"
            ),
            (None, Some(_)) if !wait.is_zero() => format!(
                "{QUIET} but a client may still renew a long lease: wait {} s",
                wait.as_secs() + 1
            ),
            (None, Some(_)) => "no client watches or writes or renews a lease there".into(),
        }
    }
}

pub(crate) async fn page(config: &FollowConfig, url: &Url, path: &str) -> Option<String> {
    let (endpoint, tls) = access(config, url).ok()?;
    timeout(PATIENCE, endpoint.page(None, tls.as_ref(), path)).await.ok()?.ok()
}

impl Mirror {
    /// Reads the metrics of each member in `--follow`.
    pub(crate) async fn uses(&self) -> Vec<Option<Use>> {
        let config = &self.follower.world().config;
        let pages = join_all(config.urls.iter().map(|url| page(config, url, "/metrics"))).await;
        pages.into_iter().map(|page| Use::of(&page?)).collect()
    }

    /// Keeps reading them after the promotion, whenever the source runs.
    pub(crate) async fn watch_source_clients(&self) -> Infallible {
        loop {
            sleep(INTERVAL).await;
            if self.follower.former_source() == FormerSource::Silent {
                *self.readings.lock() = None;
            } else {
                let found = self.uses().await;
                let Ok(leases) = self.follower.world().leases().await else { continue };
                let longest = leases.iter().map(|lease| lease.ttl.unsigned_abs()).max();
                let now = Instant::now();
                let first = Readings::new(now, Duration::from_secs(longest.unwrap_or(0)));
                let known = self.readings.lock().as_ref().and_then(|it| it.members_len);
                let members_len = if known.is_some() { known } else { self.count_members().await };
                let mut readings = self.readings.lock();
                let readings = readings.get_or_insert(first);
                readings.members_len = members_len;
                readings.record(found, now);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reading(watchers: u32, renewals: u32, reads: u32) -> Option<Use> {
        Use::of(&format!(
            "etcd_debugging_mvcc_watcher_total {watchers}\n\
             grpc_server_msg_received_total{{grpc_method=\"LeaseKeepAlive\"}} {renewals}\n\
             grpc_server_msg_received_total{{grpc_method=\"Range\"}} {reads}\n"
        ))
    }

    #[test]
    fn source_counts_as_unused_only_after_a_quiet_time_with_metrics() {
        let start = Instant::now();
        let mut readings = Readings::new(start, Duration::from_secs(25));
        readings.members_len = Some(1);
        let urls = [Url::parse("http://a:2379").unwrap()];
        let v2 = |method| {
            Use::of(&format!(
                "etcd_debugging_mvcc_watcher_total 0\n\
                 etcd_http_received_total{{method=\"{method}\"}} 9\n"
            ))
        };
        for (second, found, expected) in [
            (0, reading(0, 5, 1), "it is not known"),
            (3, reading(0, 6, 2), "clients still"),
            (9, reading(0, 6, 3), "clients still"),
            (24, reading(0, 6, 3), "a long lease: wait 5 s"),
            (30, reading(0, 6, 4), "no client"),
            (33, reading(1, 6, 5), "clients still"),
            (99, Use::of("not found"), "a:2379/metrics cannot be read"),
            (102, reading(0, 6, 5), "no client watches"),
            (105, v2("GET"), "no client watches"),
            (108, v2("PUT"), "clients still"),
        ] {
            let now = start + Duration::from_secs(second);
            readings.record(vec![found], now);
            assert!(readings.describe(&urls, now).contains(expected), "{second}: {readings:?}");
        }
        for (members_len, expected) in [(None, "does not list"), (Some(3), "name all 3")] {
            readings.members_len = members_len;
            assert!(readings.describe(&urls, start + Duration::from_secs(200)).contains(expected));
        }
    }
}
