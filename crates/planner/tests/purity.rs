//! Checks that the planner uses no Kubernetes client and no clock.
//!
//! The compiler refuses a client only if the crate is built alone. In a build of the workspace,
//! `kube` has the features that the operator selects.

use std::path::Path;

fn check(path: &Path) {
    if path.is_dir() {
        return std::fs::read_dir(path).unwrap().for_each(|entry| check(&entry.unwrap().path()));
    }
    for line in std::fs::read_to_string(path).unwrap().lines() {
        let uses_client = line.contains("kube::") && !line.starts_with("use kube::CustomResource");
        let uses_clock = line.contains("::now()");
        assert!(!uses_client && !uses_clock, "{} must be pure, but has: {line}", path.display());
    }
}

#[test]
fn sources_use_no_client_and_no_clock() {
    check(&Path::new(env!("CARGO_MANIFEST_DIR")).join("src"));
}
