//! The steps of a revert, for `revert`, `undo`, `load` and `backup revert`.

use std::io::{self, Read, Seek, Write};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use bytes::Bytes;
use etcd_api::Refusal;
use serde_json::{Value, json};
use settings::escaped_path;
use tokio::time::sleep;
use undo::{
    Advice, Concern, Kind, Line, Merge, NAMED_MAX, Pair, Plan, Planner, Sample, Search, Selection,
    Span, State, Written,
};

use super::archive::Stored;
use super::events;
use super::interruption::{Interrupted, Interruption};
use super::scope::{Scope, ensure_namespace_exists};
use super::state::{Earlier, Members, is_refusal, is_too_large};
use super::wording::{self, KeyForm, counted, key_json, line_json, line_text};
use super::writes::Target;
use crate::client::{Client, PAUSE};
use crate::failure::{note, with_code};
use crate::output::Printer;
use crate::progress::Counter;
use crate::quoting::key_text;

/// How long the controller manager's Lease is observed. By default, it is renewed every 2 s.
const LEASE_OBSERVATION: Duration = Duration::from_secs(5);

const CONTROLLERS_RUN: &str = "kube-controller-manager is running, and may delete or duplicate \
    objects that return: stop it on all nodes until the revert has ended (with kubeadm, move \
    kube-controller-manager.yaml out of /etc/kubernetes/manifests)";

const CONTROLLERS_UNKNOWN: &str = "no Lease shows whether kube-controller-manager is running: stop \
    it until the revert has ended, or it may delete or duplicate objects that return";

/// Number of prefixes after which the search for those that a user may read ends.
const PREFIXES_MAX: usize = 64;

pub(super) trait Spool: Read + Write + Seek {}

impl<F: Read + Write + Seek> Spool for F {}

/// A plan that is being made.
pub(crate) struct Draft {
    pub(super) planner: Planner<Box<dyn Spool>>,
    dir: PathBuf,
}

/// A plan, and what has become of it.
pub struct PreparedRevert {
    plan: Plan<Box<dyn Spool>>,
    /// What the user should know first. The worst comes first.
    pub warnings: Vec<String>,
    /// Names what is still being deleted, and would take returning objects with it.
    terminating: Option<String>,
    do_controllers_run: bool,
    /// The revision that it returns to; `None` for a file and for an undo.
    revision: Option<i64>,
    /// Whether its values are from a file, whose keys may never have existed.
    pub(crate) is_of_file: bool,
    /// `None` until the writing begins.
    pub(crate) written: Option<Written>,
}

fn unwritable(dir: &Path) -> String {
    let dir = escaped_path(dir);
    format!("a temporary file in {dir} cannot be written, so give --temp-dir another directory")
}

impl Draft {
    pub(crate) fn new(selection: Selection, given: Option<&Path>) -> Result<Draft> {
        let dir = given.map_or_else(std::env::temp_dir, Path::to_owned);
        Ok(Draft { planner: Planner::new(selection, Draft::file(given)?), dir })
    }

    pub(super) fn unwritable(&self) -> String {
        unwritable(&self.dir)
    }

    /// Creates a file without a name, which vanishes however the command ends.
    pub(super) fn file(given: Option<&Path>) -> Result<Box<dyn Spool>> {
        let dir = given.map_or_else(std::env::temp_dir, Path::to_owned);
        Ok(match tempfile::tempfile_in(&dir).context(unwritable(&dir)) {
            Err(error) if given.is_none() => {
                note(&format!("warning: the plan stays in memory, because {error:#}"));
                Box::new(io::Cursor::new(Vec::new()))
            }
            file => Box::new(file?),
        })
    }

    pub(crate) fn add(&mut self, both: &[Option<Pair>; 2]) -> Result<()> {
        self.planner.add(both).with_context(|| unwritable(&self.dir))
    }

