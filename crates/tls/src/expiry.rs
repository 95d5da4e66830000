//! Finds when certificates end.

use std::path::Path;

use settings::TlsConfig;

use crate::error::NamedFile;
use crate::material::{FlagGroup, Role, certificates, now};
use crate::x509::Certificate;

/// A certificate file's expiry time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Expiry {
    /// The flag that names the file.
    pub flag: &'static str,
    /// Seconds since 1970.
    pub not_after: i64,
}

/// Errors are reported by those who need the file.
fn read(flag: &'static str, path: &Path) -> Vec<Certificate> {
    certificates(&NamedFile { flag, path: path.to_owned() }).unwrap_or_default()
}

impl Expiry {
    /// Returns the first end in a chain. `None` if the file cannot be used.
    #[must_use]
    pub fn of_chain(flag: &'static str, path: &Path) -> Option<Expiry> {
        Some(Expiry { flag, not_after: read(flag, path).iter().map(|it| it.not_after).min()? })
    }

    /// Returns the seconds until the end; negative after it.
    #[must_use]
    pub fn seconds_left(self) -> i64 {
        self.not_after.saturating_sub(now())
    }
}

/// Returns the ends of all files of one side. Nobody verifies a generated certificate.
pub(crate) fn all(side: FlagGroup, tls: &TlsConfig) -> Vec<Expiry> {
    let own = tls.identity.as_ref().filter(|_| !tls.auto);
    let chains = [(Role::Called, own), (Role::Calling, tls.client_identity.as_ref())].into_iter();
    let chains =
        chains.filter_map(|(role, it)| Expiry::of_chain(side.pair(role).0, &it?.certificate));
    // A bundle may keep an old CA beside its successor, so the one that has signed counts.
    let flag = side.roots();
    let issuer = own.and_then(|it| read(flag, &it.certificate).pop()).map(|last| last.issuer);
    let roots = tls.trusted_ca.iter().flat_map(|path| read(flag, path));
    let root = roots.max_by_key(|it| (issuer.as_ref() == Some(&it.subject), it.not_after));
    chains.chain(root.map(|it| Expiry { flag, not_after: it.not_after })).collect()
}
