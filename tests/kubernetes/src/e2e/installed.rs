//! The README's commands for Kubernetes, with a registry that has TLS and a password, and nodes
//! without any image of Holdfast.

use std::path::Path;
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result, ensure};
use serde_json::json;
use xtask::arch::Arch;
use xtask::run::wait_for;
use xtask::tools::debian;
use xtask::{files, image, programs, tools};

use crate::cluster::layout::{Node, addresses};
use crate::e2e::behaviour::LIMIT;
use crate::e2e::certified::TestRun;
use crate::e2e::probe_client::Seen;

/// The registry in the README.
const PLACEHOLDER: &str = "registry.example.com";
/// `ann:secret`, for the registry and as `docker login` stores it.
const HTPASSWD: &str = "ann:$2b$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW\n";
const LOGIN: &str = "YW5uOnNlY3JldA==";

/// Debian's registry. It is killed on drop.
struct Registry(Child);

impl Registry {
    fn start(run: &TestRun<'_>, address: &str, directory: &Path) -> Result<Registry> {
        let program =
            debian::unpack("docker-registry", Arch::HOST)?.root.join("usr/bin/docker-registry");
        // This certificate names the host's address.
        let [certificate, key] = ["crt", "key"].map(|it| run.state.certificate("apiserver", it));
        let config = json!({
            "version": "0.1",
            "storage": {"filesystem": {"rootdirectory": directory.join("storage")}},
            "http": {"addr": address, "tls": {"certificate": certificate, "key": key}},
            "auth": {"htpasswd": {"realm": "test", "path": directory.join("htpasswd")}},
        });
        files::write(&directory.join("htpasswd"), HTPASSWD)?;
        files::write(&directory.join("registry.yaml"), config.to_string())?;
        let mut command = Command::new(program);
        command.arg("serve").arg(directory.join("registry.yaml"));
        let registry = Registry(command.stdout(Stdio::null()).stderr(Stdio::null()).spawn()?);
        wait_for("the registry", LIMIT, || Ok(std::net::TcpStream::connect(address).ok()))?;
        Ok(registry)
    }
}

impl Drop for Registry {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

pub(super) fn installed(run: &TestRun<'_>) -> Result<Seen> {
    let (address, directory) = (format!("{}:5000", addresses().host), run.state.path("registry"));
    files::empty_directory(&directory)?;
    let _registry = Registry::start(run, &address, &directory)?;
    run.target.helm.uninstall()?;
    run.cluster.unload()?;
    let shell = |line: &str| shell(run, &directory, &line.replace(PLACEHOLDER, &address));
    let lines = commands_of_the_readme(&files::read_text(&run.workspace.root.join("README.md"))?)?;

    let refused = shell(&lines[0]).err().context("the registry takes images without a login")?;
    ensure!(refused.to_string().contains("log in first"), "{refused}");
    let login = json!({"auths": {&address: {"auth": LOGIN}}});
    files::write(&directory.join("config.json"), login.to_string())?;
    lines.iter().try_for_each(|line| shell(line).map(drop))?;
    wait_for("three healthy members", LIMIT, || {
        let table = shell("kubectl get raftclusters")?;
        Ok(table.split_whitespace().skip(8).take(3).eq(["demo", "3/3", "Healthy"]).then_some(()))
    })?;
    let image = shell("kubectl get pod demo-0 -o 'jsonpath={.spec.containers[0].image}'")?;
    ensure!(image.starts_with(&format!("{address}/holdfast/holdfast@sha256:")), "it runs {image}");

    // Nodes that have pulled the images with credentials also run the loaded ones.
    run.cluster.load(&image::archives(run.workspace, &[])?)?;
    run.target.helm.install()?;
    wait_for("a ready member with the loaded image", LIMIT, || {
        let columns = "I:.spec.containers[0].image,R:.status.containerStatuses[0].ready";
        let pods = shell(&format!("kubectl get pods -o 'custom-columns={columns}'"))?;
        Ok(pods.lines().find(|it| it.starts_with("localhost/") && it.ends_with("true")).map(drop))
    })?;
    shell("kubectl delete raftcluster demo && kubectl delete pvc -l raft.holdfast.dev/cluster")?;
    two_architectures(run, &format!("{address}/holdfast/both:1"), &directory)?;
    Ok(Seen::default())
}

/// An image for two architectures reaches a node with both, as an archive and through the registry.
fn two_architectures(run: &TestRun<'_>, name: &str, directory: &Path) -> Result<()> {
    let archive = directory.join("both.tar");
    image::write_program(Path::new("/bin/true"), name, &Arch::ALL, archive.clone())?;
    let (archive, registry) = (archive.display(), programs::program(run.workspace, "registry")?);
    let images = format!("ctr --address '{}' images", Node(1).socket(run.state));
    for way in [
        format!("{images} import --all-platforms '{archive}'"),
        format!(
            "'{}' push '{archive}' && {images} pull --user ann:secret {name}",
            registry.display()
        ),
    ] {
        let listed =
            shell(run, directory, &format!("{way} && {images} list && {images} rm {name}"))?;
        ensure!(listed.contains("linux/amd64,linux/arm64"), "after `{way}`:\n{listed}");
    }
    Ok(())
}

/// Returns the lines of the first block of commands in the section about Kubernetes.
fn commands_of_the_readme(readme: &str) -> Result<Vec<String>> {
    let section = readme.split_once("\n## On Kubernetes\n").map(|(_, section)| section);
    let block = section.and_then(|it| it.split_once("```sh\n")?.1.split_once("```"));
    Ok(block
        .context("the README has no commands for Kubernetes")?
        .0
        .lines()
        .map(Into::into)
        .collect())
}

/// Runs a line as a user would. `cargo xtask` uses the programs that are built already.
fn shell(run: &TestRun<'_>, docker_config: &Path, line: &str) -> Result<String> {
    let script = format!(
        "cargo() {{ shift; \"$XTASK\" \"$@\" --fast; }}; \
         kubectl() {{ \"$KUBECTL_BIN\" \"$@\"; }}; {line}"
    );
    let output = Command::new("sh")
        .args(["-c", &script])
        .env("XTASK", programs::program(run.workspace, "xtask")?)
        .env("KUBECTL_BIN", tools::path_or_build("kubectl")?)
        .env("KUBECONFIG", run.state.kubeconfig())
        .env("DOCKER_CONFIG", docker_config)
        .env("SSL_CERT_FILE", run.state.certificate("ca", "crt"))
        .current_dir(&run.workspace.root)
        .output()?;
    ensure!(
        output.status.success(),
        "`{line}` failed: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(String::from_utf8(output.stdout)?)
}
