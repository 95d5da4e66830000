//! The seeds of random tests: always the same in the gate, and new ones in `cargo xtask soak`.
//!
//! The gate must give the same verdict for the same commit, so no test draws a seed itself. The
//! soak runs a test in many rounds instead, and passes the number of the round.
//!
//! A model takes its seeds from [`range`], and has a row in `MODELS` of xtask's module `testing`.
//! Checks of what its seeds have reached must hold for every round.

use std::ops::Range;

/// Returns `fixed`. With `TESTS_ROUND=N`, returns the Nth range of the same length after it.
///
/// # Panics
///
/// If the variable is not a number.
pub fn range(fixed: Range<u64>) -> Range<u64> {
    let round = std::env::var("TESTS_ROUND");
    of_round(fixed, round.map_or(0, |text| text.parse().expect("TESTS_ROUND is a number")))
}

fn of_round(fixed: Range<u64>, round: u32) -> Range<u64> {
    let shift = (fixed.end - fixed.start) * u64::from(round);
    fixed.start + shift..fixed.end + shift
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rounds_share_no_seed() {
        assert_eq!([0, 1, 2].map(|round| of_round(1..4, round)), [1..4, 4..7, 7..10]);
    }
}
