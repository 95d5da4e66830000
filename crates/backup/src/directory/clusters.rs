//! Finds the directories of clusters in a repository.

use anyhow::{Context, Result};
use object_store::path::Path;

use super::Directory;
use crate::refusal::Refusal;
use crate::repository::Repository;

impl Repository {
    /// Returns the backups of a cluster.
    #[must_use]
    pub fn directory(&self, cluster_id: u64) -> Directory {
        Directory { repository: self.clone(), cluster_id }
    }

    /// Lists the clusters that have backups.
    ///
    /// # Errors
    ///
    /// If the repository cannot be read.
    pub async fn clusters(&self) -> Result<Vec<Directory>> {
        let found = self.store()?.list_with_delimiter(None).await.map_err(Refusal::from);
        let found = found.with_context(|| format!("{} cannot be listed", self.url()))?;
        let ids = found.common_prefixes.iter().filter_map(Path::filename);
        let ids = ids.filter(|name| name.len() == 16);
        Ok(ids
            .filter_map(|name| u64::from_str_radix(name, 16).ok())
            .map(|cluster_id| self.directory(cluster_id))
            .collect())
    }
}

/// Returns the directory with the latest backup.
///
/// # Errors
///
/// If there is none, or the repository cannot be read.
pub async fn latest(repository: &Repository) -> Result<Directory> {
    let mut latest = None;
    for directory in repository.clusters().await? {
        let newest = directory.newest().await?;
        if latest.as_ref().is_none_or(|(found, _)| *found < newest) {
            latest = Some((newest, directory));
        }
    }
    let found = latest.filter(|(newest, _)| newest.is_some()).map(|(_, directory)| directory);
    found.with_context(|| match repository.prefix() {
        "" => format!("there are no backups at {}", repository.url()),
        prefix => format!("there are no backups at {} below {prefix}", repository.url()),
    })
}
