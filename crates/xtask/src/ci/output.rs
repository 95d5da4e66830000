//! Reads the results of tests from the output of their runner.

use std::time::Duration;

use serde::Deserialize;

use crate::record::{Entry, Verdict};

/// Maximum length of a failed test's message in the summary.
const MESSAGE_CHARS_MAX: usize = 600;

/// A runner of Rust tests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Format {
    /// `cargo test`.
    Libtest,
    /// `cargo nextest run --message-format libtest-json`. Its output for people goes to stderr.
    Nextest,
}

/// A line of nextest's output.
#[derive(Deserialize)]
struct Event {
    #[serde(rename = "type")]
    kind: String,
    event: String,
    /// `PACKAGE::BINARY$TEST`.
    name: String,
    exec_time: Option<f64>,
    /// What a failed test has printed.
    stdout: Option<String>,
}

impl Format {
    /// Returns the result in a line of stdout, if it has one.
    pub(super) fn parse(self, line: &str) -> Option<Entry> {
        match self {
            Format::Libtest => {
                let (name, result) = line.strip_prefix("test ")?.rsplit_once(" ... ")?;
                let result = result.split(',').next()?;
                Some(Entry::new(name, verdict(result, Duration::ZERO)?))
            }
            Format::Nextest => {
                let event = serde_json::from_str(line).ok();
                let event: Event = event.filter(|event: &Event| event.kind == "test")?;
                let took = Duration::try_from_secs_f64(event.exec_time.unwrap_or(0.0)).ok()?;
                let mut verdict = verdict(&event.event, took)?;
                if let Verdict::Failed(message) = &mut verdict {
                    *message = event.stdout.as_deref().and_then(panic);
                }
                Some(Entry::new(event.name.replacen('$', " ", 1), verdict))
            }
        }
    }
}

fn verdict(word: &str, took: Duration) -> Option<Verdict> {
    match word {
        "ok" => Some(Verdict::Passed(took)),
        "failed" | "FAILED" => Some(Verdict::Failed(None)),
        "ignored" => Some(Verdict::Skipped("it is marked `ignore`".to_owned())),
        _ => None,
    }
}

/// Returns the start of the first panic's message as one line, without backtraces.
fn panic(printed: &str) -> Option<String> {
    let (_, message) = printed.split_once(" panicked at ")?;
    let is_end = |line: &&str| {
        line.eq_ignore_ascii_case("stack backtrace:") || line.starts_with("note: run with")
    };
    let lines = message.lines().take_while(|line| !is_end(line));
    let words: Vec<&str> = lines.flat_map(str::split_whitespace).collect();
    Some(words.join(" ").chars().take(MESSAGE_CHARS_MAX).collect())
}

/// Merges the results from a runner with those that its tests recorded. A runner reports a test
/// that skipped itself as passed, and that result is dropped.
pub(super) fn merge(mut reported: Vec<Entry>, recorded: Vec<Entry>) -> Vec<Entry> {
    let mut skipped: Vec<String> = Vec::new();
    for entry in recorded {
        if matches!(entry.verdict, Verdict::Skipped(_)) {
            if skipped.contains(&entry.name) {
                continue;
            }
            let is_same = |other: &Entry| other.name.rsplit(' ').next() == Some(&entry.name);
            reported
                .retain(|other| !(is_same(other) && matches!(other.verdict, Verdict::Passed(_))));
            skipped.push(entry.name.clone());
        }
        reported.push(entry);
    }
    reported
}

#[cfg(test)]
mod tests {
    use super::*;

    const PASSED: Verdict = Verdict::Passed(Duration::ZERO);

    #[test]
    fn results_of_cargo_test_are_read() {
        let parse = |line| Format::Libtest.parse(line);
        assert_eq!(parse("test a::b ... ok"), Some(Entry::new("a::b", PASSED)));
        assert_eq!(parse("test a::b ... FAILED"), Some(Entry::new("a::b", Verdict::Failed(None))));
        let ignored = parse("test a::b ... ignored, too slow").unwrap();
        assert!(matches!(ignored.verdict, Verdict::Skipped(_)));
        assert_eq!(parse("test result: ok. 1 passed; 0 failed"), None);
    }

    #[test]
    fn results_of_nextest_are_read() {
        let parse = |line| Format::Nextest.parse(line);
        let passed = r#"{"type":"test","event":"ok","name":"wal::wal$a::b","exec_time":1.5}"#;
        let took = Duration::from_millis(1500);
        assert_eq!(parse(passed), Some(Entry::new("wal::wal a::b", Verdict::Passed(took))));
        assert_eq!(parse(r#"{"type":"test","event":"started","name":"wal::wal$a::b"}"#), None);
        assert_eq!(parse(r#"{"type":"suite","event":"ok","passed":1}"#), None);
    }

    #[test]
    fn failed_test_of_nextest_has_its_message() {
        let stdout = "thread 'a' (7) panicked at a.rs:1:2:\nwrong\n  value\nstack backtrace:\n0: a";
        let event =
            serde_json::json!({"type": "test", "event": "failed", "name": "a", "stdout": stdout});
        let verdict = Verdict::Failed(Some("a.rs:1:2: wrong value".to_owned()));
        assert_eq!(Format::Nextest.parse(&event.to_string()), Some(Entry::new("a", verdict)));
    }

    #[test]
    fn test_that_skips_itself_counts_once_and_not_as_passed() {
        let skip = Entry::new("clock::jumps", Verdict::Skipped("no library".to_owned()));
        let other = Entry::new("tests::suite other_clock::jumps", PASSED);
        let reported = vec![Entry::new("tests::suite clock::jumps", PASSED), other.clone()];
        assert_eq!(merge(reported, vec![skip.clone(), skip.clone()]), [other, skip]);
    }
}
