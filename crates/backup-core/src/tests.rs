//! Tests of what the simulation leaves out: the first format, predecessors, and long times.

use std::slice;

use mvcc::Revision;
use store::HistoryId;

use crate::choice::{ChoiceError, Selector, choose, locate};
use crate::clock::{Clock, DAY, MINUTE, Millis, Now, SECOND, StoreTime};
use crate::file::{CHANGES, Details, File, Kind, Position, SNAPSHOTS, Timing, stamp};
use crate::history::{History, Shortfall, Wanted};
use crate::listing::Listing;
use crate::pins::{Named, Pin};
use crate::retention::{Policy, expired};
use crate::store::{Entry, KeyId};

/// 2026-09-07T01:00:00Z, a Monday.
const BEGIN: Millis = 1_788_742_800_000;
const HOUR: Millis = 60 * MINUTE;
const WEEK: Policy = Policy { every_moment: Some(7 * DAY), daily: 0, weekly: 0, monthly: 0 };
const CLUSTER: u64 = 0xc1;

fn position(revision: u64) -> Position {
    Position { revision: Revision(revision), index: revision, digest: revision }
}

fn file(history: u64, kind: Kind, revision: u64, time: Millis) -> File {
    let details = Details { key: KeyId::NONE, keys: revision };
    File {
        bytes: 1,
        ..File::new(HistoryId(history), kind, position(revision), BEGIN + time, details)
    }
}

fn snapshot(history: u64, parent: Option<u64>, revision: u64, time: Millis) -> File {
    let kind =
        Kind::Snapshot { cluster_id: CLUSTER + parent.unwrap_or(0), parent: parent.map(HistoryId) };
    file(history, kind, revision, time)
}

fn changes(history: u64, after: u64, revision: u64, time: Millis) -> File {
    file(
        history,
        Kind::Changes { after: position(after), timing: Timing::Continuous },
        revision,
        time,
    )
}

/// Returns a file of the first format. `revisions` is `LAST` or `AFTER-LAST`.
fn first(revisions: &str, seconds: Millis) -> File {
    let part = if revisions.contains('-') { CHANGES } else { SNAPSHOTS };
    let name = format!("{}-{revisions}-{:016x}", stamp(BEGIN + seconds * SECOND), 0);
    File::parse(HistoryId(CLUSTER), part, &Entry { name, bytes: 1 }).unwrap()
}

/// Returns a history with changes and a snapshot every 12 hours, from a time on.
fn regular(history: u64, parent: Option<u64>, from: Millis, days: u64) -> Vec<File> {
    let (first, mut files) = (history * 1000, Vec::new());
    for number in 0..=2 * days {
        let (revision, time) = (first + number, from + number * 12 * HOUR);
        files.extend((number > 0).then(|| changes(history, revision - 1, revision, time)));
        files.push(snapshot(history, parent, revision, time));
    }
    files
}

fn listing(directories: &[Vec<File>], now: Millis) -> Listing {
    let histories = directories.iter().flat_map(|files| {
        let directory = HistoryId(u64::from_str_radix(&files[0].path[..16], 16).unwrap());
        History::of(directory, files.clone(), BEGIN + now)
    });
    Listing { histories: histories.collect(), ..Listing::default() }
}

/// Returns the first and last revision of each range.
fn ranges(history: &History) -> Vec<(u64, u64)> {
    history.ranges().iter().map(|range| (range.first.0, range.last.0)).collect()
}

/// Returns the revision of the last file that a plan has wholly, and whether that is too little.
fn planned(history: &History, wanted: &Wanted) -> Result<(u64, bool), Shortfall> {
    let (plan, loss) = history.plan(wanted)?;
    Ok((history.files()[plan.floor].last.revision.0, loss.is_some()))
}

/// Returns the files that retention leaves. The store's clock shows `now`.
fn left(
    directories: &[Vec<File>],
    own: u64,
    pins: &[Named],
    policy: Policy,
    now: Millis,
) -> Vec<File> {
    let clock = Clock::new(Now { wall: BEGIN + now, monotonic: 0 }, None);
    let gone = expired(&listing(directories, now), HistoryId(own), pins, policy, (clock, 0));
    directories.concat().into_iter().filter(|file| !gone.contains(&file.path)).collect()
}

