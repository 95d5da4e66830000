//! `cargo xtask tidy`: checks the rules of `docs/CONTRIBUTING.md` and `crates/README.md` that a
//! program can check.
//!
//! A rule is a function from the [`Tree`] to a list of findings. Each rule is tested on small
//! strings that break it.

mod circles;
mod crates;
mod dependencies;
mod imports;
mod layout;
mod links;
mod planted;
mod rust;
mod settings;
mod text;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::process::ExitCode;

use anyhow::{Context, Result};

use crate::workspace::{Package, Workspace};

/// The files and crates that the rules check.
#[derive(Default)]
struct Tree {
    /// Text files, sorted by path.
    files: Vec<SourceFile>,
    /// Paths of all files, text or not.
    paths: BTreeSet<String>,
    crates: Vec<Crate>,
}

/// A text file.
struct SourceFile {
    /// Path, relative to the root of the workspace.
    path: String,
    text: String,
}

/// A crate of the workspace.
struct Crate {
    package: Package,
    /// Path of the manifest, relative to the root.
    manifest: String,
    /// Path of the library's root file, relative to the root.
    library: Option<String>,
    /// Paths of the programs' root files, relative to the root.
    programs: Vec<String>,
}

/// A violation of a rule.
#[derive(Debug, PartialEq, Eq)]
struct Finding {
    path: String,
    /// Line number, from 1. It is 1 if the whole file is meant.
    line: usize,
    expected: String,
    found: String,
    /// How to fix it.
    remedy: String,
}

/// A rule with its name.
type Rule = (&'static str, fn(&Tree) -> Vec<Finding>);

const RULES: &[Rule] = &[
    ("dependencies", dependencies::edges),
    ("outside dependencies", dependencies::outside),
    ("module circles", circles::none),
    ("crate size", crates::share),
    ("crate explained", crates::explained),
    ("top level", layout::top_level),
    ("code map", layout::code_map),
    ("lints inherited", settings::lints_inherited),
    ("unsafe forbidden", settings::unsafe_forbidden),
    ("shared clippy lines", settings::shared_clippy_lines),
    ("columns", text::columns),
    ("blanks", text::blanks),
    ("absolute paths", text::absolute_paths),
    ("wording", text::wording),
    ("links", links::lead_somewhere),
    ("file header", rust::header),
    ("file length", rust::length),
    ("unfinished code", rust::unfinished),
    ("invariants asserted", rust::invariants),
    ("planted bugs fit", planted::fit),
];

/// Checks all rules and prints every finding.
pub(crate) fn run(workspace: &Workspace) -> Result<ExitCode> {
    let tree = Tree::read(workspace)?;
    let mut broken = 0;
    for (name, rule) in RULES {
        for finding in rule(&tree) {
            println!("{finding} [{name}]");
            broken += 1;
        }
    }
    println!("tidy: assertions outside tests: {}", tree.assertions());
    if broken > 0 {
        println!("tidy: {broken} problems found");
        return Ok(ExitCode::FAILURE);
    }
    println!("tidy: {} files pass {} rules", tree.files.len(), RULES.len());
    Ok(ExitCode::SUCCESS)
}

impl Tree {
    fn read(workspace: &Workspace) -> Result<Tree> {
        let mut files = Vec::new();
        let mut paths = BTreeSet::new();
        for path in workspace.files()? {
            let bytes = std::fs::read(workspace.root.join(&path))
                .with_context(|| format!("cannot read {path}"))?;
            paths.insert(path.clone());
            // Binary files are not checked.
            if let Ok(text) = String::from_utf8(bytes) {
                files.push(SourceFile { path, text });
            }
        }
        let crates = workspace
            .packages
            .iter()
            .map(|package| Crate {
                package: package.clone(),
                manifest: workspace.manifest_of(package),
                library: workspace.roots_of(package, "lib").pop(),
                programs: workspace.roots_of(package, "bin"),
            })
            .collect();
        Ok(Tree { files, paths, crates })
    }

    fn file(&self, path: &str) -> Option<&SourceFile> {
        self.files.iter().find(|file| file.path == path)
    }

    fn rust(&self) -> impl Iterator<Item = &SourceFile> {
        self.files.iter().filter(|file| file.path.ends_with(".rs"))
    }

    /// Counts assertions and functions of each crate, without tests. This is for information, not a
    /// rule.
    fn assertions(&self) -> String {
        let mut counts: BTreeMap<&str, (usize, usize)> = BTreeMap::new();
        for file in self.rust() {
            let mut parts = file.path.split('/');
            let (Some("crates"), Some(name), Some("src")) =
                (parts.next(), parts.next(), parts.next())
            else {
                continue;
            };
            let (assertions, functions) = counts.entry(name).or_default();
            for line in rust::product_lines(file) {
                *assertions += usize::from(rust::asserts(line));
                *functions += usize::from(line.contains("fn ") && line.contains('('));
            }
        }
        let counts: Vec<String> = counts
            .iter()
            .map(|(name, (assertions, functions))| {
                format!("{name} {assertions} in {functions} functions")
            })
            .collect();
        counts.join(", ")
    }
}

impl SourceFile {
    /// Returns the lines with their numbers, from 1.
    fn lines(&self) -> impl Iterator<Item = (usize, &str)> {
        self.text.lines().enumerate().map(|(index, line)| (index + 1, line))
    }

    /// Returns a finding at a line of this file.
    fn finding(
        &self,
        line: usize,
        expected: impl Into<String>,
        found: impl Into<String>,
        remedy: impl Into<String>,
    ) -> Finding {
        Finding::at(&self.path, line, expected, found, remedy)
    }
}

impl Finding {
    fn at(
        path: &str,
        line: usize,
        expected: impl Into<String>,
        found: impl Into<String>,
        remedy: impl Into<String>,
    ) -> Finding {
        Finding {
            path: path.to_owned(),
            line,
            expected: expected.into(),
            found: found.into(),
            remedy: remedy.into(),
        }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Finding { path, line, expected, found, remedy } = self;
        write!(f, "{path}:{line}: expected {expected}, found {found}; {remedy}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Tree {
        /// Creates a tree of files, each given as path and text.
        pub(super) fn of(files: &[(&str, &str)]) -> Tree {
            let paths = files.iter().map(|(path, _)| (*path).to_owned()).collect();
            let files = files
                .iter()
                .map(|(path, text)| SourceFile {
                    path: (*path).to_owned(),
                    text: (*text).to_owned(),
                })
                .collect();
            Tree { files, paths, crates: Vec::new() }
        }
    }

    /// Returns the locations of findings, as `path:line`.
    pub(super) fn locations(findings: &[Finding]) -> Vec<String> {
        findings.iter().map(|finding| format!("{}:{}", finding.path, finding.line)).collect()
    }

    #[test]
    fn finding_says_where_what_and_what_to_do() {
        let finding = Finding::at("a.rs", 3, "at most 100 columns", "104", "break the line");
        assert_eq!(
            finding.to_string(),
            "a.rs:3: expected at most 100 columns, found 104; break the line"
        );
    }

    #[test]
    fn assertions_are_counted_by_crate_without_tests() {
        let tree = Tree::of(&[
            ("crates/a/src/lib.rs", "fn f() {\n    assert!(x);\n    debug_assert_eq!(y, z);\n}\n"),
            ("crates/a/src/b.rs", "fn g() {}\n#[cfg(test)]\nmod tests {\n    assert!(x);\n}\n"),
            ("crates/a/tests/t.rs", "assert!(x);\n"),
        ]);
        assert_eq!(tree.assertions(), "a 2 in 2 functions");
    }
}
