//! Processor time and memory of processes, from the kernel.

use std::fs;

use anyhow::{Context, Result};

/// Linux reports CPU time in hundredths of a second.
const TICKS_PER_SECOND: f64 = 100.0;

/// Returns the CPU time of a process and its threads, user and system, in seconds.
pub fn cpu_seconds(process: u32) -> Result<f64> {
    let path = format!("/proc/{process}/stat");
    let text = fs::read_to_string(&path).with_context(|| format!("cannot read {path}"))?;
    stat_ticks(&text, [14, 15]).with_context(|| format!("cannot parse {path}"))
}

/// Returns the CPU time of all children that have ended and were waited for.
pub fn children_cpu_seconds() -> Result<f64> {
    let path = "/proc/self/stat";
    let text = fs::read_to_string(path).with_context(|| format!("cannot read {path}"))?;
    stat_ticks(&text, [16, 17]).with_context(|| format!("cannot parse {path}"))
}

/// Returns the sum of two fields in seconds. Fields are numbered from 1, as in proc(5).
fn stat_ticks(text: &str, fields: [usize; 2]) -> Option<f64> {
    // Field 2 is the program's name. It may contain anything, and ends with the last parenthesis.
    let (_, after_name) = text.rsplit_once(") ")?;
    let words: Vec<&str> = after_name.split(' ').collect();
    let mut ticks = 0;
    for field in fields {
        ticks += words.get(field - 3)?.trim().parse::<u64>().ok()?;
    }
    Some(ticks as f64 / TICKS_PER_SECOND)
}

/// Physical memory of a process, in megabytes (10^6 bytes).
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Memory {
    /// All of it.
    pub rss: f64,
    /// The most that it has been.
    pub peak: f64,
    /// The part that no file backs.
    pub anonymous: f64,
    /// The part that files back.
    pub file: f64,
}

/// Returns the current memory of a process.
pub fn memory(process: u32) -> Result<Memory> {
    let path = format!("/proc/{process}/status");
    let text = fs::read_to_string(&path).with_context(|| format!("cannot read {path}"))?;
    let megabytes = |name| {
        let value =
            kibibytes(&text, name).with_context(|| format!("cannot find {name} in {path}"))?;
        Ok::<f64, anyhow::Error>(value * 1024.0 / 1e6)
    };
    Ok(Memory {
        rss: megabytes("VmRSS:")?,
        peak: megabytes("VmHWM:")?,
        anonymous: megabytes("RssAnon:")?,
        file: megabytes("RssFile:")?,
    })
}

/// Returns the memory that the machine can still give to processes, in megabytes.
pub fn available_megabytes() -> Option<f64> {
    let text = fs::read_to_string("/proc/meminfo").ok()?;
    Some(kibibytes(&text, "MemAvailable:")? * 1024.0 / 1e6)
}

/// Returns the number after `name` in a file such as `status` or `meminfo`.
pub fn kibibytes(text: &str, name: &str) -> Option<f64> {
    text.lines()
        .find_map(|line| line.strip_prefix(name)?.trim().strip_suffix("kB")?.trim().parse().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cpu_time_is_found_behind_a_name_with_blanks() {
        let text = "7 (a ) b) S 1 7 7 0 -1 4194560 100 0 0 0 120 30 5 6 20 0 9 0 1 2 3";
        assert_eq!(stat_ticks(text, [14, 15]), Some(1.5));
        assert_eq!(stat_ticks(text, [16, 17]), Some(0.11));
    }

    #[test]
    fn memory_is_read_in_kibibytes() {
        assert_eq!(kibibytes("VmRSS:\t  2048 kB\nRssAnon: 1 kB\n", "VmRSS:"), Some(2048.0));
        assert_eq!(kibibytes("VmRSS:\t  2048 kB\n", "RssFile:"), None);
    }
}
