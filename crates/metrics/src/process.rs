//! Metrics of this process from the kernel.

use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::sync::LazyLock;

use crate::text::{Page, Type};

/// Unit of times in `/proc`: a hundredth of a second on all platforms.
const CLOCK_TICKS_PER_SECOND: f64 = 100.0;

/// Reads the status of this process. A member does so ten times a second, so the file stays open.
fn status() -> Option<String> {
    const PATH: &str = "/proc/self/status";
    static FILE: LazyLock<Option<File>> = LazyLock::new(|| File::open(PATH).ok());
    let mut buffer = [0; 4096];
    match FILE.as_ref().and_then(|file| file.read_at(&mut buffer, 0).ok()) {
        Some(len) if len < buffer.len() => {
            Some(String::from_utf8_lossy(&buffer[..len]).into_owned())
        }
        Some(_) | None => fs::read_to_string(PATH).ok(),
    }
}

/// Metrics of this process.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Process {
    /// Processor time in user and kernel mode.
    pub(crate) cpu_seconds: f64,
    /// Start time in seconds since 1970.
    pub(crate) start_seconds: f64,
    /// Size of the address space in bytes.
    pub(crate) virtual_bytes: u64,
    /// Resident memory in bytes.
    pub(crate) resident_bytes: u64,
    /// Number of open files and sockets.
    pub(crate) open_fds: u64,
    /// Maximum number of open files and sockets.
    pub(crate) open_fds_max: u64,
    /// Number of threads.
    pub(crate) threads: u64,
    /// Bytes received by all visible network devices, except loopback.
    pub(crate) received_bytes: u64,
    /// Bytes sent by them.
    pub(crate) sent_bytes: u64,
}

impl Process {
    /// Reads the metrics. Those that the kernel does not provide are zero.
    pub fn now() -> Process {
        let read = |path: &str| fs::read_to_string(path).unwrap_or_default();
        let open_fds = fs::read_dir("/proc/self/fd").map_or(0, Iterator::count);
        let mut process = Process {
            // One of them belongs to the directory that is read here.
            open_fds: open_fds.saturating_sub(1) as u64,
            open_fds_max: open_fds_max(&read("/proc/self/limits")).unwrap_or(0),
            ..Process::default()
        };
        process.read_stat(&read("/proc/self/stat"), boot_seconds(&read("/proc/stat")));
        process.resident_bytes = Process::resident_bytes().unwrap_or(0);
        (process.received_bytes, process.sent_bytes) = network_bytes(&read("/proc/self/net/dev"));
        process
    }

    /// Reads only the resident memory in bytes, which is much cheaper than all metrics.
    #[must_use]
    pub fn resident_bytes() -> Option<u64> {
        resident_bytes(&status()?)
    }

    /// Like [`Process::resident_bytes`], without the files that the kernel can drop.
    #[must_use]
    pub fn anonymous_bytes() -> Option<u64> {
        bytes_of(&status()?, "RssAnon:")
    }

    /// Parses `/proc/self/stat` (`proc_pid_stat(5)`). Its second field, in parentheses, may contain
    /// any characters.
    fn read_stat(&mut self, stat: &str, boot_seconds: f64) {
        let Some((_, rest)) = stat.rsplit_once(") ") else { return };
        let fields: Vec<&str> = rest.split_ascii_whitespace().collect();
        // The manual numbers the fields from 1. The first two were removed above.
        let field = |number: usize| fields.get(number - 3).and_then(|text| text.parse().ok());
        let ticks = |number| field(number).unwrap_or(0_u64);
        #[expect(clippy::cast_precision_loss, reason = "ticks of centuries fit")]
        let seconds = |ticks: u64| ticks as f64 / CLOCK_TICKS_PER_SECOND;
        self.cpu_seconds = seconds(ticks(14) + ticks(15));
        self.threads = ticks(20);
        self.start_seconds = boot_seconds + seconds(ticks(22));
        self.virtual_bytes = ticks(23);
    }

