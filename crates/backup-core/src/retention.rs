//! Decides which files are no longer needed.
//!
//! A leader deletes in its own history, and in those that have ended and were its predecessors or
//! had its cluster ID. Unless its own data comes from them, it keeps their last state for ever:
//! after a start with empty disks or a wrong restore, that is the only copy of the real data.

use std::collections::BTreeSet;

use store::HistoryId;

use crate::clock::{Clock, DAY, FUTURE_MIN, Millis};
use crate::file::{File, stamp};
use crate::history::History;
use crate::listing::Listing;
use crate::pins::{self, Named};

/// Which backups are kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Policy {
    /// How long every moment can be restored; `None` if nothing is deleted.
    pub every_moment: Option<Millis>,
    /// Number of days before, of which one snapshot is kept.
    pub daily: usize,
    /// The same for weeks.
    pub weekly: usize,
    /// The same for months.
    pub monthly: usize,
}

/// Returns the histories in which the leader of `own` may delete files.
pub(crate) fn tended(listing: &Listing, own: HistoryId) -> Vec<&History> {
    let mut tended = listing.lineage(own);
    let Some(cluster_id) = tended.first().map(|history| history.cluster_id) else { return tended };
    for history in &listing.histories {
        let is_listed = tended.iter().any(|other| other.id == history.id);
        if history.cluster_id == cluster_id && cluster_id != 0 && !is_listed {
            tended.push(history);
        }
    }
    tended
}

/// Returns the paths of the files to delete, oldest first. `pins` must have been read after the
/// listing. `monotonic` is the present time for `clock`.
pub(crate) fn expired(
    listing: &Listing,
    own: HistoryId,
    pins: &[Named],
    policy: Policy,
    (clock, monotonic): (Clock, Millis),
) -> Vec<String> {
    let Some(keep) = policy.every_moment.filter(|_| clock.offset == 0) else { return Vec::new() };
    let (ancestry, tended) = (listing.ancestry(own), tended(listing, own));
    let now = counted_now(&tended, keep, clock.time(monotonic));
    let horizon = now.saturating_sub(keep);
    let is_over = |named: &Named| named.pin.as_ref().is_some_and(|pin| pin.until < now);
    let mut kept = periodic(&ancestry, policy, horizon);
    let pinned = pins.iter().filter(|named| !is_over(named)).filter_map(|named| named.pin.as_ref());
    kept.extend(pinned.map(|pin| pin.snapshot.as_str()));

    let has_branches =
        listing.lineage(own).iter().any(|one| !ancestry.iter().any(|other| other.id == one.id));
    let (mut paths, mut trimmed) = (Vec::new(), BTreeSet::new());
    for history in tended {
        let end = history.lifetime().1;
        if history.id != own && horizon < end {
            continue;
        }
        let is_ancestor = history.id != own && ancestry.iter().any(|one| one.id == history.id);
        // Its snapshots are the link to the histories before it, and to those that were given up.
        let is_link = has_branches || history.parent.is_some_and(|id| listing.get(id).is_some());
        let needed = match is_ancestor && end + DAY < now && !is_link {
            true => history.files().len(),
            false => first_needed(history, horizon),
        };
        let own_periods =
            if is_ancestor { BTreeSet::new() } else { periodic(&[history], policy, horizon) };
        let is_unknown =
            |named: &&Named| named.directory == history.directory && named.pin.is_none();
        let maybe_pinned_until =
            pins.iter().filter(is_unknown).map(|named| latest_candidate(history, named)).max();
        let beginning = beginning(listing, history);
        let is_kept = |file: &File| {
            let path = file.path.as_str();
            kept.contains(path)
                || beginning == Some(file)
                || (history.id != own && own_periods.contains(path))
                || (file.is_snapshot() && maybe_pinned_until.is_some_and(|time| file.time <= time))
        };
        let old = history.files()[..needed].iter().filter(|file| file.time <= horizon);
        paths.extend(old.filter(|file| !is_kept(file)).map(|file| file.path.clone()));
        trimmed.insert(history.directory);
    }
    let over = pins.iter().filter(|named| is_over(named) && trimmed.contains(&named.directory));
    paths.extend(over.map(|named| pins::path(named.directory, &named.name)));
    let is_abandoned = |(path, time): &&(String, Millis)| {
        time + DAY < now && trimmed.iter().any(|one| path.starts_with(&one.to_string()))
    };
    paths.extend(listing.unfinished.iter().filter(is_abandoned).map(|(path, _)| path.clone()));
    paths
}

