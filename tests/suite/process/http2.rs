//! The conformance of client connections to HTTP/2, as h2spec tests it.

use std::process::Command;

use tests::{Cluster, Options, Server, programs};

/// The one test that must fail without TLS, where any other preface is a request over HTTP/1.
const INVALID_PREFACE: &str = "Sends invalid connection preface";

#[cfg(feature = "all-levels")]
mod group_clients {
    use super::*;

    #[test]
    fn h2spec_finds_no_violation() {
        let program = programs::require(programs::h2spec());
        let cluster = Cluster::start(Options::new(Server::Holdfast, 1)).unwrap();
        let url = cluster.client_url(0);
        let (host, port) = url.trim_start_matches("http://").rsplit_once(':').unwrap();
        let mut h2spec = Command::new(program);
        h2spec.args([
            "--strict",
            "--timeout=30",
            "--path=/version",
            "--host",
            host,
            "--port",
            port,
        ]);
        let report = String::from_utf8(h2spec.output().unwrap().stdout).unwrap();
        // The test of the limit for streams is skipped, because there is none by default.
        assert!(report.contains("146 tests, 144 passed, 1 skipped, 1 failed"), "{report}");
        let (_, failures) = report.split_once("Failures:").unwrap();
        assert!(failures.contains(INVALID_PREFACE), "{report}");
    }
}
