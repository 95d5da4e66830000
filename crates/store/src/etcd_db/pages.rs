//! The pages of a bbolt file: a tree of buckets, and a tree of records for each bucket.
//!
//! ```text
//! file     0 meta   1 meta   2 free list   3 … for each bucket its leaves and branches   root
//!
//! page     0          8            10           12               16
//!          number     flags (u16)  count (u16)  pages that       elements, then keys and values
//!          (u64)                                follow (u32)
//! flags    1 branch · 2 leaf · 4 meta · 16 free list
//!
//! branch   0 position (u32)   4 key bytes (u32)   8 child page (u64)
//! leaf     0 flags (u32)      4 position (u32)    8 key bytes (u32)   12 value bytes (u32)
//!          A position counts from its element. A bucket has flags 1, and as its value:
//!          0 root page (u64)   8 sequence (u64)   16 if the root page is 0: a leaf, numbered 0
//!
//! meta     16        20       24         28   32         40   48         56      64     72
//!          magic     version  page size  0    root page  0    free list  pages   txid   checksum
//! ```
//!
//! Numbers are little-endian. The checksum is the FNV-1a hash of bytes 16 to 71.

use std::io;

use thiserror::Error;

/// Size of the pages that we write, in bytes.
pub(super) const PAGE_BYTES: usize = 4096;
pub(super) const PAGE_HEAD_BYTES: usize = 16;
pub(super) const LEAF_ELEMENT_BYTES: usize = 16;
pub(super) const BRANCH_ELEMENT_BYTES: usize = 16;

pub(super) const BRANCH: u16 = 1;
pub(super) const LEAF: u16 = 2;
pub(super) const META: u16 = 4;
pub(super) const FREE_LIST: u16 = 16;

/// Flag of a leaf's element that is a bucket.
pub(super) const BUCKET: u32 = 1;

pub(super) const MAGIC: u32 = 0xED0C_DAED;
pub(super) const VERSION: u32 = 2;

/// Length of a meta page's content in bytes, with its header.
const META_BYTES: usize = 80;

/// Offset of the checksum in a meta page.
pub(super) const CHECKSUM_AT: usize = 72;

/// Maximum depth of a tree. Each level multiplies the number of records by two or more.
const DEPTH_MAX: usize = 64;

/// Descriptions of damage that several checks find.
const MISPLACED: &str = "its elements and their keys do not fit";
const UNSORTED: &str = "its keys are out of order";

/// Page sizes that the second meta page is searched at.
const PAGE_BYTES_MIN: u64 = 1024;
const PAGE_BYTES_MAX: u64 = 16 << 20;

/// Reads a file at any offset.
pub trait ReadAt {
    /// Fills a buffer.
    ///
    /// # Errors
    ///
    /// The file cannot be read, or ends before.
    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()>;
}

impl ReadAt for Vec<u8> {
    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        let from = usize::try_from(offset).ok().and_then(|offset| self.get(offset..));
        let bytes = from.and_then(|from| from.get(..buffer.len()));
        buffer.copy_from_slice(bytes.ok_or(io::ErrorKind::UnexpectedEof)?);
        Ok(())
    }
}

/// Why a database cannot be read.
#[derive(Debug, Error)]
pub enum DatabaseError {
    /// The file cannot be read, or ends too early.
    #[error("page {page} cannot be read")]
    Unreadable {
        /// Number of the page.
        page: u64,
        /// Error of the operating system.
        source: io::Error,
    },
    /// The file ends before its last page.
    #[error("it is incomplete: page {page} is missing or cut off, and {pages} pages are expected")]
    Truncated {
        /// Number of the first page that is missing or incomplete.
        page: u64,
        /// Number of pages that the file should have.
        pages: u64,
    },
    /// There is no valid first or second page.
    #[error("it is not a database of etcd, or both pages at its beginning are damaged")]
    NoMeta,
    /// A page is damaged.
    #[error("page {page} is damaged: {what}")]
    Page {
        /// Number of the page.
        page: u64,
        /// What is wrong.
        what: &'static str,
    },
    /// A bucket is missing.
    #[error("the bucket {bucket} is missing")]
    Bucket {
        /// Name of the bucket.
        bucket: String,
    },
    /// A record is invalid.
    #[error("a record of the bucket {bucket}{} is invalid: {what}", in_page(.page))]
    Record {
        /// Name of the bucket.
        bucket: String,
        /// Number of the page, if it is one page that is wrong.
        page: Option<u64>,
        /// What is wrong.
        what: String,
    },
}

impl DatabaseError {
    /// Adds the page to an error about a record.
    fn in_page(mut self, number: u64) -> DatabaseError {
        if let DatabaseError::Record { page, .. } = &mut self {
            page.get_or_insert(number);
        }
        self
    }
}

