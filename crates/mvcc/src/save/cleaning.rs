//! Decides which segments a save writes again without their dead records.

use std::ops::Range;

use super::Held;

/// Segments are cleaned while more than this fraction of all their bytes is dead.
const DEAD_DIVISOR: u64 = 3;

/// A segment is small if its live records take less than this fraction of a full one. Small
/// neighbors are merged, so that the number of files follows the size of the store.
const SMALL_DIVISOR: u64 = 4;

/// What the decision needs to know of a segment.
#[derive(Clone, Copy, Debug)]
struct Candidate {
    live: u64,
    dead: u64,
    health: Health,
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
    let candidate = |held: &Held| {
        let health = match held.segment.finding() {
            None => Health::Sound,
            Some(_) if held.lost().is_empty() => Health::Repaired,
            Some(_) => Health::Lost,
        };
        Candidate { live: held.live_bytes(), dead: held.dead_bytes, health }
    };
    choose_among(&held.iter().map(candidate).collect::<Vec<_>>(), segment_bytes)
}

fn choose_among(all: &[Candidate], segment_bytes: u64) -> Range<usize> {
    let is_small = |at: usize| {
        let fits =
            |it: &Candidate| it.health != Health::Lost && it.live < segment_bytes / SMALL_DIVISOR;
        all.get(at).is_some_and(fits)
    };
    let (live, dead) = all.iter().fold((0, 0), |sum, it| (sum.0 + it.live, sum.1 + it.dead));
    let emptiest = || {
        let movable = all.iter().enumerate().filter(|(_, it)| it.health != Health::Lost);
        let wasteful = movable.filter(|(_, it)| is_wasteful(it.live, it.dead));
        let emptiest =
            wasteful.min_by_key(|(_, it)| (u128::from(it.live) << 32) / u128::from(it.dead));
        emptiest.map(|(at, _)| at).filter(|_| is_wasteful(live, dead))
    };
    let repaired = all.iter().position(|it| it.health == Health::Repaired);
    let small_pair = || (0..all.len()).find(|at| is_small(*at) && is_small(at + 1));
    let Some(at) = repaired.or_else(emptiest).or_else(small_pair) else { return 0..0 };
    let (mut run, mut bytes) = (at..at + 1, all[at].live);
    loop {
        let mut neighbors = run.start.checked_sub(1).into_iter().chain([run.end]);
        let fits = |at: &usize| is_small(*at) && bytes + all[*at].live <= segment_bytes;
        let Some(next) = neighbors.find(fits) else { return run };
        run = run.start.min(next)..run.end.max(next + 1);
        bytes += all[next].live;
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
    fn repaired_segment_is_written_again_first() {
        assert_eq!(chosen(&[(30, 270, Sound), (100, 0, Repaired)]), 1..2);
    }
}
