//! `cargo xtask cluster`: runs a real Kubernetes on this machine, without Docker or a registry.
//!
//! ```text
//!  host   store, kube-apiserver, controller-manager, scheduler, CoreDNS       10.123.0.1
//!           │ bridge holdfast0
//!           ├─ node-1, a network namespace: containerd, kubelet, kube-proxy   10.123.0.11
//!           ├─ node-2                                                         10.123.0.12
//!           └─ node-3        pods of each node have a subnet of 10.124.0.0/16
//! ```
//!
//! Pods need no overlay network: each node and the host have routes to the other nodes' subnets. To
//! fail a node, we kill all its processes and disconnect it from the bridge ("pull its cable"); to
//! cut it off, we only disconnect it. Volumes are directories that only pods on the same node can
//! use, so a lost node takes its data with it.

mod certificates;
mod files;
pub(crate) mod layout;
mod network;
mod node;
mod pause;
pub(crate) mod plane;
mod process;
pub(crate) mod programs;

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Serialize};
use xtask::command::{quoted, step};
use xtask::run::{Kubectl, wait_for};
use xtask::tools;
use xtask::workspace::Workspace;

use crate::cluster::layout::{Node, State};
use crate::cluster::plane::Store;
use crate::cluster::process::Stop;
use crate::cluster::programs::Programs;

/// Time limit for nodes to become ready.
const NODES_LIMIT: Duration = Duration::from_secs(90);
const DESCRIPTION: &str = "cluster.json";
/// Directories to which containerd, the CNI plugins and the kubelet write regardless of their
/// configuration.
const FOREIGN: [&str; 4] =
    ["/run/containerd", "/var/lib/cni", "/var/lib/kubelet", "/var/log/containers"];

/// Run a real Kubernetes on this machine, without Docker
///
/// Nodes are network namespaces. Needs root. With TESTS_IPV6=1 it has only IPv6 addresses.
#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    #[command(subcommand)]
    action: Action,
    /// Directory of the cluster (default CACHE/cluster)
    #[arg(long, value_name = "DIRECTORY", global = true)]
    state: Option<String>,
}

#[derive(Debug, clap::Subcommand)]
enum Action {
    /// Start the cluster and print how to reach it
    Up {
        /// Number of nodes
        #[arg(long, value_name = "N", default_value_t = 3)]
        #[arg(value_parser = clap::value_parser!(u64).range(1..))]
        nodes: u64,
        /// Store for Kubernetes' own state
        #[arg(long, default_value = "etcd")]
        store: Store,
        /// Install missing Debian packages
        #[arg(long)]
        install: bool,
    },
    /// Stop the cluster and remove its files and networks
    Down,
    /// Show nodes and processes
    Status,
    /// Load images (OCI archives) on all nodes
    Load { archives: Vec<PathBuf> },
    /// Kill all processes of a node and disconnect it; its disk stays
    Lose {
        node: String,
        /// Delete its local volumes too
        #[arg(long)]
        disk: bool,
    },
    /// Start a lost node again
    Return { node: String },
    /// Disconnect a node from the network; its processes keep running
    Cut { node: String },
    /// Connect a cut node again
    Mend { node: String },
    /// Empty released local volumes and make them available again
    Sweep,
}

/// Runs a subcommand.
pub(crate) fn run(workspace: &Workspace, options: Options) -> Result<ExitCode> {
    let state = state(options.state)?;
    match options.action {
        Action::Up { nodes, store, install } => up(workspace, &state, nodes, store, install)?,
        Action::Down => down(&state)?,
        Action::Status => status(&state)?,
        Action::Load { archives } => Cluster::open(&state)?.load(&archives)?,
        Action::Lose { node, disk } => Cluster::open(&state)?.lose(&node, disk)?,
        Action::Return { node } => Cluster::open(&state)?.bring_back(&node)?,
        Action::Cut { node } => Cluster::open(&state)?.cut(&node)?,
        Action::Mend { node } => Cluster::open(&state)?.mend(&node)?,
        Action::Sweep => Cluster::open(&state)?.sweep()?,
    }
    Ok(ExitCode::SUCCESS)
}

/// Returns the state in `directory`, or in the default directory.
pub(crate) fn state(directory: Option<String>) -> Result<State> {
    let directory = match directory {
        Some(directory) => std::path::absolute(&directory)
            .with_context(|| format!("cannot make {directory} absolute"))?,
        None => tools::cache_directory()?.join("cluster"),
    };
    Ok(State { directory })
}

/// Returns whether there is a cluster.
pub(crate) fn is_up(state: &State) -> bool {
    state.path(DESCRIPTION).exists()
}

