//! Logs are written with a letter for each entry. `a` is term 1, and `A` that of another leader.

use super::*;

fn entries(log: &str) -> Vec<Entry> {
    let entry = |(letter, index): (u8, u64)| Entry {
        index: Index(index),
        term: Term(u64::from(letter.to_ascii_lowercase() - b'a') + 1),
        payload: Payload::Command(first_command(letter.into())),
    };
    log.bytes().filter(u8::is_ascii_alphabetic).zip(1..).map(entry).collect()
}

/// Each entry has its index as its revision.
fn history(log: &str) -> History {
    let mut history = History::default();
    history.append(&entries(log));
    history.0.iter_mut().for_each(|span| span.revision = Some(Revision(span.first.0 - 1)));
    history
}

/// The entries before `|` are committed.
fn outline<'a>(log: &str, history: &'a History) -> Outline<'a> {
    let committed = Index(log.find('|').unwrap() as u64);
    Outline { spans: history.spans(), committed, term: history.0.last().unwrap().term }
}

#[test]
fn logs_fork_only_where_raft_cannot_make_them_equal() {
    for (ours, theirs, shared) in [
        ("abb|", "abbbc|", None),
        ("ab|bb", "abc|", None),
        ("ab|d", "a|c", None),
        ("abbb|", "abc|", Some(2)),
        ("abbc|", "abbC|", Some(3)),
        ("ab|c", "ab|C", Some(2)),
        ("abc|", "ab|bbd", Some(2)),
        ("abcc|", "abde|", Some(2)),
        ("a|", "A|", Some(0)),
    ] {
        let histories = [ours, theirs].map(history);
        let logs = [outline(ours, &histories[0]), outline(theirs, &histories[1])];
        let expected = shared.map(|it| Fork { shared: (it > 0).then_some(Revision(it)) });
        assert_eq!(
            [logs[0].fork(&logs[1]), logs[1].fork(&logs[0])],
            [expected; 2],
            "{ours} {theirs}"
        );
    }
}

#[test]
fn replaced_entries_are_forgotten() {
    let mut replaced = History::default();
    replaced.append(&entries("abbbcc"));
    assert!(replaced.append(&entries("abd")[2..]));
    let ends = replaced.spans().iter().map(|span| (span.term.0, span.last.0));
    assert_eq!(Vec::from_iter(ends), [(1, 1), (2, 2), (4, 3)]);
}

#[test]
fn first_term_and_latest_ones_are_kept_and_learned_only_once() {
    let spans = Vec::from_iter((1..300).map(|at| Span::of_numbers([at; 5])));
    let mut history = History::default();
    assert!(history.learn(&spans, Index(299)));
    assert!(!history.learn(&spans, Index(299)));
    assert_eq!(history.spans()[..2], [spans[0], spans[299 - (SPANS_MAX - 1)]]);
}
