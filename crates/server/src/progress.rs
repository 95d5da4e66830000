//! Shows on a terminal how far a command has come with many bytes.

use indicatif::{ProgressBar, ProgressStyle};

/// A bar with rate and remaining time on the standard error, if that is a terminal. It appears with
/// the first bytes, and disappears when it is dropped.
#[derive(Clone, Debug)]
pub(crate) struct Progress(ProgressBar);

impl Progress {
    /// Creates the bar for an activity such as "Reading".
    pub(crate) fn new(activity: &'static str, total_bytes: u64) -> Progress {
        let template = "{msg} {wide_bar} {decimal_bytes} of {decimal_total_bytes}, \
                        {decimal_bytes_per_sec}, {eta} left";
        let style = ProgressStyle::with_template(template).expect("the template is valid");
        Progress(ProgressBar::new(total_bytes).with_style(style).with_message(activity))
    }

    /// Says how many bytes are still to come.
    pub(crate) fn expect_more(&self, bytes: u64) {
        self.0.update(|state| state.set_len(state.pos().saturating_add(bytes)));
    }

    /// Returns whether any bytes are expected.
    pub(crate) fn is_begun(&self) -> bool {
        self.0.length() > Some(0)
    }

    /// Counts bytes that are done. The total grows if it was too small an estimate.
    pub(crate) fn advance(&self, bytes: u64) {
        if self.0.length() < Some(self.0.position() + bytes) {
            self.expect_more(bytes);
        }
        self.0.inc(bytes);
    }
}