    /// Ends the plan, and looks for what Kubernetes would do to it.
    pub(crate) async fn finish(self, client: &Client) -> Result<PreparedRevert> {
        let mut plan = self.planner.finish().with_context(|| unwritable(&self.dir))?;
        let mut advice = Advice::default();
        let mut warnings = Vec::new();
        let advised = if_permitted(plan.advise(Members::latest(client), &mut advice).await)?;
        let renewal = if_permitted(is_any_renewed(client, &advice).await)?.flatten();
        match renewal {
            Some(true) => warnings.push(CONTROLLERS_RUN.to_owned()),
            Some(false) => {}
            None => warnings.push(CONTROLLERS_UNKNOWN.to_owned()),
        }
        if advised.is_none() {
            let text = "this user may not check whether namespaces, definitions and owners exist";
            warnings.push(text.to_owned());
        }
        let concerns = advice.concerns.iter();
        warnings.extend(concerns.map(|(concern, objects)| wording::warning(*concern, objects)));
        let terminating = advice.concerns.get(&Concern::Terminating).map(|it| it.first.join(", "));
        let do_controllers_run = renewal == Some(true);
        Ok(PreparedRevert {
            plan,
            warnings,
            terminating,
            do_controllers_run,
            revision: None,
            is_of_file: false,
            written: None,
        })
    }
}

fn if_permitted<T>(result: Result<T>) -> Result<Option<T>> {
    match result {
        Err(error) if is_refusal(&error, Refusal::PermissionDenied) => Ok(None),
        result => result.map(Some),
    }
}

/// Returns whether a controller manager renews its Lease. `None` if one of them has none.
async fn is_any_renewed(client: &Client, advice: &Advice) -> Result<Option<bool>> {
    let mut members = Members::latest(client);
    let began = Instant::now();
    let mut revisions = async || {
        let mut found = Vec::new();
        for key in &advice.controllers {
            found.push(members.page(&Span::of_key(key)).await?.pairs.pop().map(|it| it.revision));
        }
        anyhow::Ok(found)
    };
    let first = revisions().await?;
    if first.iter().any(Option::is_some) {
        note("Checking for 5 s whether kube-controller-manager is running.");
        while began.elapsed() < LEASE_OBSERVATION {
            sleep(PAUSE).await;
            if revisions().await? != first {
                return Ok(Some(true));
            }
        }
    }
    Ok((!first.contains(&None)).then_some(false))
}

impl PreparedRevert {
    /// Plans the way back to a state of an archive.
    ///
    /// # Errors
    ///
    /// If a state cannot be read, or the temporary file cannot be written.
    pub async fn of_stored(
        client: &mut Client,
        stored: Box<dyn Stored>,
        selection: &Selection,
        temp_dir: Option<&Path>,
    ) -> Result<PreparedRevert> {
        PreparedRevert::of(client, Earlier::Stored(stored), selection, temp_dir).await
    }

    pub(crate) async fn of(
        client: &mut Client,
        earlier: Earlier,
        selection: &Selection,
        temp_dir: Option<&Path>,
    ) -> Result<PreparedRevert> {
        let mut draft = Draft::new(selection.clone(), temp_dir)?;
        let now = Members::now(client, selection).await?;
        let revision = earlier.revision();
        let caveat = earlier.caveat();
        let mut merge = Merge::new(earlier, now, selection.spans());
        let counter = Counter::new("Comparing keys", None);
        while let Some(both) = merge.next().await? {
            draft.add(&both)?;
            counter.advance(1);
        }
        drop((merge, counter));
        let mut reverting = draft.finish(client).await?;
        reverting.revision = Some(revision);
        ensure_namespace_exists(selection, reverting.plan.selected)?;
        match selection.namespace() {
            Some(_) => reverting.ensure_nothing_terminates()?,
            None if reverting.plan.selected == 0 => {
                let text = "no such key exists, neither at that moment nor now: check the spelling";
                reverting.warnings.push(text.to_owned());
            }
            None => {}
        }
        reverting.warnings.extend(caveat.map(str::to_owned));
        Ok(reverting)
    }

