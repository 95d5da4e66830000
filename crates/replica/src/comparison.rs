//! Decides whether this member has the same state as the others.
//!
//! Raft makes the logs equal. A bug or faulty memory can still give one member another state. So
//! the leader puts check entries into the log, each member hashes its state directly after such an
//! entry, and the members exchange the results. Each member judges only itself.
//!
//! A *quick* check uses the digests that the state machine keeps anyway. They are copied in
//! snapshots, so a *full* check also hashes the stored versions.
//!
//! A member that was fed has its leader's state, right or wrong. So it is a *copy*, and settles no
//! difference, until a check has confirmed that state without it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use mvcc::Revision;
use raft::{EntryId, Index, MemberId, Membership};
use store::DIGEST_PARTS;

/// The state of one member directly after a check entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckResult {
    /// The check entry.
    pub at: EntryId,
    /// The version of the hashes: see [`store::DIGESTS_VERSION`].
    pub version: u8,
    /// The revision of the keys.
    pub revision: Revision,
    /// The digests, followed in a full check by the hashes of the stored versions.
    pub hashes: Vec<u64>,
    /// Whether the state came from a leader, and no check of this kind has confirmed it yet.
    pub is_copy: bool,
}

/// What a member tells its peers about its checks, regularly.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CheckResults {
    /// Its last quick results.
    pub quick: Vec<CheckResult>,
    /// Its last full results.
    pub full: Vec<CheckResult>,
    /// Whether it asks for a full check, because it has started, was fed or differs.
    pub wants_full: bool,
    /// The check at which it has diverged; zero if it has not.
    pub diverged_at: Index,
}

/// What the results for one entry say about this member. Later variants are worse.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    /// Too few results are known.
    #[default]
    Unchecked,
    /// A majority of the voters has this member's result.
    Equal,
    /// Results differ, and none has a majority.
    Disputed,
    /// A majority of the voters agrees on another result.
    Diverged,
}

/// A check that was judged.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Judged {
    /// The verdict.
    pub verdict: Verdict,
    /// The check entry.
    pub at: Index,
    /// This member's revision at that entry.
    pub revision: u64,
    /// The time from this member's start to its result.
    pub uptime: Duration,
    /// The number of members with this member's result, including itself.
    pub equal_len: usize,
    /// The number of members at that entry.
    pub members_len: usize,
    /// The members with another result.
    pub differing: Vec<MemberId>,
    /// The members whose results do not count in a dispute: see [`CheckResult::is_copy`].
    pub copies: Vec<MemberId>,
    /// The parts of the state in which they differ.
    pub parts: Vec<&'static str>,
}

/// The outcome of the checks of one kind.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Checked {
    /// The last check that was judged.
    pub last: Judged,
    /// The last check with the verdict [`Verdict::Equal`].
    pub last_equal: Option<Judged>,
    /// See [`CheckResult::is_copy`].
    pub is_copy: bool,
}

/// What the checks since its start say about a member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Comparison {
    /// The quick checks.
    pub quick: Checked,
    /// The full checks.
    pub full: Checked,
    /// The time since this member's start.
    pub uptime: Duration,
    /// The time between two full checks.
    pub full_interval: Duration,
}

impl Comparison {
    /// Returns the check that matters most: one that found a difference, or else the last one.
    #[must_use]
    pub fn decisive(&self) -> &Judged {
        let (quick, full) = (&self.quick.last, &self.full.last);
        let is_worse = (quick.verdict.max(Verdict::Equal), quick.differing.len())
            < (full.verdict, full.differing.len());
        if is_worse { full } else { quick }
    }
}

/// One check, with the results that are known so far.
#[derive(Debug)]
pub(crate) struct Check {
    pub(crate) own: CheckResult,
    voters: BTreeSet<MemberId>,
    members: BTreeSet<MemberId>,
    hashes: BTreeMap<MemberId, Vec<u64>>,
    copies: BTreeSet<MemberId>,
    uptime: Duration,
}

impl Check {
    /// Creates a check from this member's result, and the configuration at its entry.
    pub(crate) fn new(id: MemberId, own: CheckResult, of: &Membership, uptime: Duration) -> Check {
        let hashes = BTreeMap::from([(id, own.hashes.clone())]);
        let copies = own.is_copy.then_some(id).into_iter().collect();
        Check { own, voters: of.voters().collect(), members: of.members(), hashes, copies, uptime }
    }

    fn take(&mut self, peer: MemberId, results: &[CheckResult]) {
        let fits = |it: &&CheckResult| (it.at, it.version) == (self.own.at, self.own.version);
        if let Some(result) = results.iter().find(fits).filter(|_| self.members.contains(&peer)) {
            self.hashes.insert(peer, result.hashes.clone());
            self.copies.extend(result.is_copy.then_some(peer));
        }
    }

    /// Returns the results of the voters, without some.
    fn votes(&self, without: &BTreeSet<MemberId>) -> Vec<&Vec<u64>> {
        self.voters.difference(without).filter_map(|voter| self.hashes.get(voter)).collect()
    }

