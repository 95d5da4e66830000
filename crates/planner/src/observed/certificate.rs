//! Observed certificates and certificate authorities.

use std::collections::BTreeMap;
use std::fmt;
use std::hash::Hash;
use std::time::Duration;

use k8s_openapi::jiff::Timestamp;

use super::id::Uid;

/// A certificate is renewed when a third of its lifetime is left.
const RENEWAL_PART: i32 = 3;

/// The connections that a certificate is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Audience {
    /// Connections between members.
    Peer,
    /// Connections between clients and members.
    Client,
}

/// Existing certificates. Only audiences whose certificates the operator manages have an entry.
pub type ObservedCertificates = BTreeMap<Audience, ObservedPki>;

/// The observed certificates of one audience.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ObservedPki {
    /// Authorities in the bundle, from oldest to newest. The newest one signs.
    pub authorities: Vec<Validity>,
    /// When the bundle last changed. `None` if it does not exist.
    pub bundle_since: Option<Timestamp>,
    /// Whether the cluster owns the Secret with the authorities, and it has all its keys.
    /// True if it does not exist.
    pub is_owned: bool,
    /// The volume claims that also own that Secret. Kubernetes keeps it while one of them exists.
    pub claims: Vec<Uid>,
    /// The certificate, if it exists.
    pub leaf: Option<ObservedLeaf>,
}

impl Default for ObservedPki {
    fn default() -> ObservedPki {
        ObservedPki {
            authorities: Vec::new(),
            bundle_since: None,
            is_owned: true,
            claims: Vec::new(),
            leaf: None,
        }
    }
}

/// An observed certificate.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ObservedLeaf {
    /// Validity of the certificate.
    pub validity: Validity,
    /// Whether the newest authority signed it.
    pub is_by_newest: bool,
    /// Whether it contains all names under which members are reached, and has the wanted lifetime.
    pub is_complete: bool,
    /// Whether its Secret contains the current bundle, which clients read there.
    pub is_bundle_shared: bool,
}

/// An observed Secret with a name from `spec.clients`, or one that was created for it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum ObservedClientSecret {
    /// It belongs to another application.
    Foreign,
    /// The operator created it.
    Own {
        /// UID of the Secret.
        uid: Uid,
        /// Whether it has the current bundle of authorities, the labels and the owner.
        is_current: bool,
        /// Its certificate, if it has one. `is_complete` says whether that names the client.
        leaf: Option<ObservedLeaf>,
    },
}

/// Validity of a certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Validity {
    /// Start of the validity.
    pub not_before: Timestamp,
    /// End of the validity.
    pub not_after: Timestamp,
}

/// Returns the earliest expiry of all certificates.
pub(crate) fn first_to_expire(observed: &ObservedCertificates) -> Option<Timestamp> {
    let lives = observed.values().flat_map(|observed| {
        observed
            .authorities
            .last()
            .into_iter()
            .chain(observed.leaf.as_ref().map(|leaf| &leaf.validity))
    });
    lives.map(|life| life.not_after).min()
}

impl Validity {
    /// Returns whether the certificate was issued for this time, apart from a margin for clocks.
    #[must_use]
    pub fn lasts(self, life: Duration) -> bool {
        let own = self.not_after.duration_since(self.not_before).unsigned_abs();
        own.abs_diff(life) < Duration::from_hours(2)
    }

    /// Returns whether the certificate is due for renewal.
    #[must_use]
    pub fn is_due(self, now: Timestamp) -> bool {
        let life = self.not_after.duration_since(self.not_before);
        self.not_after.duration_since(now) <= life / RENEWAL_PART
    }
}

impl fmt::Display for Audience {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Audience::Peer => "peer",
            Audience::Client => "client",
        })
    }
}

/// A certificate that the operator does not issue itself.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum ExternalCertificate {
    /// The Secret does not exist yet.
    Absent,
    /// The Secret cannot be used. Holds its name and the reason.
    Flawed(String, String),
    /// The certificate can be used within this time.
    Valid(Validity),
}

impl ExternalCertificate {
    /// Returns the validity of the certificate. `None` if it cannot be used.
    #[must_use]
    pub fn validity(&self) -> Option<Validity> {
        match self {
            ExternalCertificate::Valid(validity) => Some(*validity),
            ExternalCertificate::Absent | ExternalCertificate::Flawed(..) => None,
        }
    }
}
