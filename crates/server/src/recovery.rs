//! Decisions about a member whose cluster has lost its quorum for good.
//!
//! ```text
//!   Recover ─► file `recovery` ─► process ends ─► next start: only member of a new cluster
//!   Retire  ─► file `recovery` ─► process ends ─► next start: data moved aside, member joins
//! ```
//!
//! The file names the member that the decision is about. It is removed when the decision has been
//! carried out, so an interruption at any point only repeats the work.
//!
//! ```text
//! recover 1f2e3d4c5b6a7988 8e9e05c52164694d 1000000000 recover-7c1f9a20
//! sum c0ffee00                                          CRC-32C of the first line
//! ```
//!
//! The fields are the decision, the cluster, the member, the number of revisions to skip, and the
//! approval. For `retire` the last two are `0` and `-`. If the new cluster begins with a backup,
//! its revision is a sixth field.

pub(crate) mod force_flag;
pub(crate) mod force_new_cluster;
mod log_directory;
pub(crate) mod survivors;

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use backup::lost::{LostBackups, LostCluster};
use backup::scratch::spill_of_member;
use disk::RealDisk;
use mvcc::{Revision, Spill};
use replica::{Options, Replica, StorageFormat};
use settings::{Config, Url};
use store::{HistoryId, MemberAttributes, StateMachine};

use crate::bootstrap::recovered_cluster_id;
use crate::layout;

/// Name of the file in the data directory.
const FILE: &str = "recovery";

/// Approval in the file if there is none.
const NO_APPROVAL: &str = "-";

/// What is to become of a member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Decision {
    /// The lost cluster.
    pub(crate) cluster_id: u64,
    /// The member.
    pub(crate) member_id: u64,
    pub(crate) fate: Action,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    /// It becomes the only member of a new cluster.
    Recover {
        /// Name of the decision, from which the ID of the new cluster follows.
        approval: String,
        /// Number of revisions to skip.
        skip_revisions: u64,
        /// Revision of a backup that is newer than the data which the member reported.
        backup: Option<Revision>,
    },
    /// It gives up its membership.
    Retire,
}

/// Records a decision durably.
///
/// # Errors
///
/// If the file cannot be written.
pub(crate) fn record(data_dir: &Path, decision: &Decision) -> io::Result<()> {
    let unfinished = data_dir.join(format!("{FILE}.tmp"));
    let mut file = File::create(&unfinished)?;
    file.write_all(text(decision).as_bytes())?;
    file.sync_all()?;
    fs::rename(&unfinished, data_dir.join(FILE))?;
    File::open(data_dir)?.sync_all()
}

/// Carries out a recorded decision. Must be called before anything is created in the data
/// directory. `options` returns the options of the replica in a directory with this member ID.
///
/// # Errors
///
/// If the file is damaged, or the data cannot be read, written or moved.
pub(crate) async fn carry_out(
    config: &Config,
    backups: &LostBackups,
    options: impl Fn(&Path, u64) -> Options,
) -> Result<()> {
    let path = config.data_dir.join(FILE);
    let text = match fs::read_to_string(&path) {
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(error).context(format!("cannot read {}", path.display())),
    };
    let decision = parse(&text).with_context(|| {
        format!("{} is damaged: remove it, and repeat the recovery", path.display())
    })?;
    let dir = layout::member_dir(&config.data_dir);
    let (is_there, disk) = (dir.exists(), RealDisk::new());
    let identity = match is_there && Replica::exists(&disk, &dir)? {
        true => Some(Replica::read_identity(&disk, &dir)?),
        false => None,
    };
    let is_meant = identity.is_some_and(|found| {
        (found.cluster_id, found.member_id) == (decision.cluster_id, decision.member_id)
    });
    match &decision.fate {
        Action::Recover { approval, skip_revisions, backup } if is_meant => {
            let peer_urls = config.urls.advertise_peer.iter().map(Url::to_string).collect();
            let attributes =
                MemberAttributes { name: config.name.clone(), peer_urls, ..Default::default() };
            let (own, options) = force_new_cluster::read(options(&dir, decision.member_id))?;
            let has_segments = options.storage.format != Some(StorageFormat::Snapshots);
            let spill = spill_of_member(&config.data_dir, has_segments);
            let lost = LostCluster { cluster_id: decision.cluster_id, history: own.history };
            let mut own = own.snapshot.into_state_machine();
            // Backups of the first format have the ID of their cluster.
            if config.backup.is_some() && lost.history.is_none() {
                own.descend_from(HistoryId(decision.cluster_id), 0);
            }
            let ids = (recovered_cluster_id(decision.cluster_id, approval), decision.member_id);
            match newest_state(own, backups, lost, *backup, spill).await {
                Ok(state) => {
                    force_new_cluster::recover_alone(
                        options,
                        ids,
                        attributes,
                        state,
                        *skip_revisions,
                    )?;
                }
                // Continuing with its own data would lose more than was approved.
                Err(error) => {
                    backups.on_failure(&error);
                    let error = format!("{error:#}");
                    tracing::error!(error, "recovery cancelled: the backup cannot be restored");
                }
            }
        }
        // The data may have been moved already, and the log not.
        Action::Retire if is_meant || !is_there => {
            force_new_cluster::set_aside(&dir, config.wal_dir.as_deref())
                .context("cannot move the data of the lost cluster aside")?;
            let cluster = format!("{:x}", decision.cluster_id);
            tracing::warn!(cluster, "left the lost cluster, its data is kept aside");
        }
        Action::Recover { .. } | Action::Retire => {}
    }
    fs::remove_file(&path).and_then(|()| File::open(&config.data_dir)?.sync_all())?;
    Ok(())
}

