//! Deletes files that are no longer needed.

use std::collections::BTreeSet;
use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::Result;
use settings::Retention;

use crate::directory::Directory;
use crate::stored::{Stored, time_text};

/// Deletes all files that are not needed any more. Returns the first moment that can still be
/// restored.
pub(crate) async fn clean(
    directory: &Directory,
    retention: Retention,
    now: SystemTime,
) -> Result<Option<SystemTime>> {
    let horizon = retention.every_moment.and_then(|keep| now.checked_sub(keep));
    let Some(horizon) = horizon else { return Ok(None) };
    let (expired, pinned): (Vec<_>, Vec<_>) =
        directory.pins().await?.into_iter().partition(|(_, pin)| pin.has_expired(now));
    let pinned: BTreeSet<&str> = pinned.iter().map(|(_, pin)| pin.snapshot.as_str()).collect();
    let snapshots = directory.snapshots().await?;
    // The newest snapshot and what follows it stay, however old they are.
    let Some(first) = snapshots.iter().rposition(|snapshot| snapshot.until <= horizon) else {
        return Ok(None);
    };
    let kept = kept(&snapshots[..first], retention);
    let is_kept =
        |snapshot: &Stored| kept.contains(&snapshot.until) || pinned.contains(snapshot.name());
    let old = snapshots[..first].iter().filter(|snapshot| !is_kept(snapshot));
    let changes = directory.changes_until(snapshots[first].until).await?;
    let old = old.chain(&changes).map(|file| file.path.clone());
    directory.delete(old.chain(expired.into_iter().map(|(path, _)| path)).collect()).await?;
    let is_left =
        |snapshot: &&Stored| is_kept(snapshot) || snapshots[first].until <= snapshot.until;
    Ok(snapshots.iter().find(is_left).map(|first| first.until))
}

/// Returns the number of the period to which a moment belongs.
type Period = fn(SystemTime) -> u64;

/// Returns the times of the snapshots that are kept for days, weeks and months. `snapshots` are in
/// order of time.
///
/// The first one of each period is kept, so that the choice never changes.
fn kept(snapshots: &[Stored], retention: Retention) -> BTreeSet<SystemTime> {
    let mut kept = BTreeSet::new();
    let periods: [(usize, Period); 3] =
        [(retention.daily, day), (retention.weekly, week), (retention.monthly, month)];
    for (count, period) in periods {
        let first = |at: &usize| {
            let before = at.checked_sub(1).map(|before| period(snapshots[before].until));
            before != Some(period(snapshots[*at].until))
        };
        let firsts = (0..snapshots.len()).rev().filter(first).take(count);
        kept.extend(firsts.map(|at| snapshots[at].until));
    }
    kept
}

/// Returns the number of days since 1970, in UTC.
fn day(time: SystemTime) -> u64 {
    time.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs() / 86_400
}

/// Returns the number of weeks since 1970. They begin on Mondays.
fn week(time: SystemTime) -> u64 {
    // 1970 began on a Thursday.
    (day(time) + 3) / 7
}

/// Returns a month as a number such as 202612.
fn month(time: SystemTime) -> u64 {
    time_text(time).get(..6).and_then(|month| month.parse().ok()).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::stored::Content;

    #[test]
    fn first_snapshots_of_days_weeks_and_months_are_kept() {
        // From a Monday on, every 12 hours for 100 days.
        let begin = humantime::parse_rfc3339("2026-09-07T01:00:00Z").unwrap();
        let at = |number: u32| begin + Duration::from_secs(43_200) * number;
        let snapshots: Vec<_> =
            (0..200).map(|number| Stored::sample(Content::Snapshot, at(number))).collect();
        let kept = |daily, weekly, monthly| {
            let retention = Retention { every_moment: None, daily, weekly, monthly };
            let kept = kept(&snapshots, retention);
            let text = |time| time_text(time).get(4..11).unwrap().to_owned();
            kept.into_iter().map(text).collect::<Vec<_>>().join(" ")
        };
        assert_eq!(kept(0, 0, 0), "");
        assert_eq!(kept(2, 0, 0), "1214T01 1215T01");
        assert_eq!(kept(1, 2, 0), "1207T01 1214T01 1215T01");
        assert_eq!(kept(0, 0, 9), "0907T01 1001T01 1101T01 1201T01");
    }
}
