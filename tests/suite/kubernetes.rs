//! Scripts of `kubectl` commands for RaftCluster, with the recorded answers of a real API server.
//!
//! ```text
//! TOOLS_FROM_SOURCE=1 UPDATE_GOLDENFILES=1 cargo xtask test server_says
//! ```
//!
//! records the answers again, from the newest Kubernetes.
//!
//! Each directory of `scripts` is a topic, and each file shows one fact. All scripts use the same
//! API server; the objects of a script are deleted after it.

use std::env;
use std::fs;
use std::path::{Path, PathBuf};

use tests::programs::require;

mod alerts;
mod argo;
mod chart;
mod control_plane;
mod definition;
mod moving;
mod stage;
mod survival;
mod undo;

use control_plane::Programs;
use stage::Stage;

/// Maximum length of a script. Longer ones should be split.
const LINES_MAX: usize = 100;
/// Minimum number of invalid specifications in the scripts.
const REFUSED_MIN: usize = 40;

fn scripts() -> Vec<PathBuf> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("suite/kubernetes/scripts");
    let below = |directory: &Path| -> Vec<PathBuf> {
        let entries = fs::read_dir(directory).expect("a directory of scripts can be read");
        entries.map(|entry| entry.expect("an entry can be read").path()).collect()
    };
    let mut scripts: Vec<PathBuf> = below(&root).iter().flat_map(|topic| below(topic)).collect();
    scripts.sort();
    scripts
}

/// Returns whether a script printed what is recorded. Where a validation rule refuses a value,
/// Kubernetes 1.34 names the value's type, and the recorded version shows the value. 1.34 also
/// refuses a fraction once, and the recorded version twice.
fn agrees(played: &str, recorded: &str) -> bool {
    const MARK: &str = "Invalid value: ";
    const REPEATED: &str = "Checked value must be of type integer";
    const TYPES: [&str; 6] = ["", "array", "boolean", "integer", "object", "string"];
    let line_agrees = |(played, recorded): (&str, &str)| {
        let shows_type = |name: &&str| {
            played.split_once(&format!("{MARK}\"{name}\": ")).is_some_and(|(field, message)| {
                recorded.starts_with(&format!("{field}{MARK}"))
                    && recorded.ends_with(&format!(": {message}"))
            })
        };
        played == recorded || TYPES.iter().any(shows_type)
    };
    let is_kept = |line: &&str| !line.contains(REPEATED) || played.contains(REPEATED);
    let recorded: Vec<&str> = recorded.lines().filter(is_kept).collect();
    played.lines().count() == recorded.len() && played.lines().zip(recorded).all(line_agrees)
}

#[test]
fn answers_may_differ_only_in_how_they_show_the_value() {
    let recorded = r#"spec.version: Invalid value: "v1": use three numbers"#;
    assert!(agrees(r#"spec.version: Invalid value: "string": use three numbers"#, recorded));
    assert!(!agrees(r#"spec.image: Invalid value: "string": use three numbers"#, recorded));
    assert!(!agrees(r#"spec.version: Invalid value: "string": use two numbers"#, recorded));
    assert!(!agrees(r#"spec.version: Invalid value: "v2": use three numbers"#, recorded));
}

#[test]
fn scripts_are_short_and_refuse_at_least_forty_specifications() {
    let mut refused = 0;
    for path in scripts() {
        let text = fs::read_to_string(&path).expect("a script is text");
        let lines = text.lines().count();
        assert!(lines <= LINES_MAX, "{} has {lines} lines; split it", path.display());
        let is_refusal =
            |line: &&str| line.contains(" is invalid: ") || line.starts_with("Error from server");
        refused += text.lines().filter(is_refusal).count();
    }
    assert!(
        refused >= REFUSED_MIN,
        "only {refused} specifications are refused; there must be {REFUSED_MIN}"
    );
}

#[cfg(feature = "all-levels")]
mod gate {
    use super::*;

    #[test]
    fn server_says_what_is_recorded() {
        let programs = require(Programs::find());
        let mut stage = Stage::new(&programs).expect("an API server starts");
        let is_recording = env::var("UPDATE_GOLDENFILES").is_ok_and(|value| value != "0");
        let mut failures = Vec::new();
        for path in scripts() {
            let recorded = fs::read_to_string(&path).expect("a script is text");
            match goldenscript::generate(&mut stage, &recorded) {
                Ok(played) if agrees(&played, &recorded) => {}
                Ok(played) if is_recording => fs::write(&path, played).expect("it can be written"),
                Ok(played) => failures.push(format!("{}:\n{played}", path.display())),
                Err(error) => failures.push(format!("{}: {error}", path.display())),
            }
        }
        assert!(failures.is_empty(), "differ from what was recorded:\n{}", failures.join("\n\n"));
    }
}
