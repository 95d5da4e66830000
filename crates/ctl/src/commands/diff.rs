//! `diff`: compares keys at an earlier moment with the present ones.

use std::io::Write;
use std::time::Duration;

use anyhow::Result;
use clap::Args;
use serde_json::Value;
use settings::escaped;
use similar::TextDiff;
use undo::{Difference, Kind, Line, Merge, Pair};

use crate::client::Client;
use crate::failure::note;
use crate::output::{Format, Printer};
use crate::past::ensure_namespace_exists;
use crate::past::state::{Earlier, Members};
use crate::past::wording::{counted, key_form, line_json, line_text, set_bytes};
use crate::past::{Archive, Only, Scope, revision};
use crate::progress::{self, Counter};

/// After this time, a longer list of changed lines will do instead of the shortest.
const SEARCH_MAX: Duration = Duration::from_secs(1);

#[derive(Args, Debug)]
pub(super) struct Diff {
    #[command(flatten)]
    scope: Scope,
    /// Revision to compare with.
    #[arg(long, value_parser = revision, alias = "rev")]
    revision: Option<i64>,
    #[command(flatten)]
    only: Only,
    /// Also show the lines that differ in text and JSON values. They may contain secrets.
    #[arg(long)]
    values: bool,
}

impl Diff {
    pub(super) async fn run(
        self,
        client: &mut Client,
        archive: Option<&dyn Archive>,
        out: &mut Printer<'_>,
    ) -> Result<()> {
        let selection = self.only.for_revert(self.scope.selection()?);
        let earlier = Earlier::open(client, &selection, (self.revision, archive)).await?;
        let (moment, now) = (earlier.moment(), Members::now(client, &selection).await?);
        let mut merge = Merge::new(earlier, now, selection.spans());
        let (counter, mut counts, mut selected) = (Counter::new("Comparing keys", None), [0; 3], 0);
        while let Some(both) = merge.next().await? {
            counter.advance(1);
            let difference = Difference::of(&selection, &both).inspect(|_| selected += 1);
            let Some(line) = difference.and_then(Difference::line) else { continue };
            counts[line.kind as usize] += 1_u64;
            if selection.kinds().contains(&line.kind) {
                let text = self.describe(&line, &both, out);
                match out.is_terminal() {
                    true => progress::suspend(|| writeln!(out, "{text}"))?,
                    false => writeln!(out, "{text}")?,
                }
            }
            if out.is_closed() {
                return Ok(());
            }
        }
        drop(counter);
        ensure_namespace_exists(&selection, selected)?;
        let counts = Kind::ALL.map(|kind| {
            let count = counts[kind as usize];
            let is_hidden = count > 0 && !selection.kinds().contains(&kind);
            format!("{count} {}{}", kind.word(), if is_hidden { " (see --only)" } else { "" })
        });
        note(&format!("Of {} since {moment}: {}.", counted(selected, "key"), counts.join(", ")));
        Ok(())
    }

    fn describe(&self, line: &Line, both: &[Option<Pair>; 2], out: &Printer<'_>) -> String {
        let values = both.each_ref().map(|pair| pair.as_ref().map(|pair| &*pair.value));
        if out.format() == Format::Json {
            let mut json = line_json(line);
            for (name, value) in ["earlier", "now"].into_iter().zip(values).filter(|_| self.values)
            {
                value.into_iter().for_each(|value| set_bytes(&mut json, name, value));
            }
            return json.to_string();
        }
        let mut text = line_text(line, key_form(out.is_hex));
        if self.values {
            let lines = changed_lines(values.map(Option::unwrap_or_default));
            text.extend(lines.iter().map(|line| format!("\n  {}", escaped(line))));
        }
        text
    }
}

/// Returns the lines that differ, with some around them.
fn changed_lines(values: [&[u8]; 2]) -> Vec<String> {
    let texts = values.map(|value| str::from_utf8(value).ok().filter(|it| !it.contains('\0')));
    let [Some(earlier), Some(now)] = texts else {
        return vec![format!("binary: {} bytes then, {} now", values[0].len(), values[1].len())];
    };
    let [earlier, now] = match [earlier, now].map(formatted) {
        // Formatting may round a long number.
        _ if [earlier, now].into_iter().any(has_long_number) => [earlier, now].map(str::to_owned),
        // They differ only in what formatting hides.
        [one, other] if one == other => [earlier, now].map(str::to_owned),
        both => both,
    };
    let [earlier, now] =
        [&earlier, &now].map(|text| Vec::from_iter(text.split('\n').filter(|_| !text.is_empty())));
    let diff = TextDiff::configure().timeout(SEARCH_MAX).diff_slices(&earlier, &now);
    let groups = diff.grouped_ops(3).into_iter().map(|group| {
        let changes = group.iter().flat_map(|operation| diff.iter_changes(operation));
        Vec::from_iter(changes.map(|change| format!("{}{}", change.tag(), change.value())))
    });
    Vec::from_iter(groups).join(&"…".to_owned())
}

fn has_long_number(text: &str) -> bool {
    let mut numbers = text.split(|c: char| !c.is_ascii_digit() && c != '.');
    numbers.any(|number| number.len() > 15 && number.parse::<i64>().is_err())
}

/// Puts each field of a JSON document on a line of its own. Other text stays as it is.
fn formatted(text: &str) -> String {
    match serde_json::from_str(text) {
        Ok(json @ (Value::Object(_) | Value::Array(_))) => format!("{json:#}"),
        Ok(_) | Err(_) => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_compared_by_lines_and_every_difference_shows() {
        let lines = |earlier: &[u8], now: &[u8]| changed_lines([earlier, now]).join("|");
        assert_eq!(lines(b"a\nb", b"a\nc"), " a|-b|+c");
        assert_eq!(lines(b"a", b"a\n"), " a|+");
        assert_eq!(lines(b"a", b""), "-a");
        assert_eq!(lines(b"[1,2]", b"[1,3]"), " [|   1,|-  2|+  3| ]");
        assert!(lines(b"[1]", b"[100000000000000000002]").contains("02]"));
        assert_eq!(lines(b"[1]", b"[ 1]"), "-[1]|+[ 1]");
        assert_eq!(lines(b"k8s\0", b"\xff"), "binary: 4 bytes then, 1 now");
    }
}
