//! The commands of `holdfast`, as a user or a script runs them.

mod dev;
mod etcdctl;
mod exact_undo;
mod failover;
mod first_day;
mod habits;
mod released;
mod safeguards;
mod script;
mod second_day;
mod settings;
mod shell;
mod undo;

use std::ffi::OsString;
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use rustix::process::{Pid, Signal, kill_process};
use tests::process::Process;
use tests::{Cluster, Options, Server, programs, wait};

/// Time limit for anything that a test waits for.
const LIMIT: Duration = Duration::from_secs(60);

/// Timeouts that a busy machine does not reach.
pub(crate) const PATIENCE: [(&str, &str); 2] =
    [("ETCDCTL_DIAL_TIMEOUT", "30s"), ("ETCDCTL_COMMAND_TIMEOUT", "30s")];

fn start_cluster(members: usize) -> Result<Cluster> {
    Cluster::start(Options::new(Server::Holdfast, members).flags(&["--bcrypt-cost=4"]))
}

/// Returns a call of `holdfast` with the words of `line`.
fn holdfast(endpoints: &str, line: &str) -> Result<Command> {
    let mut command = Command::new(programs::holdfast()?);
    command.args(line.split(' ')).envs(PATIENCE).env("ETCDCTL_ENDPOINTS", endpoints);
    command.stdin(Stdio::null());
    Ok(command)
}

/// Runs a command that must succeed, and returns its output.
fn must(endpoints: &str, line: &str) -> Result<String> {
    let output = holdfast(endpoints, line)?.output()?;
    ensure!(output.status.success(), "`{line}`: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}

/// Runs a command that must fail, and returns its output and its errors.
fn fails(endpoints: &str, line: &str) -> Result<String> {
    let output = holdfast(endpoints, line)?.output()?;
    let said = String::from_utf8([output.stdout, output.stderr].concat())?;
    ensure!(!output.status.success(), "`{line}` succeeds: {said}");
    Ok(said)
}

/// Starts a command in the background. Its output and its temporary files go to `directory`.
fn launch(endpoints: &str, line: &str, directory: &Path) -> Result<Process> {
    let words: Vec<OsString> = line.split(' ').map(Into::into).collect();
    let more = [("ETCDCTL_ENDPOINTS", endpoints), ("TMPDIR", directory.to_str().context("text")?)];
    let variables =
        PATIENCE.iter().chain(&more).map(|(name, value)| ((*name).into(), (*value).into()));
    let log = directory.join(&words[0]).with_extension("log");
    Process::start(&programs::holdfast()?, &words, &Vec::from_iter(variables), &log)
}

fn signal(pid: u64, signal: Signal) -> Result<()> {
    Ok(kill_process(Pid::from_raw(pid.try_into()?).context("no process")?, signal)?)
}

fn end_of(process: &mut Process) -> Result<ExitStatus> {
    wait::until("the command to end", LIMIT, || process.ended())
}
