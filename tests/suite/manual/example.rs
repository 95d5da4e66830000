//! A command of the manual, and the output that the manual shows for it.

use anyhow::{Result, ensure};

use super::{GAP, Page, fits};

/// An `sh` block, and the `text` block after it.
pub(crate) struct Example {
    /// The page and line of the command, for messages.
    pub(crate) place: String,
    /// Number of the line with the opening fence.
    pub(crate) line: usize,
    /// The last heading before the command, with its `#` signs.
    pub(crate) heading: String,
    pub(crate) command: String,
    /// Empty if the page shows no output.
    shown: String,
}

impl Example {
    /// Returns the examples of a page, in order; at least one of them shows output.
    pub(crate) fn all(path: &str) -> Result<Vec<Example>> {
        let Page { blocks, .. } = Page::read(path)?;
        let mut examples = Vec::new();
        for (index, block) in blocks.iter().enumerate().filter(|(_, it)| it.language == "sh") {
            let output = blocks.get(index + 1).filter(|next| next.language == "text");
            examples.push(Example {
                place: format!("{path}:{}", block.line),
                line: block.line,
                heading: block.heading.clone(),
                command: block.text.clone(),
                shown: output.map(|output| output.text.clone()).unwrap_or_default(),
            });
        }
        ensure!(examples.iter().any(|it| !it.shown.is_empty()), "{path} shows no output");
        Ok(examples)
    }

    /// Checks that the command has printed what the page shows.
    pub(crate) fn check(&self, printed: &str) -> Result<()> {
        let Example { place, shown, .. } = self;
        ensure!(
            lines_fit(&Vec::from_iter(shown.lines()), &Vec::from_iter(printed.lines())),
            "{place} prints\n{printed}but the page shows\n{shown}"
        );
        Ok(())
    }
}

/// Returns whether each printed line fits a shown one. A line that is only a [`GAP`] stands for any
/// number of lines.
fn lines_fit(shown: &[&str], printed: &[&str]) -> bool {
    match shown {
        [] => printed.is_empty(),
        [first, rest @ ..] if first.chars().eq([GAP]) => {
            (0..=printed.len()).any(|skipped| lines_fit(rest, &printed[skipped..]))
        }
        [first, rest @ ..] => printed
            .split_first()
            .is_some_and(|(line, others)| fits(first, line) && lines_fit(rest, others)),
    }
}

#[test]
fn only_a_line_with_a_gap_stands_for_other_lines() {
    assert!(lines_fit(&["…", "b…", "…"], &["a", "a", "b1"]));
    assert!(!lines_fit(&["…", "b…", "…"], &["a", "c"]));
    assert!(!lines_fit(&["b…"], &["a", "b1"]));
    assert!(!lines_fit(&["b…"], &["b1", "c"]));
    assert!(!lines_fit(&["a", "b"], &["a"]));
}
