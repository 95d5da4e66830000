//! Asks for passwords.

use std::io::{self, IsTerminal};

use anyhow::{Context, Result};
use settings::escaped;

/// Reads a password: from the terminal without echo, or else as a line of the standard input.
/// Returns `None` if there is neither.
pub(crate) fn ask(prompt: &str) -> Result<Option<String>> {
    if !io::stdin().is_terminal() {
        let line = read_line()?;
        if line.is_some() || !io::stderr().is_terminal() {
            return Ok(line);
        }
    }
    let password = rpassword::prompt_password(escaped(prompt));
    password.map(Some).context("the password cannot be read from the terminal")
}

/// Reads a line of the standard input, without its end. Returns `None` after the last one.
pub(crate) fn read_line() -> Result<Option<String>> {
    io::stdin().lines().next().transpose().context("the standard input cannot be read")
}
