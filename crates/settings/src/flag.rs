//! A row of the table of flags, which drives the command line, the help, the environment, the
//! configuration file, and suggestions for misspelt names.

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::PathBuf;
use std::time::Duration;

use crate::duration::parse_duration;
use crate::url::Url;

/// A flag.
#[derive(Clone, Copy, Debug)]
pub struct Flag {
    /// Name without dashes.
    pub name: &'static str,
    /// Type of the value.
    pub kind: Kind,
    /// Default value, as it would be written on the command line.
    pub default: &'static str,
    /// Description for `--help`, which omits flags without one.
    pub help: &'static str,
    /// What the flag does in Holdfast.
    pub effect: Effect,
    /// Section and key in a configuration file, in addition to the flag's name.
    pub file_key: Option<(&'static str, &'static str)>,
}

/// What a flag does in Holdfast.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// The flag works as described.
    Used,
    /// The flag is accepted and ignored. The reason is logged if it is set.
    Nothing(&'static str),
    /// Any value but the default is an error, because ignoring it would do something else than the
    /// user asked for. The text says what to do instead.
    Refused(&'static str),
    /// A flag of etcd 2: accepted with any value and ignored silently, as in etcd 3.
    Past,
    /// An old name of this flag.
    Alias(&'static str),
}

/// Type of a flag's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A boolean; the flag without a value means true.
    Switch,
    /// Any UTF-8 text.
    Text,
    /// A path, which need not be UTF-8; empty for none.
    Path,
    /// Paths, separated by commas; sorted and deduplicated.
    Paths,
    /// A whole number from the first limit to the second, inclusive.
    Number(u64, u64),
    /// A whole number, possibly negative.
    Integer,
    /// A duration in Go's notation.
    Duration,
    /// URLs, separated by commas; sorted and deduplicated. May be empty.
    Urls,
    /// Texts, separated by commas; sorted and deduplicated.
    Set,
    /// Texts, separated by commas, in the order given. May be empty.
    List,
    /// One of these texts; case does not matter.
    Choice(&'static [&'static str]),
}

/// A parsed value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Value {
    /// Of [`Kind::Switch`].
    Switch(bool),
    /// Of [`Kind::Text`] and [`Kind::Choice`].
    Text(String),
    /// Of [`Kind::Path`].
    Path(PathBuf),
    /// Of [`Kind::Paths`].
    Paths(Vec<PathBuf>),
    /// Of [`Kind::Number`].
    Number(u64),
    /// Of [`Kind::Integer`].
    Integer(i64),
    /// Of [`Kind::Duration`].
    Duration(Duration),
    /// Of [`Kind::Urls`].
    Urls(Vec<Url>),
    /// Of [`Kind::Set`] and [`Kind::List`].
    List(Vec<String>),
}

/// A flag that works as described.
pub const fn flag(
    name: &'static str,
    kind: Kind,
    default: &'static str,
    help: &'static str,
) -> Flag {
    Flag { name, kind, default, help, effect: Effect::Used, file_key: None }
}

/// A boolean flag that is off by default.
pub const fn switch(name: &'static str, help: &'static str) -> Flag {
    flag(name, Kind::Switch, "false", help)
}

/// A flag for the path of a file, without a default.
pub const fn path(name: &'static str, help: &'static str) -> Flag {
    flag(name, Kind::Path, "", help)
}

/// A flag of etcd 2, which etcd 3 accepts and ignores.
pub const fn past(name: &'static str) -> Flag {
    Flag { effect: Effect::Past, ..switch(name, "") }
}

/// An old name of the flag `of`, with the same type.
pub(crate) const fn alias(name: &'static str, kind: Kind, of: &'static str) -> Flag {
    Flag { effect: Effect::Alias(of), ..flag(name, kind, "", "") }
}

impl Flag {
    /// Marks the flag as ignored, for this reason.
    pub(crate) const fn without_effect(self, reason: &'static str) -> Flag {
        Flag { effect: Effect::Nothing(reason), ..self }
    }

    /// Marks the flag as refused, with this advice.
    pub(crate) const fn refused(self, advice: &'static str) -> Flag {
        Flag { effect: Effect::Refused(advice), ..self }
    }

    /// Adds a section and a key of the configuration file.
    pub(crate) const fn in_file(self, section: &'static str, key: &'static str) -> Flag {
        Flag { file_key: Some((section, key)), ..self }
    }

