//! Chooses the deletions that a user most likely wants back, and finds their revisions.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use xxhash_rust::xxh64::xxh64;

use crate::burst::{self, Burst, Deletion};
use crate::event::Event;
use crate::merge::Pair;
use crate::object::{Object, is_encrypted};
use crate::revisions::Revisions;
use crate::selection::{Namespace, shorten};

/// Number of the largest bursts to choose from, and of the latest.
const CANDIDATES_MAX: usize = 32;

/// Number of the largest bursts that are suggested.
const LARGEST_MAX: usize = 3;

/// Number of ranges in a burst up to which the last one is also suggested alone.
const RANGES_MAX: usize = 5;
/// Number of deletions of single keys that are kept. The oldest are forgotten.
const SINGLES_MAX: usize = 200_000;

/// Number of keys whose creation or deletion is remembered.
const KEYS_MAX: usize = 1_000_000;

/// Number of the last puts of an encrypted object that may belong to its deletion.
const HIDDEN_MAX: usize = 16;

/// A burst of deletions to suggest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Accident {
    /// Whether it has deleted the selected namespace.
    pub is_of_namespace: bool,
    /// Number of deleted keys.
    pub keys: u64,
    /// Number of those that were deleted before the namespace, perhaps on purpose.
    pub preceding: u64,
    /// The first of all.
    pub key: Bytes,
    /// How they return.
    pub remedy: Remedy,
}

/// How deleted keys return.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Remedy {
    /// By an undo of the deletions in these revisions.
    Undo(Revisions),
    /// The deletion of the namespace began at this revision, and has not ended.
    Unfinished(i64),
    /// The deletion began before the history.
    Earlier,
    /// The Namespace is encrypted, which hides where its deletion began.
    Hidden,
}

/// What the values of a key say about its deletion.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Signs {
    is_leased: bool,
    has_owner: bool,
    /// As in [`Deletion`].
    is_replacement: bool,
    marks: Vec<i64>,
    hidden: Vec<i64>,
    time: Option<u64>,
}

/// The deletions in a history.
#[derive(Clone, Debug, Default)]
pub struct Deletions {
    namespace: Option<Namespace>,
    /// The key of that Namespace.
    namespace_key: Option<Bytes>,
    /// The existing keys that have any sign, by their hashes.
    signs: BTreeMap<u64, Signs>,
    /// The revision that has last created or deleted each key, by its hash.
    since: BTreeMap<u64, i64>,
    /// By revision.
    all: BTreeMap<i64, Deletion>,
    /// The revisions of those with one key.
    singles: BTreeSet<i64>,
    /// The revisions of all changes, and the prefix of their keys.
    revisions: Revisions,
    common: Option<Vec<u8>>,
}

impl Signs {
    fn on_put(&mut self, event: &Event<'_>) {
        let object = Object::decode(event.value);
        self.is_leased = event.is_leased || object.as_ref().is_some_and(|it| it.is("Lease"));
        self.has_owner = object.as_ref().is_some_and(|it| !it.owners.is_empty());
        if object.is_some_and(|it| it.is_terminating) && event.version > 1 {
            self.marks.push(event.revision);
            self.time = self.time.or(event.time);
        } else {
            self.marks.clear();
            self.time = None;
        }
        if is_encrypted(event.value) {
            self.hidden.push(event.revision);
            self.hidden.drain(..self.hidden.len().saturating_sub(HIDDEN_MAX));
        }
    }

    /// Returns the signs that a deleted key had when the history began, if it was looked up.
    fn initial(deletion: &Deletion, key: &[u8], initial: &[Pair]) -> Option<Signs> {
        let pair = initial.iter().find(|pair| pair.key == key)?;
        if Some(pair.revision) < deletion.created {
            return None;
        }
        let Pair { key, value, revision, lease } = pair;
        let mut signs = Signs::default();
        signs.on_put(&Event {
            revision: *revision,
            key,
            value,
            version: i64::MAX,
            is_leased: lease.is_some(),
            time: None,
        });
        Some(signs)
    }
}

/// Returns whether all sampled keys of a deletion had a sign when the history began.
fn all_samples_show(deletion: &Deletion, initial: &[Pair], sign: fn(Signs) -> bool) -> bool {
    deletion.sampled_keys().all(|key| Signs::initial(deletion, key, initial).is_some_and(sign))
}

/// Returns the deletions of a burst whose keys are looked up.
fn samples<'d>(burst: &[&'d Deletion]) -> [&'d Deletion; 3] {
    [burst[0], burst[burst.len() / 2], burst[burst.len() - 1]]
}

/// Returns what orders bursts by how likely they are an accident. Controllers delete objects with
/// owners all the time.
fn rank(burst: &[&Deletion], initial: &[Pair]) -> (bool, u64, i64) {
    let had_owner = all_samples_show(burst[0], initial, |it| it.has_owner);
    let missing = burst.iter().map(|it| it.missing).sum();
    (!burst[0].has_owner && !had_owner, missing, burst[burst.len() - 1].revision)
}