/// Description of a cluster, saved in its directory.
#[derive(Clone, Debug, Deserialize, Serialize)]
struct Description {
    nodes: u64,
    store: Store,
    #[serde(default)]
    is_ipv6: bool,
    /// The host's IP forwarding setting before the cluster started, to be restored.
    forwarding: String,
    /// Directories that did not exist before, and that the runtime creates regardless of its
    /// configuration.
    #[serde(default)]
    foreign: Vec<PathBuf>,
}

/// Starts a cluster. On failure, removes everything; the error contains the end of the logs.
pub(crate) fn up(
    workspace: &Workspace,
    state: &State,
    nodes: u64,
    store: Store,
    install: bool,
) -> Result<()> {
    let _lock = lock(state)?;
    programs::check(install)?;
    ensure!(
        !state.path(DESCRIPTION).exists(),
        "there is already a cluster in {}; `cargo xtask cluster down` removes it",
        state.directory.display()
    );
    ensure!(
        !network::is_there(),
        "another cluster runs on this machine: the bridge {} exists; remove it first, with `cargo \
         xtask cluster down --state DIRECTORY`",
        layout::BRIDGE
    );
    let began = Instant::now();
    let programs = Programs::find_or_build()?;
    let server = match store {
        Store::Etcd => tools::path_or_build("etcd")?,
        Store::Holdfast => xtask::programs::program(workspace, "holdfast")?,
    };
    let foreign = FOREIGN.map(PathBuf::from).into_iter().filter(|path| !path.exists()).collect();
    let (is_ipv6, forwarding) = (layout::addresses().is_ipv6, network::forwarding()?);
    let description = Description { nodes, store, is_ipv6, forwarding, foreign };
    let nodes = Node::all(nodes)?;
    write_description(state, &description)?;
    if let Err(error) = start(state, &programs, &nodes, (store, &server)) {
        eprintln!("cluster: removing what was started");
        remove(state, &description)?;
        return Err(error);
    }
    eprintln!("cluster: up after {:.1} s", began.elapsed().as_secs_f64());
    println!("export KUBECONFIG={}", quoted(&state.kubeconfig().to_string_lossy()));
    println!("# kubectl is {}", programs.kubectl.display());
    tools::path_command("kubectl")?.inspect(|line| println!("{line}"));
    Ok(())
}

fn start(state: &State, programs: &Programs, nodes: &[Node], store: (Store, &Path)) -> Result<()> {
    let kubectl = state.kubectl(&programs.kubectl);
    step("cluster: certificates and networks", || {
        certificates::write_all(state, nodes)?;
        let path = state.kubeconfig();
        fs::write(&path, files::kubeconfig(state, "admin"))
            .with_context(|| format!("cannot write {}", path.display()))?;
        network::make_bridge()?;
        nodes.iter().try_for_each(|node| {
            network::make_node(*node)?;
            node::write_files(state, *node)
        })
    })?;
    step("cluster: API server", || {
        plane::start_api(state, programs, store)?;
        plane::wait_until_ready(state, &kubectl)?;
        plane::start_controllers(state, programs, &kubectl, nodes)
    })?;
    step("cluster: nodes", || {
        nodes.iter().try_for_each(|node| node::start(state, programs, *node))?;
        connect_pods(state, &kubectl, nodes)?;
        wait_until_ready(&kubectl, nodes)
    })
}

/// Gives each node its subnet of the pod network, and sets the routes.
fn connect_pods(state: &State, kubectl: &Kubectl, nodes: &[Node]) -> Result<()> {
    let subnets = wait_for("the nodes to register", NODES_LIMIT, || {
        for name in process::recorded(state) {
            process::ensure_running(state, &name)?;
        }
        subnets(kubectl, nodes)
    })?;
    for (node, subnet) in &subnets {
        node::set_subnet(state, *node, subnet)?;
    }
    network::route(&subnets)
}

/// Returns the subnet of the pod network of each node, once all nodes have one.
fn subnets(kubectl: &Kubectl, nodes: &[Node]) -> Result<Option<Vec<(Node, String)>>> {
    let format = "jsonpath={range .items[*]}{.metadata.name} {.spec.podCIDR}{\"\\n\"}{end}";
    let text = kubectl.must(&["get", "nodes", "-o", format])?;
    let mut found = Vec::new();
    for node in nodes {
        let name = node.name();
        let subnet = text.lines().find_map(|line| match line.split_once(' ') {
            Some((of, subnet)) if of == name && !subnet.is_empty() => Some(subnet.to_owned()),
            Some(_) | None => None,
        });
        match subnet {
            Some(subnet) => found.push((*node, subnet)),
            None => return Ok(None),
        }
    }
    Ok(Some(found))
}

