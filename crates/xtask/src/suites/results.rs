//! Reads the results of Go tests from their output with `-test.v`.

use std::time::Duration;

use crate::record::{Entry, Verdict};

/// Parts of the messages with which etcd's tests skip themselves on every server, and what they
/// mean. Any other skip is a gap in Holdfast or in this machine, and counts as skipped.
const INAPPLICABLE: [(&str, &str); 4] = [
    ("make gofail-enable", "it needs etcd's failpoints"),
    ("etcd-last-release\" does not exist", "it starts an older version of etcd"),
    ("Skipping test for single-member cluster", "it needs several members"),
    ("options not supported by RangeStream", "RangeStream does not have these options"),
];

/// Beginnings of the names of tests that consist of a skip without a message.
const UNWRITTEN: [&str; 3] = ["TestDowngradeWith", "TestMoveLeaderWith", "TestSnapshotWith"];

/// Part of the message of a test that does not run, because an earlier one has left a goroutine.
const LEAKED_BEFORE: &str = "Found leaked goroutined BEFORE test";

/// Beginning of the messages about the processes of a test.
const PROCESS_LOG: &str = "logger.go:";

/// Maximum length of the message of a failed test in the summary, in characters.
const FAILURE_LEN_MAX: usize = 1500;

/// Collects results line by line.
#[derive(Default)]
pub(super) struct Results {
    /// Top-level tests, and subtests that did not run.
    pub(super) entries: Vec<Entry>,
    /// Output since the current top-level test began.
    pub(super) output: Vec<String>,
    /// Number of values that the servers have read from the disk, as far as the tests print it.
    pub(super) cold_values: u64,
}

impl Results {
    /// Takes the next line. Returns the output of the previous test, if it failed.
    pub(super) fn read(&mut self, line: &str) -> Vec<String> {
        let mut failure = Vec::new();
        if line.strip_prefix("=== RUN   ").is_some_and(|name| !name.contains('/')) {
            let output = std::mem::take(&mut self.output);
            if output.iter().any(|line| line.starts_with("--- FAIL: ")) {
                failure = output;
            }
        }
        if let Some(entry) = self.result(line) {
            self.entries.push(entry);
        }
        self.cold_values +=
            line.strip_prefix("cold values: ").map_or(0, |n| n.parse().unwrap_or(0));
        self.output.push(line.to_owned());
        failure
    }

    /// Removes the top-level tests that need a new process to run in full, and returns their names.
    /// Failed ones stay, and so does the first one, which has had a new process.
    pub(super) fn take_unrun(&mut self) -> Vec<String> {
        let top = |entry: &Entry| entry.name.split('/').next().unwrap_or_default().to_owned();
        let is_unrun = |entry: &&Entry| {
            let Verdict::Skipped(reason) = &entry.verdict else { return false };
            reason.contains(LEAKED_BEFORE)
        };
        let failed =
            self.entries.iter().filter(|entry| matches!(entry.verdict, Verdict::Failed(_)));
        let staying = Vec::from_iter(self.entries.first().into_iter().chain(failed).map(top));
        let mut names = Vec::from_iter(self.entries.iter().filter(is_unrun).map(top));
        names.retain(|name| !staying.contains(name));
        names.dedup();
        self.entries.retain(|entry| !names.contains(&top(entry)));
        names
    }

    /// Parses a line like `--- PASS: TestName (1.25s)`. Those of subtests are indented.
    fn result(&self, line: &str) -> Option<Entry> {
        let (word, rest) = line.trim_start().strip_prefix("--- ")?.split_once(": ")?;
        let (name, seconds) = rest.strip_suffix("s)")?.rsplit_once(" (")?;
        let verdict = match word {
            "SKIP" => self.skip(name),
            _ if name.contains('/') => return None,
            "PASS" => Verdict::Passed(Duration::try_from_secs_f64(seconds.parse().ok()?).ok()?),
            "FAIL" => Verdict::Failed(Some(self.failure())),
            _ => return None,
        };
        Some(Entry::new(name, verdict))
    }

