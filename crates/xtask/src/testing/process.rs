//! Runs one test in a process of its own, and judges it. A test is never retried.

use std::fs::{self, File};
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};

use crate::files;
use crate::record::{self, Entry, Verdict};
use crate::run::may;
use crate::testing::{Test, Variables};

/// Time after which a test counts as hung. It leaves room for a slow and busy machine.
pub(super) const LIMIT: Duration = Duration::from_secs(20 * 60);

/// Maximum length of a failed test's message in the summary.
const MESSAGE_CHARS_MAX: usize = 600;

/// Runs a test, with files at `stem`. Returns what it has left out, and then its result. Prints the
/// output of a test that fails.
pub(super) fn run(
    test: &Test,
    variables: &Variables,
    stem: &Path,
    limit: Duration,
) -> Result<Vec<Entry>> {
    let [log, record] = ["log", "record"].map(|ending| stem.with_extension(ending));
    files::write(&record, "")?;
    let output = File::create(&log).with_context(|| format!("cannot write {}", log.display()))?;
    let began = Instant::now();
    // Tests that compute must not make servers miss their time limits.
    let child = Command::new("nice")
        .args(["-n", if test.starts_processes() { "0" } else { "5" }])
        .arg(&test.executable)
        .args(["--exact", &test.name, "--nocapture"])
        .current_dir(&test.directory)
        .env("CARGO_MANIFEST_DIR", &test.directory)
        .env("CARGO_PKG_NAME", &test.package)
        .env(record::VARIABLE, &record)
        .envs(variables.iter().cloned())
        .stdin(Stdio::null())
        .stdout(output.try_clone()?)
        .stderr(output)
        .spawn()
        .with_context(|| format!("cannot run {} with `nice`", test.executable.display()))?;
    let status = wait(child, limit)?;

    let printed = String::from_utf8_lossy(&files::read(&log)?).into_owned();
    let mut entries = record::read(&record)?;
    let skip = entries.pop_if(|entry| matches!(entry.verdict, Verdict::Skipped(_)));
    let verdict = match (status, skip) {
        (None, _) => Verdict::Failed(Some(format!("it did not end within {limit:?}"))),
        (Some(_), Some(skip)) => skip.verdict,
        // A test that is ignored, or that exits early, also ends with success.
        (Some(status), None) if status.success() && printed.contains("ok. 1 passed;") => {
            Verdict::Passed(began.elapsed())
        }
        (Some(status), None) => {
            let silent = || format!("it ended without a result, with {status}");
            Verdict::Failed(Some(failure(&printed).unwrap_or_else(silent)))
        }
    };
    if matches!(verdict, Verdict::Failed(_)) {
        println!("FAILED: {}\n{printed}", test.full_name());
    }
    entries.push(Entry::new(test.full_name(), verdict));
    Ok(entries)
}

/// Waits for a process. After `limit`, kills it with all that it has started, and returns `None`.
fn wait(mut child: Child, limit: Duration) -> Result<Option<ExitStatus>> {
    let process = child.id().to_string();
    let (sender, receiver) = mpsc::channel();
    thread::spawn(move || sender.send(child.wait()));
    if let Ok(status) = receiver.recv_timeout(limit) {
        return status.map(Some).context("cannot wait for a test");
    }
    // In a process group of its own, the test would not get Ctrl-C.
    may(&["sh", "-c", &format!("kill -KILL {}", with_descendants(&process).join(" "))]);
    Ok(None)
}

/// Returns the ID of a process, and those of its descendants.
fn with_descendants(process: &str) -> Vec<String> {
    let mut all = vec![process.to_owned()];
    for task in fs::read_dir(format!("/proc/{process}/task")).into_iter().flatten().flatten() {
        let children = fs::read_to_string(task.path().join("children")).unwrap_or_default();
        all.extend(children.split_whitespace().flat_map(with_descendants));
    }
    all
}

/// Returns the start of the first panic's message, or of the returned error, as one line.
fn failure(printed: &str) -> Option<String> {
    let (_, message) = printed.split_once(" panicked at ").or(printed.split_once("Error: "))?;
    let is_end = |line: &&str| {
        line.eq_ignore_ascii_case("stack backtrace:")
            || line.starts_with("note: run with")
            || line.ends_with("FAILED")
    };
    let lines = message.lines().take_while(|line| !is_end(line));
    let words: Vec<&str> = lines.flat_map(str::split_whitespace).collect();
    Some(words.join(" ").chars().take(MESSAGE_CHARS_MAX).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::must;

    /// Runs a script in the place of a test's executable.
    fn verdict(name: &str, script: &str, limit: Duration) -> Verdict {
        let directory = std::env::temp_dir().join(format!("xtask-{name}-{}", std::process::id()));
        let [source, executable] = ["source", "test"].map(|name| directory.join(name));
        files::write(&source, format!("#!/bin/sh\n{script}")).unwrap();
        // A file that this process has written may still be open in a child of another thread.
        must(&["install", source.to_str().unwrap(), executable.to_str().unwrap()]).unwrap();
        let [package, target, name] = ["a", "b", name].map(str::to_owned);
        let test = Test { package, target, name, executable, directory };
        let mut entries = run(&test, &Vec::new(), &test.directory.join("0"), limit).unwrap();
        fs::remove_dir_all(&test.directory).unwrap();
        assert_eq!(entries.len(), 1, "a test counts once");
        entries.remove(0).verdict
    }

    #[test]
    fn test_passes_only_if_it_has_run_and_succeeded() {
        let passes = |script| matches!(verdict("result", script, LIMIT), Verdict::Passed(_));
        assert!(passes("echo 'test result: ok. 1 passed; 0 failed'"));
        assert!(!passes("echo 'test result: ok. 1 passed; 0 failed'; exit 1"));
        assert!(!passes("echo 'test result: ok. 0 passed; 0 failed; 1 ignored'"));
    }

    #[test]
    fn test_without_its_tool_is_skipped() {
        let script = r#"printf 'skipped\ta\tneeds root\n' >>"$TESTS_RECORD"; exit 101"#;
        assert_eq!(verdict("tool", script, LIMIT), Verdict::Skipped("needs root".to_owned()));
    }

    #[test]
    fn test_that_hangs_fails() {
        let found = verdict("hung", "exec sleep 600", Duration::ZERO);
        assert_eq!(found, Verdict::Failed(Some("it did not end within 0ns".to_owned())));
    }

    #[test]
    fn failed_test_has_its_message() {
        let printed = "thread 'a' (7) panicked at a.rs:1:2:\nwrong\n value\nstack backtrace:\n0: a";
        assert_eq!(failure(printed).unwrap(), "a.rs:1:2: wrong value");
        assert_eq!(failure("Error: no leader\ntest a ... FAILED\n").unwrap(), "no leader");
    }
}
