//! `cargo xtask image`: builds images of one program and its licences, as OCI archives.
//!
//! `docker load`, `kind load image-archive` and containerd's import accept these archives. With
//! Docker, the `Containerfile` of the crate works as well.

mod libraries;
pub(crate) mod oci;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, Result, bail, ensure};
use serde_json::{Value, json};

use crate::arch::Arch;
use crate::command::step;
use crate::dist::notices::Licences;
use crate::dist::{self, Binary, OPERATOR, Profile, Recipe, SERVER};
use crate::image::oci::Image;
use crate::programs::programs;
use crate::tar::Archive;
use crate::workspace::Workspace;
use crate::{files, kubernetes};

/// Build container images of the server and the operator
///
/// Builds static binaries and writes an image of each to target/images/NAME.tar, for `docker load`,
/// `kind load image-archive` and `ctr -n k8s.io images import`. They have the names that the chart
/// uses without a registry.
#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// holdfast or holdfast-operator (default: both)
    names: Vec<String>,
    #[command(flatten)]
    quality: Quality,
    /// Architectures (default: that of this machine)
    #[arg(long, value_delimiter = ',')]
    arch: Vec<Arch>,
    /// Load the images on the nodes of the local Kubernetes
    #[arg(long)]
    load: bool,
    /// Directory of the local Kubernetes (default CACHE/cluster)
    #[arg(long, value_name = "DIRECTORY")]
    state: Option<String>,
}

/// How much the programs are optimised.
#[derive(Clone, Debug, clap::Args)]
pub struct Quality {
    /// Build in a third of the time, for a try; the binaries are slower, and come with the
    /// libraries of this machine
    #[arg(long)]
    pub fast: bool,
    /// Build the server with this compiler profile: holdfast-VERSION.profdata of a release, or the
    /// file that `cargo xtask dist` has recorded
    #[arg(long, value_name = "FILE", value_parser = Profile::parse, conflicts_with = "fast")]
    pub profile: Option<Profile>,
    /// Build the server without a compiler profile, as `image` and `install` do by default; a put
    /// then takes about a quarter more CPU time
    #[arg(long, conflicts_with_all = ["fast", "profile"])]
    pub without_profile: bool,
}

/// What the names of images begin with if there is no registry. Nodes never pull them.
pub const NO_REGISTRY: &str = "localhost";
/// The version of everything that is built.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");
/// User and group that the programs run as.
const USER: &str = "65532:65532";

pub(crate) const BINARIES: [Binary; 2] = [SERVER, OPERATOR];

/// An image that was written to a file.
#[derive(Debug)]
pub struct Written {
    /// Path of the archive.
    pub archive: PathBuf,
    /// The digest under which a registry serves it.
    pub digest: String,
}

impl Quality {
    /// As in tests, whose dependencies are then the same.
    pub const FAST: Quality = Quality { fast: true, profile: None, without_profile: false };

    /// Returns whether no flag says how to build the server.
    pub(crate) fn is_default(&self) -> bool {
        !self.fast && self.profile.is_none() && !self.without_profile
    }

    /// Returns why the programs cannot be built for an architecture here.
    pub(crate) fn obstacle(&self, arch: Arch) -> Option<String> {
        let is_foreign = self.fast && !arch.is_native();
        let foreign = is_foreign.then(|| format!("--fast cannot build for Linux on {arch} here"));
        foreign.or_else(|| arch.lacks())
    }

    /// Builds programs for the architecture of `recipe`, and returns their paths.
    pub(crate) fn build(
        &self,
        workspace: &Workspace,
        binaries: &[Binary],
        recipe: Recipe<'_>,
    ) -> Result<Vec<PathBuf>> {
        let names: Vec<&str> = binaries.iter().map(|binary| binary.name).collect();
        step(&format!("building {} for {}", names.join(" and "), recipe.arch), || {
            if let Some(obstacle) = self.obstacle(recipe.arch) {
                bail!("{obstacle}");
            }
            if self.fast {
                return programs(workspace, &names);
            }
            dist::programs(workspace, binaries, recipe)?.into_iter().map(ensure_static).collect()
        })
    }
}

/// Builds the named images.
pub(crate) fn run(workspace: &Workspace, options: Options) -> Result<ExitCode> {
    let Options { names, quality, mut arch, load, state } = options;
    arch.extend(arch.is_empty().then_some(Arch::HOST));
    arch.sort();
    arch.dedup();
    let written = build_for(workspace, &selected(&names)?, (&quality, &arch), None)?;
    let archives: Vec<PathBuf> = written.into_iter().map(|image| image.archive).collect();
    archives.iter().for_each(|archive| println!("{}", archive.display()));
    if load {
        kubernetes::load(workspace, &archives, state)?;
    }
    Ok(ExitCode::SUCCESS)
}

/// Builds the named images, or all, for tests. Returns the paths of their archives.
pub fn build(workspace: &Workspace, names: &[String]) -> Result<Vec<PathBuf>> {
    let written = build_for(workspace, &selected(names)?, (&Quality::FAST, &[Arch::HOST]), None)?;
    Ok(written.into_iter().map(|image| image.archive).collect())
}

