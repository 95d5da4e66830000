//! The format of snapshot files, and how they are read piece by piece.
//!
//! ```text
//! file   = head, chunk frames, end frame          numbers are little-endian
//!
//! head     0          8           12               16            24           32         40
//!          "HOLDFCKP" format (4)  head bytes (4)   cluster (8)   member (8)   index (8)  term (8)
//!          48                        …
//!          membership: four lists    checksum (4): crc32c of all before
//!          of voters, voters before a change, learners, voters to be learners;
//!          each a number of IDs (4), and the IDs (8 each)
//!
//! frame    0                    4                   8              12
//!          kind (4)             payload bytes (4)   checksum (4)   payload
//!          1 chunk, 2 end
//!
//! end      0                    8
//!          chunk frames (8)     bytes of their payloads (8)
//! ```
//!
//! The payloads of the chunk frames are the chunks of a `store::Snapshot`, which has its own
//! checksums. The checksum of a frame is the crc32c of its first eight bytes and its payload,
//! seeded with the checksum of the frame before. The first frame is seeded with the crc32c of the
//! head from byte 32 on and of the cluster's ID. So a frame that is missing, moved or from another
//! snapshot is detected like a damaged one, and the receiver of a snapshot can write its own member
//! ID into the head.

use std::collections::BTreeSet;

use raft::{EntryId, Index, MemberId, Membership, SnapshotMeta, Term};

const MAGIC: [u8; 8] = *b"HOLDFCKP";
/// The format version that is written, and the only one that can be read.
const FORMAT: u32 = 1;
/// The offset of the head's part that describes the snapshot.
pub(crate) const HEAD_SNAPSHOT: usize = 32;
/// The offset of the membership.
const HEAD_MEMBERSHIP: usize = 48;
/// The maximum size of a head. More members are not possible.
const HEAD_BYTES_MAX: usize = 1 << 20;
const FRAME_HEADER: usize = 12;
/// The maximum size of a payload: a chunk has 256 KiB and at most one more version, which is
/// shorter than 2 GiB like every request.
const PAYLOAD_BYTES_MAX: usize = (2 << 30) + (2 << 20);
const SNAPSHOT: u32 = 1;
const END: u32 = 2;

/// The head of a snapshot file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Head {
    /// The cluster's ID.
    pub(crate) cluster_id: u64,
    /// The member that has written the file.
    pub(crate) member_id: u64,
    /// The last entry that the snapshot includes, and the configuration there.
    pub(crate) meta: SnapshotMeta,
}

/// Damage in a snapshot file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Damage {
    /// The offset from the beginning of the file, in bytes.
    pub(crate) offset: u64,
    /// The expected contents.
    pub(crate) expected: String,
    /// The actual contents.
    pub(crate) found: String,
}

/// Computes the checksums and counts of successive frames.
#[derive(Debug)]
pub(crate) struct Framer {
    chain: u32,
    frames: u64,
    bytes: u64,
}

/// A piece of a snapshot file.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Piece {
    /// The head.
    Head(Head),
    /// A chunk of the snapshot.
    Chunk(Vec<u8>),
    /// The end of the file.
    End,
}

/// Parses a snapshot file that arrives in parts of any length.
#[derive(Debug, Default)]
pub(crate) struct Scan {
    /// Data that has arrived, from `at` on.
    buffer: Vec<u8>,
    /// The number of bytes in the buffer that were parsed.
    read: usize,
    /// The offset of the buffer in the file.
    at: u64,
    state: State,
}

#[derive(Debug, Default)]
enum State {
    #[default]
    Head,
    Frames(Framer),
    Done,
}

impl Head {
    /// Describes a log that names the snapshot `mark`, if it cannot continue this older one. The
    /// first entries of all clusters have the same indexes and terms, so those prove little.
    pub(crate) fn foreign_log(&self, mark: &SnapshotMeta) -> Option<String> {
        let member = MemberId(self.member_id);
        (self.meta.membership.contains(member) && !mark.membership.contains(member)).then(|| {
            "the log of another cluster, or of one that has removed this member".to_owned()
        })
    }

