//! Tests for `check` whether the settings that an administrator keeps restore the newest backup.

use std::fs::File;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use async_trait::async_trait;
use backup::reader::Reader;
use backup::repository::Repository;
use backup_core::choice::{Selector, choose};
use backup_core::history::{History, Wanted};
use backup_core::listing::Depth;
use backup_core::restore::{Request, RestoreError, restore};
use backup_core::store::{Cause, KeyId, ObjectStore, StoreError};
use checks::finding;
use ctl::{BackupReport, KeptSettings, MemberProbes, counted, table};
use etcd_api::holdfast::Finding;
use etcd_api::holdfast::finding::Severity::{Failed, Passed, Warning};
use mvcc::Spill;
use settings::{CredentialSource, Location, RepositoryConfig, SettingsFile, escaped_path};
use store::HistoryId;
use tokio::time::timeout;

use super::backup::access::{Access, Listed, Route, list_within};
use super::{member_flags, setup};

const TOPIC: &str = "backups";

/// Size of the files above which they are only listed, in bytes. A replay needs the memory of a
/// member's index, and `check` also runs beside members.
const READ_BYTES_MAX: u64 = 64 << 20;

/// Time limits for a listing, and for reading the files.
const LIST_MAX: Duration = Duration::from_secs(15);
const READ_MAX: Duration = Duration::from_secs(120);

const CORRECT: &str = "correct them from the members' settings, and update your safe copy";
const STORE_AGAIN: &str = "check that this computer and the members have the same repository and \
                           keys; then run `holdfast backup create NAME`";

struct Kept {
    repository: member_flags::Repository,
    path: PathBuf,
    /// Whether they are a member's, whose paths may be those of a container.
    is_of_member: bool,
}

/// Why the test has not passed.
enum Obstacle {
    /// A restore would fail. Holds the cause and the remedy.
    Proof(String, &'static str),
    /// This computer cannot tell.
    Doubt(String),
}

use Obstacle::{Doubt, Proof};

/// Returns the test for a file of settings, if that names a repository.
pub(super) fn of(file: &SettingsFile) -> Option<Box<dyn KeptSettings>> {
    let repository = member_flags::Repository::of_file(file)?;
    Some(Box::new(Kept { repository, path: file.path.clone(), is_of_member: file.is_of_member() }))
}

#[async_trait(?Send)]
impl KeptSettings for Kept {
    fn url(&self) -> String {
        self.repository.config().map(|config| Repository::new(&config).url()).unwrap_or_default()
    }

    async fn test(&self, probes: &MemberProbes<'_>, report: &mut BackupReport) {
        match self.try_restore(probes, report).await {
            Ok(message) => report.findings.push(finding(Passed, TOPIC, message, "")),
            Err(Proof(cause, remedy)) => {
                let message = format!("your settings cannot restore the backups: {cause}");
                report.findings.push(finding(Failed, TOPIC, message, remedy));
            }
            Err(Doubt(cause)) => report.notes.push(format!("no restore is tested: {cause}")),
        }
    }
}

impl Kept {
    async fn try_restore(
        &self,
        probes: &MemberProbes<'_>,
        report: &mut BackupReport,
    ) -> Result<String, Obstacle> {
        let config = self.repository.config().map_err(|it| Proof(it.to_string(), CORRECT))?;
        let mut needed = self.test_keys(&config, probes, report)?;
        let id = HistoryId(probes.leader.seen.history);
        let opened = self.open(&config, probes, report).await;
        if let Some(history) = opened.as_ref().ok().and_then(|it| it.listing.get(id)) {
            needed.extend(latest_files(history).filter_map(|it| it.missing_key(&[])));
        }
        let machines =
            setup::machines_beside(&self.path).map_err(|it| Proof(format!("{it:#}"), CORRECT))?;
        for dir in &machines {
            report.findings.extend(compare_revocations(dir, probes));
            if let Err(error) = test_machine(dir, &machines[0], &needed, probes).await {
                let message =
                    format!("{} cannot restore the backups: {error:#}", escaped_path(dir));
                let remedy =
                    "correct it from /etc/holdfast on the machines, or from your safe copy";
                report.findings.push(finding(Failed, TOPIC, message, remedy));
            }
        }
        let mut reader = opened?;
        reader.exclude_unreadable().map_err(|error| Proof(error.to_string(), CORRECT))?;
        let absent = || Proof(format!("{} has no backups of this cluster", self.url()), CORRECT);
        let history = reader.listing.get(id).ok_or_else(absent)?;
        if choose(&reader.listing, Selector::default(), &Wanted::Latest) != Ok(id) {
            let message = format!(
                "a restore needs --history {id}, because the repository has other lineages"
            );
            if machines.is_empty() {
                report.notes.push(message);
            } else {
                let remedy = "if you have given up the other cluster, check that none of its \
                              members runs, and move its directory out of the repository: see \
                              \"Two lineages in one repository\" in the manual; otherwise give \
                              this one a prefix of its own in HOLDFAST_BACKUP_URL";
                report.findings.push(finding(Warning, TOPIC, message, remedy));
            }
        }
        if let Some(shortfall) = history.shortfall() {
            return Err(Proof(shortfall.to_string(), STORE_AGAIN));
        }
        let last = history.newest().last.revision;
        let stored = probes.leader.seen.stored_revision;
        if last.0 < stored {
            return Err(Proof(
                format!("they end at revision {last}, not at {stored}"),
                STORE_AGAIN,
            ));
        }
        // Names begin with their times.
        let newest = Path::new(&probes.leader.seen.newest_path).file_name();
        if history.files().iter().all(|file| Path::new(&file.path).file_name() < newest) {
            return Err(Proof(format!("{} lacks the newest file", self.url()), STORE_AGAIN));
        }
        let late = || Doubt("reading takes too long here: run `holdfast backup verify`".to_owned());
        timeout(READ_MAX, self.read(&reader, history, &config)).await.map_err(|_| late())?
    }

