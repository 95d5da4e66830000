//! The number from which all seeds of a run follow. Tests never take one from the clock.

use anyhow::{Context, Result};

/// Environment variable with the sample.
pub(crate) const VARIABLE: &str = "TESTS_SAMPLE";

/// Returns the sample that the gate has set; 0 outside the gate.
pub fn read() -> Result<u32> {
    let Ok(text) = std::env::var(VARIABLE) else { return Ok(0) };
    text.parse().with_context(|| format!("{VARIABLE} must be a number, not `{text}`"))
}
