//! `holdfast completions`: scripts that complete commands and flags in a shell.

use std::io::{self, Write};

use clap::{Args, Command};
use clap_complete::Shell;

use super::member_flags;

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
