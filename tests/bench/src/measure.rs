//! Measurements from the kernel: disk and machine.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use launcher::usage::kibibytes;

/// Unit of /proc/diskstats, regardless of the disk's own sector size.
const SECTOR_BYTES: u64 = 512;

/// Writes to a disk since the machine started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct DiskCounts {
    pub(super) bytes: u64,
    pub(super) flushes: u64,
}

/// Writes all dirty data to disk, and returns the counters of the disk that contains `directory`.
/// Returns `None` if the directory is in memory or on a network.
pub(super) fn disk_counts(directory: &Path) -> Result<Option<DiskCounts>> {
    let status = Command::new("sync").status().context("cannot run `sync`")?;
    ensure!(status.success(), "`sync` failed with {status}");
    let device = fs::metadata(directory)
        .with_context(|| format!("cannot read the metadata of {}", directory.display()))?
        .dev();
    let text = fs::read_to_string("/proc/diskstats").context("cannot read /proc/diskstats")?;
    Ok(diskstats(&text, major(device), minor(device)))
}

fn diskstats(text: &str, major: u64, minor: u64) -> Option<DiskCounts> {
    text.lines().find_map(|line| {
        let words: Vec<&str> = line.split_whitespace().collect();
        let number = |at: usize| words.get(at)?.parse::<u64>().ok();
        if number(0)? != major || number(1)? != minor {
            return None;
        }
        // Linux counts flushes since version 5.5.
        Some(DiskCounts { bytes: number(9)? * SECTOR_BYTES, flushes: number(18).unwrap_or(0) })
    })
}

/// Extracts the major number from the kernel's combined device number.
fn major(device: u64) -> u64 {
    (device >> 8) & 0xfff | (device >> 32) & 0xffff_f000
}

fn minor(device: u64) -> u64 {
    device & 0xff | (device >> 12) & 0xffff_ff00
}

/// Time of all CPUs since the machine started, in ticks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct CpuTicks {
    pub(super) all: u64,
    /// Time used by other virtual machines on the same host.
    pub(super) steal: u64,
}

impl CpuTicks {
    /// Reads the current counters.
    pub(super) fn read() -> Result<CpuTicks> {
        let text = fs::read_to_string("/proc/stat").context("cannot read /proc/stat")?;
        cpu_ticks(&text).context("cannot parse /proc/stat")
    }

    /// Returns the stolen part of the time since `before`, in percent.
    pub(super) fn steal_percent_since(self, before: CpuTicks) -> f64 {
        let all = self.all.saturating_sub(before.all).max(1);
        self.steal.saturating_sub(before.steal) as f64 * 100.0 / all as f64
    }
}

fn cpu_ticks(text: &str) -> Option<CpuTicks> {
    let line = text.lines().find_map(|line| line.strip_prefix("cpu "))?;
    let ticks: Vec<u64> = line.split_whitespace().filter_map(|word| word.parse().ok()).collect();
    // User, nice, system, idle, iowait, irq, softirq, steal. User time already includes guest time.
    Some(CpuTicks { all: ticks.iter().take(8).sum(), steal: *ticks.get(7)? })
}

/// Returns the load average of the last minute.
pub(super) fn load_average() -> Result<f64> {
    let text = fs::read_to_string("/proc/loadavg").context("cannot read /proc/loadavg")?;
    let first = text.split(' ').next().and_then(|word| word.parse().ok());
    first.context("cannot parse /proc/loadavg")
}

/// Returns all files below `directory`, except those that are deleted meanwhile.
fn files(directory: &Path) -> Result<Vec<(PathBuf, fs::Metadata)>> {
    let (mut files, mut directories) = (Vec::new(), vec![directory.to_owned()]);
    while let Some(directory) = directories.pop() {
        let entries = fs::read_dir(&directory)
            .with_context(|| format!("cannot list {}", directory.display()))?;
        for entry in entries {
            let entry = entry.with_context(|| format!("cannot list {}", directory.display()))?;
            let Ok(metadata) = entry.metadata() else { continue };
            if metadata.is_dir() {
                directories.push(entry.path());
            } else {
                files.push((entry.path(), metadata));
            }
        }
    }
    Ok(files)
}

