//! Tests that every supported version of Kubernetes accepts the CustomResourceDefinition, and that
//! the operator installs it.

use std::ffi::OsString;
use std::process::Command;
use std::time::Duration;

use tests::process::Process;
use tests::programs::{self, require};
use tests::wait;

use super::control_plane::{ControlPlane, Programs};

const DEFINITION: &str = "manifests/crd/raftclusters.raft.holdfast.dev.yaml";

/// Time limit for the operator to install the definition.
const INSTALL_LIMIT: Duration = Duration::from_secs(30);

#[cfg(feature = "all-levels")]
mod group_storage {
    use super::*;

    #[test]
    fn every_supported_version_accepts_the_definition() {
        let definition = programs::workspace().join(DEFINITION);
        for (version, program) in programs::definition_checkers() {
            let program = require(program);
            let output =
                Command::new(program).arg(&definition).output().expect("it can be started");
            let said = String::from_utf8_lossy(&output.stdout);
            assert!(
                output.status.success(),
                "Kubernetes {version} refuses the definition:\n{said}"
            );
        }
    }
}

#[cfg(feature = "all-levels")]
mod gate {
    use super::*;

    #[test]
    fn operator_installs_the_kind_and_brings_it_up_to_date() {
        let needed = Programs::find().and_then(|found| Ok((found, programs::operator()?)));
        let (programs, operator) = require(needed);
        let plane = ControlPlane::start(&programs).expect("an API server starts");
        let kind = ["get", "crd", "raftclusters.raft.holdfast.dev", "--output=jsonpath={.spec}"];
        let installed = || {
            let asked = plane.kubectl(&programs, &kind, "").expect("kubectl runs");
            asked.status.success().then(|| String::from_utf8_lossy(&asked.stdout).into_owned())
        };
        let run = |name: &str, is_done: &dyn Fn(&str) -> bool| {
            let flags = ["--install-kind", "--leader-elect=false", "--log-format=text"];
            let ports = ["--metrics-address=127.0.0.1:0", "--health-address=127.0.0.1:0"];
            let flags: Vec<OsString> = flags.into_iter().chain(ports).map(OsString::from).collect();
            let config = ("KUBECONFIG".to_owned(), plane.config().display().to_string());
            let log = plane.config().with_file_name(name);
            let operator = Process::start(&operator, &flags, &[config], &log).expect("it starts");
            wait::until("the kind", INSTALL_LIMIT, || installed().filter(|spec| is_done(spec)))
                .unwrap_or_else(|error| panic!("{error:#}; it said:\n{}", operator.last_words()))
        };

        let first = run("first", &|_| true);
        let old = r#"{"spec": {"names": {"shortNames": ["old"]}}}"#;
        let patch =
            ["patch", "crd", "raftclusters.raft.holdfast.dev", "--type=merge", "--patch", old];
        plane.must(&programs, &patch, "").expect("the kind is changed");
        assert_ne!(installed().as_ref(), Some(&first));
        run("second", &|spec| spec == first);
    }
}
