//! Rules about changes of a specification. They compare it with the previous one, and read the
//! status.

use serde_json::{Value, json};

/// Changes that would endanger the data of a cluster: field, rule and message. They are allowed
/// until the cluster has data, so that mistakes made at creation can be corrected.
const CHANGES: &[(&str, &str, &str)] = &[
    (
        ".spec.version",
        "!new.version.matches('^[0-9]{1,6}[.][0-9]{1,6}[.][0-9]{1,6}$') || \
         new.version.split('.')[0] == old.version.split('.')[0]",
        "version changes the major version: read the release notes, and copy the data to a new \
         cluster",
    ),
    (
        ".spec.version",
        "!new.version.matches('^[0-9]{1,6}[.][0-9]{1,6}[.][0-9]{1,6}$') || \
         new.version.split('.')[0] != old.version.split('.')[0] || \
         int(new.version.split('.')[1]) <= int(old.version.split('.')[1]) + 1",
        "version skips a minor version, and only neighbouring minor versions are compatible: \
         change it by one minor version at a time, and wait for each change to finish",
    ),
    (
        ".spec.version",
        "!new.version.matches('^[0-9]{1,6}[.][0-9]{1,6}[.][0-9]{1,6}$') || \
         new.version.split('.')[0] != old.version.split('.')[0] || \
         int(new.version.split('.')[1]) + 1 >= int(old.version.split('.')[1])",
        "version goes back by more than one minor version, which cannot read the data of the newer \
         one: restore a snapshot into a new cluster",
    ),
    // Several steps back, each by one minor version.
    (
        ".spec.version",
        "new.version == old.version || !has(oldSelf.status.versions) || \
         !has(oldSelf.status.versions.floor) || \
         !new.version.matches('^[0-9]{1,6}[.][0-9]{1,6}[.][0-9]{1,6}$') || \
         !oldSelf.status.versions.floor.matches('^[0-9]{1,6}[.][0-9]{1,6}[.][0-9]{1,6}$') || \
         int(new.version.split('.')[0]) != int(oldSelf.status.versions.floor.split('.')[0]) || \
         int(new.version.split('.')[1]) >= int(oldSelf.status.versions.floor.split('.')[1])",
        "version is older than status.versions.floor, the oldest version that can read the data: \
         restore a snapshot into a new cluster",
    ),
    (
        ".spec.storage",
        "new.replicas != 1 || \
         (has(new.storage.storageClassName) == has(old.storage.storageClassName) && \
         (!has(new.storage.storageClassName) || \
         new.storage.storageClassName == old.storage.storageClassName))",
        "storage.storageClassName changes, and a single member has nowhere to copy its data from: \
         set replicas to 3, wait until all members are ready, and change it then",
    ),
    // A size that the storage cannot provide can be lowered again to what the volumes have.
    (
        ".spec.storage.size",
        "!isQuantity(string(new.storage.size)) || !isQuantity(string(old.storage.size)) || \
         quantity(string(new.storage.size)).compareTo(quantity(string(old.storage.size))) >= 0 || \
         (has(oldSelf.status.volumes) && has(oldSelf.status.volumes.largest) && \
         isQuantity(oldSelf.status.volumes.largest) && \
         quantity(string(new.storage.size))\
         .compareTo(quantity(oldSelf.status.volumes.largest)) >= 0)",
        "storage.size is smaller than the volumes are, and volumes cannot shrink: restore the old \
         value, or create another cluster and copy the data",
    ),
    (
        ".spec.tls",
        "has(new.tls.client.disabled) == has(old.tls.client.disabled)",
        "tls.client.disabled cannot change once the cluster has data, because existing clients \
         could no longer connect: create another cluster, and copy the data",
    ),
    (
        ".spec.tls",
        "has(new.tls.peer.disabled) == has(old.tls.peer.disabled)",
        "tls.peer.disabled cannot change once the cluster has data, because restarted members \
         could not connect to the others: create another cluster, and copy the data",
    ),
    // Each member trusts only the authorities of one source, so members with different sources
    // cannot connect to each other.
    (
        ".spec.tls",
        "(new.replicas == 0 && old.replicas == 0) || \
         (has(new.tls.client.secretRef) == has(old.tls.client.secretRef) && \
         has(new.tls.client.certManager) == has(old.tls.client.certManager) && \
         has(new.tls.peer.secretRef) == has(old.tls.peer.secretRef) && \
         has(new.tls.peer.certManager) == has(old.tls.peer.certManager))",
        "tls changes the source of the certificates, and restarted members would not trust the \
         others: set replicas to 0, wait until all pods are gone, change tls, and set replicas \
         again",
    ),
    // While the status still mentions the source, members may follow it.
    (
        ".spec.follow",
        "has(old.follow) || !has(new.follow) || has(oldSelf.status.follow)",
        "follow is added to a cluster that has data, and only a new cluster can follow another \
         one: create another RaftCluster with follow",
    ),
    (
        ".spec.follow",
        "!has(old.follow) || has(new.follow) || (has(oldSelf.status.follow) && \
         (oldSelf.status.follow.state == 'Promoted' || \
         oldSelf.status.follow.state == 'NotFollowing'))",
        "follow is removed before the cluster is promoted, and the cluster would take no writes: \
         set follow.promote to true, wait for the condition Promoted, and remove follow then; or \
         delete the RaftCluster",
    ),
    (
        ".spec.follow",
        "!has(old.follow) || has(new.follow) || !has(new.adoption) || \
         (has(oldSelf.status.adoptedSource) && \
         oldSelf.status.adoptedSource in ['Stopped', 'Released'])",
        "follow is removed while the adopted etcd is running, so two clients could hold the same \
         lock: wait for the condition Adopted",
    ),
    // `restore: {}` says what happens when the cluster is created again, so it can come any time.
    (
        ".spec.restore",
        "!has(new.restore) || (has(old.restore) && new.restore == old.restore) || \
         !(has(new.restore.time) || has(new.restore.revision) || has(new.restore.backup) || \
         has(new.restore.history) || has(new.restore.clusterID) || has(new.restore.cluster) || \
         has(new.restore.__namespace__) || has(new.restore.repository) || \
         has(new.restore.snapshot))",
        "restore is added or changed on a cluster that has data, but only a new cluster can \
         restore a backup: create another RaftCluster with restore, use revert, or write restore: \
         {}",
    ),
];