fn in_page(page: &Option<u64>) -> String {
    page.map_or_else(String::new, |page| format!(" in page {page}"))
}

/// FNV-1a with 64 bits.
pub(super) fn checksum(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3)
    })
}

/// The tree of buckets in a file.
pub(super) struct Tree<'f> {
    file: &'f dyn ReadAt,
    page_bytes: u64,
    root: u64,
    /// Number of pages.
    pages: u64,
    /// Which of both meta pages is damaged, if there is one.
    damaged_meta: Option<u64>,
}

/// Reads a record. `is_bucket` tells whether the value describes a bucket, and the
/// offset where it is in the file, unless its bucket stands in a record.
type Visit<'v> = dyn FnMut(&[u8], &[u8], bool, Option<u64>) -> Result<(), DatabaseError> + 'v;

/// Key, value and flags.
type Record<'p> = (&'p [u8], &'p [u8], u32);

/// The pages that were reached. Each belongs to one place only, so a damaged file cannot lead in
/// circles, or give the records of one bucket to another.
#[derive(Debug, Default)]
pub(super) struct Reached(Vec<bool>);

impl Reached {
    /// Adds a page that exists. Returns false if it was reached before.
    fn insert(&mut self, page: u64) -> bool {
        let page = usize::try_from(page).expect("the file has this page");
        self.0.resize(self.0.len().max(page + 1), false);
        !std::mem::replace(&mut self.0[page], true)
    }
}

/// The state of a walk through one tree.
struct Walk<'v> {
    reached: &'v mut Reached,
    /// The last record's key.
    last: Option<Vec<u8>>,
    /// The key in the branch above. The records of its child do not come before it.
    least: Vec<u8>,
    visit: &'v mut Visit<'v>,
}

