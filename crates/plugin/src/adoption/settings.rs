//! Reads the settings of an etcd from its pod: variables, arguments and mounted files.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::{entries, items, text};

/// A kind, `secret` or `configMap`, and a name.
type Reference = (&'static str, String);

/// The contents of Secrets and ConfigMaps.
pub(crate) type Mounted = BTreeMap<Reference, BTreeMap<String, String>>;

const KINDS: [&str; 2] = ["secret", "configMap"];

/// Returns the container that runs etcd.
pub(super) fn container(set: &Value) -> &Value {
    let all = &set["spec"]["template"]["spec"]["containers"];
    let named = items(all).iter().find(|it| it["name"] == "etcd");
    let serves = |it: &&Value| items(&it["ports"]).iter().any(|it| it["containerPort"] == 2379);
    named.or_else(|| items(all).iter().find(serves)).unwrap_or(&all[0])
}

/// Reads a field such as `secretRef` or `configMapRef`, whose name ends with `suffix`.
fn reference<'a>(parent: &'a Value, suffix: &str) -> Option<(Reference, &'a Value)> {
    KINDS.into_iter().find_map(|kind| {
        let field = &parent[format!("{kind}{suffix}")];
        let name = field["name"].as_str().or(field["secretName"].as_str())?;
        Some(((kind, name.to_owned()), field))
    })
}

/// Returns the Secrets and ConfigMaps behind a volume mount.
fn behind<'a>(set: &'a Value, mount: &'a Value) -> impl Iterator<Item = (Reference, &'a Value)> {
    let volumes = items(&set["spec"]["template"]["spec"]["volumes"]).iter();
    let volumes = volumes.filter(|volume| volume["name"] == mount["name"]);
    let parts = volumes.flat_map(|it| items(&it["projected"]["sources"]).iter().chain([it]));
    parts.filter_map(|part| reference(part, ""))
}

/// Returns the Secrets and ConfigMaps that etcd's container uses.
pub(crate) fn references(set: &Value) -> BTreeSet<Reference> {
    let list = |field: &str| items(&container(set)[field]).iter();
    let single = list("env").filter_map(|it| reference(&it["valueFrom"], "KeyRef"));
    let whole = list("envFrom").filter_map(|it| reference(it, "Ref"));
    let files = list("volumeMounts").flat_map(|mount| behind(set, mount));
    single.chain(whole).chain(files).map(|(reference, _)| reference).collect()
}

/// Returns the content of a file in etcd's container, if a Secret or ConfigMap provides it.
pub(super) fn file<'a>(set: &Value, mounted: &'a Mounted, path: &str) -> Option<&'a str> {
    items(&container(set)["volumeMounts"]).iter().find_map(|mount| {
        let below = path.strip_prefix(text(&mount["mountPath"]).trim_end_matches('/'))?;
        let inside = format!("{}{below}", text(&mount["subPath"]));
        let inside = inside.trim_start_matches('/');
        behind(set, mount).find_map(|(reference, field)| {
            let key = match items(&field["items"]) {
                [] => inside,
                listed => text(&listed.iter().find(|it| it["path"] == inside)?["key"]),
            };
            mounted.get(&reference)?.get(key).map(String::as_str)
        })
    })
}

fn variables(container: &Value, mounted: &Mounted) -> BTreeMap<String, String> {
    let mut all = BTreeMap::new();
    for from in items(&container["envFrom"]) {
        let data = reference(from, "Ref").and_then(|(reference, _)| mounted.get(&reference));
        for (key, value) in data.into_iter().flatten() {
            all.insert(format!("{}{key}", text(&from["prefix"])), value.clone());
        }
    }
    for variable in items(&container["env"]) {
        let value = match reference(&variable["valueFrom"], "KeyRef") {
            Some((from, at)) => mounted.get(&from).and_then(|it| it.get(text(&at["key"]))).cloned(),
            None => variable["value"].as_str().map(|value| expanded(value, &all)),
        };
        all.extend(value.map(|value| (text(&variable["name"]).to_owned(), value)));
    }
    all
}

/// Replaces `$(NAME)` as Kubernetes does, and `${NAME}` as a shell does.
fn expanded(text: &str, variables: &BTreeMap<String, String>) -> String {
    variables.iter().fold(text.to_owned(), |text, (name, value)| {
        text.replace(&format!("$({name})"), value).replace(&format!("${{{name}}}"), value)
    })
}

/// Returns the settings by the names of their flags.
pub(super) fn read(set: &Value, mounted: &Mounted) -> BTreeMap<String, String> {
    let (container, mut all) = (container(set), BTreeMap::new());
    let variables = variables(container, mounted);
    for (name, value) in &variables {
        let flag = name.strip_prefix("ETCD_").map(|it| it.to_lowercase().replace('_', "-"));
        all.extend(flag.map(|flag| (flag, value.clone())));
    }
    // An argument may be a whole script.
    let line = items(&container["command"]).iter().chain(items(&container["args"]));
    let line = expanded(&line.map(text).collect::<Vec<_>>().join(" "), &variables);
    let mut words = line.split_whitespace().filter(|word| *word != "\\").peekable();
    while let Some(word) = words.next() {
        let Some(flag) = word.strip_prefix("--") else { continue };
        let apart = || (flag, words.next_if(|next| !next.starts_with("--")).unwrap_or("true"));
        let (flag, value) = flag.split_once('=').unwrap_or_else(apart);
        all.insert(flag.to_owned(), value.trim_matches(['"', '\'']).to_owned());
    }
    let config = all.get("config-file").and_then(|path| file(set, mounted, path));
    if let Some(config) = config.and_then(|text| serde_yaml::from_str::<Value>(text).ok()) {
        // With a file, etcd ignores flags and variables. The image's scripts read the password.
        all.retain(|flag, _| flag.starts_with("root-password"));
        let fields = entries(&config).chain(entries(&config["client-transport-security"]));
        for (flag, value) in fields.filter(|(_, it)| !it.is_object() && !it.is_null()) {
            all.insert(flag.clone(), value.as_str().map_or(value.to_string(), str::to_owned));
        }
    }
    all.retain(|_, value| !value.is_empty());
    all
}
