//! Asks the person who has typed a command.

use std::fs::File;
use std::io::{self, IsTerminal, Write};

use anyhow::{Context, Result, ensure};

/// Returns whether somebody can answer. Where the output goes does not matter: people log it.
pub(crate) fn can_ask() -> bool {
    io::stdin().is_terminal()
}

/// Shows a line to the person who will be asked, wherever the output goes.
pub(crate) fn show(line: &str) {
    let on_terminal = || writeln!(File::options().write(true).open("/dev/tty")?, "{line}");
    if can_ask() && on_terminal().is_err() {
        crate::failure::note(line);
    }
}

/// Asks a question. Returns `None` if the standard input is not a terminal, as in scripts.
///
/// # Errors
///
/// If the terminal cannot be used.
pub fn ask(question: &str) -> Result<Option<String>> {
    if !can_ask() {
        return Ok(None);
    }
    let question = format!("{question} ");
    // The standard error may go to a file, and the command would seem to hang.
    if !io::stderr().is_terminal()
        && let Ok(mut terminal) = File::options().write(true).open("/dev/tty")
    {
        writeln!(terminal, "{question}").context("the question cannot be shown")?;
    }
    io::stderr().write_all(question.as_bytes()).context("the question cannot be shown")?;
    let mut answer = String::new();
    io::stdin().read_line(&mut answer).context("the answer cannot be read")?;
    Ok(Some(answer.trim().to_owned()))
}

/// Asks before a change, if somebody can answer.
///
/// # Errors
///
/// If the answer is not yes.
pub fn confirm(question: &str) -> Result<()> {
    let answer = ask(&format!("{question} [y/N]"))?;
    let is_yes = |word: String| ["y", "yes"].contains(&&*word.to_lowercase());
    ensure!(answer.is_none_or(is_yes), "nothing was changed");
    Ok(())
}
