//! The timeline of a simulated run, or of a live cluster's elections.
//!
//! Each member has a lane, with time from left to right: a band for its role and term, and below it
//! the progress of its log. Messages are arrows between lanes. The page draws on a canvas and zooms
//! from minutes to single steps. Events can be listed, filtered and traced to their cause. The
//! address contains the current view (`#theme=dark&from=1000&to=9000&kinds=all&event=17&list=off`,
//! times in microseconds), so that a link can be shared.
//!
//! The parts of the page are in `timeline/`: the skeleton `page.html`, styles, and scripts that
//! need no build. [`render`] combines them with a trace as JSON. The live page shows the same parts
//! in a frame. Tests in a real browser read the element `report`, in which the page describes
//! itself: how many messages it has and has drawn, what is under the pointer, and whether a script
//! failed.

const SKELETON: &str = include_str!("timeline/page.html");

// The parts that the live page uses outside its frame too.
pub(crate) const THEME: &str = include_str!("timeline/theme.css");
pub(crate) const ELEMENT: &str = include_str!("timeline/js/element.js");
pub(crate) const WORDS: &str = include_str!("timeline/js/words.js");

/// The policy of a page that has all its parts inside.
const POLICY: &str = r#"<meta http-equiv="Content-Security-Policy"
  content="default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'">"#;

/// Order matters: later styles override earlier ones.
pub(crate) const STYLES: [&str; 5] = [
    THEME,
    include_str!("timeline/page.css"),
    include_str!("timeline/chart.css"),
    include_str!("timeline/panel.css"),
    include_str!("timeline/media.css"),
];

/// Order matters: while a script loads, it uses only earlier ones.
pub(crate) const SCRIPTS: [&str; 17] = [
    include_str!("timeline/js/report.js"),
    include_str!("timeline/js/kinds.js"),
    ELEMENT,
    WORDS,
    include_str!("timeline/js/clients.js"),
    include_str!("timeline/js/model.js"),
    include_str!("timeline/js/view.js"),
    include_str!("timeline/js/layout.js"),
    include_str!("timeline/js/palette.js"),
    include_str!("timeline/js/arrows.js"),
    include_str!("timeline/js/lanes.js"),
    include_str!("timeline/js/frame.js"),
    include_str!("timeline/js/probe.js"),
    include_str!("timeline/js/list.js"),
    include_str!("timeline/js/pinned.js"),
    include_str!("timeline/js/controls.js"),
    include_str!("timeline/js/app.js"),
];

/// Renders a trace, given as JSON, as a single HTML page without external resources.
#[must_use]
pub fn render(title: &str, trace: &str) -> String {
    let trace =
        format!(r#"<script type="application/json" id="trace">{}</script>"#, embedded(trace));
    let scripts = SCRIPTS.map(|script| format!("<script>\n{script}</script>")).join("\n");
    let head = format!("{POLICY}\n<style>\n{}</style>", STYLES.join("\n"));
    page(title, &head, &format!("{trace}\n{scripts}"))
}

/// Returns the skeleton with a title, and with markup for its styles and scripts.
pub(crate) fn page(title: &str, head: &str, scripts: &str) -> String {
    fill(SKELETON, |place| match place {
        "title" => text(title),
        "head" => head.to_owned(),
        "scripts" => scripts.to_owned(),
        unknown => unreachable!("the skeleton has no place {unknown}"),
    })
}

/// Replaces each `{{place}}` of the skeleton. Does not search in the inserted text.
fn fill(skeleton: &str, content: impl Fn(&str) -> String) -> String {
    let mut parts = skeleton.split("{{");
    let mut page = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (place, rest) = part.split_once("}}").expect("each place of the skeleton is closed");
        page.push_str(&content(place));
        page.push_str(rest);
    }
    page
}

/// Escapes a text between tags.
fn text(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

/// Escapes JSON in a script element, where `</script` and `<!--` have a meaning. In JSON, `<`
/// occurs only in strings, which may contain it as an escape sequence.
fn embedded(json: &str) -> String {
    json.replace('<', "\\u003c")
}
