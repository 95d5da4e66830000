//! What images and the tests share about Kubernetes. `tests/kubernetes` runs the local cluster.

use std::path::PathBuf;

use anyhow::{Context, Result, ensure};

use crate::command::CommandLine;
use crate::programs::program;
use crate::workspace::Workspace;

/// The program behind `cluster`, `demo` and `e2e`.
pub(crate) const TESTS: &str = "kubernetes-tests";

/// Image of the pause container, which every pod has.
pub const PAUSE_IMAGE: &str = "localhost/pause:1";

/// The settings that every `kube-apiserver` of the tests has. Callers add authentication and TLS.
#[derive(Clone, Copy, Debug)]
pub struct ApiServer<'a> {
    /// Client URLs of the store, separated by commas.
    pub store: &'a str,
    /// Address on which it listens.
    pub address: &'a str,
    /// Port on which it listens.
    pub port: u16,
    /// Value of `--authorization-mode`.
    pub authorization: &'a str,
    /// File with the public key or certificate that verifies the tokens of service accounts.
    pub accounts_verifier: &'a str,
    /// File with the private key that signs them.
    pub accounts_key: &'a str,
    /// Network of the services. `None` for an API server without controllers and nodes.
    pub services: Option<&'a str>,
}

impl ApiServer<'_> {
    /// Returns the program's arguments, followed by the flags in `more`.
    pub fn arguments<Word: From<String>>(&self, more: &[(&str, &str)]) -> Vec<Word> {
        let port = self.port.to_string();
        let mut all = vec![
            ("etcd-servers", self.store),
            ("bind-address", self.address),
            ("secure-port", &port),
            ("authorization-mode", self.authorization),
            ("service-cluster-ip-range", self.services.unwrap_or("10.0.0.0/24")),
            ("service-account-issuer", "https://kubernetes.default.svc"),
            ("service-account-key-file", self.accounts_verifier),
            ("service-account-signing-key-file", self.accounts_key),
        ];
        if self.services.is_none() {
            // There are no controllers for service accounts and endpoints.
            all.push(("disable-admission-plugins", "ServiceAccount"));
            all.push(("endpoint-reconciler-type", "none"));
        }
        all.iter().chain(more).map(|(name, value)| format!("--{name}={value}").into()).collect()
    }
}

/// Loads images on all nodes of the local Kubernetes. `state` is its directory, if it is not the
/// default.
pub(crate) fn load(
    workspace: &Workspace,
    archives: &[PathBuf],
    state: Option<String>,
) -> Result<()> {
    let program = program(workspace, TESTS)?.display().to_string();
    let line = CommandLine::new([&program, "cluster", "load"])
        .with(archives.iter().map(|archive| archive.display().to_string()))
        .with(state.into_iter().flat_map(|state| ["--state".to_owned(), state]));
    let directory = std::env::current_dir().context("cannot find the current directory")?;
    let status = line.status(&directory)?;
    ensure!(status.success(), "`{line}` failed with {status}");
    Ok(())
}
