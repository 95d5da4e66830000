//! Runs only the API server of a real Kubernetes, with a store. It validates, stores and shows
//! objects, but there are no controllers.

use std::ffi::OsString;
use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use tempfile::TempDir;
use tests::address::Loopback;
use tests::process::Process;
use tests::programs;
use tests::wait;
use xtask::kubernetes::ApiServer;

/// Time limit for the start of the server, which creates certificates and fills its store.
const START_LIMIT: Duration = Duration::from_secs(60);
/// Port of the API server.
const API_PORT: u16 = 25443;
/// Ports of its store.
const STORE_PORTS: [u16; 2] = [25379, 25380];
/// Output of the proxy before its address.
const PROXY_READY: &str = "Starting to serve on ";
/// Token with all permissions.
const TOKEN: &str = "administrator";

/// A running API server. It is killed and its data is deleted on drop.
#[derive(Debug)]
pub(super) struct ControlPlane {
    // Killed in this order.
    server: Process,
    _store: Option<Process>,
    directory: TempDir,
    _network: Loopback,
}

/// Programs of the control plane, and kubectl.
#[derive(Debug)]
pub(super) struct Programs {
    store: PathBuf,
    server: PathBuf,
    kubectl: PathBuf,
}

impl Programs {
    /// Finds the programs.
    pub(super) fn find() -> Result<Programs> {
        Ok(Programs {
            store: programs::etcd()?,
            server: programs::kube_apiserver()?,
            kubectl: programs::kubectl()?,
        })
    }
}

impl ControlPlane {
    /// Starts the API server with its own store, and waits until it is ready.
    pub(super) fn start(programs: &Programs) -> Result<ControlPlane> {
        Self::start_with(programs, None, &[])
    }

    /// Starts the API server with an existing store at these endpoints, and waits until it is
    /// ready.
    pub(super) fn start_on(programs: &Programs, endpoints: &[String]) -> Result<ControlPlane> {
        Self::start_with(programs, Some(endpoints.join(",")), &[])
    }

    /// Does either, with more flags for the API server.
    pub(super) fn start_with(
        programs: &Programs,
        endpoints: Option<String>,
        flags: &[(&str, &str)],
    ) -> Result<ControlPlane> {
        let network = Loopback::claim()?;
        let directory = tempfile::tempdir().context("cannot create a directory")?;
        let address = network.member(0).to_string();
        let (store, endpoints) = match endpoints {
            Some(endpoints) => (None, endpoints),
            None => {
                let store = start_store(&programs.store, &address, directory.path())?;
                (Some(store), format!("http://{address}:{}", STORE_PORTS[0]))
            }
        };
        let server = start_server(&programs.server, &address, &endpoints, directory.path(), flags)?;
        let mut plane = ControlPlane { server, _store: store, directory, _network: network };
        plane.write_config(&address)?;
        wait::until("the API server", START_LIMIT, || {
            if plane.server.ended().is_some() {
                return Some(false);
            }
            let asked = plane.kubectl(programs, &["get", "--raw", "/readyz"], "").ok()?;
            asked.status.success().then_some(true)
        })
        .and_then(|is_up| if is_up { Ok(()) } else { bail!("it ended") })
        .with_context(|| format!("the API server said:\n{}", plane.server.last_words()))?;
        Ok(plane)
    }

    /// Starts a proxy for plain HTTP. Returns its process and address.
    pub(super) fn proxy(&self, programs: &Programs) -> Result<(Process, String)> {
        let arguments = arguments(&[
            ("kubeconfig", &self.config().display().to_string()),
            ("port", "0"),
            ("address", "127.0.0.1"),
        ]);
        let arguments: Vec<OsString> = std::iter::once("proxy".into()).chain(arguments).collect();
        let log = self.directory.path().join("proxy.log");
        let mut proxy = Process::start(&programs.kubectl, &arguments, &[], &log)?;
        proxy.wait_for(PROXY_READY, START_LIMIT)?;
        let address = wait::until("the whole line", START_LIMIT, || {
            let said = proxy.said();
            let (line, _) = said.split_once('\n')?;
            line.strip_prefix(PROXY_READY).map(str::to_owned)
        });
        Ok((proxy, address?))
    }

