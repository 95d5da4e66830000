//! Object stores that work, and those that do not.

use std::fs;
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use tests::programs::require;
use tests::{Client, Cluster, Options, Server, converge, programs, wait};

use super::store::{Protocol, Store};
use super::way::Fault;
use super::{restore, run};

/// Time limit until a fault is noticed, and until its end is.
const NOTICE_MAX: Duration = Duration::from_secs(60);

/// Time limit for a write, whatever happens to the store.
const WRITE_MAX: Duration = Duration::from_secs(2);

/// Size of the values that make a snapshot so large that it is uploaded in parts, in bytes.
const VALUE_BYTES: usize = 1_000_000;

const WORKS_AGAIN: &str = "backups work again";

fn lost_and_restored(protocol: Protocol) {
    require(Store::program(protocol));
    run(async {
        let mut store = Store::new(protocol)?;
        store.start()?;
        let url = store.url("some/where");
        let mut cluster = Cluster::start(options(&store, &url))?;
        let client = cluster.client(0)?;
        // The simulated store of Google takes no uploads in parts.
        let large = if protocol == Protocol::Google { 0 } else { 20 };
        for number in 0..large {
            client.put(&format!("large/{number}"), &"v".repeat(VALUE_BYTES)).await?;
        }
        if large > 0 {
            cluster.process_mut(0)?.wait_for("\"bytes\":200", NOTICE_MAX)?;
        }
        client.put("last", "value").await?;
        let revision = client.range("last").await?.kvs[0].mod_revision;
        until_stored(&store, &url, revision).await?;
        cluster.wipe(0)?;

        let mut restored = Cluster::prepare(Options::new(Server::Holdfast, 1))?;
        restore(&restored, 0, &url, &store.flags(), None)?;
        restored.start_all()?;
        let client = restored.client(0)?;
        let found = client.range("last").await?;
        ensure!(&found.kvs[0].value[..] == b"value", "the last write is lost");
        if large > 0 {
            let value = &client.range("large/19").await?.kvs[0].value;
            ensure!(value.len() == VALUE_BYTES, "a large value is lost");
        }
        Ok(())
    });
}

pub(super) fn options(store: &Store, url: &str) -> Options {
    let mut options = Options::new(Server::Holdfast, 1);
    options.flags = store.flags();
    let flags = ["--backup-max-loss=2s", "--backup-snapshot-interval=3s"].map(str::to_owned);
    options.flags.extend(flags);
    options.flags.push(format!("--backup-url={url}"));
    options
}

/// Waits until a revision is stored.
pub(super) async fn until_stored(store: &Store, url: &str, revision: i64) -> Result<()> {
    let program = programs::holdfast()?;
    let flags = store.flags();
    wait::until_async(format!("revision {revision} at {url}"), NOTICE_MAX, async || {
        let command = Command::new(&program)
            .args(["backup", "status", url, "-w", "json"])
            .args(&flags)
            .output()
            .ok()?;
        let status: serde_json::Value = serde_json::from_slice(&command.stdout).ok()?;
        (revision <= status.pointer("/0/lastRevision")?.as_i64()?).then_some(())
    })
    .await
}

/// A cluster whose way to its store is disturbed.
struct Disturbed {
    cluster: Cluster,
    client: Client,
    store: Store,
    url: String,
    /// Number of faults that were reported, and of those that had ended before the present one.
    faults: usize,
    recoveries: usize,
}

impl Disturbed {
    fn start(store: Store, url: String) -> Result<Disturbed> {
        let cluster = Cluster::start(options(&store, &url))?;
        let client = cluster.client(0)?;
        Ok(Disturbed { cluster, client, store, url, faults: 0, recoveries: 0 })
    }

    /// Writes until the log contains a text. Each write must be fast.
    async fn write_until_logged(&mut self, text: &str, times: usize) -> Result<()> {
        let deadline = Instant::now() + NOTICE_MAX;
        while self.cluster.process_mut(0)?.said().matches(text).count() < times {
            ensure!(
                Instant::now() < deadline,
                "`{text}` is not logged: {}",
                self.cluster.process_mut(0)?.last_words()
            );
            let began = Instant::now();
            self.client.put("k", "v").await?;
            ensure!(began.elapsed() < WRITE_MAX, "a write took {:?}", began.elapsed());
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        Ok(())
    }

    /// Checks that a fault is reported.
    async fn notice(&mut self, said: &str) -> Result<()> {
        self.write_until_logged(said, 1).await?;
        // The deletion of old files may have noticed it first.
        self.write_until_logged("cannot back up for now", self.faults + 1).await?;
        self.faults += 1;
        self.await_failing(true).await?;
        self.recoveries = self.cluster.process_mut(0)?.said().matches(WORKS_AGAIN).count();
        Ok(())
    }

    /// Checks that the end of a fault is reported, and that everything is stored.
    async fn recover(&mut self) -> Result<()> {
        self.write_until_logged(WORKS_AGAIN, self.recoveries + 1).await?;
        // The backups are still late until the next upload has ended.
        self.await_failing(false).await?;
        let revision = self.client.range("k").await?.kvs[0].mod_revision;
        until_stored(&self.store, &self.url, revision).await
    }

    async fn await_failing(&self, wanted: bool) -> Result<()> {
        let urls = [self.cluster.client_url(0)];
        converge::metric(&urls, "holdfast_backup_failing", |value| (value > 0.0) == wanted).await
    }
}

/// Disturbs the way between a cluster and its store, and checks that this is noticed.
async fn disturb(fault: Fault, said: &str) -> Result<()> {
    let mut store = Store::new(Protocol::S3)?.without_tls();
    store.start()?;
    let way = store.open_way().await?;
    let mut disturbed = Disturbed::start(store, "s3://backups".to_owned())?;
    disturbed.write_until_logged("stored a snapshot", 1).await?;
    way.set(fault);
    disturbed.notice(said).await?;
    way.set(Fault::None);
    disturbed.recover().await
}

#[cfg(feature = "all-levels")]
mod gate {
    use super::*;