    /// Returns the keys with which the members encrypt, if the settings have all of them.
    fn test_keys(
        &self,
        config: &RepositoryConfig,
        probes: &MemberProbes<'_>,
        report: &mut BackupReport,
    ) -> Result<Vec<KeyId>, Obstacle> {
        if let Some(path) = &config.encryption_keys
            && let Err(error) = File::open(path)
            && (self.is_of_member || error.kind() == ErrorKind::PermissionDenied)
        {
            return Err(Doubt(format!("{} cannot be read: {error}", escaped_path(path))));
        }
        let keys = Repository::new(config).keys().map_err(|error| Proof(error.text, CORRECT))?;
        let mut used = Vec::new();
        for member in probes.others.iter().chain([probes.leader]).filter(|it| it.seen.key != 0) {
            let key = KeyId(member.seen.key);
            if !keys.contains(&key) {
                let cause = format!("they lack the key with which {} encrypts", member.name);
                return Err(Proof(cause, "add its line to your key file, and to your safe copy"));
            }
            if keys[0] != key {
                let message =
                    format!("{} does not encrypt its backups with your first key", member.name);
                let remedy = "give it your key file, such as with `holdfast setup script`";
                report.findings.push(finding(Warning, TOPIC, message, remedy));
            }
            used.push(key);
        }
        Ok(used)
    }

    /// Lists the repository. A directory that only the members can read is listed by the leader.
    async fn open(
        &self,
        config: &RepositoryConfig,
        probes: &MemberProbes<'_>,
        report: &mut BackupReport,
    ) -> Result<Reader, Obstacle> {
        let leader = probes.leader;
        // The members can send only their own repository.
        let members = leader.seen.has_url.then(|| probes.client.clone());
        let access = Access::to_lineage(HistoryId(leader.seen.history), members, LIST_MAX);
        let Listed { reader, route } = access.list(config, Depth::Recent).await;
        let here = format!("this computer cannot read the backups in {}", self.url());
        match route {
            Route::Member(_) => report.notes.push(format!(
                "{here}, so it reads them through {}; whether new machines can mount \
                 the directory is not tested",
                leader.name
            )),
            Route::NoMember(why) if leader.seen.has_url => {
                return Err(Doubt(format!("{here}, and no member sends them: {why}")));
            }
            Route::NoMember(_) | Route::Usual => {}
        }
        let is_directory = matches!(config.location, Location::Directory(_));
        reader.map_err(|error| {
            // This computer may mount the members' directory at another path.
            let may_be_theirs =
                leader.seen.has_url || (is_directory && error.cause == Cause::Denied);
            if may_be_theirs {
                return self.judge(config, error);
            }
            Proof(format!("the members have another URL, and {error}"), CORRECT)
        })
    }

    /// A refusal proves something only if the settings hold the credentials.
    fn judge(&self, config: &RepositoryConfig, error: StoreError) -> Obstacle {
        let has_credentials = matches!(config.credentials, CredentialSource::Directory(_));
        match error.cause {
            Cause::Denied if has_credentials && !self.is_of_member => Proof(error.text, CORRECT),
            Cause::Missing | Cause::Unusable | Cause::Archived => Proof(error.text, STORE_AGAIN),
            Cause::Denied | Cause::Other => Doubt(error.text),
        }
    }

