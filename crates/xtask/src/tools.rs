//! `cargo xtask tools`: puts the external programs that tests and benchmarks need into a cache.
//!
//! A program comes from conda-forge if that has it and `micromamba` is installed. Otherwise, and
//! with [`FROM_SOURCE`], it is built from its published Go module.
//!
//! ```text
//! CACHE/tools/etcd-3.7.5/            a set of tools, which share a `go.mod`
//!                       lock         held by the run that is building, until it ends
//!                       building-7/  build directory of the run with PID 7; removed by the next
//!                                    run if that run was killed
//!                       etcd         a complete program, moved here after its build
//! CACHE/tools/conda-forge/NAME-1.2/  a package of conda-forge
//! ```
//!
//! An environment variable can name a program to use instead (`Tool::variable`). Nothing here is
//! part of the product.

mod build;
mod cache;
mod checkers;
pub mod debian;
mod prebuilt;
mod set;

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context, Result, bail, ensure};

use crate::arch::Arch;
use crate::command::{on_path, quoted};
pub(crate) use crate::tools::build::check_go;
pub use crate::tools::cache::directory as cache_directory;
pub(crate) use crate::tools::cache::lock;
pub(crate) use crate::tools::checkers::check_checker;
pub use crate::tools::checkers::checker;
pub use crate::tools::prebuilt::KUBERNETES_VERSION;
use crate::tools::prebuilt::Package;
use crate::tools::set::{SETS, Set, Tool};

/// Environment variable. If it is set, Kubernetes is built from its Go module, in a newer version
/// than conda-forge has.
pub const FROM_SOURCE: &str = "TOOLS_FROM_SOURCE";

/// `GOFLAGS` for the programs in `tests/suite/go`. With the same flags as the tools, they share the
/// compiled packages of etcd's client.
pub const GO_FLAGS: &str = "-mod=readonly -trimpath -gcflags=all=-dwarf=false";

/// Build etcd, etcdctl, etcdutl and etcd's benchmark, or the named tools, into a cache
///
/// Prints the name and path of each. Tools in the cache are not built again. If micromamba is
/// installed, Kubernetes, Helm and CoreDNS come from conda-forge. TOOLS_KUBERNETES_VERSION chooses
/// another Kubernetes of conda-forge, and TOOLS_FROM_SOURCE builds the newest one.
#[derive(Debug, clap::Args)]
#[command(after_help = names())]
pub(crate) struct Options {
    /// Tools, or sets of tools
    names: Vec<String>,
    /// Instead of building, run `go vet` on the tools whose source is in this repository
    #[arg(long, exclusive = true)]
    vet: bool,
}

/// Returns the part of the help that lists the tools.
fn names() -> String {
    let mut text =
        "Names, and the environment variable that names a program to use instead:\n".to_owned();
    for tool in SETS.iter().flat_map(|set| set.tools) {
        text.push_str(&format!("  {:<26}{}\n", tool.name, tool.variable));
    }
    text + &format!("  {:<26}all tools for Kubernetes", "kubernetes")
}

/// Builds the named tools and prints their paths.
pub(crate) fn run(options: &Options) -> Result<ExitCode> {
    if options.vet {
        return vet_sources().map(|()| ExitCode::SUCCESS);
    }
    for (set, tool) in selected(&options.names)? {
        let path = find_or_build(set, tool)?;
        println!("{:<24}{}", tool.name, path.display());
    }
    Ok(ExitCode::SUCCESS)
}

/// Returns the path of the tool `name`, if its variable is set or the cache has it.
pub fn path_if_there(name: &str) -> Result<Option<PathBuf>> {
    let (set, tool) = find(name)?;
    if std::env::var_os(tool.variable).is_some() {
        return find_or_build(set, tool).map(Some);
    }
    if let Some(package) = prebuilt_of(tool)? {
        return package.installed(name);
    }
    let path = place(set, tool)?;
    Ok(path.is_file().then_some(path))
}

