//! Runs a step of the gate and collects its results.

use std::fmt;
use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, ensure};

use crate::ci::journal::Journal;
use crate::ci::scope::{Group, Scope};
use crate::ci::setup::{Need, Setup, text};
use crate::command::CommandLine;
use crate::record::{self, Entry, SKIPPED_STATUS, Verdict};
use crate::testing::{Build, Test, Variables};
use crate::tools;
use crate::workspace::Workspace;

/// Number of lines that are shown from the log of a failed background step.
const LINES_OF_LOG: usize = 200;

/// A step of the gate.
pub(super) struct Step {
    pub(super) name: &'static str,
    /// Description for the help.
    pub(super) what: &'static str,
    pub(super) lane: Lane,
    pub(super) when: When,
    /// Whether it runs what the step `build` has built.
    pub(super) needs_build: bool,
    /// What it is skipped without.
    pub(super) needs: &'static [Need],
    /// What some of its tests are skipped without.
    pub(super) wants: &'static [Need],
    pub(super) work: fn(&mut Job<'_>) -> Result<()>,
}

/// The place of a step in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Lane {
    /// Before the others. A failure ends the run.
    First,
    /// At normal priority. These steps have time limits, and do not wait for cargo's build lock.
    Foreground,
    /// Beside the foreground, at the lowest priority. The output goes to a log.
    Background,
    /// After all others, with the machine to itself.
    Last,
}

/// The results of a step.
#[derive(Debug)]
pub(super) struct Report {
    pub(super) step: &'static str,
    pub(super) lane: Lane,
    /// `None` if it did not run.
    pub(super) took: Option<Duration>,
    pub(super) entries: Vec<Entry>,
}

/// The runs that have a step, apart from those that name it.
#[derive(Clone, Copy, Debug)]
pub(super) enum When {
    Always,
    Group(Group),
    Full,
}

impl fmt::Display for When {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            When::Always => write!(f, "in every run"),
            When::Group(group) => write!(f, "only with --group {group}"),
            When::Full => write!(f, "only with `ci --full`"),
        }
    }
}

/// What all steps of a run share.
pub(super) struct Gate<'a> {
    pub(super) workspace: &'a Workspace,
    pub(super) setup: &'a Setup<'a>,
    pub(super) scope: Scope,
    /// Directory for logs, records and programs.
    pub(super) directory: PathBuf,
    /// Keeps other runs out of the directory.
    _lock: File,
    /// Set by the step `build`.
    pub(super) built: OnceLock<Build>,
    /// Where passed steps are kept, if the run can be resumed.
    pub(super) journal: Option<Journal<'a>>,
    /// The names after `cargo xtask test`.
    pub(super) names: &'a [String],
    /// Time for each step of `cargo xtask soak`.
    pub(super) search_time: Duration,
}

/// A running step.
pub(super) struct Job<'a> {
    pub(super) gate: &'a Gate<'a>,
    /// File for the output; `None` for the terminal.
    log: Option<File>,
    record: PathBuf,
    /// Results that are not in the record.
    reported: Vec<Entry>,
}

impl Report {
    /// Returns the report of a step that did not run.
    pub(super) fn without_run(step: &Step, verdict: Verdict) -> Report {
        let entries = vec![Entry::new(step.what, verdict)];
        Report { step: step.name, lane: step.lane, took: None, entries }
    }

    /// Returns whether any of its tests has passed.
    pub(super) fn has_passed(&self) -> bool {
        self.entries.iter().any(|entry| matches!(entry.verdict, Verdict::Passed(_)))
    }

    pub(super) fn has_failed(&self) -> bool {
        self.entries.iter().any(|entry| matches!(entry.verdict, Verdict::Failed(_)))
    }
}

