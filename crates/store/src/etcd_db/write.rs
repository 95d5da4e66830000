//! Writing the file from front to back. The first page contains the number of pages, so the layout
//! is planned first, from the lengths of all records.

use mvcc::{Change, Changes, Kind, Revision, Unreadable, Version, View};

use super::message::{put_bytes, put_message, put_number};
use super::pages::{
    BRANCH, BRANCH_ELEMENT_BYTES, BUCKET, CHECKSUM_AT, FREE_LIST, LEAF, LEAF_ELEMENT_BYTES, MAGIC,
    META, PAGE_BYTES, PAGE_HEAD_BYTES, VERSION as PAGES_VERSION, checksum,
};
use super::{
    AUTH, DIFFERS_AT, ENABLED, FINISHED, INDEX, KEY, LEASE, META as META_BUCKET, REVISION, ROLES,
    SCHEDULED, STORAGE_VERSION, TERM, USERS, VERSION,
};
use crate::auth::Auth;
use crate::codec::permission_kind;
use crate::leases::LeaseTable;
use crate::record::{KEY_BYTES, key_of, number};

/// Pages before the first bucket: two meta pages and the free list.
const FIRST_PAGES: u64 = 3;

/// Minimum number of children of a branch. With one, etcd stops at a later deletion below it.
const CHILDREN_MIN: usize = 2;

/// etcd's database file with the contents of a snapshot. Each call of `next` returns some of its
/// pages, in order, and waits for the disk if their values are cold. The file ends after an error.
#[derive(Debug)]
pub struct EtcdFile {
    buckets: Vec<Bucket>,
    /// The page with the root of the tree of buckets.
    root: u64,
    /// The next page, as bucket, level and position there.
    next: Next,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Next {
    Meta(u64),
    FreeList,
    Group { bucket: usize, level: usize, at: usize },
    Root,
    Ended,
}

#[derive(Debug)]
struct Bucket {
    name: &'static [u8],
    content: Content,
    /// The leaves, the branches above them, and so on. The last level has one.
    levels: Vec<Level>,
}

#[derive(Debug)]
enum Content {
    Records(Vec<(Vec<u8>, Vec<u8>)>),
    /// The changes, and a last record without value if revisions were skipped after them.
    Changes(Box<Changes>, Option<[u8; KEY_BYTES]>),
}

/// The leaves or branches of one level, in order. The last group is only the end of the one before.
type Level = Vec<Group>;

/// The records or children in one page, and those that belong to it. A large store has many groups,
/// so each has as little as possible: everything else follows from the next one.
#[derive(Clone, Copy, Debug)]
struct Group {
    /// Position of the first record or child.
    at: usize,
    page: u64,
}

impl EtcdFile {
    /// Plans the file. `index` and `term` are those of the last applied log entry.
    pub(crate) fn plan(
        view: &View,
        leases: &LeaseTable,
        auth: &Auth,
        index: u64,
        term: u64,
        differs_at: Option<u64>,
    ) -> EtcdFile {
        let compacted = view.compacted().map(first_key);
        let changes = Changes::of(view.clone());
        let last = changes.last().max(view.compacted());
        let is_behind = last.is_none_or(|last| last < view.revision());
        // An empty store is at revision 1 anyway.
        let skipped = (is_behind && view.revision().0 > 1)
            .then(|| first_key(view.revision()))
            .and_then(|key| key.try_into().ok());
        let mut meta = vec![(INDEX.to_vec(), number(index).to_vec())];
        if let Some(compacted) = compacted {
            meta.extend([FINISHED, SCHEDULED].map(|name| (name.to_vec(), compacted.clone())));
        }
        meta.push((STORAGE_VERSION.to_vec(), VERSION.to_vec()));
        meta.push((TERM.to_vec(), number(term).to_vec()));
        meta.extend(differs_at.map(|index| (DIFFERS_AT.to_vec(), number(index).to_vec())));
        meta.sort();
        let contents = [
            (&b"alarm"[..], Content::Records(Vec::new())),
            (AUTH, Content::Records(auth_records(auth))),
            (ROLES, Content::Records(role_records(auth))),
            (USERS, Content::Records(user_records(auth))),
            (b"cluster", Content::Records(Vec::new())),
            (KEY, Content::Changes(Box::new(changes), skipped)),
            (LEASE, Content::Records(lease_records(leases))),
            (b"members", Content::Records(Vec::new())),
            (b"members_removed", Content::Records(Vec::new())),
            (META_BUCKET, Content::Records(meta)),
        ];
        let mut page = FIRST_PAGES;
        let buckets = contents.map(|(name, content)| Bucket::plan(name, content, &mut page));
        EtcdFile { buckets: buckets.into(), root: page, next: Next::Meta(0) }
    }

