//! `cargo xtask suites`: runs etcd's own tests against `holdfast`.
//!
//! The tests are built from etcd's published module. They start `etcd`, `etcdctl` and `etcdutl`
//! from a directory that we pass, and read certificates from their source directory.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use anyhow::{Context, Result};

use crate::command::exit_code;
use crate::workspace::Workspace;
use crate::{image, tools};

/// Run etcd's own tests against holdfast
///
/// Tests that do not apply to Holdfast are listed with the reason, and are left out unless --run
/// selects them.
#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// The suite; `e2e` takes 15 minutes
    #[arg(default_value = "common", value_parser = SUITES.map(|suite| suite.name))]
    name: String,
    /// Run only matching tests, including those that are left out by default
    #[arg(long, value_name = "REGEX")]
    run: Option<String>,
    /// Of `common`, leave out clusters whose certificates are made by the members; of `e2e`, run
    /// only what concerns users, JSON, locks and elections
    #[arg(long, conflicts_with = "run")]
    quick: bool,
}

/// A test suite. `exceptions` are the skipped tests, with the reason. Each part of a name between
/// slashes is a regular expression of the whole part.
struct Suite {
    name: &'static str,
    tool: &'static str,
    exceptions: &'static [(&'static str, &'static str)],
    /// How `--quick` selects tests.
    quick: Quick,
}

/// How a short run selects tests. Both are regular expressions.
enum Quick {
    /// All but these.
    Without(&'static str),
    /// Only these.
    Only(&'static str),
}

/// Variants of tests with certificates that members make themselves. Go matches the parts of a
/// test's name one by one, and the variant is the second, fourth or fifth.
const AUTO_TLS: &str = ".*/PeerAutoTLS|.*/.*/.*/PeerAutoTLS|.*/.*/.*/.*/PeerAutoTLS";

/// Tests of what is not in `common`: users with certificates, the JSON gateway, locks, elections.
const USERS_AND_JSON: &str = "^Test(CtlV3Auth[^S].*|.*Curl.*|WatchWithLowPermissionUser|\
                              CtlV3.*(Lock|Elect).*|ConnectionMultiplexing)$";

const AUTHORITY: (&str, &str) = ("TestAuthority", "it waits for the log of Go's HTTP/2 library");

const SUITES: [Suite; 2] = [
    Suite {
        name: "common",
        tool: "etcd-common",
        exceptions: &[AUTHORITY],
        quick: Quick::Without(AUTO_TLS),
    },
    Suite {
        name: "e2e",
        tool: "etcd-e2e",
        exceptions: &[
            (
                "TestCtlV3SnapshotVersion",
                "snapshots name the version 3.6, so that etcd 3.6 takes them, too",
            ),
            (
                "TestRestoreCompactionRevBump",
                "it starts the server on a directory of etcdutl; use `holdfast import`",
            ),
            (
                "Test(.*Corrupt|CtlV3DefragOffline|BreakConsistentIndex|EtctlutlMigrate).*|\
                 TestForceNewCluster_MemberCount|TestHTTPLivezReadyzHandler",
                "they open or damage the database file of etcd",
            ),
            (
                "Test(.*Downgrade|MixVersions|ReleaseUpgrade|ClusterUpgrade).*",
                "they start servers of older versions of etcd",
            ),
            ("Test.*V3Discovery.*", "members do not find each other through another cluster"),
            ("Test(GrpcProxy|Gateway).*", "proxies are programs of etcd: use etcd's"),
            (
                "Test(BootstrapDefrag|SnapshotCatchupEntries|WarningApplyDuration).*|\
                 Test(EtcdDeprecatedFlags|V2Deprecation).*",
                "they wait for messages of etcd's log",
            ),
            ("TestNoMetricsMissing", "it wants metrics of parts that Holdfast does not have"),
            (
                "TestHTTPHealthHandler/network_partitioned",
                "it cuts only connections to the member; its own ones carry both directions",
            ),
            ("TestEtcdPeer(CN|MultiCN|Name)Auth", "they wait for messages of Go's TLS library"),
            ("TestEtcdPeerLocalAddr", "members accept a peer's certificate from any address"),
            ("TestEtcdExampleConfig", "the module lacks the file, which another test loads"),
        ],
        quick: Quick::Only(USERS_AND_JSON),
    },
];

/// Runs one of the suites.
pub(crate) fn run(workspace: &Workspace, options: Options) -> Result<ExitCode> {
    let Options { name, run: only, quick } = options;
    let suite = SUITES.iter().find(|suite| suite.name == name).expect("clap checks the name");
    let tests = tools::path_or_build(suite.tool)?;
    let programs = programs(workspace)?;
    let mut command = Command::new(tests);
    command
        .current_dir(tools::sources(suite.tool)?.join(suite.name))
        .args(["-test.v", "-test.timeout=30m", "-test.failfast=false"])
        .arg("-bin-dir")
        .arg(&programs);
    match only {
        Some(only) => command.args(["-test.run", &only]),
        None => {
            for (tests, reason) in suite.exceptions {
                println!("skipped: {tests}: {reason}");
            }
            let tests: Vec<String> =
                suite.exceptions.iter().map(|(tests, _)| whole_parts(tests)).collect();
            let mut skipped = tests.join("|");
            match suite.quick {
                Quick::Without(variants) if quick => skipped.push_str(&format!("|{variants}")),
                Quick::Only(tests) if quick => {
                    command.args(["-test.run", tests]);
                }
                Quick::Without(_) | Quick::Only(_) => {}
            }
            command.arg(format!("-test.skip={skipped}"))
        }
    };
    Ok(exit_code(command.status().context("cannot start the tests")?))
}

/// Returns a pattern that matches names whose parts match the parts of `tests` as a whole.
fn whole_parts(tests: &str) -> String {
    let parts: Vec<String> = tests.split('/').map(|part| format!("^({part})$")).collect();
    parts.join("/")
}

/// Creates a directory in which `etcd` is our server and the other programs are etcd's.
fn programs(workspace: &Workspace) -> Result<PathBuf> {
    let server = image::server(workspace)?;
    let directory = workspace.target.join("suites");
    fs::create_dir_all(&directory)
        .with_context(|| format!("cannot create {}", directory.display()))?;
    let link = |name: &str, program: &Path| -> Result<()> {
        let place = directory.join(name);
        // A link of an earlier run may point elsewhere.
        drop(fs::remove_file(&place));
        symlink(program, &place).with_context(|| format!("cannot create {}", place.display()))
    };
    link("etcd", &server)?;
    for name in ["etcdctl", "etcdutl"] {
        link(name, &tools::path_or_build(name)?)?;
    }
    Ok(directory)
}