    /// Returns the path of the kubeconfig.
    pub(super) fn config(&self) -> PathBuf {
        self.directory.path().join("config")
    }

    /// Runs kubectl with `input` on stdin.
    pub(super) fn kubectl(
        &self,
        programs: &Programs,
        arguments: &[&str],
        input: &str,
    ) -> Result<Output> {
        let mut child = Command::new(&programs.kubectl)
            .arg("--kubeconfig")
            .arg(self.config())
            .arg("--cache-dir")
            .arg(self.directory.path().join("cache"))
            .args(arguments)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .context("cannot run kubectl")?;
        let mut stdin = child.stdin.take().context("stdin is piped")?;
        // The write fails if kubectl ended without reading its input.
        let _ = stdin.write_all(input.as_bytes());
        drop(stdin);
        child.wait_with_output().context("cannot wait for kubectl")
    }

    /// Runs kubectl, which must succeed, and returns its output.
    pub(super) fn must(
        &self,
        programs: &Programs,
        arguments: &[&str],
        input: &str,
    ) -> Result<String> {
        let output = self.kubectl(programs, arguments, input)?;
        let said = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "kubectl {} said: {said}", arguments.join(" "));
        String::from_utf8(output.stdout).context("kubectl prints text")
    }

    fn write_config(&self, address: &str) -> Result<()> {
        let text = format!(
            "apiVersion: v1\nkind: Config\ncurrent-context: test\n\
             clusters: [{{name: test, cluster: {{server: 'https://{address}:{API_PORT}', \
             insecure-skip-tls-verify: true}}}}]\n\
             users: [{{name: test, user: {{token: {TOKEN}}}}}]\n\
             contexts: [{{name: test, context: {{cluster: test, user: test}}}}]\n"
        );
        fs::write(self.config(), text).context("cannot write the kubeconfig")
    }
}

fn start_store(program: &Path, address: &str, directory: &Path) -> Result<Process> {
    let [client, peer] = STORE_PORTS.map(|port| format!("http://{address}:{port}"));
    let arguments = arguments(&[
        ("data-dir", &path(directory, "store")),
        ("listen-client-urls", &client),
        ("advertise-client-urls", &client),
        ("listen-peer-urls", &peer),
        ("initial-advertise-peer-urls", &peer),
        ("initial-cluster", &format!("default={peer}")),
        // The data does not need to survive the test.
        ("unsafe-no-fsync", "true"),
    ]);
    Process::start(program, &arguments, &[], &directory.join("store.log"))
}

fn start_server(
    program: &Path,
    address: &str,
    endpoints: &str,
    directory: &Path,
    flags: &[(&str, &str)],
) -> Result<Process> {
    certificates::write_key_pair(&directory.join("accounts.pub"), &directory.join("accounts.key"))?;
    let groups = format!("{TOKEN},administrator,administrator,system:masters\n");
    fs::write(directory.join("tokens.csv"), groups)?;
    let server = ApiServer {
        store: endpoints,
        address,
        port: API_PORT,
        authorization: "RBAC",
        accounts_verifier: &path(directory, "accounts.pub"),
        accounts_key: &path(directory, "accounts.key"),
        services: None,
    };
    let mut all = server.arguments(&[
        ("cert-dir", &path(directory, "certificates")),
        ("token-auth-file", &path(directory, "tokens.csv")),
    ]);
    all.extend(arguments(flags));
    Process::start(program, &all, &[], &directory.join("server.log"))
}

fn path(directory: &Path, name: &str) -> String {
    directory.join(name).display().to_string()
}

fn arguments(flags: &[(&str, &str)]) -> Vec<OsString> {
    flags.iter().map(|(name, value)| format!("--{name}={value}").into()).collect()
}
