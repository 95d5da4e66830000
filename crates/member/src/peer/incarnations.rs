//! Records which incarnation of each peer this member has met.
//!
//! An incarnation of a member begins with empty data and ends when that data is lost. Its number is
//! random, is stored with the member's data, and is part of the greeting on each connection. Before
//! a member accepts anything from a peer, it makes the peer's incarnation durable. So a member that
//! has counted a vote or an acknowledgement of a peer recognizes that peer if it returns without
//! its data, and refuses its messages: the peer no longer knows what it has promised, while Raft
//! assumes that it does (Raft §5.1, §5.2).
//!
//! ```text
//! lives    own 1f2e3d4c5b6a7988
//!          met 8e9e05c52164694d 00a1b2c3d4e5f607     a member's ID, and its incarnation
//!          sum c0ffee00                              CRC-32C of all previous lines
//! ```

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use datadir::{ReadError, SmallFile};
use disk::{Disk, DiskError};
use parking_lot::Mutex;
use replica::handshake::KnownDisks;
use thiserror::Error;

use crate::random;

/// Why the incarnations cannot be read or saved.
#[derive(Debug, Error)]
pub enum IncarnationsError {
    /// The disk failed.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The file is damaged.
    #[error(
        "{} is damaged, so this member no longer knows its peers' incarnations: remove this \
         member from the cluster, move its data directory aside, and add it again",
        path.display()
    )]
    Damaged {
        /// The file.
        path: PathBuf,
    },
}

/// The incarnation of this member, and those of the peers that it has met.
#[derive(Debug)]
pub struct Incarnations {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    own: u64,
    met: Mutex<BTreeMap<u64, u64>>,
}

impl Incarnations {
    /// Begins the first incarnation of a member that has no data yet in `dir`.
    ///
    /// # Errors
    ///
    /// If it cannot be saved.
    pub fn begin(disk: Arc<dyn Disk>, dir: &Path) -> Result<Incarnations, IncarnationsError> {
        let dir = dir.to_owned();
        let incarnations = Incarnations { disk, dir, own: random::random(), met: Mutex::default() };
        incarnations.write(&incarnations.met.lock())?;
        Ok(incarnations)
    }

    /// Continues the incarnation of a member that has data in `dir`. If the data has no
    /// incarnation, because it was restored or made into a new cluster (`--force-new-cluster`), a
    /// new one begins.
    ///
    /// # Errors
    ///
    /// If the file cannot be read or is damaged.
    pub fn resume(disk: Arc<dyn Disk>, dir: &Path) -> Result<Incarnations, IncarnationsError> {
        let Some((own, met)) = read(&*disk, dir)? else { return Incarnations::begin(disk, dir) };
        Ok(Incarnations { disk, dir: dir.to_owned(), own, met: Mutex::new(met) })
    }

    /// Checks the file in `dir`, if there is one.
    ///
    /// # Errors
    ///
    /// If the file cannot be read or is damaged.
    pub fn verify(disk: &dyn Disk, dir: &Path) -> Result<(), IncarnationsError> {
        read(disk, dir).map(|_| ())
    }

    /// Returns the incarnation of this member.
    pub(crate) fn own(&self) -> u64 {
        self.own
    }

    /// Returns all incarnations that this member knows.
    pub(crate) fn known(&self) -> KnownDisks {
        KnownDisks { own: self.own, met: self.met.lock().clone() }
    }

    /// Returns all incarnations that the stopped member in `dir` knows; `None` if it has never run.
    ///
    /// # Errors
    ///
    /// If the file cannot be read or is damaged.
    pub fn known_in(disk: &dyn Disk, dir: &Path) -> Result<Option<KnownDisks>, IncarnationsError> {
        Ok(read(disk, dir)?.map(|(own, met)| KnownDisks { own, met }))
    }

    /// Returns the incarnation in which this member met a peer. `None` if it never did.
    pub(crate) fn met(&self, member: u64) -> Option<u64> {
        self.met.lock().get(&member).copied()
    }

    /// Returns whether this is the incarnation in which this member first met the peer. If they
    /// have never met, the incarnation is saved first, which blocks.
    ///
    /// # Errors
    ///
    /// If it cannot be saved. Then the peer does not count as met.
    pub fn meet(&self, member: u64, incarnation: u64) -> Result<bool, IncarnationsError> {
        let mut met = self.met.lock();
        if let Some(known) = met.get(&member) {
            return Ok(*known == incarnation);
        }
        let mut more = met.clone();
        more.insert(member, incarnation);
        self.write(&more)?;
        *met = more;
        Ok(true)
    }

