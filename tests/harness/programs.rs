//! Finds the programs under test, and those with which they are compared.

use std::env;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use anyhow::{Context, Result, bail, ensure};
use xtask::levels::Level;
use xtask::record::{self, Verdict};
use xtask::released::PREVIOUS;
use xtask::tools;
use xtask::workspace::Workspace;

/// The server that a cluster runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Server {
    /// etcd.
    Etcd,
    /// An earlier etcd, by the name of its tool.
    EarlierEtcd(&'static str),
    /// Holdfast.
    Holdfast,
    /// The previous release of Holdfast.
    PreviousRelease,
}

impl Server {
    /// Returns the path of the server's program.
    ///
    /// # Errors
    ///
    /// If it does not exist and cannot be built.
    pub fn program(self) -> Result<PathBuf> {
        match self {
            Server::Etcd => etcd(),
            Server::EarlierEtcd(name @ "etcd-3.4") => tools::checker(name),
            Server::EarlierEtcd(name) => tool(name),
            Server::Holdfast => holdfast(),
            Server::PreviousRelease => PREVIOUS.program("holdfast"),
        }
    }

    /// Returns its name for messages.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Server::Etcd => "etcd",
            Server::EarlierEtcd(name) => name,
            Server::Holdfast => "holdfast",
            Server::PreviousRelease => "the previous release",
        }
    }
}

/// Returns the path of `holdfast`: the one in `HOLDFAST_BIN`, the one that `cargo xtask test` has
/// built, or one that is built now. Tests on Kubernetes use the same build.
///
/// # Errors
///
/// If the build fails.
pub fn holdfast() -> Result<PathBuf> {
    static BUILT: OnceLock<Result<PathBuf, String>> = OnceLock::new();
    if let Some(path) = env::var_os("HOLDFAST_BIN") {
        return existing("HOLDFAST_BIN", PathBuf::from(path));
    }
    if let Some(path) = xtask::programs::built_for_tests("holdfast")? {
        return Ok(path);
    }
    let build = || xtask::programs::program(&Workspace::find()?, "holdfast");
    let built = BUILT.get_or_init(|| build().map_err(|error| format!("{error:#}")));
    built.clone().map_err(anyhow::Error::msg)
}

/// Returns cargo's target directory.
#[must_use]
pub fn target() -> PathBuf {
    let named = env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into());
    workspace().join(named)
}

/// Returns the path of etcd: the one in `ETCD_BIN`, or the one in the cache of tools.
///
/// # Errors
///
/// If it does not exist.
pub fn etcd() -> Result<PathBuf> {
    tool("etcd")
}

/// Returns the path of `etcdctl`: the one in `ETCDCTL_BIN`, or the one in the cache of tools.
///
/// # Errors
///
/// If it does not exist.
pub fn etcdctl() -> Result<PathBuf> {
    tool("etcdctl")
}

/// Returns the path of `etcdutl`: the one in `ETCDUTL_BIN`, or the one in the cache of tools.
///
/// # Errors
///
/// If it does not exist.
pub fn etcdutl() -> Result<PathBuf> {
    tool("etcdutl")
}

/// Returns the path of `kube-apiserver`: the one in `KUBE_APISERVER_BIN`, or the one in the cache.
///
/// # Errors
///
/// If it does not exist.
pub fn kube_apiserver() -> Result<PathBuf> {
    tool("kube-apiserver")
}

/// Returns the path of `kubectl`: the one in `KUBECTL_BIN`, or the one in the cache.
///
/// # Errors
///
/// If it does not exist.
pub fn kubectl() -> Result<PathBuf> {
    tool("kubectl")
}

/// Returns the path of `kube-controller-manager`.
///
/// # Errors
///
/// If it does not exist.
pub fn kube_controller_manager() -> Result<PathBuf> {
    tool("kube-controller-manager")
}

/// Returns the path of `helm`: the one in `HELM_BIN`, or the one in the cache.
///
/// # Errors
///
/// If it does not exist.
pub fn helm() -> Result<PathBuf> {
    tool("helm")
}

/// Returns the path of `h2spec`, which tests servers of HTTP/2: the one in `H2SPEC_BIN`, or the one
/// in the cache of `cargo xtask tools`.
///
/// # Errors
///
/// If there is none.
pub fn h2spec() -> Result<PathBuf> {
    tool("h2spec")
}

/// Returns the path of `versitygw`, which speaks S3: the one in `VERSITYGW_BIN`, or the one in the
/// cache.
///
/// # Errors
///
/// If it does not exist.
pub fn versitygw() -> Result<PathBuf> {
    tool("versitygw")
}

/// Returns the path of a server like Google Cloud Storage: the one in `GCS_BIN`, or the one in the
/// cache.
///
/// # Errors
///
/// If it does not exist.
pub fn gcs() -> Result<PathBuf> {
    tool("gcs")
}

