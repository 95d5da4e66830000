//! Subcommands, which run without starting a member.
//!
//! [`COMMANDS`] drives the dispatch, the help and the reference in the manual.
//!
//! Flags are parsed like those of a member, but an unknown flag is always an error.

mod backup;
mod completions;
mod failure;
mod follow;
mod import;
mod man;
mod options;
mod restore;
mod snapshot;
mod status;
mod table;
#[cfg(test)]
mod tests;
mod verify;

use std::collections::BTreeSet;
use std::ffi::{OsStr, OsString};
use std::io::{self, Write};
use std::process::ExitCode;

use anyhow::{Context, Result, bail};
use options::Options;
use settings::{Environment, Group, print_version};

/// A command of the program.
#[derive(Clone, Copy)]
pub(crate) struct Command {
    /// One word, or the name of a group and a second word.
    pub(crate) name: &'static str,
    /// The arguments and the main flags, as the help shows them.
    pub(crate) arguments: &'static str,
    /// What the command does, in one sentence.
    pub(crate) summary: &'static str,
    pub(crate) flags: &'static [Group],
    run: fn(&Options, &mut dyn Write) -> Result<ExitCode>,
}

/// All commands, in the order of the help.
pub(crate) static COMMANDS: &[Command] = &[
    status::COMMAND,
    backup::pins::CREATE,
    backup::pins::RELEASE,
    backup::restore::COMMAND,
    backup::revert::COMMAND,
    backup::status::COMMAND,
    backup::verify::COMMAND,
    snapshot::SAVE,
    restore::COMMAND,
    snapshot::STATUS,
    import::COMMAND,
    follow::STATUS,
    follow::PROMOTE,
    follow::CANCEL,
    follow::RESTART,
    verify::COMMAND,
    completions::COMMAND,
    Command {
        name: "man",
        arguments: "",
        summary: "Print the manual page.",
        flags: &[],
        run: |options, out| {
            no_words(options)?;
            man::print(COMMANDS, out)?;
            Ok(ExitCode::SUCCESS)
        },
    },
];

/// The end of the list of commands in the help.
const HELP_END: &str = "\
\x20 holdfast help [COMMAND]
    Show this help, or the flags of a command.

  holdfast --version
    Show the version.

Every flag of a member can also be set by an environment variable: --data-dir by HOLDFAST_DATA_DIR
or ETCD_DATA_DIR.
";

impl Command {
    /// Returns the name with the arguments.
    pub(crate) fn line(&self) -> String {
        format!("{} {}", self.name, self.arguments).trim_end().to_owned()
    }

    /// Returns the command line and the summary, as the help shows them.
    fn usage(&self) -> String {
        format!("{}\n    {}", self.line(), self.summary)
    }

    /// Returns the second word of the name, if the first one is `group`.
    fn name_in(&self, group: &str) -> Option<&'static str> {
        self.name.strip_prefix(group)?.strip_prefix(' ')
    }
}

/// Runs a subcommand. Returns `None` if the arguments start a member instead.
pub(crate) fn run(arguments: &[OsString], environment: &Environment) -> Option<Result<ExitCode>> {
    let is_command = !arguments.first()?.as_encoded_bytes().starts_with(b"-");
    is_command
        .then(|| dispatch(arguments, environment, &mut io::stdout()).map_err(failure::explained))
}

