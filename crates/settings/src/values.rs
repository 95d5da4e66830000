//! Values of flags with their sources, before they become a [`Config`](crate::Config).

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::path::PathBuf;
use std::time::Duration;

use crate::error::ConfigError;
use crate::flag::{Flag, Value};
use crate::table::{Group, find_in};
use crate::url::Url;

/// Where a value was set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Origin {
    /// The command line.
    Arguments,
    /// The environment variable of this name.
    Environment(String),
    /// The key of this name in the configuration file.
    File(String),
}

/// Values that were set. All other flags have their defaults.
#[derive(Debug)]
pub struct Settings {
    groups: &'static [Group],
    values: BTreeMap<&'static str, Given>,
}

/// A value that was set.
#[derive(Debug)]
pub(crate) struct Given {
    pub(crate) value: Value,
    /// The value as it was written.
    pub(crate) text: OsString,
    origin: Origin,
    /// Name under which the flag was set, which may be an old one.
    pub(crate) named: &'static Flag,
}

impl Origin {
    /// Returns how error messages refer to the origin of a value of `flag`.
    pub(crate) fn origin_text(&self, flag: &Flag) -> String {
        match self {
            Origin::Arguments => format!("--{}", flag.name),
            Origin::Environment(variable) => variable.clone(),
            Origin::File(key) => format!("`{key}` in the configuration file"),
        }
    }
}

impl Settings {
    /// Creates settings for the flags of `groups`, all at their defaults.
    pub fn new(groups: &'static [Group]) -> Settings {
        Settings { groups, values: BTreeMap::new() }
    }

    /// Parses and stores a value. The last value wins, but a value under an old name does not
    /// replace one under the current name.
    ///
    /// # Errors
    ///
    /// If the value is invalid for the flag.
    pub fn set(
        &mut self,
        flag: &'static Flag,
        text: &OsStr,
        origin: Origin,
    ) -> Result<(), ConfigError> {
        let named = flag;
        let flag = self.known(named.target());
        let value = flag.read(text).map_err(|expected| ConfigError::Value {
            origin: origin.origin_text(named),
            expected,
            given: text.to_string_lossy().into_owned(),
        })?;
        let has_own_value =
            self.values.get(flag.name).is_some_and(|given| given.named.name == flag.name);
        if named.name == flag.name || !has_own_value {
            self.values.insert(flag.name, Given { value, text: text.to_owned(), origin, named });
        }
        Ok(())
    }

    /// Returns the origin of a flag's value; `None` if it was not set.
    pub fn origin(&self, name: &str) -> Option<&Origin> {
        self.values.get(name).map(|given| &given.origin)
    }

    /// Returns whether a flag was set.
    pub fn is_set(&self, name: &str) -> bool {
        self.origin(name).is_some()
    }

    /// Returns how error messages refer to the origin of a flag's value, or to the flag itself.
    pub(crate) fn origin_text(&self, name: &str) -> String {
        match self.values.get(name) {
            Some(given) => given.origin.origin_text(given.named),
            None => Origin::Arguments.origin_text(self.known(name)),
        }
    }

    /// Returns the flags that were set, with their values.
    pub(crate) fn given(&self) -> impl Iterator<Item = (&'static Flag, &Given)> {
        let flags = self.groups.iter().flat_map(|group| group.flags);
        flags.filter_map(|flag| self.values.get(flag.name).map(|given| (flag, given)))
    }

    fn value(&self, name: &str) -> Value {
        match self.values.get(name) {
            Some(given) => given.value.clone(),
            None => default(self.known(name)),
        }
    }

    fn known(&self, name: &str) -> &'static Flag {
        find_in(self.groups, name).unwrap_or_else(|| panic!("--{name} is in no table of flags"))
    }

    /// Returns the value of a switch.
    pub fn switch(&self, name: &str) -> bool {
        let Value::Switch(on) = self.value(name) else { wrong_type(name) };
        on
    }

    /// Returns the value of a text or a choice.
    pub fn text(&self, name: &str) -> String {
        let Value::Text(text) = self.value(name) else { wrong_type(name) };
        text
    }

    /// Returns the value of a path; `None` if it is empty.
    pub fn path(&self, name: &str) -> Option<PathBuf> {
        let Value::Path(path) = self.value(name) else { wrong_type(name) };
        (!path.as_os_str().is_empty()).then_some(path)
    }

    /// Returns the value of a list of paths.
    pub(crate) fn paths(&self, name: &str) -> Vec<PathBuf> {
        let Value::Paths(paths) = self.value(name) else { wrong_type(name) };
        paths
    }

    /// Returns the value of a number. `T` must hold every value that the table allows.
    pub fn number<T: TryFrom<u64>>(&self, name: &str) -> T {
        let Value::Number(number) = self.value(name) else { wrong_type(name) };
        let Ok(number) = T::try_from(number) else {
            panic!("--{name} is {number}, which the table allows but its type does not")
        };
        number
    }

    /// Returns the value of a number that may be negative.
    pub(crate) fn integer(&self, name: &str) -> i64 {
        let Value::Integer(number) = self.value(name) else { wrong_type(name) };
        number
    }

    /// Returns the value of a duration.
    pub fn duration(&self, name: &str) -> Duration {
        let Value::Duration(duration) = self.value(name) else { wrong_type(name) };
        duration
    }

    /// Returns the value of a duration; `None` if it is zero, which means "never".
    pub(crate) fn duration_unless_zero(&self, name: &str) -> Option<Duration> {
        Some(self.duration(name)).filter(|duration| !duration.is_zero())
    }

    /// Returns the value of a list of URLs.
    pub fn urls(&self, name: &str) -> Vec<Url> {
        let Value::Urls(urls) = self.value(name) else { wrong_type(name) };
        urls
    }

    /// Returns the items of a list.
    pub fn list(&self, name: &str) -> Vec<String> {
        let Value::List(items) = self.value(name) else { wrong_type(name) };
        items
    }
}

/// Returns the default of a flag.
pub(crate) fn default(flag: &Flag) -> Value {
    match flag.read(flag.default.as_ref()) {
        Ok(value) => value,
        Err(expected) => panic!("the default of --{} is not {expected}", flag.name),
    }
}

fn wrong_type(name: &str) -> ! {
    panic!("--{name} has another type in the table of flags")
}
