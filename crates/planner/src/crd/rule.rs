//! Validation rules in CEL, which the API server evaluates, with the message for each violation.
//!
//! Every version of Kubernetes since 1.30 must accept them, which limits them:
//!
//! - The libraries for formats and addresses are newer, so names and networks are matched by
//!   regular expressions.
//! - Before 1.34, the cost estimate of a rule ignores `maxLength` of values that are a number or a
//!   string, so each rule iterates over such values only once.

mod backup;
mod changes;
pub(super) mod pods;
mod server;
mod storage;
pub(super) mod users;

use serde_json::{Value, json};

pub(super) use backup::{
    BACKUP, KMS_KEY, RAFT_BACKUP, RESTORE, RESTORE_BACKUP, RESTORE_HISTORY, RESTORE_ID,
    RESTORE_NAME, RESTORE_REVISION, RESTORE_SNAPSHOT, REVERT, REVERT_NAMESPACE, REVERT_PREFIX,
    REVERT_REVISION, SOURCE_REPOSITORY,
};
pub(super) use changes::changes;
pub(super) use platform::{
    CLIENT_NAME, CLIENT_SECRET, EXTRA_NAMES, OBJECT_ANNOTATIONS, OBJECT_LABELS, SECURITY_CONTEXT,
    SERVICE, SOURCE_RANGES,
};
pub(super) use server::{AUTO_COMPACTION, ELECTION, EXTRA_ARGS};
pub(super) use storage::{MAX_SIZE, SIZE, STORAGE};

/// A rule, and the message for objects that violate it.
type Rule = (&'static str, &'static str);

/// A CEL expression that is true if `$text` is a DNS subdomain, the form of most object names. The
/// schema limits the length.
macro_rules! is_subdomain {
    ($text:literal) => {
        concat!(
            $text,
            ".matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')"
        )
    };
}

/// A CEL expression that is true if `$text` is a valid name of a label or an annotation.
macro_rules! is_qualified_name {
    ($text:literal) => {
        concat!(
            $text,
            ".matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?",
            "[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')"
        )
    };
}

/// A CEL expression that is true if `$text` is a valid value of a label. The schema limits the
/// length.
macro_rules! is_label_value {
    ($text:literal) => {
        concat!($text, ".matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')")
    };
}

// After the macros, which it uses.
mod platform;

/// `spec.replicas`.
pub(super) const REPLICAS: &[Rule] = &[
    (
        "self % 2 != 0 || self == 0",
        "replicas is even: one member less tolerates as many failures and is faster; set it to 1, \
         3, 5, 7 or 9, or to 0 to hibernate",
    ),
    (
        "self <= 9",
        "replicas is more than 9: every write waits for a majority, so more members are slower and \
         hardly safer; set it to 9 or less",
    ),
];

/// `spec.version`.
pub(super) const VERSION: &[Rule] = &[(
    "self.matches('^[0-9]{1,6}[.][0-9]{1,6}[.][0-9]{1,6}$')",
    "version is not of the form 0.4.0: use three numbers without a leading v",
)];

