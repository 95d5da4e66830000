//! Chooses the budget of memory for the store, from the flag or from the limits of the process.

use std::fs;
use std::path::Path;
use std::sync::LazyLock;
use std::time::Duration;

use member::Handle;
use replica::StorageFormat;
use settings::{Config, QUOTA_BYTES_DEFAULT};
use tokio::time::sleep;
use tracing::{info, warn};
use transport::Options;

/// The budget without a limit: live data of the default quota stays resident, with its history.
const BYTES_DEFAULT: u64 = 2 * QUOTA_BYTES_DEFAULT;

/// A budget below this was probably meant in another unit, in bytes.
const BYTES_SMALL: u64 = 16 << 20;

/// The index may take this fraction of the memory that the process can have. A member that is fed
/// holds two indexes until the new one is complete, and needs room for the log and for requests.
const INDEX_DIVISOR: u64 = 3;

/// An index below this size never raises the alarm about space, in bytes.
const INDEX_BYTES_MIN: u64 = 64 << 20;

/// Up to this limit, the memory that the allocator holds back could get the member killed.
const LIMIT_TIGHT_MAX: u64 = 1 << 30;

/// Long requests in progress may take this fraction of the memory that the process can have.
const REQUESTS_DIVISOR: u64 = 16;

/// The log that is kept for lagging members may take this fraction of the process's memory limit.
const CATCH_UP_DIVISOR: u64 = 16;

/// How often a member that joins looks whether it knows its format.
const FORMAT_INTERVAL: Duration = Duration::from_secs(1);

static LIMITS: LazyLock<Limits> =
    LazyLock::new(|| Limits::read(&|path| fs::read_to_string(path).ok()));

/// Reads a file of the kernel; `None` if that fails.
type Read<'r> = &'r dyn Fn(&Path) -> Option<String>;

/// The memory for index and values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Budget {
    pub(crate) bytes: u64,
    /// The size of the index that raises the alarm about space, in bytes.
    pub(crate) index_bytes_max: u64,
    /// The resident memory of the process above which values are evicted anyway, in bytes.
    pub(crate) process_bytes_max: Option<u64>,
    /// Why it has this size.
    source: &'static str,
}

/// The memory that the process can have, in bytes, as far as it is known.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Limits {
    /// Only if it is below the machine's.
    cgroup: Option<u64>,
    machine: Option<u64>,
}

impl Budget {
    /// Returns the budget of this process.
    pub(crate) fn of(config: &Config) -> Budget {
        Budget::choose(config.storage.memory_bytes.map(|bytes| bytes as u64), *LIMITS)
    }

    /// Returns the number of bytes, or as many as can be addressed.
    pub(crate) fn in_memory(self) -> usize {
        usize::try_from(self.bytes).unwrap_or(usize::MAX)
    }

    fn choose(given: Option<u64>, limits: Limits) -> Budget {
        let (bytes, source) = match (given, limits.cgroup, limits.machine) {
            (Some(given), _, _) => (given, "--memory-budget-bytes"),
            (None, Some(limit), _) => (limit / 2, "half of the container's memory limit"),
            (None, None, Some(machine)) if machine / 2 < BYTES_DEFAULT => {
                (machine / 2, "half of the machine's memory")
            }
            (None, None, _) => (BYTES_DEFAULT, "the default without a memory limit"),
        };
        let limit = limits.lowest();
        let room = limit.map_or(u64::MAX, |limit| limit / INDEX_DIVISOR);
        let index_bytes_max = bytes.min(room).max(INDEX_BYTES_MIN);
        // The rest is for requests that come faster than values can go.
        let process_bytes_max =
            limit.map(|limit| bytes.midpoint(limit).clamp(limit - limit / 4, limit - limit / 8));
        Budget { bytes, index_bytes_max, process_bytes_max, source }
    }

    /// Logs the budget, and warns if it is tiny or the process cannot have that much.
    pub(crate) fn log(self) {
        let Budget { bytes, index_bytes_max, process_bytes_max, source } = self;
        info!(bytes, source, index_bytes_max, process_bytes_max, "chose the memory budget");
        if bytes < BYTES_SMALL {
            warn!(
                bytes,
                "the memory budget is tiny, so most reads wait for the disk; it is in bytes"
            );
        }
        if let Some(limit_bytes) = LIMITS.lowest().filter(|limit| *limit <= bytes) {
            warn!(
                bytes,
                limit_bytes,
                "the memory budget is not below the memory that the process can have: lower \
                 --memory-budget-bytes to about half of it"
            );
        }
    }
}

