//! Decides which segments a save writes again without their dead records.

use std::ops::Range;

use super::Held;

/// Segments are cleaned while more than this fraction of all their bytes is dead.
const DEAD_DIVISOR: u64 = 3;

/// A segment is small if its live records take less than this fraction of a full one. Small
/// neighbors are merged, so that the number of files follows the size of the store.
const SMALL_DIVISOR: u64 = 4;

/// A small segment is only merged with at least this fraction of its own size. Otherwise each save
/// of a few versions would write it again.
const MERGED_DIVISOR: u64 = 2;

/// One save reads at most this many full segments, so that its new versions do not wait long.
const READ_SEGMENTS_MAX: u64 = 3;

/// A merge is worth a save of its own from this number of segments on. Each save adds a segment, so
/// with two, a trickle of writes would cause one save after the other.
const URGENT_MERGE_LEN_MIN: usize = 8;

/// What the decision needs to know of a segment.
#[derive(Clone, Copy, Debug)]
struct Candidate {
    live: u64,
    dead: u64,
    health: Health,
}

impl Candidate {
    fn bytes(&self) -> u64 {
        self.live + self.dead
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Health {
    Sound,
    /// The file is damaged, but all live records can be read.
    Repaired,
    /// A live record cannot be read.
    Lost,
}

/// Returns the neighbors to write again, which are none if no cleaning is due. Together they have
/// about one segment of live records at most.
pub(crate) fn choose(held: &[Held], segment_bytes: u64) -> Range<usize> {
    choose_among(&candidates(held), segment_bytes)
}

/// Returns whether the cleaning should not wait for the next save that has another reason.
pub(crate) fn is_urgent(held: &[Held], segment_bytes: u64) -> bool {
    let all = candidates(held);
    most_urgent(&all).is_some() || URGENT_MERGE_LEN_MIN <= choose_among(&all, segment_bytes).len()
}

fn candidates(held: &[Held]) -> Vec<Candidate> {
    let candidate = |held: &Held| {
        let health = match held.segment.finding() {
            None => Health::Sound,
            Some(_) if held.lost().is_empty() => Health::Repaired,
            Some(_) => Health::Lost,
        };
        Candidate { live: held.live_bytes(), dead: held.dead_bytes, health }
    };
    held.iter().map(candidate).collect()
}

/// Returns a segment that is repaired, or else the emptiest one if too much is dead.
fn most_urgent(all: &[Candidate]) -> Option<usize> {
    let (live, dead) = all.iter().fold((0, 0), |sum, it| (sum.0 + it.live, sum.1 + it.dead));
    let emptiest = || {
        let movable = all.iter().enumerate().filter(|(_, it)| it.health != Health::Lost);
        let wasteful = movable.filter(|(_, it)| is_wasteful(it.live, it.dead));
        let emptiest =
            wasteful.min_by_key(|(_, it)| (u128::from(it.live) << 32) / u128::from(it.dead));
        emptiest.map(|(at, _)| at).filter(|_| is_wasteful(live, dead))
    };
    all.iter().position(|it| it.health == Health::Repaired).or_else(emptiest)
}

fn choose_among(all: &[Candidate], segment_bytes: u64) -> Range<usize> {
    let is_small = |at: usize| {
        let fits =
            |it: &Candidate| it.health != Health::Lost && it.live < segment_bytes / SMALL_DIVISOR;
        all.get(at).is_some_and(fits)
    };
    let joins = |at: usize, bytes: u64| is_small(at) && all[at].live / MERGED_DIVISOR <= bytes;
    // A large file with few live records is left to `most_urgent`. By then, more of them have died.
    let is_short = |at: usize| is_small(at) && all[at].bytes() < segment_bytes / SMALL_DIVISOR;
    let is_pair = |at: &usize| is_short(*at) && is_short(at - 1) && joins(at - 1, all[*at].live);
    let later_of_pair = || (1..all.len()).find(is_pair);
    let Some(at) = most_urgent(all).or_else(later_of_pair) else { return 0..0 };
    let (mut run, mut bytes, mut read) = (at..at + 1, all[at].live, all[at].bytes());
    loop {
        let mut neighbors = run.start.checked_sub(1).into_iter().chain([run.end]);
        let fits = |at: &usize| {
            joins(*at, bytes)
                && bytes + all[*at].live <= segment_bytes
                && read + all[*at].bytes() <= READ_SEGMENTS_MAX.saturating_mul(segment_bytes)
        };
        let Some(next) = neighbors.find(fits) else { return run };
        run = run.start.min(next)..run.end.max(next + 1);
        (bytes, read) = (bytes + all[next].live, read + all[next].bytes());
    }
}

fn is_wasteful(live: u64, dead: u64) -> bool {
    live + dead < DEAD_DIVISOR * dead
}

#[cfg(test)]
mod tests {
    use super::Health::{Lost, Repaired, Sound};
    use super::*;

    fn chosen(all: &[(u64, u64, Health)]) -> Range<usize> {
        let all = all.iter().map(|&(live, dead, health)| Candidate { live, dead, health });
        choose_among(&all.collect::<Vec<_>>(), 100)
    }

    #[test]
    fn emptiest_segment_is_cleaned_while_more_than_a_third_is_dead() {
        assert_eq!(chosen(&[(100, 0, Sound), (30, 70, Sound), (70, 30, Sound)]), 0..0);
        assert_eq!(chosen(&[(60, 40, Sound), (30, 70, Sound), (70, 30, Sound)]), 1..2);
        assert_eq!(chosen(&[(60, 40, Sound), (30, 70, Lost), (70, 30, Sound)]), 0..1);
    }

    #[test]
    fn small_neighbors_are_merged_up_to_a_full_segment() {
        assert_eq!(chosen(&[(10, 0, Sound), (100, 0, Sound), (10, 0, Sound)]), 0..0);
        assert_eq!(chosen(&[(24, 0, Sound); 6]), 0..4);
        assert_eq!(chosen(&[(10, 0, Sound), (5, 95, Sound), (10, 0, Lost)]), 0..2);
    }

    #[test]
    fn small_segment_is_not_written_again_for_a_much_smaller_one() {
        assert_eq!(chosen(&[(24, 0, Sound), (1, 0, Sound)]), 0..0);
        assert_eq!(chosen(&[(24, 0, Sound), (1, 0, Sound), (1, 0, Sound)]), 1..3);
        assert_eq!(chosen(&[(24, 0, Sound), (8, 0, Sound), (5, 0, Sound)]), 0..3);
    }

    #[test]
    fn large_files_with_few_live_records_wait_until_enough_is_dead() {
        let (full, sparse) = ([(100, 0, Sound); 4], [(5, 95, Sound); 8]);
        assert_eq!(chosen(&[&sparse[..2], &full].concat()), 0..0);
        assert_eq!(chosen(&[&sparse[..], &full].concat()), 0..3, "one save reads only three");
    }

    #[test]
    fn repaired_segment_is_written_again_first() {
        assert_eq!(chosen(&[(30, 270, Sound), (100, 0, Repaired)]), 1..2);
    }
}
