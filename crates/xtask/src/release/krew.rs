//! The manifest with which krew installs `kubectl raft`.

use std::path::Path;

use anyhow::Result;
use serde_json::{Value, json};

use super::packages::archive_name;
use crate::arch::Arch;
use crate::dist::PLUGIN;
use crate::files;
use crate::image::VERSION;

/// Writes `raft.yaml` beside the plugin's archives. It is JSON, which krew reads as YAML.
pub(super) fn write(architectures: &[Arch], repository: Option<&str>, to: &Path) -> Result<()> {
    let platform = |arch: &Arch| {
        let archive = to.join(archive_name(PLUGIN.name, *arch) + ".tar.gz");
        Ok(platform(*arch, &files::sha256(&files::read(&archive)?), repository))
    };
    let mut spec = json!({
        "version": format!("v{VERSION}"),
        "shortDescription": "Show and steer Holdfast clusters",
        "description": "Shows the state of Holdfast clusters, reads and writes their keys, and \
                        restarts, backs up, restores and recovers them.",
        "caveats": "For completion in the shell, run: kubectl raft completion",
        "platforms": architectures.iter().map(platform).collect::<Result<Vec<Value>>>()?,
    });
    if let Some(repository) = repository {
        spec["homepage"] = json!(repository);
    }
    let manifest = json!({
        "apiVersion": "krew.googlecontainertools.github.com/v1alpha2",
        "kind": "Plugin",
        "metadata": {"name": "raft"},
        "spec": spec,
    });
    files::write(&to.join("raft.yaml"), format!("{manifest:#}\n"))
}

/// Without a repository, the address is only the name of the archive: krew then needs `--archive`.
fn platform(arch: Arch, sha256: &str, repository: Option<&str>) -> Value {
    let top = archive_name(PLUGIN.name, arch);
    let place = repository.map(|url| format!("{url}/releases/download/v{VERSION}/"));
    json!({
        "selector": {"matchLabels": {"os": "linux", "arch": arch.to_string()}},
        "uri": format!("{}{top}.tar.gz", place.unwrap_or_default()),
        "sha256": sha256,
        "files": [{"from": format!("{top}/*"), "to": "."}],
        "bin": PLUGIN.name,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn platform_names_the_archive_of_the_release_and_its_directory() {
        let platform = platform(Arch::Arm64, "5a", Some("https://git.example/a/b"));
        let top = format!("kubectl-raft-{VERSION}-linux-arm64");
        let uri = format!("https://git.example/a/b/releases/download/v{VERSION}/{top}.tar.gz");
        assert_eq!(platform["uri"], uri);
        assert_eq!(platform["files"][0]["from"], format!("{top}/*"));
        assert_eq!(platform["selector"]["matchLabels"], json!({"os": "linux", "arch": "arm64"}));
    }
}
