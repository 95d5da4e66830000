//! A table of rows of one kind, sorted by key, so that the rows of a cluster are adjacent.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use kube::runtime::watcher::Event;
use kube::{Resource, ResourceExt as _};
use parking_lot::RwLock;
use tokio::sync::watch;

use super::row::Row;
use crate::names::{ClusterContext, ours};

/// The watch has stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the watch has stopped")]
pub(crate) struct Stopped;

/// Rows of one kind: those of the last list, with all changes since.
#[derive(Debug)]
pub(crate) struct Table<R> {
    /// Rows are boxed, because the nodes of the map are half empty.
    rows: RwLock<BTreeMap<Box<str>, Box<R>>>,
    is_complete: watch::Receiver<bool>,
    was_denied: AtomicBool,
}

/// The writing side of a table.
pub(super) struct Writer<R> {
    table: Arc<Table<R>>,
    is_complete: watch::Sender<bool>,
    /// Rows of an unfinished list.
    arriving: BTreeMap<Box<str>, Box<R>>,
    /// Whether a list has been completed. The first list triggers nothing, because every cluster
    /// is reconciled after it anyway.
    was_listed: bool,
}

/// Returns `namespace/cluster/name` for an object with the cluster's label.
pub(super) fn key<K: Resource>(object: &K) -> Option<Box<str>> {
    let cluster = object.labels().get(&ours("cluster"))?;
    let (namespace, name) = (object.namespace()?, object.meta().name.as_ref()?);
    Some(format!("{namespace}/{cluster}/{name}").into())
}

/// Returns namespace and cluster of a key.
pub(super) fn cluster_of(key: &str) -> Option<(&str, &str)> {
    let (namespace, rest) = key.split_once('/')?;
    let (cluster, _) = rest.split_once('/')?;
    Some((namespace, cluster))
}

impl<R> Table<R> {
    /// Waits until the first list is complete.
    ///
    /// # Errors
    ///
    /// If the watch has stopped.
    pub(crate) async fn ready(&self) -> Result<(), Stopped> {
        let mut is_complete = self.is_complete.clone();
        is_complete.wait_for(|is_complete| *is_complete).await.map(drop).map_err(|_| Stopped)
    }

    /// Returns whether the table is complete. It is not before the first list, nor after the
    /// operator lost the right to read the kind.
    #[must_use]
    pub(crate) fn is_complete(&self) -> bool {
        *self.is_complete.borrow()
    }

    /// Returns whether the table is incomplete because the operator may not read the kind.
    #[must_use]
    pub(crate) fn is_denied(&self) -> bool {
        self.was_denied.load(Ordering::Relaxed) && !self.is_complete()
    }

    /// Returns all keys.
    pub(crate) fn keys(&self) -> Vec<String> {
        self.rows.read().keys().map(|key| key.to_string()).collect()
    }

    /// Returns whether a predicate holds for any row. It also receives the key, which for objects
    /// without a namespace is their name.
    pub(crate) fn any(&self, mut is_it: impl FnMut(&str, &R) -> bool) -> bool {
        self.rows.read().iter().any(|(key, row)| is_it(key, row))
    }

    /// Returns the first key for which such a predicate holds.
    pub(crate) fn find(&self, mut is_it: impl FnMut(&str, &R) -> bool) -> Option<String> {
        self.rows.read().iter().find(|(key, row)| is_it(key, row)).map(|(key, _)| key.to_string())
    }
}

impl<R: Clone> Table<R> {
    /// Returns the row of an object of a cluster.
    #[must_use]
    pub(crate) fn get(&self, context: &ClusterContext, name: &str) -> Option<R> {
        let key = format!("{}/{}/{name}", context.namespace, context.name);
        self.rows.read().get(key.as_str()).map(|row| R::clone(row))
    }

    /// Returns the row of an object without a namespace.
    #[must_use]
    pub(crate) fn named(&self, name: &str) -> Option<R> {
        self.rows.read().get(name).map(|row| R::clone(row))
    }

    /// Returns names and rows of all objects of a cluster.
    #[must_use]
    pub(crate) fn of_cluster(&self, context: &ClusterContext) -> Vec<(String, R)> {
        self.below(&context.namespace, &context.name)
    }

