//! Rules for dependencies between crates. The list here must match the table in
//! `docs/internals/architecture.md`.
//!
//! Only normal dependencies count, because dev-dependencies are not part of the product.

use super::{Crate, Finding, Tree};
use crate::workspace::Dependency;

/// Allowed dependencies of a crate.
struct Allowed {
    name: &'static str,
    /// Crates of the workspace.
    workspace: &'static [&'static str],
    outside: Outside,
}

/// Which external crates a crate may use.
#[derive(Clone, Copy)]
enum Outside {
    /// Only these.
    Only(&'static [&'static str]),
    /// Any that are not asynchronous. These crates count time in ticks and start no threads.
    Blocking,
    /// Any, including asynchronous ones.
    Any,
}

const ALLOWED: &[Allowed] = &[
    Allowed { name: "raft", workspace: &[], outside: Outside::Only(&["bytes"]) },
    Allowed { name: "disk", workspace: &[], outside: Outside::Blocking },
    Allowed { name: "wal", workspace: &["disk", "raft"], outside: Outside::Blocking },
    Allowed { name: "mvcc", workspace: &[], outside: Outside::Blocking },
    Allowed { name: "store", workspace: &["mvcc"], outside: Outside::Blocking },
    Allowed {
        name: "replica",
        workspace: &["memory", "raft", "wal", "store", "mvcc", "disk"],
        outside: Outside::Blocking,
    },
    Allowed {
        name: "backup-core",
        workspace: &["mvcc", "replica", "store"],
        outside: Outside::Only(&[
            "async-trait",
            "futures-util",
            "humantime",
            "serde",
            "serde_json",
            "thiserror",
            "tracing",
        ]),
    },
    Allowed {
        name: "follow-core",
        workspace: &["mvcc", "replica", "store", "versions"],
        outside: Outside::Only(&[
            "async-trait",
            "bytes",
            "futures-util",
            "sha2",
            "thiserror",
            "tracing",
        ]),
    },
    Allowed {
        name: "undo",
        workspace: &[],
        outside: Outside::Only(&[
            "bytes",
            "futures-util",
            "prost",
            "serde",
            "serde_json",
            "xxhash-rust",
        ]),
    },
    Allowed { name: "etcd-api", workspace: &["versions"], outside: Outside::Any },
    Allowed { name: "checks", workspace: &["etcd-api"], outside: Outside::Only(&[]) },
    Allowed { name: "metrics", workspace: &[], outside: Outside::Blocking },
    Allowed { name: "settings", workspace: &[], outside: Outside::Blocking },
    Allowed { name: "http2", workspace: &[], outside: Outside::Blocking },
    Allowed { name: "tls", workspace: &["settings"], outside: Outside::Any },
    Allowed {
        name: "transport",
        workspace: &["memory", "etcd-api", "http2", "metrics", "settings", "tls"],
        outside: Outside::Any,
    },
    Allowed {
        name: "member",
        workspace: &[
            "memory",
            "disk",
            "etcd-api",
            "metrics",
            "mvcc",
            "raft",
            "replica",
            "settings",
            "store",
            "tls",
            "transport",
            "versions",
        ],
        outside: Outside::Any,
    },
    Allowed {
        name: "backup",
        workspace: &[
            "backup-core",
            "etcd-api",
            "member",
            "metrics",
            "mvcc",
            "raft",
            "replica",
            "settings",
            "store",
            "tls",
        ],
        outside: Outside::Any,
    },
    Allowed {
        name: "follow",
        workspace: &[
            "client",
            "etcd-api",
            "follow-core",
            "member",
            "metrics",
            "mvcc",
            "raft",
            "replica",
            "settings",
            "store",
            "tls",
        ],
        outside: Outside::Any,
    },
    Allowed {
        name: "services",
        workspace: &[
            "backup",
            "backup-core",
            "checks",
            "etcd-api",
            "follow",
            "follow-core",
            "member",
            "metrics",
            "mvcc",
            "raft",
            "replica",
            "settings",
            "store",
            "tls",
            "transport",
            "undo",
        ],
        outside: Outside::Any,
    },
    Allowed {
        name: "server",
        workspace: &[
            "memory",
            "backup",
            "backup-core",
            "checks",
            "ctl",
            "disk",
            "etcd-api",
            "follow",
            "member",
            "metrics",
            "mvcc",
            "raft",
            "replica",
            "services",
            "settings",
            "store",
            "tls",
            "transport",
            "ui",
            "undo",
            "wal",
        ],
        outside: Outside::Any,
    },
    Allowed {
        name: "ctl",
        workspace: &["checks", "client", "etcd-api", "memory", "settings", "tls", "undo"],
        outside: Outside::Any,
    },
    Allowed { name: "client", workspace: &["etcd-api", "settings", "tls"], outside: Outside::Any },
    Allowed { name: "versions", workspace: &[], outside: Outside::Only(&["sha2"]) },
    Allowed { name: "memory", workspace: &[], outside: Outside::Only(&[]) },
    Allowed { name: "ui", workspace: &[], outside: Outside::Only(&[]) },
    Allowed { name: "plugin", workspace: &["ctl", "planner", "etcd-api"], outside: Outside::Any },
    Allowed { name: "planner", workspace: &["memory", "versions"], outside: Outside::Blocking },
    Allowed {
        name: "operator",
        workspace: &["planner", "etcd-api", "memory", "metrics"],
        outside: Outside::Any,
    },
    Allowed {
        name: "sim",
        workspace: &[
            "backup-core",
            "follow-core",
            "replica",
            "store",
            "mvcc",
            "raft",
            "wal",
            "disk",
            "ui",
        ],
        outside: Outside::Only(&[
            "anyhow",
            "async-trait",
            "bytes",
            "goldenscript",
            "serde",
            "serde_json",
            "sha2",
        ]),
    },
    Allowed { name: "xtask", workspace: &[], outside: Outside::Blocking },
    Allowed { name: "certificates", workspace: &[], outside: Outside::Blocking },
    Allowed { name: "launcher", workspace: &["disk", "raft", "wal"], outside: Outside::Blocking },
    Allowed {
        name: "fuzz",
        workspace: &[
            "http2",
            "member",
            "settings",
            "tls",
            "transport",
            "store",
            "mvcc",
            "raft",
            "wal",
            "disk",
        ],
        outside: Outside::Any,
    },
    Allowed { name: "registry", workspace: &["xtask"], outside: Outside::Any },
    Allowed { name: "fleet", workspace: &["etcd-api", "launcher"], outside: Outside::Any },
    Allowed { name: "seeds", workspace: &[], outside: Outside::Blocking },
    Allowed { name: "load", workspace: &[], outside: Outside::Blocking },
    Allowed { name: "tests", workspace: &["etcd-api", "launcher", "xtask"], outside: Outside::Any },
    Allowed {
        name: "kubernetes-tests",
        workspace: &["certificates", "launcher", "xtask"],
        outside: Outside::Blocking,
    },
    Allowed {
        name: "bench",
        workspace: &["certificates", "launcher", "xtask"],
        outside: Outside::Blocking,
    },
];

