//! `cargo xtask image`: builds images that contain only one program, as OCI archives.
//!
//! ```text
//! NAME.tar   oci-layout                the version of this layout
//!            index.json                one manifest, with the name of the image
//!            manifest.json             the same for `docker load`
//!            blobs/sha256/…            the layer (a tar), the configuration, the manifest
//! ```
//!
//! `docker load`, `kind load image-archive` and containerd's import accept these archives. The same
//! binary gives the same bytes. With Docker, the `Containerfile` of the crate works as well.

mod libraries;
mod tar;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, Result, bail, ensure};
use serde_json::json;
use sha2::{Digest as _, Sha256};

use crate::command::{CommandLine, step};
use crate::dist::{self, Binary, SERVER};
use crate::image::libraries::Library;
use crate::image::tar::Archive;
use crate::kubernetes::{self, PAUSE_IMAGE};
use crate::workspace::Workspace;

/// Build container images of the server and the operator
///
/// Builds static binaries and writes an image of each to target/images/NAME.tar, for `docker load`,
/// `kind load image-archive` and `ctr -n k8s.io images import`.
#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// holdfast or holdfast-operator (default: both)
    names: Vec<String>,
    /// Build in a third of the time, for a try; the binaries are slower, and come with the
    /// libraries of this machine
    #[arg(long)]
    fast: bool,
    /// Build the server without the compiler profile; it then needs more CPU
    #[arg(long, conflicts_with = "fast")]
    without_profile: bool,
    /// Load the images on the nodes of the local Kubernetes
    #[arg(long)]
    load: bool,
    /// Directory of the local Kubernetes (default CACHE/cluster)
    #[arg(long, value_name = "DIRECTORY")]
    state: Option<String>,
}

/// Registry path of the images, without the binary's name.
const REPOSITORY: &str = "ghcr.io/holdfast";
/// User and group that the programs run as.
const USER: &str = "65532:65532";

const BINARIES: [Binary; 2] = [SERVER, Binary { name: "holdfast-operator", package: "operator" }];

/// Builds the named images.
pub(crate) fn run(workspace: &Workspace, options: Options) -> Result<ExitCode> {
    let Options { names, fast, without_profile, load, state } = options;
    let speed = match (fast, without_profile) {
        (true, _) => Speed::Fast,
        (false, true) => Speed::Unprofiled,
        (false, false) => Speed::Release,
    };
    let archives = build(workspace, &names, speed)?;
    for archive in &archives {
        println!("{}", archive.display());
    }
    if load {
        return kubernetes::load(&archives, state);
    }
    Ok(ExitCode::SUCCESS)
}

/// How much the binaries are optimised.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Speed {
    /// Like the published binaries.
    Release,
    /// Like the published binaries, but the server without its compiler profile.
    Unprofiled,
    /// As little as in tests, whose dependencies are then the same.
    Fast,
}

/// Environment variable with a directory of programs that were already built for tests. `ci` sets
/// it: `cargo test --workspace` builds them too, but with other features of their dependencies than
/// `cargo build`, which would compile all of these again.
pub(crate) const PROGRAMS: &str = "HOLDFAST_PROGRAMS";

/// Builds the named images, or all, and returns the paths of their archives.
pub fn build(workspace: &Workspace, names: &[String], speed: Speed) -> Result<Vec<PathBuf>> {
    let binaries = selected(names)?;
    let names: Vec<&str> = binaries.iter().map(|binary| binary.name).collect();
    let message = format!("image: building {}", names.join(" and "));
    let programs = step(&message, || build_binaries(workspace, &binaries, speed))?;
    let mut archives = Vec::new();
    for (binary, program) in binaries.into_iter().zip(programs) {
        if speed != Speed::Fast {
            ensure_static(&program)?;
        }
        let name = format!("{REPOSITORY}/{}:{}", binary.name, env!("CARGO_PKG_VERSION"));
        let archive = place(workspace, binary);
        write(&program, &name, binary.name, &archive)?;
        archives.push(archive);
    }
    Ok(archives)
}

/// Returns the paths of the archives of the named images, or of all, without building them.
pub fn archives(workspace: &Workspace, names: &[String]) -> Result<Vec<PathBuf>> {
    Ok(selected(names)?.into_iter().map(|binary| place(workspace, binary)).collect())
}

/// Writes images of the binaries that were last built quickly, tagged with another version.
pub fn renamed(workspace: &Workspace, version: &str) -> Result<Vec<PathBuf>> {
    let mut archives = Vec::new();
    for binary in BINARIES {
        let program = built_fast(workspace, binary)?;
        let archive = place(workspace, binary).with_extension(format!("{version}.tar"));
        write(&program, &format!("{REPOSITORY}/{}:{version}", binary.name), binary.name, &archive)?;
        archives.push(archive);
    }
    Ok(archives)
}

fn place(workspace: &Workspace, binary: Binary) -> PathBuf {
    workspace.target.join("images").join(format!("{}.tar", binary.name))
}