impl<'a> Gate<'a> {
    pub(super) fn new(
        workspace: &'a Workspace,
        setup: &'a Setup<'a>,
        scope: Scope,
    ) -> Result<Gate<'a>> {
        let directory = workspace.target.join("ci");
        Ok(Gate {
            workspace,
            setup,
            scope,
            _lock: tools::lock(&directory)?,
            directory,
            built: OnceLock::new(),
            journal: None,
            names: &[],
            search_time: Duration::ZERO,
        })
    }

    /// Returns what the step `build` has built.
    pub(super) fn build(&self) -> Result<&Build> {
        self.built.get().context("the step `build` has not run")
    }

    /// Runs a step, or skips it if something that it needs is missing.
    pub(super) fn run(&self, step: &Step) -> Report {
        let name = step.name;
        // These come first, because the system's packages help to install the others.
        let missing = step.wants.iter().filter(|want| self.setup.get(**want).is_err()).count();
        if let Some(reason) = step.needs.iter().find_map(|need| self.setup.get(*need).err()) {
            println!("ci: {name} is skipped: {reason}");
            return Report::without_run(step, Verdict::Skipped(reason.to_owned()));
        }
        let log =
            (step.lane == Lane::Background).then(|| self.directory.join(format!("{name}.log")));
        match &log {
            Some(log) => println!("ci: {name} starts in the background; see {}", log.display()),
            None => println!("ci: {name} starts"),
        }
        let began = Instant::now();
        let mut entries = Vec::new();
        let result = self.attempt(step, log.as_deref(), &mut entries);
        let mut report =
            Report { step: name, lane: step.lane, took: Some(began.elapsed()), entries };
        let is_counted = |entry: &Entry| !matches!(entry.verdict, Verdict::LeftOut(_));
        if let Err(error) = &result {
            let end = log.as_deref().map(end_of).unwrap_or_default();
            println!("{end}ci: {name} FAILED: {error:#}");
            if !report.has_failed() {
                report
                    .entries
                    .push(Entry::new(step.what, Verdict::Failed(Some(format!("{error:#}")))));
            }
        } else {
            println!("ci: {name} ended after {:.0} s", began.elapsed().as_secs_f64());
            if !report.entries.iter().any(is_counted) {
                // A check without single tests counts as one.
                report.entries.push(Entry::new(step.what, Verdict::Passed(Duration::ZERO)));
            }
        }
        if missing == 0
            && let Some(journal) = &self.journal
            && let Err(error) = journal.keep(name, &report.entries)
        {
            println!("ci: --resume will repeat {name}: {error:#}");
        }
        report
    }

    /// Does the work of a step. Its results are in `entries` even if it fails.
    fn attempt(&self, step: &Step, log: Option<&Path>, entries: &mut Vec<Entry>) -> Result<()> {
        let create = |path: &Path| {
            File::create(path).with_context(|| format!("cannot write {}", path.display()))
        };
        let record = self.directory.join(format!("{}.record", step.name));
        create(&record)?;
        let log = log.map(create).transpose()?;
        let mut job = Job { gate: self, log, record, reported: Vec::new() };
        let result = (step.work)(&mut job);
        *entries = job.reported;
        entries.extend(record::read(&job.record)?);
        record::write(&job.record, entries)?;
        result
    }
}

impl Job<'_> {
    /// Returns the path of something that the step lists as needed.
    pub(super) fn path(&self, need: Need) -> Result<PathBuf> {
        self.gate.setup.get(need).map(Path::to_owned).map_err(|reason| anyhow!("{reason}"))
    }

    /// Notes that the step leaves something out, unless this is the full gate.
    pub(super) fn leave_to_full(&mut self, what: &str) {
        if !self.gate.scope.is_full {
            self.reported.push(Entry::new(what, Verdict::LeftOut(When::Full.to_string())));
        }
    }

    /// Returns whether one of its Rust tests could not run.
    pub(super) fn has_skipped(&self) -> bool {
        self.reported.iter().any(|entry| matches!(entry.verdict, Verdict::Skipped(_)))
    }

    /// Runs a command that counts as one test. The step continues if it fails.
    pub(super) fn check_part(&mut self, name: &str, line: CommandLine) {
        let began = Instant::now();
        let verdict = match self.check(line) {
            Ok(()) => Verdict::Passed(began.elapsed()),
            Err(error) => Verdict::Failed(Some(format!("{error:#}"))),
        };
        self.reported.push(Entry::new(name, verdict));
    }

    /// Runs a command, which must succeed, or record why it cannot run here.
    pub(super) fn check(&self, line: CommandLine) -> Result<()> {
        let status = self.command(&line)?.status();
        let status = status.with_context(|| format!("cannot run `{line}`"))?;
        if status.code() == Some(SKIPPED_STATUS.into())
            && fs::read_to_string(&self.record).is_ok_and(|text| text.starts_with("skipped\t"))
        {
            return Ok(());
        }
        ensure_success(&line, status)
    }

    /// Runs a command, which must succeed, and returns its stdout.
    pub(super) fn output(&self, line: CommandLine) -> Result<String> {
        let output = self.command(&line)?.stdout(Stdio::piped()).output();
        let output = output.with_context(|| format!("cannot run `{line}`"))?;
        ensure_success(&line, output.status)?;
        String::from_utf8(output.stdout).with_context(|| format!("`{line}` did not print UTF-8"))
    }

    /// Runs Rust tests. There must be at least one, and all must pass.
    pub(super) fn test(
        &mut self,
        is_selected: impl Fn(&Test) -> bool,
        variables: Variables,
    ) -> Result<()> {
        let entries = self.gate.build()?.run(is_selected, variables)?;
        let failed = entries.iter().filter(|it| matches!(it.verdict, Verdict::Failed(_))).count();
        self.reported.extend(entries);
        ensure!(failed == 0, "{failed} of its tests failed");
        Ok(())
    }

    /// Runs `cargo test`. There must be at least one test, and all must pass.
    pub(super) fn cargo_test(&mut self, line: CommandLine) -> Result<()> {
        let output = self.command(&line)?.stdout(Stdio::piped()).output();
        let output = output.with_context(|| format!("cannot run `{line}`"))?;
        let printed = String::from_utf8_lossy(&output.stdout);
        self.print(&printed)?;
        let before = self.reported.len();
        self.reported.extend(printed.lines().filter_map(result_in));
        ensure_success(&line, output.status)?;
        ensure!(self.reported.len() > before, "`{line}` ran no test");
        Ok(())
    }

    fn print(&self, line: &str) -> Result<()> {
        match self.log.as_ref() {
            Some(mut log) => writeln!(log, "{line}").context("cannot write the log"),
            None => writeln!(std::io::stdout(), "{line}").context("cannot write to stdout"),
        }
    }

    /// Prints a command line, and returns its command for the step's lane.
    fn command(&self, line: &CommandLine) -> Result<Command> {
        self.print(&format!("$ {line}"))?;
        let mut command = line.command(&self.gate.workspace.root)?;
        if let Some(log) = &self.log {
            command = at_lowest_priority(&command);
            command.current_dir(&self.gate.workspace.root);
            command.stdout(log.try_clone()?).stderr(log.try_clone()?);
        } else {
            command.stderr(Stdio::inherit());
        }
        command.stdin(Stdio::null()).env(record::VARIABLE, text(&self.record));
        Ok(command)
    }
}