/// Returns the disk space of all files below `directory`, in megabytes.
pub(super) fn directory_megabytes(directory: &Path) -> Result<f64> {
    let blocks: u64 = files(directory)?.iter().map(|(_, metadata)| metadata.blocks()).sum();
    Ok((blocks * SECTOR_BYTES) as f64 / 1e6)
}

/// Copies the files of a member without its log into the directory `to`, and syncs them. Returns
/// how long that took.
pub(super) fn copy_without_log(data: &Path, to: &Path) -> Result<Duration> {
    let mut files = files(data)?;
    files.retain(|(path, _)| !path.parent().is_some_and(|parent| parent.ends_with("wal")));
    let (began, mut copies) = (Instant::now(), Vec::new());
    for (number, (path, _)) in files.iter().enumerate() {
        let copy = to.join(format!("copy-{number}"));
        fs::copy(path, &copy).with_context(|| format!("cannot copy {}", path.display()))?;
        copies.push(copy);
    }
    for copy in copies {
        let synced = fs::File::open(&copy).and_then(|file| file.sync_all());
        synced.with_context(|| format!("cannot sync {}", copy.display()))?;
    }
    Ok(began.elapsed())
}

/// Describes the machine: processor, memory, kernel, and file system of `directory`.
pub(super) fn machine(directory: &Path) -> Vec<(&'static str, String)> {
    let read = |path: &str| fs::read_to_string(path).unwrap_or_default();
    let processors = read("/proc/cpuinfo");
    let model = processors.lines().find_map(|line| line.strip_prefix("model name"));
    let model = model.map_or("unknown", |rest| rest.trim_start_matches(['\t', ' ', ':']));
    let cores = std::thread::available_parallelism().map_or(0, std::num::NonZero::get);
    let memory = kibibytes(&read("/proc/meminfo"), "MemTotal:").unwrap_or_default();
    vec![
        ("processor", format!("{cores} x {model}")),
        ("memory", format!("{:.0} GiB", memory / 1024.0 / 1024.0)),
        ("kernel", format!("Linux {}", read("/proc/sys/kernel/osrelease").trim())),
        ("file system", file_system(&read("/proc/mounts"), directory)),
    ]
}

/// Returns the type of the file system that contains `directory`.
fn file_system(mounts: &str, directory: &Path) -> String {
    let kind = mounts
        .lines()
        .filter_map(|line| {
            let words: Vec<&str> = line.split(' ').collect();
            let (place, kind) = (words.get(1)?, words.get(2)?);
            directory.starts_with(place).then_some((place.len(), (*kind).to_owned()))
        })
        // The deepest mount point counts; of several at the same place, the last one.
        .max_by_key(|(length, _)| *length);
    kind.map_or_else(|| "unknown".to_owned(), |(_, kind)| kind)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disk_is_found_by_its_numbers() {
        let text = " 254 0 vda 1 2 3 4 5 6 70 8 9 10 11 12 13 14 15 90 16\n \
                    254 1 vda1 1 2 3 4 5 6 80 8 9 10 11\n";
        assert_eq!(diskstats(text, 254, 0), Some(DiskCounts { bytes: 70 * 512, flushes: 90 }));
        assert_eq!(diskstats(text, 254, 1), Some(DiskCounts { bytes: 80 * 512, flushes: 0 }));
        assert_eq!(diskstats(text, 8, 0), None);
        assert_eq!((major(0xfe01), minor(0xfe01)), (254, 1));
    }

    #[test]
    fn steal_is_a_part_of_all_time() {
        let before = cpu_ticks("cpu  100 0 0 100 0 0 0 0 0 0\ncpu0 1\n").unwrap();
        let after = cpu_ticks("cpu  150 0 0 140 0 0 0 10 50 0\n").unwrap();
        assert!((after.steal_percent_since(before) - 10.0).abs() < 1e-9);
    }

    #[test]
    fn deepest_mount_says_what_kind_of_file_system_it_is() {
        let mounts = "/dev/a / ext4 rw 0 0\ntmpfs /tmp tmpfs rw 0 0\n/dev/b /tmp/x xfs rw 0 0\n";
        assert_eq!(file_system(mounts, Path::new("/tmp/x/y")), "xfs");
        assert_eq!(file_system(mounts, Path::new("/srv")), "ext4");
    }
}