/// Builds the server for tests and returns its path.
///
/// Builds the operator too. Tests that need the server usually need both, and a build of one alone
/// could not share its dependencies with the other.
pub fn server(workspace: &Workspace) -> Result<PathBuf> {
    build_fast(workspace, &BINARIES)?;
    built_fast(workspace, SERVER)
}

/// Returns the program `name` that was already built for tests, if there are any.
pub fn built_for_tests(name: &str) -> Result<Option<PathBuf>> {
    let Some(directory) = std::env::var_os(PROGRAMS) else { return Ok(None) };
    let path = std::path::absolute(Path::new(&directory).join(name))
        .with_context(|| format!("{PROGRAMS} is not a path"))?;
    ensure!(
        path.is_file(),
        "{PROGRAMS} is set, but {} does not exist; unset it to build the program",
        path.display()
    );
    Ok(Some(path))
}

/// Writes the pause image, which every pod runs beside its own containers.
pub fn pause(program: &Path, directory: &Path) -> Result<PathBuf> {
    let archive = directory.join("pause.tar");
    if !archive.is_file() {
        write(program, PAUSE_IMAGE, "pause", &archive)?;
    }
    Ok(archive)
}

fn selected(names: &[String]) -> Result<Vec<Binary>> {
    if names.is_empty() {
        return Ok(BINARIES.to_vec());
    }
    names
        .iter()
        .map(|name| {
            let found = BINARIES.iter().find(|binary| binary.name == name);
            found.copied().with_context(|| {
                format!("unknown image `{name}`; the images are holdfast and holdfast-operator")
            })
        })
        .collect()
}

/// Builds the binaries and returns their paths.
fn build_binaries(
    workspace: &Workspace,
    binaries: &[Binary],
    speed: Speed,
) -> Result<Vec<PathBuf>> {
    if speed == Speed::Fast {
        build_fast(workspace, binaries)?;
    }
    let program = |&binary| match speed {
        Speed::Fast => built_fast(workspace, binary),
        Speed::Release if binary == SERVER => dist::server(workspace),
        Speed::Release | Speed::Unprofiled => dist::unprofiled(workspace, binary),
    };
    binaries.iter().map(program).collect()
}

/// Builds all binaries for tests in one run of cargo, so that they share the dependencies.
fn build_fast(workspace: &Workspace, binaries: &[Binary]) -> Result<()> {
    if std::env::var_os(PROGRAMS).is_some() {
        return Ok(());
    }
    let mut line = CommandLine::new(["cargo", "build"]);
    for binary in binaries {
        line = line.with(["--package", binary.package, "--bin", binary.name]);
    }
    let status = line.status(&workspace.root)?;
    ensure!(status.success(), "`{line}` failed with {status}");
    Ok(())
}

/// Returns the path of a binary that was built for tests.
fn built_fast(workspace: &Workspace, binary: Binary) -> Result<PathBuf> {
    let built = built_for_tests(binary.name)?;
    Ok(built.unwrap_or_else(|| workspace.target.join("debug").join(binary.name)))
}

/// Fails if a binary needs a dynamic loader, because the image has none.
fn ensure_static(program: &Path) -> Result<()> {
    let bytes = fs::read(program).with_context(|| format!("cannot read {}", program.display()))?;
    match loader(&bytes) {
        None => Ok(()),
        Some(loader) => {
            bail!(
                "{} is not static: it needs the loader {loader}, which the image does not have",
                program.display()
            )
        }
    }
}

/// Returns the path of the dynamic loader that a 64-bit ELF binary needs; `None` if it is static.
fn loader(elf: &[u8]) -> Option<String> {
    let number = |offset: usize, len: usize| -> Option<usize> {
        let bytes = elf.get(offset..offset + len)?;
        bytes
            .iter()
            .rev()
            .try_fold(0_usize, |sum, byte| sum.checked_mul(256)?.checked_add(usize::from(*byte)))
    };
    // Program header table: offset, bytes per entry, number of entries.
    let (table, entry_bytes, entries) = (number(32, 8)?, number(54, 2)?, number(56, 2)?);
    for entry in 0..entries {
        let at = table + entry * entry_bytes;
        // PT_INTERP: path of the loader.
        if number(at, 4)? == 3 {
            let (offset, len) = (number(at + 8, 8)?, number(at + 32, 8)?);
            let path = elf.get(offset..offset + len.saturating_sub(1))?;
            return Some(String::from_utf8_lossy(path).into_owned());
        }
    }
    None
}

/// Writes the image `name`, which runs `program` as `/entry`. It contains the program's shared
/// libraries, if it has any.
fn write(program: &Path, name: &str, entry: &str, archive: &Path) -> Result<()> {
    let binary = fs::read(program).with_context(|| format!("cannot read {}", program.display()))?;
    if let Some(directory) = archive.parent() {
        fs::create_dir_all(directory)
            .with_context(|| format!("cannot create the directory {}", directory.display()))?;
    }
    let libraries = match loader(&binary) {
        Some(_) => libraries::of(program)?,
        None => Vec::new(),
    };
    let bytes = image(&binary, &libraries, name, entry).context("cannot write as JSON")?;
    fs::write(archive, bytes).with_context(|| format!("cannot write {}", archive.display()))
}

