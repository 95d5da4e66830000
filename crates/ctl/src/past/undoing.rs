//! Plans an undo: reads the changes since its first revision, and then two states.

use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use undo::{Event, Merge, Revisions, Selection, Trace};

use super::archive::{Archive, Since};
use super::events;
use super::reverting::{Draft, PreparedRevert};
use super::state::{Earlier, Members};
use crate::client::Client;
use crate::progress::Counter;

/// Plans the undo of revisions.
pub(crate) async fn plan(
    client: &mut Client,
    revisions: &Revisions,
    selection: &Selection,
    archive: Option<&dyn Archive>,
    temp_dir: Option<&Path>,
) -> Result<PreparedRevert> {
    let (first, last) = revisions.bounds().context("no revision is named")?;
    // Revision 1 is the empty store.
    let base = (first - 1).max(1);
    let mut draft = Draft::new(selection.clone(), temp_dir)?;
    let mut trace = Trace::new(revisions.clone(), Draft::file(temp_dir)?);
    let mut traced = Ok(());
    let mut add = |event: Event<'_>| {
        if base < event.revision && traced.is_ok() {
            traced = trace.add(&event);
        }
    };
    // This finds a wrong address or a missing permission before a long download.
    let latest = Members::now(client, selection).await?.revision;
    let mut reached = base;
    let mut gaps = Vec::new();
    if let Some(archive) = archive {
        let extent = archive.changes(selection, Since::Revision(base, client), &mut add).await?;
        ensure!(
            extent.first <= base && last <= extent.last,
            "the backups or the snapshot contain only the changes after revision {} and up to {}: \
             for later ones, leave out --backup-url and --snapshot-file; for earlier ones, give an \
             older snapshot or another --history",
            extent.first,
            extent.last
        );
        reached = extent.last;
        gaps = extent.gaps;
        gaps.retain(|(_, end)| base < *end);
    } else {
        ensure!(last <= latest, "revision {last} is in the future: the latest one is {latest}");
    }
    let earlier = Earlier::open(client, selection, (Some(base), archive)).await?;
    let now = Members::now(client, selection).await?;
    while let Some(oldest) =
        events::read(client, selection.spans(), reached + 1..=now.revision, &mut add).await?
    {
        ensure!(
            archive.is_some(),
            "revision {base} is compacted, and the oldest one is {oldest}: to undo an earlier \
             change, run `holdfast` with --backup-url or --snapshot-file"
        );
        gaps.push((reached + 1, oldest - 1));
        reached = oldest - 1;
    }
    traced.with_context(|| draft.unwritable())?;
    if let Some((start, end)) = gaps.iter().find(|(start, _)| *start <= last) {
        bail!(
            "the backups lack revisions {start} to {end}: choose other revisions, or use `revert`"
        );
    }

    let caveat = earlier.caveat();
    let mut merge = Merge::new(earlier, now, selection.spans());
    let counter = Counter::new("Comparing keys", None);
    while let Some(both) = merge.next().await? {
        trace.plan(both, &mut draft.planner).with_context(|| draft.unwritable())?;
        counter.advance(1);
    }
    drop(merge);
    drop(counter);
    trace.finish(&mut draft.planner).with_context(|| draft.unwritable())?;
    let mut reverting = draft.finish(client).await?;
    reverting.warnings.extend(caveat.map(str::to_owned));
    reverting.warnings.extend(gaps.iter().map(|(start, end)| {
        format!(
            "revisions {start} to {end} are unknown, so a key returns even if they created and \
             deleted it again"
        )
    }));
    if reverting.counts() == [0; 3] && reverting.overtaken().count == 0 {
        let text = "there is nothing to undo: check the revisions, the keys and --only";
        reverting.warnings.push(text.to_owned());
    } else if reverting.overtaken().count > 0 {
        let text =
            "to undo the later changes of keys too, add their revisions: `history` shows them";
        reverting.warnings.push(text.to_owned());
    }
    Ok(reverting)
}