    /// Returns a scope with all keys of the plan, which this user may read.
    pub(crate) async fn scope(&mut self, client: &Client) -> Result<Scope> {
        let mut open = self.plan.prefixes(&[], 0)?;
        if self.plan.total() == 1 {
            return Ok(Scope::of_key(open.concat()));
        }
        let mut members = Members::latest(client);
        let mut prefixes = Vec::new();
        while let Some(prefix) = open.pop() {
            if prefixes.len() < PREFIXES_MAX
                && if_permitted(members.page(&Span::of_prefix(&prefix)).await)?.is_none()
            {
                let longer = self.plan.prefixes(&prefix, prefix.len() + 1)?;
                if !longer.contains(&prefix) {
                    open.extend(longer.into_iter().rev());
                    continue;
                }
            }
            prefixes.push(prefix);
        }
        Ok(Scope::of_prefixes(prefixes))
    }

    /// Returns the keys that an undo leaves alone, because other revisions have changed them.
    pub(crate) fn overtaken(&self) -> &Sample<Bytes> {
        &self.plan.overtaken
    }

    pub(crate) fn ensure_nothing_terminates(&self) -> Result<()> {
        let Some(names) = &self.terminating else { return Ok(()) };
        bail!(
            "nothing was changed: {names} is still terminating, so Kubernetes would delete the \
             restored objects again. Set persistentVolumeReclaimPolicy of its PersistentVolumes to \
             Retain now, or Kubernetes may erase them. Then keep kube-controller-manager running \
             until the deletion has finished, and repeat this command"
        )
    }

    pub(crate) fn ensure_controllers_are_stopped(&self) -> Result<()> {
        ensure!(
            !self.do_controllers_run,
            "nothing was changed: {CONTROLLERS_RUN}, or give --controllers-running"
        );
        Ok(())
    }

    /// Returns the name of the plan, for `--expect`.
    #[must_use]
    pub fn fingerprint(&self) -> String {
        format!("{:016x}", self.plan.fingerprint)
    }

    /// Returns the kinds of changes that it undoes.
    #[must_use]
    pub fn kinds(&self) -> Vec<Kind> {
        Kind::ALL.into_iter().filter(|kind| self.plan.count(*kind) > 0).collect()
    }

    /// Returns how many keys were or would be put and deleted, and how many have a lease.
    #[must_use]
    pub fn counts(&self) -> [u64; 3] {
        let PreparedRevert { plan, written, .. } = self;
        let created = plan.count(Kind::Created);
        let (put, deleted) =
            written.as_ref().map_or((plan.total() - created, created), |it| (it.put, it.deleted));
        [put, deleted, plan.leased]
    }

    /// Lists the first keys for the standard output. A terminal gets what the plan will do to each
    /// key. A pipe gets what has happened to it, which scripts rely on.
    #[must_use]
    pub fn lines(&self, out: &Printer<'_>) -> Vec<String> {
        if out.is_terminal() {
            return self.actions(out);
        }
        self.list(out, |line, form| match (self.is_of_file, line.kind) {
            (true, Kind::Deleted) => line_text(line, form).replacen("deleted", "missing", 1),
            _ => line_text(line, form),
        })
    }

    /// Lists the first keys for a person, each with what the plan will do to it.
    #[must_use]
    pub fn actions(&self, out: &Printer<'_>) -> Vec<String> {
        let heading = (self.plan.total() > 0).then(|| "Planned changes:".to_owned());
        heading.into_iter().chain(self.list(out, wording::action_text)).collect()
    }

    fn list(&self, out: &Printer<'_>, describe: impl Fn(&Line, KeyForm) -> String) -> Vec<String> {
        let first = self.plan.first(NAMED_MAX);
        let form = wording::key_form(out.is_hex);
        let others = self.plan.total() - first.len() as u64;
        let mut lines = Vec::from_iter(first.into_iter().map(|line| describe(line, form)));
        lines.extend((others > 0).then(|| format!("… and {}", counted(others, "more key"))));
        let overtaken = self.overtaken();
        for key in &overtaken.first {
            lines.push(format!("Left alone, because changed since: {}", form(key)));
        }
        if overtaken.others() > 0 {
            lines.push(format!("… and {}", counted(overtaken.others(), "more key")));
        }
        let leases = self.plan.lease_objects;
        lines.extend((leases > 0).then(|| format!("Skipped: {}", counted(leases, "Lease object"))));
        let later = self.plan.later;
        lines
            .extend((later > 0).then(|| format!("Skipped for --until: {}", counted(later, "key"))));
        lines
    }

