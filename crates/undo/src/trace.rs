//! Finds the keys that some revisions have changed, and whether others have changed them since.
//!
//! A trace first gets all changes from the first of these revisions on. Then it gets each key as
//! it was before that revision and as it is now, and passes the changed ones to a planner.

use std::collections::BTreeMap;
use std::io::{self, Read, Seek, SeekFrom, Write};

use bytes::Bytes;
use xxhash_rust::xxh64::xxh64;

use crate::event::Event;
use crate::merge::Pair;
use crate::plan::Planner;
use crate::revisions::Revisions;
use crate::selection::Kind;
use crate::spool::Change;

/// The state of a key just before the revisions first changed it.
#[derive(Clone, Copy, Debug, Default)]
enum Before {
    /// The one before all of them.
    #[default]
    Initial,
    /// Another revision between them has written what the file has at this offset.
    Written { offset: u64, is_leased: bool },
}

#[derive(Clone, Copy, Debug, Default)]
struct Traced {
    before: Before,
    /// The `mod_revision` that the revisions have left, as in a comparison: 0 after a deletion.
    /// `None` if they have not changed the key.
    left: Option<i64>,
    /// Whether another revision has changed the key after one of them.
    is_overtaken: bool,
}

/// What has happened to keys since the first of the revisions to undo.
#[derive(Debug)]
pub struct Trace<F> {
    revisions: Revisions,
    /// By two hashes of the key, which take less memory.
    keys: BTreeMap<[u64; 2], Traced>,
    file: F,
}

fn hashes(key: &[u8]) -> [u64; 2] {
    [0, 1].map(|seed| xxh64(key, seed))
}

impl<F: Read + Write + Seek> Trace<F> {
    /// Begins a trace, which keeps values in an empty file.
    pub fn new(revisions: Revisions, file: F) -> Trace<F> {
        Trace { revisions, keys: BTreeMap::new(), file }
    }

    /// Adds a change. Those of each key must come in order.
    pub fn add(&mut self, event: &Event<'_>) -> io::Result<()> {
        let id = hashes(event.key);
        let is_put = event.version > 0;
        let is_between = |(first, last)| (first..last).contains(&event.revision);
        if self.revisions.contains(event.revision) {
            self.keys.entry(id).or_default().left = Some(if is_put { event.revision } else { 0 });
        } else if let Some(traced) = self.keys.get_mut(&id).filter(|it| it.left.is_some()) {
            traced.is_overtaken = true;
        } else if self.revisions.bounds().is_some_and(is_between) {
            let change = Change {
                key: Bytes::copy_from_slice(event.key),
                seen: event.revision,
                value: is_put.then(|| Bytes::copy_from_slice(event.value)),
                object: None,
            };
            let offset = self.file.stream_position()?;
            let mut bytes = Vec::new();
            change.write_to(&mut bytes)?;
            self.file.write_all(&bytes)?;
            self.keys.entry(id).or_default().before =
                Before::Written { offset, is_leased: event.is_leased };
        }
        Ok(())
    }

    /// Plans a key, given as it was before all of the revisions and as it is.
    pub fn plan(
        &mut self,
        both: [Option<Pair>; 2],
        planner: &mut Planner<impl Write>,
    ) -> io::Result<()> {
        let pair = both.iter().flatten().next();
        match pair.and_then(|pair| self.keys.remove(&hashes(&pair.key))) {
            Some(traced) => self.decide(traced, both, planner),
            None => Ok(()),
        }
    }

    /// Plans the keys that neither state has.
    pub fn finish(mut self, planner: &mut Planner<impl Write>) -> io::Result<()> {
        while let Some((_, traced)) = self.keys.pop_first() {
            self.decide(traced, [None, None], planner)?;
        }
        Ok(())
    }

    fn decide(
        &mut self,
        traced: Traced,
        [initial, now]: [Option<Pair>; 2],
        planner: &mut Planner<impl Write>,
    ) -> io::Result<()> {
        let Some(left) = traced.left else { return Ok(()) };
        let before = match traced.before {
            Before::Initial => initial,
            Before::Written { offset, is_leased } => {
                self.file.seek(SeekFrom::Start(offset))?;
                let change = Change::read_from(&mut io::BufReader::new(&mut self.file))?;
                let Change { key, seen, value, .. } = change.ok_or(io::ErrorKind::UnexpectedEof)?;
                value.map(|value| Pair {
                    key,
                    value,
                    revision: seen,
                    lease: is_leased.then_some(Pair::UNKNOWN_LEASE),
                })
            }
        };
        // This also finds the writes that a compaction has hidden from the trace.
        let is_as_left = now.as_ref().map_or(0, |now| now.revision) == left;
        if is_as_left && !traced.is_overtaken {
            return planner.add(&[before, now]);
        }
        let kind = match (&before, left) {
            (None, _) => Kind::Created,
            (Some(_), 0) => Kind::Deleted,
            (Some(_), _) => Kind::Changed,
        };
        planner.leave(&[before, now], kind);
        Ok(())
    }
}
