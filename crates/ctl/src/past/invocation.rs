//! Suggests a revert that reaches the same cluster as the command that was typed.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;

use clap::ArgMatches;
use clap::parser::ValueSource;
use settings::Environment;
use undo::Kind;

use super::archive::Archive;
use super::scope::Scope;
use crate::quoting::shell_bytes;

/// The flags that choose the cluster and the user, and hold no secret.
const REPEATED: [&str; 8] = [
    "endpoints",
    "user",
    "operator-token-file",
    "cacert",
    "cert",
    "key",
    "insecure-skip-tls-verify",
    "insecure-transport",
];

/// How a command was called.
pub(crate) struct Invocation<'i> {
    program: &'i str,
    connection: Vec<String>,
    pub(crate) archive: Option<&'i dyn Archive>,
}

/// Returns a flag with its value, for a shell.
#[must_use]
pub fn flag_text(name: &str, value: &OsStr) -> String {
    let joint = if value == "true" || value == "false" { '=' } else { ' ' };
    format!("--{name}{joint}{}", shell_bytes(value.as_bytes()))
}

impl<'i> Invocation<'i> {
    pub(crate) fn new(
        program: &'i str,
        flags: &ArgMatches,
        environment: &Environment,
        archive: Option<&'i dyn Archive>,
    ) -> Invocation<'i> {
        let typed = |name: &str| {
            let plain = name.replace('-', "_");
            let id = if name == "key" { "key_file" } else { &plain };
            flags.value_source(id).filter(|source| *source == ValueSource::CommandLine)?;
            let value = Vec::from_iter(flags.get_raw(id)?).join(OsStr::new(","));
            let shown = value.as_bytes().split(|byte| name == "user" && *byte == b':').next()?;
            let variable = environment.get(&format!("ETCDCTL_{}", plain.to_uppercase()));
            (variable != Some(&value)).then(|| flag_text(name, OsStr::from_bytes(shown)))
        };
        Invocation {
            program,
            connection: REPEATED.into_iter().filter_map(typed).collect(),
            archive,
        }
    }

    /// Returns the command that undoes these kinds of changes after a revision.
    pub(crate) fn revert(
        &self,
        scope: &Scope,
        (revision, source): (i64, Option<&dyn Archive>),
        until: Option<i64>,
        only: &[Kind],
    ) -> String {
        let (first, last) = scope.words();
        let mut words = vec![self.program.trim_end().to_owned(), "revert".to_owned()];
        words.extend(first);
        words.push(format!("--revision {revision}"));
        words.extend(until.map(|until| format!("--until {until}")));
        let only = Vec::from_iter(only.iter().map(|kind| kind.word()));
        words.push(format!("--only {}", only.join(",")));
        words.extend(source.into_iter().flat_map(Archive::flags));
        words.extend(self.connection.iter().cloned().chain(last));
        words.join(" ")
    }
}
