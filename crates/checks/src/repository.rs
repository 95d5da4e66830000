//! The rule that all members see the same repository.

use etcd_api::holdfast::finding::Severity::{Failed, Warning};
use etcd_api::holdfast::{Finding, ProbeRepositoryResponse};

use crate::Topic;

/// What a member sees in its repository.
#[derive(Clone, Debug)]
pub struct Probe {
    /// The member's name.
    pub name: String,
    /// Its answer.
    pub seen: ProbeRepositoryResponse,
}

/// Judges the leader's listing, and whether other members have found its newest file.
pub fn repository(leader: &Probe, others: &[Probe]) -> Vec<Finding> {
    let mut topic = Topic { name: "backups", findings: Vec::new() };
    for Probe { name, seen } in others.iter().chain([leader]) {
        let remedy = "check its mount, its rights, its credentials and its key file";
        if !seen.fault.is_empty() {
            topic.add(Failed, format!("{name} cannot read the backups: {}", seen.fault), remedy);
        } else if seen.is_read_only {
            let message = format!("{name} cannot write to the directory of the backups");
            topic.add(Warning, message, "check its mount, its rights and the free space");
        }
    }
    let remedy = "give all members the same repository, and mount it if it is a directory; then \
                  run `holdfast backup create NAME`";
    let stored = leader.seen.stored_revision;
    if leader.seen.fault.is_empty() && leader.seen.listed_revision < stored {
        let message = format!("{} no longer finds its backups of revision {stored}", leader.name);
        topic.add(Failed, message, remedy);
    }
    for other in others.iter().filter(|it| it.seen.fault.is_empty() && !it.seen.has_file) {
        let message =
            format!("{} does not see the backups that {} stores", other.name, leader.name);
        topic.add(Failed, message, remedy);
    }
    if !others.is_empty() {
        topic.or_pass(format!("{} members see the same backups", others.len() + 1));
    }
    topic.findings
}
