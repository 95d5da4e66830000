//! Runs the commands of scripts on an observed state.

mod adoption;
mod auth;
mod backup;
mod clients;
mod reports;
mod revert;
mod volumes;

use std::collections::BTreeMap;
use std::error::Error;
use std::fmt::Write as _;
use std::time::Duration;

use goldenscript::{Argument, Command, Context, Runner};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use planner::crd::{
    AntiAffinity, ConditionStatus, ConditionType, FollowSpec, FollowState, PasswordRef,
    RaftClusterSpec, RaftClusterStatus, Reason, Retention, SecretRef, TlsSource, TlsSpec,
    UpdateStrategy, in_bytes,
};
use planner::observed::{
    Audience, AuthReport, Child, ClusterId, Domain, ExternalCertificate, FailedStep, FollowReport,
    Health, LeaderReport, MemberId, Membership, Observed, ObservedAuth, ObservedBudget,
    ObservedChild, ObservedCluster, ObservedMember, ObservedPod, ObservedRecovery,
    ObservedStatefulSet, Ordinal, PodState, RootUser, Uid, Validity,
};
use planner::plan;
use planner::users::gate;

use crate::reference::conditions::assert_documented;
use volumes::new_volume;

/// An argument of a command: an optional key, and the value.
pub(super) type Word<'a> = (Option<&'a str>, &'a str);

fn word(argument: &Argument) -> Word<'_> {
    match argument {
        Argument::Positional(value) => (None, value),
        Argument::KeyValue(key, value) => (Some(key), value),
        other => panic!("goldenscript has a new kind of word: {other}"),
    }
}

pub(super) const CLUSTER: ClusterId = ClusterId(0xc1);

/// Version of the members, unless a script sets another. It stays when the default is raised.
const VERSION: &str = "0.1.0";

/// The report about the users of a new cluster.
const OFF: AuthReport = AuthReport { is_enabled: false, revision: 0, root: RootUser::Absent };

/// Specification and observed state.
pub(super) struct ScriptRunner {
    spec: RaftClusterSpec,
    pub(super) observed: Observed,
    /// The leader's report before `told none` removed it.
    pub(super) silenced: Option<LeaderReport>,
}

pub(super) fn id(ordinal: u32) -> MemberId {
    MemberId(0xa0 + u64::from(ordinal))
}

impl ScriptRunner {
    pub(super) fn new() -> ScriptRunner {
        let cluster = ObservedCluster {
            name: "demo".to_owned(),
            namespace: "default".to_owned(),
            uid: Uid("u".to_owned()),
            generation: 1,
            is_deleting: false,
            status: RaftClusterStatus::default(),
        };
        let observed = Observed {
            now: Timestamp::from_second(100_000).unwrap(),
            cluster,
            wanted: [(Child::PeerService, "p".to_owned())].into(),
            wanted_pods: "v1".to_owned(),
            wanted_claims: "c1".to_owned(),
            children: BTreeMap::new(),
            budget: None,
            stateful_set: None,
            pods: BTreeMap::new(),
            volumes: BTreeMap::new(),
            certificates: BTreeMap::new(),
            issued: BTreeMap::new(),
            issuer_error: None,
            clients: BTreeMap::new(),
            platform: Default::default(),
            auth: ObservedAuth { report: Some(OFF), ..ObservedAuth::default() },
            follow: None,
            adoption: None,
            backup: None,
            rehearsal: Default::default(),
            revert: Default::default(),
            problems: BTreeMap::new(),
            failures: Vec::new(),
            is_plain: None,
            recover: ObservedRecovery::default(),
            leader_report: None,
        };
        let spec = RaftClusterSpec { version: VERSION.to_owned(), ..RaftClusterSpec::default() };
        ScriptRunner { spec, observed, silenced: None }
    }

