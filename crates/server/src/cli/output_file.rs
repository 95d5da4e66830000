//! `--output-file`, with which the operator gets the result of a command from a pod's status.

use std::fs::File;
use std::path::PathBuf;

use anyhow::{Context, Result};
use clap::Args;
use ctl::Printer;
use settings::escaped_path;

#[derive(Args)]
pub(super) struct OutputFile {
    /// File for the output. Default: `-`, the standard output.
    #[arg(long, value_name = "FILE", hide_short_help = true)]
    output_file: Option<PathBuf>,
}

impl OutputFile {
    /// Runs a command that prints to the file. The file is created first, so that a command whose
    /// result would be lost does not run.
    pub(super) fn redirect(
        &self,
        out: &mut Printer<'_>,
        command: impl FnOnce(&mut Printer<'_>) -> Result<()>,
    ) -> Result<()> {
        let Some(path) = self.output_file.as_ref().filter(|path| *path != "-") else {
            return command(out);
        };
        let unwritable = || format!("{} cannot be written", escaped_path(path));
        let mut file = File::create(path).with_context(unwritable)?;
        let mut to_file = Printer::new(&mut file);
        to_file.chosen = out.chosen;
        command(&mut to_file)
    }
}