impl<'f> Tree<'f> {
    /// Reads the newer of both meta pages, and checks the length of the file.
    pub(super) fn open(file: &'f dyn ReadAt) -> Result<Tree<'f>, DatabaseError> {
        let first = Tree::meta(file, 0);
        let second = match &first {
            Some((tree, _)) => Tree::meta(file, tree.page_bytes),
            None => {
                let mut sizes = (0..).map(|shift| PAGE_BYTES_MIN << shift);
                let mut sizes = sizes.by_ref().take_while(|size| *size <= PAGE_BYTES_MAX);
                sizes.find_map(|size| {
                    Tree::meta(file, size).filter(|meta| meta.0.page_bytes == size)
                })
            }
        };
        let damaged_meta = match (&first, &second) {
            (None, _) => Some(0),
            (_, None) => Some(1),
            (Some(_), Some(_)) => None,
        };
        let newer = first.into_iter().chain(second).max_by_key(|(_, txid)| *txid);
        let tree = newer.map(|(tree, _)| Tree { damaged_meta, ..tree });
        let tree = tree.ok_or(DatabaseError::NoMeta)?;
        tree.check_length()?;
        Ok(tree)
    }

    /// Checks that both meta pages are valid. With only one, the last transaction may be missing.
    pub(super) fn check_meta(&self) -> Result<(), DatabaseError> {
        let what = "its checksum does not match";
        self.damaged_meta.map_or(Ok(()), |page| Err(DatabaseError::Page { page, what }))
    }

    /// Checks that the file has all pages. A later one may be free, and would not be missed.
    fn check_length(&self) -> Result<(), DatabaseError> {
        let end = |page: u64| {
            let end = page.saturating_add(1).saturating_mul(self.page_bytes);
            self.file.read_at(end - 1, &mut [0])
        };
        let pages = self.pages;
        let last = pages.saturating_sub(1);
        match end(last) {
            Ok(()) => return Ok(()),
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {}
            Err(source) => return Err(DatabaseError::Unreadable { page: last, source }),
        }
        // The first page that is missing is not before `low` and not behind `high`.
        let (mut low, mut high) = (0, last);
        while low < high {
            let middle = low.midpoint(high);
            match end(middle) {
                Ok(()) => low = middle + 1,
                Err(_) => high = middle,
            }
        }
        Err(DatabaseError::Truncated { page: low, pages })
    }

    /// Reads a meta page, and the number of the transaction that wrote it.
    fn meta(file: &'f dyn ReadAt, offset: u64) -> Option<(Tree<'f>, u64)> {
        let mut page = [0; META_BYTES];
        file.read_at(offset, &mut page).ok()?;
        let is_valid = word(&page, 16)? == MAGIC
            && word(&page, 20)? == VERSION
            && long(&page, CHECKSUM_AT)? == checksum(&page[PAGE_HEAD_BYTES..CHECKSUM_AT]);
        let page_bytes = u64::from(word(&page, 24)?);
        let is_valid = is_valid && (PAGE_BYTES_MIN..=PAGE_BYTES_MAX).contains(&page_bytes);
        let (root, pages) = (long(&page, 32)?, long(&page, 56)?);
        let tree = Tree { file, page_bytes, root, pages, damaged_meta: None };
        is_valid.then_some((tree, long(&page, 64)?))
    }

    /// Returns the names of all buckets.
    pub(super) fn buckets(&self, reached: &mut Reached) -> Result<Vec<Vec<u8>>, DatabaseError> {
        let mut names = Vec::new();
        self.walk(self.root, reached, &mut |name, _, _, _| {
            names.push(name.to_vec());
            Ok(())
        })?;
        Ok(names)
    }

    /// Visits all records of a bucket, in order. `reached` has the pages of the buckets that were
    /// read before.
    pub(super) fn records(
        &self,
        bucket: &[u8],
        reached: &mut Reached,
        mut visit: impl FnMut(&[u8], &[u8]) -> Result<(), DatabaseError>,
    ) -> Result<(), DatabaseError> {
        self.placed_records(bucket, reached, |key, value, _| visit(key, value))
    }

    /// Like [`Tree::records`], with the offset of each value in the file, unless the bucket is
    /// tiny.
    pub(super) fn placed_records(
        &self,
        bucket: &[u8],
        reached: &mut Reached,
        mut visit: impl FnMut(&[u8], &[u8], Option<u64>) -> Result<(), DatabaseError>,
    ) -> Result<(), DatabaseError> {
        let invalid = |what: &str| {
            let bucket = String::from_utf8_lossy(bucket).into_owned();
            DatabaseError::Record { bucket, page: None, what: what.to_owned() }
        };
        let mut found = None;
        self.walk(self.root, &mut Reached::default(), &mut |name, value, is_bucket, _| {
            if is_bucket && name == bucket {
                found = Some(value.to_vec());
            }
            Ok(())
        })?;
        // etcd creates all buckets when it starts for the first time.
        let found = found.ok_or_else(|| DatabaseError::Bucket {
            bucket: String::from_utf8_lossy(bucket).into_owned(),
        })?;
        let mut visit = |key: &[u8], value: &[u8], is_bucket: bool, offset| match is_bucket {
            true => Err(invalid("it is another bucket")),
            false => visit(key, value, offset),
        };
        match long(&found, 0) {
            None => Err(DatabaseError::Page { page: self.root, what: "a bucket is truncated" }),
            // The bucket is small, and its only page stands in its record.
            Some(0) => {
                let page = &found[PAGE_HEAD_BYTES.min(found.len())..];
                let mut walk = Walk { reached, last: None, least: Vec::new(), visit: &mut visit };
                leaf(page, (self.root, None), &mut walk)
            }
            Some(root) => self.walk(root, reached, &mut visit),
        }
    }

    fn walk(
        &self,
        root: u64,
        reached: &mut Reached,
        visit: &mut Visit<'_>,
    ) -> Result<(), DatabaseError> {
        let mut visit =
            |key: &[u8], value: &[u8], is_bucket, offset| visit(key, value, is_bucket, offset);
        let mut walk = Walk { reached, last: None, least: Vec::new(), visit: &mut visit };
        self.page(root, DEPTH_MAX, &mut walk)
    }

    fn page(&self, number: u64, depth: usize, walk: &mut Walk<'_>) -> Result<(), DatabaseError> {
        let damaged = |what| DatabaseError::Page { page: number, what };
        let depth = depth.checked_sub(1).ok_or_else(|| damaged("the tree is too deep"))?;
        if self.pages <= number {
            return Err(damaged("it does not exist, but another page refers to it"));
        }
        let page = self.read(number)?;
        let pages = page.len() as u64 / self.page_bytes;
        if !(number..number + pages).all(|number| walk.reached.insert(number)) {
            return Err(damaged("it belongs to two places"));
        }
        if long(&page, 0) != Some(number) {
            return Err(damaged("it has another number"));
        }
        match half(&page, 8).unwrap_or_default() {
            LEAF => leaf(&page, (number, Some(number * self.page_bytes)), walk),
            BRANCH => {
                for (key, child) in children(&page).ok_or_else(|| damaged(MISPLACED))? {
                    if key < walk.least.as_slice() || walk.last.as_deref() >= Some(key) {
                        return Err(damaged(UNSORTED));
                    }
                    walk.least = key.to_vec();
                    self.page(child, depth, walk)?;
                }
                Ok(())
            }
            _ => Err(damaged("it is neither branch nor leaf")),
        }
    }

    /// Reads a page with those that belong to it.
    fn read(&self, number: u64) -> Result<Vec<u8>, DatabaseError> {
        let offset = number.saturating_mul(self.page_bytes);
        let unreadable = |source| DatabaseError::Unreadable { page: number, source };
        let mut head = [0; PAGE_HEAD_BYTES];
        self.file.read_at(offset, &mut head).map_err(unreadable)?;
        let more = u64::from(word(&head, 12).unwrap_or_default());
        if self.pages - number <= more {
            return Err(DatabaseError::Page { page: number, what: "it is longer than the file" });
        }
        let len = usize::try_from((1 + more) * self.page_bytes).unwrap_or(usize::MAX);
        let mut page = vec![0; len];
        self.file.read_at(offset, &mut page).map_err(unreadable)?;
        Ok(page)
    }
}

/// Visits the records of a leaf, after all of them were checked.
fn leaf(
    page: &[u8],
    (number, offset): (u64, Option<u64>),
    walk: &mut Walk<'_>,
) -> Result<(), DatabaseError> {
    let damaged = |what| DatabaseError::Page { page: number, what };
    let records = records(page).ok_or_else(|| damaged(MISPLACED))?;
    let mut last = walk.last.as_deref();
    for &(key, _, flags) in &records {
        if key < walk.least.as_slice() || last >= Some(key) {
            return Err(damaged(UNSORTED));
        }
        if flags > BUCKET {
            return Err(damaged("a record has unknown flags"));
        }
        last = Some(key);
    }
    walk.last = last.map(<[u8]>::to_vec);
    for (key, value, flags) in records {
        let offset =
            offset.map(|offset| offset + (value.as_ptr().addr() - page.as_ptr().addr()) as u64);
        (walk.visit)(key, value, flags == BUCKET, offset).map_err(|error| error.in_page(number))?;
    }
    Ok(())
}

/// Returns the records in a leaf.
fn records(page: &[u8]) -> Option<Vec<Record<'_>>> {
    let count = usize::from(half(page, 10)?);
    let mut content = PAGE_HEAD_BYTES + count * LEAF_ELEMENT_BYTES;
    let record = |at| {
        let at = PAGE_HEAD_BYTES + at * LEAF_ELEMENT_BYTES;
        let key = part(page, at, word(page, at + 4)?, word(page, at + 8)?, &mut content)?;
        let value = page.get(content..)?.get(..word(page, at + 12)? as usize)?;
        content += value.len();
        Some((key, value, word(page, at)?))
    };
    let records = (0..count).map(record).collect::<Option<_>>()?;
    is_empty_from(page, content).then_some(records)
}

