//! Settings for backups.

use std::path::PathBuf;
use std::time::Duration;

use crate::error::{ConfigError, alone};
use crate::location::{Location, is_prefix};
use crate::values::Settings;

/// Shortest value of `--backup-max-loss`.
const LOSS_MIN: Duration = Duration::from_secs(2);

/// Value of `--backup-credentials` for the credentials that the cloud gives to machines and pods.
const PLATFORM: &str = "platform";

/// Where and how the cluster is backed up.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupConfig {
    /// The repository.
    pub repository: RepositoryConfig,
    /// How much may be lost if all members are.
    pub loss_max: Duration,
    /// Interval of snapshots, from which a restore begins.
    pub snapshot_every: Duration,
    /// Whether new files are compressed.
    pub is_compressed: bool,
    /// What is kept.
    pub retention: Retention,
}

/// Which backups are kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Retention {
    /// How long every moment can be restored; `None` if nothing is deleted.
    pub every_moment: Option<Duration>,
    /// Number of days before, of which one snapshot is kept.
    pub daily: usize,
    /// The same for weeks.
    pub weekly: usize,
    /// The same for months.
    pub monthly: usize,
}

/// A backup repository, and how to reach it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RepositoryConfig {
    /// URL of the repository, as it was given.
    pub url: String,
    /// What the URL says.
    pub location: Location,
    /// Path below the URL, for one of several clusters. Empty, or names separated by `/`.
    pub prefix: String,
    /// Region of the bucket, only for S3. Empty for the one in the environment.
    pub region: String,
    /// URL of the server, if it is not the cloud's own. Empty otherwise.
    pub endpoint: String,
    /// CA certificates that verify the server, in addition to the public ones.
    pub trusted_ca: Option<PathBuf>,
    /// Origin of the credentials.
    pub credentials: CredentialSource,
    /// File with the keys with which backups are encrypted.
    pub encryption_keys: Option<PathBuf>,
    /// What only S3 has.
    pub s3: S3Options,
}

/// How requests to S3 are made.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct S3Options {
    /// Where they name the bucket.
    pub lookup: BucketLookup,
    /// Whether uploads have the headers `x-amz-checksum-*`.
    pub has_checksums: bool,
    /// Value of the header `x-amz-server-side-encryption`. Empty for none.
    pub encryption: String,
    /// ID of the KMS key for that. Empty for the bucket's default.
    pub kms_key: String,
}

/// Where requests name the bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BucketLookup {
    /// In the path, except at stores that are known to refuse that.
    Auto,
    /// In the name of the host.
    Host,
    /// In the path.
    Path,
}

impl S3Options {
    fn of(settings: &Settings) -> Result<S3Options, ConfigError> {
        let (encryption, kms_key) =
            (settings.text("backup-sse"), settings.text("backup-sse-kms-key-id"));
        if !kms_key.is_empty() && !encryption.starts_with("aws:kms") {
            return Err(ConfigError::Contradiction(
                "--backup-sse-kms-key-id has no effect alone: add --backup-sse aws:kms".to_owned(),
            ));
        }
        let lookup = match settings.text("backup-bucket-lookup").as_str() {
            "host" => BucketLookup::Host,
            "path" => BucketLookup::Path,
            _ => BucketLookup::Auto,
        };
        Ok(S3Options {
            lookup,
            has_checksums: settings.switch("backup-checksums"),
            encryption,
            kms_key,
        })
    }
}

impl Default for S3Options {
    fn default() -> S3Options {
        let (encryption, kms_key) = (String::new(), String::new());
        S3Options { lookup: BucketLookup::Auto, has_checksums: true, encryption, kms_key }
    }
}

/// Where the credentials for a repository are found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CredentialSource {
    /// Environment variables.
    Environment,
    /// A directory with one file for each variable.
    Directory(PathBuf),
    /// What the cloud gives to machines and pods.
    Platform,
}

