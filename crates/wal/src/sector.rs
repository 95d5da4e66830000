//! The physical layer: sectors that identify themselves, and units of sectors.
//!
//! The crate's documentation describes the layout.

use disk::SECTOR_BYTES;

/// The number of bytes in a sector before its payload.
pub(crate) const HEAD_BYTES: usize = 24;
/// The maximum payload of a sector in bytes.
pub(crate) const PAYLOAD_BYTES: usize = SECTOR_BYTES - HEAD_BYTES;
/// The maximum number of sectors in a unit, which has 23 bits: 4 GiB, more than one entry can have.
pub(crate) const UNIT_SECTORS_MAX: u32 = (1 << 23) - 1;
/// The number of bits for the used payload bytes, in the upper half of the field. The other bits
/// belong to the length of the unit.
const USED_BITS: u32 = 9;

/// The seed of each checksum, which follows from the log's ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Salt(u32);

impl Salt {
    pub(crate) fn of(id: u64) -> Salt {
        Salt(crc32c::crc32c(&id.to_le_bytes()))
    }
}

/// The position of the next unit, and the checksum that it continues.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Position {
    /// The number of the segment.
    pub(crate) segment: u32,
    /// The number of the sector within the segment.
    pub(crate) sector: u32,
    /// The checksum of the sector before.
    pub(crate) chain: u32,
}

/// The head of a valid sector.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Head {
    pub(crate) checksum: u32,
    pub(crate) segment: u32,
    pub(crate) sector: u32,
    pub(crate) chain: u32,
    /// The number of the unit's first sector. Everything before it was durable when this sector was
    /// written.
    pub(crate) unit: u32,
    /// The number of sectors in the unit.
    pub(crate) unit_len: u32,
    /// The number of payload bytes that are used.
    pub(crate) used: u32,
}

/// The state of a sector by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sector {
    /// Zeros: never written.
    Blank,
    /// The checksum is right.
    Written(Head),
    /// The checksum is wrong. No write of the log leaves this, not even a torn one.
    Damaged {
        /// The checksum of the bytes in the sector.
        computed: u32,
        /// The checksum that the sector contains.
        noted: u32,
    },
}

/// Returns how many sectors a unit with this payload needs.
pub(crate) fn sectors_for(payload_bytes: usize) -> u32 {
    u32::try_from(payload_bytes.div_ceil(PAYLOAD_BYTES)).unwrap_or(u32::MAX)
}

/// Returns the offset of a sector in its file, in bytes.
pub(crate) fn offset_of(sector: u32) -> u64 {
    u64::from(sector) * SECTOR_BYTES as u64
}

/// Appends one unit to `out`, and moves `at` to its end.
pub(crate) fn frame(out: &mut Vec<u8>, at: &mut Position, salt: Salt, payload: &[u8]) {
    let sectors = sectors_for(payload.len());
    assert!(sectors > 0, "the unit is empty");
    assert!(sectors <= UNIT_SECTORS_MAX, "a unit of {sectors} sectors is too long");
    let unit = at.sector;
    for chunk in payload.chunks(PAYLOAD_BYTES) {
        let start = out.len();
        let used = u32::try_from(chunk.len()).expect("a sector is short");
        out.extend_from_slice(&[0; 4]);
        out.extend_from_slice(&at.segment.to_le_bytes());
        out.extend_from_slice(&at.sector.to_le_bytes());
        out.extend_from_slice(&at.chain.to_le_bytes());
        out.extend_from_slice(&unit.to_le_bytes());
        out.extend_from_slice(&joined_lengths(sectors, used).to_le_bytes());
        out.extend_from_slice(chunk);
        out.resize(start + SECTOR_BYTES, 0);
        let checksum = checksum(salt, &out[start..]);
        out[start..start + 4].copy_from_slice(&checksum.to_le_bytes());
        at.chain = checksum;
        at.sector += 1;
    }
    assert!(at.sector == unit + sectors, "a unit has as many sectors as it says");
}

/// Returns the state of a sector.
pub(crate) fn read(bytes: &[u8], salt: Salt) -> Sector {
    assert!(bytes.len() == SECTOR_BYTES, "a sector has {} bytes", bytes.len());
    let u32_at = |at: usize| u32::from_le_bytes(bytes[at..at + 4].try_into().expect("four bytes"));
    let (unit_len, used) = split_lengths(u32_at(20));
    if bytes.iter().all(|byte| *byte == 0) {
        return Sector::Blank;
    }
    let (noted, computed) = (u32_at(0), checksum(salt, bytes));
    if noted != computed {
        return Sector::Damaged { computed, noted };
    }
    Sector::Written(Head {
        checksum: noted,
        segment: u32_at(4),
        sector: u32_at(8),
        chain: u32_at(12),
        unit: u32_at(16),
        unit_len,
        used,
    })
}

/// Encodes bytes 20 to 24 of a sector: the number of sectors in its unit, and the number of payload
/// bytes.
fn joined_lengths(unit_len: u32, used: u32) -> u32 {
    (unit_len & 0xffff) | (used << 16) | ((unit_len >> 16) << (16 + USED_BITS))
}

/// Decodes the result of [`joined_lengths`].
fn split_lengths(joined: u32) -> (u32, u32) {
    let unit_len = (joined & 0xffff) | ((joined >> (16 + USED_BITS)) << 16);
    (unit_len, (joined >> 16) & ((1 << USED_BITS) - 1))
}

/// Returns the payload of a unit from its sectors.
pub(crate) fn payload_of(unit: &[u8]) -> Vec<u8> {
    let mut payload = Vec::with_capacity(unit.len());
    for sector in unit.chunks(SECTOR_BYTES) {
        let lengths = u32::from_le_bytes(sector[20..24].try_into().expect("four bytes"));
        let (_, used) = split_lengths(lengths);
        payload.extend_from_slice(&sector[HEAD_BYTES..HEAD_BYTES + used as usize]);
    }
    payload
}

fn checksum(salt: Salt, sector: &[u8]) -> u32 {
    crc32c::crc32c_append(salt.0, &sector[4..])
}
