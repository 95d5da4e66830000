//! Gives a command line to clap, after translating what clap does not know:
//!
//! - flags before the subcommand, and `help` at any level;
//! - long flags with one dash, `--switch=false`, and values that begin with a dash;
//! - `KEY --prefix`, as in `get`, for the commands whose `--prefix` takes a value;
//! - `ETCDCTL_` variables, of which empty ones do not count.

mod prefix;
#[cfg(test)]
mod tests;

use std::ffi::{OsStr, OsString};
use std::io::Write;
use std::os::unix::ffi::OsStrExt;
use std::time::Duration;

use anyhow::Result;
use clap::error::{ContextKind, ErrorKind};
use clap::{Arg, ArgMatches, Command, Parser, ValueHint};
use settings::Environment;
use settings::flag::{Kind, Value, flag};

use crate::failure::{self, BAD_ARGUMENTS, BAD_FEATURE, FAILURE, INVALID_INPUT};
use crate::quoting;

/// Heading of the flags that say which members to call, and how.
pub const CONNECTION: &str = "Connection";

/// Heading of the flags that choose the format.
pub const OUTPUT: &str = "Output";

/// Exit code of Holdfast's own commands for an unknown flag or a bad value.
const BAD_FLAG: u8 = 2;

/// A command line, split at its subcommand.
#[derive(Debug, Default)]
pub struct Located<'c> {
    /// The subcommands that it names, from the outermost.
    pub path: Vec<&'c Command>,
    /// All other words, in their order.
    pub rest: Vec<OsString>,
    /// Whether it has the subcommand `help`.
    pub wants_help: bool,
    /// The word in the place of a subcommand, if it is none.
    pub unknown: Option<OsString>,
}

/// Finds the subcommand, which flags may precede.
#[must_use]
pub fn locate<'c>(root: &'c Command, words: &[OsString]) -> Located<'c> {
    let mut located = Located::default();
    let (mut command, mut words) = (root, words.iter().peekable());
    while let Some(word) = words.next_if(|_| command.has_subcommands()) {
        if let Some(inner) = command.find_subcommand(word) {
            located.path.push(inner);
            command = inner;
        } else if word == "help" {
            located.wants_help = true;
        } else {
            located.rest.push(word.clone());
            let Some((name, value)) = split(word) else {
                located.unknown = Some(word.clone());
                break;
            };
            // `--prefix` is a switch of `get`, and has a value in `usage`.
            let kinds: Vec<bool> = flags_below(command, name).map(needs_value).collect();
            let is_value = |next: &&OsString| {
                let may_be_switch = kinds.contains(&false);
                kinds.contains(&true) && !(may_be_switch && command.find_subcommand(next).is_some())
            };
            located.rest.extend(words.next_if(|next| value.is_none() && is_value(next)).cloned());
        }
    }
    located.rest.extend(words.cloned());
    located
}

/// Parses a command line. If it asks for help, prints that and returns `None`.
///
/// `is_ours` names the subcommands of this crate. They have etcdctl's exit codes, and variables
/// only for the shared flags.
///
/// # Errors
///
/// If the command line or a variable is wrong. The error carries the exit code.
pub fn parse(
    root: Command,
    words: &[OsString],
    environment: &Environment,
    is_ours: fn(&str) -> bool,
    out: &mut dyn Write,
) -> Result<Option<ArgMatches>> {
    let Located { path, rest, wants_help, unknown } = locate(&root, words);
    let command = path.last().copied().unwrap_or(&root);
    let is_etcdctl = path.first().is_some_and(|first| {
        // `status` is older than the others.
        is_ours(first.get_name()) && first.get_name() != "status"
    });
    let mut line = Line { ignores_version: !is_etcdctl, ..Line::default() };
    line.read(command, &prefix::with_value(command, &rest).unwrap_or(rest));
    let mut variables = Vec::new();
    for flag in command.get_arguments().filter(|flag| !flag.is_positional()) {
        let is_shared = matches!(flag.get_help_heading(), Some(CONNECTION | OUTPUT));
        if (is_shared || !is_etcdctl)
            && !line.given.contains(&long(flag))
            && let Some((name, value)) = variable(flag, environment)
        {
            line.set(flag, Some(value));
            variables.push((long(flag), name));
        }
    }
    let mut all = vec![OsString::from(root.get_name())];
    all.extend(path.iter().map(|command| command.get_name().into()));
    if command.has_subcommands() {
        // A group has no flags: its missing or unknown subcommand is the mistake.
        line.others = Vec::from_iter(unknown);
    }
    let is_unknown = command.has_subcommands() && !line.others.is_empty();
    all.extend((wants_help && !is_unknown).then(|| "--help".into()));
    all.extend(line.help);
    all.extend(line.flags.into_iter().chain(line.others));
    let error = match root.args_override_self(true).try_get_matches_from(all) {
        Ok(matches) => return Ok(Some(matches)),
        Err(error) => error,
    };
    if error.kind() == ErrorKind::DisplayHelp {
        write!(out, "{}", error.render())?;
        return Ok(None);
    }
    let culprit = error.get(ContextKind::InvalidArg).map(ToString::to_string).unwrap_or_default();
    let mut text = error.render().to_string().trim_start_matches("error: ").trim_end().to_owned();
    if error.kind() == ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand {
        text = format!("a command is missing\n\n{text}");
    }
    let is_culprit = |(flag, _): &&(String, String)| culprit.split([' ', '[']).next() == Some(flag);
    if let Some((flag, name)) = variables.iter().find(is_culprit) {
        text = format!("{name} sets {flag}: {text}");
    }
    Err(failure::usage(exit_code(&error, &culprit, is_etcdctl), text))
}