    /// The same for a cluster that may not exist.
    #[must_use]
    pub(crate) fn below(&self, namespace: &str, cluster: &str) -> Vec<(String, R)> {
        let prefix = format!("{namespace}/{cluster}/");
        let rows = self.rows.read();
        let from =
            rows.range::<str, _>((std::ops::Bound::Included(&*prefix), std::ops::Bound::Unbounded));
        let ours = from.map_while(|(key, row)| Some((key.strip_prefix(&prefix)?, row)));
        ours.map(|(name, row)| (name.to_owned(), R::clone(row))).collect()
    }
}

impl<R> Writer<R> {
    pub(super) fn new() -> (Arc<Table<R>>, Writer<R>) {
        let (sender, is_complete) = watch::channel(false);
        let was_denied = AtomicBool::new(false);
        let table = Arc::new(Table { rows: RwLock::default(), is_complete, was_denied });
        let writer = Writer {
            table: table.clone(),
            is_complete: sender,
            arriving: BTreeMap::new(),
            was_listed: false,
        };
        (table, writer)
    }

    /// Applies a watch event, and reports the keys of rows that changed. The first list reports
    /// nothing, because every cluster is reconciled after it anyway.
    pub(super) fn take<K>(
        &mut self,
        event: Event<K>,
        key: &impl Fn(&K) -> Option<Box<str>>,
        tell: &impl Fn(&str),
    ) where
        R: Row<K>,
    {
        match event {
            Event::Init => self.arriving.clear(),
            Event::InitApply(object) => {
                if let Some((key, row)) = key(&object).zip(R::of(&object)) {
                    self.arriving.insert(key, Box::new(row));
                }
            }
            Event::InitDone => self.replace(tell),
            Event::Apply(object) => {
                let Some(key) = key(&object) else { return };
                match R::of(&object) {
                    Some(row) => self.set(key, row, tell),
                    None => self.remove(&key, tell),
                }
            }
            Event::Delete(object) => {
                if let Some(key) = key(&object) {
                    self.remove(&key, tell);
                }
            }
        }
    }

    /// Clears the table until the next list. The operator can no longer see changes, and acting on
    /// the old rows could delete objects that are in use.
    pub(super) fn forget(&mut self) {
        self.is_complete.send_replace(false);
        self.table.was_denied.store(true, Ordering::Relaxed);
        self.arriving.clear();
        self.table.rows.write().clear();
    }

    fn set(&self, key: Box<str>, row: R, tell: &impl Fn(&str))
    where
        R: PartialEq,
    {
        let mut rows = self.table.rows.write();
        if rows.get(&key).is_none_or(|known| **known != row) {
            tell(&key);
            rows.insert(key, Box::new(row));
        }
    }

    fn remove(&self, key: &str, tell: &impl Fn(&str)) {
        if self.table.rows.write().remove(key).is_some() {
            tell(key);
        }
    }