    /// Creates the objects for so many pods, all in their wanted state.
    fn objects(&mut self, replicas: u32) {
        self.spec.replicas = replicas;
        let child = ObservedChild { uid: Uid("c".to_owned()), digest: "p".to_owned() };
        self.observed.children.insert(Child::PeerService, child);
        self.observed.budget = (replicas > 1).then(|| ObservedBudget {
            uid: Uid("b".to_owned()),
            available_min: Some(replicas / 2 + 1),
        });
        self.observed.stateful_set = Some(ObservedStatefulSet {
            uid: Uid("s".to_owned()),
            digest: "v1".to_owned(),
            replicas,
            revision: Some("v1".to_owned()),
            claims: Some("c1".to_owned()),
            follows_size: true,
        });
        for ordinal in 0..replicas {
            self.observed.pods.insert(Ordinal(ordinal), self.new_pod(ordinal));
            self.observed.volumes.insert(Ordinal(ordinal), new_volume(ordinal));
        }
    }

    fn empty(&mut self, replicas: u32) {
        self.objects(replicas);
        self.observed.budget = None;
    }

    fn new_pod(&self, ordinal: u32) -> ObservedPod {
        ObservedPod {
            uid: Uid(format!("p{ordinal}")),
            is_deleting: false,
            revision: self.observed.wanted_pods.clone(),
            state: PodState::Running,
            problem: None,
            tls_error: None,
            is_node_silent: false,
            domain: Domain::Is(format!("node-{ordinal}")),
            ready_since: None,
            node: Some(format!("node-{ordinal}")),
            is_restoring: false,
            is_being_filled: false,
            has_started: true,
            data: None,
            storage: Default::default(),
            created: None,
            membership: Membership::Awaiting("no peer knows a leader".to_owned()),
        }
    }

    fn healthy(&mut self, replicas: u32) {
        self.objects(replicas);
        let mut members = BTreeMap::new();
        for ordinal in 0..replicas {
            self.serve(ordinal);
            let health = Health::Serving { lag_entries: 0, version: self.spec.version.clone() };
            members.insert(
                id(ordinal),
                ObservedMember {
                    ordinal: Some(Ordinal(ordinal)),
                    has_started: true,
                    is_learner: false,
                    health,
                },
            );
        }
        self.observed.leader_report = Some(LeaderReport {
            cluster_id: CLUSTER,
            leader: id(0),
            term: 7,
            members,
            alarm: None,
        });
        self.observed.cluster.status = plan(&self.spec, &self.observed).status;
        self.observed.cluster.status = plan(&self.spec, &self.observed).status;
    }

    /// Turns a pod into a running member with data.
    fn serve(&mut self, ordinal: u32) {
        let pod = self.observed.pods.get_mut(&Ordinal(ordinal)).unwrap();
        pod.ready_since = Some(Timestamp::UNIX_EPOCH);
        pod.membership = Membership::Member { cluster_id: CLUSTER, member_id: id(ordinal) };
        let volume = self.observed.volumes.get_mut(&Ordinal(ordinal)).unwrap();
        volume.mark.cluster_id = Some(CLUSTER);
        volume.mark.member_id = Some(id(ordinal));
    }

