//! Decides how a command reaches a repository. All commands that read backups use this rule:
//!
//! 1. The command reads the repository itself.
//! 2. If that is a directory in which this computer finds no backups, a running member sends them:
//!    the directory may be private to the members' user, or not mounted here.
//! 3. If no member does, the error says where to run the command instead.

use std::cell::OnceCell;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use backup::reader::{Audience, Reader};
use backup::repository::{Relay, Repository};
use backup_core::listing::Depth;
use backup_core::store::{Cause, ObjectStore, StoreError};
use ctl::failure::{describe_all, note};
use ctl::{Client, shell_word};
use settings::{Location, RepositoryConfig, Url};
use store::HistoryId;
use tokio::time::timeout;

use super::relay;

/// The ways in which a command may reach a repository.
#[derive(Default)]
pub(in crate::cli) struct Access {
    /// The members that the command knows.
    members: OnceCell<Client>,
    /// The lineage that a listing must have. Default: any.
    lineage: Option<HistoryId>,
    /// Time limit for a listing. Default: none.
    list_max: Option<Duration>,
    /// The member that has sent the files before.
    relay: OnceCell<Arc<dyn Relay>>,
}

/// The result of [`Access::list`].
pub(in crate::cli) struct Listed {
    /// The listing of a member if the route says so, and otherwise that of this computer.
    pub(in crate::cli) reader: Result<Reader, StoreError>,
    pub(in crate::cli) route: Route,
}

/// Where a listing comes from.
pub(in crate::cli) enum Route {
    /// From this computer, or from the same member as the last time.
    Usual,
    /// From the member at this endpoint, because this computer finds no backups.
    Member(String),
    /// From this computer, which finds no backups. No member sends any, for this reason.
    NoMember(String),
}

impl Access {
    /// Creates the access of a command that knows these members, or none.
    pub(super) fn new(members: Option<Client>) -> Access {
        Access { members: members.map(OnceCell::from).unwrap_or_default(), ..Access::default() }
    }

    /// Creates the access of a command that looks for one lineage, and must not wait for long.
    pub(in crate::cli) fn to_lineage(
        lineage: HistoryId,
        members: Option<Client>,
        list_max: Duration,
    ) -> Access {
        Access { lineage: Some(lineage), list_max: Some(list_max), ..Access::new(members) }
    }

    /// Tells the members to a command that had none so far.
    pub(super) fn set_members(&self, members: &Client) {
        self.members.get_or_init(|| members.clone());
    }

    /// Lists a repository by the rule of this module.
    pub(in crate::cli) async fn list(&self, config: &RepositoryConfig, depth: Depth) -> Listed {
        let reader = self.list_once(config, self.relay.get(), depth).await;
        let is_directory = matches!(config.location, Location::Directory(_));
        // No member can help a command that cannot read its own key file.
        let can_use_member =
            is_directory && self.relay.get().is_none() && Repository::new(config).keys().is_ok();
        if !can_use_member || reader.as_ref().is_ok_and(|own| self.has_backups(own)) {
            return Listed { reader, route: Route::Usual };
        }
        match self.list_through_member(config, depth).await {
            Ok((reader, endpoint)) => Listed { reader: Ok(reader), route: Route::Member(endpoint) },
            Err(error) => Listed { reader, route: Route::NoMember(describe_all(error)) },
        }
    }

    /// Does the same, and tells the user if the backups are not on this computer. The listing of an
    /// empty directory is no error, because a new cluster begins with one.
    pub(super) async fn open(&self, config: &RepositoryConfig, depth: Depth) -> Result<Reader> {
        let url = Repository::new(config).url();
        let Listed { reader, route } = self.list(config, depth).await;
        match (reader, route) {
            (reader, Route::Usual) => Ok(reader?),
            (reader, Route::Member(endpoint)) => {
                note(&format!(
                    "Reading the backups through {endpoint}, because this computer finds none in \
                     {url}."
                ));
                Ok(reader?)
            }
            (Ok(mut empty), Route::NoMember(why)) => {
                let remedy = self.remedy(&url, &why);
                empty.advice_if_empty =
                    Some(format!("It may be a mount point without its volume. {remedy}"));
                Ok(empty)
            }
            (Err(error), Route::NoMember(why)) => {
                Err(anyhow!("{error}. {}", self.remedy(&url, &why)))
            }
        }
    }

