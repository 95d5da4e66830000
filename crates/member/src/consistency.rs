//! Whether this member agrees with the others, for people, probes and metrics.

mod other_clusters;

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use etcd_api::holdfast::{self as api, ComparisonVerdict};
use metrics::{Page, Type};
use raft::MemberId;
use replica::{
    Comparison, Judged, OtherCluster, OtherHistory, Published, Quarantine, Service, Status, Verdict,
};
use tracing::{error, info};

const VERDICTS: [(Verdict, &str); 4] = [
    (Verdict::Unchecked, "unchecked"),
    (Verdict::Equal, "equal"),
    (Verdict::Disputed, "disputed"),
    (Verdict::Diverged, "diverged"),
];

/// What a member knows about its agreement with the others, at one moment.
#[derive(Clone, Debug, Default)]
pub struct Consistency {
    cluster_id: u64,
    member: u64,
    revision: u64,
    voters_len: usize,
    quarantine: Option<Quarantine>,
    rival: Option<MemberId>,
    comparison: Comparison,
    has_leader: bool,
    other_histories: Vec<OtherHistory>,
    claim: Option<u64>,
    other_clusters: Vec<OtherCluster>,
    has_split_brain: bool,
}

/// Says which writes only a member has.
fn own_writes(shared: Option<mvcc::Revision>, last: u64) -> String {
    match shared.map(|revision| revision.0) {
        Some(shared) if last <= shared => {
            "It has changed no key since the histories diverged".to_owned()
        }
        Some(shared) if shared + 1 == last => {
            format!("Only it has the writes of its revision {last}")
        }
        Some(shared) => format!("Only it has the writes of its revisions {} to {last}", shared + 1),
        None => format!("Only it has its writes from the divergence up to its revision {last}"),
    }
}

impl Consistency {
    pub(crate) fn of(published: &Published, status: &Status) -> Consistency {
        Consistency {
            cluster_id: status.cluster_id,
            member: status.core.id.0,
            revision: status.last_revision.0,
            voters_len: published.membership.voters().count(),
            quarantine: published.quarantine,
            rival: status.rival,
            comparison: status.comparison.clone(),
            has_leader: published.leader.is_some(),
            other_histories: status.other_histories.clone(),
            claim: status.claim,
            other_clusters: status.other_clusters.clone(),
            has_split_brain: status.has_split_brain,
        }
    }

    fn verdict(&self) -> ComparisonVerdict {
        match (self.quarantine, self.comparison.decisive().verdict) {
            (
                Some(
                    Quarantine::Forked { .. }
                    | Quarantine::Claimed { .. }
                    | Quarantine::Superseded { .. },
                ),
                _,
            ) => ComparisonVerdict::Forked,
            (Some(Quarantine::Diverged { .. }), _) | (None, Verdict::Diverged) => {
                ComparisonVerdict::Diverged
            }
            (None, _) if self.is_stranded() => ComparisonVerdict::Disputed,
            (None, Verdict::Disputed) => ComparisonVerdict::Disputed,
            (None, _) if self.voters_len == 1 => ComparisonVerdict::Alone,
            (None, Verdict::Equal) => ComparisonVerdict::Equal,
            (None, Verdict::Unchecked) => ComparisonVerdict::Unchecked,
        }
    }

    /// Returns whether this member has no leader, and peers with another history.
    fn is_stranded(&self) -> bool {
        !self.has_leader && !self.other_histories.is_empty()
    }

    /// Says why this member serves no clients, and what to do; `None` if it does.
    #[must_use]
    pub fn quarantine(&self) -> Option<String> {
        let cause = match self.quarantine? {
            Quarantine::Diverged { .. } => self.difference("that of the majority"),
            Quarantine::Forked { peer, shared, .. } => format!(
                "This member's history has diverged from that of member {:x}, because disks were \
                 rolled back to an earlier state, restored differently, or not mounted. {}",
                peer.0,
                own_writes(shared, self.revision)
            ),
            Quarantine::Claimed { cluster_id } => {
                return Some(format!(
                    "This member has bootstrapped an empty cluster, but cluster {cluster_id:x} \
                     lists it as a member, so it may have lost its disk. It serves no clients. If \
                     its volume is not mounted, stop it, mount the volume, and start it again. To \
                     join, stop it, run `holdfast member remove` and `holdfast member add` at \
                     that cluster, and start it with an empty data directory and the settings \
                     that `member add` prints. To keep it as a separate cluster, stop it, and run \
                     `holdfast recover`"
                ));
            }
            Quarantine::Superseded { cluster_id, revision, .. } => {
                return Some(other_clusters::superseded(cluster_id, revision, self.revision));
            }
        };
        Some(format!(
            "{cause}. It serves no clients. Keep its data with `holdfast snapshot save`. If this \
             member has the right data, give the others their disks back. If those are lost, or \
             there is no other voter, first stop all members, and run `holdfast recover` on the \
             one with the right data. If the others have the right data, run `holdfast member \
             remove {:x}` and `holdfast member add` at another voter, move this member's data \
             directory aside, and start it with an empty one",
            self.member
        ))
    }