    /// Returns the length of the whole file in bytes.
    pub fn len_bytes(&self) -> u64 {
        self.pages() * PAGE_BYTES as u64
    }

    fn pages(&self) -> u64 {
        self.root + 1
    }

    fn meta(&self, at: u64) -> Vec<u8> {
        let mut page = head(at, META, 0, 1);
        for word in [MAGIC, PAGES_VERSION, u32::from_le_bytes(length(PAGE_BYTES)), 0] {
            page.extend_from_slice(&word.to_le_bytes());
        }
        // The first page is the newer one.
        let txid = 2 - at;
        for long in [self.root, 0, FIRST_PAGES - 1, self.pages(), txid] {
            page.extend_from_slice(&long.to_le_bytes());
        }
        let checksum = checksum(&page[PAGE_HEAD_BYTES..CHECKSUM_AT]);
        page.extend_from_slice(&checksum.to_le_bytes());
        filled(page)
    }

    /// Returns the page that lists the buckets.
    fn root(&self) -> Vec<u8> {
        let records: Vec<(&[u8], Vec<u8>)> = self
            .buckets
            .iter()
            .map(|bucket| {
                let root = bucket.levels.last().and_then(|level| level.first());
                let root = root.expect("every level has a page").page;
                (bucket.name, [root.to_le_bytes(), [0; 8]].concat())
            })
            .collect();
        let mut leaf = Leaf::new(self.root, records.len(), BUCKET, 1);
        for (name, value) in &records {
            leaf.add(name, value);
        }
        leaf.finish()
    }
}

impl Iterator for EtcdFile {
    type Item = Result<Vec<u8>, Unreadable>;

    fn next(&mut self) -> Option<Self::Item> {
        let page = match self.next {
            Next::Meta(at) => self.meta(at),
            Next::FreeList => filled(head(FIRST_PAGES - 1, FREE_LIST, 0, 1)),
            Next::Group { bucket, level, at } => match self.buckets[bucket].page(level, at) {
                Ok(page) => page,
                Err(lost) => {
                    self.next = Next::Ended;
                    return Some(Err(lost));
                }
            },
            Next::Root => self.root(),
            Next::Ended => return None,
        };
        self.next = match self.next {
            Next::Meta(0) => Next::Meta(1),
            Next::Meta(_) => Next::FreeList,
            Next::FreeList => Next::Group { bucket: 0, level: 0, at: 0 },
            Next::Group { bucket, level, at } => {
                let levels = &self.buckets[bucket].levels;
                if at + 1 < pages_in(&levels[level]) {
                    Next::Group { bucket, level, at: at + 1 }
                } else if level + 1 < levels.len() {
                    Next::Group { bucket, level: level + 1, at: 0 }
                } else if bucket + 1 < self.buckets.len() {
                    Next::Group { bucket: bucket + 1, level: 0, at: 0 }
                } else {
                    Next::Root
                }
            }
            Next::Root | Next::Ended => Next::Ended,
        };
        Some(Ok(page))
    }
}

impl Bucket {
    fn plan(name: &'static [u8], content: Content, page: &mut u64) -> Bucket {
        let mut leaves = Groups::new(LEAF_ELEMENT_BYTES, 1, *page);
        content.iter_from(0).for_each(|(key, value)| leaves.add(key.len() + value.len()));
        let mut bucket = Bucket { name, content, levels: vec![leaves.finish(page)] };
        loop {
            let level = bucket.levels.len() - 1;
            let children = pages_in(&bucket.levels[level]);
            if children < CHILDREN_MIN {
                return bucket;
            }
            let mut branches = Groups::new(BRANCH_ELEMENT_BYTES, CHILDREN_MIN, *page);
            (0..children).for_each(|at| branches.add(bucket.first_key(level, at).len()));
            bucket.levels.push(branches.finish(page));
        }
    }

    /// Returns the first key in or below a page.
    fn first_key(&self, level: usize, at: usize) -> Vec<u8> {
        let record = self.levels[..=level].iter().rev().fold(at, |at, groups| groups[at].at);
        self.content.iter_from(record).next().map(|(key, _)| key).unwrap_or_default()
    }

