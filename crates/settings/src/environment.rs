//! Settings from environment variables: `ETCD_DATA_DIR`, `HOLDFAST_DATA_DIR`.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt;

use crate::error::ConfigError;
use crate::flag::{Effect, Flag};
use crate::nearest::{misspelt, nearest};
use crate::notice::Notice;
use crate::table;
use crate::values::{Origin, Settings};

/// Environment variables by their names. Values may be paths that are not UTF-8.
pub type Environment = BTreeMap<String, OsString>;

/// Prefixes of our variables. A later one wins over an earlier one.
const PREFIXES: [&str; 2] = ["ETCD", "HOLDFAST"];

/// Variables of etcd that have our prefix and belong to no flag.
const SPECIAL: [&str; 2] = ["ETCD_UNSUPPORTED_ARCH", "ETCD_VERSION"];

/// Returns the variable that sets `flag`, with its value. Empty variables are ignored.
pub(crate) fn lookup<'a>(environment: &'a Environment, flag: &Flag) -> Option<(String, &'a OsStr)> {
    PREFIXES.iter().rev().find_map(|prefix| {
        let variable = flag.variable(prefix);
        let value = environment.get(&variable)?.as_bytes();
        // Docker keeps the carriage return of an env file with Windows line endings.
        let value = value.strip_suffix(b"\r").unwrap_or(value);
        (!value.is_empty()).then(|| (variable, OsStr::from_bytes(value)))
    })
}

/// Sets flags from environment variables, unless they are set already.
///
/// # Errors
///
/// If a value is invalid, or if the name of a variable is misspelt.
pub(crate) fn apply(
    environment: &Environment,
    settings: &mut Settings,
    notices: &mut Vec<Notice>,
) -> Result<(), ConfigError> {
    let is_alias = |flag: &&Flag| flag.target() != flag.name;
    // A flag's current name has precedence over its old one.
    let own_names = table::flags().filter(|flag| !is_alias(flag));
    for flag in own_names.chain(table::flags().filter(is_alias)) {
        let Some((variable, value)) = lookup(environment, flag) else { continue };
        if settings.is_set(flag.target()) {
            notices.push(Notice::warn(format!(
                "{variable} is ignored, because {} is given",
                settings.origin_text(flag.target())
            )));
            continue;
        }
        let weaker = flag.variable(PREFIXES[0]);
        let differs = |other: &OsString| {
            !other.is_empty()
                && other.as_bytes().trim_ascii_end() != value.as_bytes().trim_ascii_end()
        };
        if environment.get(&weaker).is_some_and(differs) {
            notices.push(Notice::warn(format!("{weaker} is ignored, because {variable} is given")));
        }
        settings.set(flag, value, Origin::Environment(variable.clone()))?;
        notices.push(Notice::info(format!("using {variable} for --{}", flag.target())));
    }
    for variable in environment.keys() {
        notices.extend(check_name(variable)?);
    }
    Ok(())
}

/// Checks a variable that has our prefix but belongs to no flag. If it differs from a known one in
/// one letter, that is an error. Others are ignored, as in etcd, because images and scripts define
/// their own `ETCD_…` variables.
fn check_name(variable: &str) -> Result<Option<Notice>, ConfigError> {
    let is_ours =
        |prefix: &&&str| variable.strip_prefix(**prefix).is_some_and(|rest| rest.starts_with('_'));
    let Some(prefix) = PREFIXES.iter().find(is_ours) else { return Ok(None) };
    if table::flags().any(|flag| flag.variable(prefix) == variable)
        || SPECIAL.contains(&variable)
        || is_of_service(variable)
    {
        return Ok(None);
    }
    let flags = table::flags().filter(|flag| flag.effect != Effect::Past);
    let known: Vec<String> = flags.map(|flag| flag.variable(prefix)).collect();
    let known = || known.iter().map(String::as_str);
    if let Some(meant) = misspelt(variable, known()) {
        return Err(ConfigError::Unknown(format!(
            "unknown environment variable {variable}; did you mean {meant}?"
        )));
    }
    Ok(Some(Notice::warn(match nearest(variable, known()) {
        Some(near) => format!("ignoring unknown variable {variable}; did you mean {near}?"),
        None => format!("ignoring unknown variable {variable}"),
    })))
}

/// Returns whether Kubernetes or Docker sets this variable for a service named `etcd…` or
/// `holdfast…`, such as `ETCD_SERVICE_HOST` or `ETCD_PORT_2379_TCP_ADDR`.
fn is_of_service(variable: &str) -> bool {
    ["_SERVICE_HOST", "_SERVICE_PORT", "_PORT"].iter().any(|ending| variable.ends_with(ending))
        || ["_SERVICE_PORT_", "_PORT_", "_ENV_"].iter().any(|part| variable.contains(part))
}
