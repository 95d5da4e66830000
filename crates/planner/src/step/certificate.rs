//! Steps that issue and renew certificates.

use std::fmt;

use crate::observed::{Audience, Uid};

/// A step that changes certificates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CertificateStep {
    /// Create an authority, and add it to the bundle.
    AddAuthority(Audience),
    /// Issue a certificate that the newest authority signs.
    IssueLeaf(Audience),
    /// Copy the bundle to the Secret that clients read, and keep the certificate.
    ShareBundle(Audience),
    /// Remove all authorities except the newest from the bundle.
    RetireAuthorities(Audience),
    /// Restore the owner reference of the authorities, so that they are deleted with the cluster.
    OwnAuthorities(Audience),
}

impl fmt::Display for CertificateStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            CertificateStep::AddAuthority(audience) => write!(f, "add authority {audience}"),
            CertificateStep::IssueLeaf(audience) => write!(f, "issue certificate {audience}"),
            CertificateStep::ShareBundle(audience) => write!(f, "share bundle {audience}"),
            CertificateStep::RetireAuthorities(audience) => {
                write!(f, "retire authorities {audience}")
            }
            CertificateStep::OwnAuthorities(audience) => write!(f, "own authorities {audience}"),
        }
    }
}

/// A step that changes the Secret with this name for `spec.clients`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClientStep {
    /// Write it with a new certificate.
    Issue(String),
    /// Write it with the current authorities and labels, and keep its certificate.
    Update(String),
    /// Delete it.
    Delete(String, Uid),
}

impl fmt::Display for ClientStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ClientStep::Issue(name) => write!(f, "issue the client certificate in Secret {name}"),
            ClientStep::Update(name) => write!(f, "update Secret {name}"),
            ClientStep::Delete(name, _) => write!(f, "delete Secret {name}"),
        }
    }
}
