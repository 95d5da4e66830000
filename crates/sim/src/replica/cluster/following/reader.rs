//! The leader reads the source, and proposes what it finds.

use std::collections::BTreeSet;
use std::ops::Range;

use bytes::Bytes;
use mvcc::{Changes, Resident, Version, View};
use replica::{Event, Published, Reply};
use store::{Command, EtcdFile, FollowChange, FollowStage, LeaseTable, Record, Rejection};

use super::Following;
use crate::checker::{Verdict, Violation, violation};
use crate::replica::cluster::{CLUSTER_ID, Cluster};
use crate::replica::probe::Probe;

/// Time to live of a lease that is gone at the source. Shorter than the server's, because the
/// recovery phase waits for it.
const GONE_TTL: i64 = 2;

/// Largest piece of a file, in bytes.
const PIECE_BYTES: usize = 15_000;

/// What a member does while it leads. It begins anew when the member restarts or leads again.
#[derive(Debug, Default)]
pub(super) struct Reader {
    incarnation: u64,
    /// Whether the member has confirmed that it leads, and knows all earlier changes.
    is_confirmed: bool,
    /// The pending request, and its time.
    waits: Option<(u64, u64, Asked)>,
    sending: Option<Sending>,
    /// Revision at which a change was refused.
    refused_at: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Asked {
    Read,
    Change,
    /// Changes of keys, up to this revision.
    Replay(u64),
}

/// Something that is sent in pieces.
#[derive(Debug)]
struct Sending {
    bytes: Bytes,
    at: usize,
    /// The revision up to which it has changes of keys; `None` for a copy of the whole source.
    replays: Option<u64>,
}

impl Cluster {
    /// Lets a member continue to read the source, if it leads.
    pub(super) fn read_source(&mut self, at: usize, following: &mut Following) -> Verdict {
        if !self.leads(at) {
            following.readers.remove(&at);
            return Ok(());
        }
        let incarnation = self.members[at].incarnation;
        let mut reader = following.readers.remove(&at).unwrap_or_default();
        if reader.incarnation != incarnation {
            reader = Reader { incarnation, ..Reader::default() };
        }
        if let Some((number, since, asked)) = reader.waits {
            match self.take_answer(number) {
                None if self.now < since + self.patience() => {
                    following.readers.insert(at, reader);
                    return Ok(());
                }
                answer => {
                    reader.waits = None;
                    self.on_source_answer(at, &mut reader, asked, answer.as_ref())?;
                }
            }
        }
        if !self.leads(at) {
            return Ok(());
        }
        let asked = if reader.is_confirmed {
            let published = self.members[at].process().published.clone();
            self.next_change(at, &published, &mut reader, following)?
                .map(|(change, asked)| (Some(change), asked))
        } else {
            Some((None, Asked::Read))
        };
        if let Some((change, asked)) = asked {
            let number = self.request_other(at, |ticket| match change {
                None => Event::Read(ticket),
                Some(change) => Event::Propose { ticket, command: Command::Follow(change) },
            })?;
            reader.waits = Some((number, self.now, asked));
        }
        following.readers.insert(at, reader);
        Ok(())
    }

    fn on_source_answer(
        &mut self,
        at: usize,
        reader: &mut Reader,
        asked: Asked,
        answer: Option<&Reply>,
    ) -> Verdict {
        let refusal = match answer {
            Some(Reply::ReadReady) => {
                reader.is_confirmed = true;
                return Ok(());
            }
            Some(Reply::Applied { applied, .. }) => applied.result.as_ref().err(),
            // The outcome is unknown.
            _ => {
                *reader = Reader { incarnation: reader.incarnation, ..Reader::default() };
                return Ok(());
            }
        };
        match (asked, refusal) {
            (Asked::Replay(last), Some(Rejection::OutOfStep)) => {
                let ours = self.members[at].process().published.view.revision().0;
                self.probes.hit_if(Probe::ChangeMadeBefore, last <= ours);
                if ours < last && reader.refused_at == Some(ours) {
                    let text = format!("changes up to {last} do not fit at revision {ours}");
                    return violation("following", text);
                }
                reader.refused_at = Some(ours);
            }
            (Asked::Replay(_), None) => reader.refused_at = None,
            (Asked::Change, Some(_)) => reader.sending = None,
            (Asked::Read | Asked::Change | Asked::Replay(_), _) => {}
        }
        Ok(())
    }

