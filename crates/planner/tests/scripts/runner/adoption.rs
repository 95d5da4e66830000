//! The command about an adopted etcd.

use planner::adopt::objects::{MARK, Objects};
use planner::adopt::upkeep::{Answer, Evidence};
use planner::observed::ObservedAdoption;
use serde_json::json;

use super::ScriptRunner;

impl ScriptRunner {
    /// Sets what an etcd of one pod does, whose name leads to this cluster.
    pub(super) fn adoption(&mut self, word: &str) {
        let answers = match word {
            "stopped" | "unmarked" => Vec::new(),
            "silent" => vec![Answer::Silent("no answer".to_owned())],
            "open" => vec![Answer::Open],
            "empty" => vec![Answer::Empty],
            "written" => vec![Answer::Written],
            "unreadable" => return self.observed.adoption = Some(Err("forbidden".to_owned())),
            other => panic!("no such adoption: {other}"),
        };
        let labels = (word != "unmarked").then(|| json!({MARK: "demo"}));
        let pods = vec![json!({"metadata": {"name": "etcd-0"}}); usize::from(word != "stopped")];
        let objects = json!({
            "spec": {"statefulSet": "etcd", "pods": ["etcd-0"], "headlessService": "all",
                "port": 1},
            "cluster": "demo",
            "own": {"spec": {"clusterIP": "10.0.0.1"}},
            "set": {"metadata": {"name": "etcd", "labels": labels},
                "spec": {"replicas": pods.len()}},
            "pods": pods,
            "services": [{"metadata": {"name": "all", "labels": {MARK: "demo"}}}],
        });
        let mut objects: Objects = serde_json::from_value(objects).unwrap();
        objects.slices.extend(objects.slice());
        self.spec.adoption = Some(objects.spec.clone());
        let before = self.observed.cluster.status.adopted_source;
        let evidence = Some(Evidence { answers, before, ..Evidence::default() });
        self.observed.adoption = Some(Ok(Box::new(ObservedAdoption { objects, evidence })));
    }
}
