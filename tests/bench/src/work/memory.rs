//! Follows the memory of processes during a load, and kills them before the machine runs out.

use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use launcher::usage;

const INTERVAL: Duration = Duration::from_millis(50);
/// Free memory below which the processes are killed, in megabytes.
const RESERVE_MEGABYTES: f64 = 3000.0;

/// Memory of some processes together.
#[derive(Debug, Default)]
pub(super) struct Course {
    /// The highest RSS of each minute, in megabytes.
    pub(super) minutes: Vec<f64>,
    /// The highest RSS of any one process, in megabytes.
    pub(super) single_peak: f64,
    pub(super) is_killed: bool,
}

impl Course {
    /// Returns the highest RSS in megabytes.
    pub(super) fn peak(&self) -> f64 {
        self.minutes.iter().copied().fold(0.0, f64::max)
    }
}

/// Does some work, and measures the processes meanwhile.
pub(super) fn during<T: Send>(processes: &[u32], work: impl FnOnce() -> T + Send) -> (T, Course) {
    thread::scope(|scope| {
        let (began, work, mut course) = (Instant::now(), scope.spawn(work), Course::default());
        while !work.is_finished() {
            let running = processes.iter().filter_map(|process| usage::memory(*process).ok());
            let each: Vec<f64> = running.map(|memory| memory.rss).collect();
            course.single_peak = each.iter().copied().fold(course.single_peak, f64::max);
            let rss: f64 = each.iter().sum();
            let is_same_minute = began.elapsed().as_secs() < 60 * course.minutes.len() as u64;
            match course.minutes.last_mut().filter(|_| is_same_minute) {
                Some(highest) => *highest = highest.max(rss),
                None => course.minutes.push(rss),
            }
            let is_short = usage::available_megabytes().is_some_and(|mb| mb < RESERVE_MEGABYTES);
            if is_short && !course.is_killed {
                let ids = processes.iter().map(u32::to_string);
                course.is_killed = Command::new("kill").arg("-KILL").args(ids).status().is_ok();
            }
            thread::sleep(INTERVAL);
        }
        (work.join().expect("the work does not panic"), course)
    })
}
