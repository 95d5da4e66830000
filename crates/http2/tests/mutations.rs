//! The fuzz target, on the frames of a real client with a few bytes changed.

use fastrand::Rng;

use crate::client::converse;
use crate::oracle::compare;

const PREFACE_BYTES: usize = 24;

#[test]
fn changed_frames_are_read_as_by_h2() {
    let mut accepted = 0;
    for seed in seeds::range(0..100) {
        let mut rng = Rng::with_seed(seed);
        let frames = converse(&mut rng, 4, 50).split_off(PREFACE_BYTES);
        assert_eq!(compare(&frames, 7), 4, "seed {seed}");
        for _ in 0..20 {
            let mut changed = frames.clone();
            for _ in 0..rng.usize(1..4) {
                changed[rng.usize(..frames.len())] ^= 1 << rng.u8(..8);
            }
            accepted += compare(&changed, rng.usize(20..500));
        }
    }
    assert!(2000 < accepted, "only {accepted} requests were compared");
}
