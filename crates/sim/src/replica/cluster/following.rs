//! A cluster that follows another one: both are simulated, each with its own faults.
//!
//! ```text
//!   clients ─► source ──► reader of each leader ──► FollowChange ──► this cluster
//!                ▲                                                        ▲
//!                └─ alarm ── people who promote the copy ── Attempt, Promote
//! ```
//!
//! Reader and people do what the server's module `follow` does, with the same decisions: everything
//! between them and the state machine is the product's own code.
//!
//! Both clusters share one [`History`]. So this cluster may show only what the source has shown,
//! revision by revision. At the promotion the source's history ends, and its members may not add to
//! it any more: otherwise both would take writes.

mod promotion;
mod reader;

use std::collections::{BTreeMap, BTreeSet};

use raft::RoleKind;
use store::{AlarmKind, FollowStage};

use self::promotion::Promotion;
use self::reader::Reader;
use super::{Cluster, index_of};
use crate::checker::{Verdict, Violation, violation};
use crate::replica::event::SimEvent;
use crate::replica::oracle::history::History;
use crate::rng::Random;
use crate::run::Record;

/// The followed cluster, and all who work with both.
#[derive(Debug)]
pub(super) struct Following {
    source: Box<Cluster>,
    /// By how much the source's time is ahead of this cluster's.
    ahead: u64,
    /// Whether the source has a history of its own, which has ended.
    has_ended: bool,
    /// Whether too many members of the source are damaged to heal a quorum.
    is_lost: bool,
    random: Random,
    /// What each member does while it leads.
    readers: BTreeMap<usize, Reader>,
    promotions: Vec<Promotion>,
}

impl Cluster {
    /// Starts the source.
    pub(super) fn begin_to_follow(&mut self) -> Verdict {
        let mut random = Random::of(self.options.seed, "readers");
        let mut source = Cluster::new(self.options.draw_source(), Record::Counts);
        source.bootstrap().map_err(of_source)?;
        // Its leases may expire here.
        self.options.workload.ttl_max = source.options.workload.ttl_max;
        let promotions =
            (0..random.below(3)).map(|_| Promotion::at(random.below(2 * self.options.duration)));
        let promotions = promotions.collect();
        self.following = Some(Following {
            source: Box::new(source),
            ahead: 0,
            has_ended: false,
            is_lost: false,
            random,
            readers: BTreeMap::new(),
            promotions,
        });
        self.queue.push(1, SimEvent::Follow);
        Ok(())
    }

    /// Lets the source, the readers and the people continue.
    pub(super) fn on_follow(&mut self) -> Verdict {
        let Some(mut following) = self.following.take() else { return Ok(()) };
        let until = self.now + following.ahead;
        let mut done = self.with_source(&mut following, |source| source.run_until(until));
        for at in 0..self.members.len() {
            done = done.and_then(|()| self.read_source(at, &mut following));
        }
        let mut promotions = std::mem::take(&mut following.promotions);
        for promotion in &mut promotions {
            done = done.and_then(|()| self.promote(promotion, &mut following));
        }
        following.promotions = promotions;
        let pause = 1 + following.random.exponential(self.options.network.delay_mean);
        self.following = Some(following);
        if !self.is_over() {
            self.queue.push(self.now + pause, SimEvent::Follow);
        }
        done
    }

    /// Does something with the source, which continues the common history until it ends.
    fn with_source(
        &mut self,
        following: &mut Following,
        act: impl FnOnce(&mut Cluster) -> Verdict,
    ) -> Verdict {
        following.end_history(&self.history);
        let source = &mut following.source;
        if following.has_ended {
            return act(source).map_err(of_source);
        }
        std::mem::swap(&mut self.history, &mut source.history);
        let done = act(source);
        std::mem::swap(&mut self.history, &mut source.history);
        done.map_err(of_source)
    }

    /// Heals the source before this cluster. From then on it changes only by leases that expire.
    pub(super) fn rescue_source(&mut self) -> Verdict {
        let Some(mut following) = self.following.take() else { return Ok(()) };
        let now = self.now;
        let done = self.with_source(&mut following, |source| {
            source.run_until(now)?;
            source.begin_rescue()?;
            source.run_rescue()
        });
        following.is_lost = !following.source.is_over();
        following.ahead = following.source.now - self.now;
        self.following = Some(following);
        done
    }

