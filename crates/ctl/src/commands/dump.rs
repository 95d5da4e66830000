//! `dump`: writes keys to a file of JSON lines.

use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use clap::{Args, ValueHint};
use serde_json::json;
use settings::escaped_path;
use undo::Cursor;

use crate::client::Client;
use crate::failure::note;
use crate::output::Printer;
use crate::past::state::{Earlier, Members};
use crate::past::wording::counted;
use crate::past::{Archive, Scope, ensure_namespace_exists, lines, revision};
use crate::progress::Counter;

#[derive(Args, Debug)]
pub(super) struct Dump {
    #[command(flatten)]
    scope: Scope,
    /// Revision to read. Default: the latest.
    #[arg(long, value_parser = revision, alias = "rev")]
    revision: Option<i64>,
    /// File to create. It appears only when it is complete. Default: standard output.
    #[arg(long, value_hint = ValueHint::FilePath)]
    file: Option<PathBuf>,
}

impl Dump {
    pub(super) async fn run(
        self,
        client: &mut Client,
        archive: Option<&dyn Archive>,
        out: &mut Printer<'_>,
    ) -> Result<()> {
        ensure!(
            !out.is_hex,
            "`dump` does not support --hex, because it writes binary data as Base64: leave the \
             flag out"
        );
        let selection = self.scope.selection()?;
        let path = self.file.filter(|path| path != "-");
        let mut file = path.as_deref().map(Unfinished::create).transpose()?;
        let state = match (self.revision, archive) {
            (revision, Some(archive)) => Earlier::Stored(archive.open(revision, None).await?),
            (None, None) => Earlier::Members(Box::new(Members::now(client, &selection).await?)),
            source => Earlier::open(client, &selection, source).await?,
        };
        let (moment, revision) = (state.moment(), state.revision());
        let (mut cursor, mut keys) = (Cursor::new(state, selection.spans()), 0);
        let has_counter = file.is_some() || !out.is_terminal();
        let counter = has_counter.then(|| Counter::new("Reading keys", None));
        while let Some(pair) = cursor.next().await? {
            counter.iter().for_each(|counter| counter.advance(1));
            if selection.holds(&pair.key, &pair.value) {
                keys += 1;
                match &mut file {
                    Some(file) => file.add(&lines::encode(&pair))?,
                    None => out.line(lines::encode(&pair))?,
                }
            }
            if out.is_closed() {
                return Ok(());
            }
        }
        drop(counter);
        ensure_namespace_exists(&selection, keys)?;
        let text = format!("Wrote {} as of {moment}.", counted(keys, "key"));
        match file.map(Unfinished::finish).transpose()? {
            Some(()) => out.either(text, json!({ "keys": keys, "revision": revision }))?,
            None => note(&text),
        }
        Ok(())
    }
}

/// A file that only its owner can read, and that gets its name when it is complete.
struct Unfinished<'p> {
    path: &'p Path,
    file: BufWriter<tempfile::NamedTempFile>,
}

fn unwritable(path: &Path) -> String {
    format!("{} cannot be written", escaped_path(path))
}

impl Unfinished<'_> {
    fn create(path: &Path) -> Result<Unfinished<'_>> {
        let shown = escaped_path(path);
        ensure!(
            path.symlink_metadata().is_err(),
            "{shown} exists: remove it, or name another file"
        );
        let mut builder = tempfile::Builder::new();
        builder.prefix(path.file_name().unwrap_or_default()).suffix(".part");
        let file = builder.tempfile_in(path.parent().unwrap_or(path));
        Ok(Unfinished { path, file: BufWriter::new(file.with_context(|| unwritable(path))?) })
    }

    fn add(&mut self, line: &str) -> Result<()> {
        writeln!(self.file, "{line}").with_context(|| unwritable(self.path))
    }

    fn finish(self) -> Result<()> {
        let finish = || {
            let file = self.file.into_inner()?;
            file.as_file().sync_all()?;
            let dir = File::open(file.path().parent().expect("it is in a directory"))?;
            file.persist_noclobber(self.path)?;
            dir.sync_all()
        };
        finish().with_context(|| unwritable(self.path))
    }
}
