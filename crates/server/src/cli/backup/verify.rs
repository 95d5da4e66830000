//! `holdfast backup verify`: checks that a cluster could be restored.

use std::io::Write;
use std::time::Instant;

use anyhow::Result;
use backup_core::clock::text;
use backup_core::history::Wanted;
use backup_core::verify::{Extent, Verified};
use clap::Args;
use ctl::{Format, Printer, block_on, table};
use serde_json::json;

use super::{Access, HistoryFlags, Repository, selector, settle, warn, with_progress};

#[derive(Args)]
pub(crate) struct Verify {
    /// Check every file of the lineage and its predecessors, and fail for any damage. Default:
    /// read the two newest full backups and their changes, and fail only if the latest state is
    /// affected.
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    repository: Repository,
    #[command(flatten)]
    history: HistoryFlags,
}

/// Verifies the backups of a cluster. With JSON as output, the error is part of it.
pub(super) fn run(flags: &Verify, access: &Access, out: &mut Printer<'_>) -> Result<u8> {
    let began = Instant::now();
    let verified = block_on(async {
        let selector = selector(&flags.history)?;
        let config = flags.repository.config()?;
        let reader = with_progress(access.open(&config, selector.depth()).await?);
        let extent = if flags.all { Extent::All } else { Extent::Recent };
        Ok(reader.verify(settle(&reader, selector, &Wanted::Latest)?, extent).await?)
    });
    let seconds = began.elapsed().as_secs_f64();
    match (out.format(), verified) {
        (Format::Json, Ok(verified)) => {
            writeln!(out, "{}", to_json(&verified, seconds))?;
            Ok(0)
        }
        (Format::Json, Err(error)) => {
            writeln!(out, "{}", json!({ "error": format!("{error:#}"), "seconds": seconds }))?;
            Ok(1)
        }
        (Format::Simple | Format::Table | Format::Fields, Ok(verified)) => {
            for pair in verified.ranges.windows(2) {
                warn(&format!(
                    "there is a gap from {} to {}",
                    text(pair[0].until),
                    text(pair[1].from)
                ));
            }
            verified.warnings.iter().for_each(|warning| warn(warning));
            writeln!(out, "{}", to_text(&verified, seconds))?;
            Ok(0)
        }
        (Format::Simple | Format::Table | Format::Fields, Err(error)) => Err(error),
    }
}

fn to_text(verified: &Verified, seconds: f64) -> String {
    format!(
        "Cluster {:x} can be restored as of {}, with {} keys.\nVerified {} files ({}) of history \
         {} since {} in {seconds:.1} s.",
        verified.cluster_id,
        verified.latest,
        verified.keys,
        verified.files,
        table::size(verified.bytes),
        verified.history,
        text(verified.from),
    )
}

fn to_json(verified: &Verified, seconds: f64) -> serde_json::Value {
    let mut json = json!({
        "cluster": format!("{:x}", verified.cluster_id),
        "history": verified.history.to_string(),
        "gaps": verified.ranges.len().saturating_sub(1),
        "from": text(verified.from).to_string(),
        "until": text(verified.latest.time).to_string(),
        "lastRevision": verified.latest.revision.0,
        "keys": verified.keys,
        "files": verified.files,
        "totalSize": verified.bytes,
        "seconds": seconds,
    });
    if !verified.warnings.is_empty() {
        json["warnings"] = verified.warnings.clone().into();
    }
    json
}
