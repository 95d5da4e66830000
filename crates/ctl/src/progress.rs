//! Shows how far a command has come.

use std::cell::Cell;
use std::io::{self, Write};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle, WeakProgressBar};

/// Time between two lines about the progress, if the standard error is not a terminal.
const LINE_INTERVAL: Duration = Duration::from_secs(5);

/// Time before a count appears on a terminal. Most commands have ended by then.
const COUNT_DELAY: Duration = Duration::from_secs(1);

/// The bars of this process, oldest first. All of them draw on the last line of the terminal.
static BARS: Mutex<Vec<WeakProgressBar>> = Mutex::new(Vec::new());

fn registered(bar: ProgressBar) -> ProgressBar {
    let mut bars = BARS.lock().unwrap_or_else(PoisonError::into_inner);
    bars.retain(|known| known.upgrade().is_some());
    bars.push(bar.downgrade());
    bar
}

/// Hides the newest bar while `print` writes to the same terminal. `print` must not use a bar.
pub(crate) fn suspend<T>(print: impl FnOnce() -> T) -> T {
    let bars = BARS.lock().unwrap_or_else(PoisonError::into_inner).clone();
    // Suspending a bar draws it afterwards, also if it has not appeared yet.
    let is_shown = |bar: &ProgressBar| bar.position() > 0 && !bar.is_hidden();
    match bars.iter().rev().filter_map(WeakProgressBar::upgrade).find(is_shown) {
        Some(bar) => bar.suspend(print),
        None => print(),
    }
}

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
        Progress(registered(ProgressBar::new(total_bytes).with_style(style).with_message(activity)))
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
        let bar = registered(bar.with_style(style).with_message(activity));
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
            // A line about the progress is no reason to stop.
            drop(writeln!(io::stderr(), "{}: {}{total}", self.bar.message(), self.bar.position()));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs::File;

    use console::Term;
    use indicatif::TermLike;

    use super::*;

    #[test]
    fn bar_is_cleared_before_other_text_and_drawn_again_after_it() {
        let screen = tempfile::NamedTempFile::new().unwrap();
        let shown = || std::fs::read_to_string(&screen).unwrap();
        let terminal =
            Term::read_write_pair(File::open(&screen).unwrap(), screen.reopen().unwrap());
        let progress = Progress::new("Saving", 10);
        let terminal: Box<dyn TermLike> = Box::new(terminal);
        progress.0.set_draw_target(ProgressDrawTarget::term_like(terminal));
        suspend(|| ());
        assert_eq!(shown(), "", "a bar appears only with its first bytes");

        progress.advance(1);
        let suspended = suspend(shown);
        let (_, after_bar) = suspended.rsplit_once("left").unwrap();
        assert!(after_bar.contains("\x1b[2K"), "{after_bar:?}");
        assert!(shown().trim_end().ends_with("left"), "{:?}", shown());
    }
}
