//! Prometheus' text format.

use std::fmt::Write;

use crate::cell::{Counter, Gauge, Histogram};

/// A metrics page under construction.
#[derive(Debug, Default)]
pub struct Page {
    text: String,
}

/// Type of a metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Type {
    /// A number that only increases.
    Counter,
    /// A number that can increase and decrease.
    Gauge,
    /// Observations by bucket.
    Histogram,
}

/// Labels of a series.
pub type Labels<'a> = &'a [(&'a str, &'a str)];

impl Page {
    /// Returns the text of the page.
    #[must_use]
    pub fn into_text(self) -> String {
        self.text
    }

    /// Starts a metric. Its series must follow.
    pub fn family(&mut self, name: &str, metric: Type, help: &str) {
        let metric = match metric {
            Type::Counter => "counter",
            Type::Gauge => "gauge",
            Type::Histogram => "histogram",
        };
        self.line(format_args!("# HELP {name} {help}"));
        self.line(format_args!("# TYPE {name} {metric}"));
    }

    /// Adds a series to the current metric.
    pub fn series(&mut self, name: &str, labels: Labels<'_>, value: u64) {
        let labels = braced(labels, None);
        self.line(format_args!("{name}{labels} {value}"));
    }

    /// Adds a histogram to the current metric.
    pub fn buckets(&mut self, name: &str, labels: Labels<'_>, histogram: &Histogram) {
        let scale = histogram.unit().scale();
        #[expect(clippy::cast_precision_loss, reason = "the format has no other numbers")]
        let shown = |kept: u64| number(kept as f64 / scale);
        let (buckets, count, sum) = histogram.read();
        for (bound, below) in buckets {
            let labels = braced(labels, Some(&shown(bound)));
            self.line(format_args!("{name}_bucket{labels} {below}"));
        }
        let infinite = braced(labels, Some("+Inf"));
        let labels = braced(labels, None);
        self.line(format_args!("{name}_bucket{infinite} {count}"));
        self.line(format_args!("{name}_sum{labels} {}", shown(sum)));
        self.line(format_args!("{name}_count{labels} {count}"));
    }

    /// Adds a counter without labels.
    pub fn counter(&mut self, name: &str, help: &str, counter: &Counter) {
        self.count(name, help, counter.value());
    }

    /// Adds a counter with this value, without labels.
    pub fn count(&mut self, name: &str, help: &str, value: u64) {
        self.family(name, Type::Counter, help);
        self.series(name, &[], value);
    }

    /// Adds a gauge without labels.
    pub fn gauge(&mut self, name: &str, help: &str, gauge: &Gauge) {
        self.value(name, help, gauge.value());
    }

    /// Adds a gauge with this value, without labels.
    pub fn value(&mut self, name: &str, help: &str, value: u64) {
        self.family(name, Type::Gauge, help);
        self.series(name, &[], value);
    }

    /// Adds a metric with a fractional value, without labels.
    pub fn fraction(&mut self, name: &str, metric: Type, help: &str, value: f64) {
        self.family(name, metric, help);
        self.line(format_args!("{name} {}", number(value)));
    }

    /// Adds a histogram without labels.
    pub fn histogram(&mut self, name: &str, help: &str, histogram: &Histogram) {
        self.family(name, Type::Histogram, help);
        self.buckets(name, &[], histogram);
    }

    fn line(&mut self, line: std::fmt::Arguments<'_>) {
        writeln!(self.text, "{line}").expect("writing to a string cannot fail");
    }
}

/// Formats labels in braces, with the bound of a bucket last. Returns an empty text if there are
/// none.
fn braced(labels: Labels<'_>, bound: Option<&str>) -> String {
    let bound = bound.map(|bound| ("le", bound));
    let labels: Vec<String> = labels
        .iter()
        .copied()
        .chain(bound)
        .map(|(name, value)| format!("{name}=\"{}\"", escaped(value)))
        .collect();
    if labels.is_empty() { String::new() } else { format!("{{{}}}", labels.join(",")) }
}

fn escaped(value: &str) -> String {
    value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n")
}

/// Formats a number like Go, with an exponent from a million on, so that the bounds of buckets have
/// exactly etcd's text.
fn number(value: f64) -> String {
    if value < 1e6 && (1e-4 <= value || value == 0.0) {
        return value.to_string();
    }
    let text = format!("{value:e}");
    let (digits, exponent) = text.split_once('e').unwrap_or((&text, "0"));
    let (sign, exponent) = match exponent.strip_prefix('-') {
        Some(exponent) => ('-', exponent),
        None => ('+', exponent),
    };
    format!("{digits}e{sign}{exponent:0>2}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cell::Unit;

    #[test]
    fn numbers_are_written_as_go_writes_them() {
        for (value, text) in [
            (0.0, "0"),
            (0.001, "0.001"),
            (8.192, "8.192"),
            (819_200.0, "819200"),
            (1_048_576.0, "1.048576e+06"),
            (1.7e9, "1.7e+09"),
            (0.000_05, "5e-05"),
            (0.000_1, "0.0001"),
        ] {
            assert_eq!(number(value), text);
        }
    }

    #[test]
    fn a_page_has_help_type_and_series() {
        let histogram = Histogram::doubling(Unit::Seconds, 0.001, 2);
        histogram.observe_number(1_500_000);
        let mut page = Page::default();
        page.value("a", "How much.", 7);
        page.histogram("b", "How long.", &histogram);
        page.family("c", Type::Counter, "How often.");
        page.series("c", &[("of", "a \"b\"\\")], 1);
        assert_eq!(
            page.into_text(),
            "# HELP a How much.\n# TYPE a gauge\na 7\n\
             # HELP b How long.\n# TYPE b histogram\n\
             b_bucket{le=\"0.001\"} 0\nb_bucket{le=\"0.002\"} 1\nb_bucket{le=\"+Inf\"} 1\n\
             b_sum 0.0015\nb_count 1\n\
             # HELP c How often.\n# TYPE c counter\nc{of=\"a \\\"b\\\"\\\\\"} 1\n"
        );
    }
}