/// `spec`: rules about several fields.
pub(super) const SPEC: &[Rule] = &[
    (
        "!isQuantity(string(self.storage.size)) || \
         !quantity(string(self.storage.size)).isGreaterThan(quantity('0')) || \
         quantity(string(self.storage.size)).asApproximateFloat() >= 2.0 * \
         double(self.server.quotaBytes)",
        "storage.size is less than twice server.quotaBytes: a member writes new files before it \
         deletes old ones; increase storage.size or lower server.quotaBytes",
    ),
    (
        "!(self.version.startsWith('0.1.') || (has(self.storage.format) && \
         self.storage.format == 'Snapshots')) || \
         !has(self.resources.limits) || !('memory' in self.resources.limits) || \
         !isQuantity(string(self.resources.limits['memory'])) || \
         quantity(string(self.resources.limits['memory'])).asApproximateFloat() >= 2.0 * \
         double(self.server.quotaBytes)",
        "resources.limits.memory is less than twice server.quotaBytes: members with snapshots keep \
         all keys and their history in memory, and would be killed before the quota refuses a \
         write; raise the memory limit or lower server.quotaBytes",
    ),
    (
        "!has(self.podTemplate.affinity) || !has(self.podTemplate.affinity.podAntiAffinity) || \
         self.scheduling.antiAffinity != 'Required'",
        "podTemplate.affinity.podAntiAffinity replaces the rule that scheduling.antiAffinity: \
         Required generates: write that rule into podAntiAffinity and remove antiAffinity, or \
         remove podAntiAffinity",
    ),
    (
        "!has(self.auth) || !self.auth.enabled || has(self.auth.rootPasswordSecretRef) || \
         !has(self.tls.client.disabled)",
        "auth is enabled and tls.client is disabled, so the user root has neither a password nor \
         a certificate: set auth.rootPasswordSecretRef to a Secret with its password, or remove \
         tls.client.disabled",
    ),
    (
        "!has(self.backup) || self.server.extraArgs.all(flag, !flag.startsWith('--backup-'))",
        "backup is set, and server.extraArgs contains backup flags: remove the flags, and use the \
         fields of backup",
    ),
    pods::IDENTITY,
    (
        "!has(self.restore) || has(self.backup) || has(self.restore.repository) || \
         has(self.restore.snapshot)",
        "restore is set without backup, which says where the backups are: add backup",
    ),
    (
        "!has(self.revert) || has(self.backup)",
        "revert is set without backup, which says where the earlier state is: add backup",
    ),
    (
        "!has(self.restore) || !has(self.follow)",
        "restore and follow are both set, but a new cluster gets its data from only one of them: \
         remove the other",
    ),
    (
        "!has(self.clients) || self.clients.size() == 0 || !(has(self.tls.client.secretRef) || \
         has(self.tls.client.certManager) || has(self.tls.client.disabled))",
        "clients is set, but the operator issues client certificates only with tls.client.auto: \
         remove clients, and issue them the way you issue the members' certificate",
    ),
];

/// `spec.resources`.
pub(super) const RESOURCES: &[Rule] = &[
    (
        "!has(self.requests) || self.requests.all(name, isQuantity(string(self.requests[name])))",
        NO_AMOUNT,
    ),
    (
        "!has(self.limits) || self.limits.all(name, isQuantity(string(self.limits[name])))",
        NO_AMOUNT,
    ),
    (
        "!has(self.requests) || !has(self.limits) || \
         ['cpu', 'memory', 'ephemeral-storage'].all(name, !(name in self.requests) || !(name in \
         self.limits) || !isQuantity(string(self.requests[name])) || \
         !isQuantity(string(self.limits[name])) || \
         quantity(string(self.requests[name])).compareTo(quantity(string(self.limits[name]))) <= \
         0)",
        "resources.requests exceeds resources.limits, so Kubernetes would refuse the pods: raise \
         the limit or lower the request",
    ),
];

const NO_AMOUNT: &str = "resources contains a value that is not a quantity: use values like 500m \
                         for cpu and 1Gi for memory";

/// `spec.image.repository`. A value that is not a name at all violates only the first rule.
pub(super) const REPOSITORY: &[Rule] = &[
    (
        "self.matches('^[a-z0-9]([-a-z0-9._/:@]*[a-z0-9])?$')",
        "image.repository is not a valid image name: use registry and name in lower-case letters, \
         like registry.example.com/holdfast",
    ),
    (
        "!self.matches('^.*:[^/]*$') && !self.contains('@')",
        "image.repository contains a tag or a digest: set spec.version for the tag, and \
         image.digest for the digest",
    ),
];

