//! Runs every script in `tests/scripts`. A directory is a topic, and a file shows one fact.
//!
//! Scripts contain their recorded output. After a change, `UPDATE_GOLDENFILES=1 cargo test -p raft`
//! records it again. Read the difference.

sim::script_tests! {
    run: sim::script::run,
    scripts_min: 80,
    topics:
    append commit conflict durability election flow heartbeat interaction joint lab learner lease
    membership partition prevote read restart snapshot transfer vote
}
