//! `load`: puts the keys of a file.

use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use clap::Args;
use settings::escaped_path;
use undo::{Cluster, Kind, Selection};

use super::approval::{Approval, Ending, left_alone, verb};
use crate::client::Client;
use crate::output::Printer;
use crate::past::exports::Input;
use crate::past::wording::counted;
use crate::past::writes::Target;
use crate::past::{Draft, Invocation, PreparedRevert};
use crate::progress::Counter;

/// Number of keys that are looked up together, and their size with the values in bytes.
const BATCH_KEYS: usize = 128;
const BATCH_BYTES: usize = 4 << 20;

#[derive(Args, Debug)]
pub(super) struct Load {
    /// The file, or `-` for standard input. The command asks before it overwrites a value.
    file: PathBuf,
    /// Also import the keys that had a lease. They get no lease, so they never expire.
    #[arg(long)]
    drop_leases: bool,
    #[command(flatten)]
    approval: Approval,
}

impl Load {
    pub(super) async fn run(
        self,
        client: &mut Client,
        invocation: &Invocation<'_>,
        out: &mut Printer<'_>,
    ) -> Result<()> {
        let (mut reverting, total) = self.plan(client).await.context("nothing was loaded")?;
        let sentence = |reverting: &PreparedRevert| {
            let [put, _, leased] = reverting.counts();
            let keys = counted(total, "key");
            let verb = verb(reverting, put);
            format!("Of {keys} in the file, {put} {verb} put.{}", left_alone(leased))
        };
        let question = (reverting.kinds().contains(&Kind::Changed))
            .then(|| format!("{}\nReplace the values that have changed?", sentence(&reverting)));
        let mut ending = Ending::default();
        if self.approval.approves(&reverting, question.as_deref(), out)? {
            let scope = reverting.scope(client).await?;
            ending = Approval::write(&mut reverting, client, &scope, invocation).await?;
            ending.is_undo_a_note = true;
        }
        self.approval.conclude(
            &reverting,
            sentence(&reverting),
            reverting.json(usize::MAX),
            ending,
            out,
        )
    }

    /// Reads the whole file, and compares it with the cluster. Also returns its number of keys.
    async fn plan(&self, client: &Client) -> Result<(PreparedRevert, u64)> {
        let name = || escaped_path(&self.file);
        let input: Box<dyn BufRead> = match self.file == *"-" {
            true => Box::new(io::stdin().lock()),
            false => Box::new(BufReader::new(File::open(&self.file).with_context(name)?)),
        };
        let mut reader = Input::open(input).with_context(name)?;
        let all = Selection::of_prefixes(vec![Bytes::new()]);
        let mut draft = Draft::new(all, self.approval.temp_dir.as_deref())?;
        let target = Target::new(client, Counter::new("Comparing keys", None));
        let mut batch = Vec::new();
        let mut bytes = 0;
        let mut total = 0;
        let mut leased = 0;
        loop {
            while batch.len() < BATCH_KEYS
                && bytes < BATCH_BYTES
                && let Some(mut pair) = reader.next().with_context(name)?
            {
                bytes += pair.key.len() + pair.value.len();
                if self.drop_leases {
                    pair.lease = None;
                }
                batch.push(pair);
            }
            if batch.is_empty() {
                break;
            }
            let found = target.read(&Vec::from_iter(batch.iter().map(|it| it.key.clone()))).await?;
            target.counter.advance(found.len());
            for (pair, now) in batch.drain(..found.len()).zip(found) {
                bytes -= pair.key.len() + pair.value.len();
                total += 1;
                leased += u64::from(pair.lease.is_some());
                draft.add(&[Some(pair), now])?;
            }
        }
        drop(target);
        ensure!(total > 0, "{} has no keys: check that its export has succeeded", name());
        let mut reverting = draft.finish(client).await?;
        reverting.is_of_file = true;
        if let Input::Export(export) = reader {
            ensure!(
                !export.lacks_values || !reverting.kinds().contains(&Kind::Changed),
                "{} has no values, and would empty existing keys: export it without --keys-only",
                name()
            );
            reverting.warnings.extend(export.warnings);
        }
        if leased > 0 {
            let keys = counted(leased, "key");
            reverting
                .warnings
                .push(format!("{keys} had a lease: to load them, give --drop-leases"));
        }
        Ok((reverting, total))
    }
}
