//! Installs or builds what the steps of the gate need.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, ensure};

use crate::ci::system::{self, Packages};
use crate::command::CommandLine;
use crate::record::{Entry, Verdict, skips_nothing};
use crate::released::PREVIOUS;
use crate::run::must;
use crate::workspace::Workspace;
use crate::{programs, tools};

/// Python packages: programs that use etcd, and the linters.
const REQUIREMENTS: [&str; 2] = ["tests/suite/consumers/requirements.txt", ".config/linters.txt"];
/// npm packages of the linters.
const NPM_LINTERS: [&str; 2] = ["oxlint@1.99.0", "typescript@5.9.3"];
/// npm package of a server like Azure Blob Storage.
const AZURITE: &str = "azurite@3.37.0";

/// Something that a step needs. The set-up provides them in this order, the quick ones first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Need {
    /// `rustfmt` or `clippy`.
    Component(&'static str),
    /// The rights of root.
    Root,
    /// Git's history.
    Clone,
    /// Packages of the system.
    System(Packages),
    /// A linter, or etcd 3.4.
    Checker(&'static str),
    /// The Python packages. Its path is the directory of their programs.
    Python,
    /// The linters from npm. Its path is the directory of their programs.
    Npm,
    /// A server like Azure Blob Storage.
    Azurite,
    /// Go's compiler.
    Go,
    /// A program of `cargo xtask tools`.
    Tool(&'static str),
    /// The programs in `tests/suite/go`.
    GoClients,
    /// The program in `tests/suite/rust`.
    RustClient,
    /// The server of the previous release.
    Release,
}

/// The needs of a run, each with its path or the reason why it is missing.
pub(super) struct Setup<'a> {
    workspace: &'a Workspace,
    needs: Vec<(Need, OnceLock<Result<PathBuf, String>>)>,
}

impl Need {
    fn name(self) -> &'static str {
        match self {
            Need::Component(name) | Need::Checker(name) | Need::Tool(name) => name,
            Need::Root => "root",
            Need::Clone => "git",
            Need::System(_) => "system packages",
            Need::Release => "the previous release",
            Need::Python => "Python packages",
            Need::Npm => "npm packages",
            Need::Azurite => "Azurite",
            Need::RustClient => "the client in Rust",
            Need::Go => "Go",
            Need::GoClients => "clients in Go",
        }
    }
}

