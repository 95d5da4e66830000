//! Runs a step of the gate and collects its results.

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, ensure};

use crate::ci::output::{self, Format};
use crate::ci::setup::{Need, Setup, text};
use crate::command::CommandLine;
use crate::record::{self, Entry, SKIPPED_STATUS, Verdict};
use crate::workspace::Workspace;

/// Number of lines that are shown from the log of a failed background step.
const LINES_OF_LOG: usize = 200;

/// A step of the gate.
pub(super) struct Step {
    pub(super) name: &'static str,
    /// Description for the help.
    pub(super) what: &'static str,
    pub(super) lane: Lane,
    /// Whether it runs only with `--full` or `--only`.
    pub(super) is_long: bool,
    /// Whether it runs what the step `build` has built.
    pub(super) needs_build: bool,
    /// What it is skipped without.
    pub(super) needs: &'static [Need],
    /// What some of its tests are skipped without.
    pub(super) wants: &'static [Need],
    pub(super) work: fn(&mut Job<'_>) -> Result<()>,
}

/// When a step runs.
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

/// Which tests run, and with which seeds.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Scope {
    /// Number from which all seeds follow, and the choice among the expensive tests.
    pub(super) sample: u32,
    /// Whether all expensive tests run.
    pub(super) is_full: bool,
}

/// What all steps of a run share.
pub(super) struct Gate<'a> {
    pub(super) workspace: &'a Workspace,
    pub(super) setup: &'a Setup<'a>,
    pub(super) scope: Scope,
    /// Directory for logs, records and programs.
    pub(super) directory: PathBuf,
}

/// A running step.
pub(super) struct Job<'a> {
    pub(super) gate: &'a Gate<'a>,
    /// File for the output; `None` for the terminal.
    log: Option<File>,
    record: PathBuf,
    /// Results that were read from the output.
    reported: Vec<Entry>,
}

impl Report {
    /// Returns the report of a step that did not run.
    pub(super) fn without_run(step: &Step, verdict: Verdict) -> Report {
        let entries = vec![Entry::new(step.what, verdict)];
        Report { step: step.name, lane: step.lane, took: None, entries }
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
        fs::create_dir_all(&directory)
            .with_context(|| format!("cannot create {}", directory.display()))?;
        Ok(Gate { workspace, setup, scope, directory })
    }

    /// Runs a step, or skips it if something that it needs is missing.
    pub(super) fn run(&self, step: &Step) -> Report {
        let name = step.name;
        // These come first, because the system's packages help to install the others.
        step.wants.iter().for_each(|want| _ = self.setup.get(*want));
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
                report.entries.push(Entry::new(step.what, Verdict::Failed(None)));
            }
        } else {
            println!("ci: {name} ended after {:.0} s", began.elapsed().as_secs_f64());
            if !report.entries.iter().any(is_counted) {
                // A check without single tests counts as one.
                report.entries.push(Entry::new(step.what, Verdict::Passed(Duration::ZERO)));
            }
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
        let recorded = fs::read_to_string(&job.record)
            .with_context(|| format!("cannot read {}", job.record.display()))?;
        let recorded = recorded.lines().map(Entry::parse).collect::<Result<_>>()?;
        *entries = output::merge(job.reported, recorded);
        result
    }
}

impl Job<'_> {
    /// Returns the path of something that the step lists as needed.
    pub(super) fn path(&self, need: Need) -> Result<PathBuf> {
        self.gate.setup.get(need).map(Path::to_owned).map_err(|reason| anyhow!("{reason}"))
    }

    /// Notes that the step leaves something out.
    pub(super) fn leave_out(&mut self, what: &str, reason: &str) {
        self.reported.push(Entry::new(what, Verdict::LeftOut(reason.to_owned())));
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
    pub(super) fn test(&mut self, line: CommandLine, format: Format) -> Result<()> {
        let child = self.command(&line)?.stdout(Stdio::piped()).spawn();
        let mut child = child.with_context(|| format!("cannot run `{line}`"))?;
        let stdout = BufReader::new(child.stdout.take().expect("stdout is piped"));
        let before = self.reported.len();
        for bytes in stdout.split(b'\n') {
            let bytes = bytes.with_context(|| format!("cannot read the output of `{line}`"))?;
            let printed = String::from_utf8_lossy(&bytes);
            self.reported.extend(format.parse(&printed));
            if format == Format::Libtest {
                self.print(&printed)?;
            }
        }
        ensure_success(&line, child.wait().with_context(|| format!("cannot wait for `{line}`"))?)?;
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
        let root = std::env::temp_dir().join(format!("xtask-{name}-{}", std::process::id()));
        let workspace = Workspace { root: root.clone(), target: root, packages: Vec::new() };
        let setup = Setup::new(&workspace, std::iter::empty(), false);
        let (lane, needs, wants) = (Lane::Background, &[], &[]);
        let step =
            Step { name, what: name, lane, is_long: false, needs_build: false, needs, wants, work };
        let report = Gate::new(&workspace, &setup, Scope::default()).unwrap().run(&step);
        fs::remove_dir_all(&workspace.root).unwrap();
        report.entries.into_iter().map(|entry| entry.verdict).collect()
    }

    fn shell(script: &str) -> CommandLine {
        CommandLine::new(["sh", "-c", script])
    }

    #[test]
    fn run_without_a_test_fails() {
        let none = verdicts("none", |job| job.test(shell("echo running 0 tests"), Format::Libtest));
        assert_eq!(none, [Verdict::Failed(None)]);
    }

    #[test]
    fn runner_that_fails_after_its_tests_passed_fails_the_step() {
        let work =
            |job: &mut Job<'_>| job.test(shell("echo test a ... ok; exit 1"), Format::Libtest);
        assert_eq!(
            verdicts("crash", work),
            [Verdict::Passed(Duration::ZERO), Verdict::Failed(None)]
        );
    }

    #[test]
    fn command_is_skipped_only_with_a_recorded_reason() {
        const SKIP: &str = r#"printf 'skipped\ta\tneeds root\n' >>"$TESTS_RECORD"; exit 77"#;
        let skipped = verdicts("reason", |job| job.check(shell(SKIP)));
        assert_eq!(skipped, [Verdict::Skipped("needs root".to_owned())]);
        assert_eq!(verdicts("silent", |job| job.check(shell("exit 77"))), [Verdict::Failed(None)]);
    }
}
