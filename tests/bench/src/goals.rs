//! Performance goals: ratios to etcd, or absolute limits.

use crate::metric;
use crate::samples::Samples;

/// A goal.
pub(super) struct Goal {
    pub(super) title: &'static str,
    pub(super) case: &'static str,
    pub(super) metric: &'static str,
    pub(super) must: Must,
}

/// Condition for a figure.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Must {
    /// Ratio of medians: the second side's divided by the first's.
    RatioAtLeast(f64),
    RatioAtMost(f64),
    /// Limit for the second side's worst round.
    AtMost(f64),
}

/// Result of checking a goal.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Verdict {
    Met,
    /// The goal was missed by this factor.
    Missed(f64),
    /// There are no figures for it.
    NotMeasured,
}

/// All goals.
pub(super) const GOALS: &[Goal] = &[
    at_least("TLS: put, 100 clients", "tls-put-100", metric::RATE, 6.0),
    at_least("TLS: put, 1000 clients", "tls-put-1000", metric::RATE, 7.0),
    at_least("TLS: linearizable range", "tls-lin", metric::RATE, 6.0),
    at_least("TLS: txn of 1 put", "tls-txn", metric::RATE, 6.0),
    at_least("TLS: lease keepalive", "tls-keepalive", metric::RATE, 4.0),
    at_most("TLS: server CPU per put", "tls-put-100", metric::SERVER_CPU, 0.1),
    at_least("slow disks: put, 100 clients", "slow-100", metric::RATE, 10.0),
    at_least("slow disks: put, 1000 clients", "slow-1000", metric::RATE, 10.0),
    limit("slow disks: reads beside puts, p99", "slow-100", "read_p99_ms", 1.0),
    limit("leader's disk stalls: puts, p99", "stall", "put_p99_ms", 20.0),
    limit("leader's disk stalls: reads, p99", "stall", "read_p99_ms", 20.0),
    limit("flood of lists: small puts, p99", "flood-lists", "put_p99_ms", 20.0),
    limit("flood of lists: keepalives, p99", "flood-lists", "keepalive_p99_ms", 20.0),
    at_most("flood of lists: highest RSS", "flood-lists", "peak_rss_mb", 1.0),
    limit("flood of values: small puts, p99", "flood-values", "put_p99_ms", 20.0),
    limit("flood of values: keepalives, p99", "flood-values", "keepalive_p99_ms", 20.0),
    at_most("flood of values: highest RSS", "flood-values", "peak_rss_mb", 1.0),
    limit("unread watches: small puts, p99", "flood-watches", "put_p99_ms", 20.0),
    limit("unread watches: keepalives, p99", "flood-watches", "keepalive_p99_ms", 20.0),
    at_most("unread watches: highest RSS", "flood-watches", "peak_rss_mb", 1.0),
    limit("5,000 nodes: renewals, p99", "nodes-5k", metric::P99, 10.0),
    limit("25,000 nodes: renewals, p99", "nodes-25k", metric::P99, 10.0),
    limit("100,000 nodes, 1 member: renewals, p99", "nodes-alone", metric::P99, 10.0),
    limit("100,000 nodes: renewals, p99", "nodes-100k", metric::P99, 10.0),
    limit("100,000 nodes for an hour: renewals, p99", "nodes-hour", metric::P99, 10.0),
    limit("100,000 nodes for an hour, 1 member: p99", "nodes-alone-hour", metric::P99, 10.0),
    // Keys and values have 1.44 GB, and the goal is 1 GB/s.
    limit("5 M keys: start", "feed", "restart_s", 1.44),
    limit("5 M keys: snapshot to a member", "feed", "feed_s", 1.44),
    limit("5 M keys: p99 of puts meanwhile / quiet", "feed", "feed_factor", 1.2),
    limit("5 M keys: RSS / keys and values", "feed", "memory_factor", 1.2),
    at_least("put, 3 members, 100 clients", "put-3-100", metric::RATE, 3.0),
    at_least("put, 3 members, 1000 clients", "put-3-1000", metric::RATE, 2.5),
    at_least("put, 3 members, 1 client", "put-3-1", metric::RATE, 1.7),
    at_least("put, 1 member, 1 client", "put-1-1", metric::RATE, 1.6),
    at_least("put, 1 member, 100 clients", "put-1-100", metric::RATE, 2.5),
    at_least("put, 1 member, 1000 clients", "put-1-1000", metric::RATE, 2.5),
    at_most("server CPU per put, 3 members", "put-3-100", metric::SERVER_CPU, 0.25),
    at_least("serializable range, 1 member", "ser-1-100", metric::RATE, 1.8),
    at_least("serializable range, 3 members", "ser-3-100", metric::RATE, 1.8),
    at_most("server CPU per serializable range", "ser-1-100", metric::SERVER_CPU, 0.25),
    at_least("linearizable range, 3 members", "lin-3-100", metric::RATE, 2.2),
    at_most("range limit=100 over 1 M keys", "large", "limit100_ms", 0.01),
    at_most("range count-only over 1 M keys", "large", "count_ms", 0.01),
    at_least("txn of 1 put, 3 members", "txn-put-3-100", metric::RATE, 3.0),
    at_least("watch, 1000 watchers, events", "events", metric::RATE, 1.4),
    at_most("server CPU per event", "watch-1", metric::SERVER_CPU, 0.25),
    at_least("lease keepalive, 1 member", "keepalive-1", metric::RATE, 1.6),
    at_least("lease keepalive, 3 members", "keepalive-3", metric::RATE, 1.6),
    at_most("server CPU per keepalive", "keepalive-1", metric::SERVER_CPU, 1.0 / 3.0),
    at_most("RSS at 1 M keys", "large", metric::RSS, 0.9),
    at_most("device bytes per put, 3 members", "put-3-100", metric::DEVICE_BYTES, 0.6),
    at_most("device bytes per put, 1 member", "put-1-100", metric::DEVICE_BYTES, 0.6),
    at_most("restart with 1 M keys", "large", "restart_s", 1.0 / 3.0),
    at_most("restart with 1 M keys after kill -9", "large", "crash_restart_s", 1.0 / 3.0),
    limit("outage after kill -9 of the leader, p99", "failover", "outage_p99_ms", 500.0),
    limit("outage after SIGSTOP of the leader, p99", "silence", "outage_p99_ms", 1000.0),
    limit("p99.9 of put during compactions / quiet", "disturbed", "compaction_factor", 1.2),
    limit("memory per idle connection that watches", "idle", "connection_kb", 12.0),
];

