//! `holdfast man`: one manual page for the member and all commands.

use std::io::{self, Write};

use clap::{Arg, Command};
use clap_mangen::Man;
use ctl::arguments::{CONNECTION, OUTPUT};

use super::{leaves, member_flags};

const SYNOPSIS: &str = r".SH SYNOPSIS
.B holdfast
.RI [ flags ]
.br
.B holdfast
.RI [ flags ]
.I command
.RI [ arguments ]
.SH DESCRIPTION
Without a command,
.B holdfast
starts a member of a cluster, and takes the flags that follow the commands below.
Commands that call members take the flags under CONNECTION.
.SH COMMANDS
";

const END: &str = r".SH EXIT STATUS
0 means success. Commands that also exist in etcdctl use etcdctl's exit codes:
.TP
1
A failure.
.TP
2
A refused login, or a failed request about a lease.
.TP
3
Bad input.
.TP
4
An unsupported value.
.TP
5
A canceled watch.
.TP
128
Wrong arguments.
.PP
The other commands exit with 2 for a bad flag, and with 1 for any other failure.
.SH ENVIRONMENT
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
The data directory of that unit's member.
";

type Section = fn(&Man, &mut dyn Write) -> io::Result<()>;

/// Prints the page in the format of roff.
pub(super) fn print(root: Command, out: &mut dyn Write) -> io::Result<()> {
    let version = concat!("Holdfast ", env!("CARGO_PKG_VERSION"));
    let page = Man::new(member_flags::with_all(root.clone()).disable_help_flag(true));
    let page = page.title("HOLDFAST").source(version);
    page.render_title(out)?;
    page.render_name_section(out)?;
    out.write_all(SYNOPSIS.as_bytes())?;
    let is_shared = |flag: &&Arg| matches!(flag.get_help_heading(), Some(CONNECTION | OUTPUT));
    let only = |flags: Vec<&Arg>| {
        let flags = flags.into_iter().map(|flag| flag.clone().hide_short_help(false));
        Command::new("holdfast").disable_help_flag(true).args(flags)
    };
    for (name, leaf) in leaves(&root) {
        let own = leaf.get_arguments().filter(|flag| !is_shared(flag));
        let part = only(own.collect())
            .bin_name(format!("holdfast {name}"))
            .long_about(leaf.get_long_about().or(leaf.get_about()).cloned().unwrap_or_default());
        writeln!(out, ".SS \"holdfast {name}\"")?;
        print_body(&Man::new(part), out)?;
    }
    let get = root.find_subcommand("get").expect("it is a command");
    Man::new(only(get.get_arguments().filter(is_shared).collect())).render_options_section(out)?;
    page.render_options_section(out)?;
    out.write_all(END.as_bytes())
}

/// Prints synopsis, description and flags of a command, without the headings of a page of its own.
fn print_body(page: &Man, out: &mut dyn Write) -> io::Result<()> {
    let mut text = Vec::new();
    let sections: [Section; 3] = [
        Man::render_synopsis_section,
        Man::render_description_section,
        Man::render_options_section,
    ];
    for section in sections {
        section(page, &mut text)?;
        text.extend(b".PP\n");
    }
    let text = String::from_utf8_lossy(&text);
    let mut lines = text.lines().filter(|line| !line.starts_with(".SH"));
    lines.try_for_each(|line| writeln!(out, "{line}"))
}