    /// Encodes the head, and returns it with the framer for the frames after it.
    pub(crate) fn encode(&self) -> (Vec<u8>, Framer) {
        let Head { cluster_id, member_id, meta } = self;
        let mut out = MAGIC.to_vec();
        out.extend_from_slice(&FORMAT.to_le_bytes());
        out.extend_from_slice(&[0; 4]);
        for number in [*cluster_id, *member_id, meta.id.index.0, meta.id.term.0] {
            out.extend_from_slice(&number.to_le_bytes());
        }
        let membership = &meta.membership;
        for ids in [
            membership.incoming(),
            membership.outgoing(),
            membership.learners(),
            membership.demoted(),
        ] {
            out.extend_from_slice(&number_of(ids.len()).to_le_bytes());
            for id in ids {
                out.extend_from_slice(&id.0.to_le_bytes());
            }
        }
        let head_bytes = number_of(out.len() + 4);
        out[12..16].copy_from_slice(&head_bytes.to_le_bytes());
        let checksum = crc32c::crc32c(&out);
        let framer = Framer::after(&out);
        out.extend_from_slice(&checksum.to_le_bytes());
        (out, framer)
    }

    /// Decodes a complete head, including its checksum.
    fn decode(bytes: &[u8]) -> Result<(Head, Framer), Damage> {
        let (body, checksum) = bytes.split_at(bytes.len() - 4);
        let (noted, counted) = (u32_at(checksum, 0), crc32c::crc32c(body));
        if noted != counted {
            return Err(Damage {
                offset: 0,
                expected: format!("a head with the checksum {noted:08x}"),
                found: format!("one with {counted:08x}"),
            });
        }
        let mut from = &body[HEAD_MEMBERSHIP..];
        let lists = [(); 4].map(|()| take_ids(&mut from));
        let [Some(incoming), Some(outgoing), Some(learners), Some(demoted)] = lists else {
            return Err(strange(HEAD_MEMBERSHIP, "a configuration", "too few bytes"));
        };
        let membership = Membership::from_parts(incoming, outgoing, learners, demoted);
        let Some(membership) = membership.filter(|_| from.is_empty()) else {
            return Err(strange(HEAD_MEMBERSHIP, "a configuration", "an impossible one"));
        };
        let id = EntryId::new(Index(u64_at(body, 32)), Term(u64_at(body, 40)));
        let head = Head {
            cluster_id: u64_at(body, 16),
            member_id: u64_at(body, 24),
            meta: SnapshotMeta { id, membership },
        };
        Ok((head, Framer::after(body)))
    }
}

impl Framer {
    fn after(head: &[u8]) -> Framer {
        let chain = crc32c::crc32c_append(crc32c::crc32c(&head[HEAD_SNAPSHOT..]), &head[16..24]);
        Framer { chain, frames: 0, bytes: 0 }
    }

    /// Appends a chunk of the snapshot as a frame.
    pub(crate) fn put_chunk(&mut self, out: &mut Vec<u8>, chunk: &[u8]) {
        self.frames += 1;
        self.bytes += chunk.len() as u64;
        self.put(out, SNAPSHOT, chunk);
    }

    /// Appends the end frame.
    pub(crate) fn put_end(mut self, out: &mut Vec<u8>) {
        let end = self.end();
        self.put(out, END, &end);
    }

    fn put(&mut self, out: &mut Vec<u8>, kind: u32, payload: &[u8]) {
        assert!(payload.len() <= PAYLOAD_BYTES_MAX, "a chunk of {} bytes", payload.len());
        let begin = out.len();
        out.extend_from_slice(&kind.to_le_bytes());
        out.extend_from_slice(&number_of(payload.len()).to_le_bytes());
        self.chain = self.checksum(&out[begin..], payload);
        out.extend_from_slice(&self.chain.to_le_bytes());
        out.extend_from_slice(payload);
    }

    fn checksum(&self, begin: &[u8], payload: &[u8]) -> u32 {
        crc32c::crc32c_append(crc32c::crc32c_append(self.chain, begin), payload)
    }

    fn end(&self) -> [u8; 16] {
        let mut end = [0; 16];
        end[..8].copy_from_slice(&self.frames.to_le_bytes());
        end[8..].copy_from_slice(&self.bytes.to_le_bytes());
        end
    }
}

impl Scan {
    /// Adds data.
    pub(crate) fn push(&mut self, bytes: &[u8]) {
        self.buffer.drain(..self.read);
        self.at += self.read as u64;
        self.read = 0;
        self.buffer.extend_from_slice(bytes);
    }