    async fn read(
        &self,
        reader: &Reader,
        history: &History,
        config: &RepositoryConfig,
    ) -> Result<String, Obstacle> {
        let bytes = latest_files(history).map(|file| file.bytes).sum();
        if READ_BYTES_MAX < bytes {
            if let Some(file) = latest_files(history).filter(|it| it.bytes <= READ_BYTES_MAX).last()
            {
                let read = reader.repository().read(&file.path, &mut |_| Ok(())).await;
                read.map_err(|error| self.judge(config, error.context(&file.path)))?;
            }
            return Err(Doubt(format!(
                "all files and keys are there, but only `holdfast backup verify` reads {}",
                table::size(bytes)
            )));
        }
        let request = Request {
            selector: Selector { history: Some(history.id), cluster_id: None },
            wanted: Wanted::Latest,
            accepts_loss: false,
            past: store::History::Forgotten,
            spill: Some(Spill::nowhere()),
        };
        match restore(reader.repository(), &reader.listing, &request).await {
            Ok(restored) => {
                let keys = counted(restored.state_machine.view().sizes().keys as u64, "key");
                let revision = restored.point.revision;
                Ok(format!("your settings restore the newest backup: revision {revision}, {keys}"))
            }
            Err(RestoreError::Store(error)) => Err(self.judge(config, error)),
            Err(error @ (RestoreError::Choice(_) | RestoreError::Shortfall(..))) => {
                Err(Proof(error.to_string(), STORE_AGAIN))
            }
        }
    }
}

pub(super) async fn list(repository: Repository) -> Result<Reader, StoreError> {
    list_within(LIST_MAX, repository, Depth::Recent).await
}

/// Returns the newest full backup, and the changes after it.
fn latest_files(history: &History) -> impl Iterator<Item = &backup_core::file::File> {
    let files = history.files();
    let first = files.iter().rposition(|file| file.is_snapshot()).unwrap_or(0);
    files[first..].iter().filter(|file| !file.is_heartbeat())
}

/// Warns if a member and its kept directory refuse different keys, or if a revoked key may still
/// have a connection to it.
fn compare_revocations(dir: &Path, probes: &MemberProbes<'_>) -> Option<Finding> {
    let config = setup::config_of(dir).ok()?;
    let lists = tls::RevocationLists::of(&config);
    let name = &config.name;
    let member = probes.others.iter().chain([probes.leader]).find(|it| it.name == *name)?;
    let in_force = &member.seen.revocations_hash;
    let is_known = !in_force.is_empty() && lists.0.iter().all(|path| path.starts_with(dir));
    if !is_known {
        return None;
    }
    if *in_force != lists.digest() {
        let message = format!("{name} and your settings revoke different keys");
        let remedy = "if you have just revoked one, install the machine's files with `holdfast \
                      setup script`, and restart it; otherwise use the newest copy of the settings";
        return Some(finding(Warning, TOPIC, message, remedy));
    }
    let message = format!("{name} has not restarted since a key was revoked");
    let remedy = "restart it, because open connections keep their access";
    member.seen.has_new_revocations.then(|| finding(Warning, TOPIC, message, remedy))
}

/// Tests the directory from which `setup restore` would install a machine.
async fn test_machine(
    dir: &Path,
    first: &Path,
    needed: &[KeyId],
    probes: &MemberProbes<'_>,
) -> Result<()> {
    let member = setup::check_machine(dir, first)?;
    let config = member.backup.context("it has no HOLDFAST_BACKUP_URL")?.repository;
    let repository = Repository::new(&config);
    // Other paths are those of the machine.
    if config.encryption_keys.as_ref().is_none_or(|path| path.starts_with(dir)) {
        let keys = repository.keys()?;
        ensure!(needed.iter().all(|key| keys.contains(key)), "it lacks a key that they need");
    }
    let path = &probes.leader.seen.newest_path;
    let is_theirs = probes.has_url(repository.url()).await;
    ensure!(is_theirs != Some(false), "the leader does not back up to {}", repository.url());
    if matches!(&config.credentials, CredentialSource::Directory(it) if it.starts_with(dir)) {
        match timeout(probes.client.command_timeout(), repository.has_file(path)).await {
            Ok(Ok(has_file)) => ensure!(has_file, "it does not find the newest file"),
            Ok(Err(error)) => ensure!(error.cause != Cause::Denied, error),
            Err(_) => {}
        }
    }
    Ok(())
}
