//! Rules about the settings of the servers.

use super::Rule;

/// `spec.server`.
pub(in crate::crd) const ELECTION: &[Rule] = &[(
    "self.electionMillis >= 5 * self.heartbeatMillis",
    "server.electionMillis is less than five times server.heartbeatMillis: a single lost heartbeat \
     could start an election; increase electionMillis",
)];

/// `spec.server.autoCompaction`. A value that is neither a time nor a number violates only the
/// first rule.
pub(in crate::crd) const AUTO_COMPACTION: &[Rule] = &[
    (
        "self.retention.matches('^[0-9]{1,9}(s|m|h)?$')",
        "server.autoCompaction.retention is neither a time nor a number: use a time such as 1h, a \
         number of revisions with mode Revision, or 0 to keep all history",
    ),
    (
        "self.mode != 'Revision' || !self.retention.matches('^[0-9]{1,9}(s|m|h)$')",
        "server.autoCompaction.retention is a time, but mode Revision counts revisions: use a \
         number, or set the mode to Periodic",
    ),
    (
        "self.mode != 'Periodic' || !self.retention.matches('^[0-9]{1,9}$') || \
         self.retention.matches('^0+$')",
        "server.autoCompaction.retention has no unit: use a time such as 1h, set the mode to \
         Revision, or use 0 to keep all history",
    ),
];

/// `spec.server.extraArgs`.
pub(in crate::crd) const EXTRA_ARGS: &[Rule] = &[
    (
        "self.all(flag, flag.matches('^--[a-z][-a-z0-9]*(=.*)?$'))",
        "server.extraArgs contains an entry that is not a flag: write each as --flag=value",
    ),
    (
        "self.all(flag, \
         !flag.matches('^--(name|data-dir|wal-dir|config-file|join|initial-.*|listen-.*|\
         advertise-.*|discovery.*|.*cert-file|.*key-file|.*trusted-ca-file|.*auto-tls|\
         .*client-cert-auth|heartbeat-interval|election-timeout|quota-backend-bytes|\
         auto-compaction-.*|snapshot-count|operator-token-file)(=.*)?$'))",
        "server.extraArgs contains a flag that the operator sets: names, addresses, paths and \
         certificates follow from the cluster, and the other flags have fields in spec.server",
    ),
    (
        "self.all(flag, \
         !flag.matches('^--(unsafe-no-fsync|force-new-cluster|strict-reconfig-check|max-learners)\
         (=.*)?$'))",
        "server.extraArgs contains a flag that endangers data or breaks the operator: remove \
         unsafe-no-fsync, force-new-cluster, strict-reconfig-check and max-learners",
    ),
    (
        "self.all(flag, !flag.matches('^--follow(-.*)?(=.*)?$'))",
        "server.extraArgs contains a flag for following another cluster: use the fields of \
         spec.follow",
    ),
    (
        "self.all(flag, !flag.matches('^--ui(=.*)?$'))",
        "server.extraArgs contains --ui: use spec.ui",
    ),
    (
        "self.all(flag, !flag.matches('^--storage-format(=.*)?$'))",
        "server.extraArgs contains --storage-format: use spec.storage.format",
    ),
    (
        "self.all(flag, self.filter(other, other.split('=')[0] == flag.split('=')[0]).size() == 1)",
        "server.extraArgs sets a flag twice: remove one of them",
    ),
];
