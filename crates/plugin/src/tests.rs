//! Runs the scripts in `tests/scripts` on the objects in `tests/objects`, of which real operators
//! wrote all but `platform.yaml`.
//! `UPDATE_GOLDENFILES=1 cargo test -p plugin` records the output again.
//!
//! | command | what it does |
//! | --- | --- |
//! | `load healthy` | reads an object; the clock then stands ten minutes after its creation |
//! | `edit "spec: {paused: true}"` | merges YAML into the object |
//! | `observe` | marks the status as up to date |
//! | `status [wide]`, `json`, `list`, `backups` | prints what these commands show |
//! | `backups NAME…` | the same, if the leader finds these named backups in the repository |
//! | `sleep-warning` | prints the warning of `sleep` |
//! | `next` | prints the next step for the first problem |
//! | `sleep`, `wake [N]`, `restart`, `rests POD` | prints the change, and applies it |
//! | `restore "demo copy --at …"` | prints the warnings, and the fields that differ |
//! | `revert REVISION` or `TIME`, `recover [LOST]…` | prints the change, and follows that request |
//! | `stage`, `approve ID`, `withdraw` | the steps of the request |
//! | `guard`, `take-back [LOST]…` | checks and restores `spec.lost`; only `demo-2` answers |
//! | `check "FACTS"`, `pre "FACTS"` | checks `platform.yaml` with this YAML merged in |

use std::error::Error;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail};
use clap::Parser as _;
use goldenscript::Command;
use jiff::{SignedDuration, Timestamp};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::approval::{self, Subject};
use crate::change;
use crate::cluster::{Cluster, Proposal, RevertRequest};
use crate::findings::{self, ClusterFacts, Findings, Operator, Platform, Read};
use crate::flags::{self, Flags};
use crate::moment::Clock;
use crate::quorum::Downtime;
use crate::summary::{self, Detail, Restorable, Summary};

#[derive(Default)]
struct Runner {
    object: Value,
    subject: Option<Subject>,
}

fn directory() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests")
}

pub(crate) fn load<T: DeserializeOwned>(name: &str) -> Result<T> {
    let text = fs::read_to_string(directory().join(format!("objects/{name}.yaml")))?;
    Ok(serde_yaml::from_str(&text)?)
}

/// Applies a merge patch (RFC 7386).
pub(crate) fn merge(target: &mut Value, patch: &Value) {
    let Some(patch) = patch.as_object() else { return *target = patch.clone() };
    let mut fields = target.as_object().cloned().unwrap_or_default();
    for (name, value) in patch {
        merge(fields.entry(name).or_insert(Value::Null), value);
    }
    fields.retain(|_, value| !value.is_null());
    *target = fields.into();
}

/// Reads a fact. One that is missing could not be read.
fn fact<T: DeserializeOwned>(facts: &Value, name: &str) -> Read<T> {
    let fact = facts.get(name).ok_or("you lack the right")?;
    Ok(T::deserialize(fact).unwrap())
}

