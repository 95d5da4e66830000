//! Notices about settings, which are collected before the log is open and logged after.

/// A notice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Notice {
    /// Severity.
    pub weight: Weight,
    /// Message.
    pub text: String,
}

/// Severity of a notice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Weight {
    /// How a setting was understood.
    Info,
    /// A setting that is probably a mistake.
    Warn,
}

impl Notice {
    pub(crate) fn info(text: String) -> Notice {
        Notice { weight: Weight::Info, text }
    }

    pub(crate) fn warn(text: String) -> Notice {
        Notice { weight: Weight::Warn, text }
    }

    /// Writes the notice to the log.
    pub fn log(&self) {
        match self.weight {
            Weight::Info => tracing::info!("{}", self.text),
            Weight::Warn => tracing::warn!("{}", self.text),
        }
    }
}
