//! The live page of a member.
//!
//! `live/js/main.js` polls the member's overview, and passes it to the view that is open. Each view
//! is a module. The view of elections converts the members' records to a trace, and shows the
//! [`timeline`] in a frame. All addresses are relative, so the page also works below
//! another path of a proxy.

use std::sync::LazyLock;

use crate::timeline;

const HTML: &str = "text/html; charset=utf-8";
const CSS: &str = "text/css; charset=utf-8";
const JS: &str = "text/javascript; charset=utf-8";

macro_rules! files {
    ($($path:literal: $kind:expr,)+) => {
        &[$(($path, $kind, include_str!(concat!("live/", $path)))),+]
    };
}

/// The files in `live/`, with their media types.
const FILES: &[(&str, &str, &str)] = files! {
    "index.html": HTML,
    "icon.svg": "image/svg+xml",
    "page.css": CSS,
    "views.css": CSS,
    "js/api.js": JS,
    "js/changes.js": JS,
    "js/cluster.js": JS,
    "js/delays.js": JS,
    "js/difference.js": JS,
    "js/elections.js": JS,
    "js/format.js": JS,
    "js/keys.js": JS,
    "js/main.js": JS,
    "js/outages.js": JS,
    "js/rates.js": JS,
    "js/storage.js": JS,
    "js/theme.js": JS,
    "js/trace.js": JS,
    "js/treemap.js": JS,
    "js/widgets.js": JS,
};

static FRAME: LazyLock<String> = LazyLock::new(|| {
    let head = r#"<link rel="stylesheet" href="timeline.css">"#;
    timeline::page("Timeline", head, r#"<script src="timeline.js"></script>"#)
});

static FRAME_STYLE: LazyLock<String> =
    LazyLock::new(|| timeline::STYLES.concat() + include_str!("live/frame.css"));

static FRAME_SCRIPT: LazyLock<String> = LazyLock::new(|| timeline::SCRIPTS.concat());

/// Returns the media type and the content of the file with this path below `/ui/`.
#[must_use]
pub fn file(path: &str) -> Option<(&'static str, &'static str)> {
    match path {
        "" => file("index.html"),
        "theme.css" => Some((CSS, timeline::THEME)),
        "element.js" => Some((JS, timeline::ELEMENT)),
        "words.js" => Some((JS, timeline::WORDS)),
        "timeline.html" => Some((HTML, &FRAME)),
        "timeline.css" => Some((CSS, &FRAME_STYLE)),
        "timeline.js" => Some((JS, &FRAME_SCRIPT)),
        _ => FILES.iter().find(|(known, ..)| *known == path).map(|(_, kind, text)| (*kind, *text)),
    }
}