fn check(command: &str, cluster: &Cluster, changes: &str) -> Result<String> {
    let mut facts: Value = load("platform")?;
    merge(&mut facts, &serde_yaml::from_str(changes)?);
    let denied = |name: &str, rights: &[findings::Right]| {
        let denied: Vec<String> = fact(&facts, name)?;
        Ok(rights.iter().copied().filter(|right| denied.iter().any(|it| it == right.2)).collect())
    };
    let operator = |deployment| Operator {
        deployment,
        pods: Vec::new(),
        denied: denied("operatorDenied", findings::OPERATOR_RIGHTS),
    };
    let rights = if command == "pre" { findings::INSTALLER_RIGHTS } else { findings::USER_RIGHTS };
    let operators: Read<std::collections::BTreeMap<String, _>> = fact(&facts, "operators");
    let platform = Platform {
        version: fact(&facts, "version").unwrap(),
        clock: Clock { skew: SignedDuration::from_secs(fact(&facts, "skew").unwrap_or(0)) },
        kinds: fact(&facts, "kinds").unwrap(),
        nodes: fact(&facts, "nodes"),
        classes: fact(&facts, "classes"),
        corefile: fact(&facts, "corefile").ok(),
        operators: operators.map(|all| all.into_values().map(operator).collect()),
        denied: denied("denied", rights),
    };
    if command == "pre" {
        return Ok(Findings::of(findings::before_installation(&platform)).text());
    }
    let missing: Vec<String> = fact(&facts, "missing").unwrap_or_default();
    let own = ClusterFacts {
        adopted: Ok(fact(&facts, "adopted").ok()),
        pods: fact(&facts, "pods"),
        claims: fact(&facts, "claims"),
        findings: Ok(Vec::from_iter(facts["members"].as_object().into_iter().flatten().map(
            |(topic, severity)| etcd_api::holdfast::Finding {
                severity: i32::from(*severity == "failed") + 1,
                topic: topic.clone(),
                message: format!("a finding about {topic}"),
                remedy: String::new(),
            },
        ))),
        references: missing.into_iter().map(|object| (object, Ok(false))).collect(),
    };
    let namespaces = [cluster.metadata.namespace.clone()];
    let mut sections = findings::installation(&platform, &namespaces);
    sections.push(findings::cluster(cluster, &own, &platform));
    let mut findings = Findings::of(sections);
    findings.add_absence(&fact::<Vec<Value>>(&facts, "clusters"), Some(&namespaces[0]));
    Ok(format!("{}passed: {}\n", findings.text(), findings.passed))
}

fn named_backup(name: &str) -> etcd_api::holdfast::NamedBackup {
    etcd_api::holdfast::NamedBackup {
        name: name.to_owned(),
        history: 0xb1,
        revision: 2,
        size_bytes: 656,
        taken_milliseconds: 1_790_000_000_123,
        until_milliseconds: 1_820_000_000_123,
    }
}

fn restore(cluster: &Cluster, line: &str, now: Timestamp) -> Result<String> {
    let words = ["kubectl-raft", "restore"].into_iter().chain(line.split(' '));
    let flags::Command::Restore(flags) = Flags::try_parse_from(words)?.command else { bail!("?") };
    let at = flags.at.as_ref().map(|moment| moment.at(now)).transpose()?;
    let copy = change::copy(cluster, &flags, at, Some(&load::<Vec<_>>("backups")?))?;
    let (old, new) = (&cluster.object["spec"], &copy.manifest["spec"]);
    let names = [old, new].into_iter().filter_map(Value::as_object).flat_map(|spec| spec.keys());
    let names: std::collections::BTreeSet<_> = names.filter(|it| old[it] != new[it]).collect();
    let fields = names.into_iter().map(|name| format!("{name}: {}", new[name]));
    Ok(copy.warnings.iter().cloned().chain(fields).collect::<Vec<_>>().join("\n"))
}

impl Runner {
    fn execute(&mut self, name: &str, arguments: &[String]) -> Result<String> {
        let first = arguments.first().map_or("", String::as_str);
        match name {
            "load" => self.object = load(first)?,
            "edit" => merge(&mut self.object, &serde_yaml::from_str(first)?),
            "observe" => {
                let generation = self.object["metadata"]["generation"].clone();
                self.object["status"]["observedGeneration"] = generation;
            }
            _ => return self.decide(name, arguments),
        }
        Ok(String::new())
    }