/// Returns the result in a line of the output of `cargo test`, if it has one.
fn result_in(line: &str) -> Option<Entry> {
    let (name, result) = line.strip_prefix("test ")?.rsplit_once(" ... ")?;
    let verdict = match result.split(',').next()? {
        "ok" => Verdict::Passed(Duration::ZERO),
        "FAILED" => Verdict::Failed(None),
        "ignored" => Verdict::Skipped("it is marked `ignore`".to_owned()),
        _ => return None,
    };
    Some(Entry::new(name, verdict))
}

fn at_lowest_priority(command: &Command) -> Command {
    let mut nice = Command::new("nice");
    nice.args(["-n", "19"]).arg(command.get_program()).args(command.get_args());
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => nice.env(name, value),
            None => nice.env_remove(name),
        };
    }
    nice
}

fn ensure_success(line: &CommandLine, status: ExitStatus) -> Result<()> {
    ensure!(status.success(), "`{line}` ended with {status}");
    Ok(())
}

/// Returns the last lines of a log.
fn end_of(log: &Path) -> String {
    let bytes = fs::read(log).unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    let lines: Vec<&str> = text.split_inclusive('\n').collect();
    lines[lines.len().saturating_sub(LINES_OF_LOG)..].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs a step in a directory of its own, and returns the verdicts.
    fn verdicts(name: &'static str, work: fn(&mut Job<'_>) -> Result<()>) -> Vec<Verdict> {
        let workspace = Workspace::for_test(name);
        let setup = Setup::new(&workspace, std::iter::empty(), false);
        let (lane, needs, wants) = (Lane::Background, &[], &[]);
        let step = Step {
            name,
            what: name,
            lane,
            when: When::Always,
            needs_build: false,
            needs,
            wants,
            work,
        };
        let report = Gate::new(&workspace, &setup, Scope::default()).unwrap().run(&step);
        fs::remove_dir_all(&workspace.root).unwrap();
        report.entries.into_iter().map(|entry| entry.verdict).collect()
    }

    fn shell(script: &str) -> CommandLine {
        CommandLine::new(["sh", "-c", script])
    }

    #[test]
    fn run_without_a_test_fails() {
        let none = verdicts("none", |job| job.cargo_test(shell("echo running 0 tests")));
        assert!(matches!(none[..], [Verdict::Failed(_)]), "{none:?}");
    }

    #[test]
    fn ignored_example_does_not_count_as_passed() {
        let ignored = result_in("test a::b ... ignored, too slow").unwrap();
        assert!(matches!(ignored.verdict, Verdict::Skipped(_)));
        assert_eq!(result_in("test result: ok. 1 passed; 0 failed"), None);
    }

    #[test]
    fn runner_that_fails_after_its_tests_passed_fails_the_step() {
        let work = |job: &mut Job<'_>| job.cargo_test(shell("echo test a ... ok; exit 1"));
        assert!(matches!(verdicts("crash", work)[..], [Verdict::Passed(_), Verdict::Failed(_)]));
    }

    #[test]
    fn command_is_skipped_only_with_a_recorded_reason() {
        const SKIP: &str = r#"printf 'skipped\ta\tneeds root\n' >>"$TESTS_RECORD"; exit 77"#;
        let skipped = verdicts("reason", |job| job.check(shell(SKIP)));
        assert_eq!(skipped, [Verdict::Skipped("needs root".to_owned())]);
        let silent = verdicts("silent", |job| job.check(shell("exit 77")));
        assert!(matches!(silent[..], [Verdict::Failed(_)]), "{silent:?}");
    }
}
