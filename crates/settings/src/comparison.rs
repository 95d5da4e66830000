//! How members compare their data.

use std::time::Duration;

use crate::values::Settings;

/// How members compare their data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ComparisonConfig {
    /// Time between two full checks, if the user has set one.
    pub interval: Option<Duration>,
    /// Whether a member that differs from the majority stops serving clients.
    pub enforces: bool,
}

impl ComparisonConfig {
    pub(crate) fn of(settings: &Settings) -> ComparisonConfig {
        ComparisonConfig {
            interval: settings.duration_unless_zero("corrupt-check-time"),
            enforces: settings.text("compare-members") == "enforce",
        }
    }
}
