//! Watches the objects that users have marked for an adoption. They are read again without a cache.

use std::sync::Arc;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::Service;
use kube::core::PartialObjectMeta;
use kube::runtime::watcher;
use kube::{Resource, ResourceExt as _};
use planner::adopt::objects::{ADOPTION, MARK, annotation};
use planner::crd::AdoptionSpec;

use super::{Row, Scope, Table, follow};

/// A marked object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct MarkedRow {
    version: Option<String>,
    /// Its copy of `spec.adoption`.
    pub(crate) spec: Option<AdoptionSpec>,
}

impl<K> Row<PartialObjectMeta<K>> for MarkedRow {
    fn of(object: &PartialObjectMeta<K>) -> Option<MarkedRow> {
        let spec = annotation(&object.metadata, ADOPTION).and_then(AdoptionSpec::parse);
        Some(MarkedRow { version: object.metadata.resource_version.clone(), spec })
    }
}

fn key<K: Resource>(object: &K) -> Option<Box<str>> {
    let cluster = object.labels().get(MARK)?;
    Some(format!("{}/{cluster}/{}", object.namespace()?, object.name_any()).into())
}

/// Returns the Services. Changes of StatefulSets only trigger their clusters.
pub(super) fn watch(scope: &Scope) -> Arc<Table<MarkedRow>> {
    let config = watcher::Config::default().labels(MARK);
    follow::<PartialObjectMeta<StatefulSet>, MarkedRow>(
        scope.api(),
        config.clone(),
        key,
        scope.notifier(),
    );
    follow::<PartialObjectMeta<Service>, _>(scope.api(), config, key, scope.notifier())
}