/// Returns whether the process can have only little memory.
pub(crate) fn is_limit_tight() -> bool {
    LIMITS.lowest().is_some_and(|limit| limit <= LIMIT_TIGHT_MAX)
}

/// Lowers the limit for long requests in progress if the process can have only little memory.
pub(crate) fn limit_requests(options: Options) -> Options {
    let share = LIMITS.share(REQUESTS_DIVISOR);
    // One connection gets a quarter, in which the longest request should fit.
    let request_bytes_max = options.request_bytes_max.min(share.max(4 * options.message_bytes_max));
    Options { request_bytes_max, ..options }
}

/// Limits the log that is kept for lagging members, in bytes, if the memory limit is low.
pub(crate) fn limit_catch_up(bytes: usize) -> usize {
    bytes.min(LIMITS.share(CATCH_UP_DIVISOR))
}

/// Logs the format of the member's data as soon as it is known, and what it means for memory.
pub(crate) async fn log_format(handle: Handle, is_budget_given: bool) {
    let format = loop {
        match handle.status().storage_format {
            Some(format) => break format,
            None => sleep(FORMAT_INTERVAL).await,
        }
    };
    match format {
        StorageFormat::Segments => info!("the storage format is segments"),
        StorageFormat::Snapshots if is_budget_given => warn!(
            "--memory-budget-bytes has no effect, because the storage format is snapshots: switch \
             with --storage-format=segments, which ends the way back to older releases"
        ),
        StorageFormat::Snapshots => info!(
            "the storage format is snapshots, so all values stay in memory, whatever the budget; \
             see --storage-format"
        ),
    }
}

impl Limits {
    fn lowest(self) -> Option<u64> {
        self.cgroup.or(self.machine)
    }

    /// Returns a fraction of the memory that the process can have, in bytes.
    fn share(self, divisor: u64) -> usize {
        let share = self.lowest().and_then(|limit| usize::try_from(limit / divisor).ok());
        share.unwrap_or(usize::MAX)
    }

    fn read(read: Read<'_>) -> Limits {
        let machine = read(Path::new("/proc/meminfo")).and_then(|text| {
            let total = text.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
            total.trim().strip_suffix(" kB")?.parse::<u64>().ok()?.checked_mul(1024)
        });
        // Version 1 writes "no limit" as a number just below 2^63.
        let binds = |limit: &u64| *limit < machine.unwrap_or(1 << 62);
        Limits { cgroup: cgroup_limit(read).filter(binds), machine }
    }
}

