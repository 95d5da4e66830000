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
const MAP: &str = "docs/internals/architecture.md";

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

/// Checks that the map lists every existing crate under "Crates", and only future crates under "To
/// come".
pub(super) fn code_map(tree: &Tree) -> Vec<Finding> {
    let Some(map) = tree.file(MAP) else {
        return vec![Finding::at(MAP, 1, "a map of the crates", "no such file", "restore it")];
    };
    let listed = crates_below(map, "## Crates");
    let to_come = crates_below(map, "## To come");
    let mut findings = Vec::new();
    for member in &tree.crates {
        let name = &member.package.name;
        if !listed.iter().any(|(_, listed)| listed == name) {
            findings.push(map.finding(
                1,
                format!("a row for `{name}` in the table below `## Crates`"),
                "none",
                "add the crate's purpose and its allowed dependencies",
            ));
        }
    }
    let exists = |name: &str| tree.crates.iter().any(|member| member.package.name == name);
    for (line, name) in listed.iter().filter(|(_, name)| !exists(name)) {
        findings.push(map.finding(
            *line,
            "a crate that exists",
            format!("`{name}`"),
            "move the row below `## To come`, or delete it",
        ));
    }
    for (line, name) in to_come.iter().filter(|(_, name)| exists(name)) {
        findings.push(map.finding(
            *line,
            "a crate that does not exist yet",
            format!("`{name}`"),
            "move the row below `## Crates`",
        ));
    }
    findings
}

/// Checks that the table at the start of the map puts every crate into one group.
pub(super) fn groups(tree: &Tree) -> Vec<Finding> {
    let Some(map) = tree.file(MAP) else { return Vec::new() };
    let start = map.text.lines().take_while(|line| !line.starts_with("## "));
    let last_column: String = start.filter_map(|line| line.rsplit('|').nth(1)).collect();
    let mut findings = Vec::new();
    for member in &tree.crates {
        let name = format!("`{}`", member.package.name);
        let count = last_column.matches(&name).count();
        if count != 1 {
            let expected = format!("{name} in one group");
            findings.push(map.finding(1, expected, count.to_string(), "correct the first table"));
        }
    }
    findings
}

/// Returns the crates in the first column of the table below `heading`.
fn crates_below(map: &SourceFile, heading: &str) -> Vec<(usize, String)> {
    map.lines()
        .skip_while(|(_, line)| *line != heading)
        .skip(1)
        .take_while(|(_, line)| !line.starts_with("## "))
        .filter_map(|(number, line)| {
            let name = line.strip_prefix("| `")?.split('`').next()?;
            Some((number, name.to_owned()))
        })
        .collect()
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

    #[test]
    fn crate_in_no_group_or_in_two_is_found() {
        let map = "| A | `raft`, `wal` |\n| B | `wal` |\n## Crates\n| `raft` | `sim` |\n";
        let mut tree = Tree::of(&[(MAP, map)]);
        tree.crates = ["raft", "sim", "wal"].map(|name| member(name, &[])).into();
        let expected = Vec::from_iter(groups(&tree).into_iter().map(|it| it.expected));
        assert_eq!(expected, ["`sim` in one group", "`wal` in one group"]);
    }

    #[test]
    fn map_that_differs_from_the_crates_is_found() {
        let map = "# Map\n## Crates\n| `raft` | x |\n| `gone` | x |\n\n## To come\n\
                   | `sim` | x |\n| `wal` | x |\n## Glossary\n| `term` | x |\n";
        let mut tree = Tree::of(&[(MAP, map)]);
        tree.crates = vec![member("raft", &[]), member("sim", &[])];
        let findings = code_map(&tree);
        assert_eq!(locations(&findings), [1, 4, 7].map(|line| format!("{MAP}:{line}")));
        assert_eq!(findings[0].expected, "a row for `sim` in the table below `## Crates`");
        assert_eq!(findings[1].found, "`gone`");
        assert_eq!(findings[2].found, "`sim`");
    }
}
