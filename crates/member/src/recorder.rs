//! Picks the events for the [record](crate::record) from what passes through the driver.
//!
//! For appends and their answers, the recorder only stores the time of the turn. It takes no lock
//! and reads no clock for them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use etcd_api::holdfast::RecordedEvent;
use etcd_api::holdfast::recorded_event::{Kind, Message as MessageKind};
use parking_lot::Mutex;
use raft::{Ballot, Body, Campaign, MemberId, Message, RoleKind, Term};
use replica::{Event, Outgoing, PeerMessage, Published, Reply, TransferRefusal};

use crate::record::{Record, micros};
use crate::tick_clock::now;

/// Duration from which on a sync of the log is recorded.
const SLOW_SYNC: Duration = Duration::from_millis(200);

/// The driver's end of the record.
#[derive(Debug)]
pub(crate) struct Recorder {
    me: MemberId,
    record: Arc<Mutex<Record>>,
    /// When each peer last sent an append or answered one.
    heard: BTreeMap<MemberId, Duration>,
    connected: BTreeSet<MemberId>,
    /// The last term of which this member has applied an entry while the term had a leader.
    committed: Option<Term>,
    /// When the transfer of leadership in progress was requested, and the event for its failure.
    transfer: Option<(Duration, RecordedEvent)>,
}

fn event(kind: Kind, peer: Option<MemberId>, term: Term) -> RecordedEvent {
    let peer = peer.map_or(0, |peer| peer.0);
    RecordedEvent { kind: kind.into(), peer, term: term.0, ..RecordedEvent::default() }
}

impl Recorder {
    /// Creates the recorder, and records the role with which the member starts.
    pub(crate) fn new(me: MemberId, record: Arc<Mutex<Record>>, first: &Published) -> Recorder {
        let (heard, connected) = (BTreeMap::new(), BTreeSet::new());
        let recorder = Recorder { me, record, heard, connected, committed: None, transfer: None };
        recorder.push_role(first);
        recorder
    }

    fn push(&self, event: RecordedEvent) {
        self.record.lock().push(now(), event);
    }

    fn push_role(&self, published: &Published) {
        let text = published.role.to_string();
        self.push(RecordedEvent { text, ..event(Kind::Role, published.leader, published.term) });
    }

    fn push_span(&self, kind: Kind, duration: Duration) {
        self.push(RecordedEvent { micros: micros(duration), ..event(kind, None, Term(0)) });
    }

    /// Looks at the events of a turn that began at `at`, before the replica gets them.
    pub(crate) fn on_events(&mut self, events: &[Event], published: &Published, at: Duration) {
        for input in events {
            if let Event::Peer { from, message: PeerMessage::Raft(message) } = input {
                let is_append = matches!(message.body, Body::AppendEntries { .. });
                let is_answer = matches!(message.body, Body::AppendResponse { .. });
                if (is_append && published.term <= message.term)
                    || (is_answer && published.term == message.term)
                {
                    self.heard.insert(*from, at);
                } else {
                    self.on_message(Kind::Received, *from, message);
                }
            } else if let Event::Connected { peer, .. } = input {
                if self.connected.insert(*peer) {
                    self.push(event(Kind::Connected, Some(*peer), published.term));
                }
            } else if let Event::Unreachable(peer) = input {
                if self.connected.remove(peer) {
                    self.push(event(Kind::Disconnected, Some(*peer), published.term));
                }
            } else if let Event::Transfer { to, .. } = input
                && published.role == RoleKind::Leader
            {
                self.push(event(Kind::Transfer, *to, published.term));
                self.transfer = Some((at, event(Kind::TransferFailed, *to, published.term)));
            }
        }
    }

    /// Looks at the messages that the replica sends.
    pub(crate) fn on_outgoing(&self, messages: &[Outgoing]) {
        for Outgoing { to, message } in messages {
            if let PeerMessage::Raft(message) = message {
                self.on_message(Kind::Sent, *to, message);
            }
        }
    }

