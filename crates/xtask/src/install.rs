//! `cargo xtask install`: from a clone to an operator that works, on any Kubernetes.
//!
//! Everything that can be checked is checked before the build, which takes minutes.

mod nodes;
mod operator;

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context, Result, bail};

use crate::arch::Arch;
use crate::command::{quoted, step};
use crate::image::{self, BINARIES, Quality, Written};
use crate::install::nodes::Nodes;
pub use crate::install::operator::{Kubernetes, NAMESPACE, RELEASE};
use crate::registry::{self, Connection, Registry};
use crate::workspace::Workspace;

/// Name of the pull secret that `--share-credentials` creates.
const SHARED_SECRET: &str = "holdfast-registry";

/// Install the operator on your Kubernetes
///
/// Builds both images for the architectures of the nodes, and loads them into kind, k3d or
/// minikube, or pushes them to --registry with the credentials of `docker login` or `podman login`.
/// Then installs or upgrades the chart, and runs its test. Needs no Docker.
#[derive(Debug, clap::Args)]
pub struct Options {
    /// Context of kubectl (default: the current one)
    #[arg(long, value_name = "NAME")]
    pub context: Option<String>,
    /// Configuration of kubectl (default: as kubectl finds it)
    #[arg(long, value_name = "FILE")]
    pub kubeconfig: Option<PathBuf>,
    /// Where the images go.
    #[command(flatten)]
    pub source: Source,
    /// Namespace of the operator
    #[arg(long, short, default_value = NAMESPACE)]
    pub namespace: String,
    /// How the programs are built.
    #[command(flatten)]
    pub quality: Quality,
    /// Architectures (default: those of the nodes)
    #[arg(long, value_delimiter = ',')]
    pub arch: Vec<Arch>,
    /// Do not run the chart's test, which creates a cluster and deletes it
    #[arg(long)]
    pub no_test: bool,
    /// Further arguments for `helm upgrade`, such as `-- --set replicas=1`
    #[arg(last = true, value_name = "HELM-ARGUMENT")]
    pub helm: Vec<String>,
}

/// The registry from which nodes pull the images.
#[derive(Debug, clap::Args)]
pub struct Source {
    /// Push the images here, like registry.example.com/holdfast
    #[arg(long, value_name = "HOST/PATH", value_parser = registry::parse_name)]
    pub registry: Option<String>,
    /// How to connect to it.
    #[command(flatten)]
    pub connection: Connection,
    /// Secret in the operator's namespace with which nodes pull from the registry. Every namespace
    /// with a RaftCluster gets a copy
    #[arg(long, value_name = "NAME", requires = "registry")]
    pub pull_secret: Option<String>,
    /// Create such a Secret from your own credentials. Whoever can read it can also push
    #[arg(long, requires = "registry", conflicts_with = "pull_secret")]
    pub share_credentials: bool,
}

/// Installs the operator, and says what to do next.
pub(crate) fn run(workspace: &Workspace, options: &Options) -> Result<ExitCode> {
    install(workspace, options)?;
    let Options { context, kubeconfig, namespace, .. } = options;
    let kubernetes = Kubernetes::open(kubeconfig.clone(), context.clone(), namespace)?;
    let flags = [
        ("kubeconfig", kubeconfig.as_ref().map(|path| path.display().to_string())),
        ("context", context.clone()),
        ("namespace", kubernetes.only_namespace()?.map(str::to_owned)),
    ];
    let flag = |(name, value): (_, Option<String>)| Some(format!(" --{name} {}", quoted(&value?)));
    let kubectl = format!("kubectl{}", flags.into_iter().filter_map(flag).collect::<String>());
    let path = crate::tools::path_command("kubectl")?.map(|line| format!("\n  {line}"));
    println!(
        "The operator runs in the namespace {}. Create a cluster:{}\n  {kubectl} apply -f \
         manifests/examples/minimal.yaml\n  {kubectl} get raftclusters --watch",
        options.namespace,
        path.unwrap_or_default()
    );
    Ok(ExitCode::SUCCESS)
}

/// Returns whether [`install`] can load images into the nodes of a Kubernetes.
pub fn can_load(kubernetes: &Kubernetes) -> Result<bool> {
    Ok(Nodes::of(kubernetes)?.loader.is_some())
}

/// Builds the images, brings them to the nodes, installs the chart, and waits until it works.
pub fn install(workspace: &Workspace, options: &Options) -> Result<()> {
    let Options { context, kubeconfig, source, namespace, quality, .. } = options;
    let kubernetes = Kubernetes::open(kubeconfig.clone(), context.clone(), namespace)?;
    kubernetes.ensure_no_other_release(&options.helm)?;
    let nodes = Nodes::of(&kubernetes)?;
    let architectures = nodes.architectures(&options.arch, quality)?;
    let build =
        |registry| image::build_for(workspace, &BINARIES, (quality, &architectures), registry);
    let values = match (&source.registry, &nodes.loader) {
        (Some(name), _) => {
            let registry = Registry::open(workspace, name, source.connection.clone())?;
            let secret = pull_secret(&kubernetes, &registry, source)?;
            let images = build(Some(name))?;
            images.iter().try_for_each(|image| registry.push(&image.archive))?;
            values(Some(name), &images, secret)
        }
        (None, Some(loader)) => {
            loader.check()?;
            let images = build(None)?;
            let archives: Vec<PathBuf> = images.iter().map(|it| it.archive.clone()).collect();
            step("loading the images into the nodes", || loader.load(workspace, &archives))?;
            values(None, &images, None)
        }
        (None, None) => bail!(
            "this Kubernetes is not kind, k3d or minikube, so its nodes must pull the images: name \
             a registry that you can push to, like `--registry registry.example.com/holdfast`"
        ),
    };
    let chart = workspace.root.join("charts/holdfast-operator");
    kubernetes.install(&chart, &[values, options.helm.clone()].concat())?;
    if options.no_test {
        return Ok(());
    }
    kubernetes.test()
}

/// Returns the name of the pull secret, once it exists.
fn pull_secret<'a>(
    kubernetes: &Kubernetes,
    registry: &Registry,
    source: &'a Source,
) -> Result<Option<&'a str>> {
    if source.share_credentials {
        kubernetes.store_pull_secret(SHARED_SECRET, &registry.credentials()?)?;
        return Ok(Some(SHARED_SECRET));
    }
    let Some(name) = &source.pull_secret else { return Ok(None) };
    kubernetes.ask(&["get", "secret", name]).context(
        "--pull-secret names no Secret in the operator's namespace; create it with `kubectl create \
         secret docker-registry`",
    )?;
    Ok(Some(name))
}

/// Returns Helm's arguments for the images. They replace what an earlier installation has set.
fn values(registry: Option<&str>, images: &[Written], pull_secret: Option<&str>) -> Vec<String> {
    let [server, operator] = images else { unreachable!("there are two images") };
    let pinned = |image: &Written| registry.map_or(String::new(), |_| image.digest.clone());
    let values = [
        ("registry", registry.unwrap_or_default().to_owned()),
        ("image.repository", String::new()),
        ("image.tag", String::new()),
        ("image.digest", pinned(operator)),
        ("members.imageDigest", pinned(server)),
        // A loaded image keeps its name, so something else must restart the operator.
        (r"podAnnotations.raft\.holdfast\.dev/image", operator.digest.clone()),
    ];
    let secret = pull_secret.map(|name| ("imagePullSecrets[0].name", name.to_owned()));
    let values = values.into_iter().chain(secret);
    values.map(|(name, value)| format!("--set-string={name}={value}")).collect()
}
