//! Checks in how many runs of the fixed seeds each probe occurs, and each excuse applies.

use crate::coverage::{Coverage, Runs};
use anyhow::{Context, Result, bail, ensure};

const FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/bounds.txt");
const HEADER: &str = "\
# In how many runs of the fixed seeds each probe must occur, and each excuse may apply.
# `cargo xtask sim smoke` checks this file; README.md says how to change it.
";

/// The content of the file.
#[derive(Debug, Default, PartialEq, Eq)]
struct Bounds {
    minima: Runs,
    maxima: Runs,
}

/// Prints the bounds that do not hold. Returns whether all do.
pub(crate) fn check(coverage: &Coverage) -> Result<bool> {
    let bounds = Bounds::read()?;
    let problems = bounds.problems(coverage);
    problems.iter().for_each(|problem| println!("bounds: {problem}"));
    if problems.is_empty() {
        println!("bounds: {} minima and {} maxima hold", bounds.minima.len(), bounds.maxima.len());
    } else {
        println!(
            "bounds: the simulation may test less than before. Find the cause. If it is intended, \
             run `cargo xtask sim renew-bounds`, and explain the change of crates/sim/bounds.txt \
             in the commit message"
        );
    }
    Ok(problems.is_empty())
}

/// Rewrites the bounds that are missing or do not hold.
pub(crate) fn renew(coverage: &Coverage) -> Result<()> {
    let text = Bounds::read()?.renewed(coverage).text();
    std::fs::write(FILE, text).with_context(|| format!("cannot write {FILE}"))
}

/// Returns how far a new bound lies from a count: a fifth, and about four standard deviations.
fn slack(runs: u64) -> u64 {
    runs / 5 + (16 * (runs + 1)).isqrt()
}

impl Bounds {
    fn read() -> Result<Bounds> {
        let text = std::fs::read_to_string(FILE).with_context(|| format!("cannot read {FILE}"))?;
        Bounds::parse(&text).with_context(|| format!("cannot parse {FILE}"))
    }

    fn parse(text: &str) -> Result<Bounds> {
        let mut bounds = Bounds::default();
        for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
            let (side, name, runs) = match Vec::from_iter(line.split_whitespace())[..] {
                [name, ">=", runs] => (&mut bounds.minima, name, runs),
                [name, "<=", runs] => (&mut bounds.maxima, name, runs),
                _ => bail!("`{line}` is neither `NAME >= RUNS` nor `NAME <= RUNS`"),
            };
            let runs = runs.parse().with_context(|| format!("`{line}` must end with a number"))?;
            ensure!(side.insert(name.to_owned(), runs).is_none(), "{name} has two bounds");
        }
        Ok(bounds)
    }

    fn text(&self) -> String {
        let maxima = self.maxima.iter().map(|(name, max)| format!("{name} <= {max}\n"));
        let minima = self.minima.iter().map(|(name, min)| format!("{name} >= {min}\n"));
        format!("{HEADER}\n{}\n{}", String::from_iter(maxima), String::from_iter(minima))
    }

    fn problems(&self, coverage: &Coverage) -> Vec<String> {
        let probes = coverage.probes.keys().filter_map(|it| self.probe_problem(it, coverage));
        let excuses = coverage.excuses.keys().filter_map(|it| self.excuse_problem(it, coverage));
        let minima = self.minima.keys().filter(|it| !coverage.probes.contains_key(*it));
        let maxima = self.maxima.keys().filter(|it| !coverage.excuses.contains_key(*it));
        let stale = minima.chain(maxima).map(|it| format!("{it} has a bound, but does not exist"));
        probes.chain(excuses).chain(stale).collect()
    }

    fn probe_problem(&self, name: &str, coverage: &Coverage) -> Option<String> {
        let runs = coverage.probes[name];
        let problem = match self.minima.get(name) {
            _ if runs == 0 => "make the simulator reach it more often".to_owned(),
            None => "it has no minimum".to_owned(),
            Some(&min) if runs < min => format!("its minimum is {min}"),
            Some(_) => return None,
        };
        Some(format!("{name} occurs in {runs} runs; {problem}"))
    }

    fn excuse_problem(&self, name: &str, coverage: &Coverage) -> Option<String> {
        let runs = coverage.excuses[name];
        let asked = coverage.if_unconditional(name);
        let problem = match self.maxima.get(name) {
            _ if asked <= runs => "narrow its condition, or ask for it in more runs".to_owned(),
            None => "it has no maximum".to_owned(),
            Some(&max) if max < runs => format!("its maximum is {max}"),
            Some(&max) if asked <= max => format!("its maximum of {max} would let it apply always"),
            Some(_) => return None,
        };
        Some(format!("{name} applies in {runs} runs, and {asked} ask for it; {problem}"))
    }

    /// Keeps the bounds that hold, so that a slow decline still reaches them.
    fn renewed(&self, coverage: &Coverage) -> Bounds {
        let mut new = Bounds::default();
        for (name, &runs) in &coverage.probes {
            let min = match self.probe_problem(name, coverage) {
                None => self.minima[name],
                Some(_) => runs.saturating_sub(slack(runs)).max(runs / 5).max(1),
            };
            new.minima.insert(name.clone(), min);
        }
        for (name, &runs) in &coverage.excuses {
            let max = match self.excuse_problem(name, coverage) {
                None => self.maxima[name],
                Some(_) => (runs + slack(runs)).min(runs.midpoint(coverage.if_unconditional(name))),
            };
            new.maxima.insert(name.clone(), max);
        }
        new
    }
}

#[cfg(test)]
mod tests {
    use std::panic::Location;

    use super::*;

    /// Returns the coverage of a probe `p`, and of an excuse `e` for which 100 runs ask.
    fn coverage(probe: u64, excuse: u64) -> Coverage {
        Coverage {
            probes: [("p".to_owned(), probe)].into(),
            excuses: [("e".to_owned(), excuse)].into(),
            asked: [(("e".to_owned(), Location::caller()), 100)].into(),
        }
    }

    #[test]
    fn each_wrong_bound_is_reported_and_renewed() {
        let coverage = coverage(50, 10);
        assert_eq!(Bounds::parse("p >= 50\ne <= 10").unwrap().problems(&coverage), [""; 0]);
        for (text, problem) in [
            ("p >= 51\ne <= 10", "its minimum is 51"),
            ("p >= 50\ne <= 9", "its maximum is 9"),
            ("p >= 50\ne <= 100", "would let it apply always"),
            ("e <= 10", "it has no minimum"),
            ("p >= 50", "it has no maximum"),
            ("p >= 50\ne <= 10\ngone >= 1", "does not exist"),
        ] {
            let bounds = Bounds::parse(text).unwrap();
            let found = bounds.problems(&coverage);
            assert!(found.len() == 1 && found[0].ends_with(problem), "{found:?}");
            assert_eq!(bounds.renewed(&coverage).problems(&coverage), [""; 0]);
        }
    }

    #[test]
    fn renewal_keeps_bounds_that_hold() {
        let bounds = Bounds::parse("p >= 49\ne <= 11").unwrap();
        assert_eq!(Bounds::parse(&bounds.renewed(&coverage(50, 10)).text()).unwrap(), bounds);
    }

    #[test]
    fn renewal_accepts_neither_a_lost_probe_nor_an_unconditional_excuse() {
        let coverage = coverage(0, 100);
        assert_eq!(Bounds::default().renewed(&coverage).problems(&coverage).len(), 2);
    }
}
