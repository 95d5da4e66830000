//! A segment: its name, its header, its units, and the decision whether its end is torn or damaged.

use std::path::{Path, PathBuf};

use disk::{Disk, DiskFile, OpenMode, SECTOR_BYTES};
use raft::{EntryId, Index, Term};

use crate::error::{Corruption, WalError};
use crate::sector::{self, HEAD_BYTES, Head, PAYLOAD_BYTES, Position, Salt, Sector, offset_of};

/// The minimum number of sectors of a segment.
pub(crate) const SECTORS_MIN: u32 = 16;
/// The maximum number of sectors for the state at the beginning of a segment.
pub(crate) const BEGINNING_SECTORS_MAX: u32 = 8;
/// The number of sectors that are not available for batches: header, initial state and footer.
pub(crate) const RESERVED_SECTORS: u32 = 1 + BEGINNING_SECTORS_MAX + 1;

const MAGIC: &[u8; 8] = b"HOLDFWAL";
const VERSION: u32 = 2;
const HEADER_BYTES: usize = 56;

/// The contents of a segment's first sector.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Header {
    /// The log's ID. Sectors of other logs are not valid in this one.
    pub(crate) id: u64,
    /// The number of sectors in the segment.
    pub(crate) sectors: u32,
    /// The end of the segment before. Its sectors from there on are ignored. The segment number is
    /// zero in the first segment of the log.
    pub(crate) previous: Position,
    /// The last entry of the log before this segment.
    pub(crate) last: EntryId,
}

/// A segment file with a valid header.
#[derive(Debug)]
pub(crate) struct Segment {
    pub(crate) path: PathBuf,
    pub(crate) number: u32,
    pub(crate) header: Header,
    pub(crate) file: Box<dyn DiskFile>,
}

/// One write, as it was read back.
#[derive(Clone, Debug)]
pub(crate) struct Unit {
    /// The beginning of the unit, with the checksum before it.
    pub(crate) at: Position,
    pub(crate) payload: Vec<u8>,
}

/// The end of a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum End {
    /// The position that the header of the next segment names.
    Sealed(Position),
    /// The end of the last complete unit, because this is the last segment.
    Open,
}

/// The result of reading a segment.
#[derive(Debug)]
pub(crate) struct Scan {
    /// The complete units, without the header.
    pub(crate) units: Vec<Unit>,
    /// The end of the last complete unit.
    pub(crate) end: Position,
    /// The number of sectors that a torn last write has left.
    pub(crate) torn_sectors: u32,
    /// The sector after the last one that the torn write can have reached; the end of the units if
    /// there is none.
    pub(crate) torn_end: u32,
}

/// A difference from the expected contents, at a sector.
#[derive(Clone, Debug)]
pub(crate) struct Flaw {
    pub(crate) sector: u32,
    pub(crate) expected: String,
    pub(crate) found: String,
}

impl Header {
    pub(crate) fn to_payload(self) -> Vec<u8> {
        let mut out = Vec::with_capacity(HEADER_BYTES);
        out.extend_from_slice(MAGIC);
        out.extend_from_slice(&VERSION.to_le_bytes());
        out.extend_from_slice(&self.sectors.to_le_bytes());
        out.extend_from_slice(&self.id.to_le_bytes());
        out.extend_from_slice(&self.previous.segment.to_le_bytes());
        out.extend_from_slice(&self.previous.sector.to_le_bytes());
        out.extend_from_slice(&self.previous.chain.to_le_bytes());
        out.extend_from_slice(&[0; 4]);
        out.extend_from_slice(&self.last.index.0.to_le_bytes());
        out.extend_from_slice(&self.last.term.0.to_le_bytes());
        assert!(out.len() == HEADER_BYTES, "the header has {} bytes", out.len());
        out
    }

    /// Reads the header in the first sector of segment `number`.
    fn read(bytes: &[u8], number: u32) -> Result<Header, Flaw> {
        let u32_at =
            |at: usize| u32::from_le_bytes(bytes[at..at + 4].try_into().expect("four bytes"));
        let u64_at =
            |at: usize| u64::from_le_bytes(bytes[at..at + 8].try_into().expect("eight bytes"));
        let body = HEAD_BYTES;
        let flaw = |expected: String, found: String| Flaw { sector: 0, expected, found };
        let expected = || format!("the header of segment {number}");
        // The checksum is seeded with the ID, which it also covers.
        let id = u64_at(body + 16);
        let head = match sector::read(bytes, Salt::of(id)) {
            Sector::Written(head) => head,
            other @ (Sector::Blank | Sector::Damaged { .. }) => {
                return Err(flaw(expected(), describe(other)));
            }
        };
        if &bytes[body..body + 8] != MAGIC {
            return Err(flaw(expected(), "a sector of another format".to_owned()));
        }
        if u32_at(body + 8) != VERSION {
            let found = format!("version {}", u32_at(body + 8));
            return Err(flaw(format!("format version {VERSION}"), found));
        }
        let previous = Position {
            segment: u32_at(body + 24),
            sector: u32_at(body + 28),
            chain: u32_at(body + 32),
        };
        let last = EntryId::new(Index(u64_at(body + 40)), Term(u64_at(body + 48)));
        let fits = (head.segment, head.sector, head.unit, head.unit_len) == (number, 0, 0, 1)
            && head.used as usize == HEADER_BYTES
            && head.chain == previous.chain;
        if !fits {
            return Err(flaw(expected(), format!("that of segment {}", head.segment)));
        }
        if last.index == Index(u64::MAX) {
            let found = format!("a segment after index {}, the highest possible", last.index);
            return Err(flaw(expected(), found));
        }
        Ok(Header { id, sectors: u32_at(body + 12), previous, last })
    }
}

