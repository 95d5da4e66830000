//! Reads the log of an etcd member, and executes its entries.
//!
//! ```text
//! file     frames, to the end of the file or a length of 0
//! frame    0                                                              8
//!          length (u64): bits 0–55 bytes of the record, bit 63 if there   record, padding
//!          is padding, bits 56–58 its length
//! record   {1 type, 2 crc, 3 data}
//! types    1 metadata   2 entry {1 type, 2 term, 3 index, 4 data}   3 state   4 crc
//!          5 snapshot {1 index, 2 term}
//! ```
//!
//! Numbers are little-endian. `crc` is the CRC-32C of all data so far, through all files; a record
//! of type 4 repeats it at the beginning of each file. An entry takes the place of an earlier one
//! with its index, and of all behind that.

use std::path::{Path, PathBuf};
use std::{fs, io};

use anyhow::{Context, Result, bail, ensure};
use bytes::Bytes;
use ctl::Progress;
use etcd_api::etcdserverpb as api;
use prost::Message;
use services::{convert, grant};
use store::{Auth, AuthChange, Caller, Command, StateMachine};

const METADATA: i32 = 1;
const ENTRY: i32 = 2;
const STATE: i32 = 3;
const CRC: i32 = 4;
const SNAPSHOT: i32 = 5;

/// Maximum length of a state in bytes: three numbers, each with its tag.
const STATE_BYTES_MAX: usize = 33;

/// Type of an entry with a request. The others change the members.
const NORMAL: i32 = 0;

/// Bits of a frame's length that are the length of the record.
const LENGTH_BITS: u32 = 56;

/// Size of a sector in bytes. A disk writes a sector completely or not at all.
const SECTOR_BYTES: usize = 512;

/// Size in bytes to which etcd extends a file before it writes the first record.
const FILE_BYTES: usize = 64_000_000;

/// etcd's shortest time to live of a lease in seconds, with its default election timeout.
const TTL_MIN: i64 = 2;

#[derive(Clone, PartialEq, Message)]
struct Record {
    #[prost(int32, tag = "1")]
    kind: i32,
    #[prost(uint32, tag = "2")]
    crc: u32,
    #[prost(bytes = "bytes", tag = "3")]
    data: Bytes,
}

/// An entry of the log.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Entry {
    #[prost(int32, tag = "1")]
    kind: i32,
    #[prost(uint64, tag = "2")]
    pub(super) term: u64,
    #[prost(uint64, tag = "3")]
    pub(super) index: u64,
    #[prost(bytes = "bytes", tag = "4")]
    pub(super) data: Bytes,
}

/// The member that wrote a log.
#[derive(Clone, Copy, PartialEq, Message)]
pub(super) struct Metadata {
    #[prost(uint64, tag = "1")]
    pub(super) member: u64,
    #[prost(uint64, tag = "2")]
    pub(super) cluster: u64,
}

#[derive(Clone, PartialEq, Message)]
struct SnapshotRecord {
    #[prost(uint64, tag = "1")]
    index: u64,
    #[prost(uint64, tag = "2")]
    term: u64,
}

#[derive(Clone, PartialEq, Message)]
struct Sender {
    #[prost(string, tag = "2")]
    user: String,
    #[prost(uint64, tag = "3")]
    auth_revision: u64,
}

#[derive(Clone, PartialEq, Message)]
struct Checkpoints {
    #[prost(message, repeated, tag = "1")]
    checkpoints: Vec<Checkpoint>,
}

#[derive(Clone, PartialEq, Message)]
struct Checkpoint {
    #[prost(int64, tag = "1")]
    id: i64,
    #[prost(int64, tag = "2")]
    remaining: i64,
}