/// Returns the path of the tool `name`, and builds it if necessary.
pub fn path_or_build(name: &str) -> Result<PathBuf> {
    let (set, tool) = find(name)?;
    find_or_build(set, tool)
}

/// Returns the user's own program `name` on `PATH`, or else the tool of that name.
pub fn users_or_ours(name: &str) -> Result<PathBuf> {
    let is_named = std::env::var_os(find(name)?.1.variable).is_some();
    on_path(name).filter(|_| !is_named).map_or_else(|| path_or_build(name), Ok)
}

/// Returns the shell command that puts the tool `name` on `PATH`, unless it is the user's own.
pub fn path_command(name: &str) -> Result<Option<String>> {
    let program = users_or_ours(name)?;
    if on_path(name).as_ref() == Some(&program) {
        return Ok(None);
    }
    let program = std::path::absolute(program)?;
    let directory = program.parent().context("a program is in a directory")?;
    Ok(Some(format!("export PATH={}:\"$PATH\"", quoted(&directory.to_string_lossy()))))
}

/// Builds the tool `name` for Linux on an architecture, and returns its path.
pub(crate) fn build_for(name: &str, arch: Arch) -> Result<PathBuf> {
    let (set, tool) = find(name)?;
    let mut path = place(set, tool)?;
    if !arch.is_native() {
        path.set_extension(arch.to_string());
    }
    if !path.is_file() {
        build::build(set, tool, &path, Some(arch))?;
    }
    Ok(path)
}

/// Returns whether the tool `name` comes from conda-forge.
pub fn is_prebuilt(name: &str) -> Result<bool> {
    Ok(prebuilt_of(find(name)?.1)?.is_some())
}

/// Checks quickly that the tool `name` is there, or can be installed.
pub(crate) fn check(name: &str) -> Result<()> {
    let needs_go = path_if_there(name)?.is_none() && !is_prebuilt(name)?;
    if needs_go { check_go() } else { Ok(()) }
}

/// Returns the programs that validate a CustomResourceDefinition like an API server: those of the
/// oldest and of the newest supported version of Kubernetes.
pub fn crd_checkers() -> impl Iterator<Item = &'static str> {
    let mut all = SETS.iter().map(|set| set.name).filter(|name| name.starts_with("crdcheck-"));
    [all.next(), all.next_back()].into_iter().flatten()
}

/// Runs `go vet` on our own sources of tools.
fn vet_sources() -> Result<()> {
    let directory = cache_directory()?.join("vet");
    let mut vetted = Vec::new();
    for set in SETS {
        if !set.sources.is_empty() && !vetted.contains(&set.sources) {
            build::vet(set, &directory.join(set.directory()))?;
            vetted.push(set.sources);
        }
    }
    Ok(())
}

/// Returns the package of conda-forge from which `tool` comes, unless it is built with Go.
fn prebuilt_of(tool: &Tool) -> Result<Option<&'static Package>> {
    let Some(package) = prebuilt::package_of(tool.name) else { return Ok(None) };
    let is_set = |variable| std::env::var_os(variable).is_some();
    let is_wanted = !package.is_kubernetes() || !is_set(FROM_SOURCE) || is_set(KUBERNETES_VERSION);
    let is_available = prebuilt::is_possible() || package.installed(tool.name)?.is_some();
    Ok((is_wanted && is_available).then_some(package))
}

/// Returns the source directory of the tool `name`.
pub(crate) fn sources(name: &str) -> Result<PathBuf> {
    let set = find(name)?.0;
    Ok(build::download(set.modules[0], set.version)?.dir)
}

/// Returns the version of the tool `name` that is built with Go.
pub fn version(name: &str) -> Result<&'static str> {
    Ok(find(name)?.0.version)
}

