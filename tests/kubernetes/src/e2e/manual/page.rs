//! Reads the commands of a page, and decides whether their output is the one that the page shows.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, anyhow, ensure};

/// Stands for any text in shown output.
const GAP: char = '…';

/// Replaces a value that differs between runs.
const MASK: char = '#';

/// Number of hexadecimal digits in the shortest ID.
const ID_DIGITS_MIN: usize = 8;

/// A page of the manual.
pub(in crate::e2e) struct Page {
    text: String,
}

/// A `sh` block, and the `text` block that follows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::e2e) struct Step {
    pub(super) commands: String,
    shown: Option<String>,
}

impl Page {
    pub(in crate::e2e) fn read(workspace: &Path, name: &str) -> Result<Page> {
        let text = fs::read_to_string(workspace.join("docs").join(name));
        Ok(Page { text: text.with_context(|| format!("cannot read docs/{name}"))? })
    }

    /// Returns the page with a value of its examples replaced by that of the test.
    pub(in crate::e2e) fn with(&self, example: &str, actual: &str) -> Page {
        Page { text: self.text.replace(example, actual) }
    }

    pub(super) fn contains(&self, text: &str) -> bool {
        self.text.contains(text)
    }

    /// Returns the steps below a heading. Fails unless there are `N`, so that none is left out.
    pub(in crate::e2e) fn steps<const N: usize>(&self, heading: &str) -> Result<[Step; N]> {
        let blocks = self.blocks(heading)?;
        let mut steps = Vec::new();
        for (index, (_, commands)) in blocks.iter().enumerate().filter(|(_, it)| it.0 == "sh") {
            let next = blocks.get(index + 1).filter(|(language, _)| *language == "text");
            let shown = next.map(|(_, text)| text.clone());
            steps.push(Step { commands: commands.clone(), shown });
        }
        let count = steps.len();
        steps.try_into().map_err(|_| anyhow!("{heading:?} has {count} steps instead of {N}"))
    }

    /// Returns the first block of a language below a heading.
    pub(super) fn file(&self, heading: &str, language: &str) -> Result<String> {
        let found = self.blocks(heading)?.into_iter().find(|(own, _)| *own == language);
        Ok(found.with_context(|| format!("{heading:?} has no {language} block"))?.1)
    }

    /// Returns the language and the text of each code block between a heading and the next one.
    fn blocks(&self, heading: &str) -> Result<Vec<(&str, String)>> {
        let mut lines = self.text.lines();
        let is_heading = |line: &str| line.split_once("# ").is_some_and(|it| it.1 == heading);
        ensure!(lines.any(is_heading), "the page has no heading {heading:?}");
        let mut blocks = Vec::new();
        while let Some(line) = lines.next().filter(|line| !line.starts_with('#')) {
            let Some(language) = line.trim_start().strip_prefix("```") else { continue };
            let indent = &line[..line.len() - line.trim_start().len()];
            let inside = lines.by_ref().take_while(|line| line.trim() != "```");
            let text = inside.flat_map(|line| [line.strip_prefix(indent).unwrap_or(line), "\n"]);
            blocks.push((language, text.collect()));
        }
        Ok(blocks)
    }
}

impl Step {
    /// Fails unless the commands have printed what the page shows, if it shows any output.
    pub(super) fn compare(&self, printed: &str) -> Result<()> {
        let Step { commands, shown: Some(shown) } = self else { return Ok(()) };
        ensure!(
            fits(&normalized(shown), &normalized(printed)),
            "these commands:\n{commands}print:\n{printed}\nbut the page shows:\n{shown}"
        );
        Ok(())
    }
}

/// Joins all lines, and masks IDs, times and numbers of several digits. The width of these values
/// decides where the plugin breaks lines and how it pads columns, so white space must not count.
fn normalized(text: &str) -> String {
    let mut result = String::new();
    for piece in text.split_inclusive(|c: char| !c.is_ascii_alphanumeric()) {
        let word = piece.trim_end_matches(|c: char| !c.is_ascii_alphanumeric());
        let is_number = word.len() > 1 && word.contains(|c: char| c.is_ascii_digit());
        let is_id = word.len() >= ID_DIGITS_MIN && word.chars().all(|c| c.is_ascii_hexdigit());
        if is_number || is_id {
            // The parts of a time become one mask, because its fraction is optional.
            let before = result.strip_suffix(['-', ':', '.']).and_then(|it| it.strip_suffix(MASK));
            result.truncate(before.map_or(result.len(), str::len));
            result.push(MASK);
        } else {
            result.push_str(word);
        }
        result.push_str(&piece[word.len()..]);
    }
    result.split_whitespace().collect()
}

/// Returns whether `text` equals `pattern`, in which each [`GAP`] stands for any text.
fn fits(pattern: &str, text: &str) -> bool {
    let Some((first, rest)) = pattern.split_once(GAP) else { return pattern == text };
    let (middle, last) = rest.rsplit_once(GAP).unwrap_or(("", rest));
    let inside = text.strip_prefix(first).and_then(|text| text.strip_suffix(last));
    let after = |text: &'_ str, part| text.find(part).map(|at| at + str::len(part));
    inside.is_some_and(|inside| {
        middle.split(GAP).try_fold(0, |at, part| Some(at + after(&inside[at..], part)?)).is_some()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn accepts(shown: &str, printed: &str) -> bool {
        Step { commands: String::new(), shown: Some(shown.to_owned()) }.compare(printed).is_ok()
    }

    #[test]
    fn times_ids_and_line_breaks_may_differ() {
        let shown = "revert-1e427ba7: 3 keys of\n  2027-01-04T19:31:04.333Z, 6s ago";
        assert!(accepts(shown, "revert-abcdefab: 3 keys\r\n of 2031-11-30T03:00:00Z, 12m ago"));
    }

    #[test]
    fn words_and_small_numbers_must_be_equal() {
        assert!(!accepts("3 keys on shop-2", "2 keys on shop-2"));
        assert!(!accepts("3 keys on shop-2", "3 keys on shop-1"));
        assert!(!accepts("Healthy", "Healthy, but"));
    }

    #[test]
    fn gap_stands_for_any_text_but_keeps_the_order() {
        assert!(accepts("…\none\n…\ntwo\n…", "one two"));
        assert!(accepts("one\n…\ntwo", "one … waiting two"));
        assert!(!accepts("…\none\n…\ntwo\n…", "two one"));
        assert!(!accepts("one\n…\none", "one"));
    }

    #[test]
    fn steps_end_at_the_next_heading() -> Result<()> {
        let text = "## A\n1. x\n   ```sh\n   a\n   ```\n   ```text\n   b\n   ```\n\
                    ```sh\n# c\n```\n### B\n```sh\nd\n```\n";
        let page = Page { text: text.to_owned() };
        let first = Step { commands: "a\n".to_owned(), shown: Some("b\n".to_owned()) };
        let second = Step { commands: "# c\n".to_owned(), shown: None };
        assert_eq!(page.steps("A")?, [first, second]);
        assert!(page.steps::<1>("A").is_err());
        Ok(())
    }
}
