//! The write-ahead log: entries and hard state as files that survive a crash.
//!
//! A [`Wal`] makes batches durable. Each batch is written completely or not at all, and one write
//! and one sync are enough for all queued batches. When the log is opened, it returns what was
//! acknowledged, or it refuses to open and names the damaged place.
//!
//! ```text
//!    append ─► queue ─► commit ─► one unit of sectors ─► sync ─► durable
//!                                        │
//!    00000001.wal   00000002.wal   00000003.wal   spare-7       00000004.new   spare-8.tmp
//!    sealed         sealed         active         unused        being begun    being filled
//!    └── released, then spare ◄────────────────   (preallocated)
//! ```
//!
//! # Files
//!
//! A segment is a file whose size never changes. All of it is written before it is used, with zeros
//! or by an earlier segment, so that writes to it change no metadata. It consists of sectors of 512
//! bytes. A segment never writes a sector twice. All numbers are little-endian.
//!
//! ```text
//! sector
//!    0  4  checksum: crc32c of bytes 4..512, seeded with the crc32c of the log's ID
//!    4  4  number of the segment, counted from 1; it is also the file's name, in hexadecimal
//!    8  4  number of the sector in the segment
//!   12  4  chain: checksum of the sector before; in sector 0, that of the segment before
//!   16  4  unit: number of the sector in which this write begins
//!   20  4  bits 0 to 15 and 25 to 31: how many sectors the unit has
//!          bits 16 to 24: how many bytes of the payload are used: 488, except in the last sector
//!   24 488 payload, then zeros
//! ```
//!
//! A *unit* is the data of one write: the records of one or more batches. It is valid only if all
//! its sectors are, and the chain is its cumulative checksum. The first unit of a segment is the
//! header. The second is the state at the beginning of the segment (hard state, mark, trim), so
//! that earlier segments can be deleted. One sector is reserved for the footer.
//!
//! ```text
//! header, in the payload of sector 0            record, right after the one before
//!    0  8  "HOLDFWAL"                              0  1  type, the upper 4 bits, and kind
//!    8  4  version: 2                              1  …  bytes of the body: a length
//!   12  4  sectors in this segment                 …  8  index  ┐ not if the type is 7
//!   16  8  ID of the log                           …  8  term   ┘
//!   24  4  number of the segment before, or 0      …  …  body
//!   28  4  sector at which that one ends
//!   32  4  checksum of the sector before that   length, of 1 to 5 bytes
//!   36  4  zero                                    7 bits in each byte, the lowest first; the
//!   40  8  index, 48 8 term of the last entry      highest bit of all but the last is set; the
//!          before this segment                     shortest form is the only valid one
//!
//! type          kind                index, term       body
//! 1 entry       0 nothing           of the entry      –
//!               1 command                             the command
//!               2 membership                          membership, then context
//! 2 hard state  0                   commit, term      vote, 8; or none
//! 3 mark        0                   of the snapshot   membership
//! 4 trim        0                   new base          –
//! 5 reset       0                   new base          –
//! 6 footer      0 continued         last entry        units 4, entries 4, lowest and highest
//!               1 closed                              index 8 + 8 of this segment
//! 7 next entry  0, 1, 2 as 1        of the record     as 1
//!               3 short command     before, an entry: number of bytes, 1, that are equal to the
//!                                   index + 1, and    beginning of the command before, at most
//!                                   the same term     32; then the rest of the command
//!
//! membership: voters, voters before a change, learners, voters to be learners; each a number of
//! IDs, 8, and the IDs, 8 each
//! ```
//!
//! # Where the log ends
//!
//! The header of a segment says where the segment before ends, and gives its chain at that place.
//! Sectors from there on are ignored; the ones before must be present and valid. The last segment
//! has no such end: reading stops at the first incomplete unit. There are two possible reasons.
//! Either the power failed during its write, and it was never acknowledged; or it was acknowledged,
//! and is damaged. Cutting it off is right in the first case and loses data in the second. These
//! rules distinguish them (*Protocol-Aware Recovery*, FAST 2018, asks the same question and stores
//! an identifier of each entry in a separate place; here, each sector is its own identifier):
//!
//! 1. A unit is written only after everything before it is durable, and each of its sectors says
//!    where the unit begins: a *durable watermark*. So a sector of a later unit proves that the
//!    incomplete one was acknowledged: **damaged**.
//! 2. A disk writes a sector completely or not at all, and no sector is written twice. So a torn
//!    write leaves valid sectors of the unit, in any order, and sectors with their previous
//!    contents: zeros, or valid sectors of an earlier segment. An invalid sector within the unit
//!    cannot come from a torn write: **damaged**. Any sector of the unit tells how long it is; if
//!    there is none, it counts as one sector.
//! 3. A valid sector at a wrong place was misdirected, and is missing elsewhere: **damaged**.
//! 4. A footer says that the log was closed here, or that another segment exists. If that segment
//!    is missing: **damaged**.
//! 5. Otherwise some sectors of the unit are valid, and the others have their previous contents:
//!    **torn**, and cut off.
//!
//! A damaged log is not changed, and cannot be opened: [`Corruption`]. Only one fault is mistaken
//! for a torn write: the disk reported the very last write before the power failure as durable and
//! then lost whole sectors of it. With one sync for each commit, nothing on this disk can tell the
//! two apart.
//!
//! Damaged sectors after the incomplete unit do no harm, and are not checked. They would matter
//! only after a second fault that made the sectors before them look as if they had never been
//! written. [`verify()`] reports them.
//!
//! # Invariants
//!
//! - Data that [`Wal::commit`] has acknowledged is read back after any crash, or the log cannot be
//!   opened.
//! - A batch is read back completely or not at all, and batches are read back in order and without
//!   gaps.
//! - A sync is never repeated. If a write or sync failed for lack of space, file descriptors or
//!   memory, its data goes to another segment. After any other failure, nothing more is written.
//! - No file holds two attempts at the same segment. An interrupted attempt leaves a file with
//!   another name, which is removed.
//! - The numbers of existing segments have no gap: the oldest is deleted first, and the deletion is
//!   durable before the next.
//!
//! # Decisions
//!
//! - **The last unit is written again after a restart**, into a new segment, before the log can be
//!   used. If its sync had failed, the page cache would still show it, but the disk would not have
//!   it (*Can Applications Recover from fsync Failures?*, ATC 2020). Everything before it was
//!   synced earlier. Therefore a start begins a new segment. If there is no space for one, the
//!   same bytes are written to the same place again, and the log continues after them: a member
//!   must be able to start on a full disk, so that clients can delete keys. The same is done if
//!   six segments, the last among them, are less than half used, so that restarts cannot fill the
//!   disk.
//! - **Each commit begins in a new sector.** Otherwise a write could tear data that an earlier one
//!   had made durable, and rule 2 would not hold. It costs 256 bytes for each commit on average.
//!   If the device accepts only sectors of 4 KiB, each unit is filled up to the end of one. A
//!   device that emulates small sectors is trusted to protect their neighbours.
//! - **Entries are compressed within a batch, but not across batches.** They have consecutive
//!   indexes and usually one term, and the commands of one member begin alike. So the head of an
//!   entry has two or three bytes instead of 24, and a command omits the first bytes that it shares
//!   with the one before. Each batch can be read without the others, whatever unit it is written
//!   in.
//! - **Segments are filled with zeros in advance.** If a file grows or is only reserved, each sync
//!   also writes to the file system's journal. The zeros cost as much as the log itself if that is
//!   never trimmed, and one and a half segments more. Segments of half the size would save 6 MiB
//!   once in the life of a log, but would change twice as often: at a thousand entries in a commit,
//!   throughput was 6 % lower.
//! - **A full disk is usually noticed when a segment is created**, before the log is changed. File
//!   systems that write to a new place each time, and thin volumes, can also refuse a write to an
//!   existing segment. The kernel then drops the data, reads may still show it, and the next sync
//!   succeeds. So the header of the next segment says that this one ends before that write, and the
//!   batches are written there.
//! - **A batch that is longer than a segment gets a larger one**, which is created when it is
//!   needed. So the log can hold requests of any permitted size.
//! - **A footer is written once the next segment is durable**, so that a missing segment is
//!   noticed. If a segment vanishes between these two writes, it is not noticed.
//!
//! # Not implemented, with the cost
//!
//! - *Reading entries by index.* The latest ones are in the core's memory, and members that are
//!   further behind get a snapshot. Cost: an index table in each footer, which now has only the
//!   range.
//! - *Repairing a log with the data of peers.* Cost: a state "damaged" in which the member must not
//!   vote, and requests to the leader. For now, the member is replaced.
//! - *A second copy of term and vote*, against the fault that is mistaken for a torn write. Cost: a
//!   second sync for each vote.

mod active;
mod batch;
mod error;
mod log;
mod outline;
mod padding;
mod record;
mod recovery;
mod rotation;
mod sector;
mod segment;
mod spare;
mod unit;
mod verify;

pub use batch::{Batch, BatchNumber, Committed, Options};
pub use error::{Corruption, WalError};
pub use log::Wal;
pub use recovery::{Recovered, Start};
pub use spare::{Preparation, Spare};
pub use unit::{UnitWrite, Written};
pub use verify::{Report, SegmentReport, Verdict, verify};
