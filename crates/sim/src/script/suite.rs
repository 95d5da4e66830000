//! Turns a directory of scripts into tests. Each subdirectory is a topic, and each file shows one
//! fact.

use std::path::{Path, PathBuf};

use anyhow::Result;

/// Maximum number of lines in a script. A longer one should be split.
const LINES_MAX: usize = 100;

/// Declares a test for each topic below the calling crate's `tests/scripts`, and one that checks
/// the directory.
///
/// `run` runs one script. `scripts_min` is the minimum number of scripts, to notice if some are not
/// found.
#[macro_export]
macro_rules! script_tests {
    (run: $run:path, scripts_min: $scripts_min:literal, topics: $($topic:ident)*) => {
        const SUITE: $crate::script::Suite = $crate::script::Suite {
            root: concat!(env!("CARGO_MANIFEST_DIR"), "/tests/scripts"),
            topics: &[$(stringify!($topic)),*],
            scripts_min: $scripts_min,
            run: $run,
        };

        $(#[test]
        fn $topic() {
            SUITE.run_topic(stringify!($topic));
        })*

        #[test]
        fn every_script_belongs_to_a_topic_and_is_short() {
            SUITE.check_directory();
        }
    };
}

/// The scripts of a crate: see [`script_tests`].
#[derive(Clone, Copy, Debug)]
pub struct Suite {
    /// Directory of the topics.
    pub root: &'static str,
    /// Names of the topics, sorted.
    pub topics: &'static [&'static str],
    /// Minimum number of scripts.
    pub scripts_min: usize,
    /// Runs one script.
    pub run: fn(&Path) -> Result<()>,
}

impl Suite {
    /// Runs all scripts of a topic.
    ///
    /// # Panics
    ///
    /// Some fail. The message lists all of them.
    pub fn run_topic(&self, topic: &str) {
        let scripts = entries(&Path::new(self.root).join(topic));
        let errors = scripts.iter().filter_map(|path| (self.run)(path).err());
        let failures: Vec<String> = errors.map(|error| format!("{error:#}")).collect();
        assert!(failures.is_empty(), "{} scripts fail:\n{}", failures.len(), failures.join("\n"));
    }

    /// Checks that every script belongs to a topic, states its fact and is short.
    ///
    /// # Panics
    ///
    /// One does not, or there are too few.
    pub fn check_directory(&self) {
        let topics = entries(Path::new(self.root));
        let names: Vec<_> = topics.iter().filter_map(|path| path.file_name()).collect();
        assert_eq!(names, self.topics, "each directory must be among the topics, in order");
        let scripts: Vec<PathBuf> = topics.iter().flat_map(|topic| entries(topic)).collect();
        assert!(scripts.len() >= self.scripts_min, "there are only {} scripts", scripts.len());
        for path in scripts {
            let text = std::fs::read_to_string(&path).expect("a script can be read");
            let name = path.display();
            assert!(text.starts_with("# "), "{name} must start with a comment on its fact");
            assert!(text.lines().count() <= LINES_MAX, "{name} is too long: split it");
        }
    }
}

/// Returns the paths in a directory, sorted.
fn entries(directory: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(directory).expect("the directory of scripts is there");
    let mut paths: Vec<PathBuf> =
        entries.map(|entry| entry.expect("the directory can be read").path()).collect();
    paths.sort();
    paths
}
