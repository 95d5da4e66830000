//! Reads a directory with backups through a member.
//!
//! Only the members' user can read its files, and an administrator's computer may not even mount
//! it. The member sends the files as they are stored, so the command still needs their key.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use async_trait::async_trait;
use backup::repository::{Relay, Repository};
use backup_core::store::{Cause, Entry, Sink, StoreError};
use clap::{Args, Command, FromArgMatches};
use ctl::{Calling, Channel, Client};
use etcd_api::holdfast::backup_files_client::BackupFilesClient;
use etcd_api::holdfast::{ListBackupFilesRequest, ReadBackupFileRequest};
use settings::{Environment, RepositoryConfig};
use tonic::{Code, Status};

use crate::cli::defaults::ENDPOINTS;

/// Time limit for a call. A week of backups has more than 100,000 files to list.
const CALL_MAX: Duration = Duration::from_secs(120);

struct Member {
    service: BackupFilesClient<Channel>,
    url: String,
}

/// Returns the relay of a member, if that has this repository and lets the user read it.
pub(super) async fn connect(config: &RepositoryConfig, member: &Client) -> Result<Arc<dyn Relay>> {
    let (channel, origin) = member.connect().await?;
    let channel = channel.limited(member.command_timeout().max(CALL_MAX));
    let service = BackupFilesClient::with_origin(channel, origin);
    let relay = Member { service, url: Repository::new(config).url() };
    relay.list("", "").await?;
    Ok(Arc::new(relay))
}

/// Returns a client for the members that the variables name.
pub(in crate::cli) fn named_members(environment: &Environment) -> Option<Client> {
    environment.get(ENDPOINTS)?;
    let command = Calling::augment_args(Command::new("holdfast"));
    let parsed = ctl::arguments::parse(command, &[], environment, |_| true, &mut std::io::sink());
    Client::new(Calling::from_arg_matches(&parsed.ok()??).ok()?, None).ok()
}

fn failure(status: Status) -> StoreError {
    let cause = if status.code() == Code::NotFound { Cause::Missing } else { Cause::Other };
    StoreError::new(cause, ctl::failure::describe_all(status.into()))
}

#[async_trait]
impl Relay for Member {
    async fn list(&self, directory: &str, after: &str) -> Result<Vec<Entry>, StoreError> {
        let request = ListBackupFilesRequest {
            url: self.url.clone(),
            directory: directory.to_owned(),
            after: after.to_owned(),
        };
        let files = self.service.clone().list(request).await.map_err(failure)?.into_inner().files;
        Ok(files.into_iter().map(|it| Entry { name: it.name, bytes: it.size_bytes }).collect())
    }

    async fn read(&self, path: &str, sink: Sink<'_>) -> Result<(), StoreError> {
        let mut offset = 0;
        loop {
            let request = ReadBackupFileRequest { path: path.to_owned(), offset };
            let answer = self.service.clone().read(request).await.map_err(failure)?.into_inner();
            sink(&answer.piece)?;
            if answer.is_last {
                return Ok(());
            }
            offset += answer.piece.len() as u64;
        }
    }
}