/// Returns the state with which the new cluster begins. The end of the member's log can reach
/// beyond the backup, but it counts only if it continues the backup: it may never have been
/// committed.
async fn newest_state(
    own: StateMachine,
    backups: &LostBackups,
    lost: LostCluster,
    backup: Option<Revision>,
    spill: Option<Spill>,
) -> Result<StateMachine> {
    let Some(revision) = backup else { return Ok(own) };
    if backups.are_within(lost, revision, &own.view()).await? {
        return Ok(own);
    }
    drop(own);
    tracing::info!(revision = revision.0, "restoring a backup");
    Ok(backups.restore(lost, revision, spill).await?.into_state_machine())
}

fn text(decision: &Decision) -> String {
    let (word, skip, approval, backup) = match &decision.fate {
        Action::Recover { approval, skip_revisions, backup } => {
            ("recover", *skip_revisions, &**approval, *backup)
        }
        Action::Retire => ("retire", 0, NO_APPROVAL, None),
    };
    let Decision { cluster_id, member_id, .. } = decision;
    let backup = backup.map(|revision| format!(" {revision}")).unwrap_or_default();
    let line = format!("{word} {cluster_id:016x} {member_id:016x} {skip} {approval}{backup}\n");
    format!("{line}sum {:08x}\n", crc32c::crc32c(line.as_bytes()))
}

fn parse(text: &str) -> Result<Decision> {
    let line = text.lines().next().unwrap_or_default();
    let words: Vec<&str> = line.split(' ').collect();
    let [word, cluster_id, member_id, skip_revisions, approval, ref rest @ ..] = words[..] else {
        anyhow::bail!("its first line has {} words instead of 5 or 6", words.len());
    };
    let decision = Decision {
        cluster_id: u64::from_str_radix(cluster_id, 16)?,
        member_id: u64::from_str_radix(member_id, 16)?,
        fate: match word {
            "recover" => Action::Recover {
                approval: approval.to_owned(),
                skip_revisions: skip_revisions.parse()?,
                backup: rest.first().map(|revision| revision.parse().map(Revision)).transpose()?,
            },
            "retire" => Action::Retire,
            other => anyhow::bail!("{other:?} is no decision"),
        },
    };
    ensure!(self::text(&decision) == text, "its checksum is wrong");
    Ok(decision)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decisions_are_read_as_they_were_written() {
        let fate = |backup| Action::Recover {
            approval: "recover-1".to_owned(),
            skip_revisions: 7,
            backup,
        };
        for fate in [fate(None), fate(Some(Revision(9))), Action::Retire] {
            let decision = Decision { cluster_id: 0xc1, member_id: u64::MAX, fate };
            let written = text(&decision);
            assert_eq!(parse(&written).unwrap(), decision);
            for at in 0..written.len() - 1 {
                let mut damaged = written.clone().into_bytes();
                damaged[at] ^= 1;
                let damaged = String::from_utf8(damaged).unwrap();
                assert!(parse(&damaged).is_err(), "{damaged}");
            }
        }
        assert!(parse("").is_err());
    }
}
