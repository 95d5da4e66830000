//! Rules for metadata, the Service and clients.

use super::{Rule, VALID_LABELS};

/// Labels in `spec.inheritedMetadata`, `spec.service` and `spec.clients`.
pub(in crate::crd) const OBJECT_LABELS: &[Rule] = &[
    (
        "self.all(key, !key.startsWith('raft.holdfast.dev/') && !(key in \
         ['app.kubernetes.io/name', 'app.kubernetes.io/instance', \
         'app.kubernetes.io/managed-by']))",
        "labels sets a label of the operator (raft.holdfast.dev/*, or name, instance or managed-by \
         of app.kubernetes.io): choose another name",
    ),
    (
        VALID_LABELS,
        "labels contains an invalid label: use names like example.com/team, and values of at most \
         63 letters, digits, dots, hyphens and underscores",
    ),
];

/// Annotations in `spec.inheritedMetadata` and `spec.service`.
pub(in crate::crd) const OBJECT_ANNOTATIONS: &[Rule] = &[(
    concat!(
        "self.all(key, !key.startsWith('raft.holdfast.dev/') && ",
        is_qualified_name!("key"),
        ")"
    ),
    "annotations contains an invalid name, or one that begins with raft.holdfast.dev/: use names \
     like example.com/team",
)];

/// `spec.service`.
pub(in crate::crd) const SERVICE: &[Rule] = &[(
    "self.type == 'LoadBalancer' || self.loadBalancerSourceRanges.size() == 0",
    "service.loadBalancerSourceRanges restricts only a load balancer: set service.type to \
     LoadBalancer, or remove the ranges",
)];

/// A regular expression for an IPv4 address.
macro_rules! ipv4 {
    () => {
        "((25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])[.]){3}\
         (25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])"
    };
}

/// `spec.service.extraNames`. A mistyped IPv4 address has the form of a DNS name.
pub(in crate::crd) const EXTRA_NAMES: &[Rule] = &[(
    concat!(
        "self.all(name, name.matches('^[0-9.]+$') ? name.matches('^",
        ipv4!(),
        "$') : name.matches('^[0-9a-f]*:[0-9a-f]*:[0-9a-f:.]*$') || name.matches(\
         '^([*][.])?[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'))"
    ),
    "service.extraNames contains neither a DNS name nor an IP address: write each in lower case, \
     without scheme and port, like store.example.com",
)];

/// `spec.service.loadBalancerSourceRanges`.
pub(in crate::crd) const SOURCE_RANGES: &[Rule] = &[(
    concat!(
        "self.all(range, range.matches('^",
        ipv4!(),
        "/(3[0-2]|[12]?[0-9])$') || \
         range.matches('^[0-9a-f]*:[0-9a-f:.]+/(12[0-8]|1[01][0-9]|[1-9]?[0-9])$'))"
    ),
    "service.loadBalancerSourceRanges contains an invalid network: write each like 10.0.0.0/8",
)];

/// `spec.podTemplate.securityContext`.
pub(in crate::crd) const SECURITY_CONTEXT: &[Rule] = &[(
    "!has(self.runAsUser) || self.runAsUser > 0 || \
     (self.runAsUser == 0 && has(self.runAsNonRoot) && !self.runAsNonRoot)",
    "securityContext.runAsUser must be positive, or 0 together with runAsNonRoot: false",
)];

/// `spec.clients[].name`.
pub(in crate::crd) const CLIENT_NAME: &[Rule] = &[(
    is_subdomain!("self"),
    "the name of a client is invalid: use lower-case letters, digits, dots and hyphens",
)];

/// `spec.clients[].secretName` and `authoritySecretName`.
pub(in crate::crd) const CLIENT_SECRET: &[Rule] = &[(
    is_subdomain!("self"),
    "the name of a client's Secret is invalid: use lower-case letters, digits, dots and hyphens",
)];