/// Parses a command that was read from the standard input.
pub(crate) fn parse_line<T: Parser>(line: &str) -> Result<T> {
    let invalid = |why: &str| failure::exit(INVALID_INPUT, format!("`{line}` is invalid: {why}"));
    let words = quoting::words(line).ok_or_else(|| invalid("check its quotes and escapes"))?;
    let parsed = parse(T::command(), &words, &Environment::new(), |_| true, &mut std::io::sink());
    let matches = parsed.map_err(|error| {
        let text = error.to_string();
        let first = text.split("\n\n").next().unwrap_or_default();
        invalid(&Vec::from_iter(first.split_whitespace()).join(" "))
    })?;
    Ok(T::from_arg_matches(&matches.ok_or_else(|| invalid("it is no command"))?)?)
}

/// Returns the matches of the innermost subcommand.
#[must_use]
pub fn innermost(matches: &ArgMatches) -> &ArgMatches {
    matches.subcommand().map_or(matches, |(_, inner)| innermost(inner))
}

/// Changes every command that has no subcommands.
#[must_use]
pub fn map_leaves(command: Command, change: &dyn Fn(Command) -> Command) -> Command {
    match command.has_subcommands() {
        true => command.mut_subcommands(|inner| map_leaves(inner, change)),
        false => change(command),
    }
}

/// A command line in clap's notation.
#[derive(Default)]
struct Line {
    /// Whether `--version` is skipped, as Holdfast's own commands have always done.
    ignores_version: bool,
    /// `-h` or `--help`.
    help: Option<OsString>,
    /// Known flags, as `--name` or `--name=value`.
    flags: Vec<OsString>,
    /// Names of the flags that were given, with their dashes.
    given: Vec<String>,
    /// Arguments, and flags that only clap can judge.
    others: Vec<OsString>,
}

impl Line {
    fn read(&mut self, command: &Command, words: &[OsString]) {
        let mut words = words.iter();
        while let Some(word) = words.next() {
            if word == "--" {
                self.others.push(word.clone());
                self.others.extend(words.by_ref().cloned());
                break;
            }
            let (name, value) = split(word).unwrap_or_default();
            let flag = command.get_arguments().find(|flag| is_named(flag, name));
            match (name, flag) {
                ("h", _) => self.help = Some("-h".into()),
                ("help", _) => self.help = Some("--help".into()),
                (_, Some(flag)) if value.is_none() && needs_value(flag) => match words.next() {
                    Some(value) => self.set(flag, Some(value)),
                    None => self.others.push(long(flag).into()),
                },
                (_, Some(flag)) => self.set(flag, value),
                ("version", None) if self.ignores_version => {}
                // clap reads `-wjson`, and suggests a flag for an unknown one.
                (_, None) => {
                    let short = name.get(..1).unwrap_or_default();
                    let flag = command.get_arguments().find(|flag| is_named(flag, short));
                    self.given
                        .extend(flag.filter(|_| !word.as_bytes().starts_with(b"--")).map(long));
                    self.others.push(word.clone());
                }
            }
        }
    }

