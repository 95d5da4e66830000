//! How a member stores its data on the disk and in memory.

use crate::values::Settings;

/// Quota for `--quota-backend-bytes 0`, in bytes.
pub const QUOTA_BYTES_DEFAULT: u64 = 2 << 30;

/// Default of `--snapshot-catchup-entries`.
pub const CATCH_UP_ENTRIES_DEFAULT: u64 = 5000;

/// Default of `--snapshot-count`.
const SNAPSHOT_COUNT_DEFAULT: u64 = 10_000;

/// Assumed size of a log entry in bytes, to convert `--snapshot-count` to a log size.
const ENTRY_BYTES: u64 = 256;

/// Minimum size of the log before a snapshot is taken, in bytes, unless `--snapshot-count` asks for
/// less.
const CHECKPOINT_LOG_BYTES_MIN: u64 = 64 << 20;

/// Settings of log and snapshot files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StorageConfig {
    /// The format to write; `None` if the member decides.
    pub format: Option<StorageFormat>,
    /// Memory for the index and the values, in bytes; `None` if it follows the machine.
    pub memory_bytes: Option<usize>,
    /// Whether writes are synced to disk before they are acknowledged.
    pub durability: Durability,
    /// Minimum size of the log since the last snapshot, in bytes, before the next snapshot is
    /// taken.
    pub snapshot_log_bytes_min: u64,
    /// Number of log entries to keep before the latest snapshot.
    pub catch_up_entries: u64,
}

/// Whether writes are synced to disk before they are acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Durability {
    /// Writes are synced.
    Synced,
    /// Writes are not synced: a crash of the machine loses acknowledged writes.
    Unsafe,
}

/// The format of a member's data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StorageFormat {
    /// Checkpoints share immutable files, from which values are read when they are needed.
    Segments,
    /// Each checkpoint is a whole copy, and all values are in memory.
    Snapshots,
}

impl StorageConfig {
    pub(crate) fn of(settings: &Settings) -> StorageConfig {
        let snapshot_count: u64 = settings.number("snapshot-count");
        let memory_bytes: usize = settings.number("memory-budget-bytes");
        StorageConfig {
            format: match &*settings.text("storage-format") {
                "segments" => Some(StorageFormat::Segments),
                "snapshots" => Some(StorageFormat::Snapshots),
                _ => None,
            },
            memory_bytes: Some(memory_bytes).filter(|bytes| *bytes > 0),
            durability: if settings.switch("unsafe-no-fsync") {
                Durability::Unsafe
            } else {
                Durability::Synced
            },
            // 10000 is the default, also if it is set explicitly, and means that we choose.
            snapshot_log_bytes_min: match snapshot_count {
                1..SNAPSHOT_COUNT_DEFAULT => snapshot_count * ENTRY_BYTES,
                0 | SNAPSHOT_COUNT_DEFAULT.. => CHECKPOINT_LOG_BYTES_MIN,
            },
            catch_up_entries: settings.number("snapshot-catchup-entries"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Environment, Loaded, load};

    fn storage(arguments: &[&str]) -> Result<(Option<StorageFormat>, Option<usize>), String> {
        let arguments: Vec<_> = arguments.iter().map(Into::into).collect();
        match load(&arguments, &Environment::new()).map_err(|error| error.to_string())? {
            Loaded::Member(config, _) => Ok((config.storage.format, config.storage.memory_bytes)),
            Loaded::Help | Loaded::Version => panic!("these settings start a member"),
        }
    }

    #[test]
    fn format_and_budget_are_left_to_the_member_unless_they_are_given() {
        assert_eq!(storage(&[]), Ok((None, None)));
        let given = storage(&["--storage-format=snapshots", "--memory-budget-bytes=0"]);
        assert_eq!(given, Ok((Some(StorageFormat::Snapshots), None)));
        let given = storage(&["--storage-format=segments", "--memory-budget-bytes=65536"]);
        assert_eq!(given, Ok((Some(StorageFormat::Segments), Some(65_536))));
    }

    #[test]
    fn unknown_format_is_refused_with_the_known_ones() {
        let error = storage(&["--storage-format=bolt"]).unwrap_err();
        assert!(error.contains("segments") && error.contains("snapshots"), "{error}");
    }
}
