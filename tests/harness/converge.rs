//! Waits until members show what a test has done.
//!
//! An acknowledged write is applied only at the member that answered, and metrics follow later
//! still. Hashes, serializable reads, the status and metrics are therefore read after one of these.

use std::time::Duration;

use anyhow::{Context, Result};

use crate::{Client, Cluster, pages, wait};

/// Time limit, which a slow and busy machine does not reach.
const LIMIT: Duration = Duration::from_secs(120);

/// Waits until a member has applied all that its cluster has acknowledged, and has at least this
/// revision.
///
/// # Errors
///
/// If that takes too long.
pub async fn applied(client: &Client, revision: i64) -> Result<()> {
    let mut last = None;
    let reached = wait::until_async(format!("revision {revision}"), LIMIT, async || {
        // A member answers a linearizable read when it has applied the leader's commit index.
        let read = client.range("any").await;
        let found = last.insert(read.map(|read| crate::client::revision(read.header.as_ref())));
        found.as_ref().is_ok_and(|found| revision <= *found).then_some(())
    });
    reached.await.with_context(|| format!("the member's last answer was {last:?}"))
}

/// Waits until all members have applied all that the cluster has acknowledged.
///
/// # Errors
///
/// If that takes too long.
pub async fn all_applied(cluster: &Cluster) -> Result<()> {
    for at in 0..cluster.members_len() {
        applied(&cluster.client(at)?, 0).await.with_context(|| format!("member {at}"))?;
    }
    Ok(())
}

/// Waits until the value of [`pages::metric`] is as wanted.
///
/// # Errors
///
/// If that takes too long.
pub async fn metric(urls: &[String], name: &str, is_wanted: impl Fn(f64) -> bool) -> Result<()> {
    let mut last = None;
    let reached = wait::until_async(format!("the metric {name}"), LIMIT, async || {
        let value = last.insert(pages::metric(urls, name));
        value.as_ref().is_ok_and(|value| is_wanted(*value)).then_some(())
    });
    reached.await.with_context(|| format!("its last value was {last:?}"))
}
