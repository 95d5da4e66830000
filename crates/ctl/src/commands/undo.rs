//! `undo`: takes back the changes of some revisions, and no others.

use anyhow::{Context, Result};
use clap::Args;
use undo::Revisions;

use super::approval::{Approval, Ending, summary};
use crate::client::Client;
use crate::output::Printer;
use crate::past::wording::{counted, key_json, revisions_text};
use crate::past::{Invocation, Only, PreparedRevert, Scope, undoing};

#[derive(Args, Debug)]
pub(super) struct Undo {
    /// Revisions to undo, as `history` shows them: 4711, or 4711,4715-4720. @FILE reads such a list
    /// from a file.
    #[arg(value_parser = revisions)]
    revisions: Revisions,
    #[command(flatten)]
    scope: Scope,
    #[command(flatten)]
    only: Only,
    #[command(flatten)]
    approval: Approval,
}

fn revisions(text: &str) -> Result<Revisions> {
    let Some(path) = text.strip_prefix('@') else { return Ok(text.parse()?) };
    let list = settings::secret::text(&std::fs::read(path)?).context("the file is not text")?;
    Ok(list.parse()?)
}

impl Undo {
    pub(super) async fn run(
        self,
        client: &mut Client,
        invocation: &Invocation<'_>,
        out: &mut Printer<'_>,
    ) -> Result<()> {
        let Undo { revisions, scope, only, approval } = self;
        let selection = only.for_revert(scope.selection()?);
        let temp_dir = approval.temp_dir.as_deref();
        let mut reverting =
            undoing::plan(client, &revisions, &selection, invocation.archive, temp_dir).await?;
        let sentence = |reverting: &PreparedRevert| {
            let text = format!("Undo of {}: {}", revisions_text(&revisions), summary(reverting));
            match reverting.overtaken().count {
                0 => text,
                count => format!("{text} Left alone: {} changed since.", counted(count, "key")),
            }
        };
        let question = format!("{}\nUndo?", sentence(&reverting));
        let mut ending = Ending::default();
        if approval.approves(&reverting, Some(&question), out)? {
            ending = Approval::write(&mut reverting, client, &scope, invocation).await?;
        }
        let mut json = reverting.json(usize::MAX);
        let overtaken = reverting.overtaken();
        json["revisions"] = revisions.to_string().into();
        json["changedSince"] = overtaken.count.into();
        json["changedSinceKeys"] = overtaken.first.iter().map(|key| key_json(key, None)).collect();
        approval.conclude(&reverting, sentence(&reverting), json, ending, out)
    }
}
