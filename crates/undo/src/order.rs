//! Divides Kubernetes' objects into levels, which are written one after the other.
//!
//! Namespaces and definitions come first. Every object comes after its owners, or the garbage
//! collector would delete it again. Objects that own each other share a level.

use xxhash_rust::xxh64::xxh64;

use crate::object::Object;

/// The objects of a plan, by their numbers. UIDs are kept as hashes.
#[derive(Debug, Default)]
pub(crate) struct Graph {
    /// UID and number of each object.
    uids: Vec<(u64, usize)>,
    /// Number of an object, and the UID of one of its owners.
    owners: Vec<(usize, u64)>,
    /// The level that each object has without its owners.
    levels: Vec<u32>,
}

/// How far the search is with an object.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Mark {
    New,
    /// It has this position among the objects whose level is not final.
    Open(usize),
    Done,
}

pub(crate) fn hash(uid: &str) -> u64 {
    xxh64(uid.as_bytes(), 0)
}

impl Graph {
    /// Adds an object, and returns its number.
    pub(crate) fn add(&mut self, object: &Object) -> usize {
        let number = self.levels.len();
        let is_first = object.is("Namespace") || object.is("CustomResourceDefinition");
        self.levels.push(u32::from(!is_first));
        self.uids.push((hash(&object.uid), number));
        self.owners.extend(object.owners.iter().map(|owner| (number, hash(&owner.uid))));
        number
    }

    /// Returns the level of each object, and the owners that are not among the objects.
    pub(crate) fn finish(self) -> (Vec<u32>, Vec<u64>) {
        let Graph { mut uids, owners, mut levels } = self;
        uids.sort_unstable();
        let mut outside = Vec::new();
        let edges = owners.into_iter().filter_map(|(number, uid)| {
            let found = uids.binary_search_by_key(&uid, |(uid, _)| *uid);
            found.inspect_err(|_| outside.push(uid)).ok().map(|at| (number, uids[at].1))
        });
        let edges = Vec::from_iter(edges);
        drop(uids);
        raise(&mut levels, &edges);
        (levels, outside)
    }
}

/// Raises each level above those of the object's owners. The edges are sorted by the dependent.
///
/// This is Gabow's search for strongly connected components, which finishes owners first. It does
/// not recurse, because a chain of owners can have any length.
fn raise(levels: &mut [u32], edges: &[(usize, usize)]) {
    let owners_of = |number: usize| {
        let from = &edges[edges.partition_point(|(dependent, _)| *dependent < number)..];
        from.iter().take_while(move |(dependent, _)| *dependent == number).map(|(_, owner)| *owner)
    };
    let mut marks = vec![Mark::New; levels.len()];
    let (mut open, mut starts, mut path) = (Vec::new(), Vec::new(), Vec::new());
    for first in 0..levels.len() {
        let mut next = Some(first);
        loop {
            match next.map(|number| (number, marks[number])) {
                Some((number, Mark::New)) => {
                    marks[number] = Mark::Open(open.len());
                    starts.push(open.len());
                    path.push((open.len(), owners_of(number)));
                    open.push(number);
                }
                Some((_, Mark::Open(at))) => starts.truncate(starts.partition_point(|s| *s <= at)),
                Some((_, Mark::Done)) => {}
                None => {
                    let (at, _) = path.pop().expect("an object has run out of owners");
                    if starts.pop_if(|start| *start == at).is_some() {
                        let owners = open[at..].iter().flat_map(|number| owners_of(*number));
                        let earlier = owners.filter(|owner| marks[*owner] == Mark::Done);
                        let own = open[at..].iter().map(|number| levels[*number]);
                        let after = earlier.map(|owner| levels[owner] + 1);
                        let level = after.chain(own).fold(0, u32::max);
                        for number in open.drain(at..) {
                            (levels[number], marks[number]) = (level, Mark::Done);
                        }
                    }
                }
            }
            let Some((_, owners)) = path.last_mut() else { break };
            next = owners.next();
        }
    }
}