/// What etcd writes for a request. Requests that change nothing are left out.
#[derive(Clone, PartialEq, Message)]
struct Request {
    #[prost(message, optional, tag = "100")]
    sender: Option<Sender>,
    #[prost(message, optional, tag = "4")]
    put: Option<api::PutRequest>,
    #[prost(message, optional, tag = "5")]
    delete_range: Option<api::DeleteRangeRequest>,
    #[prost(bytes = "bytes", optional, tag = "6")]
    txn: Option<Bytes>,
    #[prost(message, optional, tag = "7")]
    compaction: Option<api::CompactionRequest>,
    #[prost(message, optional, tag = "8")]
    lease_grant: Option<api::LeaseGrantRequest>,
    #[prost(message, optional, tag = "9")]
    lease_revoke: Option<api::LeaseRevokeRequest>,
    #[prost(message, optional, tag = "11")]
    lease_checkpoint: Option<Checkpoints>,
    #[prost(message, optional, tag = "1000")]
    auth_enable: Option<api::AuthEnableRequest>,
    #[prost(message, optional, tag = "1011")]
    auth_disable: Option<api::AuthDisableRequest>,
    #[prost(message, optional, tag = "1100")]
    user_add: Option<api::AuthUserAddRequest>,
    #[prost(message, optional, tag = "1101")]
    user_delete: Option<api::AuthUserDeleteRequest>,
    #[prost(message, optional, tag = "1103")]
    user_change_password: Option<api::AuthUserChangePasswordRequest>,
    #[prost(message, optional, tag = "1104")]
    user_grant_role: Option<api::AuthUserGrantRoleRequest>,
    #[prost(message, optional, tag = "1105")]
    user_revoke_role: Option<api::AuthUserRevokeRoleRequest>,
    #[prost(message, optional, tag = "1200")]
    role_add: Option<api::AuthRoleAddRequest>,
    #[prost(message, optional, tag = "1201")]
    role_delete: Option<api::AuthRoleDeleteRequest>,
    #[prost(message, optional, tag = "1203")]
    role_grant_permission: Option<api::AuthRoleGrantPermissionRequest>,
    #[prost(message, optional, tag = "1204")]
    role_revoke_permission: Option<api::AuthRoleRevokePermissionRequest>,
}

/// The log of a member.
#[derive(Debug, Default)]
pub(super) struct EtcdLog {
    pub(super) metadata: Metadata,
    /// The entries that are left, in order.
    pub(super) entries: Vec<Entry>,
    /// The term and index of the newest snapshot that the log names.
    snapshot: (u64, u64),
    /// The index of the last entry in the database. Entries up to it are kept without their data.
    applied: u64,
}

impl EtcdLog {
    /// Reads all files of a directory. The entries up to `applied` are only checked.
    pub(super) fn read(dir: &Path, applied: u64) -> Result<EtcdLog> {
        let files = files(dir).with_context(|| {
            format!("{} cannot be read; use --from-wal-dir if the log is elsewhere", dir.display())
        })?;
        ensure!(
            !files.is_empty(),
            "{} has no files of etcd's log; use --from-wal-dir if they are elsewhere",
            dir.display()
        );
        let mut log = EtcdLog { applied, ..EtcdLog::default() };
        let mut crc = None;
        let sizes = files.iter().filter_map(|path| Some(path.metadata().ok()?.len()));
        let progress = Progress::new("Reading the log", sizes.sum());
        for (at, path) in files.iter().enumerate() {
            let bytes = fs::read(path);
            let bytes = bytes.with_context(|| format!("{} cannot be read", path.display()))?;
            progress.advance(bytes.len() as u64);
            let end = log.add(&Bytes::from(bytes), &mut crc);
            let is_last = at + 1 == files.len();
            match end {
                End::Whole => {}
                End::Torn(_) if is_last => {}
                End::Torn(offset) | End::Damaged(offset) => bail!(
                    "{} is damaged or incomplete at offset {offset}, so writes would be lost; use \
                     the directories of other members, or a snapshot",
                    path.display()
                ),
            }
        }
        Ok(log)
    }

    /// Adds the records of a file.
    fn add(&mut self, bytes: &Bytes, crc: &mut Option<u32>) -> End {
        let mut at = 0;
        loop {
            let Some(head) = bytes.get(at..).and_then(|rest| rest.first_chunk()) else {
                return End::Whole;
            };
            let head = u64::from_le_bytes(*head);
            if head == 0 {
                // The length of a record is in the same sector as the bytes behind it.
                let sector = SECTOR_BYTES - at % SECTOR_BYTES;
                let is_end = bytes[at..].iter().take(sector).all(|byte| *byte == 0);
                return if is_end { End::Whole } else { End::Damaged(at) };
            }
            let len = head & ((1 << LENGTH_BITS) - 1);
            let padding = if head >> 63 == 0 { 0 } else { (head >> LENGTH_BITS) & 7 };
            let begin = at + size_of::<u64>();
            let len = usize::try_from(len).unwrap_or(usize::MAX);
            let end = begin.saturating_add(len);
            let record = (end <= bytes.len()).then(|| Record::decode(bytes.slice(begin..end)));
            let is_valid = match record {
                Some(Ok(record)) => self.check_and_take(record, crc),
                Some(Err(_)) | None => false,
            };
            if !is_valid {
                let is_torn = is_torn(bytes, begin, len);
                return if is_torn { End::Torn(at) } else { End::Damaged(at) };
            }
            at = end + usize::try_from(padding).unwrap_or(0);
        }
    }

