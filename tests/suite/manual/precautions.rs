//! Checks the steps of the manual without which users lose data or access.

use anyhow::{Context, Result, ensure};
use tests::programs;

use super::{Page, files};

/// A restored RaftBackup would take a new backup under the name of the old one.
const NOT_FOR_VELERO: &str = "raftbackups.raft.holdfast.dev";

#[test]
fn velero_saves_every_kind_that_a_restore_needs() -> Result<()> {
    let page = Page::read("docs/backups-kubernetes.md")?;
    let block = page.shell_blocks().find(|block| block.text.starts_with("velero backup create"));
    let words = block.context("the page has no command for Velero")?.text.split_whitespace();
    let list = words.skip_while(|word| *word != "--include-resources").nth(1);
    let mut saved: Vec<&str> = list.context("the command lists no kinds")?.split(',').collect();

    let definitions = files(&programs::workspace().join("manifests/crd"), "yaml")?;
    let mut needed = vec!["configmaps", "secrets"];
    needed.extend(definitions.iter().filter_map(|path| path.file_stem()?.to_str()));
    needed.retain(|kind| *kind != NOT_FOR_VELERO);
    needed.sort_unstable();
    saved.sort_unstable();
    ensure!(saved == needed, "Velero saves {saved:?}, but a restore needs {needed:?}");
    Ok(())
}

#[test]
fn undo_retains_volumes_before_it_waits_for_the_namespace() -> Result<()> {
    let page = std::fs::read_to_string(programs::workspace().join("docs/undo.md"))?;
    let (before, _) = page.split_once("kubectl get namespace").context("the page does not wait")?;
    ensure!(
        before.contains(r#""persistentVolumeReclaimPolicy": "Retain""#),
        "docs/undo.md waits while Kubernetes deletes the volumes"
    );
    Ok(())
}
