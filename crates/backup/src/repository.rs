//! A repository: the object store or directory that holds the backups of clusters.

use std::fmt;
use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use object_store::ObjectStore;
use object_store::local::LocalFileSystem;
use parking_lot::Mutex;
use settings::{CredentialSource, Location, RepositoryConfig};
use tls::CallerTls;
use tracing::info;

use crate::credentials::Credentials;
use crate::http::Connector;
use crate::object_store::{aws, azure, google};
use crate::refusal::Refusal;
use crate::sealed::Keys;

/// A repository for the backups of clusters.
#[derive(Clone)]
pub struct Repository(Arc<Shared>);

struct Shared {
    config: RepositoryConfig,
    connector: Connector,
    keys: Option<Keys>,
    opened: Mutex<Opened>,
}

/// A store, and the credentials with which it was opened.
struct Opened {
    credentials: Credentials,
    store: Arc<dyn ObjectStore>,
}

impl Repository {
    /// Opens a repository. Nothing is sent to an object store yet.
    ///
    /// # Errors
    ///
    /// If there are no credentials, a file cannot be used, or the directory does not exist.
    pub fn open(config: &RepositoryConfig) -> Result<Repository> {
        let connector =
            Connector::new(CallerTls::of_object_store(config.trusted_ca.clone())?.into());
        let keys = config.encryption_keys.as_deref().map(Keys::read).transpose()?;
        let credentials = Credentials::read(config)?;
        let store = open(config, &credentials, connector.clone())?;
        let opened = Mutex::new(Opened { credentials, store });
        Ok(Repository(Arc::new(Shared { config: config.clone(), connector, keys, opened })))
    }

    /// Returns the keys with which files are encrypted, if they are.
    pub fn keys(&self) -> Option<&Keys> {
        self.0.keys.as_ref()
    }

    /// Returns the URL.
    #[must_use]
    pub fn url(&self) -> &str {
        &self.0.config.url
    }

    /// Returns the path below the URL.
    pub(crate) fn prefix(&self) -> &str {
        &self.0.config.prefix
    }

    /// Returns the directory in which everything is stored, if the repository is one.
    pub(crate) fn local(&self) -> Option<PathBuf> {
        match &self.0.config.location {
            Location::Directory(path) => Some(path.join(&self.0.config.prefix)),
            Location::S3 { .. } | Location::Google { .. } | Location::Azure { .. } => None,
        }
    }

    /// Returns the store. If its credentials have changed, opens it again.
    pub(crate) fn store(&self) -> Result<Arc<dyn ObjectStore>> {
        let Shared { config, connector, opened, .. } = &*self.0;
        let mut opened = opened.lock();
        match config.credentials {
            CredentialSource::Directory(_) => {
                let credentials = Credentials::read(config)?;
                if credentials != opened.credentials {
                    info!(url = config.url, "using new credentials for backups");
                    let store = open(config, &credentials, connector.clone())?;
                    *opened = Opened { credentials, store };
                }
            }
            CredentialSource::Environment | CredentialSource::Platform => {}
        }
        Ok(Arc::clone(&opened.store))
    }
}

impl fmt::Debug for Repository {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Repository").field("url", &self.url()).finish_non_exhaustive()
    }
}

fn open(
    config: &RepositoryConfig,
    credentials: &Credentials,
    connector: Connector,
) -> Result<Arc<dyn ObjectStore>> {
    let below = |path: &str| match (path, &*config.prefix) {
        ("", path) | (path, "") => path.to_owned(),
        (path, prefix) => format!("{path}/{prefix}"),
    };
    match &config.location {
        Location::Directory(path) => local(path, &config.prefix),
        Location::S3 { bucket, path } => {
            aws(config, (bucket, &below(path)), credentials, connector)
        }
        Location::Google { bucket, path } => {
            google(config, (bucket, &below(path)), credentials, connector)
        }
        Location::Azure { account, container, path } => {
            azure(config, (account, container, &below(path)), credentials, connector)
        }
    }
}

fn local(path: &Path, prefix: &str) -> Result<Arc<dyn ObjectStore>> {
    // The directory itself is not created: a volume that is not mounted would stay unnoticed.
    ensure!(
        path.is_dir(),
        "the directory {} for backups does not exist, or its volume is not mounted",
        path.display()
    );
    let path = &path.join(prefix);
    let created = DirBuilder::new().recursive(true).mode(0o700).create(path);
    created.with_context(|| format!("{} cannot be created", path.display()))?;
    let store = LocalFileSystem::new_with_prefix(path).map_err(Refusal::from);
    let store = store
        .with_context(|| format!("the directory {} for backups cannot be used", path.display()))?;
    Ok(Arc::new(store.with_fsync(true)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_directory_is_not_created() {
        let directory = tempfile::tempdir().unwrap();
        let missing = directory.path().join("volume");
        let config = RepositoryConfig::new(format!("file://{}", missing.display())).unwrap();
        let error = Repository::open(&config).unwrap_err();
        assert!(error.to_string().contains("volume"), "{error}");
        assert!(!missing.exists());
    }
}
