//! Runs the lines of `etcdctl.sh` with etcdctl and with `holdfast`, and compares what they print to
//! the standard output, and their exit codes.

use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use tests::{Cluster, programs};

use super::{PATIENCE, start_cluster};

#[test]
fn output_and_exit_codes_are_those_of_etcdctl() -> Result<()> {
    let name = "output_and_exit_codes_are_those_of_etcdctl";
    let Some(etcdctl) = programs::or_skip(name, programs::etcdctl()) else { return Ok(()) };
    let lines = include_str!("etcdctl.sh").lines();
    let lines = Vec::from_iter(lines.filter(|line| !line.is_empty() && !line.starts_with('#')));
    // The same address gives the member the same ID both times.
    let mut cluster = start_cluster(1)?;
    let expected = run(&etcdctl, &lines, &cluster)?;
    cluster.kill(0);
    cluster.wipe(0)?;
    cluster.start_member(0)?;
    let found = run(&programs::holdfast()?, &lines, &cluster)?;
    let differing = lines.iter().zip(expected.iter().zip(&found)).filter(|(_, (a, b))| a != b);
    let report =
        differing.map(|(line, (a, b))| format!("$ {line}\netcdctl:\n{a}\nholdfast:\n{b}\n"));
    let report = String::from_iter(report);
    ensure!(report.is_empty(), "{report}");
    let successes = expected.iter().filter(|text| text.ends_with("exit 0")).count();
    ensure!(successes > lines.len() / 2, "only {successes} lines succeed");
    Ok(())
}

/// Returns the output and the exit code of each line.
fn run(program: &Path, lines: &[&str], cluster: &Cluster) -> Result<Vec<String>> {
    let (mut results, mut id) = (Vec::new(), u64::MAX);
    for line in lines {
        let output = Command::new("bash")
            .args(["-c", &format!("set -o pipefail; c() {{ \"$0\" \"$@\"; }}; {line}")])
            .arg(program)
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