impl BackupConfig {
    /// Reads the settings.
    pub(crate) fn of(settings: &Settings) -> Result<Option<BackupConfig>, ConfigError> {
        let url = settings.text("backup-url");
        if url.is_empty() {
            let others = settings.given().map(|(flag, _)| flag.name);
            return match others.into_iter().find(|name| name.starts_with("backup-")) {
                Some(name) => Err(alone(name, "backup-url")),
                None => Ok(None),
            };
        }
        let loss_max = settings.duration("backup-max-loss");
        if loss_max < LOSS_MIN {
            return Err(ConfigError::Contradiction(
                "--backup-max-loss is too short: an upload takes about a second, so ask for 2s or \
                 more"
                    .to_owned(),
            ));
        }
        Ok(Some(BackupConfig {
            repository: RepositoryConfig::of(settings, url)?,
            loss_max,
            snapshot_every: settings.duration("backup-snapshot-interval"),
            is_compressed: settings.text("backup-compression") == "zstd",
            retention: Retention {
                every_moment: settings.duration_unless_zero("backup-retention"),
                daily: settings.number("backup-keep-daily"),
                weekly: settings.number("backup-keep-weekly"),
                monthly: settings.number("backup-keep-monthly"),
            },
        }))
    }
}

impl RepositoryConfig {
    /// Returns the same repository with another path below the URL.
    ///
    /// # Errors
    ///
    /// If it is no relative path.
    pub fn with_prefix(&self, prefix: &str) -> Result<RepositoryConfig, ConfigError> {
        if !is_prefix(prefix) {
            return Err(ConfigError::Contradiction(format!(
                "--backup-prefix {prefix} is not a relative path: write names of letters, digits \
                 and -_.= with / between them"
            )));
        }
        Ok(RepositoryConfig { prefix: prefix.to_owned(), ..self.clone() })
    }

    /// Returns settings for the repository at a URL, with credentials from the environment.
    ///
    /// # Errors
    ///
    /// If no backups can be stored at the URL.
    pub fn new(url: String) -> Result<RepositoryConfig, ConfigError> {
        Ok(RepositoryConfig {
            location: Location::parse(&url).map_err(ConfigError::Contradiction)?,
            url,
            prefix: String::new(),
            region: String::new(),
            endpoint: String::new(),
            trusted_ca: None,
            credentials: CredentialSource::Environment,
            encryption_keys: None,
            s3: S3Options::default(),
        })
    }

    /// Reads the settings for the repository at a URL.
    ///
    /// # Errors
    ///
    /// If no backups can be stored at the URL, or a setting does not fit to it.
    pub fn of(settings: &Settings, url: String) -> Result<RepositoryConfig, ConfigError> {
        let mut config = RepositoryConfig::new(url)?;
        config.region = settings.text("backup-region");
        if !config.region.is_empty() && !matches!(config.location, Location::S3 { .. }) {
            return Err(ConfigError::Contradiction(format!(
                "--backup-region applies only to s3://, not to {}: leave it out",
                config.url
            )));
        }
        config.s3 = S3Options::of(settings)?;
        if config.s3 != S3Options::default() && !matches!(config.location, Location::S3 { .. }) {
            return Err(ConfigError::Contradiction(format!(
                "--backup-bucket-lookup, --backup-checksums and --backup-sse apply only to s3://, \
                 not to {}: leave them out",
                config.url
            )));
        }
        config.endpoint = settings.text("backup-endpoint");
        let is_url =
            ["http://", "https://"].iter().any(|scheme| config.endpoint.starts_with(scheme));
        if !config.endpoint.is_empty() && !is_url {
            return Err(ConfigError::Contradiction(format!(
                "--backup-endpoint {} is not a URL: write it like https://s3.example.com:9000",
                config.endpoint
            )));
        }
        config.credentials = match settings.path("backup-credentials") {
            None => CredentialSource::Environment,
            Some(word) if word.as_os_str() == PLATFORM => CredentialSource::Platform,
            Some(path) => CredentialSource::Directory(path),
        };
        config.trusted_ca = settings.path("backup-cacert");
        config.encryption_keys = settings.path("backup-encryption-key-file");
        config.with_prefix(&settings.text("backup-prefix"))
    }
}
