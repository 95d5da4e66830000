//! Follows pages of the manual as they are written, and compares the output that they show.

mod backups;
mod page;
mod rollback;
mod shell;
mod users;

use std::{env, fs};

use anyhow::{Context, Result};
use xtask::{programs, tools};

use crate::e2e::certified::TestRun;
use crate::e2e::probe_client::Seen;

pub(super) use page::Page;
pub(super) use shell::Shell;

/// Namespace of the examples.
const SHOP: &str = "shop";

/// Returns a user's shell in an empty directory, with kubectl, the plugin, Helm and etcdutl.
pub(super) fn shell(run: &TestRun<'_>, namespace: &str) -> Result<Shell> {
    let directory = run.workspace.target.join("e2e/manual");
    if directory.exists() {
        fs::remove_dir_all(&directory).context("cannot delete the files of an earlier run")?;
    }
    let programs = [
        programs::program(run.workspace, "kubectl-raft")?,
        tools::path_or_build("kubectl")?,
        tools::path_or_build("etcdutl")?,
        run.target.helm.program.clone(),
    ];
    let own = programs.iter().filter_map(|file| Some(file.parent()?.to_owned()));
    let path =
        env::join_paths(own.chain(env::split_paths(&env::var_os("PATH").unwrap_or_default())))?;
    Shell::new(directory, &run.state.kubeconfig(), path, namespace)
}

pub(super) fn incidents(run: &TestRun<'_>) -> Result<Seen> {
    in_shop(run, "backups-kubernetes.md", backups::incidents)
}

pub(super) fn gone(run: &TestRun<'_>) -> Result<Seen> {
    in_shop(run, "backups-kubernetes.md", backups::everything_gone)
}

pub(super) fn users(run: &TestRun<'_>) -> Result<Seen> {
    in_shop(run, "users-kubernetes.md", users::life_of_a_user)
}

pub(super) fn rollback(run: &TestRun<'_>) -> Result<Seen> {
    super::adopted::load_images(run)?;
    in_shop(run, "adopt.md", rollback::fails_and_is_remedied)
}

/// Runs a test in a new namespace, and removes the namespace if the test succeeds. The file
/// `volume.yaml` describes an empty volume for backups and its claim. `shop-chart` runs etcd.
fn in_shop(run: &TestRun<'_>, page: &str, test: fn(&Page, &Shell) -> Result<()>) -> Result<Seen> {
    let shell = shell(run, SHOP)?;
    let delete_namespace = || {
        shell.run(&format!("kubectl delete namespace {SHOP} --ignore-not-found --timeout 3m"))?;
        run.cluster.sweep().map(drop)
    };
    delete_namespace()?;
    let earlier = run.cluster.directory("backups").join(SHOP);
    if earlier.exists() {
        fs::remove_dir_all(earlier).context("cannot delete earlier backups")?;
    }
    shell.write("volume.yaml", &super::backups::volume(run.target, run.cluster, SHOP)?)?;
    let chart = run.workspace.root.join("tests/kubernetes/etcd-chart");
    shell
        .run(&format!("ln -s '{}' shop-chart; kubectl create namespace {SHOP}", chart.display()))?;
    test(&Page::read(&run.workspace.root, page)?, &shell)?;
    delete_namespace()?;
    Ok(Seen::default())
}
