//! The steps of the gate.
//!
//! Commands of cargo select the whole workspace and a kind of target that brings the
//! dev-dependencies. Dependencies then get the same features each time, and are compiled once.

use std::fs;
use std::num::NonZero;

use anyhow::{Context, Result, ensure};

use crate::ci::output::Format;
use crate::ci::runner::{Job, Lane, Scope, Step};
use crate::ci::setup::{self, Need, text};
use crate::ci::system::Packages;
use crate::ci::{guides, robustness};
use crate::command::{CommandLine, on_path};
use crate::image::VERSION;
use crate::programs::PROGRAMS;
use crate::sample;
use crate::suites::CLIENT_THREADS;
use crate::tools::KUBERNETES_VERSION;

/// Name of the step that builds the tests and the programs that they start.
pub(super) const BUILD: &str = "build";

const PLANTED_BUGS: &str = "planted-bugs";
/// Names that `--only` still takes, and their steps.
pub(super) const FORMER_NAMES: [(&str, &str); 4] = [
    ("planner-bugs", PLANTED_BUGS),
    ("permission-bugs", PLANTED_BUGS),
    ("restart-bugs", PLANTED_BUGS),
    ("salvage-bugs", PLANTED_BUGS),
];

/// Programs that tests start.
const BINARIES: [&str; 7] = [
    "holdfast",
    "holdfast-operator",
    "kubectl-raft",
    "probe-client",
    "kubernetes-tests",
    "registry",
    "xtask",
];
/// The program that uses the crate `etcd-client`, which needs `protoc` to compile.
const RUST_CLIENT: &str = "client-in-rust";
/// The tests that start the server's process. Those of the chart and the definition do not.
const SERVER_TESTS: &str = "binary_id(=server::program) or (binary_id(=tests::suite) \
                            and not test(/^kubernetes::(alerts|chart|definition|server_says)/))";
/// Part of the names of the tests that need the previous release.
const UPGRADE_TESTS: &str = "::previous_release::";
/// Part of the names of the tests that need the machine to themselves.
const ALONE_TESTS: &str = "::alone_";

/// Number of parts of the process tests, of which the plain gate runs one with client threads.
const THREADS_PARTS: u32 = 3;
/// Number of random operations that the plain gate compares with etcd: a quarter of all.
const DIFFERENTIAL_OPS: &str = "25000";

const SYSTEM: Need = Need::System(Packages::Tests);
const NEXTEST: Need = Need::Checker("cargo-nextest");
const MACHETE: Need = Need::Checker("cargo-machete");
const DENY: Need = Need::Checker("cargo-deny");
const SHELLCHECK: Need = Need::Checker("shellcheck");
const ACTIONLINT: Need = Need::Checker("actionlint");
const ETCDCTL: Need = Need::Tool("etcdctl");
const ETCDUTL: Need = Need::Tool("etcdutl");
/// What the tests of processes use.
const TEST_TOOLS: &[Need] = &[
    Need::Root,
    NEXTEST,
    Need::Python,
    Need::Npm,
    Need::Tool("etcd"),
    Need::Checker("etcd-3.4"),
    Need::Checker("etcdctl-3.4"),
    ETCDCTL,
    ETCDUTL,
    Need::Tool("kube-controller-manager"),
    Need::Tool("kube-apiserver"),
    Need::Tool("kubectl"),
    Need::Tool("helm"),
    Need::Tool("versitygw"),
    Need::Tool("h2spec"),
    Need::Tool("gcs"),
    Need::Tool("crdcheck-1.30"),
    Need::GoClients,
];

