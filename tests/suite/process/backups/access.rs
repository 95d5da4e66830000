//! Computers and users that cannot read the directory of the backups.

use std::process::Command;

use anyhow::{Result, ensure};
use tests::programs;

use super::single::Said;

#[test]
fn empty_directory_gives_a_warning_with_the_command_for_a_machine() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let url = format!("file://{}", directory.path().display());
    let output = Command::new(programs::holdfast()?).args(["backup", "status", &url]).output()?;
    // As in earlier releases, a pipe gets the headings.
    ensure!(String::from_utf8_lossy(&output.stdout).contains("LAST REVISION"), "{output:?}");
    let said =
        Said { is_success: output.status.success(), text: String::from_utf8(output.stderr)? };
    let command = format!("holdfast backup status {url}`");
    ensure!(said.is_success && said.text.contains("mount point"), "{said:?}");
    ensure!(said.text.contains(&command), "{said:?}");
    Ok(())
}

#[cfg(feature = "all-levels")]
mod gate {
    use tests::Network;

    use super::*;

    /// Runs a script with a network, mounts and processes of its own.
    fn isolated(script: &str) -> Result<()> {
        programs::require(Network::check());
        let mut unshare = Command::new("unshare");
        unshare.args(["--net", "--mount", "--pid", "--kill-child", "--mount-proc", "bash", "-c"]);
        unshare.args([&[include_str!("access/lib.sh"), script].concat(), "bash"]);
        let output = unshare.arg(programs::holdfast()?).arg(programs::workspace()).output()?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        Ok(())
    }

    #[test]
    fn all_commands_reach_a_directory_through_a_member_or_say_where_to_run() -> Result<()> {
        isolated(include_str!("access/administrator.sh"))
    }

    #[test]
    fn members_with_different_user_ids_share_a_directory() -> Result<()> {
        isolated(include_str!("access/user-ids.sh"))
    }
}