/// Returns the path of a server like Azure Blob Storage: the one in `AZURITE_BIN`, or the one that
/// `cargo xtask ci --only clients` installs.
///
/// # Errors
///
/// If it does not exist.
pub fn azurite() -> Result<PathBuf> {
    if let Some(path) = env::var_os("AZURITE_BIN") {
        return existing("AZURITE_BIN", PathBuf::from(path));
    }
    on_path("node")?;
    let path = target().join("npm/node_modules/.bin/azurite-blob");
    ensure!(
        path.is_file(),
        "{} does not exist; `cargo xtask ci --only clients` installs it with npm",
        path.display()
    );
    Ok(path)
}

/// Returns programs that validate a CustomResourceDefinition like an API server. Each has its
/// version of Kubernetes, and its path or the reason why it is missing.
///
/// Each takes minutes to build, so only the oldest version is returned, unless `TESTS_ALL_VERSIONS`
/// is set.
pub fn definition_checkers() -> impl Iterator<Item = (&'static str, Result<PathBuf>)> {
    let mut names: Vec<&str> = tools::crd_checkers().collect();
    if env::var_os("TESTS_ALL_VERSIONS").is_none() {
        let reason = Verdict::LeftOut("only with --full".to_owned());
        record::add(&names.split_off(1).join(", "), reason).expect("the record is writable");
    }
    names.into_iter().map(|name| (name.trim_start_matches("crdcheck-"), tool(name)))
}

/// Returns etcd 3.5 and 3.6, which take minutes to build, if `TESTS_ALL_VERSIONS` is set.
pub fn built_earlier_etcds() -> impl Iterator<Item = Server> {
    let (names, are_wanted) =
        (["etcd-3.5", "etcd-3.6"], env::var_os("TESTS_ALL_VERSIONS").is_some());
    if !are_wanted {
        let reason = Verdict::LeftOut("only with --full".to_owned());
        record::add(&names.join(", "), reason).expect("the record is writable");
    }
    names.into_iter().filter(move |_| are_wanted).map(Server::EarlierEtcd)
}

/// Returns the path of `etcdctl` 3.4, which has Go's client of that time.
///
/// # Errors
///
/// If it cannot be installed.
pub fn old_etcdctl() -> Result<PathBuf> {
    tools::checker("etcdctl-3.4")
}

/// Returns the path of `holdfast-operator`: the one in `HOLDFAST_OPERATOR_BIN`, or the one that
/// `cargo test --workspace` builds.
///
/// # Errors
///
/// If it was not built.
pub fn operator() -> Result<PathBuf> {
    if let Some(path) = env::var_os("HOLDFAST_OPERATOR_BIN") {
        return existing("HOLDFAST_OPERATOR_BIN", PathBuf::from(path));
    }
    if let Some(path) = xtask::programs::built_for_tests("holdfast-operator")? {
        return Ok(path);
    }
    let path = target().join("debug/holdfast-operator");
    ensure!(path.is_file(), "{} does not exist; run `cargo test --workspace`", path.display());
    Ok(path)
}

/// Returns the path of a program on `PATH`.
///
/// # Errors
///
/// If it is not installed.
pub fn on_path(name: &str) -> Result<PathBuf> {
    let path = env::var_os("PATH").unwrap_or_default();
    let extra = [PathBuf::from("/usr/local/go/bin"), PathBuf::from("/usr/sbin")];
    let mut directories = env::split_paths(&path).chain(extra);
    match directories.find(|directory| directory.join(name).is_file()) {
        Some(directory) => Ok(directory.join(name)),
        None => bail!("{name} is not on PATH; install it to run this test"),
    }
}

/// Returns the root of the workspace.
#[must_use]
pub fn workspace() -> PathBuf {
    let tests = Path::new(env!("CARGO_MANIFEST_DIR"));
    tests.parent().expect("the package of the tests lies in the workspace").to_path_buf()
}

/// Returns a tool or a permission that the current test needs.
///
/// # Panics
///
/// If it is missing; `cargo xtask ci` then counts the test as skipped. Also if the test is of the
/// first level, which must run on every machine.
pub fn require<T>(found: Result<T>) -> T {
    // The test harness names each thread after its test.
    let thread = std::thread::current();
    let test = thread.name().expect("the test's own thread asks");
    assert!(Level::of(test) != Level::First, "move {test} into a module `gate`: it needs a tool");
    found.unwrap_or_else(|error| {
        record::add(test, Verdict::Skipped(format!("{error:#}"))).expect("the record is writable");
        panic!("the test cannot run: {error:#}")
    })
}

/// Returns the path of an external program: the one that its environment variable names, or the one
/// in the cache of tools.
fn tool(name: &str) -> Result<PathBuf> {
    let found = tools::path_if_there(name)?;
    found.with_context(|| format!("{name} was not built yet: run `cargo xtask tools {name}`"))
}

fn existing(source: &str, path: PathBuf) -> Result<PathBuf> {
    ensure!(
        path.is_file(),
        "{source} is set to {}, which is not a file; correct it, or unset it to build the program",
        path.display()
    );
    Ok(path)
}

#[cfg(test)]
mod tests {
    #[test]
    #[should_panic(expected = "into a module `gate`")]
    fn first_level_cannot_require_even_a_tool_that_is_there() {
        super::require(Ok(()));
    }
}