    /// Adds a record, unless its checksum is wrong or it cannot be read.
    fn check_and_take(&mut self, record: Record, crc: &mut Option<u32>) -> bool {
        if record.kind == CRC {
            let is_next = crc.is_none_or(|crc| crc == record.crc);
            *crc = Some(record.crc);
            return is_next;
        }
        let next = crc32c::crc32c_append(crc.unwrap_or(0), &record.data);
        *crc = Some(next);
        next == record.crc && self.take(record)
    }

    fn take(&mut self, record: Record) -> bool {
        match record.kind {
            ENTRY => {
                let Ok(mut entry) = Entry::decode(record.data) else { return false };
                if entry.index <= self.applied {
                    // It would keep its whole file in memory.
                    entry.data = Bytes::new();
                }
                if !self.entries.is_empty() && self.last().1.saturating_add(1) < entry.index {
                    return false;
                }
                let behind = self.entries.partition_point(|other| other.index < entry.index);
                self.entries.truncate(behind);
                self.entries.push(entry);
            }
            SNAPSHOT => match SnapshotRecord::decode(record.data) {
                Ok(SnapshotRecord { index, term }) => {
                    self.snapshot = self.snapshot.max((term, index));
                    // A snapshot from a later leader replaces entries that it did not commit.
                    let behind = self.entries.partition_point(|entry| entry.index <= index);
                    if self.entries.get(behind).is_some_and(|next| next.term < term) {
                        self.entries.truncate(behind);
                    }
                }
                Err(_) => return false,
            },
            // The checksum does not cover the type of a record.
            STATE => return record.data.len() <= STATE_BYTES_MAX,
            METADATA => match Metadata::decode(record.data) {
                Ok(metadata) => self.metadata = metadata,
                Err(_) => return false,
            },
            _ => return false,
        }
        true
    }

    /// Returns the term and index of the last entry. A snapshot from the leader may contain it.
    pub(super) fn last(&self) -> (u64, u64) {
        let last = self.entries.last().map_or((0, 0), |entry| (entry.term, entry.index));
        last.max(self.snapshot)
    }

    /// Returns the index of the newest snapshot that the log names.
    pub(super) fn snapshot(&self) -> u64 {
        self.snapshot.1
    }

    /// Executes the entries after `index`. Returns their number.
    pub(super) fn replay(&self, index: u64, state_machine: &mut StateMachine) -> Result<usize> {
        let (_, last) = self.last();
        ensure!(
            index <= last,
            "the log ends with entry {last}, but the database contains entry {index}: the log is \
             incomplete or belongs to another member"
        );
        let applied = self.applied;
        ensure!(
            applied <= index,
            "a database ends with entry {index}, but an older one with {applied}"
        );
        let from = self.entries.partition_point(|entry| entry.index <= index);
        let entries = &self.entries[from..];
        if let Some(first) = entries.first() {
            ensure!(
                first.index == index + 1,
                "the log begins with entry {}, but the database ends with entry {index}",
                first.index
            );
        }
        for entry in entries {
            if entry.kind == NORMAL && !entry.data.is_empty() {
                execute(entry, state_machine)
                    .with_context(|| format!("entry {} of the log", entry.index))?;
            }
        }
        Ok(entries.len())
    }
}

/// How a file of the log ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum End {
    /// After a complete record.
    Whole,
    /// With a record at this offset that was not written completely. It was never acknowledged.
    Torn(usize),
    /// With a record at this offset that was complete once.
    Damaged(usize),
}

/// Returns whether a record that cannot be read was not written completely: then one of its sectors
/// is still empty, as etcd assumes too, or missing at the end of a full file.
fn is_torn(file: &[u8], begin: usize, len: usize) -> bool {
    let end = begin.saturating_add(len);
    let written = &file[begin..end.min(file.len())];
    if len == 0 || record_bytes(written).is_some_and(|own| own != len) {
        // The length before the record is wrong. It lies in one sector, so it cannot be torn.
        return false;
    }
    if file.len() < end {
        return file.len() >= FILE_BYTES;
    }
    let first = written.len().min(SECTOR_BYTES - begin % SECTOR_BYTES);
    let (first, rest) = written.split_at(first);
    let is_empty = |sector: &[u8]| sector.iter().all(|byte| *byte == 0);
    is_empty(first) || rest.chunks(SECTOR_BYTES).any(is_empty)
}

