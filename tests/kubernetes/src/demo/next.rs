//! The commands with which the demo ends.

use std::path::Path;

use xtask::command::quoted;

use super::{NAME, NAMESPACE};

/// Returns two blocks that can be pasted: one to try the cluster, and one to remove it. `path` is
/// the command that puts kubectl on `PATH`.
pub(super) fn steps(
    path: Option<String>,
    kubeconfig: Option<&Path>,
    context: Option<&str>,
    state: Option<&str>,
) -> String {
    let mut lines = Vec::from_iter(path);
    let mut kubectl = "kubectl".to_owned();
    let mut down = "cargo xtask demo --down".to_owned();
    if let Some(file) = kubeconfig {
        lines.push(format!("export KUBECONFIG={}", quoted(&file.to_string_lossy())));
    }
    if let Some(name) = context.map(quoted) {
        kubectl += &format!(" --context {name} --namespace {NAMESPACE}");
        down += &format!(" --context {name}");
    }
    if let Some(directory) = state.map(quoted) {
        down += &format!(" --state {directory}");
    }
    lines.push(format!("{kubectl} get raftcluster {NAME} -o wide"));
    lines.push(format!("{kubectl} delete pod {NAME}-0"));
    lines.push(format!("{kubectl} get pods"));
    format!(
        "\nThe cluster keeps running. To try next, as the same user:\n  {}\n\n\
         To remove it:\n  {down}",
        lines.join("\n  ")
    )
}

#[cfg(test)]
mod tests {
    use xtask::run::must;

    use super::*;

    /// Pastes the commands into a shell, and returns what the programs get.
    fn paste(text: &str) -> String {
        let programs =
            r#"kubectl() { printf '%s|' "$KUBECONFIG" "$@"; }; cargo() { kubectl "$@"; }"#;
        let lines = Vec::from_iter(text.lines().filter(|line| line.starts_with("  ")));
        must(&["sh", "-ec", &format!("{programs}\n{}", lines.join("\n"))]).unwrap()
    }

    #[test]
    fn pasted_commands_reach_the_cluster_of_the_demo() {
        let local = paste(&steps(None, Some(Path::new("/it's a/config")), None, Some("it's a")));
        assert!(local.starts_with("/it's a/config|get|raftcluster|demo|"), "{local}");
        assert!(local.ends_with("|--down|--state|it's a|"), "{local}");
        let other = paste(&steps(Some("echo path".to_owned()), None, Some("a $b"), None));
        assert!(other.starts_with("path\n"), "{other}");
        assert!(other.contains("|--context|a $b|--namespace|default|delete|"), "{other}");
        assert!(other.ends_with("|--down|--context|a $b|"), "{other}");
    }
}