/// Returns the latest time of a snapshot that a pin with unknown content may keep. A pin is written
/// after its snapshot was taken. A day is added for clocks that differ or jump.
fn latest_candidate(history: &History, named: &Named) -> Millis {
    // A time before all snapshots cannot be right.
    let is_plausible =
        |time: &Millis| history.files().iter().any(|file| file.is_snapshot() && file.time <= *time);
    named.modified.map(|time| time.saturating_add(DAY)).filter(is_plausible).unwrap_or(Millis::MAX)
}

/// Returns the file that shows when a history began, as long as an earlier one is there. Without
/// it, the times or the files of both could not be told apart.
fn beginning<'a>(listing: &Listing, history: &'a History) -> Option<&'a File> {
    let is_before = |other: &History| {
        other.directory == history.directory && other.lifetime().0 < history.lifetime().0
    };
    if listing.histories.iter().any(is_before) {
        return history.files().iter().min_by_key(|file| file.time);
    }
    // The first changes follow the first snapshot at once, and are smaller.
    let first = history.files().iter().find(|file| !file.is_snapshot());
    first.filter(|_| listing.lineage(history.id).len() > 1)
}

/// Returns the present time, less the pauses of the backups within the retention. Of a pause only a
/// day counts, because it may be a jump of a clock that the store shares.
fn counted_now(histories: &[&History], keep: Millis, now: Millis) -> Millis {
    let files = histories.iter().flat_map(|history| history.files());
    let times: BTreeSet<Millis> =
        files.map(|file| file.time).filter(|time| *time <= now + FUTURE_MIN).collect();
    let (mut later, mut counted, mut paused) = (now, 0, 0);
    for time in times.into_iter().rev() {
        if keep <= counted {
            break;
        }
        let pause = later.saturating_sub(time);
        (counted, paused) = (counted + pause.min(DAY), paused + pause.saturating_sub(DAY));
        later = time;
    }
    now - paused
}

/// Returns the number of the first file that a moment since `horizon` or the last state needs.
fn first_needed(history: &History, horizon: Millis) -> usize {
    let before = history.moments().take_while(|(time, _)| *time <= horizon).last();
    let first = before.map(|(_, at)| at).or(history.restorable().next());
    // Without a usable snapshot, somebody may still repair the files.
    let Some(first) = first else { return 0 };
    // The paths of later states lead through one of these.
    let promised = history.restorable().filter(|at| first <= *at);
    let entries = promised.filter(|at| history.before(*at).is_none_or(|before| before < first));
    entries.map(|at| history.path(at)[0]).min().unwrap_or(0)
}

/// Returns the number of the period to which a moment belongs.
type Period = fn(Millis) -> u64;

/// Returns the paths of the snapshots that are kept for days, weeks and months. The first one of
/// each period is kept, so that the choice never changes.
fn periodic<'a>(histories: &[&'a History], policy: Policy, horizon: Millis) -> BTreeSet<&'a str> {
    let usable = |history: &&'a History| {
        let files = history.files();
        history.restorable().map(move |at| &files[at]).collect::<Vec<_>>()
    };
    let mut snapshots: Vec<&File> = histories.iter().flat_map(usable).collect();
    snapshots.retain(|file| file.is_snapshot() && file.time <= horizon);
    snapshots.sort_by_key(|file| file.time);
    let periods: [(usize, Period); 3] =
        [(policy.daily, day), (policy.weekly, week), (policy.monthly, month)];
    let mut kept = BTreeSet::new();
    for (count, period) in periods {
        let groups = snapshots.chunk_by(|a, b| period(a.time) == period(b.time));
        kept.extend(groups.rev().take(count).map(|group| group[0].path.as_str()));
    }
    kept
}

/// Returns the number of days since 1970, in UTC.
fn day(time: Millis) -> u64 {
    time / DAY
}

/// Returns the number of weeks since 1970. They begin on Mondays.
fn week(time: Millis) -> u64 {
    // 1970 began on a Thursday.
    (day(time) + 3) / 7
}

/// Returns a month as a number such as 202612.
fn month(time: Millis) -> u64 {
    stamp(time).get(..6).and_then(|month| month.parse().ok()).unwrap_or(0)
}
