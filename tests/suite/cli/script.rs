//! Runs the lines of a script against a member, each in a shell of its own.

use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, Result};
use tests::Cluster;

use super::PATIENCE;

/// `c` is the program under test. `masked` is the same, with 0 for each number and random ID.
const FUNCTIONS: &str = r#"set -o pipefail; export LC_ALL=C
c() { "$0" "$@"; }
masked() {
    c "$@" | sed -E "s|$PWD|DIR|g"'
        s/\b[0-9a-f]{5,}\b/0/g; s/[0-9]+(\.[0-9]+)*/0/g; s/0 ?(m|µ)?s\b/0s/g; s/0 [kMG]?B/0 B/g'
}"#;

/// Returns the lines of a script that are commands.
pub(super) fn lines(script: &str) -> Vec<&str> {
    script.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).collect()
}

/// Returns the output and the exit code of each line.
pub(super) fn run(program: &Path, lines: &[&str], cluster: &Cluster) -> Result<Vec<String>> {
    let (mut results, mut id) = (Vec::new(), u64::MAX);
    for line in lines {
        let output = Command::new("bash")
            .args(["-c", &format!("{FUNCTIONS}\n{line}")])
            .arg(program)
            .current_dir(cluster.directory())
            .envs(PATIENCE)
            .env("ETCDCTL_ENDPOINTS", cluster.client_url(0))
            .env("ID", format!("{id:x}"))
            .stdin(Stdio::null())
            .output()?;
        let mut text = String::from_iter(
            output
                .stdout
                .utf8_chunks()
                .map(|chunk| format!("{}{}", chunk.valid(), chunk.invalid().escape_ascii())),
        );
        if line.ends_with("# sets ID") {
            let words = text.split_whitespace();
            let mut words = words.skip_while(|word| !["lease", "Member"].contains(word));
            id = u64::from_str_radix(words.nth(1).context(text.clone())?, 16)?;
        }
        for form in [format!("{id:016x}"), format!("{id:16x}"), format!("{id:x}"), id.to_string()] {
            text = text.replace(&form, "ID");
        }
        results.push(format!("{text}exit {}", output.status.code().context("a signal")?));
    }
    Ok(results)
}
