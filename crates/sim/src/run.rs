//! Runs a seed and returns the result.

use std::any::Any;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};

use crate::checker::{Verdict, Violation};
use crate::cluster::Cluster;
pub use crate::cluster::Record;
use crate::options::{Fault, Options};
use crate::probe::Probes;
use crate::trace::{Trace, What};

/// Result of a run. `F` and `P` are the simulator's classes of faults and its counts of probes.
#[derive(Debug)]
pub struct Outcome<F = Fault, P = Probes> {
    /// The violation that ended the run; `None` if there was none.
    pub violation: Option<Violation>,
    /// Recorded events, if a trace was requested.
    pub trace: Option<Trace>,
    /// Counts of the situations that occurred.
    pub probes: P,
    /// Number of times that each class of faults struck.
    pub struck: BTreeMap<F, u64>,
    /// Simulated time, in microseconds.
    pub simulated: u64,
    /// Number of events.
    pub events: u64,
}

impl<F, P> Outcome<F, P> {
    /// Ends the trace with the violation, if there are both.
    pub(crate) fn with_violation_noted(mut self) -> Self {
        if let (Some(violation), Some(trace)) = (&self.violation, &mut self.trace) {
            trace.push(self.simulated, What::Note { text: violation.to_string() });
        }
        self
    }
}

thread_local! {
    /// Source location of the last panic in this thread.
    static PANICKED_AT: RefCell<String> = const { RefCell::new(String::new()) };
}

/// Silences panics and remembers their location, because a run reports them as violations.
pub fn catch_panics() {
    std::panic::set_hook(Box::new(|info| {
        let location = info.location().map(ToString::to_string).unwrap_or_default();
        PANICKED_AT.with_borrow_mut(|at| *at = location);
    }));
}

/// Runs a simulation with these options.
#[must_use]
pub fn run(options: &Options, record: Record) -> Outcome {
    let mut cluster = Cluster::new(options.clone(), record);
    let violation = violation_of(|| cluster.run());
    let Cluster { trace, probes, struck, now: simulated, events, .. } = cluster;
    Outcome { violation, trace, probes, struck, simulated, events }.with_violation_noted()
}

/// Runs a simulation with the options that a seed determines.
#[must_use]
pub fn run_seed(seed: u64, record: Record) -> Outcome {
    run(&Options::draw(seed), record)
}

/// Calls `run` and turns a panic into a violation. This is safe because the state inside is not
/// used afterwards, and the state outside is only data.
pub(crate) fn violation_of(run: impl FnOnce() -> Verdict) -> Option<Violation> {
    match catch_unwind(AssertUnwindSafe(run)) {
        Ok(verdict) => verdict.err(),
        Err(payload) => Some(panicked(payload.as_ref())),
    }
}

pub(crate) fn panicked(payload: &(dyn Any + Send)) -> Violation {
    let text = payload
        .downcast_ref::<String>()
        .cloned()
        .or_else(|| payload.downcast_ref::<&str>().map(|text| (*text).to_owned()))
        .unwrap_or_else(|| "a panic without a message".to_owned());
    let location = PANICKED_AT.take();
    let text = text.lines().collect::<Vec<_>>().join(" ");
    let oracle = if location.contains("crates/sim/") { "simulator" } else { "assertion" };
    Violation { oracle, text: format!("{text} ({location})") }
}
