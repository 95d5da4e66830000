//! Suggests a command that reaches the same cluster as the one that was typed.

use std::ffi::OsStr;
use std::io::{self, Write};
use std::os::unix::ffi::OsStrExt;

use clap::ArgMatches;
use clap::parser::ValueSource;
use settings::Environment;
use undo::{Kind, Revisions};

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

/// Longest list of revisions in a command, in bytes. Linux allows 128 KiB for one argument.
const LIST_BYTES_MAX: usize = 32 << 10;

/// Writes a list of revisions to a file that stays, and returns the word that names it.
fn save(list: &str) -> io::Result<String> {
    let mut file = tempfile::NamedTempFile::with_prefix("holdfast-undo-")?;
    writeln!(file, "{list}")?;
    let (_, path) = file.keep()?;
    Ok(shell_bytes(&[b"@", path.as_os_str().as_bytes()].concat()))
}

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

    /// Returns the command that undoes revisions. An empty `only` stands for the default.
    pub(crate) fn undo(
        &self,
        revisions: &Revisions,
        scope: &Scope,
        only: &[Kind],
        source: Option<&dyn Archive>,
    ) -> String {
        let mut list = revisions.to_string();
        if LIST_BYTES_MAX < list.len() {
            list = save(&list).unwrap_or(list);
        }
        let kinds = Vec::from_iter(only.iter().map(|kind| kind.word())).join(",");
        let flags = (!only.is_empty()).then(|| format!("--only {kinds}"));
        self.command(format!("undo {list}"), scope, flags, source)
    }

    /// Returns the command that brings back all keys that were deleted after a revision.
    pub(crate) fn revert(&self, revision: i64, scope: &Scope) -> String {
        let flags = format!("--revision {revision} --only deleted");
        self.command("revert".to_owned(), scope, Some(flags), self.archive)
    }

    fn command(
        &self,
        start: String,
        scope: &Scope,
        flags: Option<String>,
        source: Option<&dyn Archive>,
    ) -> String {
        let (first, last) = scope.words();
        let mut words = vec![self.program.trim_end().to_owned(), start];
        words.extend(first);
        words.extend(flags);
        words.extend(source.into_iter().flat_map(Archive::flags));
        words.extend(self.connection.iter().cloned().chain(last));
        words.join(" ")
    }
}
