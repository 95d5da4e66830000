//! Reads how much memory the process can have.

use std::fs;
use std::io::Read as _;
use std::path::Path;
use std::sync::OnceLock;

/// What `statfs` returns for a tmpfs, whose files count as memory.
const TMPFS_MAGIC: rustix::fs::FsWord = 0x0102_1994;

/// The file with the statistics of a cgroup.
const STAT: &str = "memory.stat";

/// Reads a file of the kernel; `None` if that fails.
type Read<'r> = &'r dyn Fn(&Path) -> Option<String>;

/// The file with the mounts of the process.
const MOUNTS: &str = "/proc/self/mountinfo";

/// Reads a file of the kernel. Those have no size, so a buffer saves many small reads. The mounts
/// are slow to list, and those of cgroups do not move.
fn read_file(path: &Path) -> Option<String> {
    static CGROUP_MOUNTS: OnceLock<String> = OnceLock::new();
    let is_mounts = path == Path::new(MOUNTS);
    if is_mounts && let Some(known) = CGROUP_MOUNTS.get() {
        return Some(known.clone());
    }
    let mut text = String::with_capacity(4096);
    fs::File::open(path).ok()?.take(u64::MAX).read_to_string(&mut text).ok()?;
    if is_mounts {
        let lines = text.split_inclusive('\n').filter(|line| line.contains(" - cgroup"));
        CGROUP_MOUNTS.get_or_init(|| lines.collect());
    }
    Some(text)
}

/// The memory that the process can have, in bytes, as far as it is known.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Limits {
    /// Above this, the kernel throttles or kills the process. Only if it is below the machine's.
    pub(super) cgroup: Option<usize>,
    /// Above this, the kernel certainly kills it, because nothing can be swapped.
    pub(super) fatal: Option<usize>,
    pub(super) machine: Option<usize>,
}

impl Limits {
    pub(super) fn now() -> Limits {
        Limits::read(&read_file)
    }

    fn read(read: Read<'_>) -> Limits {
        let info = read(Path::new("/proc/meminfo")).unwrap_or_default();
        let total = |name| {
            let total = info.lines().find_map(|line| line.strip_prefix(name))?;
            total.trim().strip_suffix(" kB")?.parse::<usize>().ok()?.checked_mul(1024)
        };
        let machine = total("MemTotal:");
        // Version 1 writes "no limit" as a number just below 2^63.
        let binds = |limit: &usize| *limit < machine.unwrap_or(1 << 62);
        // Version 2 writes "no limit" as `max`.
        let lowest = |files, parse: fn(&str) -> Option<usize>| {
            cgroup_files(read, files)?.iter().filter_map(|text| parse(text)).min().filter(binds)
        };
        let limit = |files| lowest(files, |text| text.trim().parse().ok());
        // Version 1 also tells the limits of ancestors that are not mounted.
        let inherited = lowest([None, Some(STAT)], |text| stat(text, "hierarchical_memory_limit"));
        let max = limit([Some("memory.max"), Some("memory.limit_in_bytes")]);
        let max = max.into_iter().chain(inherited).min();
        let is_fatal = |_: &usize| {
            total("SwapTotal:") == Some(0) || limit([Some("memory.swap.max"), None]) == Some(0)
        };
        let cgroup = max.into_iter().chain(limit([Some("memory.high"), None])).min();
        Limits { cgroup, fatal: max.filter(is_fatal), machine }
    }
}

/// Returns the size of the files in a directory if they are in memory, in bytes.
pub(super) fn bytes_in_memory(dir: &Path) -> usize {
    let is_tmpfs = rustix::fs::statfs(dir).is_ok_and(|it| it.f_type == TMPFS_MAGIC);
    if is_tmpfs { bytes_of_files(dir) } else { 0 }
}

/// Returns the size of the files in a directory, in bytes.
pub(super) fn bytes_of_files(dir: &Path) -> usize {
    let entries = fs::read_dir(dir).into_iter().flatten();
    entries.filter_map(|entry| usize::try_from(entry.ok()?.metadata().ok()?.len()).ok()).sum()
}