    fn spec(&mut self, key: &str, value: &str) {
        match key {
            "replicas" => self.spec.replicas = value.parse().unwrap(),
            "approve" if value == "proposal" => {
                self.spec.approve =
                    self.observed.cluster.status.proposal.clone().map(|found| found.id);
            }
            "approve" if value == "revert" => {
                self.spec.approve = self.observed.cluster.status.revert.clone().unwrap().id;
            }
            "approve" if value == "none" => self.spec.approve = None,
            "approve" => self.spec.approve = Some(value.to_owned()),
            "lost-pod" => self.spec.lost.push(value.to_owned()),
            "paused" => self.spec.paused = value == "yes",
            "version" => self.spec.version = value.to_owned(),
            "repair" => self.spec.repair.enabled = value == "yes",
            "budget" => self.spec.disruption_budget.enabled = value == "yes",
            "secret" => {
                let secret = SecretRef { name: value.to_owned() };
                let given =
                    TlsSource { auto: None, secret_ref: Some(secret), ..Default::default() };
                self.spec.tls = TlsSpec { client: given.clone(), peer: given };
            }
            "auth" if value == "none" => self.spec.auth = None,
            "auth" => self.spec.auth.get_or_insert_default().enabled = value == "yes",
            "password" => {
                let from = PasswordRef { name: value.to_owned(), key: "password".to_owned() };
                self.spec.auth.get_or_insert_default().root_password_secret_ref = Some(from);
            }
            "backup" => self.spec_backup(value == "yes"),
            "yaml" => self.spec_yaml(value),
            "follow" if value == "none" => self.spec.follow = None,
            "follow" => self.spec.follow = Some(FollowSpec::default()),
            "lost" => self.spec.follow.as_mut().unwrap().source_lost = value == "yes",
            "promote" => self.spec.follow.as_mut().unwrap().promote = value == "yes",
            "anti-affinity" => self.spec.scheduling.anti_affinity = AntiAffinity::Required,
            "size" => self.spec.storage.size = Quantity(value.to_owned()),
            "max-size" => self.spec.storage.max_size = Some(Quantity(value.to_owned())),
            "class" => self.spec.storage.storage_class_name = Some(value.to_owned()),
            "canary" => self.spec.update.canary_seconds = value.parse().unwrap(),
            "supervised" => self.spec.update.strategy = UpdateStrategy::Supervised,
            "when-scaled" => self.spec.storage.retention.when_scaled = retention(value),
            "when-deleted" => self.spec.storage.retention.when_deleted = retention(value),
            other => panic!("no field {other}"),
        }
    }

    fn pod(&mut self, ordinal: u32, word: &str) {
        let at = Ordinal(ordinal);
        let new = self.new_pod(ordinal);
        match word {
            "absent" => drop(self.observed.pods.remove(&at)),
            "fresh" => drop(self.observed.pods.insert(at, new)),
            word => {
                let now = self.observed.now;
                let pod = self.observed.pods.get_mut(&at).expect("the pod is there");
                match word {
                    "awaiting" => *pod = new,
                    "silent" => pod.membership = Membership::Silent,
                    "on-silent-node" => {
                        pod.is_node_silent = true;
                        pod.problem = Some(format!("node node-{ordinal} does not answer"));
                        pod.membership = Membership::Silent;
                        pod.ready_since = None;
                    }
                    "restoring" => {
                        pod.is_restoring = true;
                        pod.membership = Membership::Awaiting("restoring revision 7".to_owned());
                    }
                    "restore-failed" => {
                        pod.is_restoring = false;
                        pod.membership = Membership::Awaiting("a file is missing".to_owned());
                    }
                    "unready" => pod.ready_since = None,
                    "just-ready" => pod.ready_since = Some(now),
                    "deleting" => pod.is_deleting = true,
                    "unlabelled-node" => pod.domain = Domain::Unlabelled,
                    "same-node" => pod.domain = Domain::Is("node-0".to_owned()),
                    "distrusted" => {
                        pod.membership = Membership::Silent;
                        pod.tls_error = Some("TLS fails: not valid for demo-0".to_owned());
                    }
                    "old" => pod.revision = "v0".to_owned(),
                    "serving" => self.serve(ordinal),
                    "broken" => {
                        pod.state = PodState::Waiting("ImagePullBackOff".to_owned());
                        pod.problem = Some("ImagePullBackOff: no such image".to_owned());
                        pod.membership = Membership::Silent;
                        pod.ready_since = None;
                    }
                    other => reports::tell(pod, other, &self.spec.version),
                }
            }
        }
    }

