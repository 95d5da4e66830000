//! The rules for what runs out: certificates, space and memory; and for clocks.

use etcd_api::holdfast::finding::Severity::{self, Failed, Warning};
use etcd_api::holdfast::{Finding, MemberState, Vitals};

use crate::{Cluster, Topic, finding};

const DAY: i64 = 24 * 3600;

/// Seconds before the end of a certificate from which on it is a warning, and a failure. Renewers
/// of certificates for 90 days act when 30 are left.
const CERTIFICATE_SECONDS: [i64; 2] = [28 * DAY, 7 * DAY];

/// The same for the used part of a limit, in percent.
const USED_PERCENT: [u64; 2] = [80, 95];

fn span(seconds: i64) -> String {
    match seconds.saturating_abs() {
        seconds @ ..7200 => format!("{} min", seconds / 60),
        seconds if seconds < 2 * DAY => format!("{} hours", seconds / 3600),
        seconds => format!("{} days", seconds / DAY),
    }
}

/// Judges a certificate. Returns `None` if it lasts long enough.
pub fn certificate(which: &str, seconds_left: i64) -> Option<Finding> {
    let [warns, fails] = CERTIFICATE_SECONDS.map(|limit| seconds_left < limit);
    let message = match seconds_left {
        ..=0 => format!("the certificate in {which} expired {} ago", span(seconds_left)),
        _ => format!("the certificate in {which} expires in {}", span(seconds_left)),
    };
    let remedy = "renew it, such as with `holdfast setup renew` or `kubeadm certs renew all`, and \
                  replace the file; members need no restart";
    warns.then(|| finding(if fails { Failed } else { Warning }, "certificates", message, remedy))
}

/// The certificate of a client that `holdfast setup client` has created. No member knows it.
#[derive(Clone, Debug)]
pub struct ClientCertificate {
    /// The user that it stands for.
    pub user: String,
    /// Seconds until it expires; negative afterwards.
    pub seconds_left: i64,
    /// The command that issues a new one.
    pub renewal: String,
    /// The client's directory. `None` if it was moved or deleted, so the client may be retired.
    pub directory: Option<String>,
}

impl ClientCertificate {
    /// Judges the certificate. Returns `None` if it needs no attention.
    pub fn judge(&self) -> Option<Finding> {
        let ClientCertificate { user, seconds_left, renewal, directory } = self;
        let found = certificate(&format!("client.crt of the client {user}"), *seconds_left)?;
        let remedy = format!("run `{renewal}`, and give the client its new files");
        match directory {
            Some(directory) => {
                let remedy = format!("{remedy}; if the client is retired, delete {directory}");
                Some(Finding { remedy, ..found })
            }
            None if *seconds_left <= 0 => None,
            None => Some(Finding { remedy, severity: Warning.into(), ..found }),
        }
    }
}

/// Returns the used percentage of a limit, and its severity. A limit of 0 is none.
fn share(used: u64, limit: u64) -> Option<(u64, Option<Severity>)> {
    let percent = used.saturating_mul(100).checked_div(limit)?;
    let [warns, fails] = USED_PERCENT.map(|limit| limit <= percent);
    Some((percent, warns.then_some(if fails { Failed } else { Warning })))
}

impl Cluster<'_> {
    fn vitals(&self) -> impl Iterator<Item = (String, &MemberState, &Vitals)> {
        self.states().filter_map(|(name, state)| Some((name, state, state.vitals.as_ref()?)))
    }
}

pub(crate) fn certificates(cluster: &Cluster<'_>, topic: &mut Topic) {
    for (name, _, vitals) in cluster.vitals() {
        let ends = vitals.certificates.iter();
        topic.findings.extend(
            ends.filter_map(|it| certificate(&format!("{} of {name}", it.flag), it.seconds_left)),
        );
    }
    let ends = cluster.vitals().flat_map(|(.., vitals)| &vitals.certificates);
    if let Some(first) = ends.map(|end| end.seconds_left).min() {
        topic.or_pass(format!("the members' certificates last another {}", span(first)));
    }
}

pub(crate) fn space(cluster: &Cluster<'_>, topic: &mut Topic) {
    let remedy = "`holdfast usage` shows what fills it: delete and compact, or raise the limit";
    if cluster.has_alarm("NOSPACE") {
        let remedy = format!("{remedy} on all members; then run `holdfast alarm disarm`");
        topic.add(Failed, "the store is full: the alarm NOSPACE refuses writes", &remedy);
    }
    // With its history, the data may take twice the quota.
    let used = |it: &MemberState| it.live_bytes.max(it.live_bytes.midpoint(it.history_bytes));
    let quota = cluster.states().filter_map(|(_, it)| share(used(it), it.quota_bytes)).max();
    if let Some((percent, Some(severity))) = quota {
        topic.add(severity, format!("the store uses {percent} % of --quota-backend-bytes"), remedy);
    }
    for (name, state) in cluster.states() {
        let (volume, free) = (state.volume_bytes, state.volume_free_bytes);
        let remedy = "enlarge the volume, or delete and compact; the member's log has details";
        if state.has_shortage {
            topic.add(Failed, format!("{name} lacks disk space or another resource"), remedy);
        } else if let Some((percent, Some(severity))) = share(volume.saturating_sub(free), volume) {
            // A large disk that others fill may still have room for a full store.
            let has_room = (1..=free / 4).contains(&state.quota_bytes);
            let message = format!("the disk of {name} is {percent} % full");
            topic.add(if has_room { Warning } else { severity }, message, remedy);
        }
    }
    if let Some((percent, _)) = quota {
        topic.or_pass(format!("the store uses {percent} % of its quota"));
    }
}

pub(crate) fn memory(cluster: &Cluster<'_>, topic: &mut Topic) {
    let (remedy, mut highest) = ("compact the history, or raise the memory limit", None);
    for (name, state, vitals) in cluster.vitals() {
        let index = share(vitals.index_bytes, vitals.index_limit_bytes);
        highest = highest.max(index);
        if let Some((percent, Some(severity))) = index {
            topic.add(
                severity,
                format!("the index of {name} uses {percent} % of its memory"),
                remedy,
            );
        } else if let Some((percent @ 90.., _)) =
            share(state.resident_bytes, vitals.memory_limit_bytes)
        {
            topic.add(Warning, format!("{name} uses {percent} % of its memory limit"), remedy);
        }
    }
    if let Some((percent, _)) = highest {
        topic.or_pass(format!("the index uses {percent} % of its memory"));
    }
}

pub(crate) fn clocks(cluster: &Cluster<'_>, topic: &mut Topic) {
    for (name, _, vitals) in cluster.vitals().filter(|(.., it)| it.clock_ahead_millis != 0) {
        let side = if vitals.clock_ahead_millis > 0 { "ahead of" } else { "behind" };
        let seconds = vitals.clock_ahead_millis.unsigned_abs() / 1000;
        let message = format!("the clock of {name} is {seconds} s {side} the others");
        topic.add(
            Warning,
            message,
            "synchronise the clocks, such as with `timedatectl set-ntp true`",
        );
    }
    if cluster.vitals().count() > 1 {
        topic.or_pass("no member has seen a clock that differs from its own");
    }
}
