//! Escapes text from users and from other processes, so that it is safe to print.

use std::borrow::Cow;
use std::path::Path;

/// Escapes characters that a terminal interprets, as in `\u{1b}`: control characters, and
/// characters that change the direction of text.
#[must_use]
pub fn escaped(text: &str) -> Cow<'_, str> {
    if !text.contains(is_interpreted) {
        return Cow::Borrowed(text);
    }
    let escape = |c: char| match is_interpreted(c) {
        true => c.escape_default().to_string(),
        false => c.to_string(),
    };
    Cow::Owned(text.chars().map(escape).collect())
}

/// Returns a path as text that is safe to print.
pub fn escaped_path(path: &Path) -> String {
    escaped(&path.to_string_lossy()).into_owned()
}

fn is_interpreted(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn terminals_get_no_control_characters() {
        assert_eq!(escaped("café — ok"), "café — ok");
        assert_eq!(escaped("\u{1b}[31mred\n\u{9b}0m"), "\\u{1b}[31mred\\n\\u{9b}0m");
        assert_eq!(escaped("a\u{202e}b"), "a\\u{202e}b");
    }
}
