//! Lets `history /app/ --prefix` mean `history --prefix /app/`.
//!
//! `--prefix` is a switch in etcdctl's commands, and takes a value in ours. The switch is
//! recognised only in a command line that would otherwise be refused, so a prefix may still begin
//! with a dash.

use std::ffi::OsString;

use clap::Command;

use super::{is_named, needs_value, split};

const NAME: &str = "prefix";

/// Returns the words with `--prefix=KEY` in the place of `KEY --prefix`. Returns `None` if they do
/// not use `--prefix` as a switch, or the command wants it as one.
pub(super) fn with_value(command: &Command, words: &[OsString]) -> Option<Vec<OsString>> {
    let takes_value =
        |name: &str| command.get_arguments().any(|flag| is_named(flag, name) && needs_value(flag));
    let (mut switch, mut positionals) = (None, Vec::new());
    let mut rest = words.iter().enumerate().peekable();
    while let Some((at, word)) = rest.next() {
        let lacks_value = rest.peek().is_none_or(|(_, next)| split(next).is_some());
        match split(word) {
            _ if word == "--" => positionals.extend(rest.by_ref().map(|(at, _)| at)),
            Some((NAME, None)) if lacks_value => switch = Some(at),
            Some((name, None)) if takes_value(name) => drop(rest.next()),
            Some(_) => {}
            None => positionals.push(at),
        }
    }
    let switch = switch.filter(|_| takes_value(NAME))?;
    let required = command.get_positionals().filter(|it| it.is_required_set()).count();
    let &[key] = positionals.get(required..)? else { return None };

    let mut words = words.to_vec();
    words[switch] = [format!("--{NAME}=").as_ref(), words[key].as_os_str()].into_iter().collect();
    words.remove(key);
    Some(words)
}