/// Returns the length of a record according to its first bytes, if they are there.
fn record_bytes(record: &[u8]) -> Option<usize> {
    // Type, checksum and data, in this order.
    let mut rest = record;
    let mut number = |tag: u8| {
        rest = rest.strip_prefix(&[tag])?;
        prost::encoding::decode_varint(&mut rest).ok()
    };
    let (kind, _) = (number(0x08)?, number(0x10)?);
    let data = if kind == CRC as u64 { 0 } else { number(0x1a)? };
    (record.len() - rest.len()).checked_add(usize::try_from(data).ok()?)
}

/// Returns the files of a log, in order.
fn files(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "wal") {
            files.push(path);
        }
    }
    files.sort();
    Ok(files)
}

/// Executes an entry. If etcd refused it, the state machine refuses it too.
fn execute(entry: &Entry, state_machine: &mut StateMachine) -> Result<()> {
    // Up to etcd 3.6, the log may contain requests of an older API, which change no keys.
    let Ok(request) = Request::decode(entry.data.clone()) else { return Ok(()) };
    let sender = request.sender.clone().unwrap_or_default();
    let Some(command) = command(request)? else { return Ok(()) };
    let auth = state_machine.auth();
    if is_outdated(auth, &sender, &command) {
        return Ok(());
    }
    let caller = (!sender.user.is_empty())
        .then(|| Caller::User { name: sender.user.into(), revision: auth.revision() });
    // etcd has answered the client already.
    let _refused_or_not = state_machine.apply(&command.by(caller));
    Ok(())
}

/// Returns whether etcd refused a request because users or roles had changed since it was sent.
fn is_outdated(auth: &Auth, sender: &Sender, command: &Command) -> bool {
    let is_admins = matches!(command, Command::Auth(_));
    auth.is_enabled() && !is_admins && sender.auth_revision < auth.revision()
}

fn command(request: Request) -> Result<Option<Command>> {
    if let Some(put) = request.put {
        return Ok(Some(Command::Put(convert::put(put))));
    }
    if let Some(delete) = request.delete_range {
        return Ok(Some(Command::DeleteRange(convert::delete_range(delete))));
    }
    if let Some(txn) = request.txn {
        return match convert::txn(txn, convert::TxnLimits::NONE) {
            Ok(request) => Ok(Some(Command::Txn(request.txn))),
            Err(status) => bail!("a transaction cannot be read: {}", status.message()),
        };
    }
    if let Some(api::CompactionRequest { revision, .. }) = request.compaction {
        return Ok(Some(Command::Compact { revision }));
    }
    if let Some(api::LeaseGrantRequest { id, ttl }) = request.lease_grant {
        return Ok(Some(Command::LeaseGrant { id, ttl: ttl.max(TTL_MIN) }));
    }
    if let Some(api::LeaseRevokeRequest { id }) = request.lease_revoke {
        return Ok(Some(Command::LeaseRevoke { id }));
    }
    if let Some(Checkpoints { checkpoints }) = request.lease_checkpoint {
        let remaining = checkpoints.iter().map(|lease| (lease.id, lease.remaining)).collect();
        return Ok(Some(Command::LeaseCheckpoint { remaining }));
    }
    Ok(change(request).map(Command::Auth))
}

