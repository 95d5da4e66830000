//! Runs pages in a real browser.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Names of Chromium's executable.
const NAMES: [&str; 3] = ["chromium", "chromium-browser", "google-chrome"];

/// Runs without a screen or network, with a virtual clock that skips waiting times.
const FLAGS: [&str; 10] = [
    "--headless",
    "--no-sandbox",
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--window-size=1600,1000",
    "--virtual-time-budget=5000",
];

/// An installed Chromium.
pub(crate) struct Browser {
    program: PathBuf,
}

impl Browser {
    /// Finds the browser in the environment variable `HOLDFAST_CHROMIUM` or on the search path. If
    /// there is none, fails the test.
    pub(crate) fn find() -> Browser {
        if let Some(program) = std::env::var_os("HOLDFAST_CHROMIUM") {
            return Browser { program: program.into() };
        }
        let path = std::env::var_os("PATH").unwrap_or_default();
        let places = std::env::split_paths(&path);
        let found =
            places.flat_map(|place| NAMES.map(|name| place.join(name))).find(|p| p.is_file());
        let reason = "no Chromium is on PATH, and HOLDFAST_CHROMIUM is not set";
        Browser { program: found.unwrap_or_else(|| cannot_run(reason)) }
    }

    /// Opens a page with `hash` in its address, runs `probe` in it, and returns the page's report.
    /// The probe is the body of an async function that can use `report` (the attributes to read and
    /// write), `plot`, `press(key)` and `frames()`.
    pub(crate) fn open(&self, name: &str, page: &str, hash: &str, probe: &str) -> Report {
        let place = Path::new(env!("CARGO_TARGET_TMPDIR")).join("picture").join(name);
        // Files of an interrupted run.
        let _ = fs::remove_dir_all(&place);
        fs::create_dir_all(&place).expect("the directory for test files is writable");
        let file = place.join("page.html");
        let probe = PROBE.replace("{{probe}}", probe);
        let page = page.replace("</body>", &format!("<script>{probe}</script></body>"));
        fs::write(&file, page).expect("the directory for test files is writable");
        let output = Command::new(&self.program)
            .args(FLAGS)
            .arg(format!("--user-data-dir={}", place.join("profile").display()))
            .arg("--dump-dom")
            .arg(format!("file://{}#{hash}", file.display()))
            .output()
            .unwrap_or_else(|error| panic!("{} does not start: {error}", self.program.display()));
        let dom = String::from_utf8_lossy(&output.stdout).into_owned();
        let told = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "the browser failed: {told}");
        fs::remove_dir_all(&place).expect("the browser has ended");
        Report::read(&dom)
    }
}

/// Fails the current test, and tells `cargo xtask ci` that this machine lacks something.
fn cannot_run(reason: &str) -> ! {
    if let Some(path) = std::env::var_os("TESTS_RECORD") {
        fs::write(path, format!("skipped\tpicture\t{reason}\n")).expect("the record is writable");
    }
    panic!("the test cannot run: {reason}");
}

/// Code around a probe. A browser that only dumps a page does not draw frames, so we simulate them.
const PROBE: &str = "
    window.requestAnimationFrame = (draw) => setTimeout(draw, 5);
    (async () => {
        const report = document.getElementById('report').dataset;
        const plot = document.getElementById('plot');
        const press = (key) => document.dispatchEvent(new KeyboardEvent('keydown', { key }));
        const frames = () => new Promise((done) => setTimeout(done, 50));
        await frames();
        {{probe}}
        report.probed = 'yes';
    })();";

/// Attributes of the element in which a page describes itself.
#[derive(Debug)]
pub(crate) struct Report(BTreeMap<String, String>);

impl Report {
    fn read(dom: &str) -> Report {
        let (_, rest) = dom.split_once(r#"<div id="report""#).expect("the page has a report");
        let (tag, _) = rest.split_once("></div>").expect("the report is one element");
        let attributes = tag.split(" data-").skip(1).filter_map(|attribute| {
            let (name, value) = attribute.split_once("=\"")?;
            Some((name.to_owned(), value.trim_end_matches('"').to_owned()))
        });
        let report = Report(attributes.collect());
        assert_eq!(report.text("probed"), "yes", "the probe did not finish: {report:?}");
        report
    }

    /// Returns the value of an attribute.
    pub(crate) fn text(&self, name: &str) -> &str {
        self.0.get(name).unwrap_or_else(|| panic!("the report has no {name}: {self:?}"))
    }

    /// Returns the value of an attribute, as a number.
    pub(crate) fn number(&self, name: &str) -> usize {
        let text = self.text(name).replace(',', "");
        text.parse().unwrap_or_else(|_| panic!("{name} is not a number: {self:?}"))
    }
}
