//! Which command runs a Rust test. The name of the test's module says so.
//!
//! The modules of higher levels are compiled only with the feature `all-levels`. So plain
//! `cargo test` has no test that needs a tool or root.

/// Cargo's option that compiles the tests of all levels.
pub(crate) const ALL_LEVELS: &str = "--features=all-levels";

/// The level of a test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Level {
    /// `cargo xtask test`: needs no tool and no root.
    First,
    /// Every run of `cargo xtask ci`.
    Gate,
    /// The same, with the program of the previous release.
    Upgrade,
    /// The same, with the machine to itself.
    Alone,
    /// The group `storage`.
    Storage,
    /// The group `clients`.
    Clients,
    /// `cargo xtask soak`.
    Soak,
}

/// Prefix of the tests that need the machine to themselves.
const ALONE: &str = "alone_";

/// What a part of a test's path begins with, and its level. The first match counts.
const MARKS: [(&str, Level); 6] = [
    ("soak::", Level::Soak),
    ("group_storage::", Level::Storage),
    ("group_clients::", Level::Clients),
    ("previous_release::", Level::Upgrade),
    (ALONE, Level::Alone),
    ("gate::", Level::Gate),
];

impl Level {
    /// Returns the level of a test with this path.
    pub fn of(test: &str) -> Level {
        let found = MARKS.iter().find(|(mark, _)| has_mark(test, mark));
        found.map_or(Level::First, |(_, level)| *level)
    }
}

/// Returns whether no other test may run beside this one.
pub fn runs_alone(test: &str) -> bool {
    has_mark(test, ALONE)
}

fn has_mark(test: &str, mark: &str) -> bool {
    // Unit tests have no marks, whatever the modules of the product are called.
    let has = |part: &str| format!("::{test}").contains(&format!("::{part}"));
    has(mark) && !has("tests::")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn module_gives_the_level() {
        for (test, level) in [
            ("process::crashes::leader_is_killed", Level::First),
            ("process::delegate::gate_is_left_alone_here", Level::First),
            ("users::gate::tests::waits", Level::First),
            ("gate::calm", Level::Gate),
            ("process::gate::alone_memory", Level::Alone),
            ("process::soak::alone_memory", Level::Soak),
            ("cli::previous_release::recordings", Level::Upgrade),
            ("page::group_clients::keys", Level::Clients),
        ] {
            assert_eq!(Level::of(test), level, "{test}");
        }
    }
}
