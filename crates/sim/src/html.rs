//! Renders a run as an HTML page with a [timeline](ui::timeline) of its messages. It works in any
//! browser, without a network.

use crate::trace::Trace;

/// Renders a run as a single HTML page without external resources.
#[must_use]
pub fn render(trace: &Trace) -> String {
    let title = if trace.title.is_empty() { "A run" } else { &trace.title };
    let json = serde_json::to_string(trace).expect("numbers, texts and lists are JSON");
    ui::timeline::render(title, &json)
}
