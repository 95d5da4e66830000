//! What the operator and `kubectl raft` ask of the server: named backups, and results in a file.

use std::fs;

use anyhow::{Context, Result, ensure};
use etcd_api::holdfast::backups_client::BackupsClient;
use etcd_api::holdfast::{ListNamedBackupsRequest, VerifyNamedBackupRequest};
use serde_json::Value;
use tonic::Code;
use tonic::transport::{Channel, Endpoint};

use super::super::run;
use super::backup;
use super::single::Single;

fn client(single: &Single) -> Result<BackupsClient<Channel>> {
    Ok(BackupsClient::new(Endpoint::from_shared(single.cluster.client_url(0))?.connect_lazy()))
}

async fn verify(single: &Single, name: &str) -> Result<Code> {
    let answer = client(single)?.verify(VerifyNamedBackupRequest { name: name.to_owned() }).await;
    Ok(answer.map_or_else(|status| status.code(), |_| Code::Ok))
}

#[test]
fn leader_finds_damage_in_a_named_backup() {
    run(async {
        let key = tempfile::NamedTempFile::new()?;
        fs::write(&key, [7; 32])?;
        let key = format!("--backup-encryption-key-file={}", key.path().display());
        for flags in [&[][..], &[&*key], &["--backup-compression=zstd"]] {
            let single = Single::start(flags).await?;
            single.put("a", 3).await?;
            backup(&["create", "yearly", &single.endpoints()])?;
            let path = single.files("snapshots")?.pop().context("no snapshot")?;
            // The leader itself checks only the newest full backup.
            single.put("b", 1).await?;
            backup(&["create", "later", &single.endpoints()])?;
            ensure!(verify(&single, "yearly").await? == Code::Ok, "{flags:?}");
            ensure!(verify(&single, "unknown").await? == Code::NotFound, "{flags:?}");

            let whole = fs::read(&path)?;
            let mut damaged = whole.clone();
            damaged[whole.len() - 5] ^= 1;
            for (content, wanted) in [
                (&damaged[..], Code::DataLoss),
                (&whole[..whole.len() - 5], Code::DataLoss),
                (&whole[..], Code::Ok),
            ] {
                fs::write(&path, content)?;
                let found = verify(&single, "yearly").await?;
                ensure!(found == wanted, "{found:?} instead of {wanted:?} with {flags:?}");
                ensure!(verify(&single, "later").await? == Code::Ok, "{flags:?}");
            }
        }
        Ok(())
    });
}

#[test]
fn leader_lists_the_named_backups_of_an_earlier_cluster() {
    run(async {
        let mut single = Single::start(&[]).await?;
        let revision = single.put("a", 3).await?;
        for name in ["yearly", "released"] {
            backup(&["create", name, &single.endpoints()])?;
        }
        backup(&["release", "released", &single.endpoints()])?;
        single.cluster.stop(0)?;
        single.cluster.wipe(0)?;
        single.cluster.start_all()?;
        single.stored().await?;
        let listed = client(&single)?.list(ListNamedBackupsRequest {}).await?.into_inner().backups;
        let found = Vec::from_iter(listed.iter().map(|named| (&*named.name, named.revision)));
        ensure!(found == [("yearly", revision)], "{listed:?}");
        Ok(())
    });
}

#[test]
fn restore_writes_its_time_and_keys_to_a_file() {
    run(async {
        let single = Single::start(&[]).await?;
        single.put("a", 3).await?;
        single.stored().await?;
        let file = tempfile::NamedTempFile::new()?;
        let flag = format!("--output-file={}", file.path().display());
        ensure!(single.restore(&[&flag, "-o=json"])?.is_success);
        let result: Value = serde_json::from_slice(&fs::read(&file)?)?;
        ensure!(result["keys"] == 3 && result["time"].is_string(), "{result}");
        single.restore(&["--output-file=/"])?.refuses("/ cannot be written")
    })
}
