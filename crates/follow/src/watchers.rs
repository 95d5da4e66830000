//! Finds out whether clients still watch the source. After a promotion they would get no events,
//! and no error either. Only the metrics of the source tell their number.

use std::time::Duration;

use follow_core::Source;
use futures_util::future::join_all;
use settings::{FollowConfig, Url};
use tokio::time::timeout;

use crate::Mirror;
use crate::source::{SourceClient, access};

const METRIC: &str = "etcd_debugging_mvcc_watcher_total ";

/// Time limit for the metrics of a member.
const PATIENCE: Duration = Duration::from_secs(5);

/// The watchers of this cluster itself: only its leader has one.
const OWN: f64 = 1.0;

async fn count(config: &FollowConfig, url: &Url) -> Option<f64> {
    let (endpoint, tls) = access(config, url).ok()?;
    let page = timeout(PATIENCE, endpoint.page(tls.as_ref(), "/metrics")).await.ok()?.ok()?;
    page.lines().find_map(|line| line.strip_prefix(METRIC))?.parse().ok()
}

async fn members_len(config: &FollowConfig, url: &Url) -> Option<usize> {
    let source = SourceClient::connect(config, url, 0).await.ok()?;
    source.log_in().await.ok()?;
    source.members_len().await.ok()
}

impl Mirror {
    /// Returns warnings if other clients watch the members in `--follow`, or that is not known.
    pub async fn warn_of_watchers(&self) -> Vec<String> {
        let config = &self.follower.world().config;
        let counts = join_all(config.urls.iter().map(|url| count(config, url))).await;
        let (mut warnings, mut places) = (Vec::new(), Vec::new());
        for (url, count) in config.urls.iter().zip(&counts) {
            match count {
                Some(count) => places.push(format!("{count} at {url}")),
                None => {
                    warnings.push(format!("{url}/metrics does not tell whether clients watch it"))
                }
            }
        }
        let lens =
            join_all(config.urls.iter().map(|url| timeout(PATIENCE, members_len(config, url))));
        if let Some(len) = lens.await.into_iter().flatten().flatten().find(|it| counts.len() < *it)
        {
            warnings.push(format!(
                "--follow does not name all {len} members, so watchers may be missed"
            ));
        }
        if OWN < counts.iter().flatten().sum() {
            warnings.push(format!(
                "clients still watch the source, and would get no more events: point them at this \
                 cluster first (watchers, with one of this cluster: {})",
                places.join(", ")
            ));
        }
        warnings
    }
}