    /// Describes it for programs. Each list of keys has at most `len` entries.
    #[must_use]
    pub fn json(&self, len: usize) -> Value {
        let [put, deleted, leased] = self.counts();
        let nothing = Written::default();
        let Written { conflicts, lost, .. } = self.written.as_ref().unwrap_or(&nothing);
        let keys = |keys: &Sample<Bytes>| {
            Vec::from_iter(keys.first.iter().take(len).map(|key| key_json(key, None)))
        };
        json!({
            "plan": self.fingerprint(), "dryRun": self.written.is_none(),
            "put": put, "deleted": deleted, "leased": leased, "putLater": self.plan.later,
            "leaseObjects": self.plan.lease_objects, "warnings": self.warnings,
            "keys": Vec::from_iter(self.plan.first(len.min(NAMED_MAX)).into_iter().map(line_json)),
            "changedMeanwhile": conflicts.count, "changedMeanwhileKeys": keys(conflicts),
            "deletedAgain": lost.count, "deletedAgainKeys": keys(lost),
        })
    }

    /// Writes the plan, and checks that Kubernetes keeps its objects.
    ///
    /// # Errors
    ///
    /// If the members refuse a write, or stop answering. Also after Ctrl-C.
    pub async fn write(&mut self, client: &Client) -> Result<()> {
        let done = self.write_and_check(client).await;
        done.map_err(|error| match error.downcast_ref() {
            Some(&Interrupted { code }) => with_code(code)(error),
            None => error,
        })
    }

    /// Searches the history after a revision for the writes whose answers were lost.
    pub(crate) async fn resolve_doubts(
        &mut self,
        client: &mut Client,
        selection: &Selection,
        after: i64,
    ) -> Result<()> {
        let Some(written) = self.written.as_mut().filter(|it| it.has_doubts()) else {
            return Ok(());
        };
        let revisions = after + 1..=Members::now(client, selection).await?.revision;
        let mut search = Search::default();
        let compacted =
            events::read(client, selection.spans(), revisions, &mut |it| search.add(&it)).await?;
        ensure!(compacted.is_none(), "revision {after} is compacted");
        written.resolve(&search);
        Ok(())
    }

    async fn write_and_check(&mut self, client: &Client) -> Result<()> {
        let again = self.again();
        let total = self.plan.total();
        let written = self.written.insert(Written::default());
        let mut target = Target::new(client, Counter::new("Writing keys", Some(total)));
        target.interruption = Some(Interruption::listen().context("cannot handle signals")?);
        self.plan.write(&target, written).await.map_err(|error| {
            let remedy = if is_too_large(&error) { "raise --max-request-bytes, and " } else { "" };
            let done = written.put + written.deleted;
            error.context(format!("stopped after {done} of {total} keys, so {remedy}{again}"))
        })?;
        if self.plan.needs_check() {
            note("Checking in 10 s that Kubernetes keeps the objects.");
            let checked = self.plan.check(&target, written).await;
            checked
                .context("the keys are written, but it is unknown whether Kubernetes kept them")?;
        }
        Ok(())
    }

    /// Names the keys that do not have their earlier value.
    ///
    /// # Errors
    ///
    /// If there are any.
    pub fn ensure_complete(&self) -> Result<()> {
        let Some(Written { conflicts, lost, .. }) = &self.written else { return Ok(()) };
        for (what, keys) in [("written meanwhile", conflicts), ("deleted again", lost)] {
            keys.first.iter().for_each(|key| note(&format!("{what}: {}", key_text(key))));
        }
        let again = self.again();
        let objects = counted(lost.count, "object");
        ensure!(
            lost.count == 0,
            "Kubernetes has deleted {objects} again: read the warnings above, stop \
             kube-controller-manager, and {again}"
        );
        let keys = counted(conflicts.count, "key");
        ensure!(
            conflicts.count == 0,
            "not reverted, because they were written meanwhile: {keys}; {again}"
        );
        Ok(())
    }

    /// Says how to go on. A time such as `10m ago` would name another moment by then.
    fn again(&self) -> String {
        let moment = self
            .revision
            .map(|revision| format!(", with --revision {revision} as its point in time"));
        format!("run the command again for a new plan{}", moment.unwrap_or_default())
    }
}