    /// Returns the flag's environment variable with this prefix.
    pub fn variable(&self, prefix: &str) -> String {
        format!("{prefix}_{}", self.name.to_uppercase().replace('-', "_"))
    }

    /// Returns the name of the flag that this one sets: its own, or the current name of an old one.
    pub fn target(&self) -> &'static str {
        match self.effect {
            Effect::Alias(name) => name,
            Effect::Used | Effect::Nothing(_) | Effect::Refused(_) | Effect::Past => self.name,
        }
    }

    /// Parses a value.
    ///
    /// # Errors
    ///
    /// A description of valid values, which follows "expected" in the error message.
    pub fn read(&self, text: &OsStr) -> Result<Value, String> {
        if self.effect == Effect::Past {
            return Ok(Value::Text(String::new()));
        }
        if self.kind == Kind::Path {
            Ok(Value::Path(PathBuf::from(text)))
        } else if self.kind == Kind::Paths {
            Ok(Value::Paths(paths(text)))
        } else if self.target().ends_with("-bytes") {
            let text = text.to_str().ok_or("UTF-8 text")?;
            let bytes = read_size(text).map(|bytes| bytes.to_string());
            let read = self.kind.read(bytes.as_deref().unwrap_or(text));
            read.map_err(|expected| expected + ", or a size such as 512MiB or 8GB")
        } else {
            self.kind.read(text.to_str().ok_or("UTF-8 text")?)
        }
    }
}

impl Kind {
    /// Parses a value of this type; see [`Flag::read`].
    fn read(self, text: &str) -> Result<Value, String> {
        match self {
            Kind::Switch => match text {
                "1" | "t" | "T" | "true" | "TRUE" | "True" => Ok(Value::Switch(true)),
                "0" | "f" | "F" | "false" | "FALSE" | "False" => Ok(Value::Switch(false)),
                _ => Err("true or false".to_owned()),
            },
            Kind::Text => Ok(Value::Text(text.to_owned())),
            Kind::Path => Ok(Value::Path(PathBuf::from(text))),
            Kind::Paths => Ok(Value::Paths(paths(text.as_ref()))),
            Kind::Number(min, max) => match read_number(text) {
                Some(number) if (min..=max).contains(&number) => Ok(Value::Number(number)),
                _ if max == u64::MAX => Err(format!("a whole number of at least {min}")),
                _ => Err(format!("a whole number from {min} to {max}")),
            },
            Kind::Integer => read_number(text)
                .and_then(|number| i64::try_from(number).ok())
                .or_else(|| text.parse().ok())
                .map(Value::Integer)
                .ok_or_else(|| "a whole number".to_owned()),
            Kind::Duration => parse_duration(text)
                .map(Value::Duration)
                .ok_or_else(|| "a duration with its unit, such as 5s, 300ms or 1h30m".to_owned()),
            Kind::Urls if text.is_empty() => Ok(Value::Urls(Vec::new())),
            Kind::Urls => {
                Url::parse_list(text).map(Value::Urls).map_err(|error| error.expected().to_owned())
            }
            Kind::Set => {
                let mut items = list_items(text);
                items.sort();
                items.dedup();
                Ok(Value::List(items))
            }
            Kind::List => Ok(Value::List(list_items(text))),
            Kind::Choice(choices) => {
                let choice = choices.iter().find(|choice| choice.eq_ignore_ascii_case(text));
                choice.map(|choice| Value::Text((*choice).to_owned())).ok_or_else(|| {
                    let named: Vec<&str> =
                        choices.iter().copied().filter(|choice| !choice.is_empty()).collect();
                    format!("one of {}", named.join(", "))
                })
            }
        }
    }
}

/// Splits a text at commas. Returns nothing for an empty text.
fn list_items(text: &str) -> Vec<String> {
    if text.is_empty() {
        return Vec::new();
    }
    text.split(',').map(|item| item.trim().to_owned()).collect()
}

/// Splits a list of paths at commas. Returns them sorted and deduplicated.
fn paths(text: &OsStr) -> Vec<PathBuf> {
    let items = text.as_bytes().split(|byte| *byte == b',').filter(|item| !item.is_empty());
    let mut paths: Vec<PathBuf> =
        items.map(|item| OsString::from_vec(item.trim_ascii().to_vec()).into()).collect();
    paths.sort();
    paths.dedup();
    paths
}