/// Returns the tools that `names` select. Without names: those of the first set.
fn selected(names: &[String]) -> Result<Vec<(&'static Set, &'static Tool)>> {
    if names.is_empty() {
        return Ok(SETS[0].tools.iter().map(|tool| (&SETS[0], tool)).collect());
    }
    let mut tools = Vec::new();
    for name in names {
        // A name means a set only if no tool has the same name.
        match SETS.iter().find(|set| set.name == name && find(name).is_err()) {
            Some(set) => tools.extend(set.tools.iter().map(|tool| (set, tool))),
            None => tools.push(find(name)?),
        }
    }
    Ok(tools)
}

fn find(name: &str) -> Result<(&'static Set, &'static Tool)> {
    for set in SETS {
        if let Some(tool) = set.tools.iter().find(|tool| tool.name == name) {
            return Ok((set, tool));
        }
    }
    let known: Vec<&str> =
        SETS.iter().flat_map(|set| set.tools.iter().map(|tool| tool.name)).collect();
    bail!("unknown tool `{name}`; the tools are {}, kubernetes", known.join(", "));
}

fn find_or_build(set: &'static Set, tool: &'static Tool) -> Result<PathBuf> {
    if let Some(given) = std::env::var_os(tool.variable) {
        let path = PathBuf::from(given);
        ensure!(
            path.is_file(),
            "{} is set to {}, which is not a file; correct it, or unset it to build {}",
            tool.variable,
            path.display(),
            tool.name
        );
        return Ok(path);
    }
    if let Some(package) = prebuilt_of(tool)? {
        return package.install(tool.name).with_context(|| {
            format!("cannot install {}; install it yourself, and set {}", tool.name, tool.variable)
        });
    }
    ensure!(
        set.name != "kubernetes" || std::env::var_os(KUBERNETES_VERSION).is_none(),
        "{KUBERNETES_VERSION} needs micromamba on PATH"
    );
    let path = place(set, tool)?;
    if !path.is_file() {
        if tool.name == "kube-apiserver" && !prebuilt::is_possible() {
            eprintln!("tools: with micromamba on PATH, Kubernetes is downloaded instead of built");
        }
        build::build(set, tool, &path, None)
            .with_context(|| format!("cannot build {} {}", tool.name, set.version))?;
    }
    Ok(path)
}

/// Returns the path of a tool in the cache, built or not.
fn place(set: &Set, tool: &Tool) -> Result<PathBuf> {
    Ok(cache_directory()?.join("tools").join(set.directory()).join(tool.name))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names_of(words: &[&str]) -> Result<Vec<&'static str>> {
        let words: Vec<String> = words.iter().map(|word| (*word).to_owned()).collect();
        Ok(selected(&words)?.iter().map(|(_, tool)| tool.name).collect())
    }

    #[test]
    fn without_a_name_all_of_etcd_is_meant() {
        assert_eq!(names_of(&[]).unwrap(), ["etcd", "etcdctl", "etcdutl", "benchmark"]);
    }

    #[test]
    fn set_and_tool_are_meant_by_their_names() {
        assert_eq!(names_of(&["etcd"]).unwrap(), ["etcd"]);
        assert_eq!(names_of(&["kubectl", "benchmark"]).unwrap(), ["kubectl", "benchmark"]);
        let kubernetes = names_of(&["kubernetes"]).unwrap();
        assert_eq!(kubernetes[..2], ["kube-apiserver", "kubectl"]);
    }

    #[test]
    fn conda_forge_has_all_of_the_kubernetes_set() {
        for name in names_of(&["kubernetes"]).unwrap() {
            assert!(prebuilt::package_of(name).is_some(), "{name} would take minutes to build");
        }
    }

    #[test]
    fn unknown_tool_is_refused_with_the_known_ones() {
        let error = names_of(&["etdctl"]).expect_err("the name is misspelt").to_string();
        assert!(
            error.starts_with("unknown tool `etdctl`; the tools are etcd, etcdctl,"),
            "{error}"
        );
    }
}
