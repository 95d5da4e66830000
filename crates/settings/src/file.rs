//! Settings from a configuration file with etcd's keys.

use std::path::{Path, PathBuf};

use serde_yaml::{Mapping, Value as Yaml};

use crate::error::ConfigError;
use crate::flag::{Effect, Flag, Kind};
use crate::nearest::nearest;
use crate::notice::Notice;
use crate::values::{Origin, Settings};
use crate::{document, table};

/// Keys that etcd accepts and that have no effect here.
const IGNORED: [&str; 2] =
    ["client-transport-security.skip-client-san-verification", "grpc-additional-server-options"];

/// Sets flags from a configuration file. Keys are names of flags; some flags also have a key in a
/// section, as in etcd. Case does not matter, as in etcd.
///
/// # Errors
///
/// If the file cannot be read, is not YAML, has a misspelt key, or holds an invalid value.
pub(crate) fn apply(
    path: &Path,
    settings: &mut Settings,
    notices: &mut Vec<Notice>,
) -> Result<(), ConfigError> {
    let text = document::read(path)?;
    let yaml: Yaml =
        serde_yaml::from_str(&text).map_err(|error| syntax_error(path, &text, error))?;
    let mut file = File { path: path.to_owned(), settings, notices };
    let found = match yaml {
        Yaml::Null => return Ok(()),
        Yaml::Mapping(map) => return file.on_top_level(&map),
        Yaml::Sequence(_) => "a list",
        Yaml::Bool(_) | Yaml::Number(_) | Yaml::String(_) | Yaml::Tagged(_) => "a single value",
    };
    let reason =
        format!("it contains {found}; expected flag names with values, such as `name: m1`");
    Err(ConfigError::FileUnusable { path: path.to_owned(), reason })
}

/// Explains syntax errors whose cause is invisible in an editor.
fn syntax_error(path: &Path, text: &str, source: serde_yaml::Error) -> ConfigError {
    let path = path.to_owned();
    let line_with = |is_wrong: fn(&str) -> bool| text.lines().position(is_wrong).map(|at| at + 1);
    let is_tabbed = |line: &str| line[..line.len() - line.trim_start().len()].contains('\t');
    let reason = if let Some(line) = line_with(is_tabbed) {
        format!("line {line} is indented with a tab; use spaces")
    } else if let Some(line) = line_with(|line| line.contains('\u{a0}')) {
        format!("line {line} contains a no-break space; use ordinary spaces")
    } else {
        return ConfigError::FileSyntax { path, source };
    };
    ConfigError::FileUnusable { path, reason }
}

struct File<'a> {
    path: PathBuf,
    settings: &'a mut Settings,
    notices: &'a mut Vec<Notice>,
}

impl File<'_> {
    fn on_top_level(&mut self, map: &Mapping) -> Result<(), ConfigError> {
        for (key, value) in map {
            let key = self.key(key)?;
            let is_section = |flag: &Flag| flag.file_key.is_some_and(|(section, _)| section == key);
            if let Some(flag) = table::find(&key) {
                self.set(flag, &key, value)?;
            } else if table::flags().any(is_section) {
                self.on_section(&key, "", value)?;
            } else {
                let flags = table::flags().filter(|flag| flag.effect != Effect::Past);
                self.on_unknown(&key, &flags.map(|flag| flag.name).collect::<Vec<_>>())?;
            }
        }
        Ok(())
    }

    /// Sets flags from a section, or from the nested map under `prefix`, which ends with a dot.
    fn on_section(&mut self, section: &str, prefix: &str, value: &Yaml) -> Result<(), ConfigError> {
        let Yaml::Mapping(map) = value else {
            if value.is_null() {
                return Ok(());
            }
            return Err(self.wrong_type(section, "a map"));
        };
        let keys = || {
            table::flags().filter_map(|flag| {
                let (of, key) = flag.file_key?;
                (of == section).then_some((key, flag))
            })
        };
        for (key, value) in map {
            let key = format!("{prefix}{}", self.key(key)?);
            let part = format!("{key}.");
            if let Some((_, flag)) = keys().find(|(known, _)| *known == key) {
                self.set(flag, &format!("{section}.{key}"), value)?;
            } else if keys().any(|(known, _)| known.starts_with(&part)) {
                self.on_section(section, &part, value)?;
            } else {
                let known: Vec<_> = keys().map(|(key, _)| key).collect();
                self.on_unknown(&format!("{section}.{key}"), &known)?;
            }
        }
        Ok(())
    }

    fn key(&self, key: &Yaml) -> Result<String, ConfigError> {
        let key = key.as_str().ok_or_else(|| ConfigError::FileUnusable {
            path: self.path.clone(),
            reason: "a key is not text; keys are names of flags".to_owned(),
        })?;
        Ok(key.to_ascii_lowercase())
    }

    fn set(&mut self, flag: &'static Flag, key: &str, value: &Yaml) -> Result<(), ConfigError> {
        let Some(text) = self.text(flag, key, value)? else { return Ok(()) };
        // An empty value means the default, as in the environment.
        if text.is_empty() && flag.kind != Kind::Text {
            return Ok(());
        }
        self.settings.set(flag, text.as_ref(), Origin::File(key.to_owned()))
    }

    /// Returns a value as it would be written on the command line; `None` for null.
    fn text(&self, flag: &Flag, key: &str, value: &Yaml) -> Result<Option<String>, ConfigError> {
        match value {
            Yaml::Null => Ok(None),
            Yaml::Bool(on) => Ok(Some(on.to_string())),
            // Like in Go, a plain number for a duration means nanoseconds.
            Yaml::Number(number) if flag.kind == Kind::Duration => Ok(Some(format!("{number}ns"))),
            Yaml::Number(number) => Ok(Some(number.to_string())),
            // Go reads YAML 1.1, which has more words for true and false.
            Yaml::String(text) if flag.kind == Kind::Switch => {
                Ok(Some(match text.to_ascii_lowercase().as_str() {
                    "y" | "yes" | "on" => "true".to_owned(),
                    "n" | "no" | "off" => "false".to_owned(),
                    _ => text.clone(),
                }))
            }
            Yaml::String(text) => Ok(Some(text.clone())),
            Yaml::Sequence(items) => {
                let mut texts = Vec::new();
                for item in items {
                    texts.extend(self.text(flag, key, item)?);
                }
                Ok(Some(texts.join(",")))
            }
            Yaml::Mapping(_) | Yaml::Tagged(_) => Err(self.wrong_type(key, "a value or a list")),
        }
    }

    /// Refuses a key that resembles a known one, and any unknown key in a TLS section. Other
    /// unknown keys are ignored, as in etcd.
    fn on_unknown(&mut self, key: &str, known: &[&str]) -> Result<(), ConfigError> {
        if IGNORED.contains(&key) {
            return Ok(());
        }
        let (path, name) = (self.path.display(), key.rsplit('.').next().unwrap_or(key));
        let unknown = format!("unknown key `{key}` in {path}");
        if let Some(near) = nearest(name, known.iter().copied()) {
            return Err(ConfigError::Unknown(format!("{unknown}; did you mean `{near}`?")));
        }
        if key.contains("-transport-security.") {
            let known = known.join(", ");
            return Err(ConfigError::Unknown(format!("{unknown}; known keys are {known}")));
        }
        self.notices.push(Notice::warn(format!("ignoring {unknown}")));
        Ok(())
    }

    fn wrong_type(&self, key: &str, expected: &'static str) -> ConfigError {
        ConfigError::FileShape { path: self.path.clone(), key: key.to_owned(), expected }
    }
}

#[cfg(test)]
mod tests;
