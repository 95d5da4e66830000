//! The file of `--settings`, which members and commands read.
//!
//! It has lines like `HOLDFAST_NAME=m1`, as in systemd's `EnvironmentFile=`; relative paths in them
//! start at the file. It can also be a configuration file, or the manifest of a static pod.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

use serde_yaml::Value as Yaml;

use crate::environment::{self, Environment};
use crate::error::ConfigError;
use crate::flag::Kind;
use crate::notice::{Notice, Weight};
use crate::values::{Origin, Settings};
use crate::{arguments, comment, document, file, table};

/// Name of the file in a directory of `holdfast setup`.
pub const SETTINGS_FILE_NAME: &str = "settings";

/// The variables of commands that are paths.
const PATHS: [&str; 4] =
    ["ETCDCTL_CACERT", "ETCDCTL_CERT", "ETCDCTL_KEY", "ETCDCTL_OPERATOR_TOKEN_FILE"];

/// Number of files that may name one another in turn.
const DEPTH_MAX: usize = 3;

/// The content of such a file.
#[derive(Debug)]
pub struct SettingsFile {
    /// Its path.
    pub path: PathBuf,
    /// The flags of a member, by their present names.
    pub flags: BTreeMap<&'static str, OsString>,
    /// The variables for commands, which begin with `ETCDCTL_`.
    pub variables: Environment,
    /// What it has without effect.
    pub warnings: Vec<Notice>,
}

impl SettingsFile {
    /// Reads a file, or the one in a directory.
    ///
    /// # Errors
    ///
    /// If it cannot be read, has an invalid value, or has no settings.
    pub fn read(path: &Path) -> Result<SettingsFile, ConfigError> {
        SettingsFile::read_at(path, 1)
    }

    /// Returns whether a member can start with it.
    #[must_use]
    pub fn is_of_member(&self) -> bool {
        self.variables.is_empty() || self.flags.contains_key("name")
    }

    fn read_at(path: &Path, depth: usize) -> Result<SettingsFile, ConfigError> {
        if path.join("admin").join(SETTINGS_FILE_NAME).exists()
            && !path.join(SETTINGS_FILE_NAME).exists()
        {
            let reason = "it is the directory of a whole cluster: give its subdirectory `admin`, \
                          or that of a machine"
                .to_owned();
            return Err(ConfigError::FileUnusable { path: path.to_owned(), reason });
        }
        let path = if path.is_dir() { path.join(SETTINGS_FILE_NAME) } else { path.to_owned() };
        let unusable = |reason: String| ConfigError::FileUnusable { path: path.clone(), reason };
        let (text, mut base) = (document::read(&path)?, Path::new(""));
        let (mut settings, mut warnings) = (Settings::new(table::GROUPS), Vec::new());
        let mut variables = Environment::new();
        if lines(&text).next().is_none_or(|(_, line)| assignment(line).is_some()) {
            base = path.parent().unwrap_or(base);
            variables = variables_of(&text, &path, &mut warnings).map_err(unusable)?;
        } else if let Some(pod) =
            serde_yaml::from_str(&text).ok().filter(|it: &Yaml| it["kind"] == "Pod")
        {
            variables = apply_container(&pod["spec"]["containers"][0], &mut settings)?;
        } else {
            file::apply(&path, &mut settings, &mut warnings)?;
        }
        environment::apply(&variables, &mut settings, &mut warnings)?;
        warnings.retain(|notice| notice.weight == Weight::Warn);
        let foreign =
            variables.keys().filter(|it| !it.starts_with("ETCD") && !it.starts_with("HOLDFAST_"));
        let shown = path.display();
        warnings.extend(foreign.map(|it| {
            Notice::warn(format!("{it} in {shown} is ignored: set it in the environment"))
        }));
        variables.retain(|name, value| name.starts_with("ETCDCTL_") && !value.is_empty());
        let paths = variables.iter_mut().filter(|(name, _)| PATHS.contains(&name.as_str()));
        paths.for_each(|(_, value)| *value = base.join(&value).into());
        let mut flags = BTreeMap::from_iter(settings.given().map(|(flag, given)| {
            let is_word = flag.name == "backup-credentials" && given.text == "platform";
            let is_path = flag.kind == Kind::Path && !is_word;
            (flag.name, if is_path { base.join(&given.text).into() } else { given.text.clone() })
        }));
        let replacement = flags.remove("config-file").inspect(|_| flags.clear());
        if let Some(other) = replacement.or(flags.remove("settings")) {
            if depth == DEPTH_MAX {
                return Err(unusable(
                    "the settings files refer to each other in a loop: remove HOLDFAST_SETTINGS \
                     from one"
                        .to_owned(),
                ));
            }
            let other = SettingsFile::read_at(other.as_ref(), depth + 1)?;
            flags = other.flags.into_iter().chain(flags).collect();
            variables = other.variables.into_iter().chain(variables).collect();
            warnings.extend(other.warnings);
        }
        if flags.is_empty() && variables.is_empty() {
            return Err(unusable("it has no settings; `holdfast setup` writes them".to_owned()));
        }
        Ok(SettingsFile { path, flags, variables, warnings })
    }
}