const fn limit(title: &'static str, case: &'static str, metric: &'static str, most: f64) -> Goal {
    Goal { title, case, metric, must: Must::AtMost(most) }
}

const fn at_least(
    title: &'static str,
    case: &'static str,
    metric: &'static str,
    ratio: f64,
) -> Goal {
    Goal { title, case, metric, must: Must::RatioAtLeast(ratio) }
}

const fn at_most(
    title: &'static str,
    case: &'static str,
    metric: &'static str,
    ratio: f64,
) -> Goal {
    Goal { title, case, metric, must: Must::RatioAtMost(ratio) }
}

impl Goal {
    /// Checks the goal for the second of `sides`, compared with the first.
    pub(super) fn judge(&self, samples: &Samples, sides: [&str; 2]) -> Verdict {
        let ratio = samples.ratio(self.case, sides, self.metric).map(|ratio| ratio.median);
        let worst = samples.spread(self.case, sides[1], self.metric).map(|spread| spread.max);
        let (factor, is_met) = match (self.must, ratio, worst) {
            (Must::RatioAtLeast(must), Some(ratio), _) => (must / ratio, ratio >= must),
            (Must::RatioAtMost(must), Some(ratio), _) => (must / ratio, ratio <= must),
            (Must::AtMost(must), _, Some(worst)) => (must / worst, worst <= must),
            (Must::RatioAtLeast(_) | Must::RatioAtMost(_), None, _)
            | (Must::AtMost(_), _, None) => return Verdict::NotMeasured,
        };
        if is_met { Verdict::Met } else { Verdict::Missed(factor) }
    }

    /// Formats the goal for the report.
    pub(super) fn shown(&self) -> String {
        let unit = metric::find(self.metric).map_or(metric::Unit::Count, |metric| metric.unit);
        match self.must {
            Must::RatioAtLeast(must) => format!("≥ {}x", metric::significant(must)),
            Must::RatioAtMost(must) => format!("≤ {}x", metric::significant(must)),
            Must::AtMost(must) => format!("≤ {}", unit.show(must)),
        }
    }
}

impl Verdict {
    /// Formats the verdict for the report.
    pub(super) fn shown(self) -> String {
        match self {
            Verdict::Met => "met".to_owned(),
            Verdict::Missed(factor) => {
                format!(
                    "**missed**, by a factor of {}",
                    metric::significant(factor.max(1.0 / factor))
                )
            }
            Verdict::NotMeasured => "not measured".to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cases;
    use crate::samples::tests::sample;

    #[test]
    fn goals_name_cases_and_metrics_that_exist() {
        for goal in GOALS {
            assert!(cases::find(goal.case).is_some(), "{} has an unknown case", goal.title);
            assert!(metric::find(goal.metric).is_some(), "{} has an unknown metric", goal.title);
        }
    }

    #[test]
    fn goal_is_judged_by_the_ratio_or_by_the_worst_round() {
        let mut samples = Samples::default();
        for (round, outage) in [(1, 300.0), (2, 1000.0)] {
            samples.add(sample("put-3-100", "etcd", round, &[("rate", 10.0)]));
            samples.add(sample("put-3-100", "ours", round, &[("rate", 20.0)]));
            samples.add(sample("failover", "ours", round, &[("outage_p99_ms", outage)]));
        }
        let judged = |title: &str| {
            let goal = GOALS.iter().find(|goal| goal.title.starts_with(title)).unwrap();
            goal.judge(&samples, ["etcd", "ours"])
        };
        assert_eq!(judged("put, 3 members, 100"), Verdict::Missed(1.5));
        assert_eq!(judged("outage"), Verdict::Missed(0.5));
        assert_eq!(judged("txn"), Verdict::NotMeasured);
        assert_eq!(Verdict::Missed(0.5).shown(), "**missed**, by a factor of 2.00");
    }
}
