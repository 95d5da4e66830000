//! `cargo xtask demo`: installs the operator and a cluster, and shows failover and scaling.

mod containers;
mod next;

use std::path::PathBuf;
use std::process::{Child, Command, ExitCode, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use xtask::command::step;
use xtask::image::Quality;
use xtask::install::{self, Kubernetes, RELEASE, Source};
use xtask::run::{must, wait_for};
use xtask::tools;
use xtask::workspace::Workspace;

use crate::cluster::plane::Store;
use crate::cluster::programs::Programs;
use crate::cluster::{self, programs};
use crate::demo::containers::Tool;

/// Install the operator and a cluster, and show failover and scaling
///
/// Starts a Kubernetes, installs the operator with Helm, and creates a RaftCluster with three
/// members. Then writes and reads a key, deletes the leader's pod, and scales to five members and
/// back to three. Everything keeps running afterwards, for you to try.
///
/// With Docker, the Kubernetes is kind or k3d. Without, it runs on this machine, which needs root
/// and Debian.
#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// Use the Kubernetes of this kubectl context instead of starting one. Unless it is kind, k3d
    /// or minikube, it needs --registry, or nodes that have the images of `cargo xtask image`
    #[arg(long, value_name = "NAME")]
    context: Option<String>,
    #[command(flatten)]
    source: Source,
    /// Remove what the demo has started; downloaded tools and the build stay
    #[arg(long)]
    down: bool,
    /// Run the Kubernetes on this machine, in this directory (default CACHE/cluster)
    #[arg(long, value_name = "DIRECTORY")]
    state: Option<String>,
}

/// Namespace and name of the RaftCluster in `manifests/examples/minimal.yaml`.
const NAMESPACE: &str = "default";
const NAME: &str = "demo";
/// Name of the CustomResourceDefinition of `RaftCluster`.
const KIND: &str = "raftclusters.raft.holdfast.dev";
/// Time limit for the cluster to reach the desired state.
const LIMIT: Duration = Duration::from_secs(300);
/// Local port that is forwarded to the members.
const PORT: u16 = 23790;

/// Runs the demo, or removes what it created.
pub(crate) fn run(workspace: &Workspace, options: Options) -> Result<ExitCode> {
    let Options { context, source, down, state } = options;
    if down && context.is_none() {
        Tool::running()?.filter(|_| state.is_none()).map(Tool::down).transpose()?;
        cluster::down(&cluster::state(state)?)?;
        return Ok(ExitCode::SUCCESS);
    }
    let kubeconfig = if context.is_none() { Some(start(workspace, state.clone())?) } else { None };
    let demo = Demo(Kubernetes::open(kubeconfig.clone(), context.clone(), install::NAMESPACE)?);
    if down {
        demo.remove()?;
        return Ok(ExitCode::SUCCESS);
    }
    let path = tools::path_command("kubectl")?;
    let next = next::steps(path, kubeconfig.as_deref(), context.as_deref(), state.as_deref());
    if source.registry.is_some() || install::can_load(&demo.0)? {
        let (namespace, quality) = (install::NAMESPACE.to_owned(), Quality::FAST);
        let (arch, helm, no_test) = (Vec::new(), Vec::new(), true);
        let options = install::Options {
            context,
            kubeconfig,
            source,
            namespace,
            quality,
            arch,
            no_test,
            helm,
        };
        install::install(workspace, &options)?;
    } else {
        demo.0.install(&workspace.root.join("charts/holdfast-operator"), &[])?;
    }
    demo.tell(workspace)?;
    println!("{next}");
    Ok(ExitCode::SUCCESS)
}

/// Starts a Kubernetes unless the demo has one, and returns its kubeconfig.
fn start(workspace: &Workspace, directory: Option<String>) -> Result<PathBuf> {
    offer_context();
    let (is_chosen, state) = (directory.is_some(), cluster::state(directory)?);
    if cluster::is_up(&state) {
        return Ok(state.kubeconfig());
    }
    if !is_chosen && let Some(tool) = Tool::running()?.or_else(Tool::available) {
        return during_build(workspace, || tool.up());
    }
    programs::check(true).context("the demo needs Docker with kind or k3d, or root on Debian")?;
    if !tools::is_prebuilt("kubelet")? && tools::path_if_there("kubelet")?.is_none() {
        eprintln!("demo: without micromamba, Go builds Kubernetes; that adds 20 minutes");
    }
    // A running Kubernetes would slow the build down. Its store is then built too, unlike etcd.
    during_build(workspace, Programs::find_or_build)?;
    cluster::up(workspace, &state, 3, Store::Holdfast, true)?;
    Ok(state.kubeconfig())
}

