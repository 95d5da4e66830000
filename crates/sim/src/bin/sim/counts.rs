//! What runs of any simulation have in common: a verdict, and counts that can be added up.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use sim::Violation;
use sim::run::Outcome;

use crate::coverage::{Coverage, add_all};

/// The result of one seed.
pub(crate) struct Run {
    pub(crate) violation: Option<Violation>,
    pub(crate) counts: Counts,
    pub(crate) coverage: Coverage,
}

/// Counts of one run, or of many.
#[derive(Default)]
pub(crate) struct Counts {
    pub(crate) seeds: u64,
    /// Simulated time, in microseconds.
    pub(crate) simulated: u64,
    pub(crate) events: u64,
    pub(crate) violations: u64,
    /// The coverage of the fixed seeds among them.
    pub(crate) fixed: Coverage,
    /// Number of runs in which each fault was on.
    on: BTreeMap<String, u64>,
    struck: BTreeMap<String, u64>,
    probes: BTreeMap<&'static str, u64>,
    /// How often each thing that is not promised excused a run.
    limits: BTreeMap<&'static str, u64>,
    /// For each fault, those that have struck in the same run.
    met: BTreeMap<String, BTreeSet<String>>,
}

impl Run {
    /// `on` are the faults that could strike.
    pub(crate) fn new<F: Display, P>(
        on: Vec<F>,
        probes: Vec<(&'static str, u64)>,
        coverage: Coverage,
        outcome: Outcome<F, P>,
    ) -> Run {
        let Outcome { violation, struck, simulated, events, .. } = outcome;
        let counts = Counts {
            seeds: 1,
            simulated,
            events,
            violations: violation.is_some().into(),
            on: on.iter().map(|fault| (fault.to_string(), 1)).collect(),
            struck: struck.iter().map(|(fault, count)| (fault.to_string(), *count)).collect(),
            probes: probes.into_iter().collect(),
            ..Counts::default()
        };
        Run { violation, counts, coverage }
    }

    pub(crate) fn with_limits(mut self, limits: Vec<(&'static str, u64)>) -> Run {
        self.counts.limits = limits.into_iter().collect();
        self
    }
}

impl Counts {
    /// Adds the counts of one run.
    pub(crate) fn add(&mut self, more: Counts) {
        for fault in more.struck.keys() {
            self.met.entry(fault.clone()).or_default().extend(more.struck.keys().cloned());
        }
        add_all(&mut self.limits, more.limits);
        self.seeds += more.seeds;
        self.simulated += more.simulated;
        self.events += more.events;
        self.violations += more.violations;
        add_all(&mut self.on, more.on);
        add_all(&mut self.struck, more.struck);
        add_all(&mut self.probes, more.probes);
    }

    /// Returns the probes that were never hit.
    pub(crate) fn missing(&self) -> impl Iterator<Item = &str> {
        self.probes.iter().filter(|(_, hits)| **hits == 0).map(|(text, _)| *text)
    }

    /// Prints how often each fault struck and each probe was hit.
    pub(crate) fn print(&self) {
        println!("\n{:>10} {:>12}  fault", "runs", "strikes");
        for (fault, runs) in &self.on {
            let struck = self.struck.get(fault).map_or("always".to_owned(), ToString::to_string);
            println!("{runs:>10} {struck:>12}  {fault}");
        }
        if !self.probes.is_empty() {
            println!("\n{:>10}  probe", "hits");
        }
        self.probes.iter().for_each(|(text, hits)| println!("{hits:>10}  {text}"));
        if !self.limits.is_empty() {
            println!("\n{:>10}  not promised", "excused");
        }
        self.limits.iter().for_each(|(text, hits)| println!("{hits:>10}  {text}"));
        println!();
        self.missing().for_each(|text| println!("never happened: {text}"));
    }

    /// Prints the pairs of faults and features that never occurred in one run.
    pub(crate) fn print_unmet(&self, words: &[String]) {
        let (mut pairs, mut unmet) = (0, 0);
        for (at, word) in words.iter().enumerate() {
            let is_unmet = |it: &&String| self.met.get(word).is_none_or(|met| !met.contains(*it));
            let others = Vec::from_iter(words[..at].iter().filter(is_unmet).map(String::as_str));
            (pairs, unmet) = (pairs + at, unmet + others.len());
            if !others.is_empty() {
                println!("{word} never met: {}", others.join(", "));
            }
        }
        if pairs > 0 {
            println!("{unmet} of {pairs} pairs never met");
        }
    }
}