/// `spec.image.digest`.
pub(super) const DIGEST: &[Rule] = &[(
    "self.matches('^sha256:[0-9a-f]{64}$')",
    "image.digest is not sha256: followed by 64 hexadecimal digits: copy it from the registry, or \
     remove it to use spec.version as the tag",
)];

/// `spec.image.pullSecrets`.
pub(super) const PULL_SECRETS: &[Rule] = &[(
    concat!("self.all(secret, has(secret.name) && ", is_subdomain!("secret.name"), ")"),
    "image.pullSecrets contains an invalid name of a Secret: write each entry as name: my-registry",
)];

/// `spec.storage.storageClassName`. The empty name is valid: it selects volumes without a class.
pub(super) const STORAGE_CLASS: &[Rule] = &[(
    concat!("self == '' || ", is_subdomain!("self")),
    "storage.storageClassName is not a valid name of a StorageClass: kubectl get storageclasses \
     lists the existing ones",
)];

/// A CEL expression that is true if all names and values of a map are valid as labels.
const VALID_LABELS: &str =
    concat!("self.all(key, ", is_qualified_name!("key"), " && ", is_label_value!("self[key]"), ")");

/// `spec.podTemplate.metadata.labels`.
pub(super) const LABELS: &[Rule] = &[
    (
        "self.all(key, !key.startsWith('raft.holdfast.dev/') && \
         !key.startsWith('app.kubernetes.io/'))",
        "podTemplate.metadata.labels sets a label that begins with raft.holdfast.dev/ or \
         app.kubernetes.io/, by which the operator finds its pods: choose another name",
    ),
    (
        VALID_LABELS,
        "podTemplate.metadata.labels contains an invalid label: use names like example.com/team, \
         and values of at most 63 letters, digits, dots, hyphens and underscores",
    ),
];

/// `spec.podTemplate.metadata.annotations`.
pub(super) const ANNOTATIONS: &[Rule] = &[
    (
        "self.all(key, !key.startsWith('raft.holdfast.dev/'))",
        "podTemplate.metadata.annotations sets an annotation that begins with raft.holdfast.dev/, \
         where the operator stores its own data: choose another name",
    ),
    (
        concat!("self.all(key, ", is_qualified_name!("key"), ")"),
        "podTemplate.metadata.annotations contains an invalid name: use names like \
         example.com/team",
    ),
];

/// `spec.podTemplate.nodeSelector`.
pub(super) const NODE_SELECTOR: &[Rule] = &[(
    concat!("self.all(key, ", is_qualified_name!("key"), " && ", is_label_value!("self[key]"), ")"),
    "podTemplate.nodeSelector contains an invalid label: kubectl get nodes --show-labels lists the \
     labels of the nodes",
)];

/// `spec.approve`.
pub(super) const APPROVE: &[Rule] = &[(
    "self.matches('^[a-z]+-[0-9a-f]{8}$')",
    "approve is not the ID of a proposal: copy status.proposal.id, such as recover-7c1f9a20",
)];

/// `spec.podTemplate.priorityClassName`.
pub(super) const PRIORITY_CLASS: &[Rule] = &[(
    is_subdomain!("self"),
    "podTemplate.priorityClassName is not a valid name of a PriorityClass: kubectl get \
     priorityclasses lists the existing ones",
)];

/// `spec.podTemplate.serviceAccountName`.
pub(super) const SERVICE_ACCOUNT: &[Rule] = &[(
    is_subdomain!("self"),
    "podTemplate.serviceAccountName is not a valid name of a ServiceAccount: correct it, or remove \
     it and the operator creates an account without rights",
)];

/// `spec.scheduling.topologyKey`.
pub(super) const TOPOLOGY_KEY: &[Rule] = &[(
    is_qualified_name!("self"),
    "scheduling.topologyKey is not a valid name of a label: use one that all nodes have, like \
     kubernetes.io/hostname or topology.kubernetes.io/zone",
)];

