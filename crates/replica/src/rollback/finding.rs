//! Compares a peer's report with this member's log.

use raft::{EntryId, Index, Term};

use super::Report;

/// What a report shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Finding {
    /// The report fits the log.
    Consistent,
    /// This member has forgotten something, and can catch up.
    Behind,
    /// This member was behind when it started, and has led alone since.
    ForkedAtStart,
    /// This member has committed other entries in place of those that it has forgotten.
    Forked,
    /// The peer has committed other entries, and nothing shows that this member is at fault.
    Conflict,
}

/// What this member has.
pub(crate) struct Own<'a> {
    pub(crate) term: Term,
    pub(crate) last: EntryId,
    /// The first entry whose term is known. It is committed.
    pub(crate) first: EntryId,
    /// The last entry that can no longer be replaced.
    pub(crate) settled: EntryId,
    pub(crate) term_at: &'a dyn Fn(Index) -> Option<Term>,
    pub(crate) is_sole_voter: bool,
    /// The term and the last entry at the start, if this process has led alone, and has told the
    /// peer nothing yet. Its own elections may have made entries with the IDs of forgotten ones.
    pub(crate) before_leading: Option<(Term, EntryId)>,
}

impl Own<'_> {
    /// Judges a report.
    pub(crate) fn judge(&self, report: &Report) -> Finding {
        let mark = report.mark;
        // Nothing can be committed without a sole voter, so it must have what any peer has kept.
        let owed = [mark.kept, if self.is_sole_voter { report.kept } else { EntryId::ZERO }];
        if let Some((term, last)) = self.before_leading
            && !owed.iter().any(|id| self.excludes(*id, last))
            && (mark.exceeds(term, last)
                || last.index < mark.kept.index
                || (self.term.0 == term.0 + 1 && self.is_overtaken(report, term, last)))
        {
            Finding::ForkedAtStart
        } else if owed.iter().any(|id| self.excludes(*id, self.settled)) {
            Finding::Forked
        } else if mark.exceeds(self.term, self.last)
            || self.is_overtaken(report, self.term, self.last)
            || !owed.iter().all(|id| self.contains(*id))
        {
            if self.before_leading.is_some() { Finding::ForkedAtStart } else { Finding::Behind }
        } else if self.excludes(report.kept, self.settled) {
            Finding::Conflict
        } else {
            Finding::Consistent
        }
    }

    /// Returns whether a peer's log shows that a sole voter once had more than this term and entry.
    /// Unlike a mark, it outlasts every crash of the peer.
    fn is_overtaken(&self, report: &Report, term: Term, last: EntryId) -> bool {
        self.is_sole_voter && (term < report.last.term || last.index < report.kept.index)
    }

    /// Returns whether the log contains an entry, as far as that can be known.
    fn contains(&self, id: EntryId) -> bool {
        id.index <= self.last.index && !self.excludes(id, self.last)
    }

    /// Returns whether no log can have both `id` and this member's entries up to `upto`.
    fn excludes(&self, id: EntryId, upto: EntryId) -> bool {
        if upto.index < id.index {
            return id.term < upto.term;
        }
        (self.term_at)(id.index).map_or(self.first.term < id.term, |term| term != id.term)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rollback::Mark;

    fn id(index: u64, term: u64) -> EntryId {
        EntryId::new(Index(index), Term(term))
    }

    /// A log with the entries 3 to 5 of term 2, and 6 to 9 of term 4, settled up to 7.
    fn own() -> Own<'static> {
        Own {
            term: Term(4),
            last: id(9, 4),
            first: id(3, 2),
            settled: id(7, 4),
            term_at: &|at| (3..=9).contains(&at.0).then_some(Term(if at.0 < 6 { 2 } else { 4 })),
            is_sole_voter: false,
            before_leading: None,
        }
    }

    fn marked(kept: EntryId) -> Report {
        Report { mark: Mark { kept, ..Mark::default() }, ..Report::default() }
    }

    #[test]
    fn log_must_contain_what_a_peer_saw_it_commit() {
        for (kept, finding) in [
            (EntryId::ZERO, Finding::Consistent),
            (id(2, 2), Finding::Consistent),
            (id(9, 4), Finding::Consistent),
            (id(10, 4), Finding::Behind),
            (id(8, 5), Finding::Behind),
            (id(2, 3), Finding::Forked),
            (id(6, 2), Finding::Forked),
            (id(20, 3), Finding::Forked),
        ] {
            assert_eq!(own().judge(&marked(kept)), finding, "{kept}");
        }
    }

    #[test]
    fn own_election_does_not_hide_a_rollback() {
        let own = Own { before_leading: Some((Term(3), id(5, 2))), ..own() };
        assert_eq!(own.judge(&marked(id(5, 2))), Finding::Consistent);
        assert_eq!(own.judge(&marked(id(7, 4))), Finding::ForkedAtStart);
    }

    #[test]
    fn log_of_a_learner_shows_a_rollback_without_a_mark() {
        let own = Own { before_leading: Some((Term(3), id(5, 2))), is_sole_voter: true, ..own() };
        let judge = |last| own.judge(&Report { last, ..Report::default() });
        assert_eq!(judge(id(6, 3)), Finding::Consistent);
        assert_eq!(judge(id(7, 4)), Finding::ForkedAtStart);
    }

    #[test]
    fn only_a_sole_voter_must_have_what_a_peer_has_committed() {
        let judge = |is_sole_voter, kept| {
            Own { is_sole_voter, ..own() }.judge(&Report { kept, ..Report::default() })
        };
        assert_eq!(judge(false, id(20, 4)), Finding::Consistent);
        assert_eq!(judge(true, id(20, 4)), Finding::Behind);
        assert_eq!(judge(false, id(6, 3)), Finding::Conflict);
        assert_eq!(judge(true, id(6, 3)), Finding::Forked);
    }
}