/// All steps. Those of a lane run in this order.
pub(super) const STEPS: &[Step] = &[
    first("format", "rustfmt", |job| job.check(cargo("fmt --check")))
        .needing(&[Need::Component("rustfmt")]),
    first("tidy", "the repository's own rules", |job| job.check(cargo("xtask tidy"))),
    first("go-format", "gofmt", go_format).needing(&[Need::Go]),
    first("python", "ruff and mypy", python).needing(&[Need::Python]).wanting(&[SYSTEM]),
    first("shell", "shellcheck", shell).needing(&[SHELLCHECK]).wanting(&[SYSTEM]),
    first(BUILD, "compiling the tests and programs", build).wanting(&[SYSTEM]),
    first("unused", "unused dependencies", unused).needing(&[MACHETE]),
    first("licences", "licences and sources of dependencies", licences).needing(&[DENY]),
    first("workflows", "actionlint", workflows).needing(&[ACTIONLINT, SHELLCHECK]),
    foreground("tests", "all tests, with clients on the driver's thread", tests)
        .wanting(TEST_TOOLS),
    foreground("threads", "the process tests, with three client threads", threads)
        .wanting(TEST_TOOLS),
    foreground("upgrade", "upgrades from the previous release, and the way back", |job| {
        run_tests(job, "0", Selection::Named(UPGRADE_TESTS))
    })
    .needing(&[Need::Release])
    .wanting(&[NEXTEST]),
    foreground("etcd-common", "etcd's suite `common`", |job| suite(job, "common")).needing(&[
        Need::Tool("etcd-common"),
        ETCDCTL,
        ETCDUTL,
    ]),
    foreground("etcd-e2e", "etcd's suite `e2e`", |job| suite(job, "e2e")).needing(&[
        Need::Tool("etcd-e2e"),
        ETCDCTL,
        ETCDUTL,
    ]),
    foreground("storage", "Kubernetes' storage tests, on the disk", |job| suite(job, "storage"))
        .needing(&[Need::Tool("apiserver-storage"), ETCDCTL, ETCDUTL]),
    foreground("robustness", "etcd's robustness model", robustness::run)
        .needing(&[Need::Root, SYSTEM, robustness::DRIVER])
        .long(),
    foreground("machines", "the guide for plain machines", guides::machines)
        .needing(&[Need::Root, SYSTEM]),
    foreground("kubeadm", "the guide for kubeadm, there and back", guides::kubeadm)
        .needing(&[Need::Root, SYSTEM, Need::Go])
        .long(),
    foreground("kubernetes", "the operator on a local Kubernetes", kubernetes)
        .needing(&[Need::Root]),
    foreground("kubernetes-1.33", "the short behaviours on Kubernetes 1.33", |job| {
        let line = cargo("xtask e2e --quick").with_variable(KUBERNETES_VERSION, "1.33.4");
        job.check(with_programs(job, line))
    })
    .long(),
    foreground("kubernetes-ipv6", "the short behaviours with IPv6 only", |job| {
        job.check(with_programs(job, cargo("xtask e2e --quick").with_variable("TESTS_IPV6", "1")))
    })
    .long(),
    background("javascript", "oxlint and tsc", javascript).needing(&[Need::Npm]),
    background("clippy", "clippy on all code, with the fuzz targets", clippy)
        .needing(&[Need::Component("clippy")])
        .wanting(&[SYSTEM]),
    background("docs", "rustdoc", docs),
    background("doc-tests", "the examples in the documentation", |job| {
        job.test(cargo("test --workspace --doc --no-fail-fast"), Format::Libtest)
    }),
    background("api", "the public items of `raft` against its releases", |job| {
        job.check(cargo("xtask api"))
    }),
    background("go", "go vet", |job| job.check(setup::go(&["vet", "./..."]))).needing(&[Need::Go]),
    background("simulation", "the simulation and its planted bugs", |job| {
        job.check(with_sample(job, cargo("xtask mutants --check")))
    }),
    background(PLANTED_BUGS, "the planted bugs that tests must find", |job| {
        job.check(cargo("xtask mutants --tests"))
    }),
    background("read-bugs", "the planted bugs of shared reads", |job| {
        job.check(cargo("xtask mutants --reads"))
    })
    .long(),
    background("go-tools", "go vet on the sources of tools", |job| {
        job.check(cargo("xtask tools --vet"))
    })
    .needing(&[Need::Go])
    .long(),
    Step { lane: Lane::Last, ..first("release", "a release, and its packages at work", release) }
        .needing(&[Need::Root, Need::System(Packages::Release), Need::Clone])
        .long(),
    Step { lane: Lane::Last, ..foreground("alone", "the tests that measure a process", alone) }
        .wanting(&[NEXTEST, Need::Tool("etcd"), ETCDUTL]),
];