    fn member(&mut self, ordinal: u32, (key, value): Word<'_>) {
        let health = Health::Serving { lag_entries: 0, version: self.spec.version.clone() };
        let leader_report = self.observed.leader_report.as_mut().expect("a leader answers");
        if value == "absent" {
            leader_report.members.remove(&id(ordinal));
            return;
        }
        let member = leader_report.members.entry(id(ordinal)).or_insert_with(|| ObservedMember {
            ordinal: Some(Ordinal(ordinal)),
            has_started: true,
            is_learner: false,
            health,
        });
        match (key, value) {
            (None, "silent") => member.health = Health::Silent,
            (None, "learner") => member.is_learner = true,
            (None, "voter") => member.is_learner = false,
            (None, "unstarted") => {
                member.has_started = false;
                member.health = Health::Silent;
            }
            (Some("lag"), lag) => {
                let version = self.spec.version.clone();
                member.health = Health::Serving { lag_entries: lag.parse().unwrap(), version };
            }
            (Some("version"), version) => {
                member.health = Health::Serving { lag_entries: 0, version: version.to_owned() };
            }
            other => panic!("no such member: {other:?}"),
        }
    }

    /// Sets the state of certificates that the operator does not issue: none, one that expires in
    /// some hours, or an incomplete one.
    fn issued(&mut self, word: &str) {
        let now = self.observed.now;
        let issued = match word {
            "nothing" => ExternalCertificate::Absent,
            "half" => ExternalCertificate::Flawed(
                "demo-tls".to_owned(),
                "ca.crt is missing or empty".to_owned(),
            ),
            hours => ExternalCertificate::Valid(Validity {
                not_before: now,
                not_after: now + SignedDuration::from_hours(hours.parse().unwrap()),
            }),
        };
        self.observed.issued =
            [(Audience::Peer, issued.clone()), (Audience::Client, issued)].into();
    }

    /// Sets what members report about following, or what the operator has recorded.
    fn follow(&mut self, (key, value): Word<'_>) {
        let state = |state| FollowReport {
            state,
            explanation: "a sentence".to_owned(),
            revision: 7,
            source_revision: Some(7),
            lag: Some(Duration::ZERO),
        };
        let report = &mut self.observed.follow;
        match (key, value) {
            (None, "unknown") => *report = None,
            (None, "not-following") => *report = Some(state(FollowState::NotFollowing)),
            (None, "copying") => *report = Some(state(FollowState::Copying)),
            (None, "following") => *report = Some(state(FollowState::Following)),
            (None, "cut-off") => *report = Some(state(FollowState::CutOff)),
            (None, "parted") => *report = Some(state(FollowState::Parted)),
            (None, "promoted") => *report = Some(state(FollowState::Promoted)),
            (None, "promoting") => {
                self.observed.cluster.status.follow.as_mut().unwrap().promoting = true;
            }
            (Some("lag"), seconds) => {
                let lag = seconds.parse().ok().map(Duration::from_secs);
                report.as_mut().unwrap().lag = lag;
            }
            (Some("source"), revision) => {
                report.as_mut().unwrap().source_revision = revision.parse().ok();
            }
            other => panic!("no such word about following: {other:?}"),
        }
    }

    fn lead(&mut self, ordinal: u32) {
        let leader_report = self.observed.leader_report.as_mut().unwrap();
        leader_report.leader = id(ordinal);
        leader_report.term += 1;
    }

    /// Changes the wanted pod template, and applies it.
    fn want(&mut self, digest: &str) {
        self.observed.wanted_pods = digest.to_owned();
        if let Some(set) = &mut self.observed.stateful_set {
            set.digest = digest.to_owned();
            set.revision = Some(digest.to_owned());
        }
    }

    fn unwanted_pull_secret(&mut self) {
        let child = ObservedChild { uid: Uid("r".to_owned()), digest: "r".to_owned() };
        self.observed.children.insert(Child::PullSecret, child);
    }

    /// Makes the StatefulSet as wanted. Kubernetes has not processed it yet.
    fn apply(&mut self) {
        let set = self.observed.stateful_set.as_mut().unwrap();
        set.digest.clone_from(&self.observed.wanted_pods);
        set.revision = None;
    }

