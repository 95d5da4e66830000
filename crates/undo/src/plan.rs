//! Finds the keys that differ, and records what a revert must write.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufWriter, Read, Seek, Write};

use bytes::Bytes;
use xxhash_rust::xxh64::xxh64;

use crate::merge::Pair;
use crate::object::{Object, is_encrypted, split_last};
use crate::order::{self, Graph};
use crate::selection::{Kind, Selection, shorten};
use crate::spool::{self, BUFFER_BYTES, Change};
use crate::{NAMED_MAX, Sample};

/// Why a revert leaves a key alone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Skip {
    /// It has or had a lease, so it belongs to a client that runs.
    Leased,
    /// It is a Lease of Kubernetes. An old one would disturb an election.
    LeaseObject,
}

/// A key that differs, without its values.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    /// The key.
    pub key: Bytes,
    /// What has happened to it.
    pub kind: Kind,
    /// The object in its earlier value, or else in its present one.
    pub object: Option<Object>,
    /// Why a revert leaves it alone.
    pub skip: Option<Skip>,
}

/// A selected key, as it was and as it is.
#[derive(Clone, Copy, Debug)]
pub struct Difference<'p> {
    earlier: Option<&'p Pair>,
    now: Option<&'p Pair>,
    either: &'p Pair,
}

impl<'p> Difference<'p> {
    /// Returns `None` if the key is not selected.
    pub fn of(selection: &Selection, both: &'p [Option<Pair>; 2]) -> Option<Difference<'p>> {
        let [earlier, now] = both.each_ref().map(Option::as_ref);
        let either = earlier.or(now).filter(|pair| selection.holds(&pair.key, &pair.value))?;
        Some(Difference { earlier, now, either })
    }

    fn is_leased(self) -> bool {
        self.earlier.iter().chain(&self.now).any(|pair| pair.lease.is_some())
    }

    /// Describes it. Returns `None` if the value is the same.
    pub fn line(self) -> Option<Line> {
        let kind = match (self.earlier, self.now) {
            (Some(earlier), Some(now)) if earlier.value == now.value => return None,
            (Some(_), Some(_)) => Kind::Changed,
            (Some(_), None) => Kind::Deleted,
            (None, _) => Kind::Created,
        };
        let Pair { key, value, .. } = self.either;
        let object = Object::decode(value);
        let is_lease = match &object {
            Some(object) => object.is("Lease"),
            None => is_encrypted(value) && is_key_of("leases", key).unwrap_or(false),
        };
        let skip = self.is_leased().then_some(Skip::Leased);
        Some(Line {
            key: key.clone(),
            kind,
            object,
            skip: skip.or(is_lease.then_some(Skip::LeaseObject)),
        })
    }
}

/// Returns whether a key has the form `ROOT/RESOURCE/NAMESPACE/NAME`, without a group.
pub(crate) fn is_key_of(wanted: &str, key: &[u8]) -> Option<bool> {
    let (above, resource) = split_last(split_last(split_last(key)?.0)?.0)?;
    Some(resource == wanted.as_bytes() && !split_last(above)?.1.contains(&b'.'))
}

/// What a revert will write.
#[derive(Debug)]
pub struct Plan<F> {
    /// Numbers of changes, in the order of [`Kind::ALL`].
    counts: [u64; 3],
    /// Number of selected keys that have or had a lease.
    pub leased: u64,
    /// Number of keys that are left alone for [`Selection::until`].
    pub later: u64,
    /// The keys that an undo leaves alone, because other revisions have changed them since.
    pub overtaken: Sample<Bytes>,
    /// Number of Lease objects that differ.
    pub lease_objects: u64,
    /// Number of selected keys in either state.
    pub selected: u64,
    /// The first changes of each kind.
    lines: Vec<Line>,
    /// A hash of the selection, the changes and their order.
    pub fingerprint: u64,
    pub(crate) selection: Selection,
    pub(crate) file: F,
    pub(crate) objects: Objects,
}

/// What a plan knows about Kubernetes' objects.
#[derive(Debug, Default)]
pub(crate) struct Objects {
    /// Whether it puts any, encrypted or not.
    pub(crate) are_put: bool,
    /// The level of each that it puts.
    pub(crate) levels: Vec<u32>,
    /// Hashes of the UIDs of their owners that it does not put.
    pub(crate) other_owners: BTreeSet<u64>,
    /// The same for the objects that it deletes or replaces.
    pub(crate) removed: BTreeSet<u64>,
    /// Objects whose names belong to other objects now.
    pub(crate) recreated: Sample<String>,
}

/// A plan that is being made.
#[derive(Debug)]
pub struct Planner<F: Write> {
    plan: Plan<BufWriter<F>>,
    graph: Graph,
}

impl<F: Write> Planner<F> {
    /// Begins a plan, whose values go to an empty file.
    pub fn new(selection: Selection, file: F) -> Planner<F> {
        let plan = Plan {
            counts: [0; 3],
            leased: 0,
            later: 0,
            overtaken: Sample::default(),
            lease_objects: 0,
            selected: 0,
            lines: Vec::new(),
            fingerprint: xxh64(format!("{selection:?}").as_bytes(), 0),
            selection,
            file: BufWriter::with_capacity(BUFFER_BYTES, file),
            objects: Objects::default(),
        };
        Planner { plan, graph: Graph::default() }
    }