/// Returns the lowest limit of the process's cgroup and of its visible ancestors, in either version
/// of cgroups. See the kernel's `admin-guide/cgroup-v2.rst` and `admin-guide/cgroup-v1/memory.rst`.
fn cgroup_limit(read: Read<'_>) -> Option<u64> {
    let groups = read(Path::new("/proc/self/cgroup"))?;
    let mounts = read(Path::new("/proc/self/mountinfo"))?;
    let has_memory = |list: &str| list.split(',').any(|name| name == "memory");
    // Each line is `ID:CONTROLLERS:PATH`. That of version 2 has no controllers.
    let group = |is_wanted: &dyn Fn(&str) -> bool| {
        let mut lines = groups.lines().filter_map(|line| line.split_once(':')?.1.split_once(':'));
        lines.find(|(controllers, _)| is_wanted(controllers)).map(|(_, path)| Path::new(path))
    };
    // Each line is `ID PARENT DEVICE ROOT MOUNT_POINT … - TYPE SOURCE OPTIONS`.
    let limit_of_mount = |line: &str| {
        let (mount, file_system) = line.split_once(" - ")?;
        let [_, _, _, root, point, ..] = mount.split(' ').collect::<Vec<_>>()[..] else {
            return None;
        };
        let (group, file) = match file_system.split(' ').collect::<Vec<_>>()[..] {
            ["cgroup2", ..] => (group(&str::is_empty)?, "memory.max"),
            ["cgroup", _, options] if has_memory(options) => {
                (group(&has_memory)?, "memory.limit_in_bytes")
            }
            _ => return None,
        };
        // A container often has only its own part of the hierarchy mounted.
        let directories = group.strip_prefix(root).ok()?.ancestors();
        let texts = directories.filter_map(|below| read(&Path::new(point).join(below).join(file)));
        // Version 2 writes "no limit" as `max`.
        texts.filter_map(|text| text.trim().parse::<u64>().ok()).min()
    };
    mounts.lines().filter_map(limit_of_mount).min()
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: u64 = 1 << 30;
    const V2: &str = "30 25 0:26 / /c rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate";

    fn limit(groups: &str, mounts: &str, files: &[(&str, &str)]) -> Option<u64> {
        let meminfo = ("/proc/meminfo", "MemTotal:       16777216 kB\nMemFree: 1 kB\n");
        let known = [("/proc/self/cgroup", groups), ("/proc/self/mountinfo", mounts), meminfo];
        let limits = Limits::read(&|path| {
            let file = known.iter().chain(files).find(|(name, _)| Path::new(name) == path);
            file.map(|(_, text)| format!("{text}\n"))
        });
        assert_eq!(limits.machine, Some(16 * GIB));
        limits.cgroup
    }

    #[test]
    fn process_may_take_three_quarters_of_its_limit_or_more_with_a_larger_budget() {
        let limits = Limits { cgroup: Some(800), machine: Some(GIB) };
        let allowed = |given| Budget::choose(given, limits).process_bytes_max;
        let given = [None, Some(1), Some(500), Some(GIB)];
        assert_eq!(given.map(allowed), [600, 600, 650, 700].map(Some));
        assert_eq!(Budget::choose(None, Limits::default()).process_bytes_max, None);
    }

    #[test]
    fn limit_is_the_lowest_of_the_cgroup_and_its_ancestors() {
        assert_eq!(limit("0::/", V2, &[("/c/memory.max", "3000")]), Some(3000));
        assert_eq!(limit("0::/", V2, &[("/c/memory.max", "max")]), None);
        let files = [
            ("/c/a/memory.max", "5000"),
            ("/c/a/b:1/memory.max", "4000"),
            ("/c/a/b:1/c/memory.max", "max"),
            ("/c/a/other/memory.max", "1"),
        ];
        assert_eq!(limit("0::/a/b:1/c", V2, &files), Some(4000));
        assert_eq!(limit("", "nonsense - cgroup2", &files), None);
    }

    #[test]
    fn limit_of_version_1_is_found_in_the_part_that_is_mounted() {
        let groups = "5:cpu,cpuacct:/other\n4:memory:/pods/p\n0::/";
        let mounts = format!("{V2}\n40 36 0:36 /pods/p /m ro - cgroup cgroup rw,memory");
        assert_eq!(limit(groups, &mounts, &[("/m/memory.limit_in_bytes", "4096")]), Some(4096));
        let unlimited = [("/m/memory.limit_in_bytes", "9223372036854771712")];
        assert_eq!(limit(groups, &mounts, &unlimited), None);
    }

    #[test]
    fn budget_follows_the_flag_then_the_container_then_the_machine() {
        let bytes =
            |given, cgroup, machine| Budget::choose(given, Limits { cgroup, machine }).bytes;
        assert_eq!(bytes(Some(7), Some(GIB), Some(2 * GIB)), 7);
        assert_eq!(bytes(None, Some(20 * GIB), Some(64 * GIB)), 10 * GIB);
        assert_eq!(bytes(None, None, Some(64 * GIB)), 4 * GIB);
        assert_eq!(bytes(None, None, Some(2 * GIB)), GIB);
        assert_eq!(bytes(None, None, None), 4 * GIB);
    }

    #[test]
    fn shares_are_those_of_the_container_or_else_of_the_machine() {
        let share = |cgroup, machine| Limits { cgroup, machine }.share(16);
        assert_eq!(share(Some(256 << 20), Some(GIB)), 16 << 20);
        assert_eq!(share(None, Some(GIB)), 64 << 20);
        assert_eq!(share(None, None), usize::MAX);
    }

    #[test]
    fn index_must_fit_into_the_budget_and_three_times_into_the_memory() {
        let limit = |given, cgroup, machine| {
            Budget::choose(given, Limits { cgroup, machine }).index_bytes_max
        };
        assert_eq!(limit(None, Some(3 * GIB), Some(64 * GIB)), GIB);
        assert_eq!(limit(Some(2 * GIB), Some(3 * GIB), Some(64 * GIB)), GIB);
        assert_eq!(limit(None, None, Some(6 * GIB)), 2 * GIB);
        assert_eq!(limit(Some(GIB), None, Some(64 * GIB)), GIB);
        assert_eq!(limit(Some(1), None, None), 64 << 20);
    }
}