fn wait_until_ready(kubectl: &Kubectl, nodes: &[Node]) -> Result<()> {
    let mut words = vec!["wait".to_owned(), "--for=condition=Ready".to_owned()];
    words.push(format!("--timeout={}s", NODES_LIMIT.as_secs()));
    words.extend(nodes.iter().map(|node| format!("node/{}", node.name())));
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    kubectl.must(&words).map(drop)
}

/// Stops a cluster and removes it, even if it was only partly started.
pub(crate) fn down(state: &State) -> Result<()> {
    let lock = lock(state)?;
    let Some(description) = read_description(state)? else {
        ensure!(
            !network::is_there(),
            "there is no cluster in {}, but the bridge {} exists: pass the --state of the one that \
             runs",
            state.directory.display(),
            layout::BRIDGE
        );
        eprintln!("cluster: nothing to remove in {}", state.directory.display());
        return Ok(());
    };
    step("cluster: stopping and removing files", || remove(state, &description))?;
    drop(lock);
    let _ = fs::remove_file(state.path("lock"));
    let _ = fs::remove_dir(&state.directory);
    Ok(())
}

/// Removes processes, containers, mounts, networks and files, in this order.
fn remove(state: &State, description: &Description) -> Result<()> {
    let nodes = Node::all(description.nodes)?;
    process::stop(state, &process::recorded(state), Stop::AtOnce)?;
    for node in &nodes {
        node::kill(state, *node)?;
    }
    node::unmount_below(&state.directory);
    network::remove(&nodes);
    network::set_forwarding(&description.forwarding)?;
    for path in &description.foreign {
        node::unmount_below(path);
        let _ = fs::remove_dir_all(path);
    }
    let entries = fs::read_dir(&state.directory)
        .with_context(|| format!("cannot list {}", state.directory.display()))?;
    for entry in entries.flatten() {
        // The description is removed last, so that `down` can be repeated until it succeeds.
        if entry.file_name() == "lock" || entry.file_name() == DESCRIPTION {
            continue;
        }
        let path = entry.path();
        let removed =
            if path.is_dir() { fs::remove_dir_all(&path) } else { fs::remove_file(&path) };
        removed.with_context(|| format!("cannot remove {}", path.display()))?;
    }
    fs::remove_file(state.path(DESCRIPTION)).context("cannot remove the description")
}

fn status(state: &State) -> Result<()> {
    let Some(description) = read_description(state)? else {
        println!("no cluster in {}", state.directory.display());
        return Ok(());
    };
    println!("cluster in {}, store: {:?}", state.directory.display(), description.store);
    for name in process::recorded(state) {
        let how = if process::is_running(state, &name) { "running" } else { "stopped" };
        println!("  {name:<28}{how}");
    }
    for node in Node::all(description.nodes)? {
        let cable = if network::is_connected(node) { "connected" } else { "cut off" };
        println!("  {:<28}{cable}", node.name());
    }
    println!("export KUBECONFIG={}", state.kubeconfig().display());
    if let Some(program) = tools::path_if_there("kubectl")? {
        print!("{}", state.kubectl(&program).must(&["get", "nodes", "-o", "wide"])?);
    }
    Ok(())
}

/// A running cluster.
pub(crate) struct Cluster {
    state: State,
    description: Description,
    programs: Programs,
    /// Client of its API server.
    pub(crate) kubectl: Kubectl,
    _lock: File,
}

impl Cluster {
    /// Opens the cluster of `state`.
    pub(crate) fn open(state: &State) -> Result<Cluster> {
        let lock = lock(state)?;
        let description = read_description(state)?.with_context(|| {
            format!(
                "there is no cluster in {}; `cargo xtask cluster up` starts one",
                state.directory.display()
            )
        })?;
        ensure!(
            description.is_ipv6 == layout::addresses().is_ipv6,
            "{} must be as it was when the cluster was started",
            layout::IPV6
        );
        let programs = Programs::find_or_build()?;
        let kubectl = state.kubectl(&programs.kubectl);
        Ok(Cluster { state: state.clone(), description, programs, kubectl, _lock: lock })
    }

    /// Returns the path of a directory that is removed with the cluster.
    pub(crate) fn directory(&self, name: &str) -> PathBuf {
        self.state.path(name)
    }

    fn nodes(&self) -> Result<Vec<Node>> {
        Node::all(self.description.nodes)
    }

    fn node(&self, name: &str) -> Result<Node> {
        Node::named(name, self.description.nodes)
    }

