//! A member that executes another command than the others, and the oracle for the comparison.
//!
//! The member proposes a command. In its messages, that becomes one without effect, and in those to
//! it, it is changed back. So its log is sound for all others, whichever role it has.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use raft::{Body, Index, MemberId, Message, Payload, RoleKind};
use replica::{Event, PeerMessage, Published, Status, Verdict as Found};
use store::{AuthChange, Caller, Command, DeleteRange, Put};

use super::{Cluster, index_of};
use crate::checker::{Verdict, violation};
use crate::replica::clients::key_of;
use crate::replica::limits::Limit;
use crate::replica::member::Standing;
use crate::replica::options::{CHECK_INTERVAL, Fault};
use crate::replica::probe::Probe;

/// The time for two checks, and for the exchange of their results, in microseconds.
const NOTICE_MAX: u64 = 2 * CHECK_INTERVAL + 3_000_000;

/// The member that may differ.
pub(super) struct Divergence {
    pub(super) at: usize,
    command: Command,
    /// The command as this member has it, and as the others have it.
    encoded: Option<(Bytes, Bytes)>,
    /// While it is in quarantine: whether its disk worked when that began.
    is_saved: Option<bool>,
    /// In the recovery phase: whether it could find out, and since when that is so.
    could_notice: Option<(bool, u64)>,
    differs: bool,
}

/// Who can have told a member about a check or a rollback.
#[derive(Default)]
pub(super) struct Witnesses {
    /// The members that have sent their result for each check.
    told: BTreeMap<Index, BTreeSet<MemberId>>,
    /// The members that have been voters.
    pub(super) voters: BTreeSet<MemberId>,
    /// The voters without which the only other voter could commit a change that they cannot guess.
    pub(super) bypassed: BTreeSet<MemberId>,
}

impl Witnesses {
    /// Records if a member has dropped the other voter, or added a third that was no learner.
    pub(super) fn note_bypassed(&mut self, id: u64, before: &Published, now: &Published) {
        let (old, new) = (&before.membership, &now.membership);
        let adds_third = old.voters().count() == 2 && new.voters().any(|it| !old.contains(it));
        if new.voters().eq([MemberId(id)]) || (adds_third && now.role == RoleKind::Leader) {
            self.bypassed.extend(old.voters().filter(|it| it.0 != id));
        }
    }
}

impl Cluster {
    pub(super) fn diverge(&mut self, victim: usize) -> Verdict {
        let chosen = match self.options.has_odd_learner {
            true => self.members.iter().position(|member| {
                member.process.as_ref().is_some_and(|it| it.published.is_learner(member.id))
            }),
            false => Some(victim),
        };
        let Some(at) = chosen else { return Ok(()) };
        let is_put_back = self.rollback.as_ref().is_some_and(|it| it.at == at);
        let is_spare = self.can_do_without(at) || self.nemesis.random.chance(100);
        if self.divergence.is_some() || is_put_back || !self.is_running(at) || !is_spare {
            return Ok(());
        }
        let key = Bytes::from(key_of(self.options.workload.first));
        let command = match self.nemesis.random.below(4) {
            0 => Command::Put(Put { key, value: "odd".into(), ..Put::default() }),
            1 => Command::DeleteRange(DeleteRange { key, ..DeleteRange::default() }),
            2 => Command::LeaseGrant { id: 1 << 50, ttl: 100_000 },
            _ => Command::Auth(AuthChange::UserAdd { name: "odd".to_owned(), password_hash: None }),
        };
        let command = command.by(Some(Caller::Operator));
        self.strike(Fault::Divergence);
        self.note(|_| format!("only m{} executes {command:?}", at + 1));
        self.divergence = Some(Divergence {
            at,
            command: command.clone(),
            encoded: None,
            is_saved: None,
            could_notice: None,
            differs: false,
        });
        self.request_other(at, |ticket| Event::Propose { ticket, command }).map(drop)
    }

    /// Changes a message from or to the member that differs, and records results of checks.
    pub(super) fn translate(&mut self, (from, to): (u64, u64), message: &mut PeerMessage) {
        if let PeerMessage::CheckResults(results) = message {
            for result in results.quick.iter().chain(&results.full) {
                self.witnesses.told.entry(result.at.index).or_default().insert(MemberId(from));
            }
        }
        let ends = [from, to].map(index_of);
        let Some(odd) = self.divergence.as_mut().filter(|it| ends.contains(&it.at)) else { return };
        if let PeerMessage::Forward { commands, .. } = message {
            commands.iter_mut().for_each(|command| odd.swap(command));
        } else if let PeerMessage::Raft(Message {
            body: Body::AppendEntries { entries, .. }, ..
        }) = message
        {
            for entry in entries {
                if let Payload::Command(command) = &mut entry.payload {
                    odd.swap(command);
                }
            }
        }
    }