#[test]
fn files_of_the_first_format_are_chained_by_revision() {
    // A snapshot in the middle of a file, and a clock that is behind, so that times are equal.
    let files = vec![
        first("1", 0),
        first("1-9", 5),
        first("12", 7),
        first("9-20", 9),
        first("20-20", 9),
        first("20-30", 9),
    ];
    let [history] = &listing(slice::from_ref(&files), HOUR).histories[..] else {
        panic!("not one")
    };
    assert_eq!(ranges(history), [(1, 30)]);
    assert_eq!(planned(history, &Wanted::Latest), Ok((30, false)));
    assert_eq!(planned(history, &Wanted::Time(BEGIN + HOUR)), Ok((30, false)), "it may be idle");
    let (plan, _) = history.plan(&Wanted::Time(BEGIN + 6 * SECOND)).unwrap();
    let path: Vec<&File> = plan.path.iter().map(|at| &history.files()[*at]).collect();
    assert_eq!(path, [&files[0], &files[1], &files[3]], "the later snapshot is left out");

    let without = [&files[..3], &files[4..]].concat();
    let history = &listing(&[without], HOUR).histories[0];
    assert_eq!(planned(history, &Wanted::Latest), Ok((12, true)));
}

#[test]
fn empty_restart_in_the_first_format_is_another_history() {
    let lost = [first("1", 0), first("1-21", 5)];
    let blank = listing(&[[&lost[..], &[first("1", 60), first("1-1", 65)]].concat()], HOUR);
    let chosen = choose(&blank, Selector::default(), &Wanted::Latest).unwrap();
    assert_eq!(ranges(blank.get(chosen).unwrap()), [(1, 21)]);
    assert_eq!(ranges(blank.get(HistoryId(CLUSTER)).unwrap()), [(1, 1)]);

    let used = listing(&[[&lost[..], &[first("1", 60), first("1-25", 65)]].concat()], HOUR);
    let Err(ChoiceError::Several(both)) = choose(&used, Selector::default(), &Wanted::Latest)
    else {
        panic!("one was chosen");
    };
    assert_eq!(both.iter().map(|one| one.revision.0).collect::<Vec<_>>(), [21, 25]);
    assert_eq!(
        choose(&used, Selector::default(), &Wanted::Time(BEGIN + 9 * SECOND)),
        Ok(both[0].id)
    );
}

#[test]
fn time_does_not_choose_between_two_clusters() {
    let later = file(2, Kind::Snapshot { cluster_id: 0xc2, parent: None }, 9, HOUR);
    let found = listing(&[regular(1, None, 0, 1), vec![later]], DAY);
    let chosen = choose(&found, Selector::default(), &Wanted::Time(BEGIN + MINUTE));
    assert!(matches!(chosen, Err(ChoiceError::Several(_))), "{chosen:?}");
}

#[test]
fn late_snapshot_of_a_replaced_leader_begins_no_history() {
    let files = vec![first("1", 0), first("1-9", 5), first("7", 6), first("9-12", 10)];
    let found = listing(&[files], HOUR).histories;
    assert_eq!((found.len(), planned(&found[0], &Wanted::Latest)), (1, Ok((12, false))));
}

#[test]
fn times_outside_the_ranges_are_refused() {
    let files = vec![snapshot(1, None, 1, 0), changes(1, 1, 5, MINUTE), snapshot(1, None, 9, HOUR)];
    let history = &listing(&[files], DAY).histories[0];
    let at = |time| planned(history, &Wanted::Time(BEGIN + time));
    assert_eq!(ranges(history), [(1, 5), (9, 9)]);
    assert_eq!((at(MINUTE), at(2 * MINUTE)), (Ok((5, false)), Ok((5, true))));
    assert_eq!((at(HOUR + MINUTE), at(2 * HOUR)), (Ok((9, false)), Ok((9, true))));
    assert!(matches!(at(DAY + HOUR), Err(Shortfall::Future(_, HOUR))));
    assert!(matches!(planned(history, &Wanted::Time(BEGIN - 1)), Err(Shortfall::TooEarly(_))));
    assert_eq!(planned(history, &Wanted::Revision(Revision(7))), Ok((5, true)));
}

#[test]
fn clock_that_the_store_shares_makes_only_its_own_times_unusable() {
    let with = |time| {
        let files = vec![
            snapshot(1, None, 1, HOUR),
            changes(1, 1, 5, 2 * HOUR),
            changes(1, 5, 6, time),
            changes(1, 6, 8, 3 * HOUR),
            changes(1, 8, 9, 4 * HOUR),
        ];
        listing(&[files], DAY).histories.remove(0)
    };
    let (ahead, behind) = (with(30 * DAY), with(0));
    assert_eq!(planned(&ahead, &Wanted::Time(BEGIN + 3 * HOUR + 1)), Ok((8, false)));
    assert_eq!(planned(&ahead, &Wanted::Latest), Ok((9, false)));
    let ambiguous = planned(&behind, &Wanted::Time(BEGIN + 2 * HOUR));
    assert_eq!(ambiguous, Err(Shortfall::Ambiguous(Revision(5), Revision(6))));
}