/// Returns the keys and pages of a branch's children.
fn children(page: &[u8]) -> Option<Vec<(&[u8], u64)>> {
    let count = usize::from(half(page, 10)?);
    let mut content = PAGE_HEAD_BYTES + count * BRANCH_ELEMENT_BYTES;
    let child = |at| {
        let at = PAGE_HEAD_BYTES + at * BRANCH_ELEMENT_BYTES;
        let key = part(page, at, word(page, at)?, word(page, at + 4)?, &mut content)?;
        Some((key, long(page, at + 8)?))
    };
    let children = (0..count).map(child).collect::<Option<_>>()?;
    (count > 0 && is_empty_from(page, content)).then_some(children)
}

/// Returns whether the rest of a page is empty. Otherwise its elements are more or longer.
fn is_empty_from(page: &[u8], at: usize) -> bool {
    page.get(at..).is_some_and(|rest| rest.iter().all(|byte| *byte == 0))
}

/// Returns the key of the element at `at`. It must begin at `content`, because nothing is between
/// the elements' contents.
fn part<'p>(
    page: &'p [u8],
    at: usize,
    position: u32,
    len: u32,
    content: &mut usize,
) -> Option<&'p [u8]> {
    let begin = at.checked_add(position as usize).filter(|begin| *begin == *content)?;
    let key = page.get(begin..)?.get(..len as usize)?;
    *content += key.len();
    Some(key)
}

fn half(bytes: &[u8], at: usize) -> Option<u16> {
    Some(u16::from_le_bytes(*bytes.get(at..)?.first_chunk()?))
}

fn word(bytes: &[u8], at: usize) -> Option<u32> {
    Some(u32::from_le_bytes(*bytes.get(at..)?.first_chunk()?))
}

fn long(bytes: &[u8], at: usize) -> Option<u64> {
    Some(u64::from_le_bytes(*bytes.get(at..)?.first_chunk()?))
}