/// Parses a size with a unit. As in Kubernetes, `G` and `GB` are powers of 1,000, and `Gi` and
/// `GiB` powers of 1,024.
fn read_size(text: &str) -> Option<u64> {
    let text = text.to_ascii_lowercase();
    let (number, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit() && c != '.')?);
    let unit = unit.trim_start();
    let unit = unit.strip_suffix('b').or(Some(unit).filter(|unit| !unit.is_empty()))?;
    let (letter, base) = unit.strip_suffix('i').map_or((unit, 1000_u64), |letter| (letter, 1024));
    let (power, _) =
        (0..).zip(["", "k", "m", "g", "t"]).find(|(_, it)| *it == letter && unit != "i")?;
    let thousandths = crate::duration::scaled(number, 1000)?;
    Some(thousandths.checked_mul(base.pow(power))? / 1000)
}

/// Parses a number like Go: decimal, or with the prefix `0x`, `0o`, `0b` or `0`.
fn read_number(text: &str) -> Option<u64> {
    let (digits, radix) = match text.get(..2) {
        Some("0x" | "0X") => (&text[2..], 16),
        Some("0o" | "0O") => (&text[2..], 8),
        Some("0b" | "0B") => (&text[2..], 2),
        Some(_) if text.starts_with('0') => (&text[1..], 8),
        Some(_) | None => (text, 10),
    };
    if digits.starts_with('+') {
        return None;
    }
    u64::from_str_radix(digits, radix).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn switches_take_what_go_takes() {
        assert_eq!(Kind::Switch.read("T"), Ok(Value::Switch(true)));
        assert_eq!(Kind::Switch.read("0"), Ok(Value::Switch(false)));
        assert_eq!(Kind::Switch.read("yes"), Err("true or false".to_owned()));
    }

    #[test]
    fn numbers_are_read_with_their_prefix_and_held_to_their_limits() {
        let kind = Kind::Number(1, 100);
        for (text, number) in [("7", 7), ("0x10", 16), ("0b11", 3), ("0o17", 15), ("017", 15)] {
            assert_eq!(kind.read(text), Ok(Value::Number(number)), "{text}");
        }
        for text in ["", "0", "101", "-1", "+1", "1.5", "ten", "0x"] {
            assert_eq!(kind.read(text), Err("a whole number from 1 to 100".to_owned()), "{text}");
        }
        assert_eq!(
            Kind::Number(0, u64::MAX).read("x"),
            Err("a whole number of at least 0".to_owned())
        );
    }

    #[test]
    fn sizes_take_units() {
        for (text, bytes) in [("8GiB", 8 << 30), ("1.5 Mi", 3 << 19), ("2kb", 2000), ("7B", 7)] {
            assert_eq!(read_size(text), Some(bytes), "{text}");
        }
        for text in ["010", "0x1b", "0b1", "-1G", "G", "1i", "1Gbit", "99999999T"] {
            assert_eq!(read_size(text), None, "{text}");
        }
    }

    #[test]
    fn integers_may_be_negative() {
        for (text, number) in [("-1", -1), ("0x10", 16), ("7", 7), ("+7", 7)] {
            assert_eq!(Kind::Integer.read(text), Ok(Value::Integer(number)), "{text}");
        }
        for text in ["", "1.5", "ten", "9223372036854775808"] {
            assert_eq!(Kind::Integer.read(text), Err("a whole number".to_owned()), "{text}");
        }
    }

    #[test]
    fn sets_are_sorted_and_lists_are_not() {
        let items =
            |items: &[&str]| Ok(Value::List(items.iter().map(|item| (*item).to_owned()).collect()));
        assert_eq!(Kind::Set.read("b,a,b"), items(&["a", "b"]));
        assert_eq!(Kind::List.read("b,a,b"), items(&["b", "a", "b"]));
        assert_eq!(Kind::List.read(""), items(&[]));
    }

    #[test]
    fn unknown_choices_are_refused_with_the_known_ones() {
        let kind = Kind::Choice(&["new", "existing"]);
        assert_eq!(kind.read("new"), Ok(Value::Text("new".to_owned())));
        assert_eq!(kind.read("NEW"), Ok(Value::Text("new".to_owned())));
        assert_eq!(kind.read("old"), Err("one of new, existing".to_owned()));
    }
}