    /// Returns the next piece; `None` if more data is needed.
    pub(crate) fn next(&mut self) -> Result<Option<Piece>, Damage> {
        let offset = self.at + self.read as u64;
        let rest = &self.buffer[self.read..];
        match &mut self.state {
            State::Head => {
                let Some(bytes) = head_bytes(rest)?.filter(|bytes| *bytes <= rest.len()) else {
                    return Ok(None);
                };
                let (head, framer) = Head::decode(&rest[..bytes])?;
                self.read += bytes;
                self.state = State::Frames(framer);
                Ok(Some(Piece::Head(head)))
            }
            State::Frames(framer) => {
                let Some((kind, payload)) = frame(rest, framer, offset)? else { return Ok(None) };
                let payload = payload.to_vec();
                self.read += FRAME_HEADER + payload.len();
                if kind == SNAPSHOT {
                    framer.frames += 1;
                    framer.bytes += payload.len() as u64;
                    return Ok(Some(Piece::Chunk(payload)));
                }
                if payload != framer.end() {
                    let expected = format!("{} frames of {} bytes", framer.frames, framer.bytes);
                    return Err(Damage { offset, expected, found: "other numbers".to_owned() });
                }
                self.state = State::Done;
                Ok(Some(Piece::End))
            }
            State::Done if rest.is_empty() => Ok(None),
            State::Done => Err(Damage {
                offset,
                expected: "the end of the file".to_owned(),
                found: format!("{} bytes", rest.len()),
            }),
        }
    }

    /// Checks that the file may end here.
    pub(crate) fn finish(&self) -> Result<(), Damage> {
        let offset = self.at + self.read as u64;
        let found = format!("{} bytes before the file ends", self.buffer.len() - self.read);
        match &self.state {
            State::Head => Err(Damage { offset, expected: "a head".to_owned(), found }),
            State::Frames(_) => Err(Damage { offset, expected: "a frame".to_owned(), found }),
            State::Done => Ok(()),
        }
    }
}

/// Returns the length of the head; `None` if more data is needed.
fn head_bytes(rest: &[u8]) -> Result<Option<usize>, Damage> {
    if rest.len() < 16 {
        return Ok(None);
    }
    if rest[..8] != MAGIC {
        return Err(strange(0, "the beginning of a snapshot file", "something else"));
    }
    let format = u32_at(rest, 8);
    if format != FORMAT {
        let (expected, found) = (format!("format {FORMAT}"), format!("format {format}"));
        return Err(Damage { offset: 8, expected, found });
    }
    let bytes = u32_at(rest, 12) as usize;
    if !(HEAD_MEMBERSHIP + 20..=HEAD_BYTES_MAX).contains(&bytes) {
        return Err(strange(12, "the length of a head", &format!("{bytes} bytes")));
    }
    Ok(Some(bytes))
}

/// Returns the kind and the payload of the frame at the beginning of `rest`; `None` if it is not
/// complete.
fn frame<'b>(
    rest: &'b [u8],
    framer: &mut Framer,
    offset: u64,
) -> Result<Option<(u32, &'b [u8])>, Damage> {
    if rest.len() < FRAME_HEADER {
        return Ok(None);
    }
    let (kind, bytes) = (u32_at(rest, 0), u32_at(rest, 4) as usize);
    if !matches!(kind, SNAPSHOT | END) || bytes > PAYLOAD_BYTES_MAX {
        let expected = "the kind and length of a frame".to_owned();
        return Err(Damage { offset, expected, found: format!("kind {kind}, {bytes} bytes") });
    }
    let Some(payload) = rest.get(FRAME_HEADER..FRAME_HEADER + bytes) else { return Ok(None) };
    let (noted, counted) = (u32_at(rest, 8), framer.checksum(&rest[..8], payload));
    if noted != counted {
        let expected = format!("a frame with the checksum {noted:08x}");
        return Err(Damage { offset, expected, found: format!("one with {counted:08x}") });
    }
    framer.chain = counted;
    Ok(Some((kind, payload)))
}

fn strange(offset: usize, expected: &str, found: &str) -> Damage {
    Damage { offset: offset as u64, expected: expected.to_owned(), found: found.to_owned() }
}

/// Reads a list of IDs, and removes it from the front.
fn take_ids(from: &mut &[u8]) -> Option<BTreeSet<MemberId>> {
    let (len, rest) = from.split_at_checked(4)?;
    let bytes = (u32_at(len, 0) as usize).checked_mul(8)?;
    let (ids, rest) = rest.split_at_checked(bytes)?;
    *from = rest;
    Some(ids.chunks_exact(8).map(|id| MemberId(u64_at(id, 0))).collect())
}

fn number_of(len: usize) -> u32 {
    u32::try_from(len).expect("lists and payloads are shorter than 4 GiB")
}

fn u32_at(bytes: &[u8], at: usize) -> u32 {
    u32::from_le_bytes(bytes[at..at + 4].try_into().expect("four bytes"))
}

fn u64_at(bytes: &[u8], at: usize) -> u64 {
    u64::from_le_bytes(bytes[at..at + 8].try_into().expect("eight bytes"))
}
