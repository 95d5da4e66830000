//! Chooses the deletions that a user most likely wants back, and finds where each began.

use std::collections::BTreeMap;

use bytes::Bytes;
use xxhash_rust::xxh64::xxh64;

use crate::event::Event;
use crate::merge::Pair;
use crate::object::{Object, is_encrypted};

/// Number of the last deletions to choose from.
const DELETIONS_MAX: usize = 64;

/// A deletion to suggest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Accident {
    /// Whether it is that of the selected namespace.
    pub is_of_namespace: bool,
    /// Where it began.
    pub start: Start,
}

/// Where a deletion began. Kubernetes first marks an object, and deletes its key later.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Start {
    /// At this revision.
    At(i64),
    /// Before the history.
    Earlier,
    /// The Namespace is encrypted, which hides the mark.
    Hidden,
}

/// What the last value of a key says about its deletion.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Signs {
    is_leased: bool,
    has_owner: bool,
    is_hidden: bool,
    /// The first revision at which it was seen terminating, and its UID.
    termination: Option<(i64, String)>,
}

#[derive(Clone, Debug)]
struct Deletion {
    revision: i64,
    key: Bytes,
    signs: Signs,
}

/// The last deletions in a history.
#[derive(Clone, Debug, Default)]
pub struct Deletions {
    /// The existing keys that have any sign, by their hashes.
    signs: BTreeMap<u64, Signs>,
    /// By whether they lack an owner, and by revision. The last is the likeliest accident.
    last: BTreeMap<(bool, i64), Deletion>,
    namespace: Option<Deletion>,
}

impl Signs {
    fn of(revision: i64, value: &[u8], is_leased: bool, is_namespace: bool) -> Signs {
        let object = Object::decode(value);
        Signs {
            is_leased: is_leased || object.as_ref().is_some_and(|it| it.is("Lease")),
            has_owner: object.as_ref().is_some_and(|it| !it.owners.is_empty()),
            is_hidden: is_namespace && is_encrypted(value),
            termination: object.filter(|it| it.is_terminating).map(|it| (revision, it.uid)),
        }
    }
}

impl Deletions {
    pub(crate) fn add(&mut self, event: &Event<'_>, is_namespace: bool) {
        let (revision, hash) = (event.revision, xxh64(event.key, 0));
        let before = self.signs.remove(&hash).unwrap_or_default();
        let deletion = |signs| Deletion { revision, key: Bytes::copy_from_slice(event.key), signs };
        if event.version > 0 {
            let mut signs = Signs::of(revision, event.value, event.is_leased, is_namespace);
            signs.termination = signs.termination.map(|own| before.termination.unwrap_or(own));
            if is_namespace && signs.termination.is_some() {
                self.namespace = Some(deletion(signs.clone()));
            }
            self.signs.extend((signs != Signs::default()).then_some((hash, signs)));
        } else if is_namespace {
            self.namespace = Some(deletion(before));
            self.last.clear();
        } else if !before.is_leased {
            self.last.entry((!before.has_owner, revision)).or_insert_with(|| deletion(before));
            if DELETIONS_MAX < self.last.len() {
                self.last.pop_first();
            }
        }
    }

    /// Returns the keys whose values at the start of the history [`Deletions::accidents`] needs.
    pub fn keys(&self) -> impl Iterator<Item = &Bytes> {
        self.namespace.iter().chain(self.last.values()).map(|deletion| &deletion.key)
    }

    /// Returns the deletion of the namespace, and the last other one after it. `initial` has keys
    /// as of `first`, the oldest revision that can be read.
    pub fn accidents(&self, first: i64, initial: &[Pair]) -> Vec<Accident> {
        let judge = |deletion: &Deletion, is_of_namespace| {
            let old = initial.iter().find(|pair| pair.key == deletion.key);
            let old =
                old.map(|it| Signs::of(first, &it.value, it.lease.is_some(), is_of_namespace));
            let (own, old) = (&deletion.signs, old.unwrap_or_default());
            let at = match (&own.termination, &old.termination) {
                (Some((_, uid)), Some((_, old_uid))) if uid == old_uid => first,
                (Some((at, _)), _) | (None, Some((at, _))) => *at,
                (None, None) => deletion.revision,
            };
            let start = if first < at { Start::At(at) } else { Start::Earlier };
            let start = if own.is_hidden || old.is_hidden { Start::Hidden } else { start };
            let rank = (!own.has_owner && !old.has_owner, deletion.revision);
            (!old.is_leased).then_some((rank, Accident { is_of_namespace, start }))
        };
        let namespace = self.namespace.as_ref();
        let signs = namespace.and_then(|deletion| self.signs.get(&xxh64(&deletion.key, 0)));
        let is_terminating = signs.is_some_and(|signs| signs.termination.is_some());
        let others = self.last.values().filter(|_| !is_terminating);
        let other = others.filter_map(|it| judge(it, false)).max_by_key(|(rank, _)| *rank);
        namespace.and_then(|it| judge(it, true)).into_iter().chain(other).map(|it| it.1).collect()
    }
}
