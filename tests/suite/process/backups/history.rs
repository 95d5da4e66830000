//! Every second of the backups is compared with the history that a client recorded.
//! `PROCESS_ROUNDS=3600` does that for an hour.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use anyhow::{Context, Result, ensure};
use etcd_api::etcdserverpb::{DeleteRangeRequest, RangeRequest};
use tests::random::Random;
use tests::{Client, Cluster, Options, Server};
use tokio::time::sleep;

use super::{LOSS_MAX, PAUSE, await_files, restore, run};
use crate::process::rounds;

const KEYS: u64 = 100;

/// Values of the keys, with the revisions at which they were written.
type State = BTreeMap<Vec<u8>, (Vec<u8>, i64)>;

/// An acknowledged put, or a deletion if there is no value.
struct Change {
    key: String,
    value: Option<(Vec<u8>, i64)>,
    sent: SystemTime,
    acknowledged: SystemTime,
}

async fn change(client: &Client, random: &mut Random) -> Result<Change> {
    let (key, sent) = (random.below(KEYS).to_string(), SystemTime::now());
    let value = if random.percent(20) {
        let request = DeleteRangeRequest { key: key.clone().into(), ..Default::default() };
        client.kv().delete_range(request).await?;
        None
    } else {
        let value = random.draw().to_string();
        let revision = client.put(&key, &value).await?;
        Some((value.into_bytes(), revision))
    };
    Ok(Change { key, value, sent, acknowledged: SystemTime::now() })
}

async fn state_at(url: &str, time: SystemTime) -> Result<State> {
    let mut restored = Cluster::prepare(Options::new(Server::Holdfast, 1).in_memory())?;
    restore(&restored, 0, url, &[], Some(time))?;
    restored.start_all()?;
    let all = RangeRequest { key: "\0".into(), range_end: "\0".into(), ..Default::default() };
    let found = restored.client(0)?.kv().range(all).await?.into_inner().kvs.into_iter();
    Ok(found.map(|kv| (kv.key.to_vec(), (kv.value.to_vec(), kv.mod_revision))).collect())
}

#[test]
fn every_second_is_restored_as_a_client_saw_it() {
    run(async {
        let seconds = rounds(5);
        let repository = tempfile::tempdir()?;
        let url = format!("file://{}", repository.path().display());
        let snapshots = format!("--backup-snapshot-interval={}s", (seconds / 2).clamp(2, 30));
        let flags = [&*format!("--backup-url={url}"), &snapshots];
        let mut cluster =
            Cluster::start(Options::new(Server::Holdfast, 1).in_memory().flags(&flags))?;
        await_files(repository.path(), "snapshots")?;
        let (client, mut random) = (cluster.client(0)?, Random::new(seconds));
        let (began, mut history) = (SystemTime::now(), Vec::new());
        while began.elapsed()?.as_secs() <= seconds {
            history.push(change(&client, &mut random).await?);
            sleep(PAUSE).await;
        }
        cluster.stop(0)?;

        let (mut expected, mut rest) = (State::new(), history.into_iter().peekable());
        let mut worst = Duration::ZERO;
        for second in 1..=seconds {
            let time = began + Duration::from_secs(second);
            let found = state_at(&url, time).await?;
            while expected != found {
                let next = rest.next_if(|change| change.sent <= time);
                let Change { key, value, .. } =
                    next.with_context(|| format!("second {second} has a state that never was"))?;
                match value {
                    Some(value) => expected.insert(key.into_bytes(), value),
                    None => expected.remove(key.as_bytes()),
                };
            }
            let behind = rest.peek().and_then(|next| time.duration_since(next.acknowledged).ok());
            worst = worst.max(behind.unwrap_or_default());
            ensure!(worst <= LOSS_MAX, "second {second} lacks the changes of {worst:?}");
        }
        println!("restored {seconds} seconds; the state was at most {worst:?} older than asked");
        Ok(())
    });
}
