//! Pushes image archives to a registry with the credentials of Docker or Podman, without either.
//!
//! `cargo xtask install` and `cargo xtask release` run this program. It is not part of xtask, which
//! must compile in seconds.
//!
//! `login` finds the credentials, `archive` reads an image, and this file talks to the registry.
//! Start with `run`, which has one branch for each command.

mod archive;
mod login;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use clap::Parser;
use oci_client::client::{Certificate, CertificateEncoding, ClientConfig, ClientProtocol};
use oci_client::secrets::RegistryAuth;
use oci_client::{Client, Reference, RegistryOperation};
use xtask::command::conclude;
use xtask::registry::Connection;

use crate::archive::Archive;

const CONNECT_LIMIT: Duration = Duration::from_secs(15);

/// The digest of an empty file, for a request that needs credentials and changes nothing.
const ANY_BLOB: &str = "sha256:e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";

/// Pushes images to a registry.
#[derive(Debug, Parser)]
struct Options {
    #[command(flatten)]
    connection: Connection,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, clap::Subcommand)]
enum Action {
    /// Check that the registry answers and accepts the credentials
    Check { image: Reference },
    /// Push an archive under the name that it contains
    Push { archive: PathBuf },
    /// Print the credentials as the content of a pull secret
    Credentials { image: Reference },
}

/// Runs the action that the arguments of the process name.
#[tokio::main(flavor = "current_thread")]
pub async fn main() -> ExitCode {
    // It fails only if a provider is installed already.
    let _ = rustls::crypto::ring::default_provider().install_default();
    conclude(run(Options::parse()).await.map(|()| ExitCode::SUCCESS))
}

async fn run(Options { connection, action }: Options) -> Result<()> {
    match action {
        Action::Check { image } => connect(&connection, &image).await.map(drop),
        Action::Push { archive } => {
            let archive = Archive::read(&archive)?;
            let client = connect(&connection, &archive.name).await?;
            push(&client, &archive).await.with_context(|| format!("cannot push {}", archive.name))
        }
        Action::Credentials { image } => {
            println!("{}", login::pull_secret(image.registry())?);
            Ok(())
        }
    }
}

/// Returns a client that has logged in.
async fn connect(connection: &Connection, image: &Reference) -> Result<Client> {
    let host = image.registry();
    let client = Client::try_from(ClientConfig {
        protocol: if connection.plain_http { ClientProtocol::Http } else { ClientProtocol::Https },
        // Not every registry takes a blob in parts.
        use_monolithic_push: true,
        extra_root_certificates: authorities(connection, host)?,
        connect_timeout: Some(CONNECT_LIMIT),
        ..ClientConfig::default()
    })?;
    let login = login::find(host)?;
    let has_login = login.is_some();
    let auth = login.map_or(RegistryAuth::Anonymous, |(user, key)| RegistryAuth::Basic(user, key));
    let check = async {
        client.auth(image, &auth, RegistryOperation::Push).await?;
        client.blob_exists(image, ANY_BLOB).await
    };
    if let Err(error) = check.await {
        let cause = format!("{:#}", anyhow::Error::new(error));
        return Err(anyhow!(
            "cannot use the registry {host}: {cause}; {}",
            remedy(&cause, has_login)
        ));
    }
    Ok(client)
}

fn remedy(cause: &str, has_login: bool) -> &'static str {
    let has = |words: &[&str]| words.iter().any(|word| cause.contains(word));
    match has(&["401 ", "403 ", "Authentication", "authorized"]) {
        true if has_login => "it refuses your credentials: log in again",
        true => "log in first, with `docker login`, `podman login` or `crane auth login`",
        false if has(&["certificate"]) => "name its certificate authority with --registry-ca",
        false if has(&["corrupt message"]) => "if it has no TLS, add --plain-http",
        false => "check its name, and that this machine reaches it",
    }
}

/// Reads the authorities that the user names, and those that Docker and Podman have for a host.
fn authorities(connection: &Connection, host: &str) -> Result<Vec<Certificate>> {
    let directories = ["/etc/docker/certs.d", "/etc/containers/certs.d"];
    let known = directories.iter().flat_map(|it| fs::read_dir(Path::new(it).join(host))).flatten();
    let known = known.flatten().map(|entry| entry.path());
    let known = known.filter(|path| path.extension().is_some_and(|ending| ending == "crt"));
    let read = |path: PathBuf| {
        let data = fs::read(&path).with_context(|| format!("cannot read {}", path.display()))?;
        Ok(Certificate { encoding: CertificateEncoding::Pem, data })
    };
    connection.registry_ca.clone().into_iter().chain(known).map(read).collect()
}

/// Pushes everything of an image. The tag comes last, so it never names a part that is missing.
async fn push(client: &Client, archive: &Archive) -> Result<()> {
    let name = &archive.name;
    let (manifests, blobs) = archive.parts()?;
    for blob in blobs {
        if !client.blob_exists(name, blob.digest).await? {
            client.push_blob(name, blob.bytes.to_vec(), blob.digest).await?;
        }
    }
    for (at, manifest) in manifests.iter().enumerate().rev() {
        let by_digest = name.clone_with_digest(manifest.digest.to_owned());
        let target = if at == 0 { name } else { &by_digest };
        client.push_manifest_raw(target, manifest.bytes.to_vec(), manifest.kind.parse()?).await?;
    }
    Ok(())
}
