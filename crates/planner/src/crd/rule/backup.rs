//! Rules about backups, restores and reverts.

use super::Rule;

/// `spec.backup`.
pub(in crate::crd) const BACKUP: &[Rule] = &[
    (
        "self.url.startsWith('pvc://') != has(self.auth)",
        "backup.auth is required for s3://, gs:// and az://, and not allowed for pvc://: add or \
         remove it",
    ),
    (
        "!has(self.auth) || !has(self.auth.aws) || self.url.startsWith('s3://')",
        "backup.auth.aws works only with s3://: use secretRef or platform for other object stores",
    ),
    (
        "!has(self.auth) || !has(self.auth.azure) || self.url.startsWith('az://')",
        "backup.auth.azure works only with az://: use secretRef or platform for other object \
         stores",
    ),
    (
        "!has(self.region) || self.url.startsWith('s3://')",
        "backup.region is only for s3://: remove it",
    ),
    (
        "!self.url.startsWith('pvc://') || (!has(self.endpoint) && !has(self.caRef))",
        "backup.endpoint and backup.caRef are for storage services, and pvc:// is a volume: remove \
         them",
    ),
    (
        "self.url.startsWith('s3://') || (!has(self.bucketLookup) && !has(self.sse) && \
         !has(self.checksums))",
        "backup.bucketLookup, backup.sse and backup.checksums are only for s3://: remove them",
    ),
    (
        "!has(self.sseKMSKeyID) || (has(self.sse) && self.sse != 'AES256')",
        "backup.sseKMSKeyID is set, but backup.sse does not use KMS: set backup.sse to aws:kms or \
         aws:kms:dsse, or remove the key",
    ),
];

/// `spec.backup.sseKMSKeyID`.
pub(in crate::crd) const KMS_KEY: &[Rule] = &[(
    "self.matches('^[-A-Za-z0-9:/_.]+$')",
    "backup.sseKMSKeyID is not the ID, alias or ARN of a key: write it like alias/backups",
)];

/// `spec` of a `RaftBackup`.
pub(in crate::crd) const RAFT_BACKUP: &[Rule] = &[(
    "self.cluster == oldSelf.cluster",
    "spec.cluster cannot change, because the backup exists: create another RaftBackup",
)];

/// `spec.revert`.
pub(in crate::crd) const REVERT: &[Rule] = &[(
    "has(self.time) != has(self.revision)",
    "revert needs either a time or a revision: give one of them",
)];

/// `spec.revert.prefix`. Kubernetes would replace `$(NAME)` in a flag.
pub(in crate::crd) const REVERT_PREFIX: &[Rule] = &[(
    "!self.contains('$(')",
    "revert.prefix contains $(, which cannot be passed on: use `holdfast backup revert` instead",
)];

/// `spec.revert.kubernetesNamespace`.
pub(in crate::crd) const REVERT_NAMESPACE: &[Rule] = &[(
    "self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')",
    "revert.kubernetesNamespace is not a name: write lower-case letters, digits and dashes",
)];

/// `spec.revert.revision`.
pub(in crate::crd) const REVERT_REVISION: &[Rule] = &[(
    "self.matches('^[1-9][0-9]{0,18}$')",
    "revert.revision is not a number: write an earlier revision of this cluster, in quotes",
)];

/// `spec.restore`.
pub(in crate::crd) const RESTORE: &[Rule] = &[
    (
        "!has(self.time) || !has(self.revision)",
        "restore sets both time and revision: keep one of them, or neither for the latest state",
    ),
    (
        "!has(self.backup) || (!has(self.time) && !has(self.revision))",
        "restore sets backup and also a time or a revision, but a named backup holds only one \
         point in time: keep one of them",
    ),
    (
        "!has(self.history) || !has(self.clusterID)",
        "restore sets both history and clusterID: keep one of them",
    ),
    (
        "!has(self.snapshot) || !(has(self.repository) || has(self.cluster) || \
         has(self.__namespace__) || has(self.history) || has(self.clusterID) || has(self.time) || \
         has(self.revision) || has(self.backup) || (has(self.acceptLoss) && self.acceptLoss))",
        "restore sets snapshot and also a field that selects backups, but a snapshot file holds \
         only one state: remove the other fields",
    ),
];

/// `spec.restore.snapshot`.
pub(in crate::crd) const RESTORE_SNAPSHOT: &[Rule] = &[(
    "self.matches('^pvc://[a-z0-9]([-a-z0-9.]*[a-z0-9])?(/[^/$]+)+$') && !self.contains('/../')",
    "restore.snapshot is not a file on a volume: write pvc://CLAIM/PATH, without $ and ..",
)];

/// `spec.restore.repository`.
pub(in crate::crd) const SOURCE_REPOSITORY: &[Rule] = &[
    (
        "self.url.startsWith('pvc://') ? !(has(self.auth) || has(self.endpoint) || \
         has(self.caRef)) : has(self.auth)",
        "restore.repository needs auth for s3://, gs:// and az://, and takes no auth, endpoint or \
         caRef for pvc://: add or remove them",
    ),
    (
        "(self.url.startsWith('s3://') || !(has(self.region) || has(self.bucketLookup) || \
         (has(self.auth) && has(self.auth.aws)))) && \
         (self.url.startsWith('az://') || !(has(self.auth) && has(self.auth.azure)))",
        "restore.repository has a field of another object store (region, bucketLookup and \
         auth.aws are for s3://, auth.azure for az://): remove it",
    ),
];

/// `spec.restore.history`.
pub(in crate::crd) const RESTORE_HISTORY: &[Rule] = &[(
    "self.matches('^[0-9a-f]{1,16}$') && !self.matches('^0+$')",
    "restore.history is not the ID of a lineage in hexadecimal: copy it from the condition \
     Restored, or from `holdfast backup status`",
)];

/// `spec.restore.backup`.
pub(in crate::crd) const RESTORE_BACKUP: &[Rule] = &[(
    "self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')",
    "restore.backup is not the name of a RaftBackup: kubectl get raftbackups lists them",
)];

/// `spec.restore.cluster` and `namespace`.
pub(in crate::crd) const RESTORE_NAME: &[Rule] = &[(
    "self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')",
    "restore.cluster or restore.namespace is not a valid name: use the name and the namespace of \
     a RaftCluster",
)];

/// `spec.restore.clusterID`.
pub(in crate::crd) const RESTORE_ID: &[Rule] = &[(
    "self.matches('^[0-9a-f]{1,16}$')",
    "restore.clusterID is not a cluster ID in hexadecimal: `holdfast backup status` lists them",
)];

/// `spec.restore.revision`.
pub(in crate::crd) const RESTORE_REVISION: &[Rule] = &[(
    "self.matches('^[1-9][0-9]{0,18}$')",
    "restore.revision is not a number: write a revision of the other cluster, in quotes",
)];
