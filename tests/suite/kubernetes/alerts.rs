//! Evaluates every alert with `promtool`: it fires when it should, and is quiet otherwise.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::process::Command;

use anyhow::Result;
use serde_json::{Value, json};
use tests::programs::{self, require};
use xtask::arch::Arch;
use xtask::command::on_path;
use xtask::tools::debian;

/// The cases. The file describes their form.
const CASES: &str = include_str!("alerts.txt");

/// The labels for which the cases have short names.
const LABELS: [(&str, &str); 3] = [
    ("CLUSTER", r#"namespace="shop",name="a""#),
    ("MEMBER", r#"namespace="shop",cluster="a",pod="a-0",container="holdfast""#),
    ("ETCD", r#"namespace="kube-system",pod="etcd-cp1",job="kube-etcd""#),
];

/// Number of samples of each series.
const SAMPLES: u32 = 240;

struct Case {
    title: &'static str,
    alert: &'static str,
    fires: bool,
    /// Seconds between two samples.
    interval: u32,
    series: Vec<Value>,
}

fn cases() -> Vec<Case> {
    let mut cases: Vec<Case> = Vec::new();
    for line in CASES.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let words: Vec<&str> = line.split_whitespace().collect();
        if line.starts_with(' ') {
            let with_labels =
                |text: String, (name, labels): &(&str, &str)| text.replace(name, labels);
            let series = LABELS.iter().fold(words[0].to_owned(), with_labels);
            let step = if words[1].contains('+') { "" } else { "+0" };
            let values = format!("{}{step}x{SAMPLES}", words[1]);
            let case = cases.last_mut().expect("a case comes first");
            case.series.push(json!({"series": series, "values": values}));
        } else {
            let (alert, fires) = (words[0], words[1].starts_with("fires"));
            let interval = if line.contains("for days") { 3600 } else { 60 };
            cases.push(Case { title: line, alert, fires, interval, series: Vec::new() });
        }
    }
    cases
}

/// Returns the `promtool` on `PATH`, or Debian's, which has its own package only since Debian 13.
fn promtool() -> Result<PathBuf> {
    if let Some(path) = on_path("promtool") {
        return Ok(path);
    }
    let package = debian::unpack("promtool", Arch::HOST);
    Ok(package.or_else(|_| debian::unpack("prometheus", Arch::HOST))?.root.join("usr/bin/promtool"))
}

/// Returns a rules file with only one alert, because `promtool` evaluates every rule in a file.
fn only(rules: &str, alert: &str) -> String {
    let first = format!("      - alert: Holdfast{alert}");
    let rest = rules.lines().skip_while(|line| *line != first).skip(1);
    let rest: Vec<_> = rest.take_while(|line| line.starts_with("        ")).collect();
    format!("groups:\n  - name: one\n    rules:\n{first}\n{}\n", rest.join("\n"))
}

#[cfg(feature = "all-levels")]
mod gate {
    use super::*;

    #[test]
    fn every_alert_fires_and_is_quiet() {
        let promtool = require(promtool());
        let rules = programs::workspace().join("charts/holdfast-operator/files/alerts.yaml");
        let (text, cases) = (fs::read_to_string(&rules).expect("there are rules"), cases());
        let alerts = text.lines().filter_map(|line| line.trim().strip_prefix("- alert: Holdfast"));
        let wanted: BTreeSet<_> =
            alerts.flat_map(|alert| [(alert, true), (alert, false)]).collect();
        assert_eq!(wanted, cases.iter().map(|case| (case.alert, case.fires)).collect());

        let checked = Command::new(&promtool).args(["check", "rules"]).arg(&rules).output();
        let checked = checked.expect("promtool runs");
        assert!(checked.status.success(), "{}", String::from_utf8_lossy(&checked.stderr));

        let directory = tempfile::tempdir().expect("there is a directory");
        let mut command = Command::new(promtool);
        command.args(["test", "rules"]);
        for (at, Case { title, alert, fires, interval, series }) in cases.into_iter().enumerate() {
            let firing =
                format!(r#"count(ALERTS{{alertname="Holdfast{alert}",alertstate="firing"}})"#);
            let check = json!({
                "expr": format!("{firing} or vector(0) # {title}"),
                "eval_time": format!("{}s", SAMPLES * interval),
                "exp_samples": [{"labels": "{}", "value": u8::from(fires)}],
            });
            let interval = format!("{interval}s");
            let test =
                json!({"interval": interval, "input_series": series, "promql_expr_test": [check]});
            let rules = directory.path().join(format!("{alert}.yaml"));
            fs::write(&rules, only(&text, alert)).expect("it can be written");
            let file =
                json!({"rule_files": [rules], "evaluation_interval": interval, "tests": [test]});
            let path = directory.path().join(format!("{at}.yaml"));
            fs::write(&path, file.to_string()).expect("it can be written");
            command.arg(path);
        }
        let output = command.output().expect("promtool runs");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    }
}
