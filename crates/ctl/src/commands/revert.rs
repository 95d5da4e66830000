//! `revert`, and the steps from a plan to its result, which `load` shares.

use std::io::{self, IsTerminal, Write};
use std::path::PathBuf;

use anyhow::{Result, bail, ensure};
use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use serde_json::Value;
use undo::Kind;

use crate::client::Client;
use crate::failure::note;
use crate::output::{Format, Printer};
use crate::past::state::{Earlier, Members};
use crate::past::wording::counted;
use crate::past::{Invocation, Only, Reverting, Scope, revision};
use crate::question::{can_ask, confirm, show};

#[derive(Args, Debug)]
pub(super) struct Revert {
    #[command(flatten)]
    scope: Scope,
    /// Revision to return to.
    #[arg(long, value_parser = revision, alias = "rev")]
    revision: Option<i64>,
    /// Leave keys alone that were put after this revision.
    #[arg(long, value_name = "REVISION", value_parser = revision, hide_short_help = true)]
    until: Option<i64>,
    #[command(flatten)]
    only: Only,
    #[command(flatten)]
    approval: Approval,
}

// Flags that say whether a plan is written.
#[derive(Args, Debug)]
pub(super) struct Approval {
    /// Only show what would change.
    #[arg(long)]
    dry_run: bool,
    /// Do not ask. Without a terminal, this or --expect must answer the question.
    #[arg(long)]
    yes: bool,
    /// Plan that --dry-run has printed. If the changes differ now, none is written.
    #[arg(long, value_name = "PLAN", value_parser = NonEmptyStringValueParser::new())]
    expect: Option<String>,
    /// Bring back objects with owners although kube-controller-manager is running.
    #[arg(long, hide_short_help = true)]
    controllers_running: bool,
    /// Directory for temporary files, which hold values. Default: $TMPDIR or /tmp.
    #[arg(long, value_name = "DIR", hide_short_help = true)]
    pub(super) temp_dir: Option<PathBuf>,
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
        let (moment, revision) = (earlier.moment(), earlier.revision());
        ensure!(until.is_none_or(|until| revision < until), "--until must be after {moment}");
        let caveat = if let Earlier::Stored(stored) = &earlier { stored.caveat() } else { None };
        let temp_dir = approval.temp_dir.as_deref();
        let mut reverting = Reverting::of(client, earlier, &selection, temp_dir).await?;
        reverting.warnings.extend(caveat.map(str::to_owned));
        let sentence = |reverting: &Reverting| format!("As of {moment}: {}", summary(reverting));
        let question = format!("{}\nRevert?", sentence(&reverting));
        let (mut undo, mut done) = (None, Ok(()));
        if approval.approves(&reverting, Some(&question), out)? {
            let before = Members::now(client, &selection).await?.revision;
            done = reverting.write(client).await;
            let only = Vec::from_iter(reverting.kinds().into_iter().rev().map(Kind::opposite));
            let has_written = reverting.written.as_ref().is_some_and(|it| it.put + it.deleted > 0);
            let after = Members::now(client, &selection).await.ok().map(|now| now.revision);
            undo = has_written.then(|| invocation.revert(&scope, (before, None), after, &only));
        }
        let (mut text, mut json) = (sentence(&reverting), reverting.json(usize::MAX));
        text.extend(undo.iter().map(|command| format!("\nTo undo this: {command}")));
        (json["revision"], json["undo"]) = (revision.into(), undo.into());
        approval.conclude(&reverting, (text, json), done, out)
    }
}

fn summary(reverting: &Reverting) -> String {
    let [put, deleted, leased] = reverting.counts();
    let (keys, verb) = (counted(put, "key"), verb(reverting, put));
    format!("{keys} {verb} put back and {deleted} deleted.{}", left_alone(leased))
}

pub(super) fn verb(reverting: &Reverting, count: u64) -> &'static str {
    match (&reverting.written, count) {
        (None, _) => "would be",
        (Some(_), 1) => "was",
        (Some(_), _) => "were",
    }
}

pub(super) fn left_alone(leased: u64) -> String {
    match leased {
        0 => String::new(),
        _ => format!(" Left alone: {} with a lease.", counted(leased, "key")),
    }
}

impl Approval {
    fn stale_plan(&self, reverting: &Reverting) -> Option<&String> {
        self.expect.as_ref().filter(|plan| **plan != reverting.fingerprint())
    }

    /// Shows a plan, and returns whether to write it. Without a question, it needs no approval.
    pub(super) fn approves(
        &self,
        reverting: &Reverting,
        question: Option<&str>,
        out: &mut Printer<'_>,
    ) -> Result<bool> {
        let may_write = !self.dry_run && self.stale_plan(reverting).is_none();
        reverting.ensure_nothing_terminates()?;
        if may_write && !self.controllers_running {
            reverting.ensure_controllers_are_stopped()?;
        }
        let is_settled = self.yes || self.expect.is_some() || reverting.kinds().is_empty();
        let asked = question.filter(|_| may_write && !is_settled);
        let is_text = out.format() == Format::Simple;
        let is_seen = is_text && out.is_terminal();
        for line in reverting.lines(out).iter().filter(|_| question.is_some() || !may_write) {
            if is_text {
                writeln!(out, "{line}")?;
            }
            if asked.is_some() && !is_seen {
                show(line);
            }
        }
        for warning in reverting.warnings.iter().map(|warning| format!("warning: {warning}")) {
            note(&warning);
            if asked.is_some() && !io::stderr().is_terminal() {
                show(&warning);
            }
        }
        if let Some(question) = asked {
            ensure!(
                can_ask(),
                "nothing was changed, because there is no terminal to ask: give --yes, or \
                 --expect {} for exactly these changes",
                reverting.fingerprint()
            );
            confirm(question)?;
        }
        Ok(may_write)
    }

    /// Prints the result, and fails unless all that was asked for is done.
    pub(super) fn conclude(
        &self,
        reverting: &Reverting,
        (mut text, mut json): (String, Value),
        done: Result<()>,
        out: &mut Printer<'_>,
    ) -> Result<()> {
        let (plan, stale) = (reverting.fingerprint(), self.stale_plan(reverting));
        if reverting.written.is_none() {
            text += &format!("\nTo write exactly these changes, give --expect {plan}");
        }
        let done = done.and(reverting.ensure_complete());
        json["stale"] = stale.is_some().into();
        json["complete"] = (reverting.written.is_some() && done.is_ok()).into();
        out.either(text, json)?;
        if let Some(expected) = stale {
            bail!("nothing was changed: the plan is {plan} now, and not {expected}");
        }
        done
    }
}
