//! Rules for dependencies between crates. `crates/README.md` explains them.
//!
//! Only normal dependencies count, because dev-dependencies are not part of the product.

use super::{Crate, Finding, Tree};
use crate::workspace::Dependency;

/// The layers without asynchronous code, the lowest first. A crate may use those of lower layers.
const BLOCKING: &[&str] = &[
    "raft disk mvcc memory versions metrics settings http2 ui undo certificates",
    "datadir wal store planner",
    "replica",
    "backup-core follow-core",
];

/// The layers above those.
const ASYNCHRONOUS: &[&str] = &[
    "etcd-api tls",
    "checks client transport",
    "member ctl operator",
    "backup follow plugin",
    "services",
    "server",
];

/// The layers of tests and tools, which no product crate uses.
const DEVELOPMENT: &[&str] =
    &["sim xtask launcher seeds load", "fuzz registry fleet tests kubernetes-tests bench"];

/// The tests and tools that may be asynchronous.
const ASYNCHRONOUS_TOOLS: &str = "fuzz registry fleet tests";

/// Crates, and the lower ones that they must not use.
const BANS: &[(&str, &str)] = &[
    ("store", "raft disk"),
    ("wal", "mvcc"),
    // These know a member only by its API.
    (
        "etcd-api tls checks client transport ctl planner operator plugin xtask tests",
        "raft disk datadir wal mvcc store replica backup-core follow-core member services server",
    ),
];

/// Crates, and the only external ones that they may use. None of those has a runtime.
const EXTERNAL: &[(&str, &str)] = &[
    ("raft", "bytes"),
    ("checks memory ui", ""),
    ("versions", "sha2"),
    ("backup-core", "async-trait futures-util humantime serde serde_json thiserror tracing"),
    ("follow-core", "async-trait bytes futures-util sha2 thiserror tracing"),
    ("undo", "bytes futures-util prost serde serde_json xxhash-rust"),
    ("sim", "anyhow async-trait bytes goldenscript serde serde_json sha2"),
];

fn lists(names: &str, name: &str) -> bool {
    names.split(' ').any(|listed| listed == name)
}

fn layer(name: &str) -> Option<usize> {
    [BLOCKING, ASYNCHRONOUS, DEVELOPMENT].concat().iter().position(|names| lists(names, name))
}

fn may_be_asynchronous(name: &str) -> bool {
    ASYNCHRONOUS.iter().chain([&ASYNCHRONOUS_TOOLS]).any(|names| lists(names, name))
}

/// Checks that crates of the workspace use only lower layers, and nothing that is banned.
pub(super) fn edges(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for member in &tree.crates {
        let name = &member.package.name;
        if layer(name).is_none() {
            findings.push(Finding::at(
                &member.manifest,
                1,
                "a crate of a layer in tidy/dependencies.rs",
                format!("`{name}`"),
                "add it there and to crates/README.md or tests/README.md",
            ));
            continue;
        }
        for dependency in normal(member).filter(|dependency| dependency.path.is_some()) {
            let used = &dependency.name;
            let is_banned =
                BANS.iter().any(|(users, banned)| lists(users, name) && lists(banned, used))
                    || (may_be_asynchronous(used) && !may_be_asynchronous(name));
            if is_banned || layer(name) <= layer(used) {
                let expected =
                    format!("`{name}` to use only lower layers, and nothing that is banned");
                let remedy = "reverse the dependency, or move the shared code to a lower crate";
                findings.push(finding(tree, member, dependency, expected, remedy));
            }
        }
    }
    findings
}

/// Checks that external crates are used only where they are allowed.
pub(super) fn outside(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for member in &tree.crates {
        let name = &member.package.name;
        let only = EXTERNAL.iter().find(|(users, _)| lists(users, name));
        for dependency in normal(member).filter(|dependency| dependency.path.is_none()) {
            let expected = match only {
                Some((_, only)) if !lists(only, &dependency.name) => {
                    format!("`{name}` to use no external crates except [{only}]")
                }
                None if is_asynchronous(&dependency.name) && !may_be_asynchronous(name) => {
                    format!("`{name}` to be free of asynchronous code")
                }
                Some(_) | None => continue,
            };
            let remedy = "remove it, or move the code that needs it to a higher crate";
            findings.push(finding(tree, member, dependency, expected, remedy));
        }
    }
    findings
}

fn normal(member: &Crate) -> impl Iterator<Item = &Dependency> {
    member.package.dependencies.iter().filter(|dependency| dependency.kind.is_none())
}