/// `spec.tls.client` and `spec.tls.peer`.
pub(super) const TLS_SOURCE: &[Rule] = &[(
    "[has(self.auto), has(self.secretRef), has(self.certManager), \
     has(self.disabled)].filter(given, given).size() <= 1",
    "tls sets more than one of auto, secretRef, certManager and disabled: keep one of them",
)];

/// `spec.tls.*.auto`.
pub(super) const LIFETIMES: &[Rule] = &[(
    "(has(self.certificateDays) ? self.certificateDays : 90) <= \
     (has(self.authorityDays) ? self.authorityDays : 730)",
    "certificateDays (default 90) exceeds authorityDays (default 730), and a certificate cannot \
     outlive its CA: raise authorityDays, or lower certificateDays",
)];

/// `spec.tls.*.secretRef.name`.
pub(super) const SECRET: &[Rule] = &[(
    is_subdomain!("self"),
    "secretRef.name is not a valid name of a Secret: use a Secret in the cluster's namespace with \
     the keys ca.crt, tls.crt and tls.key",
)];

/// `spec.auth.rootPasswordSecretRef.name`.
pub(super) const PASSWORD_SECRET: &[Rule] = &[(
    is_subdomain!("self"),
    "rootPasswordSecretRef.name is not a valid name of a Secret: use a Secret in the cluster's \
     namespace with the password of the user root",
)];

/// `spec.auth.rootPasswordSecretRef.key`.
pub(super) const PASSWORD_KEY: &[Rule] = &[(
    "self.matches('^[-._a-zA-Z0-9]+$')",
    "rootPasswordSecretRef.key is not a valid key of a Secret: use letters, digits, dots, hyphens \
     and underscores",
)];

/// `spec.follow`.
pub(super) const FOLLOW: &[Rule] = &[(
    "!has(self.tls) || self.endpoints.all(url, url.startsWith('https://'))",
    "follow.tls is set, but an entry of follow.endpoints does not begin with https://: correct the \
     entry, or remove follow.tls",
)];

/// `spec.follow.endpoints`.
pub(super) const ENDPOINTS: &[Rule] = &[
    ("self.size() > 0", "follow.endpoints is empty: list at least one member of the source"),
    (
        "self.all(url, \
         url.matches('^https?://([-a-zA-Z0-9._]+|[[][0-9a-fA-F:.]+[]]):[0-9]{1,5}$'))",
        "follow.endpoints contains an invalid client URL: write each with scheme, host and port, \
         like https://etcd-0.example.com:2379",
    ),
];

/// `spec.follow.login.user`. Kubernetes would replace `$(NAME)` in a flag.
pub(super) const SOURCE_USER: &[Rule] = &[(
    "self != '' && !self.contains('$(')",
    "follow.login.user is empty or contains $(: set it to a user of the source with the role root",
)];

/// `spec.follow.login.passwordSecretRef.name`.
pub(super) const SOURCE_PASSWORD_SECRET: &[Rule] = &[(
    is_subdomain!("self"),
    "passwordSecretRef.name is not a valid name of a Secret: use a Secret in the cluster's \
     namespace with the user's password at the source",
)];

/// `spec.follow.login.passwordSecretRef.key`.
pub(super) const SOURCE_PASSWORD_KEY: &[Rule] = &[(
    "self.matches('^[-._a-zA-Z0-9]+$')",
    "passwordSecretRef.key is not a valid key of a Secret: use letters, digits, dots, hyphens and \
     underscores",
)];

/// `spec.backup.url`. The path must not contain `$(`, which Kubernetes would replace in a flag.
pub(super) const BACKUP_URL: &[Rule] = &[(
    "self.matches('^(s3|gs|pvc)://[a-z0-9]([-a-z0-9._]*[a-z0-9])?(/[-A-Za-z0-9._=]+)*/?$') || \
     self.matches('^az://[a-z0-9]{3,24}/[a-z0-9]([-a-z0-9]*[a-z0-9])?(/[-A-Za-z0-9._=]+)*/?$')",
    "backup.url is not a repository URL: write s3://BUCKET/PATH, gs://BUCKET/PATH, \
     az://ACCOUNT/CONTAINER/PATH or pvc://CLAIM/PATH",
)];