    /// Returns what the leader proposes next.
    fn next_change(
        &mut self,
        at: usize,
        published: &Published,
        reader: &mut Reader,
        following: &mut Following,
    ) -> Result<Option<(FollowChange, Asked)>, Violation> {
        if let Some(change) = reader.next_piece() {
            return Ok(Some(change));
        }
        match published.follow.stage() {
            FollowStage::Never => {
                let begin = FollowChange::Begin { source: CLUSTER_ID, again: false };
                return Ok(Some((begin, Asked::Change)));
            }
            FollowStage::Promoted(_) => return Ok(None),
            FollowStage::Parted(why) => {
                return Err(Violation { oracle: "following", text: format!("it parted: {why}") });
            }
            FollowStage::Copying | FollowStage::Following => {}
        }
        let random = &mut following.random;
        let Some(theirs) = following.source.readable_member(random) else { return Ok(None) };
        let source = following.source.members[theirs].process();
        let view = source.published.view.clone();
        let ours = published.view.revision().0;
        let is_behind = view.compacted().is_some_and(|compacted| ours < compacted.0);
        let copies = *published.follow.stage() == FollowStage::Copying;
        if copies || is_behind || self.rescue.is_none() && random.chance(5) {
            self.probes.hit_if(Probe::CopyReplaced, !copies);
            let applied = source.published.applied;
            let file = EtcdFile::new(&source.replica.snapshot(), applied.index.0, applied.term.0);
            let Ok(pages) = file.collect::<Result<Vec<_>, _>>() else { return Ok(None) };
            let bytes = Bytes::from(pages.concat());
            reader.sending = Some(Sending { bytes, at: 0, replays: None });
            return Ok(reader.next_piece());
        }
        let attempt = published.follow.attempt();
        if let Some(alarm) = following.canceled_alarm(theirs, attempt) {
            self.with_source(following, |source| {
                let event = |ticket| Event::Propose { ticket, command: alarm };
                source.request_other(theirs, event).map(drop)
            })?;
            return Ok(None);
        }
        let random = &mut following.random;
        let source = following.source.members[theirs].process();
        let (known, leases) =
            (self.members[at].process().replica.leases(), source.replica.leases());
        if random.chance(100) {
            let new = leases.iter().filter(|lease| known.get(lease.id).is_none());
            let granted: Vec<(i64, i64)> = new.map(|lease| (lease.id, lease.ttl)).collect();
            let gone = known.iter().filter(|lease| leases.get(lease.id).is_none());
            let gone: Vec<i64> = gone.map(|lease| lease.id).collect();
            if !granted.is_empty() || !gone.is_empty() {
                return Ok(Some((FollowChange::Leases { granted, gone }, Asked::Change)));
            }
        }
        if random.chance(50)
            && let Some(compacted) = view.compacted()
            && published.view.compacted() < Some(compacted)
        {
            let revision = i64::try_from(compacted.0).expect("revisions are few");
            return Ok(Some((FollowChange::Compact { revision }, Asked::Change)));
        }
        let last = view.revision().0.min(ours + random.between(1, 5));
        let Some(replay) = replay_of(view, ours..last, &known, &leases) else { return Ok(None) };
        if replay.bytes_hint() < PIECE_BYTES && random.chance(900) {
            return Ok(Some((replay, Asked::Replay(last))));
        }
        reader.sending = Some(Sending { bytes: replay.encode(), at: 0, replays: Some(last) });
        Ok(reader.next_piece())
    }
}

impl Reader {
    /// Returns the next piece, or what completes them.
    fn next_piece(&mut self) -> Option<(FollowChange, Asked)> {
        let sending = self.sending.as_mut()?;
        let (at, len) = (sending.at, sending.bytes.len());
        if at < len {
            sending.at = len.min(at + PIECE_BYTES);
            let bytes = sending.bytes.slice(at..sending.at);
            return Some((FollowChange::Piece { at: at as u64, bytes }, Asked::Change));
        }
        let (bytes, replays) = (len as u64, sending.replays);
        self.sending = None;
        Some(match replays {
            None => (FollowChange::Load { bytes }, Asked::Change),
            Some(last) => (FollowChange::ReplayPieces { bytes }, Asked::Replay(last)),
        })
    }
}

/// Returns the changes after a revision up to another one, with the leases that are not known yet.
fn replay_of(
    view: View,
    revisions: Range<u64>,
    known: &LeaseTable,
    leases: &LeaseTable,
) -> Option<FollowChange> {
    let changes = Changes::of(view);
    let is_meant = |version: &Version| {
        let revision = version.mod_revision().0;
        revisions.start < revision && revision <= revisions.end
    };
    let versions = Resident::load_all(changes.iter_from(0).filter(is_meant).collect()).ok()?;
    if versions.is_empty() {
        return None;
    }
    let attached: BTreeSet<i64> = versions.iter().filter_map(|one| one.lease()).collect();
    let missing = attached.into_iter().filter(|id| known.get(*id).is_none());
    let ttl = |id| leases.get(id).map_or(GONE_TTL, |lease| lease.ttl);
    let leases = missing.map(|id| (id, ttl(id))).collect();
    Some(FollowChange::Replay { leases, records: versions.iter().map(Record::of).collect() })
}
