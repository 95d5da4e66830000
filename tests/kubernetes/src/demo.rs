//! `cargo xtask demo`: installs the operator and a cluster, and shows failover and scaling.

use std::path::PathBuf;
use std::process::{Child, Command, ExitCode, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use xtask::command::step;
use xtask::image::{self, Speed};
use xtask::tools;
use xtask::workspace::Workspace;

use crate::cluster::layout::State;
use crate::cluster::plane::Store;
use crate::cluster::programs;
use crate::cluster::run::{Kubectl, must, wait_for};
use crate::cluster::{self, Cluster};

/// Install the operator and a cluster, and show failover and scaling
///
/// Starts a local Kubernetes, installs the operator with Helm, and creates a RaftCluster with three
/// members. Then writes and reads a key, deletes the leader's pod, and scales to five members and
/// back to three. Everything keeps running afterwards, for you to try.
#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// Use the Kubernetes of this kubectl context instead of starting a local one; its nodes must
    /// already have both images (run `cargo xtask image`, then `kind load image-archive` or
    /// similar)
    #[arg(long, value_name = "NAME")]
    context: Option<String>,
    /// Remove everything that the demo created
    #[arg(long)]
    down: bool,
    /// Directory of the local Kubernetes (default CACHE/cluster)
    #[arg(long, value_name = "DIRECTORY")]
    state: Option<String>,
}

/// Namespace and name of the RaftCluster in `manifests/examples/minimal.yaml`.
const NAMESPACE: &str = "default";
const NAME: &str = "demo";
/// Name of the CustomResourceDefinition of `RaftCluster`.
const KIND: &str = "raftclusters.raft.holdfast.dev";
/// Name and namespace of the operator's Helm release.
const RELEASE: &str = "holdfast-operator";
const RELEASE_NAMESPACE: &str = "holdfast-system";
/// Time limit for the cluster to reach the desired state.
const LIMIT: Duration = Duration::from_secs(300);
/// Local port that is forwarded to the members.
const PORT: u16 = 23790;

/// Runs the demo, or removes what it created.
pub(crate) fn run(workspace: &Workspace, options: Options) -> Result<ExitCode> {
    let Options { context, down, state } = options;
    let state = cluster::state(state)?;
    if down && context.is_none() {
        cluster::down(&state)?;
        return Ok(ExitCode::SUCCESS);
    }
    let demo = match context {
        Some(context) => Demo::elsewhere(&context)?,
        None => {
            offer_context();
            programs::check(true)?;
            Demo::here(workspace, &state)?
        }
    };
    if down {
        demo.remove()?;
    } else {
        demo.tell(workspace)?;
    }
    Ok(ExitCode::SUCCESS)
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
struct Demo {
    kubectl: Kubectl,
    /// Options that select this Kubernetes for Helm.
    helm_options: Vec<String>,
    /// Command that the reader must run before the other commands that are printed.
    preamble: String,
    /// Commands that are printed last: more to try, and how to remove everything.
    postscript: String,
}

impl Demo {
    /// Uses the existing Kubernetes of a kubectl context.
    fn elsewhere(context: &str) -> Result<Demo> {
        let program = tools::path_or_build("kubectl")?;
        let kubectl = Kubectl::with_context(&program, context);
        kubectl.must(&["get", "--raw", "/readyz"]).with_context(|| {
            format!(
                "the Kubernetes of context {context} does not answer; check `kubectl config \
                 get-contexts`"
            )
        })?;
        Ok(Demo {
            kubectl,
            helm_options: vec!["--kube-context".to_owned(), context.to_owned()],
            preamble: format!("kubectl config use-context {context}"),
            postscript: format!("cargo xtask demo --down --context {context}"),
        })
    }

    /// Uses the local Kubernetes, and starts it if necessary.
    fn here(workspace: &Workspace, state: &State) -> Result<Demo> {
        let archives = image::build(workspace, &[], Speed::Fast)?;
        if !cluster::is_up(state) {
            // Its store is built already, unlike etcd.
            cluster::up(workspace, state, 3, Store::Holdfast, true)?;
        }
        let cluster = Cluster::open(state)?;
        step("demo: loading the images on the nodes", || cluster.load(&archives))?;
        let config = state.kubeconfig().display().to_string();
        Ok(Demo {
            kubectl: cluster.kubectl.clone(),
            preamble: format!("export KUBECONFIG={config}"),
            helm_options: vec!["--kubeconfig".to_owned(), config],
            postscript: "cargo xtask cluster lose node-2    # and: cargo xtask cluster return \
                         node-2\n  cargo xtask demo --down"
                .to_owned(),
        })
    }

    fn tell(&self, workspace: &Workspace) -> Result<()> {
        let chart = workspace.root.join("charts/holdfast-operator").display().to_string();
        step("demo: helm install", || {
            self.helm(&["upgrade", "--install", RELEASE, &chart, "--create-namespace", "--wait"])
        })?;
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
        self.expect_greeting()?;
        println!(
            "\nThe cluster keeps running. To try next:\n  {}\n  kubectl get raftcluster {NAME} -o \
             wide --watch\n  kubectl delete pod {NAME}-0\n  kubectl describe raftcluster {NAME}\n  \
             {}",
            self.preamble, self.postscript
        );
        Ok(())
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
            self.helm(&["uninstall", RELEASE, "--wait", "--ignore-not-found"])?;
            self.ask(&["delete", "namespace", RELEASE_NAMESPACE, "--ignore-not-found"])?;
            // Helm keeps the definition of RaftCluster, because deleting it deletes all clusters.
            // If there are no other clusters, the demo installed it.
            if is_there && self.ask(&["get", "raftclusters", "-A", "-o", "name"])?.trim().is_empty()
            {
                self.ask(&["delete", "customresourcedefinition", KIND])?;
            }
            Ok(())
        })
    }

    fn helm(&self, words: &[&str]) -> Result<()> {
        let program = tools::path_or_build("helm")?.display().to_string();
        let mut line = vec![program.as_str()];
        line.extend(self.helm_options.iter().map(String::as_str));
        line.extend(words);
        line.extend(["-n", RELEASE_NAMESPACE]);
        must(&line).map(drop)
    }

    fn ask(&self, words: &[&str]) -> Result<String> {
        self.kubectl.must(&[&["-n", NAMESPACE], words].concat())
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
        let program = tools::path_or_build("etcdctl")?.display().to_string();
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
        let mut command: Command = demo.kubectl.command();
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
