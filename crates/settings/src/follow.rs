//! Settings for following another cluster.

use std::path::PathBuf;

use crate::{CertificateFiles, Url};

/// A cluster to follow, and how to call its members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FollowConfig {
    /// Client URLs of its members; never empty.
    pub urls: Vec<Url>,
    /// Client certificate to present.
    pub identity: Option<CertificateFiles>,
    /// CA certificates that verify the members; `None` for those of the system.
    pub trusted_ca: Option<PathBuf>,
    /// User to log in as, and the file with its password.
    pub user: Option<(String, PathBuf)>,
    /// Whether clients' writes are passed on to it.
    pub forwards_writes: bool,
}