    /// Returns the one of these results that a majority of all voters has.
    fn agreed<'a>(&self, votes: &[&'a Vec<u64>]) -> Option<&'a Vec<u64>> {
        let majority = (self.voters.len() / 2 + 1).max(2);
        votes.iter().find(|one| majority <= votes.iter().filter(|it| one == it).count()).copied()
    }

    fn verdict(&self) -> Verdict {
        let all = self.votes(&BTreeSet::new());
        let differs = all.iter().any(|vote| **vote != self.own.hashes);
        match self.agreed(&if differs { self.votes(&self.copies) } else { all }) {
            Some(agreed) if *agreed == self.own.hashes => Verdict::Equal,
            Some(_) => Verdict::Diverged,
            None if differs => Verdict::Disputed,
            None => Verdict::Unchecked,
        }
    }

    /// Returns whether all voters have this member's result, or a majority without copies.
    fn confirms(&self) -> bool {
        let own = &self.own.hashes;
        self.votes(&BTreeSet::new()).into_iter().filter(|it| *it == own).count()
            == self.voters.len()
            || self.agreed(&self.votes(&self.copies)) == Some(own)
    }

    /// Returns whether further results cannot change the verdict.
    fn is_decided(&self) -> bool {
        matches!(self.verdict(), Verdict::Equal | Verdict::Diverged)
            || self.voters.iter().all(|voter| self.hashes.contains_key(voter))
    }

    fn judged(&self) -> Judged {
        let own = &self.own.hashes;
        let others = || self.hashes.iter().filter(|(_, hashes)| *hashes != own);
        let parts = DIGEST_PARTS.into_iter().chain(["stored keys", "index of keys"]).enumerate();
        let parts = parts.filter(|(at, _)| others().any(|(_, it)| it.get(*at) != own.get(*at)));
        Judged {
            verdict: self.verdict(),
            at: self.own.at.index,
            revision: self.own.revision.0,
            uptime: self.uptime,
            equal_len: self.hashes.len() - others().count(),
            members_len: self.members.len(),
            differing: others().map(|(member, _)| *member).collect(),
            copies: self.copies.iter().copied().collect(),
            parts: parts.map(|(_, name)| name).collect(),
        }
    }
}

/// The number of results of each kind that a member keeps and sends.
const KEPT_MAX: usize = 4;

/// How long a check waits for results at least, if checks are frequent.
const PATIENCE_MIN: Duration = Duration::from_secs(3);

/// The last checks of one kind.
#[derive(Debug, Default)]
pub(crate) struct Series {
    checks: VecDeque<Check>,
    pub(crate) checked: Checked,
    /// The peers whose last known result was another one, however long ago that is.
    pub(crate) differing: BTreeSet<MemberId>,
}

impl Series {
    pub(crate) fn new(is_copy: bool) -> Series {
        Series { checked: Checked { is_copy, ..Checked::default() }, ..Series::default() }
    }

    pub(crate) fn push(&mut self, check: Check) {
        if self.checks.len() == KEPT_MAX {
            self.checks.pop_front();
        }
        self.checks.push_back(check);
    }

    /// Forgets the verdict and the results, because the state was replaced.
    pub(crate) fn clear(&mut self) {
        self.checks.clear();
        self.differing.clear();
        self.checked.last = Judged::default();
    }

    /// Ends a difference once the members on the other side have left the cluster.
    pub(crate) fn follow(&mut self, membership: &Membership) {
        let differing = &self.checked.last.differing;
        if !differing.is_empty() && !differing.iter().any(|other| membership.contains(*other)) {
            self.clear();
        }
    }

    pub(crate) fn results(&self) -> Vec<CheckResult> {
        self.checks.iter().map(|check| check.own.clone()).collect()
    }

    /// Records the results of a peer.
    pub(crate) fn take(&mut self, peer: MemberId, results: &[CheckResult]) {
        self.checks.iter_mut().for_each(|check| check.take(peer, results));
        match self.checks.iter().rev().find_map(|it| Some(*it.hashes.get(&peer)? == it.own.hashes))
        {
            Some(true) => _ = self.differing.remove(&peer),
            Some(false) => _ = self.differing.insert(peer),
            None => {}
        }
    }

    /// Leaves out a peer that is known to have diverged: it disputes nothing.
    pub(crate) fn disregard(&mut self, peer: MemberId) {
        self.checks.iter_mut().for_each(|check| _ = check.hashes.remove(&peer));
        if self.checked.last.differing == [peer] && self.checked.last.verdict == Verdict::Disputed {
            self.checked.last = Judged::default();
        }
    }