    fn page(&self, level: usize, at: usize) -> Result<Vec<u8>, Unreadable> {
        let (group, end) = (self.levels[level][at], self.levels[level][at + 1]);
        let (len, pages) = (end.at - group.at, end.page - group.page);
        let Some(below) = level.checked_sub(1) else {
            let mut leaf = Leaf::new(group.page, len, 0, pages);
            for (key, value) in self.content.iter_from(group.at).take(len) {
                match value {
                    Value::Bytes(bytes) => leaf.add(&key, bytes),
                    Value::Version(version) => leaf.add(&key, version.load()?.record()),
                }
            }
            return Ok(leaf.finish());
        };
        let mut page = head(group.page, BRANCH, len, pages);
        let mut keys = Vec::new();
        for child in group.at..end.at {
            let first_key = self.first_key(below, child);
            let position = (end.at - child) * BRANCH_ELEMENT_BYTES + keys.len();
            page.extend_from_slice(&length(position));
            page.extend_from_slice(&length(first_key.len()));
            page.extend_from_slice(&self.levels[below][child].page.to_le_bytes());
            keys.extend_from_slice(&first_key);
        }
        page.extend_from_slice(&keys);
        Ok(filled(page))
    }
}

/// Returns the number of leaves or branches in a level.
fn pages_in(level: &[Group]) -> usize {
    level.len() - 1
}

/// The value of a record. Its length is known without the disk.
enum Value<'c> {
    Bytes(&'c [u8]),
    Version(Version),
}

impl Value<'_> {
    fn len(&self) -> usize {
        match self {
            Value::Bytes(bytes) => bytes.len(),
            Value::Version(version) => version.record_len(),
        }
    }
}

impl Content {
    /// Iterates over the keys and values of the records from a position on.
    fn iter_from(&self, from: usize) -> Box<dyn Iterator<Item = (Vec<u8>, Value<'_>)> + '_> {
        match self {
            Content::Records(records) => Box::new(
                records[from..].iter().map(|(key, value)| (key.clone(), Value::Bytes(value))),
            ),
            Content::Changes(changes, skipped) => {
                let record = |it: Version| (key_of(it.change(), it.kind()), Value::Version(it));
                let skipped = skipped.map(|key| (key.to_vec(), Value::Bytes(&[])));
                Box::new(changes.iter_from(from).map(record).chain(skipped))
            }
        }
    }
}

/// Distributes records or children to pages.
struct Groups {
    element_bytes: usize,
    /// Minimum number of elements in a page.
    len_min: usize,
    groups: Level,
    /// The next free page.
    page: u64,
    /// Number of records or children.
    len: usize,
    /// Length of the last group, and of the one before, in bytes.
    bytes: [usize; 2],
}

impl Groups {
    fn new(element_bytes: usize, len_min: usize, page: u64) -> Groups {
        Groups { element_bytes, len_min, groups: Vec::new(), page, len: 0, bytes: [0; 2] }
    }

    /// Adds a record or a child with a key and a value of this length.
    fn add(&mut self, content_bytes: usize) {
        let bytes = self.element_bytes + content_bytes;
        let is_full = self.len_min <= self.len_last() && self.bytes[0] + bytes > PAGE_BYTES;
        if self.groups.is_empty() || is_full {
            self.begin();
        }
        self.bytes[0] += bytes;
        self.len += 1;
    }

    /// Returns the number of elements in the last group.
    fn len_last(&self) -> usize {
        self.len - self.groups.last().map_or(0, |last| last.at)
    }

    fn begin(&mut self) {
        self.page += pages_of(self.bytes[0]);
        self.groups.push(Group { at: self.len, page: self.page });
        self.bytes = [PAGE_HEAD_BYTES, self.bytes[0]];
    }

    /// Returns the groups, and moves `page` behind them. There is at least one, which may be empty.
    fn finish(mut self, page: &mut u64) -> Level {
        if self.groups.is_empty() {
            self.begin();
        }
        // The last page may have too few, and then joins the one before.
        if self.groups.len() > 1 && self.len_last() < self.len_min {
            self.groups.pop();
            self.page -= pages_of(self.bytes[1]);
            self.bytes[0] += self.bytes[1] - PAGE_HEAD_BYTES;
        }
        *page = self.page + pages_of(self.bytes[0]);
        self.groups.push(Group { at: self.len, page: *page });
        self.groups
    }
}

/// Returns how many pages a group of this length needs.
fn pages_of(bytes: usize) -> u64 {
    bytes.div_ceil(PAGE_BYTES) as u64
}

/// A leaf that is being written.
struct Leaf {
    page: Vec<u8>,
    records: Vec<u8>,
    left: usize,
    flags: u32,
}

impl Leaf {
    fn new(number: u64, len: usize, flags: u32, pages: u64) -> Leaf {
        Leaf { page: head(number, LEAF, len, pages), records: Vec::new(), left: len, flags }
    }