#[test]
fn times_reach_through_all_predecessors() {
    let all =
        [regular(1, None, 0, 1), regular(2, Some(1), 2 * DAY, 1), regular(3, Some(2), 4 * DAY, 1)];
    let found = listing(&all, 5 * DAY);
    let head = choose(&found, Selector::default(), &Wanted::Latest).unwrap();
    for (wanted, history) in [
        (Wanted::Latest, 3),
        (Wanted::Time(BEGIN + HOUR), 1),
        (Wanted::Time(BEGIN + 3 * DAY), 2),
        (Wanted::Revision(Revision(1001)), 1),
    ] {
        assert_eq!(
            locate(&found.lineage(head), &wanted).unwrap().id,
            HistoryId(history),
            "{wanted:?}"
        );
    }
    let beside = listing(&[regular(1, None, 0, 3), regular(2, Some(1), DAY, 1)], 5 * DAY);
    let chosen = choose(&beside, Selector::default(), &Wanted::Latest);
    assert!(matches!(chosen, Err(ChoiceError::Several(_))), "the original went on: {chosen:?}");
}

#[test]
fn later_restore_replaces_the_branch_that_was_given_up() {
    let (original, given_up) = (regular(1, None, 0, 1), regular(2, Some(1), 2 * DAY, 1));
    let (its_successor, again) = (regular(3, Some(2), 4 * DAY, 1), regular(4, Some(1), 6 * DAY, 9));
    let all = [original, given_up, its_successor, again];
    let found = listing(&all, 15 * DAY);
    for (wanted, history) in [
        (Wanted::Latest, 4),
        (Wanted::Time(BEGIN + HOUR), 1),
        (Wanted::Time(BEGIN + 2 * DAY + HOUR), 2),
        (Wanted::Time(BEGIN + 4 * DAY + HOUR), 3),
        (Wanted::Revision(Revision(2001)), 2),
    ] {
        let head = choose(&found, Selector::default(), &wanted).unwrap();
        let located = locate(&found.lineage(head), &wanted).unwrap().id;
        assert_eq!((head, located), (HistoryId(4), HistoryId(history)), "{wanted:?}");
    }
}

#[test]
fn restore_can_return_to_a_branch_that_was_given_up() {
    let (second, third) = (regular(2, Some(1), 2 * DAY, 1), regular(3, Some(1), 4 * DAY, 1));
    let mut all = vec![regular(1, None, 0, 1), second, third, regular(4, Some(2), 6 * DAY, 9)];
    // The retention keeps the last state of each, and the order.
    for _ in 0..4 {
        let found = listing(&all, 15 * DAY);
        let head = choose(&found, Selector::default(), &Wanted::Latest).unwrap();
        let last = |history: &&History| planned(history, &Wanted::Latest).unwrap().0;
        assert_eq!(Vec::from_iter(found.lineage(head).iter().map(last)), [4018, 3002, 2002, 1002]);
        let trimmed = left(&all, 4, &[], WEEK, 15 * DAY);
        all.iter_mut().for_each(|files| files.retain(|file| trimmed.contains(file)));
    }
    assert_eq!(all[0].len(), 1);
}

#[test]
fn branch_that_ran_beside_another_history_is_not_replaced() {
    let later = regular(3, Some(1), 9 * DAY, 1);
    for (original_days, branch_days) in [(1, 9), (4, 1), (3, 4)] {
        let branch = regular(2, Some(1), 2 * DAY, branch_days);
        let found = listing(&[regular(1, None, 0, original_days), branch, later.clone()], 12 * DAY);
        let chosen = choose(&found, Selector::default(), &Wanted::Latest);
        assert!(matches!(chosen, Err(ChoiceError::Several(_))), "{chosen:?}");
        assert_eq!(found.lineage(HistoryId(3))[1].id, HistoryId(1));
    }
}

#[test]
fn first_snapshots_of_days_weeks_and_months_are_kept() {
    let kept = |daily, weekly, monthly| {
        let policy = Policy { daily, weekly, monthly, ..WEEK };
        let left = left(&[regular(1, None, 0, 100)], 1, &[], policy, 100 * DAY);
        let old = left.iter().filter(|file| file.time < BEGIN + 93 * DAY);
        old.map(|file| stamp(file.time)[4..11].to_owned()).collect::<Vec<_>>().join(" ")
    };
    assert_eq!(kept(0, 0, 0), "");
    assert_eq!(kept(3, 0, 0), "1207T01 1208T01");
    assert_eq!(kept(0, 3, 0), "1123T01 1130T01 1207T01");
    assert_eq!(kept(0, 0, 9), "0907T01 1001T01 1101T01 1201T01");
}

