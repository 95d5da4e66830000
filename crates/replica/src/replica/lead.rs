//! The state and the duties of a leader.

use std::collections::BTreeMap;

use raft::quorum::VoteResult;
use raft::{Index, MemberId, RoleKind, Term};
use store::{AlarmAction, AlarmKind, Command, SpaceVerdict};

use super::Replica;
use super::change::RemoteChange;
use super::leases::Postponed;
use super::memory::Growth;
use super::stalls::Stalls;
use crate::lease::LeaseClock;
use crate::message::{ForwardRefusal, LeaseRequestKind};
use crate::proposals::NO_CLIENT;
use crate::status::Full;

/// The state that only a leader has. It ends with the term.
#[derive(Debug)]
pub(super) struct Lead {
    /// The term in which this member leads.
    pub(super) term: Term,
    /// The deadlines of all leases.
    pub(super) clock: LeaseClock,
    /// Lease requests from other members that were not passed to the core yet.
    pub(super) requests: Vec<PeerRequest>,
    pub(super) postponed: Postponed,
    pub(super) growth: Growth,
    pub(super) stalls: Stalls,
    /// Membership changes that other members have requested, and that must wait.
    pub(super) changes: Vec<RemoteChange>,
    /// The index of the command that raises or lowers an alarm; `None` before the first one.
    alarm: Option<Index>,
    /// Whether space was short at the last check, or may have been before this member led. An alarm
    /// that was raised by hand while there is space is not lowered.
    is_space_short: bool,
    /// The members that have reported a lack of space, each with the tick of its last report.
    short_peers: BTreeMap<MemberId, u64>,
    /// Whether all entries of earlier terms were applied at the last check.
    has_caught_up: bool,
    /// The tick until which the alarm stays raised even if there is space. Zero if the quota was
    /// not exceeded in this term.
    raised_until: u64,
    /// The counted size when the alarm about the quota was last raised, in bytes. If an
    /// administrator clears the alarm while space is short, it is raised again only once there is
    /// more.
    raised_at_bytes: u64,
}

/// How long there must be space before an alarm about the quota is lowered automatically, in
/// milliseconds. Administrators who follow etcd's documentation compact, defragment and then lower
/// the alarm, and expect to find it raised.
const SPACIOUS_MILLIS: u64 = 30_000;

/// How long a member counts as short of space after its last report, in ticks.
const SHORT_TICKS: u64 = 10;

/// A lease request from another member.
#[derive(Clone, Debug)]
pub(super) struct PeerRequest {
    /// The member that sent it.
    pub(super) from: MemberId,
    /// The number of the message, which the answer repeats.
    pub(super) nonce: u64,
    /// The IDs of the leases.
    pub(super) ids: Vec<i64>,
    pub(super) kind: LeaseRequestKind,
}

impl Replica {
    /// Creates the leader's state when this member begins to lead, and drops it when it stops.
    pub(super) fn follow_role(&mut self) {
        let term = self.core.term();
        let leads = self.core.role() == RoleKind::Leader;
        if let Some(lead) = self.lead.take_if(|lead| !leads || lead.term != term) {
            for change in lead.changes {
                self.refuse(change.from, lead.term, change.id.sequence, ForwardRefusal::NotLeader);
            }
            self.return_lease_requests(Vec::new(), lead.requests);
            self.return_lease_requests(lead.postponed.requests, lead.postponed.remote);
        }
        if leads && self.lead.is_none() {
            self.integrity.on_elected();
            let tick_millis = self.options.tick_millis;
            self.lead = Some(Lead {
                term,
                clock: LeaseClock::begin(self.now, tick_millis, self.state_machine.leases()),
                requests: Vec::new(),
                postponed: Postponed::default(),
                changes: Vec::new(),
                growth: Growth::default(),
                stalls: Stalls::default(),
                alarm: None,
                is_space_short: false,
                short_peers: BTreeMap::new(),
                has_caught_up: false,
                raised_until: 0,
                raised_at_bytes: 0,
            });
        }
    }

    pub(super) fn is_space_alarm_raised(&self) -> bool {
        self.state_machine.alarms().iter().any(|(_, kind)| *kind == AlarmKind::NoSpace)
    }

    /// Handles the report of a member that is short of space.
    pub(super) fn on_short_of_space(&mut self, from: MemberId) {
        if let Some(lead) = &mut self.lead {
            lead.short_peers.insert(from, self.now);
        }
    }

    /// Returns whether every majority that can be reached has a member that is short of space.
    fn is_quorum_short(&self) -> bool {
        let Some(lead) = self.lead.as_ref().filter(|lead| !lead.short_peers.is_empty()) else {
            return false;
        };
        let has_space = |member| match member == self.id {
            true => !self.is_short_of_space(),
            false => !lead.short_peers.contains_key(&member) && !self.unreachable.contains(&member),
        };
        let quorum = self.core.membership().quorum();
        quorum.vote_result(|member| Some(has_space(member))) == VoteResult::Lost
    }

    /// Returns whether space is short, and another leader would not help.
    pub(super) fn is_out_of_space(&self) -> bool {
        (self.storage.space().has_yielded() && self.is_short_of_space())
            || self.is_quorum_short()
            || self.is_out_of_memory()
    }