type Work = fn(&mut Job<'_>) -> Result<()>;

const fn first(name: &'static str, what: &'static str, work: Work) -> Step {
    let lane = Lane::First;
    Step { name, what, lane, is_long: false, needs_build: false, needs: &[], wants: &[], work }
}

const fn foreground(name: &'static str, what: &'static str, work: Work) -> Step {
    Step { lane: Lane::Foreground, needs_build: true, ..first(name, what, work) }
}

const fn background(name: &'static str, what: &'static str, work: Work) -> Step {
    Step { lane: Lane::Background, ..first(name, what, work) }
}

impl Step {
    const fn needing(self, needs: &'static [Need]) -> Step {
        Step { needs, ..self }
    }

    const fn wanting(self, wants: &'static [Need]) -> Step {
        Step { wants, ..self }
    }

    const fn long(self) -> Step {
        Step { is_long: true, ..self }
    }
}

/// Returns a command of cargo. `words` are separated by spaces.
fn cargo(words: &str) -> CommandLine {
    CommandLine::new(["cargo"]).with(words.split(' '))
}

/// Returns the files of the repository with this ending. There must be one.
fn files(job: &Job<'_>, ending: &str) -> Result<Vec<String>> {
    let mut files = job.gate.workspace.files()?;
    files.retain(|path| path.ends_with(ending));
    ensure!(!files.is_empty(), "no file ends with `{ending}`");
    Ok(files)
}

fn unused(job: &mut Job<'_>) -> Result<()> {
    job.check(CommandLine::new([&text(&job.path(MACHETE)?), "crates", "tests"]))
}

fn licences(job: &mut Job<'_>) -> Result<()> {
    let words = "--all-features check --config .config/deny.toml licenses bans sources";
    job.check(CommandLine::new([text(&job.path(DENY)?)]).with(words.split(' ')))
}

fn shell(job: &mut Job<'_>) -> Result<()> {
    let mut scripts = job.gate.workspace.files()?;
    scripts.retain(|path| path == ".ci/run" || path.ends_with(".sh"));
    job.check(CommandLine::new([text(&job.path(SHELLCHECK)?)]).with(scripts))
}

fn workflows(job: &mut Job<'_>) -> Result<()> {
    let (actionlint, shellcheck) = (text(&job.path(ACTIONLINT)?), text(&job.path(SHELLCHECK)?));
    // Without `.git`, actionlint does not find the files itself.
    let mut workflows = files(job, ".yaml")?;
    workflows.retain(|path| path.starts_with(".github/workflows/"));
    job.check(CommandLine::new([&actionlint, "-shellcheck", &shellcheck]).with(workflows))
}

fn release(job: &mut Job<'_>) -> Result<()> {
    job.check(cargo("xtask release --registry registry.example.com/holdfast"))?;
    let directory = job.gate.workspace.target.join(format!("release-{VERSION}"));
    job.check(CommandLine::new(["bash", "tests/release.sh", &text(&directory)]))
}

fn python(job: &mut Job<'_>) -> Result<()> {
    let (programs, files) = (job.path(Need::Python)?, files(job, ".py")?);
    let ruff = || CommandLine::new([text(&programs.join("ruff"))]);
    let settings = ["--no-cache", "--config", ".config/ruff.toml"];
    job.check(ruff().with(["check"]).with(settings).with(&files))?;
    job.check(ruff().with(["format", "--diff"]).with(settings).with(&files))?;
    let cache = text(&job.gate.directory.join("mypy"));
    let mypy = CommandLine::new([&text(&programs.join("mypy")), "--cache-dir", &cache]);
    job.check(mypy.with(["--config-file", ".config/mypy.ini"]).with(&files))
}

fn javascript(job: &mut Job<'_>) -> Result<()> {
    let (programs, files) = (job.path(Need::Npm)?, files(job, ".js")?);
    let oxlint = CommandLine::new([&text(&programs.join("oxlint")), "--deny-warnings"]);
    job.check(oxlint.with(["--config", ".config/oxlint.json"]).with(files))?;
    job.check(CommandLine::new([&text(&programs.join("tsc")), "-p", ".config/tsconfig.json"]))
}

fn go_format(job: &mut Job<'_>) -> Result<()> {
    let differences = job.output(CommandLine::new(["gofmt", "-l"]).with(files(job, ".go")?))?;
    ensure!(differences.is_empty(), "run `gofmt -w` on these files:\n{differences}");
    Ok(())
}

fn clippy(job: &mut Job<'_>) -> Result<()> {
    job.check(cargo("clippy --workspace --all-targets --features fuzz/server -- -D warnings"))?;
    // Without `protoc`, the test of this program is skipped, and says so.
    if has_protoc() {
        let client = "--features tests/etcd-client --examples --bin";
        job.check(cargo(&format!("clippy --workspace {client} {RUST_CLIENT} -- -D warnings")))?;
    }
    Ok(())
}

fn docs(job: &mut Job<'_>) -> Result<()> {
    // The tests enable this feature, so with it cargo can reuse what clippy has checked.
    let line = cargo("doc --workspace --no-deps --document-private-items -F tokio/test-util");
    job.check(line.with_variable("RUSTDOCFLAGS", "-D warnings"))
}

fn has_protoc() -> bool {
    std::env::var_os("PROTOC").is_some() || on_path("protoc").is_some()
}

/// Builds everything that the foreground runs, so that it never waits for cargo's build lock.
fn build(job: &mut Job<'_>) -> Result<()> {
    let (workspace, directory) = (job.gate.workspace, &job.gate.directory);
    let binaries = BINARIES.into_iter().flat_map(|name| ["--bin", name]);
    job.check(cargo("build --workspace --tests --examples").with(binaries))?;
    // Copies, because builds in the background may replace the files in `debug`.
    let programs = directory.join("programs");
    if programs.exists() {
        fs::remove_dir_all(&programs).context("cannot remove the programs of the last run")?;
    }
    fs::create_dir(&programs).with_context(|| format!("cannot create {}", programs.display()))?;
    let keep = |name: &str| {
        let built = workspace.target.join("debug").join(name);
        fs::copy(&built, programs.join(name))
            .map(drop)
            .with_context(|| format!("cannot copy {}", built.display()))
    };
    BINARIES.into_iter().try_for_each(keep)?;
    if has_protoc() {
        let line = cargo("build --workspace --features tests/etcd-client --examples --bin");
        job.check(line.with([RUST_CLIENT]))?;
        keep(RUST_CLIENT)?;
    }
    if let Some(nextest) = nextest(job) {
        let list = "list --workspace --tests --list-type binaries-only --message-format json";
        let binaries = job.output(nextest.with(list.split(' ')))?;
        fs::write(directory.join("binaries.json"), binaries)?;
        let metadata = job.output(cargo("metadata --format-version 1"))?;
        fs::write(directory.join("metadata.json"), metadata)?;
    }
    Ok(())
}

/// Returns the start of nextest's command line, if this run has nextest.
fn nextest(job: &Job<'_>) -> Option<CommandLine> {
    Some(CommandLine::new([&text(job.gate.setup.if_listed(NEXTEST)?), "nextest"]))
}

/// Makes a command use the programs that `build` has built.
fn with_programs(job: &Job<'_>, line: CommandLine) -> CommandLine {
    let programs = job.gate.directory.join("programs");
    // Go programs with small heaps otherwise spend much of their time collecting garbage.
    let line = line.with_variable(PROGRAMS, &text(&programs)).with_variable("GOGC", "400");
    let client = programs.join(RUST_CLIENT);
    if client.is_file() { line.with_variable("CLIENT_IN_RUST_BIN", &text(&client)) } else { line }
}

fn with_sample(job: &Job<'_>, line: CommandLine) -> CommandLine {
    line.with_variable(sample::VARIABLE, &job.gate.scope.sample.to_string())
}

fn tests(job: &mut Job<'_>) -> Result<()> {
    if !job.gate.scope.is_full {
        job.leave_out(
            "the operator's model with a fault at nine of ten writes",
            "only with --full",
        );
        job.leave_out("three quarters of the operations compared with etcd", "only with --full");
    }
    run_tests(job, "0", Selection::All)
}

fn threads(job: &mut Job<'_>) -> Result<()> {
    let Scope { sample, is_full } = job.gate.scope;
    let parts = if is_full || nextest(job).is_none() { 1 } else { THREADS_PARTS };
    if parts > 1 {
        job.leave_out("two thirds of the process tests with client threads", "only with --full");
    }
    run_tests(job, "3", Selection::Server { part: sample % parts + 1, parts })
}

fn alone(job: &mut Job<'_>) -> Result<()> {
    let Scope { sample, is_full } = job.gate.scope;
    let (chosen, other) = if sample % THREADS_PARTS == 0 { ("3", "0") } else { ("0", "3") };
    run_tests(job, chosen, Selection::Named(ALONE_TESTS))?;
    if is_full {
        return run_tests(job, other, Selection::Named(ALONE_TESTS));
    }
    job.leave_out(&format!("these tests with {other} client threads"), "only with --full");
    Ok(())
}

/// The Rust tests that a step runs.
#[derive(Clone, Copy)]
enum Selection {
    /// All that have no step of their own.
    All,
    /// One part of those of them that start the server.
    Server { part: u32, parts: u32 },
    /// The process tests whose names contain this.
    Named(&'static str),
}

fn run_tests(job: &mut Job<'_>, client_threads: &str, selection: Selection) -> Result<()> {
    let path = |name: &str| text(&job.gate.directory.join(name));
    let (line, format) = match nextest(job) {
        Some(nextest) => {
            // One more than the tests of processes may take (see .config/nextest.toml), so that
            // the other tests run while those wait.
            let slots = std::thread::available_parallelism().map_or(1, NonZero::get) + 1;
            let mut line = nextest
                .with(["run", "--binaries-metadata", &path("binaries.json")])
                .with(["--cargo-metadata", &path("metadata.json")])
                .with(["--test-threads", &slots.to_string(), "--message-format", "libtest-json"])
                .with_variable("NEXTEST_EXPERIMENTAL_LIBTEST_JSON", "1");
            if let Selection::Server { part, parts } = selection {
                let part = format!("hash:{part}/{parts}");
                line = line.with(["--filterset", SERVER_TESTS, "--partition", &part]);
            }
            (line, Format::Nextest)
        }
        None => {
            let targets = match selection {
                Selection::All | Selection::Named(_) => "--tests",
                Selection::Server { .. } => "--test suite --test program",
            };
            (cargo(&format!("test --workspace --no-fail-fast {targets}")), Format::Libtest)
        }
    };
    let line = match selection {
        Selection::Named(name) => line.with(["--", name]),
        Selection::All | Selection::Server { .. } => {
            line.with(["--", "--skip", UPGRADE_TESTS, "--skip", ALONE_TESTS])
        }
    };
    let line = with_sample(job, with_programs(job, line));
    let line = line.with_variable(CLIENT_THREADS, client_threads);
    let line = match job.gate.scope.is_full {
        true => {
            line.with_variable("TESTS_ALL_FAULTS", "1").with_variable("TESTS_ALL_VERSIONS", "1")
        }
        false => line.with_variable("DIFFERENTIAL_OPS", DIFFERENTIAL_OPS),
    };
    job.test(line, format)
}

fn suite(job: &mut Job<'_>, name: &str) -> Result<()> {
    let mut line = cargo("xtask suites --client-threads 0,3").with([name]);
    if !job.gate.scope.is_full {
        line = line.with(["--quick", "--sample", &job.gate.scope.sample.to_string()]);
    }
    job.check(with_programs(job, line))
}

fn kubernetes(job: &mut Job<'_>) -> Result<()> {
    let line = cargo("xtask e2e").with((!job.gate.scope.is_full).then_some("--quick"));
    job.check(with_programs(job, line))
}
