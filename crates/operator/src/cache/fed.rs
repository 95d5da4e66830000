//! Caches that the model fills, in place of watches.

use std::collections::BTreeMap;

use kube::runtime::watcher::Event;
use serde_json::Value;

use super::*;

type Input = Box<dyn FnMut(&Value, bool)>;

/// The inputs of the caches, by the plural of their kind.
#[derive(Default)]
pub(crate) struct Feed(BTreeMap<String, Input>);

impl Feed {
    /// Returns empty caches that this feed fills.
    pub(crate) fn caches(&mut self, client: &Client) -> Caches {
        let triggers = mpsc::unbounded_channel().0;
        Caches {
            sets: self.table::<StatefulSet, _>(),
            pods: self.table::<Pod, _>(),
            claims: self.table::<PersistentVolumeClaim, _>(),
            services: self.table::<PartialObjectMeta<Service>, _>(),
            accounts: self.table::<PartialObjectMeta<ServiceAccount>, _>(),
            budgets: self.table::<PodDisruptionBudget, _>(),
            secrets: self.table::<Secret, _>(),
            policies: self.table::<PartialObjectMeta<NetworkPolicy>, _>(),
            users: self.table::<planner::crd::RaftUser, _>(),
            nodes: self.table::<PartialObjectMeta<Node>, _>(),
            volumes: self.table::<PersistentVolume, _>(),
            classes: self.table::<StorageClass, _>(),
            marked: Writer::new().0,
            given: UserSecrets::default(),
            backup_keys: super::BackupKeys::default(),
            pull_secrets: PullSecrets::default(),

            job_problems: JobProblems::default(),
            certificates: OnceLock::new(),
            rehearsals: self.table::<CronJob, _>().into(),
            jobs: self.table::<Job, _>().into(),
            scope: Scope { client: client.clone(), namespace: None, triggers },
        }
    }

    /// Delivers a change of an object.
    pub(crate) fn deliver(&mut self, kind: &str, object: &Value, is_gone: bool) {
        if let Some(input) = self.0.get_mut(kind) {
            input(object, is_gone);
        }
    }

    fn table<K, R>(&mut self) -> Arc<Table<R>>
    where
        K: Resource<DynamicType = ()> + DeserializeOwned + 'static,
        R: Row<K>,
    {
        let (table, mut writer) = Writer::new();
        let key = |object: &K| match object.namespace() {
            Some(_) => table::key(object),
            None => Some(object.name_any().into()),
        };
        writer.take(Event::InitDone, &key, &|_| ());
        let input = move |object: &Value, is_gone| {
            let object = serde_json::from_str(&object.to_string()).unwrap();
            let event = if is_gone { Event::Delete(object) } else { Event::Apply(object) };
            writer.take(event, &key, &|_| ());
        };
        self.0.insert(K::plural(&()).into_owned(), Box::new(input));
        table
    }
}
