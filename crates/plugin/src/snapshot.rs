//! `ctl NAME -- snapshot save`. The command of `holdfast` reads its file back with the server's
//! storage code, which the plugin lacks. This one checks the hash at the end of the snapshot.

use std::ffi::OsString;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail, ensure};
use clap::{Args, Command, FromArgMatches as _};
use ctl::{Calling, Client, Format, Preset, Printer, arguments, table};
use serde_json::json;
use tempfile::NamedTempFile;
use tokio::signal::unix::{SignalKind, signal};

use crate::output::note;
use crate::text::printable;

const NAME: &str = "snapshot";

#[derive(Args)]
struct Save {
    /// The file to write on this machine, or `-` for the standard output
    file: PathBuf,
    #[command(flatten)]
    calling: Calling,
}

/// Returns the commands of the crate `ctl`, and this one.
pub(crate) fn commands(program: &str) -> Command {
    let about = "Save a snapshot from the member with the newest data";
    let save = Save::augment_args(Command::new("save")).arg(Format::flag()).about(about);
    let group = Command::new(NAME).about(about).subcommand_required(true).subcommand(save);
    ctl::command(program).subcommand(group)
}

/// Runs one of [`commands`], as [`ctl::run`] does.
pub(crate) fn run_any(program: &str, words: &[OsString], preset: Preset) -> u8 {
    let root = commands(program);
    if arguments::locate(&root, words).path.first().is_some_and(|it| it.get_name() != NAME) {
        return ctl::run(program, words, preset);
    }
    let report = |error| ctl::failure::report(program.trim_end_matches([' ', '-']), error);
    run(root, words, preset).map_or_else(report, |()| 0)
}

fn run(root: Command, words: &[OsString], preset: Preset) -> Result<()> {
    let environment = ctl::environment_for_preset();
    let mut stdout = io::stdout();
    let out = &mut Printer::of_stdout(&mut stdout);
    let Some(matches) = arguments::parse(root, words, &environment, |_| true, out)? else {
        return Ok(());
    };
    let Save { file, calling } = Save::from_arg_matches(arguments::innermost(&matches))?;
    out.chosen = Format::chosen(arguments::innermost(&matches));
    let name = printable(&file.to_string_lossy());
    let client = Client::new(calling, Some(preset))?;
    client.prepare()?;
    if name == "-" {
        ensure!(
            !out.is_terminal(),
            "a snapshot is binary data: redirect the output, or give a file name"
        );
        let bytes = ctl::block_on(receive(&client, &mut io::stdout()))?;
        note(&format!("Snapshot written: {}", table::size(bytes)));
        return Ok(());
    }
    ensure!(
        !file.exists() || file.is_file(),
        "{name} is not a regular file: give a file name, or use -"
    );
    let bytes = ctl::block_on(save(&client, &file))?;
    let text = format!("Snapshot saved at {name}: {}", table::size(bytes));
    Ok(out.either(text, json!({"file": file.to_string_lossy(), "totalSize": bytes}))?)
}

/// The file is private, and gets its name only when it is complete and on disk.
async fn save(client: &Client, path: &Path) -> Result<u64> {
    let unwritable = || format!("{} cannot be written", path.display());
    let (mut interrupt, mut end) =
        (signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?);
    let mut part = NamedTempFile::new_in(path.parent().unwrap_or(path)).with_context(unwritable)?;
    let bytes = tokio::select! {
        received = receive(client, &mut part) => received?,
        _ = interrupt.recv() => bail!("interrupted: nothing was saved"),
        _ = end.recv() => bail!("terminated: nothing was saved"),
    };
    part.as_file().sync_all().with_context(unwritable)?;
    part.persist(path).with_context(unwritable)?;
    Ok(bytes)
}

/// Writes a snapshot, and returns its size in bytes.
async fn receive(client: &Client, to: &mut impl Write) -> Result<u64> {
    let write = |blob: &[u8]| {
        to.write_all(blob).and_then(|()| to.flush()).context("cannot write the snapshot")
    };
    Ok(ctl::receive_snapshot(&ctl::newest(client).await?, write).await?.1)
}