/// Returns the memory of sockets and their buffers, in bytes. Version 2 of cgroups counts it
/// against the limit. Version 1 has a separate limit for buffers.
pub(super) fn kernel_bytes() -> usize {
    read_kernel_bytes(&read_file).unwrap_or(0)
}

fn read_kernel_bytes(read: Read<'_>) -> Option<usize> {
    let own = cgroup_files(read, [Some(STAT), None])?.into_iter().next()?;
    Some(stat(&own, "sock")? + stat(&own, "slab_unreclaimable").unwrap_or(0))
}

fn stat(text: &str, name: &str) -> Option<usize> {
    text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok())
}

/// Reads a file of the process's cgroup, and then of its visible ancestors, in either version of
/// cgroups. See the kernel's `admin-guide/cgroup-v2.rst` and `admin-guide/cgroup-v1/memory.rst`.
fn cgroup_files(read: Read<'_>, [v2, v1]: [Option<&str>; 2]) -> Option<Vec<String>> {
    let groups = read(Path::new("/proc/self/cgroup"))?;
    let mounts = read(Path::new(MOUNTS))?;
    let has_memory = |list: &str| list.split(',').any(|name| name == "memory");
    // Each line is `ID:CONTROLLERS:PATH`. That of version 2 has no controllers.
    let group = |is_wanted: &dyn Fn(&str) -> bool| {
        let mut lines = groups.lines().filter_map(|line| line.split_once(':')?.1.split_once(':'));
        lines.find(|(controllers, _)| is_wanted(controllers)).map(|(_, path)| Path::new(path))
    };
    // Each line is `ID PARENT DEVICE ROOT MOUNT_POINT … - TYPE SOURCE OPTIONS`.
    let texts_of_mount = |line: &str| {
        let (mount, file_system) = line.split_once(" - ")?;
        let [_, _, _, root, point, ..] = mount.split(' ').collect::<Vec<_>>()[..] else {
            return None;
        };
        let (group, file) = match file_system.split(' ').collect::<Vec<_>>()[..] {
            ["cgroup2", ..] => (group(&str::is_empty)?, v2?),
            ["cgroup", _, options] if has_memory(options) => (group(&has_memory)?, v1?),
            _ => return None,
        };
        // A container often has only its own part of the hierarchy mounted.
        let directories = group.strip_prefix(root).ok()?.ancestors();
        let texts = directories.filter_map(|below| read(&Path::new(point).join(below).join(file)));
        // Statistics are slow to read, and those of ancestors add nothing.
        Some(Vec::from_iter(texts.take(if file == STAT { 1 } else { usize::MAX })))
    };
    Some(mounts.lines().filter_map(texts_of_mount).flatten().collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: usize = 1 << 30;
    const V2: &str = "30 25 0:26 / /c rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate";

    fn limit(groups: &str, mounts: &str, files: &[(&str, &str)]) -> Option<usize> {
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
    fn limit_of_a_parent_that_is_not_mounted_is_found_with_version_1() {
        let mounts = "40 36 0:36 /task/c /m ro - cgroup cgroup rw,memory";
        let files = [("/m/memory.stat", "rss 7\nhierarchical_memory_limit 4096")];
        assert_eq!(limit("4:memory:/task/c", mounts, &files), Some(4096));
    }

    #[test]
    fn sockets_of_the_own_cgroup_count() {
        let read = |path: &Path| {
            let text = match path.to_str()? {
                "/proc/self/cgroup" => "0::/own",
                "/proc/self/mountinfo" => V2,
                "/c/own/memory.stat" => "sock_throttled 9\nsock 300\nslab_unreclaimable 20",
                _ => "sock 9999",
            };
            Some(text.to_owned())
        };
        assert_eq!(read_kernel_bytes(&read), Some(320));
    }

    #[test]
    fn limit_above_which_the_process_is_throttled_counts_too() {
        let files = [("/c/memory.max", "3000"), ("/c/memory.high", "2000")];
        assert_eq!(limit("0::/", V2, &files), Some(2000));
    }
}
