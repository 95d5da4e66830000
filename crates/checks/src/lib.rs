//! The rules by which `holdfast check`, `status`, `kubectl raft check` and the live page judge a
//! cluster. They are pure functions of what the members tell.
//!
//! A finding has failed if the cluster does not do what was asked of it, or is about to stop doing
//! so. A topic passes only if some member has told enough to judge it.
//!
//! Start at [`judge`], which has one rule for each topic.

mod peer_urls;
mod repository;
mod resources;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use etcd_api::holdfast::finding::Severity::{self, Failed, Passed, Warning};
use etcd_api::holdfast::{
    Comparison, ComparisonVerdict, Finding, FollowState, MemberOverview, MemberState,
    OverviewResponse, Reach,
};

pub use peer_urls::PEER_URLS;
pub use repository::{Probe, repository};
pub use resources::{ClientCertificate, certificate};

/// Number of entries from which on a member counts as behind the leader.
const LAG_ENTRIES: u64 = 50_000;

/// A member that has waited this long for its disk is of no use to a majority, in seconds.
const HUNG_SECONDS: u64 = 5;

/// Creates a finding.
pub fn finding(
    severity: Severity,
    topic: &str,
    message: impl Into<String>,
    remedy: &str,
) -> Finding {
    Finding {
        severity: severity.into(),
        topic: topic.into(),
        message: message.into(),
        remedy: remedy.into(),
    }
}

/// Applies all rules.
pub fn judge(overview: &OverviewResponse) -> Vec<Finding> {
    type Rule = fn(&Cluster<'_>, &mut Topic);
    let rules: [(&str, Rule); 10] = [
        ("quorum", quorum),
        (PEER_URLS, peer_urls::peer_urls),
        ("data", data),
        ("backups", backups),
        ("certificates", resources::certificates),
        ("space", resources::space),
        ("memory", resources::memory),
        ("clocks", resources::clocks),
        ("versions", versions),
        ("following", following),
    ];
    let apply = |(name, rule): (_, Rule)| {
        let mut topic = Topic { name, findings: Vec::new() };
        rule(&Cluster(overview), &mut topic);
        topic.findings
    };
    rules.into_iter().flat_map(apply).collect()
}

/// Judges authentication. Only a certificate for `root` shows that the cluster should have users.
pub fn users(is_enabled: bool, user_of_certificate: Option<&str>) -> Option<Finding> {
    let message = "authentication is off, so every client certificate has all rights";
    (!is_enabled && user_of_certificate == Some("root"))
        .then(|| finding(Warning, "users", message, "run `holdfast auth enable --add-root`"))
}

/// Judges what members, each with its name, say about other data, other histories and other
/// clusters. That holds even if they do not belong to one cluster.
pub fn differences(told: &[(String, &Comparison)]) -> Vec<Finding> {
    let mut topic = Topic { name: "data", findings: Vec::new() };
    for (name, comparison) in told.iter().filter(|(_, comparison)| comparison.differs()) {
        let remedy = "save a snapshot of it, and see \"If members differ\" and \"Split brain\" \
                      in the manual";
        topic.add(Failed, format!("{name}: {}", comparison.text), remedy);
    }
    let split_brains = told.iter().map(|(_, comparison)| &comparison.split_brain);
    for split_brain in BTreeSet::from_iter(split_brains.filter(|text| !text.is_empty())) {
        let remedy = "decide which cluster to keep, save a snapshot of the other, and stop all its \
                      members; see \"Split brain\" in the manual";
        topic.add(Failed, split_brain, remedy);
    }
    let warnings = told.iter().map(|(_, comparison)| &comparison.warning);
    for warning in BTreeSet::from_iter(warnings.filter(|text| !text.is_empty())) {
        topic.add(Warning, warning, "see \"If members differ\" and \"Split brain\" in the manual");
    }
    topic.findings
}

/// The findings of one rule.
struct Topic {
    name: &'static str,
    findings: Vec<Finding>,
}

impl Topic {
    fn add(&mut self, severity: Severity, message: impl Into<String>, remedy: &str) {
        self.findings.push(finding(severity, self.name, message, remedy));
    }

    /// Says that all is well, unless something was found.
    fn or_pass(&mut self, message: impl Into<String>) {
        if self.findings.is_empty() {
            self.add(Passed, message, "");
        }
    }
}

struct Cluster<'o>(&'o OverviewResponse);

fn name(member: &MemberOverview) -> String {
    if member.name.is_empty() { format!("{:x}", member.id) } else { member.name.clone() }
}

fn listed(names: impl Iterator<Item = String>) -> Option<String> {
    Some(Vec::from_iter(BTreeSet::from_iter(names)).join(", ")).filter(|all| !all.is_empty())
}