    /// Replaces all rows with those of a completed list.
    fn replace(&mut self, tell: &impl Fn(&str))
    where
        R: PartialEq,
    {
        let arrived = std::mem::take(&mut self.arriving);
        let mut rows = self.table.rows.write();
        if std::mem::replace(&mut self.was_listed, true) {
            let changed = arrived.iter().filter(|(key, row)| rows.get(*key) != Some(*row));
            changed.for_each(|(key, _)| tell(key));
            rows.keys().filter(|key| !arrived.contains_key(*key)).for_each(|key| tell(key));
        }
        *rows = arrived;
        drop(rows);
        self.is_complete.send_replace(true);
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use k8s_openapi::api::core::v1::ServiceAccount;
    use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
    use kube::core::{ObjectMeta, PartialObjectMeta};
    use planner::observed::ObservedChild;

    use super::*;
    use crate::children;

    type Account = PartialObjectMeta<ServiceAccount>;

    fn account(cluster: &str, name: &str, digest: &str) -> Account {
        let metadata = ObjectMeta {
            name: Some(name.into()),
            namespace: Some("n".into()),
            uid: Some(format!("uid of {name}")),
            labels: Some([(ours("cluster"), cluster.to_owned())].into()),
            annotations: Some([(children::digest_key(), digest.to_owned())].into()),
            owner_references: Some(vec![OwnerReference {
                controller: Some(true),
                ..OwnerReference::default()
            }]),
            ..ObjectMeta::default()
        };
        PartialObjectMeta { metadata, ..PartialObjectMeta::default() }
    }

    fn context(name: &str) -> ClusterContext {
        ClusterContext {
            name: name.into(),
            namespace: "n".into(),
            uid: "u".into(),
            ..ClusterContext::demo()
        }
    }

    /// Applies watch events, and returns the reported keys.
    fn reported(writer: &mut Writer<ObservedChild>, events: Vec<Event<Account>>) -> Vec<String> {
        let reported = RefCell::new(Vec::new());
        for event in events {
            writer.take(event, &key, &|key: &str| reported.borrow_mut().push(key.to_owned()));
        }
        reported.into_inner()
    }

    #[test]
    fn only_what_changed_is_told() {
        let (table, mut writer) = Writer::new();
        let first = vec![Event::Init, Event::InitApply(account("a", "x", "1")), Event::InitDone];
        assert_eq!(reported(&mut writer, first), [""; 0], "of the first list, nothing");
        let same = vec![Event::Apply(account("a", "x", "1"))];
        assert_eq!(reported(&mut writer, same), [""; 0]);
        let other = vec![Event::Apply(account("a", "x", "2"))];
        assert_eq!(reported(&mut writer, other), ["n/a/x"]);
        let found = table.get(&context("a"), "x").map(|row| row.digest);
        assert_eq!(found.as_deref(), Some("2"));
        let mut orphan = account("a", "x", "2");
        orphan.metadata.owner_references = None;
        assert_eq!(reported(&mut writer, vec![Event::Apply(orphan)]), ["n/a/x"]);
        let found = table.get(&context("a"), "x").map(|row| row.digest);
        assert_eq!(found.as_deref(), Some(""), "it must be applied again, with its owner");
        let again = vec![
            Event::Init,
            Event::InitApply(account("a", "y", "1")),
            Event::InitApply(account("b", "z", "1")),
            Event::InitDone,
        ];
        assert_eq!(reported(&mut writer, again), ["n/a/y", "n/b/z", "n/a/x"]);
        let gone = vec![Event::Delete(account("b", "z", "1"))];
        assert_eq!(reported(&mut writer, gone), ["n/b/z"]);
        assert!(table.get(&context("b"), "z").is_none());
    }

    #[test]
    fn a_list_that_breaks_off_changes_nothing() {
        let (table, mut writer) = Writer::new();
        let first = vec![Event::Init, Event::InitApply(account("a", "x", "1")), Event::InitDone];
        reported(&mut writer, first);
        reported(
            &mut writer,
            vec![Event::Init, Event::InitApply(account("a", "y", "1")), Event::Init],
        );
        let names = |context: ClusterContext| -> Vec<String> {
            table.of_cluster(&context).into_iter().map(|(name, _)| name).collect()
        };
        assert_eq!(names(context("a")), ["x"]);
        reported(&mut writer, vec![Event::InitDone]);
        assert_eq!(names(context("a")), [""; 0]);
    }

    #[test]
    fn what_may_no_longer_be_read_is_forgotten_until_the_next_list() {
        let (table, mut writer) = Writer::new();
        let list = || vec![Event::Init, Event::InitApply(account("a", "x", "1")), Event::InitDone];
        assert!(!table.is_complete() && !table.is_denied());
        reported(&mut writer, list());
        assert!(table.is_complete());
        writer.forget();
        assert!(table.is_denied() && table.get(&context("a"), "x").is_none());
        assert_eq!(reported(&mut writer, list()), ["n/a/x"], "only the first list reports nothing");
        assert!(table.is_complete() && table.get(&context("a"), "x").is_some());
    }

    #[test]
    fn clusters_whose_names_begin_alike_are_kept_apart() {
        let (table, mut writer) = Writer::new();
        let all = ["a", "a-b", "ab"].map(|name| Event::Apply(account(name, name, "1")));
        reported(&mut writer, all.into());
        for name in ["a", "a-b", "ab"] {
            let found = table.of_cluster(&context(name));
            assert_eq!(found.len(), 1);
            assert_eq!(found[0].0, name);
        }
        assert!(table.of_cluster(&context("")).is_empty());
        assert_eq!(cluster_of("n/a-b/x"), Some(("n", "a-b")));
    }
}
