//! The software bill of materials, in CycloneDX.
//!
//! It lists what cargo links into each program.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use serde_json::{Value, json};

use crate::arch::Arch;
use crate::dist::RELEASED;
use crate::dist::linked::{self, Crate};
use crate::image::VERSION;
use crate::tools::debian::Unpacked;
use crate::workspace::Workspace;
use crate::{files, tools};

/// Returns the document. `packages` are those in the image for etcd's place, if there is one.
pub(super) fn document(
    workspace: &Workspace,
    architectures: &[Arch],
    packages: &[Unpacked],
) -> Result<String> {
    let lock = files::read_text(&workspace.root.join("Cargo.lock"))?;
    let (mut components, mut dependencies) = (BTreeMap::new(), Vec::new());
    let mut add = |name: &str, parts: Vec<Value>| {
        let id = |part: &Value| part["bom-ref"].as_str().unwrap_or_default().to_owned();
        let ids: BTreeSet<String> = parts.iter().map(id).collect();
        dependencies.push(json!({"ref": name, "dependsOn": ids}));
        let own = json!({"type": "application", "bom-ref": name, "name": name, "version": VERSION,
            "licenses": [{"expression": "Apache-2.0"}]});
        components.extend(parts.into_iter().chain([own]).map(|part| (id(&part), part)));
    };
    for binary in RELEASED {
        let crates = linked::crates(workspace, binary, architectures)?;
        add(binary.name, crates.iter().filter_map(|it| library(it, &lock)).collect());
    }
    if !packages.is_empty() {
        let etcdctl = format!("v{}", tools::version("etcdctl")?);
        let debian = packages.iter().map(|it| component("deb/debian", it.name, &it.version));
        let parts = debian.chain([component("golang", "go.etcd.io/etcd/etcdctl/v3", &etcdctl)]);
        add("holdfast-etcd-image", parts.collect());
    }
    let document = json!({
        "bomFormat": "CycloneDX",
        "specVersion": "1.5",
        "version": 1,
        "metadata": {"component": {"type": "application", "name": "Holdfast", "version": VERSION}},
        "components": Vec::from_iter(components.into_values()),
        "dependencies": dependencies,
    });
    Ok(format!("{document:#}\n"))
}

fn component(kind: &str, name: &str, version: &str) -> Value {
    let url = format!("pkg:{kind}/{name}@{}", version.replace('+', "%2B"));
    json!({"type": "library", "bom-ref": url, "purl": url, "name": name, "version": version})
}

/// Returns the component for a crate. `None` if `Cargo.lock` has no checksum of it.
fn library(linked: &Crate, lock: &str) -> Option<Value> {
    let Crate { name, version, .. } = linked;
    let (_, entry) = lock.split_once(&format!("name = \"{name}\"\nversion = \"{version}\"\n"))?;
    let checksum = entry.lines().take(2).find_map(|line| line.strip_prefix("checksum = "))?;
    let mut component = component("cargo", name, version);
    component["hashes"] = json!([{"alg": "SHA-256", "content": checksum.trim_matches('"')}]);
    component["licenses"] = json!([{"expression": linked.licence()}]);
    Some(component)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn crates_of_others_have_licence_and_checksum() {
        let lock = "name = \"a\"\nversion = \"1.0.0\"\nsource = \"s\"\nchecksum = \"0f\"\n";
        let linked = json!({"name": "a", "version": "1.0.0", "license": "MIT/Apache-2.0",
            "manifest_path": "a/Cargo.toml"});
        let found = library(&serde_json::from_value(linked).unwrap(), lock).unwrap();
        assert_eq!(found["purl"], "pkg:cargo/a@1.0.0");
        assert_eq!(found["licenses"][0]["expression"], "MIT OR Apache-2.0");
        assert_eq!(found["hashes"][0]["content"], "0f");
    }
}
