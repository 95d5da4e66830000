//! Runs `undo` and `revert` on a terminal, as a reader does. In a pipe, they print other lines.

/// Returns shell code that runs a block. A block that asks gets a terminal, and the answer `y`.
pub(super) fn typed(block: &str) -> String {
    if !["holdfast undo ", "holdfast revert "].iter().any(|asks| block.starts_with(asks)) {
        return block.to_owned();
    }
    let quoted = block.replace('\'', r"'\''");
    // A dumb terminal gets neither colours nor progress bars.
    format!("TERM=dumb script --quiet --return --echo never -c '{quoted}' /dev/null <<< y\n")
}

/// Returns what remains on the reader's screen after a block has printed `printed`.
pub(super) fn screen(printed: &str) -> String {
    let answered = printed.replace("[y/N] ", "[y/N] y\n");
    answered.lines().filter(|line| !is_progress(line)).flat_map(|line| [line, "\n"]).collect()
}

/// Returns whether a line is like `Writing keys: 2 of 3`, which only a slow run prints.
fn is_progress(line: &str) -> bool {
    line.split_once(": ").is_some_and(|(activity, count)| {
        activity.contains("ing ") && count.split(" of ").all(|it| it.parse::<u64>().is_ok())
    })
}
