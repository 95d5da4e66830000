//! Output of `--help` and `--version`.

use std::io::{self, Write};

use crate::features::FeatureGates;
use crate::flag::{Effect, Flag, Kind};
use crate::table::{GROUPS, Group};

/// Version of etcd whose API Holdfast implements. Clients see it as the server's version.
pub const ETCD_VERSION: &str = "3.7.1";

/// Prints the flags and feature gates of a member.
///
/// # Errors
///
/// If writing to `out` fails.
pub fn print_help(out: &mut dyn Write) -> io::Result<()> {
    print_flags(out, GROUPS)?;
    writeln!(out, "Feature gates:")?;
    for gate in FeatureGates::known() {
        writeln!(out, "  {gate}")?;
    }
    writeln!(out, "\nUnsafe flags can lose data or make members disagree.")
}

/// Prints the flags of `groups` with their defaults.
///
/// # Errors
///
/// If writing to `out` fails.
fn print_flags(out: &mut dyn Write, groups: &[Group]) -> io::Result<()> {
    for group in groups {
        let mut text = String::new();
        for flag in group.flags.iter().filter(|flag| !flag.help.is_empty()) {
            describe(&mut text, flag);
        }
        if !text.is_empty() {
            writeln!(out, "{}:\n{text}", group.title)?;
        }
    }
    Ok(())
}

fn describe(text: &mut String, flag: &Flag) {
    let Flag { name, kind, default, help, effect, file_key: _ } = flag;
    *text += &match (*name, kind, *default) {
        ("data-dir", ..) => "  --data-dir '${name}.etcd'\n".to_owned(),
        (name, Kind::Switch, "false") => format!("  --{name}\n"),
        (name, _, default) => format!("  --{name} '{default}'\n"),
    };
    *text += &format!("    {help}\n");
    *text += &match effect {
        Effect::Used | Effect::Past | Effect::Alias(_) => String::new(),
        Effect::Nothing(reason) => format!("    No effect: {reason}.\n"),
        Effect::Refused(advice) => format!("    Not supported: {advice}.\n"),
    };
}

/// Prints the version of etcd's API first, as etcd does, then the version of Holdfast.
///
/// # Errors
///
/// If writing to `out` fails.
pub fn print_version(out: &mut dyn Write) -> io::Result<()> {
    writeln!(out, "etcd Version: {ETCD_VERSION}")?;
    writeln!(out, "Git SHA: {}", option_env!("HOLDFAST_GIT_SHA").unwrap_or("Not provided"))?;
    writeln!(out, "Holdfast Version: {}", env!("CARGO_PKG_VERSION"))?;
    writeln!(out, "OS/Arch: {}/{}", std::env::consts::OS, std::env::consts::ARCH)
}