    /// Returns the end of the current test's own messages, in one line.
    fn failure(&self) -> String {
        let messages = self.output.iter().filter(|line| line.starts_with(' '));
        let messages = messages.filter(|line| !line.trim_start().starts_with(PROCESS_LOG));
        let text = Vec::from_iter(messages.flat_map(|line| line.split_whitespace())).join(" ");
        text.chars().skip(text.chars().count().saturating_sub(FAILURE_LEN_MAX)).collect()
    }

    /// Judges the skip of the test `name` by the messages that it printed.
    fn skip(&self, name: &str) -> Verdict {
        let mut is_own = false;
        let mut messages = Vec::new();
        for line in &self.output {
            // Lines like `=== RUN   NAME` and `=== NAME  NAME` say whose output follows.
            match line.strip_prefix("=== ") {
                Some(rest) => is_own = rest.split_whitespace().nth(1) == Some(name),
                None if is_own && !line.trim_start().starts_with("--- ") => messages.push(line),
                None => {}
            }
        }
        let is_printed = |part: &str| messages.iter().any(|message| message.contains(part));
        if let Some((_, reason)) = INAPPLICABLE.iter().find(|(part, _)| is_printed(part)) {
            return Verdict::LeftOut((*reason).to_owned());
        }
        if name.ends_with("Auth") && UNWRITTEN.iter().any(|start| name.starts_with(start)) {
            return Verdict::LeftOut("etcd has not written it yet".to_owned());
        }
        // The further lines of a message are indented more.
        let last = messages.iter().rfind(|line| !line.starts_with("     "));
        Verdict::Skipped(last.map_or("no reason given", |last| last.trim()).to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OUTPUT: &str = "\
=== RUN   TestGet
=== RUN   TestGet/sorted
    kv_test.go:1: options not supported by RangeStream
=== RUN   TestGet/stream
    kv_test.go:2: RangeStream is not supported by this cluster
=== RUN   TestGet/plain
--- PASS: TestGet (1.50s)
    --- SKIP: TestGet/sorted (0.00s)
    --- SKIP: TestGet/stream (0.00s)
    --- PASS: TestGet/plain (1.50s)
=== RUN   TestPut
    logger.go:146: stopping server...
    kv_test.go:3: wrong value
--- FAIL: TestPut (0.10s)
=== RUN   TestSnapshotWithNoAuth
--- SKIP: TestSnapshotWithNoAuth (0.00s)
FAIL";

    #[test]
    fn tests_after_a_leak_are_taken_out_to_run_again() {
        let leaked = |name| Entry::new(name, Verdict::Skipped(LEAKED_BEFORE.to_owned()));
        let (passed, failed) = (Verdict::Passed(Duration::ZERO), Verdict::Failed(None));
        let mut entries = vec![leaked("A"), Entry::new("B", failed), leaked("B/1"), leaked("C")];
        entries.extend([Entry::new("D", passed), leaked("D/1"), leaked("D/2")]);
        let mut results = Results { entries, ..Results::default() };
        assert_eq!(results.take_unrun(), ["C", "D"]);
        assert_eq!(Vec::from_iter(results.entries.iter().map(|one| &one.name)), ["A", "B", "B/1"]);
    }

    #[test]
    fn only_known_skips_are_left_out() {
        let mut results = Results::default();
        let failures: Vec<String> = OUTPUT.lines().flat_map(|line| results.read(line)).collect();
        assert_eq!(failures, OUTPUT.lines().collect::<Vec<_>>()[10..14]);
        let gap = "kv_test.go:2: RangeStream is not supported by this cluster";
        let expected = [
            ("TestGet", Verdict::Passed(Duration::from_millis(1500))),
            ("TestGet/sorted", Verdict::LeftOut(INAPPLICABLE[3].1.to_owned())),
            ("TestGet/stream", Verdict::Skipped(gap.to_owned())),
            ("TestPut", Verdict::Failed(Some("kv_test.go:3: wrong value".to_owned()))),
            ("TestSnapshotWithNoAuth", Verdict::LeftOut("etcd has not written it yet".to_owned())),
        ];
        assert_eq!(results.entries, expected.map(|(name, verdict)| Entry::new(name, verdict)));
    }
}