/// Checks that crates of the workspace depend on each other only as the table allows.
pub(super) fn edges(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for member in &tree.crates {
        let name = &member.package.name;
        let Some(allowed) = allowed(name) else {
            findings.push(Finding::at(
                &member.manifest,
                1,
                "a crate of the table in tidy/dependencies.rs",
                format!("`{name}`"),
                "add it there and to docs/internals/architecture.md, with what it may depend on",
            ));
            continue;
        };
        for dependency in normal(member).filter(|dependency| dependency.path.is_some()) {
            if !allowed.workspace.contains(&dependency.name.as_str()) {
                let may = if allowed.workspace.is_empty() {
                    "no crate of the workspace".to_owned()
                } else {
                    format!("only {}", allowed.workspace.join(", "))
                };
                findings.push(finding(
                    tree,
                    member,
                    dependency,
                    format!("`{name}` to depend on {may}"),
                    "reverse the dependency; docs/internals/architecture.md does not allow it",
                ));
            }
        }
    }
    findings
}

/// Checks that external crates are used only where the table allows them.
pub(super) fn outside(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for member in &tree.crates {
        let name = &member.package.name;
        let Some(allowed) = allowed(name) else { continue };
        for dependency in normal(member).filter(|dependency| dependency.path.is_none()) {
            let (fits, expected) = match allowed.outside {
                Outside::Only(names) => (
                    names.contains(&dependency.name.as_str()),
                    format!("`{name}` to use no external crates except {}", names.join(", ")),
                ),
                Outside::Blocking => (
                    !is_asynchronous(&dependency.name),
                    format!("`{name}` to be free of asynchronous code"),
                ),
                Outside::Any => (true, String::new()),
            };
            if !fits {
                findings.push(finding(
                    tree,
                    member,
                    dependency,
                    expected,
                    "remove it, or move the code that needs it to a higher crate",
                ));
            }
        }
    }
    findings
}

fn allowed(name: &str) -> Option<&'static Allowed> {
    ALLOWED.iter().find(|allowed| allowed.name == name)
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
    fn edge_that_is_not_in_the_table_is_found() {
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
        assert_eq!(findings[0].expected, "`raft` to depend on no crate of the workspace");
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
    fn table_names_only_crates_that_it_has() {
        for row in ALLOWED {
            for name in row.workspace {
                assert!(allowed(name).is_some(), "`{}` names `{name}`, which has no row", row.name);
            }
        }
    }
}
