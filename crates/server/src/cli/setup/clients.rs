//! Finds the certificates that a cluster's directory has issued to clients, for `holdfast check`.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use checks::ClientCertificate;
use ctl::shell_word;
use tls::Expiry;

use super::directory::{CLIENTS, cluster_of, issued_in};

/// Returns the certificate of each client, if `settings` are those of a cluster's administrator.
/// Certificates that cannot be read are left out.
pub(in crate::cli) fn certificates_beside(settings: &Path) -> Vec<ClientCertificate> {
    let Some(cluster) = cluster_of(settings) else { return Vec::new() };
    let dirs = entries(&cluster.join(CLIENTS)).chain(entries(&issued_in(&cluster)));
    let users = dirs.filter_map(|dir| Some(dir.file_name()?.to_str()?.to_owned()));
    BTreeSet::from_iter(users).into_iter().filter_map(|user| certificate(&cluster, user)).collect()
}

fn certificate(cluster: &Path, user: String) -> Option<ClientCertificate> {
    let seconds_left = |path: PathBuf| Some(Expiry::of_chain("--cert", &path)?.seconds_left());
    let word = |path: &Path| shell_word(&path.to_string_lossy());
    let dir = cluster.join(CLIENTS).join(&user);
    let present = seconds_left(dir.join("client.crt"));
    // People move the directory to the client. The CA keeps a copy of the certificate.
    let issued = || entries(&issued_in(cluster).join(&user)).filter_map(seconds_left).max();
    Some(ClientCertificate {
        seconds_left: present.or_else(issued)?,
        renewal: format!("holdfast setup client {} {}", word(cluster), shell_word(&user)),
        directory: present.map(|_| word(&dir)),
        user,
    })
}

fn entries(dir: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path())
}
