//! What must hold beside every load: a modest client is served, and nothing is refused for memory
//! while the member uses less than half of its limit.

use std::collections::VecDeque;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use etcd_api::etcdserverpb as pb;
use tests::{Client, pages};
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};
use tonic::{Code, Status};

const INTERVAL: Duration = Duration::from_millis(100);

/// Time for one round of the modest client, which a slow and busy machine does not reach.
const PATIENCE: Duration = Duration::from_secs(60);

/// A refusal is judged by the largest of this many samples, because it frees memory.
const SAMPLES: usize = 20;

/// A member that is judged.
pub(super) struct Judged {
    pub(super) url: String,
    pub(super) mebibytes: u64,
    /// Whether its values are a cache.
    pub(super) has_segments: bool,
}

impl Judged {
    /// Runs a load, and fails as soon as an oracle does.
    pub(super) async fn beside<T>(&self, load: impl Future<Output = Result<T>>) -> Result<T> {
        let serving = async {
            loop {
                self.serve_modest().await?;
                sleep(2 * INTERVAL).await;
            }
        };
        tokio::select! {
            done = load => done,
            failure = serving => failure,
            failure = self.judge_refusals() => failure,
        }
    }

    /// Connects, writes, lists and asks for a health page. Only an election is a reason to repeat.
    pub(super) async fn serve_modest(&self) -> Result<()> {
        let rounds = async {
            while let Err(status) = modest_round(&Client::patient(&self.url)?).await {
                let is_election = status.code() == Code::Unavailable
                    && status.message().starts_with("etcdserver: ");
                ensure!(is_election, "the modest client is refused: {status:?}");
                sleep(INTERVAL).await;
            }
            let page = self.page("/livez").await?;
            ensure!(page.starts_with("HTTP/1.1 200"), "the health page says {page}");
            Ok(())
        };
        timeout(PATIENCE, rounds).await.context("the modest client waits")?
    }

    /// Returns the number of refusals for memory, and the member's size without its cache in MiB.
    pub(super) async fn sample(&self) -> Result<(f64, f64)> {
        let page = self.page("/metrics").await?;
        let sum = |name: &str| {
            let lines = page.lines().filter(|line| line.starts_with(name));
            let values = lines.filter_map(|line| line.rsplit_once(' ')?.1.parse::<f64>().ok());
            values.reduce(|a, b| a + b).with_context(|| format!("there is no metric {name}"))
        };
        let cache = if self.has_segments { sum("holdfast_resident_value_bytes")? } else { 0.0 };
        let size = (sum("process_resident_memory_bytes")? - cache) / f64::from(1 << 20);
        Ok((sum("holdfast_limit_refusals_total{reason=\"memory")?, size))
    }

    async fn judge_refusals<T>(&self) -> Result<T> {
        let mut samples = VecDeque::new();
        loop {
            samples.push_front(self.sample().await?);
            samples.truncate(SAMPLES);
            let most = samples.iter().map(|it| it.1).fold(0.0, f64::max);
            if samples.get(1).is_some_and(|before| before.0 < samples[0].0)
                && 2.0 * most < self.mebibytes as f64
            {
                bail!("the member has refused work for memory at {most:.0} MiB");
            }
            sleep(INTERVAL).await;
        }
    }

    async fn page(&self, path: &'static str) -> Result<String> {
        let url = self.url.clone();
        spawn_blocking(move || pages::get(&url, path)).await?.context(path)
    }
}

async fn modest_round(client: &Client) -> Result<(), Status> {
    match client.put("modest/key", &"v".repeat(5000)).await {
        Err(status) if status.message().contains("database space exceeded") => {}
        written => drop(written?),
    }
    let (key, range_end) = ("modest/".into(), "modest0".into());
    client.kv().range(pb::RangeRequest { key, range_end, ..Default::default() }).await.map(drop)
}
