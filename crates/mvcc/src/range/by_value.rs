//! Sorts versions by values that need not fit into memory.
//!
//! A pass reads the values of a group. Of each it keeps only where it leaves a pivot, and some
//! bytes from there on. That orders the group, except for the values that agree in both. They form
//! the groups of further passes, as in quicksort. Most ranges need one pass.

use std::cmp::Reverse;

use super::SortOrder;
use crate::hash::hash;
use crate::segment::Unreadable;
use crate::version::{Resident, Version};

/// Number of bytes that a pass keeps of all values together.
const KEPT_BYTES: usize = 8 << 20;

/// Number of bytes that it keeps of each value, however many there are.
const EXCERPT_BYTES_MIN: usize = 16;

/// The place of a value beside the pivot, in the order of the values. The number is the length of
/// their common prefix, and the bytes are the first ones after it.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Place {
    Below(usize, Box<[u8]>),
    Same,
    Above(Reverse<usize>, Box<[u8]>),
}

impl Place {
    fn of(value: &[u8], pivot: &[u8], excerpt_len: usize) -> Place {
        if value == pivot {
            return Place::Same;
        }
        let common = common_len(value, pivot);
        let excerpt = value[common..value.len().min(common + excerpt_len)].into();
        match value.get(common) < pivot.get(common) {
            true => Place::Below(common, excerpt),
            false => Place::Above(Reverse(common), excerpt),
        }
    }

    /// Returns whether values with this place can differ.
    fn is_open(&self, excerpt_len: usize) -> bool {
        match self {
            Place::Below(_, excerpt) | Place::Above(_, excerpt) => excerpt.len() == excerpt_len,
            Place::Same => false,
        }
    }
}

/// Returns the length of the common prefix. Whole blocks are compared faster than their bytes.
fn common_len(one: &[u8], other: &[u8]) -> usize {
    const BLOCK_BYTES: usize = 256;
    let blocks = one.chunks_exact(BLOCK_BYTES).zip(other.chunks_exact(BLOCK_BYTES));
    let at = BLOCK_BYTES * blocks.take_while(|(one, other)| one == other).count();
    at + one[at..].iter().zip(&other[at..]).take_while(|(one, other)| one == other).count()
}

/// Sorts versions, which stay cold. Those with equal values keep their order. **Waits for the
/// disk**, and reads every value at least once.
pub(super) fn sort(versions: &mut Vec<Version>, order: SortOrder) -> Result<(), Unreadable> {
    let excerpt_len = |group_len: usize| (KEPT_BYTES / group_len).max(EXCERPT_BYTES_MIN);
    let mut ranked: Vec<_> =
        ranks(versions, excerpt_len)?.into_iter().zip(versions.drain(..)).collect();
    match order {
        SortOrder::Ascending => ranked.sort_by_key(|(rank, _)| *rank),
        SortOrder::Descending => ranked.sort_by_key(|(rank, _)| Reverse(*rank)),
    }
    versions.extend(ranked.into_iter().map(|(_, version)| version));
    Ok(())
}

/// Returns for each of at least one version how many have a smaller value.
fn ranks(
    versions: &[Version],
    excerpt_len: impl Fn(usize) -> usize,
) -> Result<Vec<usize>, Unreadable> {
    let mut ranks = vec![0; versions.len()];
    // Groups are in the order of the files.
    let mut all: Vec<usize> = (0..versions.len()).collect();
    all.sort_by_cached_key(|at| versions[*at].change());
    let mut groups = vec![all];
    while let Some(group) = groups.pop() {
        let excerpt_len = excerpt_len(group.len());
        let pivot = group.iter().min_by_key(|at| hash(versions[**at].key(), group.len() as u64));
        let pivot = versions[*pivot.expect("no group is empty")].load()?;
        let mut placed = Vec::with_capacity(group.len());
        let values = Resident::stream(group.iter().map(|at| versions[*at].clone()));
        for (at, version) in group.iter().zip(values) {
            placed.push((Place::of(version?.value(), pivot.value(), excerpt_len), *at));
        }
        placed.sort_by(|a, b| a.0.cmp(&b.0));
        let mut rank = ranks[group[0]];
        for tied in placed.chunk_by(|a, b| a.0 == b.0) {
            for (_, at) in tied {
                ranks[*at] = rank;
            }
            rank += tied.len();
            if 1 < tied.len() && tied[0].0.is_open(excerpt_len) {
                groups.push(tied.iter().map(|(_, at)| *at).collect());
            }
        }
    }
    Ok(ranks)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{KeyRange, RangeRequest, Store};

    #[test]
    fn ranks_are_exact_however_little_is_kept_of_each_value() {
        let mut store = Store::new();
        for number in 0..400_u64 {
            // Few letters, so that many values are equal, or prefixes of others.
            let bits = hash(b"", number);
            let value: Vec<u8> =
                (0..bits % 9).map(|at| u8::from(bits >> (8 + at) & 1 == 1)).collect();
            let mut transaction = store.write();
            transaction.put(&bits.to_le_bytes(), &value, None);
            transaction.commit();
        }
        let all = store.now().range(&RangeRequest::of(KeyRange::all())).unwrap().versions;
        let smaller = |one: &Version| all.iter().filter(|it| it.value() < one.value()).count();
        let wanted: Vec<usize> = all.iter().map(smaller).collect();
        for excerpt_len in [1, 2, 5, 100] {
            assert_eq!(ranks(&all, |_| excerpt_len).unwrap(), wanted, "{excerpt_len}");
        }
    }
}
