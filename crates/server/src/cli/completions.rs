//! `holdfast completions`: scripts that complete commands and flags in a shell.

use std::ffi::OsString;
use std::io::{self, Write};

use anyhow::Result;
use clap::{Args, Command};
use clap_complete::Shell;
use ctl::arguments::locate;

use super::member_flags;

/// First argument with which the scripts of 0.2.0 call the program, which users may have saved.
pub(super) const REQUEST: &str = "__complete";

#[derive(Args)]
pub(super) struct Completions {
    /// The shell.
    shell: Shell,
}

impl Completions {
    pub(super) fn run(self, root: Command, out: &mut dyn Write) -> io::Result<()> {
        // Hidden flags would be offered, and fish cannot read some of their names.
        let flags = member_flags::with_all(Command::new(""));
        let mut root = root.args(flags.get_arguments().filter(|flag| !flag.is_hide_set()));
        // The generator panics if writing fails.
        let mut script = Vec::new();
        clap_complete::generate(self.shell, &mut root, "holdfast", &mut script);
        out.write_all(&script)
    }
}

/// Prints the commands and flags that the last word can be completed to.
pub(super) fn answer(root: &Command, words: &[OsString], out: &mut dyn Write) -> Result<u8> {
    let Some((begun, before)) = words.split_last() else { return Ok(0) };
    let begun = begun.to_string_lossy();
    let command = locate(root, before).path.pop().unwrap_or(root);
    let flags =
        command.get_arguments().filter(|flag| begun.starts_with('-') && !flag.is_hide_set());
    let flags = flags.filter_map(|flag| Some(format!("--{}", flag.get_long()?)));
    let names = command.get_subcommands().map(|inner| inner.get_name().to_owned());
    for word in names.chain(flags).filter(|word| word.starts_with(&*begun)) {
        writeln!(out, "{word}")?;
    }
    Ok(0)
}