fn dispatch(
    arguments: &[OsString],
    environment: &Environment,
    out: &mut dyn Write,
) -> Result<ExitCode> {
    let words: Vec<_> = arguments.iter().map(|word| word.to_string_lossy()).collect();
    let words: Vec<&str> = words.iter().map(AsRef::as_ref).collect();
    for command in COMMANDS {
        let name: Vec<&str> = command.name.split(' ').collect();
        if words.starts_with(&name) {
            let rest = &arguments[name.len()..];
            return match Options::read(&command.usage(), command.flags, rest, environment, out)? {
                Some(options) => (command.run)(&options, out),
                None => Ok(ExitCode::SUCCESS),
            };
        }
    }
    let is_help = |word: &str| matches!(word, "--help" | "-help" | "-h");
    match words.as_slice() {
        [] | ["help"] | ["help", "help" | "version"] => print_help(out)?,
        ["help" | "version", word] if is_help(word) => print_help(out)?,
        ["version"] => print_version(out)?,
        [completions::REQUEST, words @ ..] => {
            for word in completions::candidates(COMMANDS, words) {
                writeln!(out, "{word}")?;
            }
        }
        ["version", word, ..] => bail!("unexpected argument `{word}`: `version` takes none"),
        ["help", ..] => {
            return dispatch(&[&arguments[1..], &["--help".into()]].concat(), environment, out);
        }
        [_, "help", ..] => {
            let words = [&arguments[..1], &arguments[2..], &["--help".into()]];
            return dispatch(&words.concat(), environment, out);
        }
        [group, rest @ ..] => {
            let names: Vec<&str> = COMMANDS.iter().filter_map(|one| one.name_in(group)).collect();
            match rest.first() {
                _ if names.is_empty() => {
                    bail!(
                        "unknown command `{group}`; commands are {}",
                        listed(&first_words(), "and")
                    )
                }
                Some(word) if is_help(word) => print_group(group, out)?,
                Some(word) if !word.starts_with('-') => {
                    bail!(
                        "unknown command `{group} {word}`; commands are {}",
                        listed(&names, "and")
                    )
                }
                Some(_) | None => bail!("`{group}` needs a subcommand: {}", listed(&names, "or")),
            }
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// Prints all commands, and the flags of a member.
pub(crate) fn print_help(out: &mut dyn Write) -> io::Result<()> {
    writeln!(out, "Usage:\n\n  holdfast [flags]\n    Start a member.\n")?;
    for command in COMMANDS {
        writeln!(out, "  holdfast {}\n", command.usage())?;
    }
    writeln!(out, "{HELP_END}")?;
    settings::print_help(out)
}

/// Prints the commands of a group.
fn print_group(group: &str, out: &mut dyn Write) -> io::Result<()> {
    writeln!(out, "Usage:\n")?;
    for command in COMMANDS.iter().filter(|command| command.name_in(group).is_some()) {
        writeln!(out, "  holdfast {}\n", command.usage())?;
    }
    writeln!(out, "`holdfast {group} COMMAND --help` shows the flags of a command.")
}

/// Returns the words with which a command can begin, sorted.
fn first_words() -> Vec<&'static str> {
    let firsts = COMMANDS.iter().filter_map(|command| command.name.split(' ').next());
    firsts.chain(["help", "version"]).collect::<BTreeSet<_>>().into_iter().collect()
}

/// Joins names as in a sentence: `a, b and c`.
fn listed(names: &[&str], conjunction: &str) -> String {
    match names {
        [others @ .., last] if !others.is_empty() => {
            format!("{} {conjunction} {last}", others.join(", "))
        }
        _ => names.concat(),
    }
}

/// Runs a future to completion on this thread.
fn block_on<T>(work: impl Future<Output = Result<T>>) -> Result<T> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .context("cannot start the asynchronous runtime")?;
    runtime.block_on(work)
}

/// Refuses arguments that are not flags.
fn no_words(options: &Options) -> Result<()> {
    match options.words() {
        [] => Ok(()),
        [word, ..] => {
            bail!("unexpected argument `{}`: this command takes only flags", word.display())
        }
    }
}

/// Returns the only argument of a subcommand. `what` describes it in error messages.
fn only_word<'a>(options: &'a Options, what: &str) -> Result<&'a OsStr> {
    match options.words() {
        [word] => Ok(word),
        [] => bail!("missing argument: {what}"),
        [_, other, ..] => {
            bail!("unexpected argument `{}`: expected only {what}", other.display())
        }
    }
}
