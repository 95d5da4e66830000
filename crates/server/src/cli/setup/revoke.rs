//! `setup revoke`: adds a key to the machines' revocation lists, and replaces it.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use settings::{SettingsFile, escaped_path};
use tls::authority::new_secret;

use super::directory::{ADMIN, CAS, CLIENTS, Directory, Issuer, REMOVED, change, issued_in};
use super::machine::Machine;
use super::script::word;

/// The flag and the variable for the revocation list of each of [`CAS`].
const LISTS: [(&str, &str); 2] =
    [("client-crl-file", "HOLDFAST_CLIENT_CRL_FILE"), ("peer-crl-file", "HOLDFAST_PEER_CRL_FILE")];

enum Role<'d> {
    Admin,
    Client,
    Machine(&'d Machine),
    Removed,
}

/// Somebody with a certificate.
struct Holder<'d> {
    name: String,
    /// Its directory in that of the cluster.
    path: PathBuf,
    role: Role<'d>,
}

fn find<'d>(directory: &'d Directory, wanted: &str) -> Result<Holder<'d>> {
    let top = Path::new(".");
    let mut all = vec![Holder { name: ADMIN.into(), path: top.join(ADMIN), role: Role::Admin }];
    for machine in &directory.machines {
        let name = machine.name.clone();
        all.push(Holder { path: top.join(&name), name, role: Role::Machine(machine) });
    }
    let mut clients = BTreeSet::from_iter(directory.clients()?.into_iter().map(|(name, _)| name));
    for entry in fs::read_dir(issued_in(&directory.path)).into_iter().flatten() {
        clients.insert(entry?.file_name().to_string_lossy().into_owned());
    }
    for name in clients {
        all.push(Holder { path: Path::new(CLIENTS).join(&name), role: Role::Client, name });
    }
    for entry in fs::read_dir(directory.path.join(REMOVED)).into_iter().flatten() {
        let numbered = entry?.file_name().to_string_lossy().into_owned();
        if let Some((name, _)) = numbered.rsplit_once('-') {
            let path = Path::new(REMOVED).join(&numbered);
            all.push(Holder { name: name.to_owned(), path, role: Role::Removed });
        }
    }
    let listed = |all: &[Holder<'_>]| {
        Vec::from_iter(all.iter().map(|it| it.path.to_string_lossy())).join(", ")
    };
    let mut found =
        Vec::from_iter(all.extract_if(.., |it| it.name == wanted || it.path == Path::new(wanted)));
    ensure!(found.len() < 2, "the name {wanted} is ambiguous: choose from {}", listed(&found));
    let Some(holder) = found.pop() else {
        bail!("{wanted} has no certificate here: choose from {}", listed(&all));
    };
    Ok(holder)
}

/// Revokes the keys of a holder, and issues new ones. Returns the next steps.
pub(super) fn run(directory: &Directory, wanted: &str, lifetime: Duration) -> Result<String> {
    let Holder { name, path, role } = find(directory, wanted)?;
    let dir = PathBuf::from_iter(directory.path.join(path).components());
    let issuer = Issuer::open(&directory.path, lifetime)?;
    // In the order of their authorities.
    let stems: &[&str] = match role {
        Role::Admin | Role::Client => &["client"],
        Role::Machine(_) | Role::Removed => &["member", "peer"],
    };
    let own = stems.iter().map(|stem| dir.join(format!("{stem}.crt")));
    let mut certificates = Vec::from_iter(own.enumerate());
    if matches!(role, Role::Client) {
        certificates.retain(|(_, path)| path.exists());
        for entry in fs::read_dir(issued_in(&directory.path).join(&name)).into_iter().flatten() {
            let path = entry?.path();
            certificates
                .extend(path.extension().is_some_and(|it| it == "crt").then_some((0, path)));
        }
    }
    for (ca, path) in certificates {
        let listed = add_to_list(directory, &issuer, ca, &path);
        listed.with_context(|| format!("{} is not revoked", escaped_path(&path)))?;
    }
    // The lists come first, so an interrupted command can be repeated.
    for key in stems.iter().map(|stem| dir.join(format!("{stem}.key"))).filter(|it| it.exists()) {
        fs::remove_file(&key)
            .with_context(|| format!("{} cannot be removed", escaped_path(&key)))?;
    }
    if dir.join("browser.password").exists() {
        change(&dir, |files| {
            new_secret::<12>().map(|it| files.put("browser.password", it + "\n"))
        })?;
    }
    let mut text = "Revoked.".to_owned();
    match role {
        Role::Admin => {
            change(&dir, |files| issuer.client(files, "root"))?;
            text += &format!(" The new files for root are in {}.", word(&dir)?);
        }
        Role::Client => {
            directory.add_client(&name, None, lifetime)?;
            text += &format!(" The new files for {name} are in {}.", word(&dir)?);
        }
        Role::Machine(machine) => change(&dir, |files| issuer.machine(files, machine))?,
        Role::Removed => {}
    }
    if dir.join("credentials").exists() {
        text += "\nIf its credentials have leaked too, replace them at the object store, and in \
                 each directory `credentials` here.";
    }
    if dir.join("backup.key").exists() {
        let cluster = word(&directory.path)?;
        text += &format!(
            "\nIf backup.key has leaked too, run `holdfast setup rotate-backup-key {cluster}`."
        );
    }
    Ok(format!(
        "{text}\nUpdate your safe copy, or a restore takes this back. The old key works until all \
         members run 0.4.0 or later, have the list, and have restarted:\n{}\n  {}",
        directory.install_commands(),
        directory.unit_commands("restart").join(" &&\n  ")
    ))
}

/// Gives all machines one list with a certificate, and with all that any of them has revoked.
fn add_to_list(directory: &Directory, issuer: &Issuer, ca: usize, path: &Path) -> Result<()> {
    let certificate = settings::secret::text(&fs::read(path)?).unwrap_or_default();
    let (flag, variable) = LISTS[ca];
    let dirs = Vec::from_iter(directory.machines.iter().map(|it| directory.path.join(&it.name)));
    let mut earlier = Vec::new();
    for dir in &dirs {
        earlier.extend(SettingsFile::read(dir)?.flags.remove(flag).map(PathBuf::from));
    }
    let list = issuer.authorities[ca].revoke(&certificate, &earlier)?;
    let name = format!("{}.crl", CAS[ca]);
    for dir in &dirs {
        change(dir, |files| {
            files.put(&name, &*list);
            files.set(variable, &name)
        })?;
    }
    Ok(())
}
