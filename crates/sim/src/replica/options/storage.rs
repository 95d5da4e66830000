//! How the members of a run store their keys. Budgets and segments are so small that every run with
//! segments evicts and cleans.

use replica::{StorageFormat, StorageOptions};

use crate::rng::Random;

/// The settings: see [`StorageOptions`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct StorageSettings {
    formats: Formats,
    memory_bytes: usize,
    segment_bytes: u64,
    verify_ticks: u64,
    /// The limit for unsaved versions in bytes, if memory is so small that writes wait.
    pub(crate) unsaved_bytes_max: Option<u64>,
}

/// The formats of the members.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Formats {
    Snapshots,
    Segments,
    /// Members begin with any format, and some restarts ask for segments.
    Switching,
}

impl StorageSettings {
    pub(super) fn draw(random: &mut Random) -> StorageSettings {
        let formats = [(1, Formats::Snapshots), (5, Formats::Segments), (2, Formats::Switching)];
        StorageSettings {
            formats: random.weighted(&formats),
            memory_bytes: random.weighted(&[(4, 0), (2, 20_000), (1, usize::MAX)]),
            segment_bytes: random.weighted(&[(1, 400), (2, 2000), (1, 10_000)]),
            verify_ticks: random.weighted(&[(1, 20), (1, 500), (1, u64::MAX)]),
            // From a copy, so that the recorded seeds keep their other settings.
            unsaved_bytes_max: match random.clone().between(0, 9999) % 11 {
                2 => Some(1000),
                3 => Some(4000),
                _ => None,
            },
        }
    }

    /// Returns whether members may use the format `snapshots`.
    pub(super) fn has_snapshots(self) -> bool {
        self.formats != Formats::Segments
    }

    /// Returns the options for one start of a member.
    pub(super) fn options(self, seed: u64, is_new: bool) -> StorageOptions {
        let StorageSettings { formats, memory_bytes, segment_bytes, verify_ticks, .. } = self;
        let format = match (formats, seed % 5) {
            (Formats::Snapshots, _) => Some(StorageFormat::Snapshots),
            (Formats::Switching, 0..3) if is_new => Some(StorageFormat::Snapshots),
            (Formats::Switching, 3) => Some(StorageFormat::Segments),
            (Formats::Segments | Formats::Switching, _) => None,
        };
        let limit = self.unsaved_bytes_max.unwrap_or(u64::MAX);
        StorageOptions {
            unsaved_bytes_max: limit,
            replayed_bytes_max: limit.saturating_mul(2),
            backlog_bytes_max: usize::try_from(limit / 4).unwrap_or(usize::MAX),
            segment_bytes,
            verify_ticks,
            ..StorageOptions::new(format, memory_bytes, 1)
        }
    }
}