    /// Proposes a command that no client waits for, and returns its index.
    pub(super) fn propose_internal(&mut self, command: &Command) -> Option<Index> {
        self.core.propose(command.encode(NO_CLIENT)).ok().map(|id| id.index)
    }

    /// Raises the alarm about space if the data exceeds the quota, if this member's disk is full
    /// and no other member can lead, or if no majority has space. Lowers it after there has been
    /// space for a while. The leader does this for all members, because their data is the same.
    pub(super) fn watch_space(&mut self) {
        let is_raised = self.is_space_alarm_raised();
        let Some(lead) = &mut self.lead else { return };
        lead.short_peers.retain(|_, reported| self.now < *reported + SHORT_TICKS);
        // An alarm of an earlier term may be applied only after the election.
        if !lead.has_caught_up {
            (lead.is_space_short, lead.has_caught_up) = (is_raised, self.applied.term == lead.term);
        }
        if lead.alarm.is_some_and(|at| self.applied.index < at) {
            return;
        }
        let quota = self.options.quota_bytes;
        let mut raised =
            self.state_machine.alarms().iter().filter(|(_, kind)| *kind == AlarmKind::NoSpace);
        let (member, is_raised) = match raised.next() {
            Some((member, _)) => (*member, true),
            None => (self.id.0, false),
        };
        let is_quorum_short = self.is_quorum_short();
        let is_disk_full = is_quorum_short || self.is_short_of_space();
        let verdict = match (is_disk_full, is_raised) {
            (true, true) => SpaceVerdict::Fine,
            (true, false) if !is_quorum_short && self.yields_leadership() => return,
            (true, false) => SpaceVerdict::Raise,
            (false, _) => {
                self.with_memory_verdict(self.state_machine.space_verdict(member, quota), is_raised)
            }
        };
        let (counted_bytes, refuses) =
            (self.state_machine.counted_bytes(), self.is_out_of_memory());
        let Some(lead) = &mut self.lead else { return };
        if !is_raised && verdict == SpaceVerdict::Fine {
            lead.raised_at_bytes = 0;
        }
        if !is_disk_full && verdict == SpaceVerdict::Raise {
            if counted_bytes <= lead.raised_at_bytes && !refuses {
                return;
            }
            lead.raised_at_bytes = counted_bytes;
        }
        if !is_disk_full
            && (verdict == SpaceVerdict::Raise || is_raised && verdict == SpaceVerdict::Fine)
        {
            let spacious_ticks = SPACIOUS_MILLIS.div_ceil(self.options.tick_millis.into());
            lead.raised_until = self.now + spacious_ticks;
        }
        let (action, member) = match verdict {
            SpaceVerdict::Raise => (AlarmAction::Activate, member),
            SpaceVerdict::Lower if lead.is_space_short => {
                // Whether the disk has space is known only once the next segment is prepared.
                if self.now < lead.raised_until || !self.journal.has_spare() {
                    return;
                }
                (AlarmAction::Deactivate, 0)
            }
            SpaceVerdict::Lower | SpaceVerdict::Fine => {
                lead.is_space_short = is_raised && verdict == SpaceVerdict::Fine;
                return;
            }
        };
        let kind = AlarmKind::NoSpace;
        let at = self.propose_internal(&Command::Alarm { action, member, kind });
        if let Some(lead) = &mut self.lead {
            lead.alarm = at;
            lead.is_space_short = true;
        }
    }

    /// Returns why the alarm about space is raised, if this member can see the cause.
    pub(super) fn cause_of_space_alarm(&self) -> Option<Full> {
        let mut alarms = self.state_machine.alarms().iter();
        let (member, _) = alarms.find(|(_, kind)| *kind == AlarmKind::NoSpace)?;
        let by_quota = self.state_machine.space_verdict(*member, self.options.quota_bytes);
        if self.is_short_of_space() {
            Some(Full::Disk)
        } else if by_quota != SpaceVerdict::Lower {
            Some(Full::Quota)
        } else if self.stays_short_of_memory() {
            Some(Full::Memory)
        } else {
            (self.with_memory_verdict(by_quota, true) != SpaceVerdict::Lower).then_some(Full::Index)
        }
    }

    /// Transfers leadership, but only once while the disk is full: the next leader may have space.
    /// Returns whether the transfer is in progress.
    fn yields_leadership(&mut self) -> bool {
        if self.storage.space().has_yielded() {
            return self.core.status().transferring_to.is_some();
        }
        self.storage.on_yielded();
        self.hand_over(None).is_ok_and(|successor| successor != self.id)
    }

    /// Expires the leases that have run out.
    pub(super) fn expire_leases(&mut self) {
        let Some(lead) = &self.lead else { return };
        if self.state_machine.follow().is_active() {
            // The source expires them.
            return;
        }
        if self.backlog.is_slow(self.now) {
            // Renewals wait until the command is executed.
            return;
        }
        let ids = lead.clock.expired(self.now);
        if ids.is_empty() {
            return;
        }
        let command = Command::LeaseExpire { ids };
        let at = self.propose_internal(&command);
        if let (Some(lead), Some(at), Command::LeaseExpire { ids }) = (&mut self.lead, at, command)
        {
            lead.clock.expire(&ids, at);
        }
    }
}