    /// Returns whether the state of both clusters is final.
    pub(super) fn is_in_step(&self) -> bool {
        let Some(following) = self.following.as_ref().filter(|following| !following.is_lost) else {
            return true;
        };
        let healed = self.healed();
        let mut processes =
            healed.iter().filter_map(|id| self.members[index_of(*id)].process.as_ref());
        // An alarm may be raised late, after its promotion was canceled.
        let is_source_settled = following.has_ended || !following.source.has_alarm_corrupt();
        is_source_settled
            && following.promotions.iter().all(Promotion::is_over)
            && processes.all(|process| match process.published.follow.stage() {
                FollowStage::Promoted(_) => true,
                FollowStage::Following => {
                    process.published.view.revision().0 == self.history.last()
                }
                FollowStage::Never | FollowStage::Copying | FollowStage::Parted(_) => false,
            })
    }

    /// Returns whether leases expire by themselves. They do not if the cluster takes no writes, and
    /// nobody tells it of those that are gone.
    pub(super) fn leases_can_expire(&self) -> bool {
        let is_source_lost = self.following.as_ref().is_some_and(|following| following.is_lost);
        !is_source_lost && !self.has_alarm_corrupt()
    }

    fn has_alarm_corrupt(&self) -> bool {
        let newest = self.members.iter().filter_map(|member| member.process.as_ref());
        newest
            .max_by_key(|process| process.published.applied.index)
            .is_some_and(|process| is_corrupt(&process.published.alarms))
    }

    /// Returns a random member that has executed everything that any member has: one that answers a
    /// linearizable read.
    fn readable_member(&self, random: &mut Random) -> Option<usize> {
        let is_current = |at: &usize| {
            let process = self.members[*at].process.as_ref();
            self.is_running(*at)
                && process
                    .is_some_and(|process| self.ledger.highest <= process.published.applied.index)
        };
        let current: Vec<usize> = (0..self.members.len()).filter(is_current).collect();
        random.pick(&current)
    }

    /// Returns whether a member considers itself the leader.
    pub(super) fn leads(&self, at: usize) -> bool {
        let process = self.members[at].process.as_ref();
        self.is_running(at)
            && process.is_some_and(|process| process.published.role == RoleKind::Leader)
    }

    /// Returns after how long somebody gives up a request, because its member may have died.
    fn patience(&self) -> u64 {
        (2 * u64::from(self.options.member.request_ticks_max) + 20) * self.options.tick
    }

    /// Returns how long somebody waits for an answer of the source, which has its own time limits.
    pub(super) fn patience_with_source(&self) -> u64 {
        self.following.as_ref().map_or(0, |following| following.source.patience())
    }
}

impl Following {
    /// Gives the source its own history once this cluster is promoted.
    fn end_history(&mut self, history: &History) {
        if !self.has_ended
            && let Some(ended) = history.of_source()
        {
            self.source.history = ended;
            self.has_ended = true;
        }
    }

    /// Describes what is still missing.
    pub(super) fn describe(&self, history: &History) -> String {
        let (last, readers, promotions) = (history.last(), &self.readers, &self.promotions);
        format!("the source is at {last}, {readers:?}, {promotions:?}")
    }

    /// Checks the history of the source's clients, and that exactly one cluster takes writes.
    pub(super) fn check_history(&mut self, history: &History) -> Verdict {
        self.end_history(history);
        if !self.has_ended {
            self.source.history = history.clone();
        }
        let takes_writes = !self.source.has_alarm_corrupt();
        if !self.is_lost
            && self.promotions.iter().all(Promotion::is_over)
            && takes_writes == self.has_ended
        {
            let text = format!("promoted: {}, the source writes: {takes_writes}", self.has_ended);
            return violation("following", text);
        }
        self.source.check_history().map_err(of_source)
    }
}

fn is_corrupt(alarms: &BTreeSet<(u64, AlarmKind)>) -> bool {
    alarms.iter().any(|(_, kind)| *kind == AlarmKind::Corrupt)
}

fn of_source(violation: Violation) -> Violation {
    Violation { text: format!("the source: {}", violation.text), ..violation }
}
