//! Random numbers without a seed, for new IDs and for jitter.

use std::hash::{BuildHasher, Hasher, RandomState};
use std::time::Duration;

/// Returns a random number. It is not suitable for secrets.
pub fn random() -> u64 {
    RandomState::new().build_hasher().finish()
}

/// Returns a random duration from half of `around` to one and a half times it.
pub fn jitter(around: Duration) -> Duration {
    const PARTS: u64 = 1024;
    let part = u32::try_from(random() % PARTS).expect("a part is small");
    around / 2 + around * part / u32::try_from(PARTS).expect("so are all parts")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn jitter_stays_around_the_given_duration() {
        let around = Duration::from_millis(100);
        for _ in 0..1000 {
            let time = jitter(around);
            assert!(around / 2 <= time && time < around * 3 / 2, "{time:?} around {around:?}");
        }
    }

    #[test]
    fn random_numbers_differ() {
        assert_ne!(random(), random());
    }
}
