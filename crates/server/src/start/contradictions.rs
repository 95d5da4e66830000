//! Compares the members in existing data with `--initial-cluster`.
//!
//! The data decides, because the flag may be years old. But data that was restored for one member
//! on each of several machines would become several clusters with the same ID.

use std::collections::BTreeSet;

use anyhow::{Result, bail};
use replica::{Published, Replica};
use settings::{ClusterStart, Config, Url, escaped, escaped_path};
use tracing::warn;

use crate::layout::{data_dir_of, member_flags};

/// Refuses the first start of a restored member that would lead alone against its flags.
pub(super) fn check(config: &Config, replica: Replica) -> Result<Replica> {
    let (named, core) = (config.cluster.initial.members_len(), replica.status().core);
    let has_never_run = core.last.index.0 == 1 && replica.published().members.len() == 1;
    // A recovery continues alone on purpose.
    if !has_never_run || !names_several(config) || data_dir_of(config).has_earlier_data() {
        return Ok(replica);
    }
    replica.close()?;
    bail!(
        "the data in {} was restored or imported for a cluster of one member, but \
         --initial-cluster lists {named}, so each of them would run a cluster of its own (a split \
         brain). On each machine, remove that directory, and repeat `holdfast snapshot restore`, \
         `holdfast backup restore` or `holdfast import` from the same source with the flags of \
         its member, here: {}. To run this member alone and add the others later, remove them \
         from --initial-cluster",
        escaped_path(&config.data_dir),
        escaped(&member_flags(config))
    )
}

fn names_several(config: &Config) -> bool {
    let cluster = &config.cluster;
    let is_used = !cluster.force_new && !matches!(cluster.start, ClusterStart::Join(_));
    is_used && cluster.initial.members_len() > 1
}

/// Warns of members that only the flag names. `published` must be up to date.
pub(crate) fn warn_of_absent_members(config: &Config, published: &Published) {
    let urls = published.members.values().flat_map(|member| &member.peer_urls);
    let known: BTreeSet<_> =
        urls.filter_map(|url| Some(Url::parse(url).ok()?.normalized())).collect();
    let is_absent = |urls: &[Url]| !urls.iter().any(|url| known.contains(&url.normalized()));
    let absent = config.cluster.initial.members().filter(|(_, urls)| is_absent(urls));
    let absent = Vec::from_iter(absent.map(|(name, _)| name)).join(",");
    if names_several(config) && !absent.is_empty() {
        warn!(
            absent,
            members = published.members.len(),
            "--initial-cluster lists members that this cluster does not have, and has no effect \
             on existing data: check `holdfast member list`, then add them or correct the flag"
        );
    }
}
