//! A `RaftBackup` as any version of the operator writes it.

use jiff::Timestamp;
use serde::Deserialize;

use super::{Cluster, Condition, Metadata};

/// A `RaftBackup`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Backup {
    pub(crate) metadata: Metadata,
    pub(crate) spec: BackupSpec,
    pub(crate) status: BackupStatus,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct BackupSpec {
    pub(crate) cluster: String,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct BackupStatus {
    pub(crate) url: Option<String>,
    pub(crate) snapshot: Option<String>,
    pub(crate) revision: Option<String>,
    pub(crate) size_bytes: Option<String>,
    pub(crate) time: Option<Timestamp>,
    pub(crate) expires_at: Option<Timestamp>,
    pub(crate) conditions: Vec<Condition>,
}

impl Backup {
    /// Returns the URL of its repository, if the cluster backs up elsewhere now.
    pub(crate) fn former_url(&self, cluster: &Cluster) -> Option<&str> {
        let present = cluster.text("/backup/url").map(|url| url.trim_end_matches('/'));
        self.status.url.as_deref().filter(|url| Some(url.trim_end_matches('/')) != present)
    }

    /// Returns the condition `Complete`.
    pub(crate) fn complete(&self) -> Option<&Condition> {
        self.status.conditions.iter().find(|condition| condition.r#type == "Complete")
    }
}
