//! Results of single tests, which programs report to `cargo xtask ci`.
//!
//! The gate names a file in [`VARIABLE`]. A program appends one line for each result, with fields
//! that are separated by tabs: the verdict, the name of the test, and seconds or a reason. A Rust
//! test that lacks a tool appends a line before it fails, and then counts as skipped.

use std::fs::OpenOptions;
use std::io::Write as _;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, bail};

/// Environment variable with the path of the file.
pub const VARIABLE: &str = "TESTS_RECORD";

/// Exit status of a command that cannot run on this machine, after it has recorded why.
pub const SKIPPED_STATUS: u8 = 77;

/// Environment variable. Unless it is unset or 0, a skipped test fails the run.
pub(crate) const SKIP_NOTHING: &str = "TESTS_SKIP_NOTHING";

/// The result of a test.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// It passed after this time, which is zero if it is not known.
    Passed(Duration),
    /// It failed. Has the test's message, if that is known.
    Failed(Option<String>),
    /// It should have run, but this machine lacks something. Has the reason.
    Skipped(String),
    /// It is not part of this run on any machine. Has the reason.
    LeftOut(String),
}

/// A test and its result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(crate) name: String,
    pub(crate) verdict: Verdict,
}

/// Returns whether a skipped test must fail.
pub fn skips_nothing() -> bool {
    std::env::var_os(SKIP_NOTHING).is_some_and(|value| value != "0")
}

/// Appends a result to the file of the gate. Does nothing outside the gate.
pub fn add(name: &str, verdict: Verdict) -> Result<()> {
    let Some(path) = std::env::var_os(VARIABLE) else { return Ok(()) };
    let line = Entry::new(name, verdict).line();
    // One write, so that the lines of concurrent tests do not mix.
    let file = OpenOptions::new().create(true).append(true).open(&path);
    file.and_then(|mut file| file.write_all(line.as_bytes()))
        .with_context(|| format!("cannot append to {}, which {VARIABLE} names", path.display()))
}

/// Reads the results in a file.
pub(crate) fn read(path: &Path) -> Result<Vec<Entry>> {
    crate::files::read_text(path)?.lines().map(Entry::parse).collect()
}

/// Writes results to a file.
pub(crate) fn write(path: &Path, entries: &[Entry]) -> Result<()> {
    crate::files::write(path, String::from_iter(entries.iter().map(Entry::line)))
}

impl Entry {
    pub(crate) fn new(name: impl Into<String>, verdict: Verdict) -> Entry {
        Entry { name: name.into(), verdict }
    }

    fn line(&self) -> String {
        let (verdict, detail) = match &self.verdict {
            Verdict::Passed(took) => ("passed", took.as_secs_f64().to_string()),
            Verdict::Failed(message) => ("failed", message.clone().unwrap_or_default()),
            Verdict::Skipped(reason) => ("skipped", reason.clone()),
            Verdict::LeftOut(reason) => ("left out", reason.clone()),
        };
        let flat = |text: &str| text.replace(['\t', '\n', '\r'], " ");
        format!("{verdict}\t{}\t{}\n", flat(&self.name), flat(&detail))
    }

    /// Parses a line of the file.
    fn parse(line: &str) -> Result<Entry> {
        let (name, verdict) = match line.split('\t').collect::<Vec<_>>()[..] {
            ["passed", name, seconds] => {
                (name, Verdict::Passed(Duration::try_from_secs_f64(seconds.parse()?)?))
            }
            ["failed", name, ""] => (name, Verdict::Failed(None)),
            ["failed", name, message] => (name, Verdict::Failed(Some(message.to_owned()))),
            ["skipped", name, reason] => (name, Verdict::Skipped(reason.to_owned())),
            ["left out", name, reason] => (name, Verdict::LeftOut(reason.to_owned())),
            _ => bail!("`{line}` is not the result of a test"),
        };
        Ok(Entry::new(name, verdict))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_are_read_as_they_were_written() {
        for verdict in [
            Verdict::Passed(Duration::from_millis(1500)),
            Verdict::Failed(None),
            Verdict::Failed(Some("wrong value".to_owned())),
            Verdict::Skipped("needs root".to_owned()),
            Verdict::LeftOut("takes long".to_owned()),
        ] {
            let entry = Entry::new("a::b", verdict);
            assert_eq!(Entry::parse(entry.line().trim_end_matches('\n')).unwrap(), entry);
        }
    }

    #[test]
    fn reason_with_several_lines_stays_one_entry() {
        let entry = Entry::new("a", Verdict::Skipped("one\ntwo\tthree".to_owned()));
        assert_eq!(entry.line(), "skipped\ta\tone two three\n");
    }

    #[test]
    fn unknown_line_is_refused() {
        Entry::parse("skipped a").unwrap_err();
    }
}
