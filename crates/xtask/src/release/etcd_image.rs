//! The image that can stand where etcd's stands.
//!
//! Hosted control planes run `etcd` and `etcdctl` from `PATH`, as root, and some do so from scripts
//! for bash with `grep` and `awk`.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};
use serde::Deserialize;
use serde_json::json;

use crate::arch::Arch;
use crate::dist::SERVER;
use crate::dist::notices::{self, Component, Licences, NOTICES};
use crate::image::oci::Image;
use crate::tar::Archive;
use crate::tools::debian::{self, Unpacked};
use crate::workspace::{Workspace, output};
use crate::{files, image, tools};

/// kubeadm reads the tag as a version of etcd, and never upgrades to a lower one.
pub(crate) const KUBEADM_TAG: &str = concat!("3.7.1-holdfast.", env!("CARGO_PKG_VERSION"));

/// The commands of BusyBox that have a name of their own in the image.
const COMMANDS: &str = "awk base64 basename cat chmod chown cp cut date df dirname du echo env \
                        expr false find grep gzip head hostname id kill ln ls mkdir mktemp mv nc \
                        nslookup printf ps rm sed seq sh sleep sort stat sync tail tar tee test \
                        timeout touch tr true uniq wc wget which xargs";

/// Returns Debian's static bash and BusyBox.
pub(crate) fn shell(arch: Arch) -> Result<[Unpacked; 2]> {
    Ok([debian::unpack("bash-static", arch)?, debian::unpack("busybox-static", arch)?])
}

/// Returns the image for one architecture.
pub(crate) fn image(
    workspace: &Workspace,
    server: &Path,
    shell: &[Unpacked; 2],
    arch: Arch,
) -> Result<Image> {
    let mut layer = Archive::default();
    image::add_program(&mut layer, server, "usr/local/bin/holdfast")?;
    layer.link("usr/local/bin/etcd", "holdfast");
    let etcdctl = tools::build_for("etcdctl", arch)?;
    layer.file("usr/local/bin/etcdctl", 0o755, &files::read(&etcdctl)?);
    for (name, text) in [
        ("holdfast", Licences::of(workspace, SERVER, arch)?.notices),
        ("etcdctl", notices::render("etcdctl", &go_modules(&etcdctl)?)),
    ] {
        layer.file(&format!("usr/share/doc/{name}/{NOTICES}"), 0o644, text.as_bytes());
    }
    let mut licences = vec![
        ("holdfast", workspace.root.join("LICENSE")),
        ("etcdctl", tools::sources("etcdctl")?.join("LICENSE")),
    ];
    for (package, (from, to)) in shell.iter().zip([("bash-static", "bash"), ("busybox", "busybox")])
    {
        // Later versions of Debian have everything below /usr.
        let below_usr = package.root.join("usr/bin").join(from);
        let path =
            if below_usr.is_file() { below_usr } else { package.root.join("bin").join(from) };
        layer.file(&format!("bin/{to}"), 0o755, &files::read(&path)?);
        let documents = package.root.join("usr/share/doc").join(package.name);
        licences.push((package.name, documents.join("copyright")));
    }
    COMMANDS.split(' ').for_each(|name| layer.link(&format!("bin/{name}"), "busybox"));
    layer.link("usr/bin/env", "/bin/busybox");
    for (name, path) in licences {
        layer.file(&format!("usr/share/doc/{name}/copyright"), 0o644, &files::read(&path)?);
    }
    // Debian's copyright files only refer to these texts.
    for name in ["GPL-2", "GPL-3"] {
        let path = format!("usr/share/common-licenses/{name}");
        layer.file(&path, 0o644, &files::read(&Path::new("/").join(&path))?);
    }
    layer.file("etc/passwd", 0o644, b"root:x:0:0::/:/bin/bash\n");
    layer.file("etc/hosts", 0o644, b"127.0.0.1 localhost\n::1 localhost\n");
    layer.directory("tmp", 0o1777);
    layer.directory("var/lib/etcd", 0o700);
    let mut labels = image::labels("holdfast");
    labels["org.opencontainers.image.licenses"] =
        json!("Apache-2.0 AND GPL-2.0-only AND GPL-3.0-or-later");
    let config = json!({
        "User": "0",
        "Cmd": ["/usr/local/bin/etcd"],
        "Env": ["PATH=/usr/local/bin:/usr/bin:/bin"],
        "WorkingDir": "/",
        "ExposedPorts": {"2379/tcp": {}, "2380/tcp": {}},
        "Labels": labels,
    });
    Ok(Image { arch, layer: layer.finish(), config })
}

/// A module in Go's cache.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Module {
    path: String,
    version: String,
    dir: PathBuf,
}

/// Returns the modules in a Go program, with their licence texts.
fn go_modules(program: &Path) -> Result<Vec<Component>> {
    let mut download = Command::new("go");
    download.args(["mod", "download", "-json"]);
    for line in output(Command::new("go").args(["version", "-m"]).arg(program))?.lines() {
        let words: Vec<&str> = line.split_whitespace().collect();
        if let ["dep", path, version, _checksum] = words.as_slice() {
            download.arg(format!("{path}@{version}"));
        }
    }
    let mut components = Vec::new();
    for module in serde_json::Deserializer::from_str(&output(&mut download)?).into_iter() {
        let Module { path, version, dir } = module?;
        let texts = notices::texts_below(&dir)?;
        ensure!(!texts.is_empty(), "the Go module {path} has no file with its licence");
        // Go itself has the same licence, but not every installation of Go has the file.
        if path == "golang.org/x/sys" {
            components
                .push(Component { title: "Go standard library".into(), texts: texts.clone() });
        }
        components.push(Component { title: format!("{path} {version}"), texts });
    }
    Ok(components)
}
