//! Errors in a member's settings.

use std::io;
use std::path::PathBuf;

/// Why settings are refused.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// A value is invalid for its flag.
    #[error("invalid value `{given}` for {origin}: expected {expected}")]
    Value {
        /// Flag, environment variable or key of the file.
        origin: String,
        /// Description of valid values.
        expected: String,
        /// The invalid value.
        given: String,
    },
    /// The last flag lacks its value.
    #[error("--{flag} needs a value")]
    MissingValue {
        /// Name of the flag.
        flag: &'static str,
    },
    /// An argument is not a flag.
    #[error("unexpected argument `{0}`: flags begin with `--`, and their values follow them")]
    NotAFlag(String),
    /// A flag, variable or key is unknown. The text suggests the nearest known one.
    #[error("{0}")]
    Unknown(String),
    /// The configuration file cannot be read.
    #[error("the configuration file {path} cannot be read")]
    FileUnreadable {
        /// Path of the file.
        path: PathBuf,
        /// Error of the operating system.
        #[source]
        source: io::Error,
    },
    /// The configuration file is not text, or does not contain settings.
    #[error("the configuration file {path} cannot be used: {reason}")]
    FileUnusable {
        /// Path of the file.
        path: PathBuf,
        /// What is wrong, and the remedy.
        reason: String,
    },
    /// The configuration file is neither YAML nor JSON.
    #[error("the configuration file {path} is neither YAML nor JSON")]
    FileSyntax {
        /// Path of the file.
        path: PathBuf,
        /// Error of the parser, with the position.
        #[source]
        source: serde_yaml::Error,
    },
    /// A key in the configuration file has a value of the wrong type.
    #[error("`{key}` in the configuration file {path} must be {expected}")]
    FileShape {
        /// Path of the file.
        path: PathBuf,
        /// The key.
        key: String,
        /// The expected type.
        expected: &'static str,
    },
    /// A flag of etcd asks for something that Holdfast does not support.
    #[error("{origin} cannot be used: {advice}")]
    Refused {
        /// Flag, environment variable or key of the file.
        origin: String,
        /// What to do instead.
        advice: &'static str,
    },
    /// Settings contradict each other, or a value is inconsistent.
    #[error("{0}")]
    Contradiction(String),
    /// A directory cannot be used.
    #[error("{purpose} {path} cannot be used")]
    Directory {
        /// Flag that names the directory.
        purpose: &'static str,
        /// Path of the directory.
        path: PathBuf,
        /// Error of the operating system.
        #[source]
        source: io::Error,
    },
}

impl ConfigError {
    /// Returns the exit status of the process: 2 for a wrong command line or variable, 1 for
    /// everything else.
    #[must_use]
    pub fn exit_status(&self) -> u8 {
        match self {
            ConfigError::Value { .. }
            | ConfigError::MissingValue { .. }
            | ConfigError::NotAFlag(_)
            | ConfigError::Unknown(_) => 2,
            ConfigError::FileUnreadable { .. }
            | ConfigError::FileUnusable { .. }
            | ConfigError::FileSyntax { .. }
            | ConfigError::FileShape { .. }
            | ConfigError::Refused { .. }
            | ConfigError::Contradiction(_)
            | ConfigError::Directory { .. } => 1,
        }
    }
}

/// Returns the error for a flag that is given without its partner.
pub(crate) fn alone(given: &str, missing: &str) -> ConfigError {
    ConfigError::Contradiction(format!("--{given} needs --{missing}: give both or neither"))
}
