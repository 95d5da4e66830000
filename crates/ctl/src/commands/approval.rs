//! The steps from a plan to its result, which `revert`, `undo` and `load` share.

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
use crate::past::state::Members;
use crate::past::wording::counted;
use crate::past::{Invocation, PreparedRevert, Scope};
use crate::question::{can_ask, confirm, show};

// Flags that say whether a plan is written.
#[derive(Args, Debug)]
pub(super) struct Approval {
    /// Only show what would change.
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation. Without a terminal, this flag or --expect is required.
    #[arg(long)]
    yes: bool,
    /// Write only if the changes are still those of this plan ID, which --dry-run prints.
    #[arg(long, value_name = "PLAN", value_parser = NonEmptyStringValueParser::new())]
    expect: Option<String>,
    /// Restore Kubernetes objects that have owners although kube-controller-manager is running. It
    /// may delete or duplicate them.
    #[arg(long, hide_short_help = true)]
    controllers_running: bool,
    /// Directory for temporary files, which contain the values. Default: $TMPDIR or /tmp.
    #[arg(long, value_name = "DIR", hide_short_help = true)]
    pub(super) temp_dir: Option<PathBuf>,
}

/// How the writing has ended.
#[derive(Default)]
pub(super) struct Ending {
    failure: Option<anyhow::Error>,
    /// The command that undoes the writes, if there were any.
    undo: Option<String>,
    /// Whether that goes to the standard error, because scripts read the last line of the output.
    pub(super) is_undo_a_note: bool,
}

pub(super) fn summary(reverting: &PreparedRevert) -> String {
    let [put, deleted, leased] = reverting.counts();
    let keys = counted(put, "key");
    let verb = verb(reverting, put);
    format!("{keys} {verb} put back and {deleted} deleted.{}", left_alone(leased))
}

pub(super) fn verb(reverting: &PreparedRevert, count: u64) -> &'static str {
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
    fn stale_plan(&self, reverting: &PreparedRevert) -> Option<&String> {
        self.expect.as_ref().filter(|plan| **plan != reverting.fingerprint())
    }

    /// Shows a plan, and returns whether to write it. Without a question, it needs no approval.
    pub(super) fn approves(
        &self,
        reverting: &PreparedRevert,
        question: Option<&str>,
        out: &mut Printer<'_>,
    ) -> Result<bool> {
        let may_write = !self.dry_run && self.stale_plan(reverting).is_none();
        reverting.ensure_nothing_terminates()?;
        if may_write && !self.controllers_running {
            reverting.ensure_controllers_are_stopped()?;
        }
        let is_settled = self.yes || self.expect.is_some() || reverting.kinds().is_empty();
        let asked = if may_write && !is_settled { question } else { None };
        let is_text = out.format() == Format::Simple;
        if is_text && (question.is_some() || !may_write) {
            for line in reverting.lines(out) {
                writeln!(out, "{line}")?;
            }
        }
        let is_seen = is_text && out.is_terminal();
        if asked.is_some() && !is_seen {
            reverting.actions(out).iter().for_each(|line| show(line));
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
                "nothing was changed, because there is no terminal to ask for confirmation: give \
                 --yes, or --expect {} to write exactly these changes",
                reverting.fingerprint()
            );
            confirm(question)?;
        }
        Ok(may_write)
    }

    /// Writes a plan whose keys are all in a scope.
    pub(super) async fn write(
        reverting: &mut PreparedRevert,
        client: &mut Client,
        scope: &Scope,
        invocation: &Invocation<'_>,
    ) -> Result<Ending> {
        let selection = scope.selection()?;
        // Only the undo needs this, and the user of a `load` may lack the permission.
        let before = Members::now(client, &selection).await.map(|now| now.revision);
        let failure = reverting.write(client).await.err();
        let is_searched = match before {
            Ok(before) => reverting.resolve_doubts(client, &selection, before).await.is_ok(),
            Err(_) => false,
        };
        let written = reverting.written.as_ref().expect("the writing has begun");
        // After a failure, a write without an answer may still be executed.
        if written.has_doubts() && (failure.is_some() || !is_searched) {
            note(
                "warning: some writes got no answer, so the printed undo command may miss them: \
                 check with `history`",
            );
        }
        let mut only = Vec::new();
        if selection.namespace().is_some() {
            only.extend(reverting.kinds().into_iter().rev().map(Kind::opposite));
        }
        let revisions = &written.revisions;
        let undo = revisions.bounds().map(|_| invocation.undo(revisions, scope, &only, None));
        Ok(Ending { failure, undo, is_undo_a_note: false })
    }

    /// Prints the result, and fails unless all that was asked for is done.
    pub(super) fn conclude(
        &self,
        reverting: &PreparedRevert,
        mut text: String,
        mut json: Value,
        ending: Ending,
        out: &mut Printer<'_>,
    ) -> Result<()> {
        let plan = reverting.fingerprint();
        let stale = self.stale_plan(reverting);
        if reverting.written.is_none() {
            text += &format!("\nTo write exactly these changes, give --expect {plan}");
        }
        json["undo"] = ending.undo.clone().into();
        let done = ending.failure.map_or(Ok(()), Err).and(reverting.ensure_complete());
        json["stale"] = stale.is_some().into();
        json["complete"] = (reverting.written.is_some() && done.is_ok()).into();
        out.either(text, json)?;
        if let Some(command) = ending.undo {
            let line = format!("To undo this: {command}");
            let is_text = out.format() == Format::Simple;
            if is_text && !ending.is_undo_a_note {
                writeln!(out, "{line}")?;
            }
            // Ctrl-C also ends the reader of a pipe, which may have the errors too.
            if out.is_closed() || (is_text && ending.is_undo_a_note) {
                note(&line);
            }
            if out.is_closed() && !io::stderr().is_terminal() {
                show(&line);
            }
        }
        if let Some(expected) = stale {
            bail!(
                "nothing was changed: the plan is {plan} now, and not {expected}; review the new \
                 plan, and give its ID to --expect"
            );
        }
        done
    }
}