    fn request_size(&mut self, ordinal: u32, size: &str) {
        let volume = self.observed.volumes.get_mut(&Ordinal(ordinal)).unwrap();
        volume.storage.requested = in_bytes(size);
    }

    /// Sets the minimum in the PodDisruptionBudget, or marks the budget as changed by others.
    fn budget(&mut self, available_min: Option<u32>) {
        self.observed.budget = Some(ObservedBudget { uid: Uid("b".to_owned()), available_min });
    }

    /// Removes the fields of the status that the first builds of version 0.1.0 did not write.
    fn earlier_status(&mut self) {
        self.observed.cluster.status.template = None;
        self.observed.cluster.status.versions.floor = None;
    }

    /// Describes the versions and the generation of the pod template in the status.
    fn versions(&self) -> String {
        let status = &self.observed.cluster.status;
        let versions = &status.versions;
        let [current, target, floor] = [&versions.current, &versions.target, &versions.floor]
            .map(|version| version.as_deref().unwrap_or("-"));
        let template = status.template.unwrap();
        format!("current {current}, target {target}, floor {floor}, template {template}\n")
    }

    fn plan(&mut self) -> String {
        let made = self.plan_after_records();
        let mut text = match &made.step {
            Some(step) => format!("step: {step}\n"),
            None => "step: none\n".to_owned(),
        };
        let status = &made.status;
        assert_documented(status);
        let leader = status.leader.as_ref().map_or("-", |leader| &leader.name);
        writeln!(text, "ready {} leader {leader}", status.ready).unwrap();
        for found in &status.conditions {
            let is_usual = match found.r#type {
                ConditionType::Ready => false,
                ConditionType::Progressing | ConditionType::Degraded | ConditionType::Stalled => {
                    found.status == ConditionStatus::False
                }
                ConditionType::Available
                | ConditionType::MembersUpdated
                | ConditionType::ScaleComplete
                | ConditionType::StorageReady
                | ConditionType::TLSReady
                | ConditionType::ClusterIDConsistent => found.status == ConditionStatus::True,
                ConditionType::AuthEnabled => found.reason == Reason::Disabled,
                ConditionType::Following
                | ConditionType::Promoted
                | ConditionType::BackupReady
                | ConditionType::Restored
                | ConditionType::Reverted
                | ConditionType::DataConsistent
                | ConditionType::ApprovalNeeded
                | ConditionType::MajorityAtRisk
                | ConditionType::NewerBackups
                | ConditionType::Adopted
                | ConditionType::FieldsIgnored => false,
            };
            if !is_usual {
                let (kind, state, reason) = (found.r#type, found.status, found.reason);
                writeln!(text, "{kind:?}={state:?} {reason:?}: {}", found.message).unwrap();
            }
        }
        if let Some(operation) = &status.operation {
            writeln!(text, "operation {:?}: {}", operation.r#type, operation.message).unwrap();
        }
        text.push_str(&self.revert_task(status));
        if let Some(follow) = &status.follow {
            let source = follow.source_revision.as_deref().unwrap_or("-");
            let lag = follow.lag.as_deref().unwrap_or("-");
            let state = follow.state;
            writeln!(text, "follow {state:?} {} of {source}, lag {lag}", follow.revision).unwrap();
        }
        for event in &made.events {
            writeln!(text, "event {:?} {event}", event.severity).unwrap();
        }
        if *status == self.observed.cluster.status {
            text.push_str("status unchanged\n");
        }
        self.observed.cluster.status = made.status;
        text
    }
}

fn retention(value: &str) -> Retention {
    if value == "delete" { Retention::Delete } else { Retention::Retain }
}

impl Runner for ScriptRunner {
    type Command = Command;