impl Cluster<'_> {
    fn states(&self) -> impl Iterator<Item = (String, &MemberState)> {
        self.0.members.iter().filter_map(|member| Some((name(member), member.state.as_ref()?)))
    }

    /// Returns the leader of the highest term in which a member knows one.
    fn leader(&self) -> Option<&MemberOverview> {
        let knowing = self.states().map(|(_, state)| state).filter(|state| state.leader != 0);
        let id = knowing.max_by_key(|state| state.term)?.leader;
        self.0.members.iter().find(|member| member.id == id)
    }

    /// Returns whether a member runs a version before 0.3.0.
    fn has_member_that_cannot_compare(&self) -> bool {
        self.0.members.iter().any(|member| member.reach() == Reach::OlderVersion)
            || self.states().any(|(_, state)| state.comparison.is_none())
    }

    fn has_alarm(&self, name: &str) -> bool {
        self.0.alarms.iter().any(|alarm| alarm.name == name)
    }
}

fn quorum(cluster: &Cluster<'_>, topic: &mut Topic) {
    let answers = |it: &&MemberOverview| it.state.is_some() || it.reach() == Reach::OlderVersion;
    let voters = Vec::from_iter(cluster.0.members.iter().filter(|member| !member.is_learner));
    let (all, present) = (voters.len(), voters.iter().copied().filter(answers).count());
    // A member that was added gets its vote only once it runs, so a leader does not need it yet.
    let started = voters.iter().filter(|voter| voter.has_started).count();
    let leader = cluster.leader().filter(|_| started / 2 < present);
    if leader.is_none() {
        let remedy = "start the missing members, and check the network and the certificates \
                      between them; if their disks are lost, recover from a survivor or backups; \
                      if all addresses are new, run `holdfast recover --addresses`";
        topic.add(Failed, format!("no leader is known: {present} of {all} voters answer"), remedy);
    }
    let followers = leader.and_then(|it| it.state.as_ref()).map_or(&[][..], |it| &it.followers);
    for member in &cluster.0.members {
        let (name, severity) = (name(member), if member.is_learner { Warning } else { Failed });
        let lag = followers.iter().find(|it| it.id == member.id).map_or(0, |it| it.lag_entries);
        let vitals = member.state.as_ref().and_then(|it| it.vitals.as_ref());
        let waited = vitals.map_or(0, |it| it.disk_wait_millis / 1000);
        // A member of another history has not started in this one, and must not simply be removed.
        let has_fork = || {
            let mut comparisons = cluster.states().flat_map(|(_, state)| &state.comparison);
            comparisons.any(|told| !told.warning.is_empty() || !told.split_brain.is_empty())
        };
        if !member.has_started && !has_fork() {
            let remedy = format!("start it, or run `holdfast member remove {:x}`", member.id);
            let urls = member.peer_urls.join(",");
            topic.add(severity, format!("{name} at {urls} has never started"), &remedy);
        } else if !answers(&member) {
            let remedy =
                "start it; if it runs, check its log, its peer certificate and the network";
            topic.add(severity, format!("{name} does not answer its peers"), remedy);
        } else if HUNG_SECONDS <= waited {
            let remedy = "repair its disk, or replace the member; until then, stop no other one";
            topic.add(severity, format!("{name} has waited {waited} s for its disk"), remedy);
        } else if leader.is_some() && member.state.as_ref().is_some_and(|it| it.leader == 0) {
            topic.add(severity, format!("{name} does not follow the leader"), "read its log");
        } else if LAG_ENTRIES < lag {
            let remedy = "wait; if it does not catch up, check its disk and network";
            topic.add(Warning, format!("{name} is {lag} entries behind"), remedy);
        }
    }
    let forced = cluster.states().filter(|(_, it)| it.vitals.iter().any(|it| it.has_force_flag));
    for (name, _) in forced {
        let message = format!("{name} has --force-new-cluster, so a restart can split the cluster");
        topic.add(Warning, message, "remove the flag from its settings, and restart it");
    }
    if all == 1 || all % 2 == 0 {
        let message = format!("{} of {all} voters may fail", all.saturating_sub(1) / 2);
        topic.add(Warning, message, "run three voters to survive one failure, or five for two");
    }
    if let Some(leader) = leader {
        topic.or_pass(format!("{} leads, and all {all} voters answer", name(leader)));
    }
}