/// Builds the server and the operator. Meanwhile runs `download`, and gets the demo's tools.
fn during_build<T: Send>(
    workspace: &Workspace,
    download: impl FnOnce() -> Result<T> + Send,
) -> Result<T> {
    std::thread::scope(|scope| {
        let downloads = scope.spawn(|| {
            let tools = tools::users_or_ours("helm").and_then(|_| etcdctl());
            // The error is printed at once, because the build goes on for minutes.
            tools.and_then(|_| download()).inspect_err(|error| eprintln!("demo: {error:#}"))
        });
        step("demo: building the server and the operator", || {
            xtask::programs::programs(workspace, &["holdfast", "holdfast-operator"])
        })?;
        downloads.join().expect("downloads do not panic")
    })
}

/// Returns the path of etcdctl. That of conda-forge is old, but needs no Go.
fn etcdctl() -> Result<PathBuf> {
    tools::checker("etcdctl-3.4").or_else(|_| tools::users_or_ours("etcdctl"))
}

/// Prints how to use the current context of kubectl, if it leads to a Kubernetes that answers.
fn offer_context() {
    let Ok(context) = must(&["kubectl", "config", "current-context"]) else {
        return;
    };
    if must(&["kubectl", "--request-timeout=3s", "get", "--raw", "/readyz"]).is_ok() {
        let context = context.trim();
        eprintln!(
            "demo: to use the Kubernetes of your kubectl context `{context}` instead, stop this \
             and run `cargo xtask demo --context {context}`"
        );
    }
}

/// The Kubernetes in which the demo runs.
struct Demo(Kubernetes);

impl Demo {
    fn tell(&self, workspace: &Workspace) -> Result<()> {
        let example = workspace.root.join("manifests/examples/minimal.yaml");
        let example = example.display().to_string();
        step("demo: kubectl apply -f manifests/examples/minimal.yaml", || {
            self.ask(&["apply", "-f", &example])?;
            self.wait_until_ready(3)
        })?;
        self.show()?;
        step("demo: writing and reading a key", || {
            self.etcdctl(&["put", "greeting", "holds fast"])?;
            self.expect_greeting()
        })?;
        let leader = self.field("{.status.leader.name}")?;
        let term = self.field("{.status.leader.term}")?;
        step(&format!("demo: deleting the leader's pod, {leader}"), || {
            self.ask(&["delete", "pod", &leader, "--wait=false"])?;
            wait_for("a higher term", LIMIT, || {
                let now = self.field("{.status.leader.term}")?;
                Ok((now != term).then_some(()))
            })?;
            self.wait_until_ready(3)
        })?;
        self.show()?;
        step("demo: the key is still there", || self.expect_greeting())?;
        for members in [5, 3] {
            step(&format!("demo: {members} members"), || {
                let replicas = format!("--replicas={members}");
                self.ask(&["scale", "raftcluster", NAME, &replicas])?;
                self.wait_until_ready(members)
            })?;
            self.show()?;
        }
        self.expect_greeting()
    }

    /// Removes the cluster and the operator from a Kubernetes that keeps running.
    fn remove(&self) -> Result<()> {
        step("demo: removing the cluster and the operator", || {
            let kind =
                ["get", "customresourcedefinition", KIND, "--ignore-not-found", "-o", "name"];
            let is_there = !self.ask(&kind)?.trim().is_empty();
            if is_there {
                let words = ["delete", "raftcluster", NAME, "--ignore-not-found", "--timeout=120s"];
                self.ask(&words)?;
            }
            let app = format!("raft.holdfast.dev/cluster={NAME}");
            self.ask(&["delete", "persistentvolumeclaims", "-l", &app])?;
            self.0.helm(&["uninstall", RELEASE, "--wait", "--ignore-not-found"])?;
            self.ask(&["delete", "namespace", install::NAMESPACE, "--ignore-not-found"])?;
            // Helm keeps the definition of RaftCluster, because deleting it deletes all clusters.
            // If there are no other clusters, the demo installed it.
            if is_there && self.ask(&["get", "raftclusters", "-A", "-o", "name"])?.trim().is_empty()
            {
                self.ask(&["delete", "customresourcedefinition", KIND])?;
            }
            Ok(())
        })
    }