/// Returns the name of a segment's file.
pub(crate) fn name(number: u32) -> String {
    format!("{number:08x}.wal")
}

/// Returns the segment's number from the name of its file; `None` if the file is not a segment.
pub(crate) fn number_of(name: &str) -> Option<u32> {
    let digits = name.strip_suffix(".wal").filter(|digits| digits.len() == 8)?;
    u32::from_str_radix(digits, 16).ok()
}

impl Segment {
    /// Opens a segment, reads its header, and checks the size of the file.
    pub(crate) fn open(
        disk: &dyn Disk,
        dir: &Path,
        number: u32,
        mode: OpenMode,
    ) -> Result<Segment, WalError> {
        let path = dir.join(name(number));
        let file = disk.open(&path, mode)?;
        let corruption = |flaw: Flaw| flaw.into_corruption(&path, Index(1));
        let size = file.size()?;
        if size < SECTOR_BYTES as u64 {
            let found = format!("a file of {size} bytes");
            let expected = format!("the header of segment {number}");
            return Err(corruption(Flaw { sector: 0, expected, found }).into());
        }
        let mut bytes = vec![0; SECTOR_BYTES];
        file.read_exact_at(0, &mut bytes)?;
        let header = Header::read(&bytes, number).map_err(corruption)?;
        if size != offset_of(header.sectors) {
            let expected = format!("a file of {} bytes", offset_of(header.sectors));
            let sector = u32::try_from(size / SECTOR_BYTES as u64).unwrap_or(u32::MAX);
            let found = format!("one of {size} bytes");
            let sector = sector.min(header.sectors);
            return Err(corruption(Flaw { sector, expected, found }).into());
        }
        Ok(Segment { path, number, header, file })
    }

    /// Reads all units, and decides whether the last one was torn. `buffer` is reused, because
    /// allocating takes longer than reading.
    pub(crate) fn scan(
        &self,
        end: End,
        buffer: &mut Vec<u8>,
    ) -> Result<Result<Scan, Flaw>, WalError> {
        let sectors = match end {
            End::Sealed(end) => end.sector.min(self.header.sectors),
            End::Open => self.header.sectors,
        };
        let len = usize::try_from(offset_of(sectors)).expect("a segment fits into memory");
        if buffer.len() < len {
            buffer.resize(len, 0);
        }
        let bytes = &mut buffer[..len];
        self.file.read_exact_at(0, bytes)?;
        Ok(Scanner { bytes, number: self.number, salt: Salt::of(self.header.id) }.scan(end))
    }
}

impl Flaw {
    pub(crate) fn into_corruption(self, file: &Path, index: Index) -> Corruption {
        let Flaw { sector, expected, found } = self;
        Corruption { file: file.to_owned(), offset: offset_of(sector), index, expected, found }
    }
}

struct Scanner<'a> {
    bytes: &'a [u8],
    number: u32,
    salt: Salt,
}

