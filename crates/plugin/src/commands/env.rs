//! `env`: certificate files and variables for other clients.

use std::fs::{DirBuilder, Permissions};
use std::io::Write as _;
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use planner::crd::ConditionType;

use crate::api::Kubernetes;
use crate::flags::Env;
use crate::members;
use crate::output::{note, print};
use crate::secrets::{self, AUTHORITIES, CERTIFICATE, KEY};
use crate::text::quoted;

pub(super) async fn run(kubernetes: &Kubernetes, flags: &Env) -> Result<()> {
    let cluster = kubernetes.cluster(&flags.name).await?;
    let tls = members::certificate(kubernetes, &cluster, flags.secret.as_deref()).await?;
    let (name, port) = (cluster.name(), flags.port);
    let scheme = if tls.is_some() { "https" } else { "http" };
    let mut lines = format!("export ETCDCTL_ENDPOINTS={scheme}://localhost:{port}\n");
    let forward = cluster.kubectl(&format!("port-forward service/{name} {port}:2379"));
    let mut notes = format!("Forward the port with: {forward}\n");
    if let Some(ctl::Pem { ca, identity: Some((certificate, key)) }) = tls {
        let directory = directory(flags).context("cannot create the directory")?;
        let files = [("CACERT", AUTHORITIES, &ca), ("CERT", CERTIFICATE, &certificate)];
        for (variable, file, content) in files.into_iter().chain([("KEY", KEY, &key)]) {
            let path = directory.join(file);
            write(&path, content).with_context(|| format!("cannot write {}", path.display()))?;
            let path = path.to_str().context("the path of the directory is not text")?;
            lines += &format!("export ETCDCTL_{variable}={}\n", quoted(path));
        }
        notes += &format!("The private key is in {}: delete it afterwards.\n", directory.display());
        // The members present this certificate too, unless the operator issues theirs.
        let sources = ["/tls/client/secretRef", "/tls/client/certManager"];
        let is_of_members = sources.iter().any(|source| cluster.field(source).is_some());
        if is_of_members && flags.secret.is_none() && !secrets::names_localhost(&certificate) {
            notes += "The members' certificate is not valid for localhost: add that name to it, \
                      or use kubectl raft ctl.\n";
        }
    } else {
        lines += "unset ETCDCTL_CACERT ETCDCTL_CERT ETCDCTL_KEY\n";
    }
    if cluster.is(ConditionType::AuthEnabled) && flags.secret.is_none() {
        let other =
            if scheme == "https" { ", or add --secret for a client's certificate" } else { "" };
        notes += &format!("Authentication is on: set ETCDCTL_USER{other}.\n");
    }
    print(&lines)?;
    note(&notes);
    Ok(())
}

fn directory(flags: &Env) -> std::io::Result<PathBuf> {
    let Some(directory) = &flags.dir else {
        let mut builder = tempfile::Builder::new();
        builder.prefix("kubectl-raft-").permissions(Permissions::from_mode(0o700));
        return Ok(builder.tempdir()?.keep());
    };
    DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
    std::path::absolute(directory)
}

/// Replaces a file with one that only the user can read, whatever the old one allowed.
fn write(path: &Path, content: &[u8]) -> Result<()> {
    let mut file = tempfile::NamedTempFile::new_in(path.parent().context("it has no directory")?)?;
    file.write_all(content)?;
    file.persist(path)?;
    Ok(())
}