/// Returns the change to users or roles, if there is one.
fn change(request: Request) -> Option<AuthChange> {
    if request.auth_enable.is_some() {
        return Some(AuthChange::Enable { secret: Bytes::new() });
    }
    if request.auth_disable.is_some() {
        return Some(AuthChange::Disable);
    }
    if let Some(add) = request.user_add {
        let has_password = !add.options.is_some_and(|options| options.no_password);
        let password_hash = has_password.then_some(add.hashed_password);
        return Some(AuthChange::UserAdd { name: add.name, password_hash });
    }
    if let Some(api::AuthUserDeleteRequest { name }) = request.user_delete {
        return Some(AuthChange::UserDelete { name });
    }
    if let Some(change) = request.user_change_password {
        let (name, password_hash) = (change.name, change.hashed_password);
        return Some(AuthChange::UserChangePassword { name, password_hash });
    }
    if let Some(api::AuthUserGrantRoleRequest { user, role }) = request.user_grant_role {
        return Some(AuthChange::UserGrantRole { user, role });
    }
    if let Some(api::AuthUserRevokeRoleRequest { name, role }) = request.user_revoke_role {
        return Some(AuthChange::UserRevokeRole { user: name, role });
    }
    if let Some(api::AuthRoleAddRequest { name }) = request.role_add {
        return Some(AuthChange::RoleAdd { name });
    }
    if let Some(api::AuthRoleDeleteRequest { role }) = request.role_delete {
        return Some(AuthChange::RoleDelete { name: role });
    }
    if let Some(request) = request.role_grant_permission {
        return grant(request).ok();
    }
    let api::AuthRoleRevokePermissionRequest { role, key, range_end } =
        request.role_revoke_permission?;
    Some(AuthChange::RoleRevokePermission { role, key, range_end })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::import::fresh_restore;

    /// Returns a log in one file, and the position of the last record.
    fn file_of(records: impl IntoIterator<Item = (i32, Vec<u8>)>) -> (Vec<u8>, usize) {
        let (mut file, mut last, mut crc) = (Vec::new(), 0, 0);
        let mut add = |kind, data: Vec<u8>| {
            crc = crc32c::crc32c_append(crc, &data);
            let record = Record { kind, crc, data: data.into() }.encode_to_vec();
            let padding = record.len().next_multiple_of(8) - record.len();
            let flags = if padding == 0 { 0 } else { 0x80 | padding as u64 };
            last = file.len();
            file.extend_from_slice(&(record.len() as u64 | flags << LENGTH_BITS).to_le_bytes());
            file.extend_from_slice(&record);
            file.resize(file.len() + padding, 0);
        };
        add(CRC, Vec::new());
        records.into_iter().for_each(|(kind, data)| add(kind, data));
        (file, last)
    }

    fn entry(term: u64, index: u64, data: Vec<u8>) -> (i32, Vec<u8>) {
        (ENTRY, Entry { kind: NORMAL, term, index, data: data.into() }.encode_to_vec())
    }

    /// Returns a log with five entries, each longer than some sectors.
    fn file() -> (Vec<u8>, usize) {
        file_of((1..=5).map(|index| entry(1, index, vec![b'x'; 2_000])))
    }

    /// Returns how a file ends, and the index of its last entry.
    fn read(file: &[u8]) -> (End, u64) {
        let mut log = EtcdLog::default();
        let end = log.add(&Bytes::copy_from_slice(file), &mut None);
        (end, log.last().1)
    }

    #[test]
    fn snapshot_replaces_only_entries_of_earlier_leaders() {
        for (term, last) in [(1, (1, 5)), (2, (2, 3))] {
            let mut log = EtcdLog::default();
            log.add(&file().0.into(), &mut None);
            let data = SnapshotRecord { index: 3, term }.encode_to_vec().into();
            assert!(log.take(Record { kind: SNAPSHOT, crc: 0, data }), "it is valid");
            assert_eq!((log.last(), log.entries.len() as u64), (last, last.1));
        }
    }

    #[test]
    fn damage_differs_from_a_record_that_was_not_written_completely() {
        let (whole, last) = file();
        let allocated = [&whole[..], &[0; 10_000]].concat();
        assert_eq!(read(&whole), (End::Whole, 5));
        assert_eq!(read(&allocated), (End::Whole, 5));
        // The disk has written only the first sectors of the last record.
        for from in (last + 8..whole.len()).filter(|at| at % SECTOR_BYTES == 0) {
            let mut torn = allocated.clone();
            torn[from..whole.len()].fill(0);
            assert_eq!(read(&torn), (End::Torn(last), 4), "from {from}");
        }
        // A flipped bit is found if it changes anything.
        for at in (0..whole.len()).filter(|at| at % 8 < 3 || at % 97 == 0) {
            for bit in [0, 1, 4, 7] {
                let mut damaged = allocated.clone();
                damaged[at] ^= 1 << bit;
                let read = read(&damaged);
                let is_found = matches!(read, (End::Damaged(_), _)) || read == (End::Whole, 5);
                assert!(is_found, "bit {bit} of byte {at}: {read:?}");
            }
        }
        assert_eq!(read(&whole[..last + 1_000]), (End::Damaged(last), 4), "a copy that was cut");
    }

    #[test]
    fn only_a_restore_that_has_never_served_is_converted() {
        let (mut addition, member) = (Vec::new(), r#"{"name":"a","peerURLs":[]}"#.to_owned());
        prost::encoding::uint64::encode(3, &7, &mut addition);
        prost::encoding::string::encode(4, &member, &mut addition);
        let records = [
            (METADATA, Metadata { member: 7, cluster: 1 }.encode_to_vec()),
            entry(1, 1, addition),
            (SNAPSHOT, SnapshotRecord { index: 1, term: 1 }.encode_to_vec()),
            entry(2, 2, Vec::new()),
        ];
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("0000000000000000-0000000000000000.wal");
        for (len, state) in [(2, "new"), (3, "restored"), (4, "served")] {
            fs::write(&path, file_of(records.iter().take(len).cloned()).0).unwrap();
            assert_eq!(fresh_restore(dir.path()).is_some(), state == "restored", "{state}");
        }
    }
}
