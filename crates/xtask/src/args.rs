//! Arguments of a subcommand.

use anyhow::{Context, Result, bail, ensure};

/// Arguments that have not been parsed yet. Options are taken out by name; the remaining words are
/// names, or are passed to another program unchanged.
pub struct Args {
    words: Vec<String>,
    /// All options that the subcommand asked for, given or not. The error for an unknown option
    /// lists them.
    known: Vec<&'static str>,
}

impl Args {
    /// Creates the arguments from the words after the subcommand.
    pub fn new(words: Vec<String>) -> Args {
        Args { words, known: Vec::new() }
    }

    /// Takes out the option `name`, and returns whether it was given.
    pub fn take_switch(&mut self, name: &'static str) -> bool {
        self.known.push(name);
        let before = self.words.len();
        self.words.retain(|word| word != name);
        self.words.len() < before
    }

    /// Takes out the option `name` and the number after it, which must be at least 1. Returns
    /// `None` if the option is not given.
    pub fn take_number(&mut self, name: &'static str) -> Result<Option<u64>> {
        self.known.push(name);
        let Some(at) = self.words.iter().position(|word| word == name) else {
            return Ok(None);
        };
        ensure!(at + 1 < self.words.len(), "{name} needs a number after it");
        let value = self.words.remove(at + 1);
        self.words.remove(at);
        let number: u64 =
            value.parse().with_context(|| format!("{name} needs a whole number, not `{value}`"))?;
        ensure!(number > 0, "{name} must be at least 1");
        Ok(Some(number))
    }

    /// Takes out the option `name` and the word after it. Returns `None` if the option is not
    /// given.
    pub fn take_text(&mut self, name: &'static str) -> Result<Option<String>> {
        self.known.push(name);
        let Some(at) = self.words.iter().position(|word| word == name) else {
            return Ok(None);
        };
        ensure!(at + 1 < self.words.len(), "{name} needs a value after it");
        let value = self.words.remove(at + 1);
        self.words.remove(at);
        Ok(Some(value))
    }

    /// Returns the remaining words, which must be names.
    ///
    /// # Errors
    ///
    /// If one of them is an option.
    pub fn into_names(self) -> Result<Vec<String>> {
        if let Some(option) = self.words.iter().find(|word| word.starts_with('-')) {
            if self.known.is_empty() {
                bail!("unknown option `{option}`; this command has no options");
            }
            bail!("unknown option `{option}`; the options are {}", self.known.join(", "));
        }
        Ok(self.words)
    }

    /// Fails if any words remain.
    pub fn finish(self) -> Result<()> {
        let names = self.into_names()?;
        ensure!(names.is_empty(), "unexpected argument `{}`", names.join(" "));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn args(text: &str) -> Args {
        Args::new(text.split_whitespace().map(str::to_owned).collect())
    }

    #[test]
    fn options_are_taken_from_anywhere_and_names_remain() {
        let mut args = args("one --check --starts 7 two");
        assert!(args.take_switch("--check"), "it was given");
        assert!(!args.take_switch("--build"), "it was not given");
        assert_eq!(args.take_number("--starts").unwrap(), Some(7));
        assert_eq!(args.take_number("--seeds-max").unwrap(), None);
        assert_eq!(args.into_names().unwrap(), ["one", "two"]);
    }

    #[test]
    fn text_is_taken_with_its_option() {
        let mut args = args("one --name x two");
        assert_eq!(args.take_text("--name").unwrap().as_deref(), Some("x"));
        assert_eq!(args.take_text("--data").unwrap(), None);
        assert_eq!(args.into_names().unwrap(), ["one", "two"]);
    }

    #[test]
    fn unknown_option_is_refused_with_the_known_ones() {
        let mut args = args("--chek");
        assert!(!args.take_switch("--check"), "the option is misspelt");
        let error = args.into_names().expect_err("no such option").to_string();
        assert_eq!(error, "unknown option `--chek`; the options are --check");
    }

    #[test]
    fn number_that_is_none_is_refused() {
        for (given, expected) in [
            ("--starts", "--starts needs a number after it"),
            ("--starts few", "--starts needs a whole number, not `few`"),
            ("--starts 0", "--starts must be at least 1"),
        ] {
            let error = args(given).take_number("--starts").expect_err("not a number");
            assert_eq!(error.to_string(), expected);
        }
    }

    #[test]
    fn word_too_many_is_refused() {
        let error = args("now").finish().expect_err("nothing is expected").to_string();
        assert_eq!(error, "unexpected argument `now`");
    }
}