    fn add(&mut self, key: &[u8], value: &[u8]) {
        let position = self.left * LEAF_ELEMENT_BYTES + self.records.len();
        self.left -= 1;
        self.page.extend_from_slice(&self.flags.to_le_bytes());
        self.page.extend_from_slice(&length(position));
        self.page.extend_from_slice(&length(key.len()));
        self.page.extend_from_slice(&length(value.len()));
        self.records.extend_from_slice(key);
        self.records.extend_from_slice(value);
    }

    fn finish(mut self) -> Vec<u8> {
        self.page.extend_from_slice(&self.records);
        filled(self.page)
    }
}

/// Begins a page, which continues in others if its content is longer.
fn head(number: u64, flags: u16, len: usize, pages: u64) -> Vec<u8> {
    let len = u16::try_from(len).expect("a page has fewer elements than bytes");
    let more = u32::try_from(pages - 1).expect("a record is below 4 GiB");
    let mut page = Vec::with_capacity((more as usize + 1) * PAGE_BYTES);
    page.extend_from_slice(&number.to_le_bytes());
    page.extend_from_slice(&flags.to_le_bytes());
    page.extend_from_slice(&len.to_le_bytes());
    page.extend_from_slice(&more.to_le_bytes());
    page
}

fn filled(mut page: Vec<u8>) -> Vec<u8> {
    page.resize(page.len().next_multiple_of(PAGE_BYTES), 0);
    page
}

fn length(length: usize) -> [u8; 4] {
    u32::try_from(length).expect("a record is below 4 GiB").to_le_bytes()
}

/// Returns the key of a revision's first change.
fn first_key(revision: Revision) -> Vec<u8> {
    key_of(Change { revision, sub: 0 }, Kind::Put)
}

/// Returns the leases, sorted by the bytes of their IDs.
fn lease_records(leases: &LeaseTable) -> Vec<(Vec<u8>, Vec<u8>)> {
    let record = |lease: crate::Lease| {
        let mut message = Vec::new();
        put_number(&mut message, 1, lease.id.cast_unsigned());
        put_number(&mut message, 2, lease.ttl.cast_unsigned());
        put_number(&mut message, 3, lease.remaining.unwrap_or(0).cast_unsigned());
        (number(lease.id.cast_unsigned()).to_vec(), message)
    };
    let mut records: Vec<_> = leases.iter().map(record).collect();
    records.sort_unstable();
    records
}

fn auth_records(auth: &Auth) -> Vec<(Vec<u8>, Vec<u8>)> {
    vec![
        (ENABLED.to_vec(), vec![u8::from(auth.is_enabled())]),
        (REVISION.to_vec(), number(auth.revision()).to_vec()),
    ]
}

fn user_records(auth: &Auth) -> Vec<(Vec<u8>, Vec<u8>)> {
    let record = |name: &str| {
        let user = auth.user(name).expect("it was listed");
        let mut message = Vec::new();
        put_bytes(&mut message, 1, name.as_bytes());
        put_bytes(&mut message, 2, user.password_hash.as_deref().unwrap_or_default().as_bytes());
        for role in &user.roles {
            put_bytes(&mut message, 3, role.as_bytes());
        }
        let mut options = Vec::new();
        put_number(&mut options, 1, u64::from(user.password_hash.is_none()));
        put_message(&mut message, 4, &options);
        (name.as_bytes().to_vec(), message)
    };
    auth.users().map(record).collect()
}

fn role_records(auth: &Auth) -> Vec<(Vec<u8>, Vec<u8>)> {
    let record = |name: &str| {
        let mut message = Vec::new();
        put_bytes(&mut message, 1, name.as_bytes());
        for permission in auth.role(name).expect("it was listed").permissions.iter() {
            let mut granted = Vec::new();
            put_number(&mut granted, 1, permission_kind(permission.kind).into());
            put_bytes(&mut granted, 2, &permission.key);
            put_bytes(&mut granted, 3, &permission.range_end);
            put_message(&mut message, 2, &granted);
        }
        (name.as_bytes().to_vec(), message)
    };
    auth.roles().map(record).collect()
}
