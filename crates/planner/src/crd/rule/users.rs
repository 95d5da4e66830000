//! Rules for `RaftUser`.

use super::Rule;

/// `spec.cluster`.
pub(in crate::crd) const CLUSTER: &[Rule] = &[
    (
        "self.matches('^[a-z]([-a-z0-9]{0,38}[a-z0-9])?$')",
        "cluster is not the name of a RaftCluster in this namespace: create the RaftUser beside \
         its cluster, and copy its Secret to other namespaces",
    ),
    ("self == oldSelf", "cluster cannot change: create another RaftUser"),
];

/// `spec.permissions[]`.
pub(in crate::crd) const PERMISSION: &[Rule] = &[
    (
        "[has(self.prefix), has(self.key), has(self.allKeys) && self.allKeys].filter(given, \
         given).size() == 1",
        "a permission sets none or several of prefix, key and allKeys: keep one of them",
    ),
    (
        "(!has(self.prefix) || self.prefix != '') && (!has(self.key) || self.key != '')",
        "a prefix or a key is empty: set it, or write allKeys: true for every key",
    ),
];