    fn ask(&self, words: &[&str]) -> Result<String> {
        self.0.kubectl.must(&[&["-n", NAMESPACE], words].concat())
    }

    fn field(&self, path: &str) -> Result<String> {
        self.ask(&["get", "raftcluster", NAME, "-o", &format!("jsonpath={path}")])
    }

    fn show(&self) -> Result<()> {
        println!("\n$ kubectl get raftclusters\n{}", self.ask(&["get", "raftclusters"])?);
        Ok(())
    }

    fn wait_until_ready(&self, members: u32) -> Result<()> {
        let ready = format!("{members}/{members} True");
        let path = "{.status.ready} {.status.conditions[?(@.type==\"Ready\")].status}";
        wait_for(&format!("{members} members"), LIMIT, || {
            Ok((self.field(path)? == ready).then_some(()))
        })
    }

    fn expect_greeting(&self) -> Result<()> {
        let found = self.etcdctl(&["get", "greeting", "--print-value-only"])?;
        ensure!(found.trim() == "holds fast", "the key has the value `{}`", found.trim());
        Ok(())
    }

    /// Runs etcdctl through a tunnel, with the client certificate that the operator created.
    fn etcdctl(&self, words: &[&str]) -> Result<String> {
        let program = etcdctl()?.display().to_string();
        let files = Certificates::fetch(self)?;
        let endpoint = format!("--endpoints=https://127.0.0.1:{PORT}");
        let mut line = vec![program.as_str(), &endpoint, "--command-timeout=5s"];
        line.extend(files.options.iter().map(String::as_str));
        line.extend(words);
        wait_for("an answer", Duration::from_secs(30), || {
            let _tunnel = Tunnel::open(self)?;
            std::thread::sleep(Duration::from_millis(500));
            Ok(must(&line).ok())
        })
    }
}

/// Files of the client certificate. They are removed on drop.
struct Certificates {
    directory: PathBuf,
    options: Vec<String>,
}

impl Certificates {
    fn fetch(demo: &Demo) -> Result<Certificates> {
        use std::os::unix::fs::DirBuilderExt as _;
        let directory = std::env::temp_dir().join(format!("holdfast-demo-{}", std::process::id()));
        std::fs::DirBuilder::new()
            .mode(0o700)
            .create(&directory)
            .with_context(|| format!("cannot create the directory {}", directory.display()))?;
        let mut files = Certificates { directory, options: Vec::new() };
        let names = [("ca.crt", "cacert"), ("tls.crt", "cert"), ("tls.key", "key")];
        for (name, option) in names {
            let format = format!("go-template={{{{index .data \"{name}\" | base64decode}}}}");
            let secret = format!("{NAME}-client-tls");
            let text = demo.ask(&["get", "secret", &secret, "-o", &format])?;
            let path = files.directory.join(name);
            std::fs::write(&path, text)
                .with_context(|| format!("cannot write {}", path.display()))?;
            files.options.push(format!("--{option}={}", path.display()));
        }
        Ok(files)
    }
}

impl Drop for Certificates {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.directory);
    }
}

/// A `kubectl port-forward` to a member. It is closed on drop.
struct Tunnel(Child);

impl Tunnel {
    fn open(demo: &Demo) -> Result<Tunnel> {
        let service = format!("service/{NAME}");
        let port = format!("{PORT}:2379");
        let mut command: Command = demo.0.kubectl.command();
        command.args(["-n", NAMESPACE, "port-forward", &service, &port]);
        let child = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn();
        Ok(Tunnel(child.context("cannot run kubectl port-forward")?))
    }
}

impl Drop for Tunnel {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
