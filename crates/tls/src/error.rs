//! Errors in the files and settings of TLS.

use std::io;
use std::path::PathBuf;

use rustls::{CertificateError, InvalidMessage, OtherError};
use settings::TlsVersion;

/// A file, and the flag that names it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NamedFile {
    /// The flag with its dashes, or a description if no flag names the file.
    pub flag: &'static str,
    /// Path of the file.
    pub path: PathBuf,
}

impl std::fmt::Display for NamedFile {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} ({})", self.path.display(), self.flag)
    }
}

/// An error in the files or settings of TLS.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// A file cannot be read.
    #[error("{source_file} cannot be read: check that it exists and that this user may read it")]
    Unreadable {
        /// The file.
        source_file: NamedFile,
        /// Error of the operating system.
        source: io::Error,
    },
    /// The content of a file cannot be used.
    #[error("{source_file} cannot be used: {found}; expected {expected}")]
    Unusable {
        /// The file.
        source_file: NamedFile,
        /// What is wrong with the content.
        found: String,
        /// Description of valid content.
        expected: &'static str,
    },
    /// A certificate and a key do not belong together.
    #[error("the key in {key} does not belong to the first certificate in {certificate}: {reason}")]
    Mismatch {
        /// File of the certificate.
        certificate: NamedFile,
        /// File of the key.
        key: NamedFile,
        /// Details of the mismatch.
        reason: String,
    },
    /// A setting requires another one.
    #[error("{setting} requires {missing}")]
    Incomplete {
        /// The setting.
        setting: &'static str,
        /// The missing setting.
        missing: &'static str,
    },
    /// Two settings exclude each other.
    #[error("{first} and {second} exclude each other: give only one of them")]
    Excluded {
        /// The first setting.
        first: &'static str,
        /// The second setting.
        second: &'static str,
    },
    /// An allowed host name is invalid.
    #[error("invalid value `{name}` for {flag}: expected a host name or an IP address")]
    NotAName {
        /// The flag.
        flag: &'static str,
        /// The name.
        name: String,
    },
    /// A cipher suite is unknown or insecure.
    #[error(
        "{} cipher suite `{name}` in --cipher-suites; supported suites are {known}",
        if *is_insecure { "insecure" } else { "unknown" }
    )]
    UnknownSuite {
        /// Name of the suite.
        name: String,
        /// Whether Go knows the suite and considers it insecure.
        is_insecure: bool,
        /// Names of the supported suites.
        known: String,
    },
    /// The settings allow no version of TLS.
    #[error(
        "no version of TLS is possible: --tls-min-version is {min}, --tls-max-version is {max}, \
         and --cipher-suites must contain a suite for a version in this range"
    )]
    NoVersion {
        /// Oldest allowed version.
        min: TlsVersion,
        /// Newest allowed version.
        max: TlsVersion,
    },
    /// A self-signed certificate could not be created.
    #[error("cannot create a self-signed certificate in {}: {reason}", directory.display())]
    NotMade {
        /// Directory for the certificate.
        directory: PathBuf,
        /// Cause of the failure.
        reason: String,
    },
}

/// Explains why a TLS handshake failed, for the log of the server side.
pub fn handshake_failure(error: &io::Error) -> String {
    if error.kind() == io::ErrorKind::UnexpectedEof {
        return "TLS handshake failed: the other side closed the connection; it has stopped, or \
                does not trust this member's certificate"
            .to_owned();
    }
    match error.get_ref().and_then(|cause| cause.downcast_ref()) {
        Some(rustls::Error::AlertReceived(alert)) => format!(
            "TLS handshake failed: the other side refuses this member's certificate or settings \
             (alert {alert:?})"
        ),
        Some(rustls::Error::PeerMisbehaved(
            rustls::PeerMisbehaved::ServerNameMustContainOneHostName,
        )) => {
            "TLS handshake failed: the server name (SNI) is not a host name, probably because it \
             has a port; send it without one (HAProxy: sni req.hdr(host),host_only)"
                .to_owned()
        }
        Some(rustls::Error::NoCertificatesPresented) => {
            "TLS handshake failed: the other side sent no certificate, but one is required"
                .to_owned()
        }
        Some(rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType)) => {
            "TLS handshake failed: the other side does not use TLS".to_owned()
        }
        Some(rustls::Error::InvalidCertificate(CertificateError::Other(OtherError(reason)))) => {
            format!("TLS handshake failed: invalid certificate of the other side: {reason}")
        }
        Some(_) | None => format!("TLS handshake failed: {error}"),
    }
}

/// Returns whether a handshake has failed because the certificate of either side has expired.
#[must_use]
pub fn is_about_expiry(error: &io::Error) -> bool {
    use rustls::CertificateError::{Expired, ExpiredContext};
    let Some(inner) = error.get_ref() else { return false };
    if let Some(nested) = inner.downcast_ref() {
        return is_about_expiry(nested);
    }
    matches!(
        inner.downcast_ref(),
        Some(
            rustls::Error::InvalidCertificate(Expired | ExpiredContext { .. })
                | rustls::Error::AlertReceived(rustls::AlertDescription::CertificateExpired)
        )
    )
}