    /// Checks the verdicts of a member.
    pub(super) fn check_comparison(&mut self, at: usize, status: &Status) -> Verdict {
        let (id, comparison) = (status.core.id, &status.comparison);
        for check in [&comparison.quick.last, &comparison.full.last] {
            let told = self.witnesses.told.get(&check.at).into_iter().flatten();
            let voters = told.filter(|it| **it != id && self.witnesses.voters.contains(it)).count();
            let is_founded = match check.verdict {
                Found::Unchecked => true,
                Found::Equal => voters >= 1,
                Found::Disputed => self.divergence.is_some(),
                Found::Diverged => voters >= 2 && self.is_astray(at),
            };
            if !is_founded || (self.divergence.is_none() && !check.differing.is_empty()) {
                return violation("comparison", format!("{id} has no grounds for {check:?}"));
            }
            self.probes.hit_if(Probe::Disputed, check.verdict == Found::Disputed);
        }
        self.probes.hit_if(Probe::FoundEqual, comparison.full.last.verdict == Found::Equal);
        Ok(())
    }

    /// Checks what the member that differs publishes.
    pub(super) fn see_odd_member(
        &mut self,
        at: usize,
        before: &Published,
        now: &Published,
    ) -> Verdict {
        let Some(odd) = self.divergence.as_mut().filter(|it| it.at == at) else { return Ok(()) };
        let member = &mut self.members[at];
        match (odd.is_saved, now.quarantine) {
            (_, Some(_)) if now.role == RoleKind::Leader => {
                return violation("comparison", format!("m{} leads in quarantine", member.id));
            }
            (None, Some(_)) => {
                odd.is_saved = Some(!member.may_lose_quarantine(&self.limits));
                self.probes.hit(match before.role == RoleKind::Leader {
                    true => Probe::LeaderDiverged,
                    false if now.membership.is_voter(MemberId(member.id)) => {
                        Probe::FollowerDiverged
                    }
                    false => Probe::LearnerDiverged,
                });
            }
            (Some(is_saved), None) => {
                odd.is_saved = None;
                // A snapshot from the leader may have healed it.
                if member.process().replica.status().comparison.full.last.verdict != Found::Equal {
                    let is_saved = is_saved && !member.may_lose_quarantine(&self.limits);
                    return self.lose_quarantine(at, is_saved);
                }
            }
            (None, None) | (Some(_), Some(_)) => {}
        }
        Ok(())
    }

    /// Handles a member that serves again without a reason.
    pub(super) fn lose_quarantine(&mut self, at: usize, is_saved: bool) -> Verdict {
        if is_saved {
            return violation("comparison", format!("m{} has forgotten its quarantine", at + 1));
        }
        self.give_up(at);
        Ok(())
    }

    /// Returns whether the member that may differ is still a part of the cluster.
    pub(super) fn has_odd_member(&self) -> bool {
        self.divergence.as_ref().is_some_and(|it| self.members[it.at].standing == Standing::Sound)
    }

    /// In the recovery phase, waits until that member has noticed or cannot, and gives it up.
    pub(super) fn settle_divergence(&mut self) -> Verdict {
        let Some(at) = self.divergence.as_ref().map(|it| it.at).filter(|_| self.has_odd_member())
        else {
            return Ok(());
        };
        let Some(process) = &self.members[at].process else {
            self.give_up(at);
            return Ok(());
        };
        let (own, differs) = (&process.published, self.ledger.differs(process.replica.digest()));
        // The simulator delivers no snapshot of this member, so a peer that needs one stays behind.
        let peers = process.replica.status().core.members;
        let awaits_snapshot = |id: &MemberId| {
            peers.iter().any(|it| it.id == *id && it.progress == raft::ProgressKind::Snapshot)
        };
        let is_witness = |id: &MemberId| {
            let other = self.members[index_of(id.0)].process.as_ref().map(|it| &it.published);
            let is_near = |it: &Published| it.applied.index.0.abs_diff(own.applied.index.0) <= 20;
            let process = self.members[index_of(id.0)].process.as_ref();
            let is_copy = process.is_some_and(|it| it.replica.status().comparison.quick.is_copy);
            index_of(id.0) != at
                && !is_copy
                && !self.limits.excuses(Limit::WitnessAwaitsSnapshot, awaits_snapshot(id))
                && other.is_some_and(|it| {
                    it.leader.is_some() && it.applied.term == own.term && is_near(it)
                })
        };
        let needed = (own.membership.voters().count() / 2 + 1).max(2);
        let has_majority =
            own.leader.is_some() && needed <= own.membership.voters().filter(is_witness).count();
        let odd = self.divergence.as_mut().expect("it was found");
        odd.differs = differs.unwrap_or(odd.differs);
        let could = has_majority && odd.differs;
        odd.could_notice.take_if(|(before, _)| *before != could);
        let is_late = odd.could_notice.get_or_insert((could, self.now)).1 + NOTICE_MAX < self.now;
        let serves = own.quarantine.is_none();
        if serves && !is_late {
            return Ok(());
        }
        let is_excused = self.limits.excuses(Limit::NoMajorityToCompare, !has_majority);
        if serves && odd.differs && !is_excused {
            return violation("comparison", format!("m{} differs, and still serves", at + 1));
        }
        self.give_up(at);
        Ok(())
    }
}

impl Divergence {
    fn swap(&mut self, command: &mut Bytes) {
        if self.encoded.is_none()
            && let Ok((id, decoded)) = Command::decode(command)
            && decoded == self.command
        {
            self.encoded = Some((command.clone(), Command::Nothing.encode(id)));
        }
        match &self.encoded {
            Some((own, other) | (other, own)) if own == command => *command = other.clone(),
            Some(_) | None => {}
        }
    }
}
