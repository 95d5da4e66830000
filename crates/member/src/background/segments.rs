//! Logs what an administrator should know about the store's segments.

use replica::Status;
use tokio::time::Instant;
use tracing::warn;
use transport::descriptors;

use super::{SHORTAGE_INTERVAL, SHORTAGE_REPORT_INTERVAL, clock};
use crate::Handle;

/// Number of lost values that a warning names.
const NAMED_MAX: usize = 20;

/// Logs damage, repeatedly while it lasts, each repair, and a lack of descriptors.
pub(super) async fn report(handle: Handle) {
    let mut clock = clock(SHORTAGE_INTERVAL);
    // The time of the last warning, and whether values were lost then.
    let mut warned: Option<(Instant, bool)> = None;
    let (mut replaced_len, mut were_many) = (0, false);
    loop {
        clock.tick().await;
        let status = handle.status();
        for replaced in &status.replaced {
            if replaced_len < replaced.number {
                (replaced_len, warned) = (replaced.number, None);
                warn!(damage = &*replaced.damage, "replaced a damaged segment");
            }
        }
        let has_lost = status.lost_len > 0;
        warned = warned.filter(|_| status.segment_damage.is_some());
        let is_known = |(at, had_lost): (Instant, bool)| {
            had_lost == has_lost && at.elapsed() < SHORTAGE_REPORT_INTERVAL
        };
        if let Some(damage) =
            status.segment_damage.as_ref().filter(|_| !warned.is_some_and(is_known))
        {
            let is_lasting = warned.is_some_and(|(_, had_lost)| had_lost);
            warned = Some((Instant::now(), has_lost));
            warn_of_damage(&handle, &status, damage, is_lasting).await;
        }
        let (segments, limit) = (status.footprint.segments as u64, descriptors::limit());
        if !were_many && limit / 2 < segments {
            were_many = true;
            warn!(
                segments,
                limit, "segments take half of the limit on open files: raise the limit"
            );
        }
    }
}

async fn warn_of_damage(handle: &Handle, status: &Status, damage: &str, is_lasting: bool) {
    let (published, lost_values) = (handle.published(), status.lost_len);
    if lost_values == 0 {
        return warn!(
            damage,
            "a segment is damaged, and is being written again; no value in use is lost"
        );
    }
    let has_peers = published.members.len() > 1;
    if has_peers && !is_lasting {
        return warn!(
            damage,
            lost_values, "a segment is damaged, and is being repaired from the other members"
        );
    }
    let lost = handle.readers().run(move || published.view.lost_versions(NAMED_MAX)).await;
    let named = lost.iter().flatten().map(|version| {
        format!("{} at revision {}", version.key().escape_ascii(), version.mod_revision())
    });
    let keys = named.collect::<Vec<_>>().join(", ");
    if has_peers {
        return warn!(
            damage,
            lost_values,
            keys,
            "a segment is damaged, and no other member has sent its values: check that they run \
             this release; if they have lost them too, overwrite or delete these keys and compact"
        );
    }
    warn!(
        damage,
        lost_values,
        keys,
        "a segment is damaged, and this is the only member: restore a backup, or overwrite or \
         delete these keys and compact"
    );
}