    /// Loads images on all running nodes.
    pub(crate) fn load(&self, archives: &[PathBuf]) -> Result<()> {
        ensure!(
            !archives.is_empty(),
            "name the image archives to load; `cargo xtask image` builds them"
        );
        for node in self.nodes()? {
            if process::is_running(&self.state, &node.process("containerd")) {
                archives.iter().try_for_each(|archive| node::load(&self.state, node, archive))?;
            }
        }
        Ok(())
    }

    /// Removes the images of Holdfast from all nodes.
    pub(crate) fn unload(&self) -> Result<()> {
        self.nodes()?.into_iter().try_for_each(|node| node::unload(&self.state, node))
    }

    /// Fails a node. With `disk`, its local volumes are deleted too.
    pub(crate) fn lose(&self, name: &str, disk: bool) -> Result<()> {
        let node = self.node(name)?;
        node::lose(&self.state, node)?;
        if disk {
            node::wipe_volumes(&self.state, node)?;
        }
        Ok(())
    }

    /// Starts a failed node again.
    pub(crate) fn bring_back(&self, name: &str) -> Result<()> {
        let node = self.node(name)?;
        ensure!(
            !process::is_running(&self.state, &node.process("kubelet")),
            "{name} is running; `cluster mend {name}` connects it"
        );
        if !network::is_connected(node) {
            network::connect(node)?;
        }
        node::start(&self.state, &self.programs, node)?;
        // If Kubernetes has removed the node object, the node gets another subnet.
        connect_pods(&self.state, &self.kubectl, &self.nodes()?)
    }

    /// Returns the client URLs of the store that holds Kubernetes' own state.
    pub(crate) fn store_endpoints(&self) -> String {
        self.description.store.endpoints()
    }

    /// Stops the controller manager while `work` runs.
    pub(crate) fn without_controllers<T>(&self, work: impl FnOnce() -> Result<T>) -> Result<T> {
        let program = plane::controller_manager(&self.state, &self.programs);
        process::stop(&self.state, std::slice::from_ref(&program.name), Stop::Gently)?;
        let done = work();
        process::start(&self.state, &program).and(done)
    }

    /// Disconnects a node from the network.
    pub(crate) fn cut(&self, name: &str) -> Result<()> {
        network::disconnect(self.node(name)?);
        Ok(())
    }

    /// Connects a node to the network again.
    pub(crate) fn mend(&self, name: &str) -> Result<()> {
        let node = self.node(name)?;
        if !network::is_connected(node) {
            network::connect(node)?;
        }
        let subnets = subnets(&self.kubectl, &self.nodes()?)?;
        network::route(&subnets.context("a node has no subnet of the pod network")?)
    }

    /// Empties local volumes whose claim is gone, and makes them available again.
    pub(crate) fn sweep(&self) -> Result<()> {
        let format = "jsonpath={range .items[?(@.status.phase==\"Released\")]}\
                      {.metadata.name} {.spec.local.path}{\"\\n\"}{end}";
        let text = self.kubectl.must(&["get", "persistentvolumes", "-o", format])?;
        let volumes = text.lines().filter_map(|line| line.split_once(' '));
        // Volumes of other kinds have no local path.
        for (name, path) in volumes.filter(|(_, path)| !path.is_empty()) {
            let path = Path::new(path);
            // Deletes only below our own directory, whatever the object says.
            ensure!(
                path.starts_with(&self.state.directory),
                "the volume {name} is not in the cluster's directory"
            );
            self.kubectl.must(&["delete", "persistentvolume", name, "--wait=true"])?;
            node::wipe_volume(path)?;
        }
        self.kubectl.apply(&files::volumes(&self.state, &self.nodes()?))
    }
}

fn lock(state: &State) -> Result<File> {
    fs::create_dir_all(&state.directory)
        .with_context(|| format!("cannot create the directory {}", state.directory.display()))?;
    let path = state.path("lock");
    let file = File::create(&path).with_context(|| format!("cannot open {}", path.display()))?;
    file.lock().with_context(|| format!("cannot lock {}", path.display()))?;
    Ok(file)
}

fn read_description(state: &State) -> Result<Option<Description>> {
    let path = state.path(DESCRIPTION);
    if !path.exists() {
        return Ok(None);
    }
    let text =
        fs::read_to_string(&path).with_context(|| format!("cannot read {}", path.display()))?;
    serde_json::from_str(&text)
        .map(Some)
        .with_context(|| format!("{} does not describe a cluster", path.display()))
}

fn write_description(state: &State, description: &Description) -> Result<()> {
    let path = state.path(DESCRIPTION);
    let text = serde_json::to_string_pretty(description).context("cannot write as JSON")?;
    fs::write(&path, text).with_context(|| format!("cannot write {}", path.display()))
}