    /// Compares a key as it was and as it is. Each key may come once.
    pub fn add(&mut self, both: &[Option<Pair>; 2]) -> io::Result<()> {
        let plan = &mut self.plan;
        let Some(difference) = Difference::of(&plan.selection, both) else { return Ok(()) };
        plan.selected += 1;
        plan.leased += u64::from(difference.is_leased());
        let Some(line) = difference.line() else { return Ok(()) };
        let is_wanted = plan.selection.kinds().contains(&line.kind);
        plan.lease_objects += u64::from(is_wanted && line.skip == Some(Skip::LeaseObject));
        if line.skip.is_some() {
            return Ok(());
        }
        let earlier = line.object.as_ref().filter(|_| line.kind != Kind::Created);
        let now = difference.now.and_then(|now| Object::decode(&now.value));
        let other = now.filter(|now| earlier.is_none_or(|earlier| earlier.uid != now.uid));
        if let Some(earlier) = earlier.filter(|_| other.is_some()) {
            plan.objects.recreated.push(|| earlier.to_string());
        }
        if !is_wanted {
            return Ok(());
        }
        if plan.selection.until.zip(difference.now).is_some_and(|(until, now)| until < now.revision)
        {
            plan.later += 1;
            return Ok(());
        }
        let change = Change {
            key: line.key.clone(),
            seen: difference.now.map_or(0, |now| now.revision),
            value: difference.earlier.map(|earlier| earlier.value.clone()),
            object: earlier.map(|object| self.graph.add(object)),
        };
        plan.objects.removed.extend(other.map(|other| order::hash(&other.uid)));
        plan.objects.are_put |= change.is_of_kubernetes();
        let sum = xxh64(&change.seen.to_le_bytes(), xxh64(&change.key, plan.fingerprint));
        plan.fingerprint = change.value.as_ref().map_or(sum, |value| xxh64(value, sum));
        plan.counts[line.kind as usize] += 1;
        if plan.count(line.kind) <= NAMED_MAX as u64 {
            // The key shares its memory with a whole page.
            plan.lines.push(Line { key: Bytes::copy_from_slice(&line.key), ..line });
        }
        change.write_to(&mut plan.file)
    }

    /// Names a key whose change of this kind is not undone, unless it has its earlier value anyway.
    pub(crate) fn leave(&mut self, both: &[Option<Pair>; 2], kind: Kind) {
        let plan = &mut self.plan;
        let Some(difference) = Difference::of(&plan.selection, both) else { return };
        plan.selected += 1;
        if plan.selection.kinds().contains(&kind)
            && let Some(line) = difference.line()
        {
            plan.overtaken.push(|| Bytes::copy_from_slice(&line.key));
        }
    }

    /// Ends the plan.
    pub fn finish(self) -> io::Result<Plan<F>> {
        let Plan { counts, leased, later, lease_objects, selected, lines, selection, .. } =
            self.plan;
        let (levels, other_owners) = self.graph.finish();
        let add = |sum, level: &u32| xxh64(&level.to_le_bytes(), sum);
        Ok(Plan {
            fingerprint: levels.iter().fold(self.plan.fingerprint, add),
            file: self.plan.file.into_inner()?,
            overtaken: self.plan.overtaken,
            objects: Objects {
                levels,
                other_owners: other_owners.into_iter().collect(),
                ..self.plan.objects
            },
            counts,
            leased,
            later,
            lease_objects,
            selected,
            lines,
            selection,
        })
    }
}

impl Change {
    pub(crate) fn is_of_kubernetes(&self) -> bool {
        self.object.is_some() || self.value.as_deref().is_some_and(is_encrypted)
    }
}

impl<F: Read + Seek> Plan<F> {
    /// Groups the keys that it writes below `prefix` by their first `len` bytes, and returns the
    /// longest prefix of each group.
    pub fn prefixes(&mut self, prefix: &[u8], len: usize) -> io::Result<Vec<Vec<u8>>> {
        let mut groups = BTreeMap::new();
        for change in spool::read(&mut self.file)? {
            let key = change?.key;
            if key.starts_with(prefix) {
                let group = groups.entry(key[..len.min(key.len())].to_vec());
                shorten(group.or_insert_with(|| key.to_vec()), &key);
            }
        }
        Ok(groups.into_values().collect())
    }
}

impl<F> Plan<F> {
    /// Returns how many changes of a kind it undoes.
    pub fn count(&self, kind: Kind) -> u64 {
        self.counts[kind as usize]
    }

    /// Returns how many keys it writes.
    pub fn total(&self) -> u64 {
        self.counts.iter().sum()
    }

    /// Returns whether it puts objects of Kubernetes, which may be deleted again.
    pub fn needs_check(&self) -> bool {
        self.objects.are_put
    }

    /// Returns up to `len` changes. The kinds share that number, so that thousands of keys that
    /// return do not hide the one that will be deleted.
    pub fn first(&self, len: usize) -> Vec<&Line> {
        let mut ranks = [0; 3];
        let mut ranked = Vec::from_iter(self.lines.iter().map(|line| {
            ranks[line.kind as usize] += 1;
            (ranks[line.kind as usize], line)
        }));
        ranked.sort_by_key(|(rank, _)| *rank);
        let mut first = Vec::from_iter(ranked.into_iter().take(len).map(|(_, line)| line));
        first.sort_by_key(|line| &line.key);
        first
    }
}
