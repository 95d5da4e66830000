//! Reads the settings of an etcd from its pod: variables, arguments and mounted files.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{
    Container, EnvFromSource, EnvVar, KeyToPath, PodSpec, VolumeMount,
};
use serde_json::Value;

/// A kind of object that provides variables and files.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Provider {
    Secret,
    ConfigMap,
}

/// Such a kind, and a name.
type Reference = (Provider, String);

/// The contents of Secrets and ConfigMaps.
pub(crate) type Mounted = BTreeMap<Reference, BTreeMap<String, String>>;

pub(super) fn pod_spec(set: &StatefulSet) -> Option<&PodSpec> {
    set.spec.as_ref()?.template.spec.as_ref()
}

/// Returns the container that runs etcd.
pub(super) fn container(set: &StatefulSet) -> Option<&Container> {
    let all = &pod_spec(set)?.containers;
    let named = all.iter().find(|it| it.name == "etcd");
    let serves = |it: &&Container| it.ports.iter().flatten().any(|it| it.container_port == 2379);
    named.or_else(|| all.iter().find(serves)).or(all.first())
}

/// Returns the object and the key from which a variable comes.
fn of_variable(variable: &EnvVar) -> Option<(Reference, &str)> {
    let from = variable.value_from.as_ref()?;
    if let Some(secret) = &from.secret_key_ref {
        return Some(((Provider::Secret, secret.name.clone()), &secret.key));
    }
    let map = from.config_map_key_ref.as_ref()?;
    Some(((Provider::ConfigMap, map.name.clone()), &map.key))
}

fn of_variables(from: &EnvFromSource) -> Option<Reference> {
    match &from.secret_ref {
        Some(secret) => Some((Provider::Secret, secret.name.clone())),
        None => Some((Provider::ConfigMap, from.config_map_ref.as_ref()?.name.clone())),
    }
}

/// Returns the Secrets and ConfigMaps behind a volume mount, each with the keys that it lists.
fn behind(set: &StatefulSet, mount: &VolumeMount) -> Vec<(Reference, Vec<KeyToPath>)> {
    let mut all = Vec::new();
    let mut volumes = pod_spec(set).into_iter().flat_map(|pod| pod.volumes.iter().flatten());
    let Some(volume) = volumes.find(|volume| volume.name == mount.name).cloned() else {
        return all;
    };
    let mut add =
        |kind, name, items: Option<_>| all.push(((kind, name), items.unwrap_or_default()));
    if let Some(secret) = volume.secret {
        add(Provider::Secret, secret.secret_name.unwrap_or_default(), secret.items);
    }
    if let Some(map) = volume.config_map {
        add(Provider::ConfigMap, map.name, map.items);
    }
    for part in volume.projected.and_then(|it| it.sources).unwrap_or_default() {
        if let Some(secret) = part.secret {
            add(Provider::Secret, secret.name, secret.items);
        }
        if let Some(map) = part.config_map {
            add(Provider::ConfigMap, map.name, map.items);
        }
    }
    all
}

/// Returns the Secrets and ConfigMaps that etcd's container uses.
pub(crate) fn references(set: &StatefulSet) -> BTreeSet<Reference> {
    let Some(container) = container(set) else { return BTreeSet::new() };
    let single = container.env.iter().flatten().filter_map(|it| Some(of_variable(it)?.0));
    let whole = container.env_from.iter().flatten().filter_map(of_variables);
    let files = container.volume_mounts.iter().flatten().flat_map(|mount| behind(set, mount));
    single.chain(whole).chain(files.map(|(reference, _)| reference)).collect()
}

/// Returns the content of a file in etcd's container, if a Secret or ConfigMap provides it.
pub(super) fn file<'a>(set: &StatefulSet, mounted: &'a Mounted, path: &str) -> Option<&'a str> {
    container(set)?.volume_mounts.iter().flatten().find_map(|mount| {
        let below = path.strip_prefix(mount.mount_path.trim_end_matches('/'))?;
        let inside = format!("{}{below}", mount.sub_path.as_deref().unwrap_or_default());
        let inside = inside.trim_start_matches('/');
        behind(set, mount).into_iter().find_map(|(reference, items)| {
            let key = match items.as_slice() {
                [] => inside,
                listed => &listed.iter().find(|it| it.path == inside)?.key,
            };
            mounted.get(&reference)?.get(key).map(String::as_str)
        })
    })
}

fn variables(container: &Container, mounted: &Mounted) -> BTreeMap<String, String> {
    let mut all = BTreeMap::new();
    for from in container.env_from.iter().flatten() {
        let prefix = from.prefix.as_deref().unwrap_or_default();
        let data = of_variables(from).and_then(|reference| mounted.get(&reference));
        for (key, value) in data.into_iter().flatten() {
            all.insert(format!("{prefix}{key}"), value.clone());
        }
    }
    for variable in container.env.iter().flatten() {
        let value = match of_variable(variable) {
            Some((from, key)) => mounted.get(&from).and_then(|data| data.get(key)).cloned(),
            None => variable.value.as_ref().map(|value| expanded(value, &all)),
        };
        all.extend(value.map(|value| (variable.name.clone(), value)));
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
pub(super) fn read(set: &StatefulSet, mounted: &Mounted) -> BTreeMap<String, String> {
    let mut all = BTreeMap::new();
    let Some(container) = container(set) else { return all };
    let variables = variables(container, mounted);
    for (name, value) in &variables {
        let flag = name.strip_prefix("ETCD_").map(|it| it.to_lowercase().replace('_', "-"));
        all.extend(flag.map(|flag| (flag, value.clone())));
    }
    // An argument may be a whole script.
    let line = container.command.iter().chain(&container.args).flatten();
    let line = expanded(&line.cloned().collect::<Vec<_>>().join(" "), &variables);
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
        let parts = [&config, &config["client-transport-security"]];
        let fields = parts.into_iter().filter_map(Value::as_object).flatten();
        for (flag, value) in fields.filter(|(_, it)| !it.is_object() && !it.is_null()) {
            all.insert(flag.clone(), value.as_str().map_or(value.to_string(), str::to_owned));
        }
    }
    all.retain(|_, value| !value.is_empty());
    all
}
