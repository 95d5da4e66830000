//! `holdfast import`: creates the data directory of a member from that of a stopped etcd member.

use std::io::Write;
use std::path::Path;
use std::process::ExitCode;

use anyhow::{Result, ensure};

use super::Command;
use super::options::Options;
use super::restore::{IMPORT_GROUPS, print};
use crate::import::{EtcdMember, Read, count_members, newest};
use crate::start::restoration::Restoration;

pub(super) const COMMAND: Command = Command {
    name: "import",
    arguments: "DIR [DIR…] --data-dir DIR --name NAME --initial-cluster MEMBERS",
    summary: "Create a member from the data directories of stopped etcd members.",
    flags: IMPORT_GROUPS,
    run,
};

/// Imports the data of etcd.
fn run(options: &Options, out: &mut dyn Write) -> Result<ExitCode> {
    ensure!(!options.words().is_empty(), "name the data directory of a stopped etcd member");
    let log_dir = options.path("from-wal-dir");
    ensure!(
        log_dir.is_none() || options.words().len() == 1,
        "--from-wal-dir belongs to one member: name only one directory"
    );
    let restoration = Restoration::of(options)?;
    let given =
        options.words().iter().map(|dir| EtcdMember::open(Path::new(dir), log_dir.as_deref()));
    let given = given.collect::<Result<Vec<_>>>()?;
    let members = count_members(&given)?;
    let newest = newest(&given).expect("there is at least one directory");
    let Read { snapshot, replayed, voters } = newest.read()?;
    if members <= voters / 2 {
        writeln!(
            out,
            "The directories of only {members} of {voters} members were given: the newest writes \
             may be missing. Use those of {} members to be sure.",
            voters / 2 + 1
        )?;
    }
    writeln!(
        out,
        "{}: {replayed} entries were only in the log",
        newest.dir.join("member").display()
    )?;
    print(&restoration, &restoration.carry_out(snapshot)?, out)?;
    Ok(ExitCode::SUCCESS)
}