    fn has_backups(&self, reader: &Reader) -> bool {
        reader.listing.histories.iter().any(|one| self.lineage.is_none_or(|id| id == one.id))
    }

    async fn list_once(
        &self,
        config: &RepositoryConfig,
        relay: Option<&Arc<dyn Relay>>,
        depth: Depth,
    ) -> Result<Reader, StoreError> {
        let repository = Repository::through(config, relay.cloned());
        match self.list_max {
            Some(limit) => list_within(limit, repository, depth).await,
            None => Reader::of(repository, depth, Audience::Command).await,
        }
    }

    /// Asks the leader first, because it certainly sees the newest files. The others need no
    /// majority to answer.
    async fn list_through_member(
        &self,
        config: &RepositoryConfig,
        depth: Depth,
    ) -> Result<(Reader, String)> {
        let members = self.members.get().context("the command knows no endpoints")?;
        // The search for the leader would wait for members that do not run.
        members.connect().await?;
        let leader = ctl::leader(&mut members.clone()).await.ok().map(|(_, leader)| leader);
        let mut first_failure = None;
        for member in leader.into_iter().chain(members.each()) {
            let listed = async {
                let relay = relay::connect(config, &member).await?;
                let reader = self.list_once(config, Some(&relay), depth).await?;
                anyhow::ensure!(self.has_backups(&reader), "{} finds none", member.endpoint());
                self.relay.get_or_init(|| relay);
                Ok(reader)
            };
            match listed.await {
                Ok(reader) => return Ok((reader, member.endpoint().to_owned())),
                Err(error) => drop(first_failure.get_or_insert(error)),
            }
        }
        Err(first_failure.context("--endpoints is empty")?)
    }

    /// Says why no member sends the backups, and how to read them on a member's machine.
    fn remedy(&self, url: &str, why: &str) -> String {
        let mut members = self.members.get().into_iter().flat_map(Client::each);
        let host = members.find_map(|member| remote_host(member.endpoint()));
        format!(
            "No member sends the backups instead ({why}). Run the command as the members' user on \
             a machine that mounts the directory. To list the backups, even while all members are \
             stopped, run `ssh root@{} runuser -u holdfast -- holdfast backup status {}`. Other \
             commands also need the encryption key: on a machine from `holdfast setup`, add \
             `--settings /etc/holdfast`",
            host.as_deref().unwrap_or("MACHINE"),
            // The local shell and the remote one each remove a layer of quotes.
            shell_word(&shell_word(url)),
        )
    }
}

/// Lists a repository, unless that takes too long: a volume on the network may hang.
pub(in crate::cli) async fn list_within(
    limit: Duration,
    repository: Repository,
    depth: Depth,
) -> Result<Reader, StoreError> {
    let late = StoreError::new(Cause::Other, format_args!("{} does not answer", repository.url()));
    timeout(limit, Reader::of(repository, depth, Audience::Command)).await.unwrap_or(Err(late))
}

/// Returns the host of an endpoint, unless that is this computer.
fn remote_host(endpoint: &str) -> Option<String> {
    let scheme = if endpoint.contains("://") { "" } else { "http://" };
    let url = Url::parse_list(&format!("{scheme}{endpoint}")).ok()?.pop()?;
    let host = url.host();
    let is_local = url.scheme().is_unix()
        || host == "localhost"
        || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback());
    (!is_local).then(|| host.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_other_machines_are_advised_for_ssh() {
        for (endpoint, host) in [
            ("https://10.0.0.1:2379", Some("10.0.0.1")),
            ("db.example.com:2379", Some("db.example.com")),
            ("https://[fd00::1]:2379", Some("fd00::1")),
            ("127.0.0.1:2379", None),
            ("http://localhost:2379", None),
        ] {
            assert_eq!(remote_host(endpoint).as_deref(), host, "{endpoint}");
        }
    }
}
