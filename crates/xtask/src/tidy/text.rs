//! Rules for lines of text.

use super::{Finding, Tree};

const COLUMNS_MAX: usize = 100;

/// Files in which trailing whitespace and tabs are not allowed. Recorded output is excluded.
const WRITTEN_BY_HAND: &[&str] =
    &[".rs", ".toml", ".md", ".yaml", ".yml", ".proto", ".mutant", ".html", ".js", ".css"];

/// Checks that lines of Rust have at most 100 characters.
pub(super) fn columns(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for file in tree.rust() {
        for (number, line) in file.lines() {
            let columns = line.chars().count();
            if columns > COLUMNS_MAX {
                findings.push(file.finding(
                    number,
                    format!("at most {COLUMNS_MAX} columns"),
                    columns.to_string(),
                    "break the line",
                ));
            }
        }
    }
    findings
}

/// Checks for trailing whitespace and tabs.
pub(super) fn blanks(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for file in &tree.files {
        if !WRITTEN_BY_HAND.iter().any(|end| file.path.ends_with(end)) {
            continue;
        }
        for (number, line) in file.lines() {
            if line.ends_with(char::is_whitespace) {
                findings.push(file.finding(
                    number,
                    "no trailing whitespace",
                    "some",
                    "remove them",
                ));
            }
            if line.contains('\t') {
                findings.push(file.finding(number, "spaces", "a tab", "write \\t or spaces"));
            }
        }
    }
    findings
}

/// Checks for absolute paths that exist only on one machine.
pub(super) fn absolute_paths(tree: &Tree) -> Vec<Finding> {
    // Split in two, so that this file does not break its own rule.
    const DIRECTORIES: &[&str] =
        &[concat!("/", "work"), concat!("/", "root"), concat!("/", "home"), concat!("/", "Users")];
    let mut findings = Vec::new();
    for file in &tree.files {
        for (number, line) in file.lines() {
            for directory in DIRECTORIES {
                if has_path_below(line, directory) {
                    findings.push(file.finding(
                        number,
                        "no absolute path of one machine",
                        format!("a path below {directory}"),
                        "make it relative to the root of the workspace",
                    ));
                }
            }
        }
    }
    findings
}

/// Checks for phrases that this project writes differently.
pub(super) fn wording(tree: &Tree) -> Vec<Finding> {
    // Split in two, so that this file does not break its own rule.
    const REFUSED: &str = concat!("Tells", " whether");
    let mut findings = Vec::new();
    for file in tree.rust() {
        for (number, _) in file.lines().filter(|(_, line)| line.contains(REFUSED)) {
            let found = format!("\"{REFUSED}\"");
            findings.push(file.finding(number, "\"Returns whether\"", found, "replace it"));
        }
    }
    findings
}

/// Returns whether the line contains a path that begins with `directory`.
fn has_path_below(line: &str, directory: &str) -> bool {
    line.match_indices(directory).any(|(at, _)| {
        let continues = |c: char| c.is_alphanumeric() || "_-.~}/".contains(c);
        let begins = !line[..at].ends_with(continues);
        let below = line[at + directory.len()..].starts_with('/');
        let ends = !line[at + directory.len()..].starts_with(continues);
        begins && (below || ends)
    })
}

#[cfg(test)]
mod tests {
    use super::super::tests::locations;
    use super::*;

    #[test]
    fn long_line_is_found_by_characters_not_bytes() {
        let long = "x".repeat(101);
        let text = format!("{}\n{long}\n", "─".repeat(100));
        let tree = Tree::of(&[("a.rs", &text), ("a.md", &long)]);
        assert_eq!(locations(&columns(&tree)), ["a.rs:2"]);
    }

    #[test]
    fn blanks_and_tabs_are_found_in_what_is_written_by_hand() {
        let text = "fine\nends \n\tstarts\n";
        let tree = Tree::of(&[("a.rs", text), ("crates/raft/tests/scripts/recorded", text)]);
        assert_eq!(locations(&blanks(&tree)), ["a.rs:2", "a.rs:3"]);
    }

    #[test]
    fn refused_phrase_is_found() {
        let text = concat!("/// Returns whether.\n/// Tells", " whether it is so.\n");
        assert_eq!(locations(&wording(&Tree::of(&[("a.rs", text)]))), ["a.rs:2"]);
    }

    #[test]
    fn path_of_one_machine_is_found() {
        for text in
            [concat!("cd /", "root/x"), concat!("see `/", "home/me`"), concat!("\"/", "work\"")]
        {
            let tree = Tree::of(&[("README.md", text)]);
            assert_eq!(locations(&absolute_paths(&tree)), ["README.md:1"], "{text}");
        }
    }

    #[test]
    fn path_that_only_looks_like_one_is_left_alone() {
        let text = concat!(
            "https://example.com/",
            "home/x\n$HOME/",
            "work/x\n../",
            "work/x\n/",
            "rooted\n"
        );
        let tree = Tree::of(&[("README.md", text)]);
        assert_eq!(absolute_paths(&tree), []);
    }
}
