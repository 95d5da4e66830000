//! `holdfast import`: creates the data directory of a member from that of a stopped etcd member.

use std::path::PathBuf;

use anyhow::{Result, ensure};
use clap::Args;
use ctl::Printer;
use ctl::arguments::number;
use serde_json::json;
use settings::escaped_path;
use store::History;

use super::restore::{NewCluster, print};
use crate::import::{EtcdMember, Read, count_members, newest};

// The defaults differ from those of a restore, because clients continue where they were.
#[derive(Args)]
pub(super) struct Import {
    /// Data directories of stopped etcd members.
    #[arg(required = true, value_name = "DIR")]
    dirs: Vec<PathBuf>,
    /// etcd's WAL directory, if it is not inside the data directory.
    #[arg(long, value_name = "DIR")]
    from_wal_dir: Option<PathBuf>,
    /// Number to add to the revision. Use it if etcd took more writes after its data was copied.
    #[arg(long, value_name = "N", value_parser = number, default_value = "0")]
    bump_revision: u64,
    /// Mark all history as compacted.
    #[arg(long)]
    mark_compacted: bool,
    #[command(flatten)]
    cluster: NewCluster,
}

impl Import {
    pub(super) fn run(self, out: &mut Printer<'_>) -> Result<()> {
        let log_dir = self.from_wal_dir.as_deref();
        ensure!(
            log_dir.is_none() || self.dirs.len() == 1,
            "--from-wal-dir applies to a single member: give only one data directory"
        );
        let history = if self.mark_compacted { History::Forgotten } else { History::Kept };
        let restoration = self.cluster.restoration(self.bump_revision, history)?;
        let begun = restoration.begin()?;
        let given = self.dirs.iter().map(|dir| EtcdMember::open(dir, log_dir));
        let given = given.collect::<Result<Vec<_>>>()?;
        let members = count_members(&given)?;
        let newest = newest(&given).expect("there is at least one directory");
        let Read { snapshot, replayed, voters } = newest.read()?;
        let (source, is_minority) = (newest.dir.join("member"), members <= voters / 2);
        let mut text =
            format!("{}: {replayed} entries were only in the log\n", escaped_path(&source));
        if is_minority {
            text = format!(
                "The directories of only {members} of {voters} members were given: the newest \
                 writes may be missing. Use those of {} members to be sure.\n{text}",
                voters / 2 + 1
            );
        }
        let json = json!({
            "source": source.to_string_lossy(),
            "replayedEntries": replayed,
            "writesMayBeMissing": is_minority,
        });
        print(&restoration, &restoration.carry_out(begun, snapshot)?, (text, json), out)
    }
}
