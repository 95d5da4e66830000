//! Follows the machine during a long load: the CPU that the members use, and how late a thread
//! that only sleeps is woken. No server can answer more punctually than that.

use std::thread;
use std::time::{Duration, Instant};

use launcher::usage;

/// The sleeping thread is due at this interval.
const INTERVAL: Duration = Duration::from_millis(5);
/// The CPU time is read at every so many intervals.
const INTERVALS_PER_READING: u32 = 200;

/// What was seen during some work.
#[derive(Debug, Default)]
pub(super) struct Course {
    /// The delay of each wake-up, from the time at which it was due.
    delays: Vec<Duration>,
    /// CPU seconds of all processes, with the time of the reading since the beginning.
    readings: Vec<(Duration, f64)>,
}

impl Course {
    /// Returns the 99th percentile of the delays at the end of the work, in milliseconds.
    pub(super) fn delay_p99_ms(&self, last: Duration) -> Option<f64> {
        let len = usize::try_from(last.as_millis() / INTERVAL.as_millis()).ok()?;
        let mut delays = self.delays[self.delays.len().saturating_sub(len)..].to_vec();
        delays.sort_unstable();
        delays.get(delays.len() * 99 / 100).map(|delay| delay.as_secs_f64() * 1e3)
    }

    /// Returns the number of cores that the processes kept busy at the end of the work.
    pub(super) fn cores(&self, last: Duration) -> Option<f64> {
        let (end, used) = self.readings.last()?;
        let (start, before) = self.readings.iter().find(|(at, _)| *end <= *at + last)?;
        (start < end).then(|| (used - before) / end.saturating_sub(*start).as_secs_f64())
    }
}

/// Does some work, and watches the machine and the processes meanwhile.
pub(super) fn during<T: Send>(processes: &[u32], work: impl FnOnce() -> T + Send) -> (T, Course) {
    thread::scope(|scope| {
        let (began, work, mut course) = (Instant::now(), scope.spawn(work), Course::default());
        for number in (1..).take_while(|_| !work.is_finished()) {
            let due = INTERVAL * number;
            thread::sleep(due.saturating_sub(began.elapsed()));
            course.delays.push(began.elapsed().saturating_sub(due));
            if number % INTERVALS_PER_READING == 0
                && let Ok(used) = processes.iter().copied().map(usage::cpu_seconds).sum()
            {
                course.readings.push((began.elapsed(), used));
            }
        }
        (work.join().expect("the work does not panic"), course)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_end_of_the_work_counts() {
        let millis = Duration::from_millis;
        let course = Course {
            delays: [vec![millis(90); 200], vec![millis(1); 197], vec![millis(7); 3]].concat(),
            readings: vec![(millis(0), 0.0), (millis(1000), 2.0), (millis(2000), 2.5)],
        };
        assert_eq!(course.delay_p99_ms(millis(1000)), Some(7.0));
        assert_eq!(course.cores(millis(1000)), Some(0.5));
        assert_eq!(Course::default().cores(millis(1000)), None);
    }
}
