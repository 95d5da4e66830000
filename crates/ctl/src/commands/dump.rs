//! `dump` and `load`: keys in a file of JSON lines.

use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, Write};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use clap::{Args, ValueHint};
use serde_json::json;
use settings::escaped_path;
use undo::{Cluster, Cursor, Kind, Pair, Selection};

use super::revert::{Approval, left_alone, verb};
use crate::client::Client;
use crate::failure::note;
use crate::output::Printer;
use crate::past::state::{Earlier, Members};
use crate::past::wording::counted;
use crate::past::writes::Target;
use crate::past::{Archive, Draft, Reverting, Scope, ensure_namespace_exists, lines, revision};
use crate::progress::Counter;

/// Number of keys that are looked up together, and their size with the values in bytes.
const BATCH_KEYS: usize = 128;
const BATCH_BYTES: usize = 4 << 20;

#[derive(Args, Debug)]
pub(super) struct Dump {
    #[command(flatten)]
    scope: Scope,
    /// Revision to read. Default: the latest.
    #[arg(long, value_parser = revision, alias = "rev")]
    revision: Option<i64>,
    /// New file to write, which appears only once it is complete. Default: the standard output.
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
        ensure!(!out.is_hex, "--hex has no effect here, because the lines hold any bytes");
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

#[derive(Args, Debug)]
pub(super) struct Load {
    /// The file, or `-` for the standard input. The command asks before it replaces a value.
    file: PathBuf,
    /// Also put the keys that had a lease, without one. They then never expire.
    #[arg(long)]
    drop_leases: bool,
    #[command(flatten)]
    approval: Approval,
}

impl Load {
    pub(super) async fn run(self, client: &mut Client, out: &mut Printer<'_>) -> Result<()> {
        let (mut reverting, total) = self.plan(client).await.context("nothing was loaded")?;
        let sentence = |reverting: &Reverting| {
            let [put, _, leased] = reverting.counts();
            let (keys, verb) = (counted(total, "key"), verb(reverting, put));
            format!("Of {keys} in the file, {put} {verb} put.{}", left_alone(leased))
        };
        let question = (reverting.kinds().contains(&Kind::Changed))
            .then(|| format!("{}\nReplace the values that have changed?", sentence(&reverting)));
        let done = match self.approval.approves(&reverting, question.as_deref(), out)? {
            true => reverting.write(client).await,
            false => Ok(()),
        };
        let result = (sentence(&reverting), reverting.json(usize::MAX));
        self.approval.conclude(&reverting, result, done, out)
    }

    /// Reads the whole file, and compares it with the cluster. Also returns its number of keys.
    async fn plan(&self, client: &Client) -> Result<(Reverting, u64)> {
        let name = || escaped_path(&self.file);
        let input: Box<dyn BufRead> = match self.file == *"-" {
            true => Box::new(io::stdin().lock()),
            false => Box::new(BufReader::new(File::open(&self.file).with_context(name)?)),
        };
        let (mut reader, all) =
            (lines::Reader::new(input), Selection::of_prefixes(vec![Bytes::new()]));
        let mut draft = Draft::new(all, self.approval.temp_dir.as_deref())?;
        let target = Target::new(client, Counter::new("Comparing keys", None));
        let (mut batch, mut bytes, mut total, mut leased) = (Vec::new(), 0, 0, 0);
        loop {
            while batch.len() < BATCH_KEYS
                && bytes < BATCH_BYTES
                && let Some(pair) = reader.next().with_context(name)?
            {
                bytes += pair.key.len() + pair.value.len();
                batch.push(Pair { lease: pair.lease.filter(|_| !self.drop_leases), ..pair });
            }
            if batch.is_empty() {
                break;
            }
            let found = target.read(&Vec::from_iter(batch.iter().map(|it| it.key.clone()))).await?;
            target.counter.advance(found.len());
            for (pair, now) in batch.drain(..found.len()).zip(found) {
                bytes -= pair.key.len() + pair.value.len();
                (total, leased) = (total + 1, leased + u64::from(pair.lease.is_some()));
                draft.add(&[Some(pair), now])?;
            }
        }
        drop((target, reader));
        ensure!(total > 0, "{} has no keys: check that `dump` has succeeded", name());
        let mut reverting = draft.finish(client).await?;
        if leased > 0 {
            let keys = counted(leased, "key");
            reverting
                .warnings
                .push(format!("{keys} had a lease: to load them, give --drop-leases"));
        }
        Ok((reverting, total))
    }
}