/// A rule about new clusters, which have no status yet: field, rule and message. Otherwise the
/// source would stop taking writes as soon as the copy is complete, at a time that nobody chose.
const CREATION: (&str, &str, &str) = (
    ".spec.follow.promote",
    "has(self.status) || !has(self.spec.follow) || !self.spec.follow.promote",
    "follow.promote is true in a new cluster: create the cluster without it, wait for the \
     condition Following, and set it then; if this cluster was promoted before, remove follow, \
     and set restore to get its data from its backups",
);

/// Returns the rules of [`CHANGES`] and [`CREATION`] for the root of the schema, where rules can
/// read the status. The API server also evaluates them when the status is written; they pass then,
/// because the specification is unchanged.
pub(in crate::crd) fn changes() -> impl Iterator<Item = Value> {
    let changes = CHANGES.iter().map(|(field, rule, message)| {
        let rule = rule.replace("new.", "self.spec.").replace("old.", "oldSelf.spec.");
        json!({
            "rule": format!("!has(oldSelf.status) || !has(oldSelf.status.clusterID) || {rule}"),
            "message": message,
            "fieldPath": field,
        })
    });
    let others = [CREATION, super::pods::DATA_CLAIMS].map(
        |(field, rule, message)| json!({ "rule": rule, "message": message, "fieldPath": field }),
    );
    changes.chain(others)
}
