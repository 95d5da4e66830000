//! Rules for the layout of the repository.

use std::collections::BTreeSet;

use super::{Finding, SourceFile, Tree};

const TOP_LEVEL: &[&str] = &[
    "Cargo.lock",
    "Cargo.toml",
    "LICENSE",
    "README.md",
    "charts",
    "crates",
    "docs",
    "manifests",
    "proto",
    "tests",
];

/// The directories with crates. The README of each one lists its crates.
const CRATE_DIRECTORIES: &[&str] = &["crates/", "tests/"];

/// Checks that the top level has only the known entries.
pub(super) fn top_level(tree: &Tree) -> Vec<Finding> {
    let mut seen = BTreeSet::new();
    let mut findings = Vec::new();
    for file in &tree.files {
        let entry = file.path.split('/').next().unwrap_or_default();
        if !entry.starts_with('.') && !TOP_LEVEL.contains(&entry) && seen.insert(entry) {
            findings.push(file.finding(
                1,
                format!("nothing at the top level but {} and dotfiles", TOP_LEVEL.join(", ")),
                format!("`{entry}`"),
                "move it below one of these",
            ));
        }
    }
    findings
}

/// Checks that the README of each directory has one row for each of its crates, and no other row.
pub(super) fn code_map(tree: &Tree) -> Vec<Finding> {
    CRATE_DIRECTORIES.iter().flat_map(|directory| map_of(tree, directory)).collect()
}

fn map_of(tree: &Tree, directory: &str) -> Vec<Finding> {
    let path = format!("{directory}README.md");
    let Some(map) = tree.file(&path) else {
        return vec![Finding::at(&path, 1, "a map of the crates", "no such file", "restore it")];
    };
    let mut unlisted: BTreeSet<&str> = tree
        .crates
        .iter()
        .filter(|member| member.manifest.starts_with(directory))
        .map(|member| member.package.name.as_str())
        .collect();
    let mut findings = Vec::new();
    for (line, name) in listed_crates(map) {
        if !unlisted.remove(name) {
            findings.push(map.finding(
                line,
                format!("a crate in {directory} that has no earlier row"),
                format!("`{name}`"),
                "delete the row",
            ));
        }
    }
    findings.extend(unlisted.into_iter().map(|name| {
        map.finding(
            1,
            format!("a row for `{name}` in a table below `## Crates`"),
            "none",
            "add the crate's purpose and its allowed dependencies",
        )
    }));
    findings
}

/// Returns the crates in the first column of the tables below `## Crates`, with their line numbers.
fn listed_crates(map: &SourceFile) -> impl Iterator<Item = (usize, &str)> {
    map.lines()
        .skip_while(|(_, line)| *line != "## Crates")
        .skip(1)
        .take_while(|(_, line)| !line.starts_with("## "))
        .filter_map(|(number, line)| Some((number, line.strip_prefix("| [`")?.split('`').next()?)))
}

#[cfg(test)]
mod tests {
    use super::super::dependencies::tests::member;
    use super::super::tests::locations;
    use super::*;

    #[test]
    fn new_entry_at_the_top_is_found_once() {
        let tree = Tree::of(&[
            (".ci/run", ""),
            ("README.md", ""),
            ("crates/a/src/lib.rs", ""),
            ("notes/a.md", ""),
            ("notes/b.md", ""),
            ("justfile", ""),
        ]);
        assert_eq!(locations(&top_level(&tree)), ["notes/a.md:1", "justfile:1"]);
    }

    /// Returns a workspace with `raft` and `wal` in crates/, and `bench` in tests/.
    fn workspace(maps: &[(&str, &str)]) -> Tree {
        let mut tree = Tree::of(maps);
        tree.crates = ["raft", "wal", "bench"].map(|name| member(name, &[])).into();
        tree.crates[2].manifest = "tests/bench/Cargo.toml".to_owned();
        tree
    }

    #[test]
    fn maps_with_one_row_for_each_crate_pass() {
        let crates = "## Crates\n### A\n| [`raft`](a) |\n### B\n| [`wal`](b) |\n\
                      ## Rules\n| [`term`](c) |\n";
        let tests = "## Crates\n| [`bench`](a) |\n";
        let tree = workspace(&[("crates/README.md", crates), ("tests/README.md", tests)]);
        assert_eq!(code_map(&tree), []);
    }

    #[test]
    fn unknown_repeated_misplaced_and_missing_rows_are_found() {
        let crates =
            "## Crates\n| [`raft`](a) |\n| [`gone`](b) |\n| [`raft`](c) |\n| [`bench`](d) |\n";
        let findings = code_map(&workspace(&[("crates/README.md", crates)]));
        let found = Vec::from_iter(findings.iter().map(|it| (it.line, it.found.as_str())));
        assert_eq!(
            found,
            [(3, "`gone`"), (4, "`raft`"), (5, "`bench`"), (1, "none"), (1, "no such file")]
        );
        assert_eq!(findings[3].expected, "a row for `wal` in a table below `## Crates`");
        assert_eq!(findings[4].path, "tests/README.md");
    }
}