/// Removes the keys that had a lease before the history began. Only the samples are known.
fn drop_leased(burst: &mut Burst<'_>, initial: &[Pair]) {
    let is_leased = |it: &Deletion| all_samples_show(it, initial, |it| it.is_leased);
    if samples(burst).into_iter().all(is_leased) {
        burst.clear();
    }
    burst.retain(|it| !is_leased(it));
}

impl Deletions {
    pub(crate) fn new(namespace: Option<&Namespace>) -> Deletions {
        let namespace_key = namespace.map(Namespace::key);
        Deletions { namespace: namespace.cloned(), namespace_key, ..Deletions::default() }
    }

    fn root(&self) -> &[u8] {
        self.namespace.as_ref().map_or(b"/registry/", |it| &it.root)
    }

    fn is_namespace(&self, key: &[u8]) -> bool {
        self.namespace_key.as_deref() == Some(key)
    }

    pub(crate) fn add(&mut self, event: &Event<'_>) {
        self.revisions.insert(event.revision);
        shorten(self.common.get_or_insert_with(|| event.key.to_vec()), event.key);
        let hash = xxh64(event.key, 0);
        let mut signs = self.signs.remove(&hash).unwrap_or_default();
        // Kubernetes' events have leases, which usually began before the history.
        signs.is_leased |=
            event.key.strip_prefix(self.root()).is_some_and(|it| it.starts_with(b"events/"));
        let mut since = None;
        if event.version <= 1 {
            since = self.since.remove(&hash);
            if self.since.len() < KEYS_MAX && !signs.is_leased {
                self.since.insert(hash, event.revision);
            }
        }
        if event.version > 0 {
            if let Some(deletion) = since.and_then(|revision| self.all.get_mut(&revision)) {
                deletion.missing = deletion.missing.saturating_sub(1);
                signs.is_replacement = deletion.is_just_before(event.revision);
            }
            signs.on_put(event);
            if signs != Signs::default() {
                self.signs.insert(hash, signs);
            }
        } else if !signs.is_leased {
            self.on_deletion(event, signs, since);
        }
    }

    fn on_deletion(&mut self, event: &Event<'_>, signs: Signs, created: Option<i64>) {
        let is_namespace = self.is_namespace(event.key);
        let deletion = self.all.entry(event.revision).or_default();
        if deletion.keys == 0 || is_namespace {
            deletion.revision = event.revision;
            deletion.key = Bytes::copy_from_slice(event.key);
            deletion.has_owner = signs.has_owner;
            deletion.is_replacement = signs.is_replacement;
            deletion.hidden = signs.hidden;
            deletion.time = signs.time.or(event.time);
        }
        if deletion.keys > 0 {
            deletion.later_keys.pop_if(|_| !deletion.keys.is_power_of_two());
            deletion.later_keys.push(Bytes::copy_from_slice(event.key));
        }
        deletion.keys += 1;
        deletion.missing += 1;
        deletion.has_owner &= signs.has_owner;
        deletion.created = deletion.created.max(created);
        deletion.marks.extend(signs.marks);
        if deletion.keys == 1 {
            self.singles.insert(event.revision);
        } else {
            self.singles.remove(&event.revision);
        }
        if SINGLES_MAX < self.singles.len()
            && let Some(oldest) = self.singles.pop_first()
        {
            self.all.remove(&oldest);
        }
    }

    /// Returns the deletion of the selected namespace, if it has only begun.
    fn unfinished(&self) -> Option<Deletion> {
        let key = self.namespace_key.clone()?;
        let hash = xxh64(&key, 0);
        let Signs { marks, time, .. } = self.signs.get(&hash)?.clone();
        let created = self.since.get(&hash).copied();
        (!marks.is_empty()).then(|| Deletion {
            revision: i64::MAX,
            key,
            created,
            marks,
            time,
            ..Deletion::default()
        })
    }

