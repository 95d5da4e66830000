//! Lists the commands in `holdfast --help`, grouped by what a user wants to do.

use clap::Command;

/// The purpose of each group, and its commands in the order in which they are shown.
const GROUPS: [(&str, &[&str]); 8] = [
    ("creating a cluster", &["dev", "setup", "import", "follow"]),
    ("keys", &["get", "put", "del", "txn", "watch", "lease", "dump", "load"]),
    ("finding and undoing changes", &["history", "diff", "undo", "revert"]),
    ("checking a cluster", &["status", "check", "usage", "endpoint", "alarm"]),
    ("maintenance", &["member", "move-leader", "compact", "defrag"]),
    ("backups and disaster recovery", &["backup", "snapshot", "recover", "verify"]),
    ("access control", &["user", "role", "auth"]),
    ("the binary itself", &["version", "completions", "man"]),
];

/// Returns a paragraph for each group, with a line for each command.
pub(super) fn list(root: &Command) -> String {
    let width = root.get_subcommands().map(|it| it.get_name().len()).max().unwrap_or(0);
    let line = |name: &&str| {
        let command = root.find_subcommand(name).expect("the groups have only known commands");
        let about = command.get_about().map(ToString::to_string).unwrap_or_default();
        let aliases = command.get_visible_aliases().map(|alias| format!(" [alias: {alias}]"));
        format!("\n  {name:width$}  {about}{}", String::from_iter(aliases))
    };
    let paragraphs = GROUPS.map(|(purpose, names)| {
        format!("\nCommands for {purpose}:{}", String::from_iter(names.iter().map(line)))
    });
    paragraphs.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_command_is_in_exactly_one_group() {
        let root = crate::cli::command();
        let mut commands = Vec::from_iter(root.get_subcommands().map(Command::get_name));
        let mut grouped = GROUPS.map(|(_, names)| names).concat();
        commands.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, commands);
    }
}
