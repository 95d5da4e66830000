//! Runs every script under `tests/scripts`. Each directory is a topic, and each file shows one
//! fact.
//!
//! Scripts contain their recorded output. After a change, run `UPDATE_GOLDENFILES=1 cargo test -p
//! replica` to record it again, and read the difference.

sim::script_tests! {
    run: crate::script::run,
    scripts_min: 60,
    topics:
    apply birth checkpoint forward lease membership quota read restart snapshot space transfer write
}
