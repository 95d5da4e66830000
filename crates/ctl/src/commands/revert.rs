//! `revert`: puts keys back to an earlier moment.

use anyhow::{Result, ensure};
use clap::Args;

use super::approval::{Approval, Ending, summary};
use crate::client::Client;
use crate::output::Printer;
use crate::past::state::Earlier;
use crate::past::{Invocation, Only, PreparedRevert, Scope, revision};

#[derive(Args, Debug)]
pub(super) struct Revert {
    #[command(flatten)]
    scope: Scope,
    /// Revision to roll back to.
    #[arg(long, value_parser = revision, alias = "rev")]
    revision: Option<i64>,
    /// Skip keys that were written after this revision.
    #[arg(long, value_name = "REVISION", value_parser = revision, hide_short_help = true)]
    until: Option<i64>,
    #[command(flatten)]
    only: Only,
    #[command(flatten)]
    approval: Approval,
}

impl Revert {
    pub(super) async fn run(
        self,
        client: &mut Client,
        invocation: &Invocation<'_>,
        out: &mut Printer<'_>,
    ) -> Result<()> {
        let Revert { scope, revision, until, only, approval } = self;
        let mut selection = only.for_revert(scope.selection()?);
        selection.until = until;
        let earlier = Earlier::open(client, &selection, (revision, invocation.archive)).await?;
        let moment = earlier.moment();
        let revision = earlier.revision();
        ensure!(until.is_none_or(|until| revision < until), "--until must be after {moment}");
        let temp_dir = approval.temp_dir.as_deref();
        let mut reverting = PreparedRevert::of(client, earlier, &selection, temp_dir).await?;
        let sentence =
            |reverting: &PreparedRevert| format!("As of {moment}: {}", summary(reverting));
        let question = format!("{}\nRevert?", sentence(&reverting));
        let mut ending = Ending::default();
        if approval.approves(&reverting, Some(&question), out)? {
            ending = Approval::write(&mut reverting, client, &scope, invocation).await?;
        }
        let mut json = reverting.json(usize::MAX);
        json["revision"] = revision.into();
        approval.conclude(&reverting, sentence(&reverting), json, ending, out)
    }
}
