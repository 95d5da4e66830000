//! `holdfast man`: the manual page, from the same tables as the help.

use std::io::{self, Write};

use settings::flag::Effect;
use settings::{GROUPS, Group};

use super::Command;
use super::completions::written;

const BEGINNING: &str = r".SH NAME
holdfast \- replicated key\-value store with etcd's API
.SH SYNOPSIS
.B holdfast
.RI [ flags ]
.br
.B holdfast
.I command
.RI [ arguments ]
.SH DESCRIPTION
Without a command,
.B holdfast
starts a member of a cluster.
Clients use the v3 API of etcd.
";

const END: &str = r".SH ENVIRONMENT
Every flag of a member can also be set by a variable:
.B \-\-data\-dir
by
.B HOLDFAST_DATA_DIR
or
.BR ETCD_DATA_DIR .
Flags of commands are set as for etcdctl:
.B \-\-endpoints
by
.BR ETCDCTL_ENDPOINTS .
.SH FILES
.TP
.I /etc/default/holdfast
Settings of the systemd unit
.BR holdfast.service .
.TP
.I /var/lib/holdfast
Its data.
";

/// Prints the page in the format of roff.
pub(super) fn print(commands: &[Command], out: &mut dyn Write) -> io::Result<()> {
    writeln!(out, ".TH HOLDFAST 1 \"\" \"Holdfast {}\"", env!("CARGO_PKG_VERSION"))?;
    writeln!(out, "{BEGINNING}.SH FLAGS OF A MEMBER")?;
    for group in GROUPS {
        writeln!(out, ".SS {}", roff(group.title))?;
        print_flags(group, out)?;
    }
    writeln!(out, ".SH COMMANDS")?;
    for command in commands {
        writeln!(out, ".TP\n\\fB{}\\fR\n{}\n.RS", roff(&command.line()), roff(command.summary))?;
        command.flags.iter().try_for_each(|group| print_flags(group, out))?;
        writeln!(out, ".RE")?;
    }
    out.write_all(END.as_bytes())
}

fn print_flags(group: &Group, out: &mut dyn Write) -> io::Result<()> {
    for flag in group.flags.iter().filter(|flag| !flag.help.is_empty()) {
        let default = match flag.default {
            "" | "false" => String::new(),
            default => format!(" (default: {})", roff(default)),
        };
        let effect = match flag.effect {
            Effect::Used | Effect::Past | Effect::Alias(_) => String::new(),
            Effect::Nothing(reason) => format!(" No effect: {reason}."),
            Effect::Refused(advice) => format!(" Not supported: {advice}."),
        };
        let (name, text) = (roff(&written(flag)), roff(&format!("{}{effect}", flag.help)));
        writeln!(out, ".TP\n\\fB{name}\\fR{default}\n{text}")?;
    }
    Ok(())
}

/// Makes one line of text safe for roff, which reads a leading dot or quote as a request.
fn roff(text: &str) -> String {
    let words: Vec<&str> = text.split_whitespace().collect();
    format!("\\&{}", words.join(" ").replace('\\', "\\e").replace('-', "\\-"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::COMMANDS;

    #[test]
    fn page_has_flags_and_commands_as_text() {
        let mut page = Vec::new();
        print(COMMANDS, &mut page).unwrap();
        let page = String::from_utf8(page).unwrap();
        assert!(page.starts_with(".TH HOLDFAST 1 "), "{page}");
        assert!(page.contains("\\fB\\&\\-\\-data\\-dir\\fR") && page.contains("snapshot save"));
        assert_eq!(roff(".a\n\\b-c"), "\\&.a \\eb\\-c");
    }
}