    /// Records a transfer of leadership that the replica has given up.
    pub(crate) fn on_replies<'a>(&mut self, replies: impl Iterator<Item = &'a Reply>) {
        if self.transfer.is_none() {
            return;
        }
        for reply in replies {
            if let Reply::Transferred(outcome) = reply
                && let Some((at, failure)) = self.transfer.take()
                && matches!(outcome, Err(TransferRefusal::Timeout))
            {
                self.push(RecordedEvent { micros: micros(now().saturating_sub(at)), ..failure });
            }
        }
    }

    fn on_message(&self, kind: Kind, peer: MemberId, message: &Message) {
        let message_kind = match message.body {
            Body::PreVote { .. } => MessageKind::PreVote,
            Body::PreVoteResponse { .. } => MessageKind::PreVoteAnswer,
            Body::RequestVote { campaign: Campaign::Timeout, .. } => MessageKind::VoteRequest,
            Body::RequestVote { campaign: Campaign::Transfer, .. } => {
                MessageKind::TransferVoteRequest
            }
            Body::VoteResponse { ballot: Ballot::Granted } => MessageKind::VoteGranted,
            Body::VoteResponse { ballot: Ballot::Refused } => MessageKind::VoteRefused,
            Body::TimeoutNow => MessageKind::TimeoutNow,
            Body::AppendEntries { .. }
            | Body::AppendResponse { .. }
            | Body::InstallSnapshot { .. }
            | Body::ReadIndex { .. }
            | Body::ReadIndexResponse { .. } => return,
        };
        self.push(RecordedEvent {
            message: message_kind.into(),
            text: message.body.to_string(),
            ..event(kind, Some(peer), message.term)
        });
    }

    /// Records changes of role, term and leader, and the first applied entry of a term.
    pub(crate) fn on_published(&mut self, before: &Published, after: &Published) {
        let is_other_leader = (before.leader, before.term) != (after.leader, after.term);
        if let Some(leader) = before.leader.filter(|_| is_other_leader) {
            let silence = self.last_contact(leader, before).map(|at| now().saturating_sub(at));
            let micros = micros(silence.unwrap_or_default());
            self.push(RecordedEvent {
                micros,
                ..event(Kind::LeaderLost, Some(leader), before.term)
            });
        }
        if is_other_leader || before.role != after.role {
            self.push_role(after);
        }
        let is_committed = after.applied.term == after.term && after.leader.is_some();
        if is_committed && self.committed != Some(after.term) {
            self.committed = Some(after.term);
            self.push(event(Kind::TermCommitted, after.leader, after.term));
        }
    }

    /// Returns when this member last heard from its leader or, if it led, from a majority.
    fn last_contact(&self, leader: MemberId, published: &Published) -> Option<Duration> {
        if leader != self.me {
            return self.heard.get(&leader).copied();
        }
        let voters: Vec<MemberId> = published.membership.voters().collect();
        let mut heard: Vec<_> = voters.iter().filter_map(|voter| self.heard.get(voter)).collect();
        heard.sort_unstable();
        // With the leader itself, half of the voters are a majority.
        heard.into_iter().rev().nth((voters.len() / 2).checked_sub(1)?).copied()
    }

    /// Records that the process has not run for some time.
    pub(crate) fn on_pause(&self, duration: Duration) {
        self.push_span(Kind::Pause, duration);
    }

    /// Notes how long the write in progress has taken so far.
    pub(crate) fn on_syncing(&self, duration: Duration) {
        if SLOW_SYNC <= duration {
            self.record.lock().set_syncing(Some(now().saturating_sub(duration)));
        }
    }

    /// Records a write that has ended, if it was slow.
    pub(crate) fn on_synced(&self, duration: Duration) {
        if SLOW_SYNC <= duration {
            self.record.lock().set_syncing(None);
            self.push_span(Kind::SlowSync, duration);
        }
    }
}