impl Scanner<'_> {
    fn scan(&self, end: End) -> Result<Scan, Flaw> {
        let header = match self.sector(0) {
            Sector::Written(head) => head,
            other @ (Sector::Blank | Sector::Damaged { .. }) => {
                return Err(self.flaw(0, "the header read before", describe(other)));
            }
        };
        let mut at = Position { segment: self.number, sector: 1, chain: header.checksum };
        let mut units = Vec::new();
        loop {
            if let End::Sealed(end) = end
                && end.sector <= at.sector
            {
                if end != at {
                    let found = format!("one that ends at sector {}, {:08x}", at.sector, at.chain);
                    let expected = format!("a chain to sector {}, {:08x}", end.sector, end.chain);
                    return Err(self.flaw(at.sector, &expected, found));
                }
                return Ok(Scan { units, end: at, torn_sectors: 0, torn_end: at.sector });
            }
            match self.unit(at) {
                Ok((unit, behind)) => {
                    units.push(unit);
                    at = behind;
                }
                Err(flaw) => {
                    if let End::Sealed(_) = end {
                        return Err(flaw);
                    }
                    let (torn_sectors, torn_end) = self.judge_tail(at.sector, flaw)?;
                    return Ok(Scan { units, end: at, torn_sectors, torn_end });
                }
            }
        }
    }

    /// Reads the unit that begins here, if it is complete.
    fn unit(&self, at: Position) -> Result<(Unit, Position), Flaw> {
        let mut payload = Vec::new();
        let mut behind = at;
        loop {
            let expected = format!("sector {} of segment {}", behind.sector, self.number);
            let head = match self.sector(behind.sector) {
                Sector::Written(head) => head,
                other @ (Sector::Blank | Sector::Damaged { .. }) => {
                    return Err(self.flaw(behind.sector, &expected, describe(other)));
                }
            };
            let position = behind.sector - at.sector;
            let is_last = position + 1 == head.unit_len;
            let used = head.used as usize;
            let fits = (head.segment, head.sector, head.unit, head.chain)
                == (self.number, behind.sector, at.sector, behind.chain)
                && position < head.unit_len
                && (used == PAYLOAD_BYTES || is_last && used > 0 && used < PAYLOAD_BYTES);
            if !fits {
                let expected = format!("{expected} after {:08x}", behind.chain);
                return Err(self.flaw(behind.sector, &expected, describe(Sector::Written(head))));
            }
            let from = self.start(behind.sector) + HEAD_BYTES;
            payload.extend_from_slice(&self.bytes[from..from + used]);
            behind.sector += 1;
            behind.chain = head.checksum;
            if is_last {
                return Ok((Unit { at, payload }, behind));
            }
        }
    }

    /// Decides whether the incomplete unit at sector `unit` is a write that was never acknowledged.
    /// The rules and their reasons are in the crate's documentation. `flaw` is the first invalid
    /// sector.
    ///
    /// Returns the number of sectors that the write has left, and the sector at which it was to
    /// end.
    fn judge_tail(&self, unit: u32, flaw: Flaw) -> Result<(u32, u32), Flaw> {
        let sectors = u32::try_from(self.bytes.len() / SECTOR_BYTES).expect("it was a u32");
        if let Sector::Written(head) = self.sector(flaw.sector)
            && head.segment >= self.number
        {
            return Err(flaw);
        }
        let mut extent = unit + 1;
        let mut torn_sectors = 0;
        let mut damaged = Vec::new();
        for number in unit..sectors {
            match self.sector(number) {
                Sector::Blank => {}
                Sector::Damaged { .. } => damaged.push(number),
                Sector::Written(head) if head.segment < self.number => {}
                Sector::Written(head) => {
                    let is_part =
                        (head.segment, head.sector, head.unit) == (self.number, number, unit);
                    if !is_part {
                        // A later unit, which proves that this one was durable, or a misdirected
                        // sector.
                        let found = format!(
                            "{}, and at sector {number} {}",
                            flaw.found,
                            describe(Sector::Written(head))
                        );
                        return Err(Flaw { found, ..flaw });
                    }
                    extent = extent.max(unit + head.unit_len);
                    torn_sectors += 1;
                }
            }
        }
        match damaged.into_iter().find(|number| *number < extent) {
            Some(number) => {
                let expected = format!("sector {number} of segment {}, or zeros", self.number);
                Err(self.flaw(number, &expected, describe(self.sector(number))))
            }
            None => Ok((torn_sectors, if torn_sectors == 0 { unit } else { extent })),
        }
    }

    /// Returns the state of a sector. Sectors after the end of the file are blank.
    fn sector(&self, number: u32) -> Sector {
        let start = self.start(number);
        match self.bytes.get(start..start + SECTOR_BYTES) {
            Some(bytes) => sector::read(bytes, self.salt),
            None => Sector::Blank,
        }
    }

    fn start(&self, sector: u32) -> usize {
        usize::try_from(offset_of(sector)).expect("a segment fits into memory")
    }

    fn flaw(&self, sector: u32, expected: &str, found: String) -> Flaw {
        Flaw { sector, expected: expected.to_owned(), found }
    }
}

/// Describes a sector for an error message.
pub(crate) fn describe(sector: Sector) -> String {
    match sector {
        Sector::Blank => "zeros".to_owned(),
        Sector::Damaged { computed, noted } => {
            format!("bytes with the checksum {computed:08x} instead of {noted:08x}")
        }
        Sector::Written(Head { segment, sector, chain, unit, .. }) => {
            format!(
                "sector {sector} of segment {segment}, of the unit at {unit}, after {chain:08x}"
            )
        }
    }
}