    fn namespace_in<'d>(&self, burst: &[&'d Deletion]) -> Option<&'d Deletion> {
        burst.iter().copied().find(|it| self.is_namespace(&it.key))
    }

    /// Returns the latest and the largest bursts.
    fn candidates<'d>(&'d self, unfinished: Option<&'d Deletion>) -> Vec<Burst<'d>> {
        let all = self.all.values().chain(unfinished).collect();
        let mut bursts = burst::group(all, self.root(), self.common.as_deref().unwrap_or_default());
        bursts.sort_by_cached_key(|it| {
            (self.namespace_in(it).is_some(), !it[0].has_owner, it[it.len() - 1].revision)
        });
        let mut chosen = bursts.split_off(bursts.len().saturating_sub(CANDIDATES_MAX));
        bursts.sort_by_cached_key(|burst| rank(burst, &[]));
        chosen.extend(bursts.into_iter().rev().take(CANDIDATES_MAX));
        chosen
    }

    /// Returns the keys whose values at the start of the history [`Deletions::accidents`] needs.
    pub fn keys(&self) -> BTreeSet<Bytes> {
        let mut keys = BTreeSet::new();
        for burst in self.candidates(self.unfinished().as_ref()) {
            let deletions = samples(&burst).into_iter().chain(self.namespace_in(&burst));
            keys.extend(deletions.flat_map(Deletion::sampled_keys).cloned());
        }
        keys
    }

    /// Returns the latest burst, the largest ones, and the last deletion of the namespace, without
    /// and with the deletions just before it. The likeliest accident comes last.
    ///
    /// `initial` has keys as of `first`, the oldest revision that can be read.
    pub fn accidents(&self, first: i64, initial: &[Pair]) -> Vec<Accident> {
        let unfinished = self.unfinished();
        let mut bursts = self.candidates(unfinished.as_ref());
        let namespace = bursts
            .extract_if(.., |it| self.namespace_in(it).is_some())
            .max_by_key(|it| it[0].start());
        for burst in &mut bursts {
            drop_leased(burst, initial);
        }
        bursts.retain(|burst| !burst.is_empty());
        let mut ranked = Vec::from_iter(bursts.into_iter().map(|it| (rank(&it, initial), it)));
        ranked.sort_by_key(|(rank, _)| *rank);
        let latest = ranked.iter().map(|((is_direct, _, end), _)| (*is_direct, *end)).max();
        let mut chosen = Vec::new();
        for (place, ((is_direct, missing, end), burst)) in ranked.into_iter().rev().enumerate() {
            let is_large = place == 0 || (place < LARGEST_MAX && is_direct && missing > 1);
            if (is_large || latest == Some((is_direct, end))) && (is_direct || namespace.is_none())
            {
                // A few deletions of ranges may be separate commands, of which the last was wrong.
                let is_few =
                    (2..=RANGES_MAX).contains(&burst.len()) && burst.iter().all(|it| it.keys > 1);
                let last = is_few.then(|| burst[burst.len() - 1..].to_vec());
                chosen.splice(..0, last.into_iter().chain([burst]));
            }
        }
        if let Some(burst) = namespace {
            let exists_again = self.namespace_in(&burst).is_some_and(|it| it.missing < it.keys);
            let is_smaller =
                |it: &Burst<'_>| !exists_again || rank(it, initial) < rank(&burst, initial);
            let at = chosen.partition_point(is_smaller);
            let own = burst.iter().position(|it| self.is_namespace(&it.key) && it.keys > 0);
            let narrower = own.filter(|own| *own > 0).map(|own| burst[own..].to_vec());
            chosen.splice(at..at, narrower.into_iter().chain([burst]));
        }
        let mut accidents =
            Vec::from_iter(chosen.into_iter().map(|it| self.judge(it, first, initial)));
        accidents.sort_by_key(|it| it.is_of_namespace || it.remedy != Remedy::Earlier);
        accidents.dedup_by(|a, b| a.is_of_namespace && b.is_of_namespace && a.remedy == b.remedy);
        accidents
    }

    fn judge(&self, mut burst: Burst<'_>, first: i64, initial: &[Pair]) -> Accident {
        let signs = |it: &Deletion| Signs::initial(it, &it.key, initial).unwrap_or_default();
        let is_earlier =
            |it: &Deletion| it.start() <= first || (it.keys <= 1 && !signs(it).marks.is_empty());
        let is_hidden = |it: &Deletion| !it.hidden.is_empty() || !signs(it).hidden.is_empty();
        let namespace = self.namespace_in(&burst);
        let key = burst.iter().find(|it| !is_earlier(it)).unwrap_or(&burst[0]).key.clone();
        burst.retain(|it| !is_earlier(it));
        let remedy = match namespace {
            Some(it) if is_hidden(it) => Remedy::Hidden,
            Some(it) if is_earlier(it) => Remedy::Earlier,
            Some(it) if it.keys == 0 => Remedy::Unfinished(burst[0].start()),
            None if burst.is_empty() => Remedy::Earlier,
            Some(_) | None => Remedy::Undo(revisions_of(&burst).bridged(&self.revisions)),
        };
        let own = burst.iter().position(|it| self.is_namespace(&it.key)).unwrap_or(0);
        let preceding = burst::keys(&burst[..own]);
        let keys = burst::keys(&burst);
        Accident { is_of_namespace: namespace.is_some(), keys, preceding, key, remedy }
    }
}

fn revisions_of(burst: &[&Deletion]) -> Revisions {
    let start = burst[0].start();
    let mut revisions = Revisions::default();
    for deletion in burst {
        revisions.insert(deletion.revision);
        let hidden =
            deletion.hidden.iter().filter(|it| start < **it && deletion.created < Some(**it));
        for revision in deletion.marks.iter().chain(hidden) {
            revisions.insert(*revision);
        }
    }
    revisions
}