#[test]
fn wrong_clock_deletes_at_most_a_day_early() {
    let mut files = regular(1, None, 0, 7);
    let pin = Pin::new(&files[0], 365 * DAY);
    let pins = [Named::new(HistoryId(1), "yearly", Some(pin))];
    files.push(snapshot(1, None, 1014, 730 * DAY));
    let left = left(slice::from_ref(&files), 1, &pins, WEEK, 730 * DAY);
    assert_eq!((&left[0], left[1].time), (&files[0], BEGIN + DAY));

    let store = StoreTime { time: BEGIN + 30 * DAY, asked: 0, answered: 0 };
    let clock = Clock::new(Now { wall: BEGIN + 730 * DAY, monotonic: 0 }, Some(store));
    let found = listing(&[regular(1, None, 0, 30)], 30 * DAY);
    assert_eq!(expired(&found, HistoryId(1), &[], WEEK, (clock, 0)), [""; 0]);
}

#[test]
fn predecessors_expire_and_other_histories_keep_their_last_state() {
    let of = |files: &[File], history: u64| {
        files.iter().filter(|file| file.path.starts_with(&HistoryId(history).to_string())).count()
    };
    let replaced = [regular(1, None, 0, 2), regular(2, Some(1), 2 * DAY, 20)];
    assert_eq!(of(&left(&replaced, 2, &[], WEEK, 22 * DAY), 1), 0);
    let restarted = [regular(1, None, 0, 2), regular(2, None, 2 * DAY, 20)];
    assert_eq!(of(&left(&restarted, 2, &[], WEEK, 22 * DAY), 1), 1);
    let copied = [regular(1, None, 0, 22), regular(2, Some(1), 2 * DAY, 20)];
    assert_eq!(of(&left(&copied, 2, &[], WEEK, 22 * DAY), 1), copied[0].len());
    let damaged = [Named::new(HistoryId(1), "a", None)];
    assert_eq!(of(&left(&replaced, 2, &damaged, WEEK, 22 * DAY), 1), 5, "all snapshots stay");
}

/// Whichever snapshot the pin keeps, and whatever time the store tells, retention must delete
/// nothing that it would keep if it could read the pin.
#[test]
fn pin_with_unknown_content_keeps_its_snapshot_and_lets_later_files_expire() {
    let files = regular(1, None, 0, 30);
    let left = |named| left(slice::from_ref(&files), 1, &[named], WEEK, 30 * DAY);
    for snapshot in files.iter().filter(|file| file.is_snapshot()) {
        let needed = left(Named::new(HistoryId(1), "a", Some(Pin::new(snapshot, 365 * DAY))));
        let (taken, unknown) = (snapshot.time, Named::new(HistoryId(1), "a", None));
        // The store tells no time, a fixed one, that of a slow clock, or that of a later copy.
        for modified in [None, Some(0), Some(taken - 20 * HOUR), Some(taken + 9 * DAY)] {
            let kept = left(Named { modified, ..unknown.clone() });
            assert!(needed.iter().all(|file| kept.contains(file)), "{snapshot:?} {modified:?}");
        }
        let kept = left(Named { modified: Some(taken), ..unknown });
        let mut surplus = kept.iter().filter(|file| !needed.contains(file));
        assert!(surplus.all(|file| file.is_snapshot() && file.time <= taken + DAY), "{snapshot:?}");
    }
}

#[test]
fn history_keeps_its_beginning_while_an_earlier_one_is_there() {
    let copied = [regular(1, None, 0, 22), regular(2, Some(1), 2 * DAY, 20)];
    let trimmed = left(&copied, 2, &[], WEEK, 22 * DAY);
    let (original, copy) = trimmed.split_at(copied[0].len());
    let found = listing(&[original.to_vec(), copy.to_vec()], 22 * DAY);
    let expired = Wanted::Time(BEGIN + 9 * DAY);
    assert_eq!(locate(&found.lineage(HistoryId(2)), &expired).unwrap().id, HistoryId(2));
    let ranges = found.ranges(HistoryId(2));
    assert_eq!((ranges[0].until, ranges[1].from), (BEGIN + 2 * DAY, BEGIN + 15 * DAY));

    let lost = [first("1", 0), first("1-21", 5)];
    let upgraded = regular(CLUSTER, None, HOUR, 20);
    let shared = [[&lost[..], &[first("1", 60), first("1-3", 65)], &upgraded].concat()];
    let trimmed = left(&shared, CLUSTER, &[], WEEK, 20 * DAY);
    assert_eq!(left(slice::from_ref(&trimmed), CLUSTER, &[], WEEK, 20 * DAY)[..2], lost);
}

#[test]
fn leaders_of_both_formats_take_turns() {
    let users = first("5-5", 20);
    let files =
        vec![snapshot(CLUSTER, None, 1, 0), changes(CLUSTER, 1, 5, 9 * SECOND), users.clone()];
    let history = &listing(&[files], HOUR).histories[0];
    let (plan, _) = history.plan(&Wanted::Time(BEGIN + 25 * SECOND)).unwrap();
    assert_eq!((ranges(history), &history.files()[plan.floor]), (vec![(1, 5)], &users));
}
