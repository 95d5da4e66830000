//! `etcd3gw`, the client of OpenStack: its own tests, and its use with a certificate.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use tests::process::Process;
use tests::programs::{self, require};
use tests::{Cluster, Options, Server};
use tokio::net::{TcpListener, TcpStream};

use super::http::Endpoint;
use super::{FEW_ROUNDS, SecureCluster, add_users, python_program};
use crate::process::run;

/// Time limit for each process.
const PASSED_MAX: Duration = Duration::from_secs(60);
/// Patterns of the tests that run in one process. Those that watch sleep for seven seconds each.
const PARTS: [&[&str]; 4] = [
    &["test_watch_huge_payload"],
    &["test_watch_key"],
    &["test_watch_prefix"],
    &["*Gateway.test_[!w]*", "test_watch_unicode"],
];
/// Number of tests of the installed version.
const TESTS: usize = 23;

/// Forwards connections to a member. Returns the port on `localhost`, where the client's tests
/// expect a server.
async fn forward(cluster: &Cluster) -> Result<u16> {
    let to = cluster.client_url(0).replace("http://", "");
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let port = listener.local_addr()?.port();
    tokio::spawn(async move {
        while let Ok((mut client, _)) = listener.accept().await {
            let to = to.clone();
            tokio::spawn(async move {
                let mut member = TcpStream::connect(to).await?;
                tokio::io::copy_bidirectional(&mut client, &mut member).await
            });
        }
    });
    Ok(port)
}

/// Starts some of the tests. Their output goes to a file.
fn start(python: &Path, patterns: &[&str], port: u16, log: &Path) -> Result<Process> {
    let mut words = vec!["-m", "unittest", "etcd3gw.tests.test_etcd3gw"];
    words.extend(patterns.iter().flat_map(|pattern| ["-k", *pattern]));
    let words: Vec<_> = words.into_iter().map(Into::into).collect();
    let variables = [
        ("TOOZ_TEST_HTTP_URL".to_owned(), format!("http://localhost:{port}")),
        ("TOOZ_TEST_ETCD_PORT".to_owned(), port.to_string()),
    ];
    Process::start(python, &words, &variables, log)
}

/// Waits until all tests of a process have passed. Returns their number.
fn passed(mut process: Process) -> Result<usize> {
    // A line that says `OK (skipped=1)` is no success.
    process.wait_for("\nOK\n", PASSED_MAX)?;
    let said = process.said();
    let (_, after) = said.split_once("\nRan ").context("the number of tests is missing")?;
    Ok(after.split(' ').next().unwrap_or_default().parse()?)
}

#[cfg(feature = "all-levels")]
mod group_clients {
    use super::*;

    #[test]
    fn tests_of_etcd3gw_pass() {
        let python = require(python_program("python"));
        run(async {
            let cluster = Cluster::start(Options::new(Server::Holdfast, 1))?;
            let port = forward(&cluster).await?;
            let log = |part| cluster.directory().join(format!("part{part}.log"));
            let parts = PARTS.iter().enumerate();
            let parts = parts.map(|(part, patterns)| start(&python, patterns, port, &log(part)));
            let parts: Vec<Process> = parts.collect::<Result<_>>()?;
            let passed: usize = parts.into_iter().map(passed).sum::<Result<_>>()?;
            ensure!(passed == TESTS, "{passed} tests passed instead of {TESTS}");
            Ok(())
        });
    }

    /// This client cannot log in, and etcd's gateway refuses certificates with a name.
    #[test]
    fn etcd3gw_is_the_user_of_its_certificate() {
        let python = require(python_program("python"));
        run(async {
            let options = Options::new(Server::Holdfast, 1).flags(&[FEW_ROUNDS]);
            let secure = SecureCluster::start(options)?;
            let url = &secure.urls()[0];
            let root = Endpoint::secure(url, &secure.sign("root")?, "root")?;
            add_users(&root, "openstack", "/openstack/")?;
            let script = programs::workspace().join("tests/suite/consumers/with_certificate.py");
            let words = [script.into(), url.into(), secure.sign("openstack")?.into()];
            let log = secure.cluster.directory().join("client.log");
            // If these are set, the client ignores the authority that the script names.
            let unset = ["REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE"];
            let unset = unset.map(|name| (name.to_owned(), String::new()));
            Process::start(&python, &words, &unset, &log)?.wait_for("passed", PASSED_MAX)
        });
    }
}
