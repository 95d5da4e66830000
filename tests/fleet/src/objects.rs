//! The objects of the simulated Kubernetes, and the order of their changes.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use serde_json::{Value, json};
use tokio::sync::watch;

/// All objects, by the plural of their kind.
#[derive(Default)]
pub(crate) struct Objects {
    kinds: BTreeMap<String, Kind>,
    version: u64,
}

#[derive(Default)]
struct Kind {
    /// Resource version and JSON of each object, by `NAMESPACE/NAME`.
    objects: BTreeMap<Arc<str>, (u64, String)>,
    /// The key of each object, by its resource version.
    changes: BTreeMap<u64, Arc<str>>,
    changed: watch::Sender<()>,
}

impl Objects {
    fn kind(&mut self, kind: &str) -> &mut Kind {
        self.kinds.entry(kind.to_owned()).or_default()
    }

    pub(crate) fn get(&mut self, kind: &str, key: &str) -> Option<Value> {
        self.kind(kind).objects.get(key)?.1.parse().ok()
    }

    /// Merges a patch into an object, or creates the object. Returns the result.
    pub(crate) fn merge(&mut self, kind: &str, key: &str, patch: &Value) -> Value {
        let (namespace, name) = key.split_once('/').expect("a key has a slash");
        let mut object = self.get(kind, key).unwrap_or_else(|| {
            let uid = format!("{:036x}", fastrand::u128(..));
            json!({"metadata": {"name": name, "namespace": namespace, "uid": uid, "generation": 1}})
        });
        merge(&mut object, patch);
        self.put(kind, key, object)
    }

    /// Stores an object under a new resource version, and returns it.
    pub(crate) fn put(&mut self, kind: &str, key: &str, mut object: Value) -> Value {
        self.version += 1;
        let (version, key) = (self.version, Arc::<str>::from(key));
        object["metadata"]["resourceVersion"] = json!(version.to_string());
        let kind = self.kind(kind);
        if let Some((old, _)) = kind.objects.insert(key.clone(), (version, object.to_string())) {
            kind.changes.remove(&old);
        }
        kind.changes.insert(version, key);
        kind.changed.send_replace(());
        object
    }

    /// Returns a page of a list as JSON. `token` is that of the previous page, if there was one.
    pub(crate) fn list(&mut self, kind: &str, token: Option<&str>, limit: usize) -> String {
        // All pages have the version of the first, so a watch repeats what changed in between.
        let now = self.version.to_string();
        let (version, after) = token.and_then(|token| token.split_once('.')).unwrap_or((&now, ""));
        let after = after.replace('_', "/");
        let rest = (Bound::Excluded(&*after), Bound::Unbounded);
        let page: Vec<_> = self.kind(kind).objects.range::<str, _>(rest).take(limit).collect();
        let last = page.last().filter(|_| page.len() == limit);
        let next = last.map(|(key, _)| format!("{version}.{}", key.replace('/', "_")));
        let metadata = json!({"resourceVersion": version, "continue": next});
        let items: Vec<&str> = page.iter().map(|(_, (_, text))| text.as_str()).collect();
        format!(r#"{{"metadata":{metadata},"items":[{}]}}"#, items.join(","))
    }

    /// Returns the first change after a resource version as a watch event, with its version; or
    /// else what tells of the next change.
    pub(crate) fn change_after(
        &mut self,
        kind: &str,
        version: u64,
    ) -> Result<(u64, String), watch::Receiver<()>> {
        let kind = self.kind(kind);
        let next = kind.changes.range(version + 1..).next();
        let (version, key) = next.ok_or_else(|| kind.changed.subscribe())?;
        Ok((*version, format!("{{\"type\":\"MODIFIED\",\"object\":{}}}\n", kind.objects[key].1)))
    }
}

/// Applies a JSON merge patch (RFC 7386).
fn merge(target: &mut Value, patch: &Value) {
    let Some(fields) = patch.as_object() else {
        *target = patch.clone();
        return;
    };
    if !target.is_object() {
        *target = json!({});
    }
    for (name, value) in fields {
        match value {
            Value::Null => drop(target.as_object_mut().and_then(|target| target.remove(name))),
            Value::Bool(_) | Value::Number(_) | Value::String(_) => target[name] = value.clone(),
            Value::Array(_) | Value::Object(_) => merge(&mut target[name], value),
        }
    }
}