/// `spec.backup.region`.
pub(super) const BACKUP_REGION: &[Rule] = &[(
    "self.matches('^[a-z0-9][-a-z0-9]*$')",
    "backup.region is not the name of a region: write it like eu-central-1",
)];

/// `spec.backup.endpoint`.
pub(super) const BACKUP_ENDPOINT: &[Rule] = &[(
    "self.matches('^https?://([-a-zA-Z0-9._]+|[[][0-9a-fA-F:.]+[]])(:[0-9]{1,5})?/?$')",
    "backup.endpoint is not the address of a storage service: write it like \
     https://s3.example.com:9000",
)];

/// `spec.backup.caRef.name`.
pub(super) const BACKUP_CA: &[Rule] = &[(
    is_subdomain!("self"),
    "caRef.name is not a valid name of a ConfigMap: use a ConfigMap in the cluster's namespace \
     with the key ca.crt",
)];

/// `spec.backup.auth`.
pub(super) const BACKUP_AUTH: &[Rule] = &[(
    "[has(self.secretRef), has(self.aws), has(self.azure), has(self.platform)].filter(given, \
     given).size() == 1",
    "backup.auth sets none or several of secretRef, aws, azure and platform: keep one of them",
)];

/// `spec.backup.auth.secretRef.name`.
pub(super) const BACKUP_KEYS: &[Rule] = &[(
    is_subdomain!("self"),
    "secretRef.name is not a valid name of a Secret: use a Secret in the cluster's namespace with \
     access keys for the storage service",
)];

/// `spec.backup.encryptionKeyRef.name`.
pub(super) const ENCRYPTION_SECRET: &[Rule] = &[(
    is_subdomain!("self"),
    "encryptionKeyRef.name is not a valid name of a Secret: use a Secret in the cluster's \
     namespace with the key that encrypts the backups",
)];

/// `spec.backup.encryptionKeyRef.key`.
pub(super) const ENCRYPTION_KEY: &[Rule] = &[(
    "self.matches('^[-._a-zA-Z0-9]+$')",
    "encryptionKeyRef.key is not a valid key of a Secret: use letters, digits, dots, hyphens and \
     underscores",
)];

/// `spec.backup.auth.aws.roleARN`.
pub(super) const ROLE_ARN: &[Rule] = &[(
    "self.matches('^arn:[-a-z]+:iam::[0-9]{12}:role/[-A-Za-z0-9+=,.@_/]+$')",
    "roleARN is not the ARN of a role: write it like arn:aws:iam::111122223333:role/backups",
)];

/// `spec.backup.auth.azure.clientID` and `tenantID`.
pub(super) const AZURE_ID: &[Rule] = &[(
    "self.matches('^[-0-9a-fA-F]{36}$')",
    "clientID and tenantID are IDs of 36 hexadecimal digits and hyphens: copy them from Azure",
)];

/// `spec.tls.*.certManager.kind`.
pub(super) const ISSUER_KIND: &[Rule] = &[(
    "self in ['Issuer', 'ClusterIssuer']",
    "certManager.kind is neither Issuer nor ClusterIssuer: remove it to use an Issuer in the \
     cluster's namespace",
)];

/// `spec.tls.*.certManager.name`.
pub(super) const ISSUER: &[Rule] = &[(
    is_subdomain!("self"),
    "certManager.name is not a valid name of an issuer: kubectl get issuers,clusterissuers lists \
     the existing ones",
)];

/// Returns rules in the form of a schema.
pub(super) fn rules(rules: &[Rule]) -> Value {
    rules.iter().map(|(rule, message)| json!({ "rule": rule, "message": message })).collect()
}