fn is_asynchronous(name: &str) -> bool {
    ["tokio", "async", "futures", "hyper", "tonic", "smol"]
        .iter()
        .any(|prefix| name == *prefix || name.starts_with(&format!("{prefix}-")))
}

/// Returns a finding for a forbidden dependency, at its line in the manifest.
fn finding(
    tree: &Tree,
    member: &Crate,
    dependency: &Dependency,
    expected: String,
    remedy: &str,
) -> Finding {
    let name = &dependency.name;
    let line = tree.file(&member.manifest).and_then(|manifest| {
        let names =
            |line: &str| line.split(['=', '.']).next().is_some_and(|key| key.trim() == name);
        manifest.lines().find(|(_, line)| names(line)).map(|(number, _)| number)
    });
    Finding::at(&member.manifest, line.unwrap_or(1), expected, format!("`{name}`"), remedy)
}

#[cfg(test)]
pub(super) mod tests {
    use super::super::tests::locations;
    use super::*;
    use crate::workspace::Package;

    /// Creates a crate with these dependencies: `name` for an external crate, `./name` for one of
    /// the workspace, and `dev:./name` for a dev-dependency.
    pub(in super::super) fn member(name: &str, dependencies: &[&str]) -> Crate {
        let dependencies = dependencies
            .iter()
            .map(|text| {
                let (kind, text) = match text.strip_prefix("dev:") {
                    Some(rest) => (Some("dev".to_owned()), rest),
                    None => (None, *text),
                };
                let path = text.strip_prefix("./").map(|name| format!("crates/{name}").into());
                Dependency { name: text.trim_start_matches("./").to_owned(), kind, path }
            })
            .collect();
        let manifest = format!("crates/{name}/Cargo.toml");
        let package = Package {
            name: name.to_owned(),
            manifest_path: manifest.clone().into(),
            dependencies,
            targets: Vec::new(),
        };
        let library = Some(format!("crates/{name}/src/lib.rs"));
        Crate { package, manifest, library, programs: Vec::new() }
    }

    fn tree(members: Vec<Crate>) -> Tree {
        Tree { crates: members, ..Tree::default() }
    }

    #[test]
    fn edge_within_a_layer_is_found() {
        let tree = tree(vec![
            member("raft", &["bytes", "dev:./sim"]),
            member("sim", &["./raft"]),
            member("wal", &["./raft", "./store"]),
        ]);
        assert_eq!(locations(&edges(&tree)), ["crates/wal/Cargo.toml:1"]);
    }

    #[test]
    fn edge_is_found_at_its_line() {
        let mut tree = tree(vec![member("raft", &["./disk"])]);
        tree.files = Tree::of(&[(
            "crates/raft/Cargo.toml",
            "[package]\nname = \"raft\"\n[dependencies]\ndisk = { workspace = true }\n",
        )])
        .files;
        let findings = edges(&tree);
        assert_eq!(locations(&findings), ["crates/raft/Cargo.toml:4"]);
    }

    #[test]
    fn crate_without_a_row_is_found() {
        let findings = edges(&tree(vec![member("utils", &[])]));
        assert_eq!(locations(&findings), ["crates/utils/Cargo.toml:1"]);
    }

    #[test]
    fn core_uses_nothing_but_bytes() {
        let tree = tree(vec![member("raft", &["bytes", "rand", "dev:goldenscript"])]);
        let findings = outside(&tree);
        assert_eq!(findings.len(), 1, "only `rand` is not allowed: {findings:?}");
        assert_eq!(findings[0].found, "`rand`");
    }

    #[test]
    fn asynchronous_code_stays_above_the_replica() {
        let tree = tree(vec![
            member("replica", &["tokio-util"]),
            member("mvcc", &["tonic"]),
            member("server", &["tokio", "tonic"]),
            member("store", &["thiserror"]),
        ]);
        assert_eq!(
            locations(&outside(&tree)),
            ["crates/replica/Cargo.toml:1", "crates/mvcc/Cargo.toml:1"]
        );
    }

    #[test]
    fn banned_edge_to_a_lower_layer_is_found() {
        let tree = tree(vec![member("ctl", &["./undo", "./store"]), member("sim", &["./member"])]);
        assert_eq!(
            locations(&edges(&tree)),
            ["crates/ctl/Cargo.toml:1", "crates/sim/Cargo.toml:1"]
        );
        let names =
            BANS.iter().flat_map(|(users, banned)| users.split(' ').chain(banned.split(' ')));
        assert_eq!(Vec::from_iter(names.filter(|name| layer(name).is_none())), [""; 0]);
    }
}