    /// Judges the checks that are decided, or have waited for `patience`.
    pub(crate) fn judge(&mut self, uptime: Duration, patience: Duration) {
        let (mut last, mut last_equal) = (None::<Judged>, None);
        for (place, check) in self.checks.iter().enumerate() {
            let is_next_to_go = place == 0 && self.checks.len() == KEPT_MAX;
            let waited = uptime.saturating_sub(check.uptime);
            let is_old = patience <= waited || (is_next_to_go && PATIENCE_MIN <= waited);
            let judged = check.judged();
            let before = last.as_ref().unwrap_or(&self.checked.last);
            // Until the slowest member has answered, the check before says more.
            let adds_nothing = before.verdict == judged.verdict
                && check.hashes.len() < before.equal_len + before.differing.len();
            // Neither silence nor a copy ends a difference.
            let is_weak = judged.verdict <= Verdict::Equal && !check.confirms();
            let hides = is_weak && Verdict::Equal < before.verdict;
            if before.at <= judged.at && !hides && (is_old || check.is_decided() && !adds_nothing) {
                last_equal =
                    (judged.verdict == Verdict::Equal).then(|| judged.clone()).or(last_equal);
                last = Some(judged);
            }
        }
        if let Some(last) = last {
            self.checked.last = last;
            self.checked.last_equal = last_equal.or(self.checked.last_equal.take());
        }
        self.checked.is_copy &= !self.checks.iter().any(Check::confirms);
    }
}

#[cfg(test)]
mod tests {
    use raft::Term;

    use super::*;

    fn result(index: u64, version: u8, hash: u64) -> CheckResult {
        let at = EntryId::new(Index(index), Term(2));
        CheckResult { at, version, revision: Revision(5), hashes: vec![0, hash], is_copy: false }
    }

    /// Returns a check of member 1, whose hash is 7. Member 9 is a learner.
    fn check(voters: u64, peers: &[(u64, u64)]) -> Check {
        let membership = Membership::of_voters((1..=voters).map(MemberId));
        let mut check = Check::new(MemberId(1), result(8, 1, 7), &membership, Duration::ZERO);
        check.members.insert(MemberId(9));
        for (peer, hash) in peers {
            check.take(MemberId(*peer), &[result(8, 1, *hash)]);
        }
        check
    }

    #[test]
    fn majority_of_the_voters_decides() {
        for (voters, peers, verdict) in [
            (1, &[(9, 7)][..], Verdict::Unchecked),
            (2, &[(2, 7)], Verdict::Equal),
            (2, &[(2, 6)], Verdict::Disputed),
            (3, &[], Verdict::Unchecked),
            (3, &[(2, 7), (3, 6)], Verdict::Equal),
            (3, &[(2, 6), (3, 6)], Verdict::Diverged),
            (3, &[(2, 6), (3, 5)], Verdict::Disputed),
            (3, &[(2, 6), (9, 6)], Verdict::Disputed),
            (5, &[(2, 7)], Verdict::Unchecked),
            (5, &[(2, 6), (3, 6)], Verdict::Disputed),
        ] {
            assert_eq!(check(voters, peers).verdict(), verdict, "{voters} voters, {peers:?}");
        }
    }

    #[test]
    fn copy_settles_no_difference_and_is_confirmed_only_by_others() {
        for (copy, peers, verdict, confirms) in [
            (3, &[(2, 6), (3, 6)][..], Verdict::Disputed, false),
            (1, &[(2, 7), (3, 6)], Verdict::Disputed, false),
            (1, &[(2, 6), (3, 6)], Verdict::Diverged, false),
            (1, &[(2, 7)], Verdict::Equal, false),
            (1, &[(2, 7), (3, 7)], Verdict::Equal, true),
        ] {
            let check = Check { copies: [MemberId(copy)].into(), ..check(3, peers) };
            assert_eq!((check.verdict(), check.confirms()), (verdict, confirms), "{peers:?}");
        }
    }

    #[test]
    fn results_of_another_entry_or_version_are_not_compared() {
        let mut check = check(3, &[]);
        check.take(MemberId(2), &[result(9, 1, 6), result(8, 2, 6)]);
        assert_eq!(check.verdict(), Verdict::Unchecked);
    }

    #[test]
    fn difference_is_remembered_while_the_other_side_is_down() {
        let mut series = Series::default();
        series.push(check(3, &[]));
        series.take(MemberId(2), &[result(8, 1, 6)]);
        for index in 9..15 {
            series.judge(Duration::ZERO, Duration::ZERO);
            let (own, copies) = (result(index, 1, 7), [MemberId(3)].into());
            series.push(Check { own, copies, ..check(3, &[(3, 7)]) });
            series.take(MemberId(2), &[]);
        }
        assert_eq!(series.checked.last.verdict, Verdict::Disputed);
        assert_eq!(series.differing, [MemberId(2)].into());
    }

    #[test]
    fn dispute_waits_for_the_voter_that_can_settle_it() {
        let (mut series, patience) = (Series::default(), Duration::from_secs(10));
        series.push(check(3, &[(2, 6)]));
        series.judge(patience / 2, patience);
        assert_eq!(series.checked.last.verdict, Verdict::Unchecked);
        series.judge(patience, patience);
        assert_eq!(series.checked.last.verdict, Verdict::Disputed);
        series.take(MemberId(3), &[result(8, 1, 7)]);
        series.judge(patience, patience);
        let Judged { verdict, differing, parts, .. } = series.checked.last;
        assert_eq!(
            (verdict, differing, parts),
            (Verdict::Equal, vec![MemberId(2)], vec!["leases"])
        );
    }
}
