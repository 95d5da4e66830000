//! Shows how far a command has come.

use std::cell::Cell;
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};

use crate::failure::note;

/// Time between two lines about the progress, if the standard error is not a terminal.
const LINE_INTERVAL: Duration = Duration::from_secs(5);

/// Time before a count appears on a terminal. Most commands have ended by then.
const COUNT_DELAY: Duration = Duration::from_secs(1);

/// A bar with rate and remaining time on the standard error, if that is a terminal. It appears with
/// the first bytes, and disappears when it is dropped.
#[derive(Clone, Debug)]
pub struct Progress(ProgressBar);

impl Progress {
    /// Creates the bar for an activity such as "Reading".
    pub fn new(activity: &'static str, total_bytes: u64) -> Progress {
        let template = "{msg} {wide_bar} {decimal_bytes} of {decimal_total_bytes}, \
                        {decimal_bytes_per_sec}, {eta} left";
        let style = ProgressStyle::with_template(template).expect("the template is valid");
        Progress(ProgressBar::new(total_bytes).with_style(style).with_message(activity))
    }

    /// Says how many bytes are still to come.
    pub fn expect_more(&self, bytes: u64) {
        self.0.update(|state| state.set_len(state.pos().saturating_add(bytes)));
    }

    /// Returns whether any bytes are expected.
    pub fn is_begun(&self) -> bool {
        self.0.length() > Some(0)
    }

    /// Counts bytes that are done. The total grows if it was too small an estimate.
    pub fn advance(&self, bytes: u64) {
        if self.0.length() < Some(self.0.position() + bytes) {
            self.expect_more(bytes);
        }
        self.0.inc(bytes);
    }
}

/// A count of keys on the standard error: updated in place on a terminal, and otherwise in a new
/// line every few seconds.
#[derive(Debug)]
pub(crate) struct Counter {
    bar: ProgressBar,
    printed: Cell<Instant>,
    is_delayed: Cell<bool>,
}

impl Counter {
    /// Creates the count for an activity such as "Writing keys".
    pub(crate) fn new(activity: &'static str, total: Option<u64>) -> Counter {
        let (bar, template) = match total {
            Some(total) => (ProgressBar::new(total), "{msg} {wide_bar} {pos} of {len}, {eta} left"),
            None => (ProgressBar::no_length(), "{msg}: {pos}"),
        };
        let style = ProgressStyle::with_template(template).expect("the template is valid");
        let bar = bar.with_style(style).with_message(activity);
        bar.set_draw_target(ProgressDrawTarget::hidden());
        Counter { bar, is_delayed: true.into(), printed: Instant::now().into() }
    }

    pub(crate) fn advance(&self, keys: usize) {
        if self.is_delayed.get() && COUNT_DELAY <= self.printed.get().elapsed() {
            self.is_delayed.set(false);
            self.bar.set_draw_target(ProgressDrawTarget::stderr());
        }
        self.bar.inc(keys as u64);
        if LINE_INTERVAL <= self.printed.get().elapsed() && self.bar.is_hidden() {
            self.printed.set(Instant::now());
            let total = self.bar.length().map(|total| format!(" of {total}")).unwrap_or_default();
            note(&format!("{}: {}{total}", self.bar.message(), self.bar.position()));
        }
    }

    /// Hides the count while `print` writes to the same terminal.
    pub(crate) fn suspend<T>(&self, print: impl FnOnce() -> T) -> T {
        self.bar.suspend(print)
    }
}