    fn decide(&mut self, name: &str, arguments: &[String]) -> Result<String> {
        let first = arguments.first().map_or("", String::as_str);
        let cluster = &Cluster::read(self.object.clone(), "")?;
        let created = cluster.metadata.creation_timestamp.unwrap_or(Timestamp::UNIX_EPOCH);
        let now = created + SignedDuration::from_mins(10);
        let detail = if first == "wide" { Detail::Wide } else { Detail::Normal };
        let answering = ["demo-2".to_owned()];
        let subject = || self.subject.clone().context("nothing is requested");
        let change = match name {
            "status" => return Ok(summary::tree(&Summary::of(cluster), detail, now)),
            "next" => return Ok(Summary::of(cluster).problems[0].next.clone().unwrap_or_default()),
            "json" => return Ok(serde_json::to_string_pretty(&Summary::of(cluster))?),
            "list" => return Ok(summary::list(&[&Summary::of(cluster)], detail, now).join("\n")),
            "backups" => {
                let stored = Vec::from_iter(arguments.iter().map(|name| named_backup(name)));
                let found = Restorable::of(cluster, &load::<Vec<_>>("backups")?, &stored);
                return Ok(summary::backups(&found.context("no backups")?, detail, now));
            }
            "check" | "pre" => return check(name, cluster, first),
            "restore" => return restore(cluster, first, now),
            "stage" => return Ok(format!("{:?}", subject()?.stage(cluster)?)),
            "rests" => change::ensure_operator_rests(cluster, first).map(|()| None)?,
            "sleep-warning" => return Ok(change::sleep_warning(cluster).unwrap_or("none".into())),
            "sleep" => change::sleep(cluster)?,
            "wake" => change::wake(cluster, first.parse().ok())?,
            "restart" => Some(change::restart(cluster, Downtime::Refused, now)?),
            "revert" => {
                let time = first.parse().ok();
                let revision = time.is_none().then(|| first.to_owned());
                let request = RevertRequest {
                    time,
                    revision,
                    kubernetes_namespace: arguments.get(1).cloned(),
                    ..Default::default()
                };
                let change = approval::request_revert(cluster, &request)?;
                self.subject = Some(Subject::Revert(request));
                change
            }
            "recover" => {
                self.subject = Some(Subject::Recovery(cluster.status.cluster_id.clone()));
                approval::request_recovery(cluster, arguments, &answering)?
            }
            "approve" => {
                subject()?.approve(cluster, &Proposal { id: first.into(), text: String::new() })?
            }
            "guard" => approval::ensure_none_is_wrongly_lost(cluster, &answering).map(|()| None)?,
            "take-back" => approval::take_back(cluster, arguments),
            "withdraw" => subject()?.withdraw(cluster),
            _ => panic!("unknown command {name}"),
        };
        let Some(change) = change else { return Ok("no change".to_owned()) };
        let metadata = json!({"generation": cluster.metadata.generation + 1});
        merge(&mut self.object, &json!({"metadata": metadata, "spec": change}));
        Ok(change.to_string())
    }
}

impl goldenscript::Runner for Runner {
    type Command = Command;

    fn run(
        &mut self,
        command: &Command,
        _: &goldenscript::Context,
    ) -> Result<String, Box<dyn Error>> {
        let mut words = command.consume_args();
        let arguments = Vec::from_iter(std::iter::from_fn(|| words.next_pos().map(str::to_owned)));
        words.reject_next()?;
        Ok(self.execute(&command.name, &arguments)?)
    }
}

#[test]
fn scripts_print_what_is_recorded() {
    let scripts = fs::read_dir(directory().join("scripts")).unwrap();
    let run = |entry: std::io::Result<fs::DirEntry>| {
        goldenscript::run(&mut Runner::default(), entry.unwrap().path()).unwrap();
    };
    assert_ne!(scripts.map(run).count(), 0);
}

#[test]
fn field_that_the_api_server_drops_is_named() {
    let wanted = json!({"spec": {"revert": {"time": null, "revision": "7", "acceptLoss": true}}});
    let stored = json!({"spec": {"replicas": 3, "revert": {"revision": "7"}}});
    let dropped = change::dropped_field(&wanted, &stored);
    assert_eq!(dropped.as_deref(), Some("spec.revert.acceptLoss"));
    assert_eq!(change::dropped_field(&stored, &stored), None);
}
