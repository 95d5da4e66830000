//! The text with which a run of the gate ends.

use std::cmp::Reverse;
use std::fmt;
use std::process::ExitCode;
use std::time::Duration;

use crate::ci::runner::{Lane, Report};
use crate::record::Verdict;

/// Number of slow tests that are listed.
const SLOWEST: usize = 10;

/// The results of a run.
pub(super) struct Summary {
    pub(super) reports: Vec<Report>,
    pub(super) took: Duration,
    /// What to run next.
    pub(super) advice: String,
    /// A step that ran only because others need it.
    pub(super) implied: Option<&'static str>,
}

/// Lines about single tests, by verdict.
#[derive(Default)]
struct Lists {
    passed: Vec<(Duration, String)>,
    failed: Vec<String>,
    skipped: Vec<String>,
    left_out: Vec<String>,
}

impl Summary {
    /// Prints the summary, and returns the exit code of the run.
    pub(super) fn conclude(&self, skips_nothing: bool) -> ExitCode {
        print!("{self}");
        if self.passes(skips_nothing) { ExitCode::SUCCESS } else { ExitCode::FAILURE }
    }

    /// Returns whether the run passes. With `skips_nothing`, a skipped test fails it.
    fn passes(&self, skips_nothing: bool) -> bool {
        let lists = Lists::of(&self.reports);
        self.has_checked()
            && lists.failed.is_empty()
            && (lists.skipped.is_empty() || !skips_nothing)
    }

    /// Returns whether anything that was asked for has passed.
    fn has_checked(&self) -> bool {
        self.reports.iter().any(|report| Some(report.step) != self.implied && report.has_passed())
    }
}

impl Lists {
    fn of(reports: &[Report]) -> Lists {
        let mut lists = Lists::default();
        for report in reports {
            for entry in &report.entries {
                let name = format!("{}: {}", report.step, entry.name);
                match &entry.verdict {
                    Verdict::Passed(took) => lists.passed.push((*took, name)),
                    Verdict::Failed(None) => lists.failed.push(name),
                    Verdict::Failed(Some(text)) => lists.failed.push(format!("{name}\n    {text}")),
                    Verdict::Skipped(reason) => lists.skipped.push(format!("{name}: {reason}")),
                    Verdict::LeftOut(reason) => lists.left_out.push(format!("{name}: {reason}")),
                }
            }
        }
        lists
    }

    fn counts(&self) -> String {
        let (passed, failed, skipped) = (self.passed.len(), self.failed.len(), self.skipped.len());
        format!("{passed} passed, {failed} failed, {skipped} skipped")
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut lists = Lists::of(&self.reports);
        section(f, "Not part of this run, and not counted", &lists.left_out)?;
        section(f, "Skipped on this machine", &lists.skipped)?;
        let mut times: Vec<String> = self.reports.iter().filter_map(time).collect();
        times.push(format!("{:<20}{:>12}", "all", duration(self.took)));
        section(f, "Times of the steps (* in the background)", &times)?;
        lists.passed.sort_by_key(|(took, _)| Reverse(*took));
        let slowest = lists.passed.iter().take(SLOWEST).filter(|(took, _)| !took.is_zero());
        let slowest = slowest.map(|(took, name)| format!("{:>12}  {name}", duration(*took)));
        section(f, "Slowest tests", &slowest.collect::<Vec<_>>())?;
        section(f, "Failed", &lists.failed)?;
        writeln!(f)?;
        if lists.failed.is_empty() && !self.has_checked() {
            writeln!(f, "The run fails, because all that it should check was skipped.")?;
        } else if !self.advice.is_empty() {
            writeln!(f, "{}", self.advice)?;
        }
        writeln!(f, "{}", lists.counts())
    }
}

fn section(f: &mut fmt::Formatter<'_>, title: &str, lines: &[String]) -> fmt::Result {
    if !lines.is_empty() {
        writeln!(f, "\n{title}:")?;
    }
    lines.iter().try_for_each(|line| writeln!(f, "  {line}"))
}

/// Returns the line of a step in the table of times, if it ran now or earlier.
fn time(report: &Report) -> Option<String> {
    let mark = if report.lane == Lane::Background { " *" } else { "" };
    let name = format!("{}{mark}", report.step);
    let counts = Lists::of(std::slice::from_ref(report)).counts();
    let counts = if report.entries.is_empty() { String::new() } else { format!("  {counts}") };
    let took = report.took.map(duration).or(report.has_passed().then(|| "earlier".to_owned()))?;
    Some(format!("{name:<20}{took:>12}{counts}"))
}

/// Formats a duration in minutes and seconds.
fn duration(time: Duration) -> String {
    let seconds = time.as_secs();
    if seconds < 60 {
        return format!("{:.1} s", time.as_secs_f64());
    }
    format!("{} min {} s", seconds / 60, seconds % 60)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::Entry;

    fn summary(verdicts: Vec<Verdict>) -> Summary {
        let entries = verdicts.into_iter().map(|verdict| Entry::new("a", verdict)).collect();
        let took = Duration::from_secs(3);
        let report = Report { step: "tests", lane: Lane::Foreground, took: Some(took), entries };
        Summary { reports: vec![report], took, advice: "again".to_owned(), implied: None }
    }

    #[test]
    fn durations_are_said_in_minutes_and_seconds() {
        assert_eq!(duration(Duration::from_millis(2340)), "2.3 s");
        assert_eq!(duration(Duration::from_secs(59)), "59.0 s");
        assert_eq!(duration(Duration::from_secs(185)), "3 min 5 s");
    }

    #[test]
    fn skipped_test_is_listed_and_fails_only_a_run_that_skips_nothing() {
        let summary = summary(vec![
            Verdict::Passed(Duration::from_secs(2)),
            Verdict::Skipped("needs root".to_owned()),
            Verdict::LeftOut("too long".to_owned()),
        ]);
        let text = summary.to_string();
        assert!(text.contains("Skipped on this machine:\n  tests: a: needs root\n"), "{text}");
        assert!(text.ends_with("\n1 passed, 0 failed, 1 skipped\n"), "{text}");
        assert!(summary.passes(false) && !summary.passes(true));
    }

    #[test]
    fn run_in_which_nothing_passed_fails() {
        assert!(!summary(vec![Verdict::Skipped("needs root".to_owned())]).passes(false));
        let passed = summary(vec![Verdict::Passed(Duration::ZERO)]);
        assert!(!Summary { implied: Some("tests"), ..passed }.passes(false));
    }

    #[test]
    fn failed_test_fails_the_run() {
        let summary = summary(vec![Verdict::Failed(Some("wrong value".to_owned()))]);
        assert!(summary.to_string().contains("  tests: a\n    wrong value\n"), "{summary}");
        let end = "again\n0 passed, 1 failed, 0 skipped\n";
        assert!(summary.to_string().ends_with(end), "{summary}");
        assert!(!summary.passes(false));
    }
}