/// Builds the archive of an image.
fn image(
    binary: &[u8],
    libraries: &[Library],
    name: &str,
    entry: &str,
) -> serde_json::Result<Vec<u8>> {
    let mut layer = Archive::default();
    layer.file(entry, 0o755, binary);
    for library in libraries {
        layer.file(&library.path, 0o755, &library.content);
    }
    // Writable even if the container has no volumes.
    layer.directory("tmp", 0o1777);
    let layer = layer.finish();
    let layer_digest = digest(&layer);
    let config = serde_json::to_vec(&json!({
        "architecture": "amd64",
        "os": "linux",
        "config": {
            "User": USER,
            "Entrypoint": [format!("/{entry}")],
            "Env": ["PATH=/"],
            "WorkingDir": "/",
            "Labels": {
                "org.opencontainers.image.title": entry,
                "org.opencontainers.image.version": env!("CARGO_PKG_VERSION"),
                "org.opencontainers.image.licenses": "Apache-2.0",
            },
        },
        "rootfs": { "type": "layers", "diff_ids": [format!("sha256:{layer_digest}")] },
    }))?;
    let config_digest = digest(&config);
    let manifest = serde_json::to_vec(&json!({
        "schemaVersion": 2,
        "mediaType": "application/vnd.oci.image.manifest.v1+json",
        "config": {
            "mediaType": "application/vnd.oci.image.config.v1+json",
            "digest": format!("sha256:{config_digest}"),
            "size": config.len(),
        },
        "layers": [{
            "mediaType": "application/vnd.oci.image.layer.v1.tar",
            "digest": format!("sha256:{layer_digest}"),
            "size": layer.len(),
        }],
    }))?;
    let manifest_digest = digest(&manifest);
    let index = serde_json::to_vec(&json!({
        "schemaVersion": 2,
        "manifests": [{
            "mediaType": "application/vnd.oci.image.manifest.v1+json",
            "digest": format!("sha256:{manifest_digest}"),
            "size": manifest.len(),
            "platform": { "architecture": "amd64", "os": "linux" },
            "annotations": {
                "io.containerd.image.name": name,
                "org.opencontainers.image.ref.name": tag(name),
            },
        }],
    }))?;
    let blob = |digest: &str| format!("blobs/sha256/{digest}");
    let docker = serde_json::to_vec(&json!([{
        "Config": blob(&config_digest),
        "RepoTags": [name],
        "Layers": [blob(&layer_digest)],
    }]))?;
    let mut archive = Archive::default();
    archive.file("oci-layout", 0o644, br#"{"imageLayoutVersion":"1.0.0"}"#);
    archive.file("index.json", 0o644, &index);
    archive.file("manifest.json", 0o644, &docker);
    archive.directory("blobs", 0o755);
    archive.directory("blobs/sha256", 0o755);
    archive.file(&blob(&config_digest), 0o644, &config);
    archive.file(&blob(&manifest_digest), 0o644, &manifest);
    archive.file(&blob(&layer_digest), 0o644, &layer);
    Ok(archive.finish())
}

/// Returns the tag of an image: the part after the last colon.
fn tag(name: &str) -> &str {
    name.rsplit_once(':').map_or("latest", |(_, tag)| tag)
}

fn digest(bytes: &[u8]) -> String {
    Sha256::digest(bytes).iter().map(|byte| format!("{byte:02x}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn image_has_the_binary_as_its_only_file_and_is_no_root() {
        let bytes = image(b"program", &[], "example.com/a/b:1", "b").unwrap();
        let text = String::from_utf8_lossy(&bytes);
        assert!(text.contains(r#""io.containerd.image.name":"example.com/a/b:1""#));
        assert!(text.contains(r#""Entrypoint":["/b"]"#));
        assert!(text.contains(r#""User":"65532:65532""#));
        assert_eq!(
            bytes,
            image(b"program", &[], "example.com/a/b:1", "b").unwrap(),
            "the same input gives the same bytes"
        );
    }

    #[test]
    fn program_that_wants_a_loader_is_recognised() {
        let mut elf = vec![0_u8; 200];
        elf[32] = 64; // the table
        elf[54] = 56; // its entries' length
        elf[56] = 1;
        assert_eq!(loader(&elf), None);
        elf[64] = 3; // PT_INTERP
        elf[64 + 8] = 150;
        elf[64 + 32] = 8;
        elf[150..158].copy_from_slice(b"/lib/ld\0");
        assert_eq!(loader(&elf).as_deref(), Some("/lib/ld"));
    }

    #[test]
    fn unknown_image_is_refused() {
        let error = selected(&["etcd".to_owned()]).expect_err("we build no such image").to_string();
        assert_eq!(error, "unknown image `etcd`; the images are holdfast and holdfast-operator");
    }
}
