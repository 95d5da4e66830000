//! Buckets with Object Lock, and roles instead of long-lived keys.

use std::ffi::OsString;
use std::fs;
use std::process::Command;

use anyhow::{Result, ensure};
use tests::Cluster;
use tests::process::Process;
use tests::programs::require;

use super::faults::{options, until_stored};
use super::store::{Protocol, Store};
use super::{STORED_MAX, run};

const PYTHON: &str = "/usr/bin/python3";

/// The parts of AWS that the store lacks: an administrator, and the token service.
const AWS: &str = include_str!("aws.py");

#[cfg(feature = "all-levels")]
mod gate {
    use super::*;

    #[test]
    fn bucket_with_object_lock_takes_backups_and_keeps_them() {
        require(Store::program(Protocol::S3));
        run(async {
            let mut store = Store::new(Protocol::S3)?.without_tls();
            store.start()?;
            let administrate = |action: &str| -> Result<()> {
                let output =
                    Command::new(PYTHON).args(["-c", AWS, action, &store.endpoint()]).output()?;
                ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
                Ok(())
            };
            administrate("create-locked")?;
            let mut cluster = Cluster::start(options(&store, "s3://locked"))?;
            // So much that a snapshot is uploaded in parts.
            for number in 0..10 {
                cluster.client(0)?.put(&number.to_string(), &"v".repeat(1_000_000)).await?;
            }
            cluster.process_mut(0)?.wait_for("\"bytes\":1000", STORED_MAX)?;
            let revision = cluster.client(0)?.put("last", "value").await?;
            cluster.stop(0)?;
            administrate("fail-to-delete")?;
            until_stored(&store, "s3://locked", revision).await
        });
    }

    #[test]
    fn token_of_a_pod_is_exchanged_for_keys() {
        require(Store::program(Protocol::S3));
        run(async {
            let mut store = Store::new(Protocol::S3)?;
            store.start()?;
            let address = store.second_address().to_string();
            let mut words = ["-c", AWS, "serve-tokens", &address].map(OsString::from).to_vec();
            words.extend(["tls.crt", "tls.key"].map(|name| store.file(name).into()));
            let mut tokens =
                Process::start(PYTHON.as_ref(), &words, &[], &store.file("tokens.log"))?;
            tokens.wait_for("listening", STORED_MAX)?;

            let (url, token) = (store.url("role"), store.file("token"));
            fs::write(&token, "expired-token")?;
            let mut options = options(&store, &url);
            options.flags.retain(|flag| !flag.starts_with("--backup-credentials"));
            let mut cluster = Cluster::prepare(options)?;
            let variables = [
                ("AWS_ROLE_ARN", "arn:aws:iam::111122223333:role/backups".to_owned()),
                ("AWS_WEB_IDENTITY_TOKEN_FILE", token.display().to_string()),
                ("AWS_ENDPOINT_URL_STS", format!("https://{address}")),
            ];
            let variables = variables.map(|(name, value)| (name.to_owned(), value));
            cluster.launch_with(0, &["--backup-credentials=platform"], &variables)?;
            cluster.await_ready(0)?;
            cluster.process_mut(0)?.wait_for("AccessDenied", STORED_MAX)?;
            fs::write(&token, "valid-token")?;
            until_stored(&store, &url, cluster.client(0)?.put("k", "v").await?).await?;
            let log = cluster.process_mut(0)?.said();
            ensure!(!log.contains("expired-token"), "the token is in the log: {log}");
            Ok(())
        });
    }
}
