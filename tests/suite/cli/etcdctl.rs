//! Runs the lines of `etcdctl.sh` with etcdctl and with `holdfast`, and compares what they print to
//! the standard output, and their exit codes.

use anyhow::{Result, ensure};
use tests::programs;

use super::script::{self, run};
use super::start_cluster;

#[cfg(feature = "all-levels")]
mod gate {
    use super::*;

    #[test]
    fn output_and_exit_codes_are_those_of_etcdctl() -> Result<()> {
        let etcdctl = programs::require(programs::etcdctl());
        let lines = script::lines(include_str!("etcdctl.sh"));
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
}