fn data(cluster: &Cluster<'_>, topic: &mut Topic) {
    let told = Vec::from_iter(
        cluster.states().filter_map(|(name, it)| Some((name, it.comparison.as_ref()?))),
    );
    topic.findings.extend(differences(&told));
    if cluster.has_alarm("CORRUPT") {
        let remedy = "if a copy of this cluster was promoted, stop this one; otherwise replace the \
                      member that differs, and run `holdfast alarm disarm`";
        topic.add(Failed, "the alarm CORRUPT refuses requests", remedy);
    }
    match told
        .iter()
        .map(|(_, it)| it)
        .max_by_key(|it| it.verdict() == ComparisonVerdict::Unchecked)
    {
        Some(it) if it.verdict() == ComparisonVerdict::Unchecked => {
            let remedy = match cluster.has_member_that_cannot_compare() {
                true => "check again in a minute; a majority must run 0.3.0 or later",
                false => "check again in a minute; members compare their data while one leads",
            };
            topic.add(Warning, &it.text, remedy);
        }
        Some(it) => topic.or_pass(&it.text),
        None => {}
    }
}

fn backups(cluster: &Cluster<'_>, topic: &mut Topic) {
    // A state that a command has put together from etcd's calls has no uptime.
    let known = || cluster.states().filter(|(_, state)| state.uptime_micros > 0);
    let lacking = listed(known().filter(|(_, it)| it.backup.is_none()).map(|(name, _)| name));
    match lacking {
        Some(_) if known().all(|(_, state)| state.backup.is_none()) => {
            topic.add(Warning, "the cluster has no backups", "give all members --backup-url");
        }
        Some(names) => {
            let message = format!("there are no backups while one of these leads: {names}");
            topic.add(Failed, message, "give all members the same --backup-url");
        }
        None => {}
    }
    let vitals = || known().filter(|(_, it)| it.backup.is_some()).flat_map(|(_, it)| &it.vitals);
    if BTreeSet::from_iter(vitals().map(|it| it.backup_url_hash)).len() > 1 {
        topic.add(
            Warning,
            "the members back up to different URLs",
            "give all the same --backup-url",
        );
    }
    if vitals().any(|it| it.has_backups_of_namesake) {
        let remedy = "if this one was started empty by mistake, see `holdfast backup status`, and \
                      restore; otherwise give it its own --backup-url. If you have given up the \
                      other one, see \"Two lineages in one repository\" in the manual";
        topic.add(Warning, "the repository has backups of another cluster with this ID", remedy);
    }
    let Some(leading) = cluster.leader().and_then(|leader| leader.state.as_ref()) else { return };
    let Some(backup) = leading.backup else { return };
    let fault = leading.vitals.as_ref().map(|it| &*it.backup_fault).filter(|it| !it.is_empty());
    match backup.age_millis {
        _ if backup.is_failing => {
            let message = format!("backups fail: {}", fault.unwrap_or("the leader's log says why"));
            topic.add(
                Failed,
                message,
                "repair the repository or the credentials; the leader retries",
            );
        }
        None => {
            topic.add(Warning, "the leader has stored no backup yet", "check again in a minute")
        }
        Some(age) => topic.or_pass(format!(
            "the leader has backed up all changes until {} s ago",
            age.div_ceil(1000)
        )),
    }
}

fn versions(cluster: &Cluster<'_>, topic: &mut Topic) {
    let version = |member: &MemberOverview| match (&member.state, member.reach()) {
        (Some(state), _) => Some(state.version.clone()),
        (None, reach) => (reach == Reach::OlderVersion).then(|| "0.1.0".to_owned()),
    };
    let known = || cluster.0.members.iter().filter_map(|it| Some((it, version(it)?)));
    let Some((_, first)) = known().next() else { return };
    if known().any(|(_, version)| version != first) {
        let each = listed(known().map(|(it, version)| format!("{} runs {version}", name(it))));
        topic.add(Warning, each.unwrap_or_default(), "finish the upgrade, one member at a time");
    }
    let silent = known().filter(|(it, _)| it.state.as_ref().is_none_or(|it| it.vitals.is_none()));
    if let Some(names) = listed(silent.map(|(member, _)| name(member))) {
        let message = format!("only a part of the checks is possible for {names}");
        topic.add(Warning, message, "the others need Holdfast 0.3.0 or later");
    }
    topic.or_pass(format!("the members run {first}"));
}

fn following(cluster: &Cluster<'_>, topic: &mut Topic) {
    let remedy = "see `holdfast follow status`";
    match cluster.0.follow_state() {
        FollowState::Promoted if cluster.0.source_writes => {
            topic.add(Failed, "the source takes writes again, so there are two stores", remedy)
        }
        FollowState::Promoted if cluster.0.source_runs => {
            topic.add(Warning, "the source still runs, and serves old data", "stop all its members")
        }
        FollowState::NotFollowing | FollowState::Promoted => {}
        FollowState::Following => topic.or_pass("the cluster is a complete copy of its source"),
        FollowState::Copying => topic.add(Failed, "the first copy is not complete yet", remedy),
        FollowState::CopyingAgain => topic.add(Warning, "the source is being copied again", remedy),
        FollowState::CutOff => topic.add(Failed, "the source does not answer", remedy),
        FollowState::Parted => topic.add(Failed, "the cluster has stopped following", remedy),
    }
}
