//! Runs the procedures of `docs/undo.md` that need only a member, and compares their output.

use std::fs;
use std::os::unix::fs::symlink;
use std::process::Command;

use anyhow::{Result, ensure};
use tests::{Cluster, Options, Server, programs};

use super::{Example, terminal};

const SECTIONS: [&str; 3] =
    ["## Undo a deletion", "## Revert to an earlier revision", "## Keys in a file"];

/// The writes and the mistake with which the page begins.
const ACCIDENT: &str = r#"
for n in 1 2 3; do holdfast put /app/routes/$n backend-$n; done
holdfast put /app/config '{"replicas": 3}'
holdfast del --prefix /app/routes/
holdfast put /app/config '{"replicas": 5}'
"#;

/// Runs a block against the member, and returns what the reader sees.
fn paste(block: &str, cluster: &Cluster) -> Result<String> {
    let output = Command::new("bash")
        .args(["-ec", &format!("exec 2>&1\nPATH=$PWD/bin:$PATH\n{}", terminal::typed(block))])
        .current_dir(cluster.directory())
        .env("ETCDCTL_ENDPOINTS", cluster.client_url(0))
        .envs([("ETCDCTL_DIAL_TIMEOUT", "60s"), ("ETCDCTL_COMMAND_TIMEOUT", "60s")])
        .output()?;
    let printed = String::from_utf8(output.stdout)?;
    ensure!(output.status.success(), "{block}exited with {}:\n{printed}", output.status);
    Ok(terminal::screen(&printed))
}

#[cfg(feature = "all-levels")]
mod group_clients {
    use super::*;

    #[test]
    fn undo_page_runs_as_written() -> Result<()> {
        programs::require(programs::on_path("script"));
        let cluster = Cluster::start(Options::new(Server::Holdfast, 1))?;
        let bin = cluster.directory().join("bin");
        fs::create_dir(&bin)?;
        symlink(fs::canonicalize(programs::holdfast()?)?, bin.join("holdfast"))?;
        paste(ACCIDENT, &cluster)?;
        let examples = Example::all("docs/undo.md")?;
        for section in SECTIONS {
            let examples = Vec::from_iter(examples.iter().filter(|it| it.heading == section));
            ensure!(!examples.is_empty(), "the page has no commands below `{section}`");
            for example in examples {
                example.check(&paste(&example.command, &cluster)?)?;
            }
        }
        Ok(())
    }
}
