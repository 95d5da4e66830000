//! Finds what can follow the words on a command line.
//!
//! kubectl runs `kubectl_complete-raft WORDS…`, and reads one candidate a line. The last word is
//! the one being typed, and may be empty.

use clap::{Arg, Command, CommandFactory as _};

use crate::flags::{Connection, Flags};

/// The hidden first argument that makes the plugin complete the others.
pub(crate) const COMMAND: &str = "__complete";

/// What can stand at the cursor.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Wanted {
    /// These words, each with its description after a tab.
    Words(Vec<String>),
    Clusters,
    Users,
    /// The members of this cluster.
    Members(String),
    /// The RaftBackups of this cluster.
    Backups(String),
    Namespaces,
    Contexts,
    Files,
}

/// Returns what can follow `words` and begin with `typed`, and where to look it up.
pub(crate) fn wanted(words: &[String], typed: &str) -> (Wanted, Connection) {
    let mut command = Flags::command();
    command.build();
    let mut connection = Connection::default();
    let mut positionals = Vec::new();
    let mut words = words.iter();
    while let Some(word) = words.next() {
        let (name, inline) = word.split_once('=').map_or((&**word, None), |(a, b)| (a, Some(b)));
        if word == "--" && command.get_name() == "ctl" {
            command = crate::snapshot::commands("holdfast");
            command.build();
        } else if let Some(flag) = flag(&command, name).filter(|flag| takes_value(flag)) {
            let Some(value) = inline.or_else(|| words.next().map(String::as_str)) else {
                return (values(flag, &positionals), connection);
            };
            match flag.get_id().as_str() {
                "namespace" => connection.namespace = Some(value.to_owned()),
                "context" => connection.context = Some(value.to_owned()),
                "kubeconfig" => connection.kubeconfig = Some(value.into()),
                _ => {}
            }
        } else if let Some(inner) = command.find_subcommand(word).cloned() {
            command = inner;
            positionals.clear();
        } else if !word.starts_with('-') {
            positionals.push(word.clone());
        }
    }
    let line = |word: String, about: Option<&clap::builder::StyledStr>| {
        format!("{word}\t{}", about.map(ToString::to_string).unwrap_or_default())
    };
    let wanted = if typed.starts_with('-') {
        let flags = command.get_arguments().filter(|flag| !flag.is_hide_set());
        let line = |flag: &Arg| Some(line(format!("--{}", flag.get_long()?), flag.get_help()));
        Wanted::Words(flags.filter_map(line).collect())
    } else if let Some(argument) = command.get_positionals().nth(positionals.len()) {
        values(argument, &positionals)
    } else {
        let commands = command.get_subcommands().filter(|inner| !inner.is_hide_set());
        Wanted::Words(commands.map(|it| line(it.get_name().to_owned(), it.get_about())).collect())
    };
    (wanted, connection)
}

fn flag<'a>(command: &'a Command, word: &str) -> Option<&'a Arg> {
    command.get_arguments().find(|flag| {
        flag.get_long().is_some_and(|long| word == format!("--{long}"))
            || flag.get_short().is_some_and(|short| word == format!("-{short}"))
    })
}

fn takes_value(flag: &Arg) -> bool {
    flag.get_action().takes_values() && !flag.is_require_equals_set()
}

fn values(argument: &Arg, positionals: &[String]) -> Wanted {
    let is_path = |name: &clap::builder::Str| ["FILE", "DIRECTORY"].contains(&name.as_str());
    match (argument.get_id().as_str(), positionals.first().cloned()) {
        ("name", None) => Wanted::Clusters,
        ("raft_user", None) => Wanted::Users,
        ("member" | "lost", Some(cluster)) => Wanted::Members(cluster),
        ("backup", Some(cluster)) if !argument.is_positional() => Wanted::Backups(cluster),
        ("namespace", _) => Wanted::Namespaces,
        ("context", _) => Wanted::Contexts,
        ("arguments", _) => Wanted::Words(vec!["--".to_owned()]),
        _ if argument.get_value_names().unwrap_or_default().iter().any(is_path) => Wanted::Files,
        _ => {
            let values = argument.get_possible_values();
            Wanted::Words(values.iter().map(|value| value.get_name().to_owned()).collect())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn complete(line: &str) -> (Wanted, Connection) {
        let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
        let (typed, words) = words.split_last().unwrap();
        wanted(words, typed)
    }

    #[test]
    fn objects_are_looked_up_where_the_flags_say() {
        let (wanted, connection) = complete("restart -n shop --wait --context=far demo ");
        assert_eq!(wanted, Wanted::Members("demo".to_owned()));
        assert_eq!(connection.namespace.as_deref(), Some("shop"));
        assert_eq!(connection.context.as_deref(), Some("far"));
        assert_eq!(complete("status d").0, Wanted::Clusters);
        assert_eq!(complete("status -n ").0, Wanted::Namespaces);
        assert_eq!(complete("restore a b --backup ").0, Wanted::Backups("a".to_owned()));
        assert_eq!(complete("report demo --file ").0, Wanted::Files);
    }

    #[test]
    fn commands_flags_and_formats_are_offered() {
        for (line, word) in [
            ("", "recover\t"),
            ("revert demo --", "--prefix\t"),
            ("status -o ", "yaml"),
            ("ctl demo -- ", "get\t"),
            ("ctl demo -- member ", "list\t"),
        ] {
            let Wanted::Words(words) = complete(line).0 else { panic!("{line}") };
            assert!(words.iter().any(|found| found.starts_with(word)), "{line}: {words:?}");
        }
    }
}
