//! Explains the alarms of a cluster.

use crate::observed::{Alarm, ObservedCluster, View};

/// Returns cause and remedy of the alarm that is raised, if there is one.
pub(super) fn message(view: &View<'_>) -> Option<String> {
    let ObservedCluster { name, namespace, .. } = &view.observed.cluster;
    Some(match view.leader_report()?.alarm? {
        Alarm::NoSpace => format!(
            "the alarm NOSPACE refuses writes: delete keys (`kubectl raft top {name} -n \
             {namespace}` shows the largest), or raise spec.server.quotaBytes or \
             spec.storage.size; it then ends by itself within a minute"
        ),
        Alarm::Corrupt => "the alarm CORRUPT refuses reads and writes, usually because a copy of \
                           this cluster was promoted: send the clients to that copy"
            .to_owned(),
    })
}