    fn write(&self, met: &BTreeMap<u64, u64>) -> Result<(), IncarnationsError> {
        Ok(SmallFile::Lives.write(&*self.disk, &self.dir, text(self.own, met).as_bytes())?)
    }
}

/// A member's own incarnation, and those of the peers that it has met.
type Written = (u64, BTreeMap<u64, u64>);

/// Reads the file in `dir`. `None` if there is none.
fn read(disk: &dyn Disk, dir: &Path) -> Result<Option<Written>, IncarnationsError> {
    let damaged = || IncarnationsError::Damaged { path: SmallFile::Lives.path(dir) };
    match SmallFile::Lives.read(disk, dir) {
        Ok(None) => Ok(None),
        Ok(Some(content)) => parse(&content).map(Some).ok_or_else(damaged),
        Err(ReadError::Damaged { .. }) => Err(damaged()),
        Err(ReadError::Disk(error)) => Err(error.into()),
    }
}

fn text(own: u64, met: &BTreeMap<u64, u64>) -> String {
    let mut text = format!("own {own:016x}\n");
    for (member, incarnation) in met {
        writeln!(text, "met {member:016x} {incarnation:016x}").expect("memory takes all");
    }
    text
}

/// Parses the file without its checksum. `None` if it is damaged.
fn parse(bytes: &[u8]) -> Option<Written> {
    let written = str::from_utf8(bytes).ok()?;
    let mut lines = written.lines();
    let number = |digits: &str| u64::from_str_radix(digits, 16).ok();
    let own = number(lines.next()?.strip_prefix("own ")?)?;
    let mut met = BTreeMap::new();
    for line in lines {
        let (member, incarnation) = line.strip_prefix("met ")?.split_once(' ')?;
        met.insert(number(member)?, number(incarnation)?);
    }
    // Each state has exactly one encoding, so any difference is damage.
    (text(own, &met) == written).then_some((own, met))
}

#[cfg(test)]
mod tests {
    use disk::SimDisk;

    use super::*;

    fn disk() -> Arc<SimDisk> {
        let disk = Arc::new(SimDisk::new(1));
        disk.create_dir(dir()).unwrap();
        disk
    }

    fn dir() -> &'static Path {
        Path::new("/member")
    }

    #[test]
    fn incarnation_that_was_met_is_known_again() {
        let disk = disk();
        let incarnations = Incarnations::begin(disk.clone(), dir()).unwrap();
        assert_eq!(incarnations.met(7), None);
        assert!(incarnations.meet(7, 70).unwrap(), "the peer was never met");
        assert!(incarnations.meet(7, 70).unwrap(), "it is the same incarnation");
        assert!(!incarnations.meet(7, 71).unwrap(), "the peer returned without its data");
        assert!(!incarnations.meet(7, 71).unwrap(), "a second attempt changes nothing");
        assert!(incarnations.meet(8, 71).unwrap());

        let again = Incarnations::resume(disk, dir()).unwrap();
        assert_eq!(again.own(), incarnations.own());
        assert_eq!((again.met(7), again.met(8)), (Some(70), Some(71)));
        assert!(!again.meet(7, 71).unwrap());
    }

    #[test]
    fn data_without_an_incarnation_begins_one() {
        let disk = disk();
        let incarnations = Incarnations::resume(disk.clone(), dir()).unwrap();
        assert_eq!(Incarnations::resume(disk.clone(), dir()).unwrap().own(), incarnations.own());
        assert_ne!(
            Incarnations::begin(disk, dir()).unwrap().own(),
            incarnations.own(),
            "its data was lost"
        );
    }

    #[test]
    fn every_flipped_bit_and_every_end_is_damage() {
        let (disk, path) = (disk(), SmallFile::Lives.path(dir()));
        Incarnations::begin(disk.clone(), dir()).unwrap().meet(7, 70).unwrap();
        let sound = disk.contents(&path).unwrap();
        let is_damage = |bytes: &[u8]| {
            disk.put(&path, bytes);
            matches!(read(&*disk, dir()), Err(IncarnationsError::Damaged { .. }))
        };
        assert!(!is_damage(&sound));
        for end in 0..sound.len() {
            assert!(is_damage(&sound[..end]), "cut at {end}");
        }
        for bit in 0..8 * sound.len() {
            let mut flipped = sound.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert!(is_damage(&flipped), "bit {bit}");
        }
    }
}
