//! Explains the alarms of a cluster.

use crate::observed::{Alarm, ObservedCluster, View};

/// Returns cause and remedy of the alarm that is raised, if there is one.
pub(super) fn message(view: &View<'_>) -> Option<String> {
    let ObservedCluster { name, namespace, .. } = &view.observed.cluster;
    Some(match view.leader_report()?.alarm? {
        Alarm::NoSpace if view.is_out_of_space() => {
            let short = view.members().filter(|(ordinal, ..)| view.fault(*ordinal).is_some());
            let names =
                Vec::from_iter(short.map(|(ordinal, ..)| view.pod_name(ordinal))).join(", ");
            format!(
                "the alarm NOSPACE refuses writes, because the disk is full on {names}: raise \
                 spec.storage.size"
            )
        }
        Alarm::NoSpace => format!(
            "the alarm NOSPACE refuses writes: delete keys (`kubectl raft top {name} -n \
             {namespace}` shows the largest), or raise spec.server.quotaBytes, \
             spec.storage.size or the memory limit; it then ends by itself within a minute"
        ),
        // It is reported as a danger to the last copy.
        Alarm::LogLost => return None,
        Alarm::Corrupt => "the alarm CORRUPT refuses reads and writes, usually because a copy of \
                           this cluster was promoted: send the clients to that copy"
            .to_owned(),
    })
}
