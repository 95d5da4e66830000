//! Writes the script that installs the files of a machine.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use base64::prelude::{BASE64_STANDARD, Engine};
use ctl::shell_word;
use settings::{Config, Environment, Loaded, Location, SettingsFile, TlsConfig, Url, escaped_path};

use super::directory::ADMIN;
use super::files::Files;

/// The unit counts as started only when a majority runs, so the first machine must not wait.
pub(super) const START: &str = "systemctl enable --now --no-block holdfast\n";

/// Returns the configuration of the member in a machine's directory.
pub(in crate::cli) fn config_of(dir: &Path) -> Result<Config> {
    let loaded = settings::load(&["--settings".into(), dir.into()], &Environment::new())?;
    let Loaded::Member(config, _) = loaded else { unreachable!("no flag asks for help") };
    Ok(*config)
}

/// Returns that configuration, if the member could be installed on an empty machine, and would form
/// one cluster with that of the directory `first`.
pub(in crate::cli) fn check_machine(dir: &Path, first: &Path) -> Result<Config> {
    let config = config_of(dir)?;
    check_data_dir(dir, &config)?;
    check_certificates(dir, &config)?;
    check_identity(dir, &config)?;
    let cluster = dir.parent().expect("a machine's directory is in that of its cluster");
    // The first directory gets a check of its own.
    let Ok(other) = config_of(first) else { return Ok(config) };
    let name = &other.name;
    ensure!(
        config.cluster.initial == other.cluster.initial,
        "its HOLDFAST_INITIAL_CLUSTER differs from that of {name}"
    );
    ensure!(
        config.cluster.token == other.cluster.token,
        "its HOLDFAST_INITIAL_CLUSTER_TOKEN differs from that of {name}"
    );
    let trusts = |roots: Option<&Path>, shown: Option<&Path>| match (roots, shown) {
        // Only the machine has the other files.
        (Some(roots), Some(shown)) if roots.starts_with(cluster) && shown.starts_with(cluster) => {
            tls::has_issuer_of(roots, shown)
        }
        _ => Ok(true),
    };
    for (truster, peer) in [(&config, &other), (&other, &config)] {
        ensure!(
            trusts(truster.peer_tls.trusted_ca.as_deref(), certificate(&peer.peer_tls))?,
            "{} does not trust the CA that has signed the peer certificate of {}",
            truster.name,
            peer.name
        );
    }
    let admin = SettingsFile::read(&cluster.join(ADMIN))?.variables;
    let [roots, shown] = ["ETCDCTL_CACERT", "ETCDCTL_CERT"].map(|it| admin.get(it).map(Path::new));
    let own = &config.client_tls;
    ensure!(
        trusts(own.trusted_ca.as_deref(), shown)? && trusts(roots, certificate(own))?,
        "it and {ADMIN} do not trust each other's certificates"
    );
    Ok(config)
}

fn certificate(tls: &TlsConfig) -> Option<&Path> {
    tls.identity.as_ref().map(|it| &*it.certificate)
}

/// Fails if the name or a certificate is that of another machine.
fn check_identity(dir: &Path, config: &Config) -> Result<()> {
    ensure!(dir.ends_with(&config.name), "it has the settings of {}", config.name);
    let urls = &config.urls;
    for (tls, urls) in
        [(&config.peer_tls, &urls.advertise_peer), (&config.client_tls, &urls.advertise_client)]
    {
        let secure = urls.iter().filter(|url| url.scheme().is_tls() && !url.scheme().is_unix());
        let hosts = Vec::from_iter(secure.map(Url::host));
        if let Some(path) = certificate(tls).filter(|it| it.starts_with(dir) && !hosts.is_empty()) {
            let (file, names) = (escaped_path(path), hosts.join(" or "));
            ensure!(tls::is_for_any(path, &hosts)?, "{file} is no certificate for {names}");
        }
    }
    Ok(())
}

fn check_data_dir(dir: &Path, config: &Config) -> Result<()> {
    let is_elsewhere = config.data_dir.is_absolute() && !config.data_dir.starts_with(dir);
    ensure!(is_elsewhere, "HOLDFAST_DATA_DIR must be an absolute path on the machine");
    Ok(())
}

/// Fails if a member could not start or reach its peers with the certificates in its directory.
fn check_certificates(dir: &Path, config: &Config) -> Result<()> {
    for tls in [&config.client_tls, &config.peer_tls] {
        let own = tls.identity.iter().flat_map(|it| [&it.certificate, &it.key]);
        let mut paths = own.chain(&tls.trusted_ca).chain(&tls.revoked);
        // Only the machine has the other files.
        if tls.auto || !paths.all(|path| path.starts_with(dir)) {
            return Ok(());
        }
    }
    for expiry in tls::TlsFactory::new(config)?.expiries() {
        let flag = expiry.flag;
        ensure!(expiry.seconds_left() > 0, "its {flag} has expired: run `holdfast setup renew`");
    }
    Ok(())
}

pub(super) fn word(path: &Path) -> Result<String> {
    path.to_str().map(shell_word).context("a path is not UTF-8")
}

/// Returns the script, which ends with the lines of `last`.
pub(super) fn text(dir: &Path, last: &str) -> Result<String> {
    // A mistake in the settings shows here, and not in the journal of the machine.
    let config = config_of(dir)?;
    check_data_dir(dir, &config)?;
    // The lists of `setup revoke` only grow. Others may drop the entries that have expired.
    let mut lists = tls::RevocationLists::of(&config);
    lists.0.retain(|path| ["ca.crl", "peer-ca.crl"].iter().any(|name| path.ends_with(name)));
    let mut writable = Vec::from_iter([config.data_dir].into_iter().chain(config.wal_dir));
    let mut backups = String::new();
    let repository = config.backup.map(|it| (it.repository.location, it.repository.prefix));
    if let Some((Location::Directory(path), prefix)) = repository {
        backups = format!("backups={}\nbackup_prefix={}\n", word(&path)?, shell_word(&prefix));
        writable.push(path);
    }
    let mut files = Files::read(dir)?;
    let flags = SettingsFile::read(dir)?.flags;
    let identity =
        ["name", "initial-cluster-token"].map(|it| flags.get(it).cloned().unwrap_or_default());
    files.put(".identity", identity.join(" ".as_ref()).into_encoded_bytes());
    files.put(".revoked", lists.serials());
    let writable = writable.iter().map(|path| word(path)).collect::<Result<Vec<_>>>()?.join(" ");
    let (functions, unpack) = (include_str!("install.sh"), unpack(&files)?);
    // The shell runs nothing in the braces unless all of it has arrived.
    Ok(format!("{functions}\n{{\n{unpack}{backups}finish {writable}\n{last}}} </dev/null\n"))
}

/// Returns the calls of `install.sh` that write files to a temporary directory on the machine.
pub(super) fn unpack(files: &Files) -> Result<String> {
    let mut calls = "begin\n".to_owned();
    for (name, content) in &files.0 {
        calls += &format!("add {} '{}'\n", word(name)?, BASE64_STANDARD.encode(content));
    }
    Ok(calls)
}