    #[test]
    fn cluster_is_restored_from_s3() {
        lost_and_restored(Protocol::S3);
    }

    #[test]
    fn faults_of_the_store_are_reported_and_delay_no_write() {
        const ERROR: &str = "HTTP/1.1 500 Internal Server Error\r\ncontent-length: 0\r\n\r\n";
        const TRUNCATED: &str = "HTTP/1.1 200 OK\r\ncontent-length: 999\r\n\r\n<?xml";
        const FULL: &str = "HTTP/1.1 507 Insufficient Storage\r\ncontent-length: 68\r\n\r\n\
                            <Error><Code>StorageFull</Code><Message>no space</Message></Error>\r\n";
        require(Store::program(Protocol::S3));
        let faults = [
            (Fault::Closed, "cannot back up for now"),
            (Fault::Silence, "the server does not answer"),
            (Fault::Answer(ERROR), "500 Internal Server Error"),
            (Fault::Answer(TRUNCATED), "cannot back up for now"),
            (Fault::Answer(FULL), "507 Insufficient Storage: StorageFull: no space"),
        ];
        // Each has a thread, because the time of writes is measured.
        thread::scope(|scope| {
            for (fault, said) in faults {
                scope.spawn(move || {
                    run(async { disturb(fault, said).await.with_context(|| format!("{fault:?}")) });
                });
            }
        });
    }

    #[test]
    fn backups_go_on_if_old_ones_must_not_be_deleted() {
        require(Store::program(Protocol::S3));
        run(async {
            let mut store = Store::new(Protocol::S3)?.without_tls();
            store.start()?;
            let way = store.open_way().await?;
            let mut options = options(&store, "s3://backups");
            options.flags.push("--backup-retention=1s".to_owned());
            let cluster = Cluster::start(options)?;
            let client = cluster.client(0)?;
            let url = "s3://backups".to_owned();
            let mut disturbed = Disturbed { cluster, client, store, url, faults: 0, recoveries: 0 };
            disturbed.write_until_logged("stored a snapshot", 3).await?;

            way.set(Fault::Forbidden("DELETE"));
            disturbed.cluster.stop(0)?;
            // It deletes old files when it begins to lead.
            disturbed.cluster.start_member(0)?;
            disturbed.write_until_logged("old backups are not deleted", 1).await?;
            let revision = disturbed.client.range("k").await?.kvs[0].mod_revision;
            until_stored(&disturbed.store, &disturbed.url, revision).await?;
            disturbed.await_failing(false).await
        });
    }

    #[test]
    fn missing_stores_buckets_and_rights_are_reported() {
        require(Store::program(Protocol::S3));
        run(async {
            let store = Store::new(Protocol::S3)?;
            let url = store.url("a");
            let mut disturbed = Disturbed::start(store, url)?;
            disturbed.notice("Connection refused").await?;
            disturbed.store.start()?;
            disturbed.recover().await?;

            disturbed.store.set("AWS_SECRET_ACCESS_KEY", "wrong")?;
            disturbed.notice("403 Forbidden: SignatureDoesNotMatch").await?;
            disturbed.store.set("AWS_SECRET_ACCESS_KEY", "secret")?;
            disturbed.recover().await?;

            fs::remove_dir_all(disturbed.store.file("data/backups"))?;
            disturbed.notice("404 Not Found: NoSuchBucket").await?;
            fs::create_dir(disturbed.store.file("data/backups"))?;
            disturbed.recover().await
        });
    }
}

#[cfg(feature = "all-levels")]
mod group_clients {
    use super::*;

    #[test]
    fn cluster_is_restored_from_google() {
        lost_and_restored(Protocol::Google);
    }

    #[test]
    fn cluster_is_restored_from_azure() {
        lost_and_restored(Protocol::Azure);
    }
}
