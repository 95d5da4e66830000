//! The clients of one seed. They ignore refusals, which a member may answer any of them with.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Result, ensure};
use bytes::Bytes;
use etcd_api::etcdserverpb as pb;
use tests::{Client, Random};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tonic::{Code, Status};

/// The pause of a client that was refused, and of readers.
const PAUSE: Duration = Duration::from_millis(300);

/// What the clients do.
#[derive(Clone, Copy, Debug)]
pub(super) struct Mix {
    pub(super) key_bytes: usize,
    /// The sizes of values before and after the first compaction.
    pub(super) value_bytes: [usize; 2],
    /// The number of keys after which the first is written again.
    pub(super) keys: u64,
    /// The number of leases that each write grants. Its keys get the last.
    leases: u64,
    writers: usize,
    /// Watchers that read their events, and those that do not.
    watchers: [usize; 2],
    readers: usize,
}

pub(super) fn all_keys() -> (Bytes, Bytes) {
    ("k/".into(), "k0".into())
}

impl Mix {
    pub(super) fn draw(random: &mut Random) -> Mix {
        Mix {
            key_bytes: *random.pick(&[12, 64, 64, 500]),
            value_bytes: [(); 2].map(|()| *random.pick(&[0, 100, 100, 3000, 50_000, 1_000_000])),
            keys: *random.pick(&[1000, u64::MAX, u64::MAX, u64::MAX]),
            leases: *random.pick(&[0, 0, 1, 3]),
            writers: *random.pick(&[4, 32, 200]),
            watchers: [*random.pick(&[0, 1]), *random.pick(&[0, 5, 100])],
            readers: *random.pick(&[0, 1, 4]),
        }
    }

    /// Writes until there is no space. `written` counts the keys.
    pub(super) async fn fill(
        self,
        urls: &[String],
        round: usize,
        written: &Arc<AtomicU64>,
    ) -> Result<()> {
        let clients: Vec<Client> =
            urls.iter().map(|url| Client::new(url)).collect::<Result<_>>()?;
        let (value, mut writers) = (Bytes::from(vec![7; self.value_bytes[round]]), JoinSet::new());
        for client in clients.into_iter().cycle().take(self.writers) {
            let (value, written) = (value.clone(), Arc::clone(written));
            writers.spawn(async move {
                loop {
                    let Err(status) = self.write(&client, &value, &written).await else { continue };
                    if status.message().contains("database space exceeded") {
                        return Ok(());
                    }
                    ensure!(
                        !matches!(status.code(), Code::InvalidArgument | Code::NotFound),
                        status
                    );
                    sleep(PAUSE).await;
                }
            });
        }
        writers.join_all().await.into_iter().collect()
    }

    async fn write(
        self,
        client: &Client,
        value: &Bytes,
        written: &AtomicU64,
    ) -> Result<(), Status> {
        let mut lease = 0;
        for _ in 0..self.leases {
            let grant = pb::LeaseGrantRequest { ttl: 100_000, id: 0 };
            lease = client.lease().lease_grant(grant).await?.into_inner().id;
        }
        let len = (200_000 / (value.len() + self.key_bytes)).clamp(1, 128) as u64;
        let first = written.fetch_add(len, Ordering::Relaxed);
        let put = |number: u64| {
            let mut key = format!("k/{:010}", number % self.keys).into_bytes();
            key.append(&mut vec![b'x'; self.key_bytes - key.len()]);
            let (key, value) = (key.into(), value.clone());
            let put = pb::PutRequest { key, value, lease, ..Default::default() };
            pb::RequestOp { request: Some(pb::request_op::Request::RequestPut(put)) }
        };
        let success = (first..first + len).map(put).collect();
        client.kv().txn(pb::TxnRequest { success, ..Default::default() }).await.map(drop)
    }

    /// Starts watchers and readers, who continue until the result is dropped.
    pub(super) fn read(self, urls: &[String], start_revision: i64) -> Result<JoinSet<()>> {
        let (mut tasks, mut urls) = (JoinSet::new(), urls.iter().cycle());
        let [reading, idle] = self.watchers;
        for (number, url) in (0..reading + idle).zip(&mut urls) {
            let watching = watch(Client::new(url)?, start_revision, number < reading);
            tasks.spawn(async { drop(watching.await) });
        }
        for (number, url) in (0..self.readers).zip(urls) {
            tasks.spawn(list(Client::new(url)?, number));
        }
        Ok(tasks)
    }
}

async fn watch(client: Client, start_revision: i64, reads: bool) -> Result<(), Status> {
    let (key, range_end) = all_keys();
    let create = pb::WatchCreateRequest {
        key,
        range_end,
        start_revision,
        prev_kv: true,
        ..Default::default()
    };
    let request_union = Some(pb::watch_request::RequestUnion::CreateRequest(create));
    let requests = tokio_stream::once(pb::WatchRequest { request_union });
    let mut events = client.watch().watch(requests).await?.into_inner();
    while reads && events.message().await?.is_some() {}
    std::future::pending().await
}

/// Lists all keys in different ways, and gives up each list after a moment.
async fn list(client: Client, first: usize) {
    use pb::range_request::{SortOrder, SortTarget};
    let ways = [(SortTarget::Mod, 0), (SortTarget::Key, 0), (SortTarget::Value, 1)];
    for (target, limit) in ways.into_iter().cycle().skip(first) {
        let (key, range_end) = all_keys();
        let range = pb::RangeRequest {
            key,
            range_end,
            limit,
            sort_target: target.into(),
            sort_order: SortOrder::Descend.into(),
            serializable: true,
            ..Default::default()
        };
        drop(timeout(PAUSE / 3, client.kv().range(range)).await);
        sleep(5 * PAUSE).await;
    }
}
