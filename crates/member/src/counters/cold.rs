//! Metrics of the values that are read from the disk for clients.

use std::time::Duration;

use metrics::{Counter, Histogram, Page, Unit};

/// Metrics of cold reads.
#[derive(Debug)]
pub struct ColdMetrics {
    values: Counter,
    bytes: Counter,
    failures: Counter,
    /// Time for one batch, with the wait for a thread.
    duration: Histogram,
}

impl Default for ColdMetrics {
    fn default() -> ColdMetrics {
        ColdMetrics {
            values: Counter::default(),
            bytes: Counter::default(),
            failures: Counter::default(),
            duration: Histogram::doubling(Unit::Seconds, 0.0001, 16),
        }
    }
}

impl ColdMetrics {
    /// Records a batch of values that was read.
    pub(crate) fn on_read(&self, values: usize, bytes: usize, duration: Duration) {
        self.values.add(values as u64);
        self.bytes.add(bytes as u64);
        self.duration.observe(duration);
    }

    /// Records a batch that could not be read.
    pub(crate) fn on_failure(&self) {
        self.failures.increment();
    }

    /// Returns the number of values that were read.
    #[must_use]
    pub fn values(&self) -> u64 {
        self.values.value()
    }

    /// Adds the metrics to the page.
    pub fn describe(&self, page: &mut Page) {
        let help =
            "Values that were read from the disk for clients, because they were not in memory.";
        page.counter("holdfast_cold_read_values_total", help, &self.values);
        let help = "Bytes that were read from the disk to be sent to clients.";
        page.counter("holdfast_cold_read_bytes_total", help, &self.bytes);
        let help = "Batches of values for clients that could not be read from the disk.";
        page.counter("holdfast_cold_read_failures_total", help, &self.failures);
        let help = "Time to read a batch of values from the disk for a client, including the \
                    wait, in seconds.";
        page.histogram("holdfast_cold_read_duration_seconds", help, &self.duration);
    }
}
