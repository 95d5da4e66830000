//! Rule for links in Markdown.

use super::{Finding, SourceFile, Tree};

/// Checks that relative links lead to files, directories and headings that exist.
pub(super) fn lead_somewhere(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for file in tree.files.iter().filter(|file| file.path.ends_with(".md")) {
        for (number, line) in text_lines(file) {
            for target in targets(line) {
                if let Some(missing) = missing(tree, file, target) {
                    findings.push(file.finding(
                        number,
                        "a link to something that exists",
                        format!("`{target}`"),
                        format!("{missing} does not exist; correct the link"),
                    ));
                }
            }
        }
    }
    findings
}

/// Returns the lines outside code blocks.
fn text_lines(file: &SourceFile) -> impl Iterator<Item = (usize, &str)> {
    let mut is_code = false;
    file.lines().filter(move |(_, line)| {
        let is_fence = line.trim_start().starts_with("```");
        is_code ^= is_fence;
        !is_code && !is_fence
    })
}

/// Returns the targets of links and pictures in a line, without those outside this repository.
fn targets(line: &str) -> impl Iterator<Item = &str> {
    line.split("](")
        .skip(1)
        .filter_map(|rest| rest.split([')', ' ']).next())
        .filter(|target| !target.contains(':'))
}

/// Describes the missing target of a link in this file; `None` if the target exists.
fn missing(tree: &Tree, file: &SourceFile, target: &str) -> Option<String> {
    let (path, heading) = target.split_once('#').unwrap_or((target, ""));
    let path = if path.is_empty() { file.path.clone() } else { resolve(&file.path, path) };
    let below = format!("{path}/");
    if !tree.paths.contains(&path) && !tree.paths.iter().any(|other| other.starts_with(&below)) {
        return Some(format!("file {path}"));
    }
    let page = tree.file(&path).filter(|page| !heading.is_empty() && page.path.ends_with(".md"))?;
    let is_there = text_lines(page).any(|(_, line)| anchor(line).is_some_and(|own| own == heading));
    (!is_there).then(|| format!("heading #{heading} in {path}"))
}

/// Resolves a relative link in the file `from`.
fn resolve(from: &str, link: &str) -> String {
    let mut parts: Vec<&str> = from.split('/').collect();
    parts.pop();
    for part in link.split('/') {
        match part {
            "" | "." => {}
            ".." => {
                parts.pop();
            }
            name => parts.push(name),
        }
    }
    parts.join("/")
}

/// Returns the anchor of a heading; `None` if the line is not a heading.
fn anchor(line: &str) -> Option<String> {
    let text = line.trim_start_matches('#').strip_prefix(' ').filter(|_| line.starts_with('#'))?;
    let kept = text.trim().to_lowercase().replace(' ', "-");
    Some(kept.chars().filter(|c| c.is_alphanumeric() || "-_".contains(*c)).collect())
}

#[cfg(test)]
mod tests {
    use super::super::tests::locations;
    use super::*;

    #[test]
    fn link_to_nothing_is_found() {
        let tree = Tree::of(&[
            (
                "docs/a.md",
                "[b](b.md)\n[c](c.md), ![p](../p.png)\n[s](../src/) [w](https://x.y/z)\n",
            ),
            ("docs/b.md", "```text\n[no link](nowhere.md)\n```\n"),
            ("src/lib.rs", "[not markdown](nowhere.md)\n"),
        ]);
        assert_eq!(locations(&lead_somewhere(&tree)), ["docs/a.md:2", "docs/a.md:2"]);
    }

    #[test]
    fn link_to_a_heading_that_is_gone_is_found() {
        let text = "# Add a flag\n\n## `--quota`: what it does\n\n[1](#add-a-flag)\n\
                    [2](a.md#--quota-what-it-does)\n[3](#gone)\n";
        let findings = lead_somewhere(&Tree::of(&[("a.md", text)]));
        assert_eq!(locations(&findings), ["a.md:7"]);
        assert_eq!(findings[0].remedy, "heading #gone in a.md does not exist; correct the link");
    }
}
