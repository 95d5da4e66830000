//! Files and flags for TLS between members, and between clients and members.

use std::path::{Path, PathBuf};

use anyhow::Result;
use certificates::{Authority, Request};

pub(super) const FILES: [&str; 3] = ["ca.crt", "tls.crt", "tls.key"];

/// An authority, and one certificate (ECDSA P-256) that members and clients use.
#[derive(Clone, Debug)]
pub(super) struct Certificates {
    pub(super) directory: PathBuf,
}

impl Certificates {
    /// Writes new files to a directory.
    pub(super) fn create(directory: &Path) -> Result<Certificates> {
        let authority = Authority::new("benchmark authority")?;
        authority.identity().write(directory, "ca")?;
        authority
            .sign(&Request::peer(["127.0.0.1"]).common_name("bench"))?
            .write(directory, "tls")?;
        Ok(Certificates { directory: directory.to_owned() })
    }

    /// Returns the flags of a member that demands certificates from clients and peers.
    pub(super) fn server_flags(&self) -> Vec<String> {
        let mut flags = self.flags(["trusted-ca-file", "cert-file", "key-file"]);
        flags.extend(self.flags(["peer-trusted-ca-file", "peer-cert-file", "peer-key-file"]));
        flags.extend(["--client-cert-auth", "--peer-client-cert-auth"].map(str::to_owned));
        flags
    }

    /// Returns the flags of etcd's `benchmark`.
    pub(super) fn client_flags(&self) -> Vec<String> {
        self.flags(["cacert", "cert", "key"])
    }

    /// Returns flags with these names for the authority, the certificate and the key.
    pub(super) fn flags(&self, names: [&str; 3]) -> Vec<String> {
        let flag = |(name, file)| format!("--{name}={}", self.directory.join(file).display());
        names.into_iter().zip(FILES).map(flag).collect()
    }
}
