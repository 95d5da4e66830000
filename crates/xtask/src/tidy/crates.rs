//! Rules for whole crates: their size and their explanation.

use super::{Crate, Finding, Tree};

/// A crate may hold one part in so many of the source.
const SHARE_DIVISOR: usize = 5;
/// Minimum lines of text in the comment that explains a crate.
const EXPLANATION_LINES_MIN: usize = 5;

/// Checks that no crate holds more than a fifth of the lines of Rust in `crates/*/src`.
pub(super) fn share(tree: &Tree) -> Vec<Finding> {
    let sizes: Vec<(&Crate, usize)> = tree
        .crates
        .iter()
        .filter(|member| is_below_crates(member))
        .map(|member| {
            let source = member.manifest.replace("Cargo.toml", "src/");
            let files = tree.rust().filter(|file| file.path.starts_with(&source));
            (member, files.map(|file| file.text.lines().count()).sum())
        })
        .collect();
    let total: usize = sizes.iter().map(|(_, lines)| lines).sum();
    sizes
        .iter()
        .filter(|(_, lines)| lines * SHARE_DIVISOR > total)
        .map(|(member, lines)| {
            Finding::at(
                &member.manifest,
                1,
                format!("a crate with at most a fifth of the {total} lines in crates/*/src"),
                format!("{lines} lines"),
                "move a part with a job of its own to a new crate",
            )
        })
        .collect()
}

/// Checks that every crate begins with an explanation. It is in `lib.rs`, which only the programs
/// below `tests/` may lack.
pub(super) fn explained(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for member in &tree.crates {
        let program = member.programs.first().filter(|_| !is_below_crates(member));
        let Some(root) = member.library.as_ref().or(program).and_then(|path| tree.file(path))
        else {
            let remedy = "move the code to a library, and explain it there";
            findings.push(Finding::at(&member.manifest, 1, "a lib.rs", "none", remedy));
            continue;
        };
        let comment = root.text.lines().map_while(|line| line.strip_prefix("//!"));
        let lines = comment.filter(|line| !line.is_empty()).count();
        if lines < EXPLANATION_LINES_MIN {
            findings.push(root.finding(
                1,
                format!("an explanation of at least {EXPLANATION_LINES_MIN} lines"),
                lines.to_string(),
                "say what the crate does, how its parts fit together, and where to start reading",
            ));
        }
    }
    findings
}

fn is_below_crates(member: &Crate) -> bool {
    member.manifest.starts_with("crates/")
}

#[cfg(test)]
mod tests {
    use super::super::dependencies::tests::member;
    use super::super::tests::locations;
    use super::*;

    #[test]
    fn crate_with_more_than_a_fifth_is_found() {
        let lines = |count: usize| "x\n".repeat(count);
        let mut tree = Tree::of(&[
            ("crates/a/src/lib.rs", &lines(20)),
            ("crates/a/src/data.txt", &lines(50)),
            ("crates/a/tests/long.rs", &lines(50)),
            ("crates/b/src/lib.rs", &lines(11)),
            ("crates/b/src/deep/part.rs", &lines(10)),
            ("crates/c/src/lib.rs", &lines(20)),
            ("crates/d/src/lib.rs", &lines(20)),
            ("crates/e/src/lib.rs", &lines(19)),
        ]);
        tree.crates = ["a", "b", "c", "d", "e"].map(|name| member(name, &[])).into();
        assert_eq!(locations(&share(&tree)), ["crates/b/Cargo.toml:1"]);
    }

    #[test]
    fn crate_without_an_explanation_is_found() {
        let explanation = "//! Text.\n".repeat(5);
        let mut tree = Tree::of(&[
            ("crates/long/src/lib.rs", &explanation),
            ("crates/short/src/lib.rs", &"//! Text.\n//!\n".repeat(4)),
            ("crates/program/src/main.rs", &explanation),
            ("tests/program/src/main.rs", &explanation),
        ]);
        let program = |directory: &str| Crate {
            manifest: format!("{directory}/Cargo.toml"),
            library: None,
            programs: vec![format!("{directory}/src/main.rs")],
            ..member("program", &[])
        };
        tree.crates = vec![
            member("long", &[]),
            member("short", &[]),
            program("crates/program"),
            program("tests/program"),
        ];
        assert_eq!(
            locations(&explained(&tree)),
            ["crates/short/src/lib.rs:1", "crates/program/Cargo.toml:1"]
        );
    }
}
