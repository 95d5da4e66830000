//! Parses the command line like Go's `flag` package.

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt;

use crate::error::ConfigError;
use crate::flag::{Effect, Flag, Kind};
use crate::nearest::nearest;
use crate::table::Group;

/// Parsed command line.
#[derive(Debug, Default)]
pub(crate) struct Arguments {
    /// Flags with their values, in the order given.
    pub(crate) flags: Vec<(&'static Flag, OsString)>,
    /// Arguments that do not belong to a flag.
    pub(crate) words: Vec<OsString>,
    /// Whether `--help` was given.
    pub(crate) wants_help: bool,
    /// Whether `--version` was given.
    pub(crate) wants_version: bool,
}

/// Parses a command line with the flags of `groups`.
///
/// `-flag` is the same as `--flag`. A value follows its flag after a space, even if it begins with
/// a dash, or after `=`. A switch takes a value only after `=`.
///
/// # Errors
///
/// If a flag is unknown or lacks its value, or if an argument has dashes but no name.
pub(crate) fn parse(
    arguments: &[OsString],
    groups: &'static [Group],
) -> Result<Arguments, ConfigError> {
    let flags = || groups.iter().flat_map(|group| group.flags);
    let mut parsed = Arguments::default();
    let mut rest = arguments.iter();
    while let Some(argument) = rest.next() {
        if argument == "--" {
            parsed.words.extend(rest.cloned());
            break;
        }
        let Some((name, value)) = split(argument)? else {
            parsed.words.push(argument.clone());
            continue;
        };
        match name.as_str() {
            "h" | "help" => parsed.wants_help = true,
            "version" => parsed.wants_version = value.is_none_or(|value| value != "false"),
            _ => {
                let flag =
                    flags().find(|flag| flag.name == name).ok_or_else(|| unknown(&name, groups))?;
                let value = match value {
                    Some(value) => value.to_owned(),
                    None if flag.kind == Kind::Switch => "true".into(),
                    None => {
                        rest.next().cloned().ok_or(ConfigError::MissingValue { flag: flag.name })?
                    }
                };
                parsed.flags.push((flag, value));
            }
        }
    }
    Ok(parsed)
}

/// Splits `--name=value`. Returns `None` if the argument does not begin with a dash.
fn split(argument: &OsStr) -> Result<Option<(String, Option<&OsStr>)>, ConfigError> {
    let Some(body) = argument.as_bytes().strip_prefix(b"-").filter(|body| !body.is_empty()) else {
        return Ok(None);
    };
    let body = body.strip_prefix(b"-").unwrap_or(body);
    let (name, value) = match body.iter().position(|byte| *byte == b'=') {
        Some(at) => (&body[..at], Some(OsStr::from_bytes(&body[at + 1..]))),
        None => (body, None),
    };
    if name.is_empty() || name.starts_with(b"-") {
        return Err(ConfigError::NotAFlag(argument.to_string_lossy().into_owned()));
    }
    Ok(Some((String::from_utf8_lossy(name).into_owned(), value)))
}

fn unknown(name: &str, groups: &'static [Group]) -> ConfigError {
    let flags = groups.iter().flat_map(|group| group.flags);
    let known = flags.filter(|flag| flag.effect != Effect::Past).map(|flag| flag.name);
    ConfigError::Unknown(match nearest(name, known) {
        Some(near) => format!("unknown flag --{name}; did you mean --{near}?"),
        None => format!("unknown flag --{name}; see --help for all flags"),
    })
}