    fn run(&mut self, command: &Command, _: &Context) -> Result<String, Box<dyn Error>> {
        let words: Vec<Word<'_>> = command.args.iter().map(word).collect();
        let first = words.first().map_or("", |(_, value)| value);
        let number = || first.parse::<u32>().expect("a number comes first");
        match command.name.as_str() {
            "healthy" => self.healthy(number()),
            "empty" => self.empty(number()),
            "spec" => words.iter().for_each(|word| self.spec(word.0.unwrap_or(""), word.1)),
            "pod" => words[1..].iter().for_each(|word| self.pod(number(), word.1)),
            "volume" => words[1..].iter().for_each(|word| self.volume(number(), word.1)),
            "member" => words[1..].iter().for_each(|word| self.member(number(), *word)),
            // An operator that could not grow volumes applied the StatefulSet.
            "earlier-set" => self.observed.stateful_set.as_mut().unwrap().follows_size = false,
            "earlier-status" => self.earlier_status(),
            "request" => self.request_size(number(), words[1].1),
            "set" => self.observed.stateful_set.as_mut().unwrap().replicas = number(),
            "budget" if first == "none" => self.observed.budget = None,
            "budget" => self.budget(first.parse().ok()),
            "told" if first == "none" => self.silenced = self.observed.leader_report.take(),
            "told" => self.observed.leader_report = self.silenced.take(),
            "survivor" => self.survivor(number(), &words[1..]),
            "stored" => self.stored(first),
            "node" => self.node(number(), words[1].1),
            "recovered" => self.recovered(number()),
            "leader" => self.lead(number()),
            "wanted" => self.want(first),
            "pull-secret" => self.unwanted_pull_secret(),
            "change" => self.observed.wanted_pods = first.to_owned(),
            "apply" => self.apply(),
            "versions" => return Ok(self.versions()),
            "claims" => self.observed.wanted_claims = first.to_owned(),
            "complaint" => {
                self.observed.problems.insert(Ordinal(number()), words[1].1.to_owned());
            }
            "setback" if first == "none" => self.observed.failures.clear(),
            "setback" => {
                let (step, error) = first.split_once(": ").expect("a step and its error");
                self.observed.failures.retain(|failure| failure.step != step);
                self.observed.failures.push(FailedStep { step: step.into(), error: error.into() });
            }
            "issuer-error" => self.observed.issuer_error = Some(first.to_owned()),
            "volumes-without-tls" => self.observed.is_plain = Some(true),
            "issued" => self.issued(first),
            "auth" => words.iter().for_each(|word| self.auth(*word)),
            "user-gate" => return Ok(format!("{:?}", gate(&self.spec, &self.observed))),
            "follow" => words.iter().for_each(|word| self.follow(*word)),
            "revert" => words.iter().for_each(|word| self.revert(*word)),
            "backup" => words.iter().for_each(|word| self.backup(*word)),
            "rehearsal" => words.iter().for_each(|word| self.rehearsal(*word)),
            "client" => self.client_secret(first, words[1].1),
            "authority" => self.client_authority(first),
            "restorable" => return Ok(self.restorable()),
            "platform" => words.iter().for_each(|word| self.platform(*word)),
            "alarm" => self.alarm(first),
            "adoption" => self.adoption(first),
            "claim" => self.claim(first, words[1].1),
            "idle" => return Ok(self.plan_after_records().is_idle.to_string()),
            "founded" => self.founded(),
            "obstacle" => return Ok(self.obstacle()),
            "leads-since" => return Ok(self.leads_since()),
            "token" => return Ok(self.observed.cluster.token()),
            "forget" => self.observed.cluster.status = RaftClusterStatus::default(),
            "delete" => self.observed.cluster.is_deleting = true,
            "no-objects" => (self.observed.stateful_set, self.observed.pods) = Default::default(),
            "after" => {
                let span = SignedDuration::from_secs(i64::from(number()));
                self.observed.now = self.observed.now.checked_add(span)?;
            }
            "step" => return Ok(self.plan().lines().take(1).collect()),
            "plan" => {
                let times = if first.is_empty() { 1 } else { number() };
                return Ok((0..times).map(|_| self.plan()).last().unwrap_or_default());
            }
            other => return Err(format!("no command {other}").into()),
        }
        Ok(String::new())
    }
}
