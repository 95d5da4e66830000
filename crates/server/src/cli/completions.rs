//! `holdfast completions`: scripts that complete commands and flags in a shell.
//!
//! The scripts only ask the program for candidates, so they stay correct when it is upgraded.

use std::io::Write;
use std::process::ExitCode;

use anyhow::{Result, bail};
use settings::flag::{Flag, Kind};
use settings::{GROUPS, Group};

use super::{Command, Options, only_word};

pub(super) const COMMAND: Command = Command {
    name: "completions",
    arguments: "bash|fish|zsh",
    summary: "Print a script that completes commands and flags in this shell.",
    flags: &[],
    run,
};

/// First argument with which the scripts call the program. The words of the command line follow.
pub(super) const REQUEST: &str = "__complete";

const BASH: &str = r#"_holdfast() {
    mapfile -t COMPREPLY < <("$1" __complete "${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null)
}
complete -o default -F _holdfast holdfast
"#;

const FISH: &str = "complete --command holdfast --arguments \
                    '(holdfast __complete (commandline -opc)[2..-1] (commandline -ct)\"\")'\n";

const ZSH: &str = r#"#compdef holdfast
_holdfast() {
    local -a found
    found=(${(f)"$(holdfast __complete "${(@)words[2,CURRENT]}" 2>/dev/null)"})
    compadd -a found || _files
}
if [[ $funcstack[1] == _holdfast ]]; then _holdfast "$@"; else compdef _holdfast holdfast; fi
"#;

fn run(options: &Options, out: &mut dyn Write) -> Result<ExitCode> {
    let shell = only_word(options, "a shell: bash, fish or zsh")?;
    let script = match shell.to_str() {
        Some("bash") => BASH,
        Some("fish") => FISH,
        Some("zsh") => ZSH,
        Some(_) | None => bail!("unknown shell `{}`: use bash, fish or zsh", shell.display()),
    };
    out.write_all(script.as_bytes())?;
    Ok(ExitCode::SUCCESS)
}

/// Returns what the last of `words` can be completed to. Nothing means that the shell completes
/// file names.
pub(super) fn candidates(commands: &[Command], words: &[&str]) -> Vec<String> {
    // Bash makes three words of `--flag=value`.
    let (begun, before) = match words.split_last() {
        Some((&"=", before)) => ("", before),
        Some((begun, before)) => (*begun, before.strip_suffix(&["="]).unwrap_or(before)),
        None => ("", words),
    };
    let name = |command: &Command| command.name.split(' ').collect::<Vec<&str>>();
    let groups: &[Group] = match commands.iter().find(|one| before.starts_with(&name(one))) {
        Some(command) => command.flags,
        None if before.first().is_none_or(|word| word.starts_with('-')) => GROUPS,
        None => &[],
    };
    let flags = || groups.iter().flat_map(|group| group.flags).filter(|flag| !flag.help.is_empty());
    let previous = flags().find(|flag| before.last() == Some(&written(flag).as_str()));
    let mut found: Vec<String> = match previous.map(|flag| flag.kind) {
        Some(Kind::Choice(choices)) => choices.iter().map(|choice| (*choice).to_owned()).collect(),
        Some(kind) if kind != Kind::Switch => Vec::new(),
        Some(_) | None if begun.starts_with('-') => flags().map(written).collect(),
        Some(_) | None => {
            let next = |command| Some((*name(command).strip_prefix(before)?.first()?).to_owned());
            commands.iter().filter_map(next).collect()
        }
    };
    found.retain(|word| !word.is_empty() && word.starts_with(begun));
    found.sort();
    found.dedup();
    found
}

/// Returns a flag with its dashes.
pub(super) fn written(flag: &Flag) -> String {
    format!("{}{}", if flag.name.len() == 1 { "-" } else { "--" }, flag.name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::COMMANDS;

    #[test]
    fn commands_flags_and_choices_are_completed() {
        for (line, expected) in [
            ("s", "snapshot status"),
            ("snapshot s", "save status"),
            ("snapshot save --end", "--endpoints"),
            ("--data-d", "--data-dir"),
            ("--name a --data-d", "--data-dir"),
            ("status -w ", "json simple table"),
            ("status --write-out = t", "table"),
            ("status --write-out =", "json simple table"),
            ("status --data-d", ""),
            ("--data-dir s", ""),
            ("snapshot save ", ""),
        ] {
            let words: Vec<&str> = line.split(' ').collect();
            assert_eq!(candidates(COMMANDS, &words).join(" "), expected, "{line:?}");
        }
    }
}