    /// Adds the figures to the page.
    pub fn describe(&self, page: &mut Page) {
        page.fraction(
            "process_cpu_seconds_total",
            Type::Counter,
            "Processor time in user and kernel mode, in seconds.",
            self.cpu_seconds,
        );
        page.fraction(
            "process_start_time_seconds",
            Type::Gauge,
            "Start time of the process, in seconds since 1970.",
            self.start_seconds,
        );
        let gauges = [
            (
                "process_virtual_memory_bytes",
                "Size of the address space in bytes.",
                self.virtual_bytes,
            ),
            ("process_resident_memory_bytes", "Resident memory in bytes.", self.resident_bytes),
            ("process_open_fds", "Open files and sockets.", self.open_fds),
            ("process_max_fds", "Maximum number of open files and sockets.", self.open_fds_max),
            ("os_fd_used", "Open files and sockets.", self.open_fds),
            ("os_fd_limit", "Maximum number of open files and sockets.", self.open_fds_max),
            ("holdfast_threads", "Threads of the process.", self.threads),
        ];
        for (name, help, value) in gauges {
            page.value(name, help, value);
        }
        let receive = "Bytes received by network devices.";
        page.count("process_network_receive_bytes_total", receive, self.received_bytes);
        let transmit = "Bytes sent by network devices.";
        page.count("process_network_transmit_bytes_total", transmit, self.sent_bytes);
    }
}

fn boot_seconds(stat: &str) -> f64 {
    stat.lines()
        .find_map(|line| line.strip_prefix("btime "))
        .and_then(|text| text.trim().parse().ok())
        .unwrap_or(0.0)
}

/// Returns the resident memory from `proc_pid_status(5)`, which is in KiB. `stat` and `statm` give
/// it in pages, whose size depends on the machine.
fn resident_bytes(status: &str) -> Option<u64> {
    bytes_of(status, "VmRSS:")
}

fn bytes_of(status: &str, name: &str) -> Option<u64> {
    let line = status.lines().find_map(|line| line.strip_prefix(name))?;
    let kibibytes: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    Some(kibibytes * 1024)
}

fn open_fds_max(limits: &str) -> Option<u64> {
    let line = limits.lines().find_map(|line| line.strip_prefix("Max open files"))?;
    let soft = line.split_ascii_whitespace().next()?;
    if soft == "unlimited" { Some(u64::MAX) } else { soft.parse().ok() }
}

/// Returns the bytes received and sent by all devices except loopback.
fn network_bytes(devices: &str) -> (u64, u64) {
    let mut sum = (0, 0);
    for (name, numbers) in devices.lines().filter_map(|line| line.split_once(':')) {
        if name.trim() == "lo" {
            continue;
        }
        let numbers: Vec<u64> =
            numbers.split_ascii_whitespace().filter_map(|text| text.parse().ok()).collect();
        sum.0 += numbers.first().copied().unwrap_or(0);
        sum.1 += numbers.get(8).copied().unwrap_or(0);
    }
    sum
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stat_is_parsed_even_if_the_name_has_parentheses() {
        let mut process = Process::default();
        let stat =
            "7 (a) b (c) S 1 7 7 0 -1 4194304 100 0 0 0 150 50 0 0 20 0 12 0 500 1000000 42 1";
        process.read_stat(stat, 1_000.0);
        assert_eq!(process.cpu_seconds, 2.0);
        assert_eq!(process.threads, 12);
        assert_eq!(process.start_seconds, 1_005.0);
        assert_eq!(process.virtual_bytes, 1_000_000);
    }

    #[test]
    fn memory_limits_and_devices_are_read() {
        // From a kernel with pages of 64 KiB.
        let status = "VmHWM:\t    1472 kB\nVmRSS:\t    1408 kB\nRssAnon:\t      64 kB\n";
        assert_eq!(resident_bytes(status), Some(22 * 64 * 1024));
        let limits = "Limit  Soft Limit  Hard Limit  Units\nMax open files  1024  4096  files\n";
        assert_eq!(open_fds_max(limits), Some(1024));
        let devices = "x|y\n lo: 9 9 9 9 9 9 9 9 9 9\n eth0: 5 1 0 0 0 0 0 0 6 1\n \
                       eth1:1 0 0 0 0 0 0 0 2 0\n";
        assert_eq!(network_bytes(devices), (6, 8));
    }

    #[test]
    fn this_process_has_memory_and_started_in_the_past() {
        let process = Process::now();
        assert!(process.resident_bytes > 0 && process.open_fds > 0 && process.threads > 0);
        assert!(1.6e9 < process.start_seconds, "{process:?}");
    }
}