    fn set(&mut self, flag: &Arg, value: Option<&OsStr>) {
        let name = long(flag);
        self.given.push(name.clone());
        let mut word = OsString::from(&name);
        let is_switch = !flag.get_action().takes_values();
        let is_unset = match value.map(|value| (value, value.to_str().map(switch))) {
            None => false,
            Some((_, Some(Ok(is_on)))) if is_switch => !is_on,
            Some((value, _)) => {
                word.extend([OsStr::new("="), value]);
                let is_path = flag.get_value_hint() == ValueHint::AnyPath;
                value.is_empty() && needs_value(flag) && (is_path || name == "--write-out")
            }
        };
        if is_unset {
            let is_same = |earlier: &OsString| {
                split(earlier).is_some_and(|(earlier, _)| is_named(flag, earlier))
            };
            self.flags.retain(|earlier| !is_same(earlier));
        } else {
            self.flags.push(word);
        }
    }
}

/// Splits `--name=value` or `-name=value`. Returns `None` for a word that is no flag.
fn split(word: &OsStr) -> Option<(&str, Option<&OsStr>)> {
    let body = word.as_bytes().strip_prefix(b"-")?;
    let mut parts = body.strip_prefix(b"-").unwrap_or(body).splitn(2, |byte| *byte == b'=');
    let name = str::from_utf8(parts.next()?).ok().filter(|name| !name.is_empty())?;
    Some((name, parts.next().map(OsStr::from_bytes)))
}

/// Returns the long name of a flag, and its letters.
fn names(flag: &Arg) -> impl Iterator<Item = String> {
    let letters = flag.get_short_and_visible_aliases().unwrap_or_default();
    flag.get_long().map(str::to_owned).into_iter().chain(letters.into_iter().map(String::from))
}

fn is_named(flag: &Arg, name: &str) -> bool {
    names(flag).any(|own| own == name)
}

fn long(flag: &Arg) -> String {
    format!("--{}", flag.get_long().unwrap_or_default())
}

/// Returns whether the word after a flag is its value.
fn needs_value(flag: &Arg) -> bool {
    flag.get_action().takes_values() && !flag.is_require_equals_set()
}

/// Returns the flags of this name in a command and all its subcommands.
fn flags_below<'c>(command: &'c Command, name: &'c str) -> Box<dyn Iterator<Item = &'c Arg> + 'c> {
    let own = command.get_arguments().filter(move |flag| is_named(flag, name));
    Box::new(own.chain(command.get_subcommands().flat_map(move |inner| flags_below(inner, name))))
}

/// Returns name and value of the variable that sets a flag.
fn variable<'e>(flag: &Arg, environment: &'e Environment) -> Option<(String, &'e OsStr)> {
    names(flag).find_map(|name| {
        let name = format!("ETCDCTL_{}", name.to_uppercase().replace('-', "_"));
        let value = environment.get(&name).filter(|value| !value.is_empty())?;
        Some((name, value.as_os_str()))
    })
}

fn exit_code(error: &clap::Error, culprit: &str, is_etcdctl: bool) -> u8 {
    let kind = error.kind();
    let is_about_flag = culprit.starts_with('-')
        && ![ErrorKind::MissingRequiredArgument, ErrorKind::ArgumentConflict].contains(&kind);
    let is_bad_choice = kind == ErrorKind::InvalidValue
        && error.get(ContextKind::InvalidValue).is_some_and(|value| !value.to_string().is_empty());
    match (is_etcdctl, is_about_flag) {
        (false, true) => BAD_FLAG,
        (true, true) if is_bad_choice => BAD_FEATURE,
        (true, false) if !culprit.is_empty() => BAD_ARGUMENTS,
        (false, false) | (true, _) => FAILURE,
    }
}

// === Values, in the notation of a member's flags ===

fn read(kind: Kind, text: &str) -> Result<Value, String> {
    flag("", kind, "", "").read(text.as_ref()).map_err(|expected| format!("expected {expected}"))
}

/// Parses the value of a switch.
///
/// # Errors
///
/// If it is neither true nor false.
pub fn switch(text: &str) -> Result<bool, String> {
    Ok(read(Kind::Switch, text)? == Value::Switch(true))
}

/// Parses a revision, or another number that fits into 63 bits.
///
/// # Errors
///
/// If it is no such number.
pub fn number(text: &str) -> Result<u64, String> {
    let Value::Number(number) = read(Kind::Number(0, i64::MAX.unsigned_abs()), text)? else {
        unreachable!("a value has the kind of its flag")
    };
    Ok(number)
}

/// Parses a duration such as `1m30s`.
///
/// # Errors
///
/// If it is none.
pub fn duration(text: &str) -> Result<Duration, String> {
    let Value::Duration(duration) = read(Kind::Duration, text)? else {
        unreachable!("a value has the kind of its flag")
    };
    Ok(duration)
}