    /// Describes peers with another history, and the calls of another cluster.
    fn warning(&self) -> String {
        if self.quarantine.is_some() {
            return String::new();
        }
        let others = self.other_histories.iter().map(|other| {
            let doing = match other.service {
                Service::Waiting => "has no leader",
                Service::Serving => "serves clients",
                Service::Stopped => "has stopped",
            };
            let writes = own_writes(other.shared, other.revision.0);
            format!("Member {:x} has a diverged history, and {doing}. {writes}", other.peer.0)
        });
        let is_explained =
            |cluster: &u64| self.other_clusters.iter().any(|other| other.cluster_id == *cluster);
        let claim = self.claim.filter(|cluster| !is_explained(cluster)).map(|cluster| {
            format!(
                "Cluster {cluster:x} lists this address as one of its members. If this member has \
                 lost its disk or was recovered, there are two clusters, and you must stop one of \
                 them. Otherwise, remove this address from the members of cluster {cluster:x}"
            )
        });
        let clusters = (!self.has_split_brain).then(|| {
            other_clusters::warnings(self.cluster_id, self.revision, &self.other_clusters)
        });
        Vec::from_iter(others.chain(claim).chain(clusters.into_iter().flatten())).join(". ")
    }

    /// Describes another cluster that serves beside this one; `None` if there is none.
    fn split_brain(&self) -> Option<String> {
        other_clusters::split_brain(self.cluster_id, &self.other_clusters)
            .filter(|_| self.has_split_brain)
    }

    /// Describes the evidence of a second leader; `None` if there is none.
    #[must_use]
    pub fn second_leader(&self) -> Option<String> {
        Some(format!(
            "member {:x} contradicts this member's leader or its committed entries, so the \
             cluster has had two leaders: stop the member whose disk was rolled back or copied",
            self.rival?.0
        ))
    }

    fn difference(&self, others: &str) -> String {
        let (Comparison { quick, full, .. }, check) =
            (&self.comparison, self.comparison.decisive());
        let mut text = format!("This member's data differs from {others}");
        if Verdict::Equal < check.verdict {
            text += &format!(" at revision {}, in: {}", check.revision, check.parts.join(", "));
            let kind = if *check == quick.last { quick } else { full };
            if let Some(equal) = kind.last_equal.as_ref().filter(|it| it.revision < check.revision)
            {
                text += &format!(". It was last found equal at revision {}", equal.revision);
            }
        }
        text
    }

    fn age(&self, check: &Judged) -> Duration {
        self.comparison.uptime.saturating_sub(check.uptime)
    }

    fn text(&self) -> String {
        let check = self.comparison.decisive();
        let ago = |check| match self.age(check).as_secs() {
            seconds @ ..120 => format!("{seconds} s ago"),
            seconds => format!("{} min ago", seconds / 60),
        };
        match self.verdict() {
            ComparisonVerdict::Forked | ComparisonVerdict::Diverged => {
                self.quarantine().unwrap_or_else(|| {
                    self.difference("that of the majority")
                        + ". It still serves clients, because of --compare-members=report"
                })
            }
            ComparisonVerdict::Disputed if self.is_stranded() => {
                let shared = self.other_histories.iter().map(|it| it.shared).min().flatten();
                format!(
                    "This member has no leader, and its history has diverged from that of some \
                     peers. {}. Start all members. If no majority serves then, stop them, and run \
                     `holdfast recover` on the one with the right data",
                    own_writes(shared, self.revision)
                )
            }
            ComparisonVerdict::Disputed => {
                let others = Vec::from_iter(check.differing.iter().map(|it| format!("{:x}", it.0)));
                let copies = check.copies.iter().map(|it| {
                    format!(". Member {:x} got its data from a leader, and does not count", it.0)
                });
                self.difference(&format!("that of {}", others.join(" and ")))
                    + &String::from_iter(copies)
                    + ". No majority agrees, so no member stops. Start all members; if that does \
                       not decide it, compare their snapshots and replace the wrong members. With \
                       --corrupt-check-time, writes fail until you then run `holdfast alarm disarm`"
            }
            ComparisonVerdict::Alone => "One voter: nothing to compare".to_owned(),
            ComparisonVerdict::Equal => {
                let Judged { equal_len, members_len, .. } = check;
                format!(
                    "Data equal on {equal_len} of {members_len} members, checked {}",
                    ago(check)
                )
            }
            ComparisonVerdict::Unchecked => match &self.comparison.quick.last_equal {
                Some(equal) => format!("Data last found equal {}", ago(equal)),
                None => "Data not compared yet".to_owned(),
            },
        }
    }

