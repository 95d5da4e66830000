//! Warns of a comment after a setting, as in `HOLDFAST_NAME=m1 # the first machine`.
//!
//! A shell would drop the comment. systemd's `EnvironmentFile=`, Docker's `--env-file` and our
//! settings files make it part of the value. The warnings leave out the value, which may be secret.

use crate::environment::Environment;
use crate::notice::Notice;

/// The remedy for such a comment.
pub(crate) const REMEDY: &str = "move the comment to a line of its own";

/// Returns whether the text after `=` seems to end in a comment.
pub(crate) fn is_in(value: &str) -> bool {
    // systemd drops the space after a closing quote, so `"m1" # first` arrives as `m1# first`.
    [" #", "\t#", "# ", " ; "].iter().any(|start| value.contains(start))
}

/// Returns a warning for each variable with one of the prefixes whose value has a comment.
#[must_use]
pub fn comments_in(environment: &Environment, prefixes: &[&str]) -> Vec<Notice> {
    let ours =
        environment.iter().filter(|(name, _)| prefixes.iter().any(|it| name.starts_with(it)));
    let commented = ours.filter(|(_, value)| is_in(&value.to_string_lossy()));
    commented.map(|(name, _)| warning(name)).collect()
}

/// Returns the warning for the variable that `origin` describes.
pub(crate) fn warning(origin: &str) -> Notice {
    Notice::warn(format!("{origin} has a comment, which becomes part of its value: {REMEDY}"))
}

#[cfg(test)]
mod tests {
    use std::ffi::OsString;

    use super::*;
    use crate::{ConfigError, Loaded, SettingsFile, load};

    fn read(name: &str, text: &str) -> Result<SettingsFile, ConfigError> {
        let path = crate::tests::file(name, text);
        let read = SettingsFile::read(&path);
        std::fs::remove_file(path).unwrap();
        read
    }

    #[test]
    fn comment_in_a_settings_file_stays_in_the_value_with_a_warning() {
        let file =
            read("commented", "# fine\nHOLDFAST_NAME=m1 # first\nETCDCTL_PASSWORD=secret\t#old")
                .unwrap();
        assert_eq!(file.flags["name"], "m1 # first");
        let [name, password] = &file.warnings[..] else { panic!("{:?}", file.warnings) };
        assert!(name.text.starts_with("HOLDFAST_NAME in line 2 of "), "{name:?}");
        assert!(!password.text.contains("secret"), "{password:?}");
    }

    #[test]
    fn quoted_value_and_hash_inside_a_word_are_no_comments() {
        let file = read("quoted", "HOLDFAST_NAME='m1 # first'\nETCDCTL_PASSWORD=#a#b;c").unwrap();
        assert_eq!(file.warnings, []);
    }

    #[test]
    fn comment_is_reported_as_the_cause_of_an_error() {
        for text in ["HOLDFAST_NAME=\"m1\" # first", "HOLDFAST_UI=true # the page"] {
            let error = read("invalid", text).unwrap_err().to_string();
            assert!(error.contains("line 1") && error.contains(REMEDY), "{error}");
        }
    }

    #[test]
    fn member_warns_of_a_comment_from_an_environment_file() {
        for (value, count) in [("/data # disk", 1), ("/data# disk", 1), ("/data#1", 0)] {
            let environment = Environment::from([("ETCD_DATA_DIR".into(), OsString::from(value))]);
            let Ok(Loaded::Member(_, notices)) = load(&[], &environment) else { panic!("{value}") };
            assert_eq!(notices.iter().filter(|it| it.text.contains(REMEDY)).count(), count);
        }
    }
}