/// Returns the numbered lines that are neither empty nor comments.
fn lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let all = (1..).zip(text.lines().flat_map(|line| line.split('\r')).map(str::trim));
    all.filter(|(_, line)| !line.is_empty() && !line.starts_with(['#', ';']))
}

/// Splits a line into the name, and all that follows the `=`.
fn assignment(line: &str) -> Option<(&str, &str)> {
    let (name, value) = line.strip_prefix("export ").unwrap_or(line).split_once('=')?;
    let is_name = name.trim().bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    is_name.then_some((name.trim(), value))
}

/// Reads lines like `NAME=value`. The error is the reason why the file cannot be used.
fn variables_of(
    text: &str,
    path: &Path,
    warnings: &mut Vec<Notice>,
) -> Result<Environment, String> {
    let mut variables = Environment::new();
    for (number, line) in lines(text) {
        let malformed = || match comment::is_in(line) {
            true => format!("line {number} has a comment after its value: {}", comment::REMEDY),
            false => format!("line {number} does not have the form NAME=value"),
        };
        let (name, written) = assignment(line).ok_or_else(malformed)?;
        let value = written.trim();
        let value = match value.chars().next() {
            Some(quote @ ('"' | '\'')) => value[1..].strip_suffix(quote).ok_or_else(malformed)?,
            Some(_) | None if comment::is_in(written) => {
                if !is_valid(name, value) {
                    return Err(malformed());
                }
                let origin = format!("{name} in line {number} of {}", path.display());
                warnings.push(comment::warning(&origin));
                value
            }
            Some(_) | None => value,
        };
        variables.insert(name.to_owned(), value.into());
    }
    Ok(variables)
}

/// Returns whether a member would accept a value for a variable.
fn is_valid(name: &str, value: &str) -> bool {
    let variable = Environment::from([(name.to_owned(), value.into())]);
    let applied = environment::apply(&variable, &mut Settings::new(table::GROUPS), &mut Vec::new());
    !matches!(applied, Err(ConfigError::Value { .. }))
}

/// Sets the flags of a container, and returns its variables.
fn apply_container(container: &Yaml, settings: &mut Settings) -> Result<Environment, ConfigError> {
    let list = |name| container[name].as_sequence().into_iter().flatten();
    let words = list("command").skip(1).chain(list("args")).filter_map(Yaml::as_str);
    for (flag, value) in
        arguments::parse(&Vec::from_iter(words.map(Into::into)), table::GROUPS)?.flags
    {
        settings.set(flag, &value, Origin::Arguments)?;
    }
    let variable = |it: &Yaml| Some((it["name"].as_str()?.into(), it["value"].as_str()?.into()));
    Ok(list("env").filter_map(variable).collect())
}
