//! Pictures of a comparison.

use crate::cases::{CASES, Work};
use crate::metric;
use crate::results::Run;
use crate::samples::Samples;
use crate::svg::{self, Bar, Curve};
use crate::work::LEVELS;

/// Title, case and metric of the bars in the manual's chart.
const HEADLINES: &[(&str, &str, &str)] = &[
    ("longest outage after kill -9 of the leader", "failover", "outage_p99_ms"),
    ("longest outage after SIGSTOP of the leader", "silence", "outage_p99_ms"),
    ("small cluster: bytes written", "wear", metric::DEVICE_BYTES),
    ("small cluster: CPU time when idle", "small", "idle_percent"),
    ("small cluster: peak memory", "small", "member_rss_mb"),
    ("puts, 100 clients", "tls-put-100", metric::RATE),
    ("puts, 1,536 in flight", "deep-put", metric::RATE),
    ("linearizable reads, 1,536 in flight", "deep-lin", metric::RATE),
    ("CPU time under kube-apiserver", "apiserver", metric::SERVER_CPU),
    ("memory with a million keys", "large", metric::RSS),
];

/// Draws the headline figures, each against the best of the other sides.
pub(crate) fn chart(runs: &[Run]) -> String {
    let against_best = |&(title, case, metric): &(&str, &str, &str)| {
        let best = runs.iter().find_map(|run| {
            let (subject, others) = run.sides();
            let bars =
                others.iter().filter_map(|it| bar(&run.samples, case, [it, subject], metric));
            bars.min_by(|a, b| a.value.total_cmp(&b.value))
        })?;
        Some(Bar { label: title.to_owned(), ..best })
    };
    let bars = Vec::from_iter(HEADLINES.iter().filter_map(against_best));
    svg::bars("Holdfast against etcd: above 1x is better (black: the rounds)", &bars)
}

/// Returns all pictures for which there are figures, with their file names.
pub(crate) fn plots(run: &Run) -> Vec<(String, String)> {
    let (samples, (subject, others)) = (&run.samples, run.sides());
    let mut pictures = Vec::new();
    if let Some(first) = others.first() {
        let sides = [first, subject];
        for (name, metric, title) in [
            ("rate", metric::RATE, format!("rate: {} / {}", sides[1], sides[0])),
            (
                "cpu",
                metric::SERVER_CPU,
                format!("server CPU for one request: {} / {}", sides[0], sides[1]),
            ),
        ] {
            let bars =
                Vec::from_iter(CASES.iter().filter_map(|it| bar(samples, it.name, sides, metric)));
            if !bars.is_empty() {
                let title = format!("{title} (black: the rounds)");
                pictures.push((format!("{name}.svg"), svg::bars(&title, &bars)));
            }
        }
    }
    for case in CASES {
        if let Work::Sweep { .. } = case.work {
            let curves = latencies(run, case.name);
            if !curves.is_empty() {
                let picture = svg::curves(case.title, "requests/s", "latency, ms", &curves);
                pictures.push((format!("{}.svg", case.name), picture));
            }
        }
        if let Work::Kubernetes { .. } = case.work {
            let curves = minutes(samples, subject, case.name);
            if !curves.is_empty() {
                let picture = svg::curves(case.title, "minute", "ms, GB", &curves);
                pictures.push((format!("{}.svg", case.name), picture));
            }
        }
    }
    pictures
}

/// Returns latency and memory by the minute, if the run was long enough.
fn minutes(samples: &Samples, side: &str, case: &str) -> Vec<Curve> {
    let curve = |(key, label, unit): (&str, &str, f64)| {
        let point = |minute: u32| {
            let spread = samples.spread(case, side, &format!("minute{minute:02}_{key}"))?;
            Some((f64::from(minute + 1), spread.median / unit))
        };
        Curve { label: label.to_owned(), points: (0..).map_while(point).collect() }
    };
    let kinds = [
        ("worst_ms", "p99, worst second", 1.0),
        ("median_ms", "p99, median second", 1.0),
        ("rss_mb", "RSS of all members", 1000.0),
    ];
    kinds.into_iter().map(curve).filter(|curve| curve.points.len() > 1).collect()
}

/// Returns how much better the second side is: a higher rate, or a lower cost.
fn bar(samples: &Samples, case: &str, sides: [&str; 2], metric: &str) -> Option<Bar> {
    let sides = if metric == metric::RATE { sides } else { [sides[1], sides[0]] };
    let ratio = samples.ratio(case, sides, metric)?;
    Some(Bar { label: case.to_owned(), value: ratio.median, range: (ratio.min, ratio.max) })
}

/// Returns the latency at each level of a sweep, by the rate that was reached.
fn latencies(run: &Run, case: &str) -> Vec<Curve> {
    let mut curves = Vec::new();
    for quantile in ["p99", "p50"] {
        for (side, _) in &run.setting.sides {
            let median = |key: String| Some(run.samples.spread(case, side, &key)?.median);
            let points: Vec<(f64, f64)> = LEVELS
                .iter()
                .filter_map(|level| {
                    let rate = median(format!("at{level}_rate"))?;
                    Some((rate, median(format!("at{level}_{quantile}_ms"))?))
                })
                .collect();
            if !points.is_empty() {
                curves.push(Curve { label: format!("{side}, {quantile}"), points });
            }
        }
    }
    curves
}
