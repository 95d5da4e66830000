//! Commands of scripts about a lost majority.

use k8s_openapi::jiff::Timestamp;
use planner::observed::{BackupEnd, LogReport, MemberId, Membership, NodeState, Ordinal};

use super::runner::{CLUSTER, ScriptRunner, Word, id};

impl ScriptRunner {
    /// Sets what a survivor reports about its log.
    pub(super) fn survivor(&mut self, ordinal: u32, words: &[Word<'_>]) {
        let status = &self.observed.cluster.status.members;
        let voters = status.iter().filter_map(|member| member.member_id.as_deref());
        let mut report = LogReport {
            last: (7, 100),
            revision: 88_240,
            voters: voters.filter_map(MemberId::parse).collect(),
            has_leader: false,
            leader_heard_at: Some(Timestamp::from_second(99_990).unwrap()),
            copy_of: None,
            is_rolled_back: false,
        };
        for (key, value) in words {
            match key {
                Some("last") => report.last.1 = value.parse().unwrap(),
                Some("revision") => report.revision = value.parse().unwrap(),
                Some("copy-of") => report.copy_of = Some(format!("http://{value}:2380")),
                None if *value == "restarted" => report.leader_heard_at = None,
                None if *value == "rolled-back" => report.is_rolled_back = true,
                other => panic!("no such word about a log: {other:?}"),
            }
        }
        self.observed.recover.reports.insert(Ordinal(ordinal), report);
    }

    /// Sets what all pods report about the end of the backups.
    pub(super) fn stored(&mut self, word: &str) {
        let until = Timestamp::from_second(99_995).unwrap();
        let end = match word {
            "missing" => BackupEnd::Missing,
            "unreadable" => BackupEnd::Unreadable("no answer".to_owned()),
            "unrestorable" => BackupEnd::Unrestorable("a file is damaged".to_owned()),
            revision => BackupEnd::Stored(revision.parse().unwrap(), until),
        };
        self.observed.recover.backups =
            self.observed.pods.keys().map(|at| (*at, end.clone())).collect();
    }

    /// Sets the state of the node on which a member ran.
    pub(super) fn node(&mut self, ordinal: u32, word: &str) {
        let state = match word {
            "ready" => NodeState::Ready,
            "silent" => NodeState::Silent,
            "absent" => NodeState::Absent,
            other => panic!("no such node: {other}"),
        };
        self.observed.recover.nodes.insert(format!("node-{ordinal}"), state);
    }

    /// Describes `status.obstacle`.
    pub(super) fn obstacle(&self) -> String {
        let Some(found) = &self.observed.cluster.status.obstacle else { return "none".to_owned() };
        format!("{:?} {:?}: {}", found.reason, found.members, found.text)
    }

    /// Describes `status.leader`.
    pub(super) fn leads_since(&self) -> String {
        let leader = self.observed.cluster.status.leader.as_ref().expect("there is a leader");
        format!("{} in term {} since {}", leader.name, leader.term, leader.since.0)
    }

    /// The survivor at an ordinal has begun a new cluster.
    pub(super) fn recovered(&mut self, ordinal: u32) {
        let recovery =
            self.observed.cluster.status.recovery.clone().expect("a recovery is approved");
        let cluster_id = CLUSTER.recovered(&recovery.id);
        let pod = self.observed.pods.get_mut(&Ordinal(ordinal)).unwrap();
        pod.membership = Membership::Member { cluster_id, member_id: id(ordinal) };
        let mut leader_report = self.silenced.take().expect("there was a leader");
        leader_report.cluster_id = cluster_id;
        leader_report.leader = id(ordinal);
        leader_report.members.retain(|member, _| *member == id(ordinal));
        self.observed.leader_report = Some(leader_report);
    }
}