    /// Returns it as a message of the API.
    #[must_use]
    pub fn message(&self) -> api::Comparison {
        let check = self.comparison.decisive();
        api::Comparison {
            verdict: self.verdict().into(),
            text: self.text(),
            warning: self.warning(),
            split_brain: self.split_brain().unwrap_or_default(),
            is_quarantined: self.quarantine.is_some(),
            diverged_index: match self.quarantine {
                Some(Quarantine::Diverged { at }) => at.0,
                None if check.verdict == Verdict::Diverged => check.at.0,
                Some(
                    Quarantine::Forked { .. }
                    | Quarantine::Claimed { .. }
                    | Quarantine::Superseded { .. },
                )
                | None => 0,
            },
            full_equal_index: self.comparison.full.last_equal.as_ref().map_or(0, |it| it.at.0),
        }
    }

    /// Adds its metrics to the page.
    pub fn describe(&self, page: &mut Page) {
        let kinds = [("quick", &self.comparison.quick), ("full", &self.comparison.full)];
        let name = "holdfast_comparison_verdict";
        page.family(
            name,
            Type::Gauge,
            "Result of the last comparison of data between members, for each kind of comparison: \
             1 for the verdict that it reached, 0 for the others.",
        );
        for (kind, checked) in kinds {
            for (verdict, label) in VERDICTS {
                let value = u64::from(checked.last.verdict == verdict);
                page.series(name, &[("kind", kind), ("verdict", label)], value);
            }
        }
        let name = "holdfast_comparison_last_equal_timestamp_seconds";
        let help = "When a comparison last found this member's data equal to the majority's, in \
                    seconds since 1970; 0 if none has since the member started.";
        page.family(name, Type::Gauge, help);
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        for (kind, checked) in kinds {
            let at = checked.last_equal.as_ref().map(|it| now.saturating_sub(self.age(it)));
            page.series(name, &[("kind", kind)], at.unwrap_or_default().as_secs());
        }
        let interval = self.comparison.full_interval.as_secs().max(1);
        let help = "Interval between full comparisons of data, in seconds; 0 if there is nothing \
                    to compare.";
        let interval = if self.voters_len > 1 { interval } else { 0 };
        page.value("holdfast_comparison_interval_seconds", help, interval);
        let help = "Whether this member has stopped serving clients, because its data has \
                    diverged or a recovery has replaced its cluster.";
        page.value("holdfast_quarantined", help, self.quarantine.is_some().into());
        let help = "Whether a peer has shown evidence of a second leader in the last 30 seconds.";
        page.value("holdfast_second_leader", help, self.rival.is_some().into());
        let help = "Whether there is a split brain: this member serves clients, and in the last \
                    30 seconds a second cluster with some of the same peer addresses has served \
                    clients too.";
        page.value("holdfast_split_brain", help, self.has_split_brain.into());
    }
}

/// Logs each difference and each second leader once.
#[derive(Debug, Default)]
pub(crate) struct ConsistencyLog {
    difference: Option<ComparisonVerdict>,
    has_rival: bool,
    has_split_brain: bool,
    /// The peers with another history, and what each does.
    others: Vec<(MemberId, Service)>,
}

impl ConsistencyLog {
    pub(crate) fn update(&mut self, now: &Consistency) {
        let had_rival = std::mem::replace(&mut self.has_rival, now.rival.is_some());
        if !had_rival && let Some(reason) = now.second_leader() {
            error!(reason, "evidence of a second leader");
        }
        let had_split_brain = std::mem::replace(&mut self.has_split_brain, now.has_split_brain);
        if !had_split_brain && let Some(reason) = now.split_brain() {
            error!(reason, "split brain: two clusters serve");
        }
        let others = Vec::from_iter(now.other_histories.iter().map(|it| (it.peer, it.service)));
        if others != self.others && !now.warning().is_empty() {
            error!(reason = now.warning(), "a peer has a diverged history");
        }
        self.others = others;
        match now.verdict() {
            ComparisonVerdict::Unchecked | ComparisonVerdict::Alone => {}
            ComparisonVerdict::Equal => {
                if self.difference.take().is_some() {
                    info!("data is equal to that of the majority again");
                }
            }
            verdict @ (ComparisonVerdict::Disputed
            | ComparisonVerdict::Diverged
            | ComparisonVerdict::Forked) => {
                if self.difference.replace(verdict) == Some(verdict) {
                    return;
                }
                if let Some(Quarantine::Superseded { .. }) = now.quarantine {
                    error!(
                        reason = now.text(),
                        "stopped serving: a recovery has replaced this cluster"
                    );
                } else {
                    error!(?verdict, reason = now.text(), "data differs between members");
                }
            }
        }
    }
}
