//! Members that have executed the same entries have the same state; a term has one leader; indexes
//! and terms never decrease.

use std::collections::BTreeMap;

use raft::{EntryId, Index, RoleKind, Term};
use replica::Published;

use crate::checker::{Verdict, violation};

/// Facts from everything that members have published.
#[derive(Debug, Default)]
pub(crate) struct Ledger {
    /// Term and digest of the state at each published index.
    digests: BTreeMap<Index, (Term, u64)>,
    leaders: BTreeMap<Term, u64>,
    /// Highest index that any member has executed.
    pub(crate) highest: Index,
}

impl Ledger {
    /// Checks the state that a member has reached.
    pub(crate) fn reached(&mut self, id: u64, (at, digest): (EntryId, u64)) -> Verdict {
        self.highest = self.highest.max(at.index);
        match self.digests.insert(at.index, (at.term, digest)) {
            Some((term, other)) if (term, other) != (at.term, digest) => violation(
                "ledger",
                format!(
                    "m{id} has executed {at} and reached {digest:016x}, but another member had \
                     come to {other:016x} in term {term}"
                ),
            ),
            Some(_) | None => Ok(()),
        }
    }

    /// Returns whether a state differs from that of the other members; `None` if that is unknown.
    pub(crate) fn differs(&self, (at, digest): (EntryId, u64)) -> Option<bool> {
        self.digests.get(&at.index).map(|known| *known != (at.term, digest))
    }

    /// Checks a newly published state against the previous one of the same process.
    pub(crate) fn publishes(&mut self, id: u64, before: &Published, now: &Published) -> Verdict {
        if now.applied.index < before.applied.index || now.term < before.term {
            return violation(
                "ledger",
                format!(
                    "m{id} goes back from {} in term {} to {} in term {}",
                    before.applied, before.term, now.applied, now.term
                ),
            );
        }
        if now.role == RoleKind::Leader {
            let leader = *self.leaders.entry(now.term).or_insert(id);
            if leader != id {
                return violation(
                    "election safety",
                    format!("m{id} and m{leader} both lead term {}", now.term),
                );
            }
        }
        Ok(())
    }
}