impl<'a> Setup<'a> {
    /// Prepares to provide `needs`. With `full`, the oldest `crdcheck` and the oldest etcd bring
    /// their later versions.
    pub(super) fn new(
        workspace: &'a Workspace,
        needs: impl Iterator<Item = Need>,
        full: bool,
    ) -> Setup<'a> {
        let mut needs: Vec<Need> = needs.collect();
        if full && tools::crd_checkers().any(|name| needs.contains(&Need::Tool(name))) {
            needs.extend(tools::crd_checkers().map(Need::Tool));
        }
        if full && needs.contains(&Need::Checker("etcd-3.4")) {
            needs.extend(["etcd-3.5", "etcd-3.6"].map(Need::Tool));
        }
        needs.sort_unstable();
        needs.dedup();
        Setup { workspace, needs: needs.into_iter().map(|need| (need, OnceLock::new())).collect() }
    }

    /// Prints what cannot be provided. Fails instead if no test may be skipped.
    pub(super) fn announce_obstacles(&self) -> Result<()> {
        let missing = self.obstacles().join("\n  ");
        if !missing.is_empty() {
            ensure!(!skips_nothing(), "no test may be skipped, but this is missing:\n  {missing}");
            println!("ci: some tests will be skipped, because this is missing:\n  {missing}");
        }
        Ok(())
    }

    /// Returns what cannot be provided: a line for each reason. Takes seconds.
    fn obstacles(&self) -> Vec<String> {
        let mut names: BTreeMap<String, Vec<&str>> = BTreeMap::new();
        for (need, _) in &self.needs {
            if let Err(reason) = self.check(*need) {
                names.entry(format!("{reason:#}")).or_default().push(need.name());
            }
        }
        names.iter().map(|(reason, names)| format!("{}: {reason}", names.join(", "))).collect()
    }

    /// Provides everything. Returns the time that this took, and a skip for each failure.
    pub(super) fn provide_all(&self) -> (Duration, Vec<Entry>) {
        let began = Instant::now();
        let failures = self.needs.iter().filter_map(|(need, _)| {
            let reason = self.get(*need).err()?;
            Some(Entry::new(need.name(), Verdict::Skipped(reason.to_owned())))
        });
        let failures = failures.collect();
        (began.elapsed(), failures)
    }

    /// Returns the path of `need`, and provides it first if necessary.
    pub(super) fn get(&self, need: Need) -> Result<&Path, &str> {
        let found = self.needs.iter().find(|(listed, _)| *listed == need);
        let (_, result) = found.expect("a step lists what it needs");
        let provide = || self.provide(need).map_err(|error| format!("{error:#}"));
        result.get_or_init(provide).as_deref().map_err(String::as_str)
    }

    /// Returns the path of `need`, if a step of this run lists it and it can be provided.
    pub(super) fn if_listed(&self, need: Need) -> Option<&Path> {
        self.needs.iter().any(|(listed, _)| *listed == need).then(|| self.get(need).ok())?
    }

    /// Checks quickly that `need` is there, or can be provided.
    fn check(&self, need: Need) -> Result<()> {
        match need {
            Need::Component(name) => system::install_component(name),
            Need::Root => system::is_root()
                .then_some(())
                .context("run as root to test Kubernetes, broken networks and full disks"),
            Need::Clone => self.workspace.commit().map(drop),
            Need::System(packages) => packages.check(),
            Need::Checker(name) => tools::check_checker(name),
            Need::Python if system::can_install() => Ok(()),
            Need::Python => must(&[python(), "-c", "import ensurepip"])
                .map(drop)
                .map_err(|_| anyhow!("install Python 3 with venv (Debian: python3-venv)")),
            Need::RustClient => Packages::Protoc.check(),
            Need::Npm | Need::Azurite => system::check_node(),
            Need::Go | Need::GoClients => tools::check_go(),
            Need::Tool(name) => tools::check(name),
            Need::Release => PREVIOUS.check(self.workspace),
        }
    }

    /// Provides `need`. The path is empty for what has none.
    fn provide(&self, need: Need) -> Result<PathBuf> {
        self.check(need)?;
        match need {
            Need::Component(_) | Need::Root | Need::Clone | Need::Go => Ok(PathBuf::new()),
            Need::System(packages) => packages.install().map(|()| PathBuf::new()),
            Need::Checker(name) => tools::checker(name),
            Need::Python => self.python(),
            Need::Npm => self.npm("linters", &NPM_LINTERS),
            Need::Azurite => self.npm("npm", &[AZURITE]),
            Need::RustClient => programs::rust_client(self.workspace),
            Need::Tool(name) => tools::path_or_build(name),
            Need::GoClients => self.go_clients(),
            Need::Release => PREVIOUS.build(self.workspace, "holdfast"),
        }
    }

    fn python(&self) -> Result<PathBuf> {
        let directory = self.workspace.target.join("python");
        let mut wanted = String::new();
        for path in REQUIREMENTS {
            wanted += &fs::read_to_string(self.workspace.root.join(path))
                .with_context(|| format!("cannot read {path}"))?;
        }
        let create = CommandLine::new([python(), "-m", "venv", "--clear", &text(&directory)]);
        let install = CommandLine::new([text(&directory.join("bin/pip"))])
            .with(["install", "--quiet", "--no-compile"])
            .with(REQUIREMENTS.into_iter().flat_map(|path| ["--requirement", path]));
        self.install_once(&directory, &wanted, &[create, install])?;
        Ok(directory.join("bin"))
    }

    fn npm(&self, name: &str, packages: &[&str]) -> Result<PathBuf> {
        let directory = self.workspace.target.join(name);
        let install = CommandLine::new(["npm", "install", "--prefix", &text(&directory)])
            .with(["--no-audit", "--no-fund", "--ignore-scripts"])
            .with(packages.iter().copied());
        self.install_once(&directory, &packages.join("\n"), &[install])?;
        Ok(directory.join("node_modules/.bin"))
    }

    /// Builds the programs where the tests will, so that no test waits for the compiler.
    fn go_clients(&self) -> Result<PathBuf> {
        let directory = self.workspace.target.join("clients");
        let output = format!("{}/", directory.display());
        self.run(&go(&["build", "-o", &output, "./..."]))?;
        Ok(directory)
    }

    /// Runs `commands`, unless they have already installed `wanted` into `directory`.
    fn install_once(&self, directory: &Path, wanted: &str, commands: &[CommandLine]) -> Result<()> {
        let stamp = directory.join("installed.txt");
        if fs::read_to_string(&stamp).is_ok_and(|installed| installed == wanted) {
            return Ok(());
        }
        eprintln!("ci: installing packages into {}", directory.display());
        commands.iter().try_for_each(|line| self.run(line))?;
        fs::write(&stamp, wanted).with_context(|| format!("cannot write {}", stamp.display()))
    }

    fn run(&self, line: &CommandLine) -> Result<()> {
        let output = line.command(&self.workspace.root)?.output();
        let output = output.with_context(|| format!("cannot run `{line}`"))?;
        let said = [output.stdout, output.stderr].concat();
        let said = String::from_utf8_lossy(&said);
        ensure!(output.status.success(), "`{line}` failed: {}", said.trim());
        Ok(())
    }
}

fn python() -> &'static str {
    // Patroni runs as the user `postgres`, who cannot read a Python in root's home.
    let system = "/usr/bin/python3";
    if Path::new(system).is_file() { system } else { "python3" }
}

/// Returns a command of Go for the module `tests/suite/go`, with the settings of the tests.
pub(super) fn go(words: &[&str]) -> CommandLine {
    CommandLine::new(["go", "-C", "tests/suite/go"])
        .with(words.iter().copied())
        .with_variable("GOFLAGS", tools::GO_FLAGS)
        .with_variable("CGO_ENABLED", "0")
}

/// Returns a path as a word of a command line.
pub(super) fn text(path: &Path) -> String {
    path.display().to_string()
}