/// Builds images for a registry, or for nodes that load them.
pub(crate) fn build_for(
    workspace: &Workspace,
    binaries: &[Binary],
    (quality, architectures): (&Quality, &[Arch]),
    registry: Option<&str>,
) -> Result<Vec<Written>> {
    let has_server = binaries.contains(&SERVER);
    ensure!(
        quality.profile.is_none() || (has_server && architectures.contains(&Arch::HOST)),
        "--profile applies only to the server for {}, which this command does not build; omit it",
        Arch::HOST
    );
    if has_server && quality.is_default() {
        eprintln!(
            "building without a compiler profile, so a put takes about a quarter more CPU time; \
             `--profile FILE` uses one"
        );
    }
    let mut programs = Vec::new();
    for &arch in architectures {
        let recipe = Recipe { arch, profile: quality.profile.as_ref(), commit: None };
        programs.push((arch, quality.build(workspace, binaries, recipe)?));
    }
    let write = |(at, binary): (usize, &Binary)| {
        let mut images = Vec::new();
        for (arch, paths) in &programs {
            let licences = Licences::of(workspace, *binary, *arch)?;
            if !quality.fast {
                licences.write_beside(&paths[at])?;
            }
            images.push(of_program(&paths[at], binary.name, Some(&licences), *arch)?);
        }
        let name = format!("{}/{}:{VERSION}", registry.unwrap_or(NO_REGISTRY), binary.name);
        let mut archive = place(workspace, *binary);
        if registry.is_some() {
            archive.set_extension("pushed.tar");
        } else {
            // Since Kubernetes 1.35, a node that has pulled an image with credentials demands them
            // for every image with the same ID. The label gives a loaded image an ID of its own.
            for image in &mut images {
                image.config["Labels"]["dev.holdfast.loaded"] = json!("true");
            }
        }
        write(&name, &images, registry.map(|_| if quality.fast { 1 } else { 9 }), archive)
    };
    binaries.iter().enumerate().map(write).collect()
}

/// Returns the paths of the archives of the named images, or of all, without building them.
pub fn archives(workspace: &Workspace, names: &[String]) -> Result<Vec<PathBuf>> {
    Ok(selected(names)?.into_iter().map(|binary| place(workspace, binary)).collect())
}

fn place(workspace: &Workspace, binary: Binary) -> PathBuf {
    workspace.target.join("images").join(format!("{}.tar", binary.name))
}

/// Writes the image `name` of any program of this machine. Tests of the archive's form may declare
/// it for other architectures.
pub fn write_program(
    program: &Path,
    name: &str,
    architectures: &[Arch],
    archive: PathBuf,
) -> Result<PathBuf> {
    let entry = program.file_name().unwrap_or_default().to_string_lossy();
    let images = architectures.iter().map(|arch| of_program(program, &entry, None, *arch));
    Ok(write(name, &images.collect::<Result<Vec<Image>>>()?, None, archive)?.archive)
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

/// Fails if a program needs a dynamic loader, because the image has none.
fn ensure_static(program: PathBuf) -> Result<PathBuf> {
    let loader = loader(&files::read(&program)?);
    ensure!(loader.is_none(), "{} is not static: it needs {loader:?}", program.display());
    Ok(program)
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

/// Writes the archive of an image. `level` is that of its compression.
pub(crate) fn write(
    name: &str,
    images: &[Image],
    level: Option<u8>,
    archive: PathBuf,
) -> Result<Written> {
    let packed = oci::pack(name, images, level)?;
    files::write(&archive, packed.bytes)?;
    Ok(Written { archive, digest: packed.digest })
}

/// Returns the image that runs `program` as `/entry`. Only images for tests have no licences.
pub(crate) fn of_program(
    program: &Path,
    entry: &str,
    licences: Option<&Licences>,
    arch: Arch,
) -> Result<Image> {
    let mut layer = Archive::default();
    add_program(&mut layer, program, entry)?;
    if let Some(licences) = licences {
        licences.add_to(&mut layer, &format!("usr/share/doc/{entry}"));
    }
    // Writable even if the container has no volumes.
    layer.directory("tmp", 0o1777);
    let config = json!({
        "User": USER,
        "Entrypoint": [format!("/{entry}")],
        "Env": ["PATH=/"],
        "WorkingDir": "/",
        "Labels": labels(entry),
    });
    Ok(Image { arch, layer: layer.finish(), config })
}

/// Adds a program to a layer, with its shared libraries if it has any.
pub(crate) fn add_program(layer: &mut Archive, program: &Path, path: &str) -> Result<()> {
    let binary = files::read(program)?;
    layer.file(path, 0o755, &binary);
    if loader(&binary).is_some() {
        for library in libraries::of(program)? {
            layer.file(&library.path, 0o755, &library.content);
        }
    }
    Ok(())
}

/// Returns the labels of an image.
pub(crate) fn labels(title: &str) -> Value {
    json!({
        "org.opencontainers.image.title": title,
        "org.opencontainers.image.version": VERSION,
        "org.opencontainers.image.licenses": "Apache-2.0",
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn image_runs_its_program_and_is_no_root() {
        let image = of_program(Path::new("Cargo.toml"), "b", None, Arch::Arm64).unwrap();
        assert!(image.layer.starts_with(b"b\0"));
        assert_eq!(
            (&image.config["Entrypoint"], &image.config["User"]),
            (&json!(["/b"]), &json!(USER))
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
