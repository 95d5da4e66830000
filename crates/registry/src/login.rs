//! Finds the credentials that `docker login` or `podman login` has stored.

use std::env;
use std::path::PathBuf;

use anyhow::{Context, Result, bail};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use docker_credential::{CredentialRetrievalError as Error, DockerCredential};
use serde_json::{Value, json};

/// The user with which Azure's registry takes an identity token as a password.
const TOKEN_USER: &str = "00000000-0000-0000-0000-000000000000";

/// Returns user and password for a registry, if there are any.
pub(crate) fn find(host: &str) -> Result<Option<(String, String)>> {
    // Docker stores the login for its own registry under another name.
    let server = if host == "docker.io" { "https://index.docker.io/v1/" } else { host };
    for path in files().into_iter().filter(|path| path.is_file()) {
        let unreadable = || format!("cannot read the credentials in {}", path.display());
        let file = std::fs::File::open(&path).with_context(unreadable)?;
        match docker_credential::get_credential_from_reader(file, server) {
            Ok(DockerCredential::UsernamePassword(user, key)) => return Ok(Some((user, key))),
            Ok(DockerCredential::IdentityToken(key)) => return Ok(Some((TOKEN_USER.into(), key))),
            Err(Error::NoCredentialConfigured) => {}
            Err(Error::HelperFailure { stdout, .. }) if stdout.contains("not found") => {}
            Err(Error::HelperCommunicationError) => bail!(
                "{} names a helper in credsStore or credHelpers that does not run: put \
                 docker-credential-NAME on the PATH, or remove the entry",
                path.display()
            ),
            Err(error) => return Err(error).with_context(unreadable),
        }
    }
    Ok(None)
}

/// Returns the files of Docker and Podman, in the order in which they count.
fn files() -> Vec<PathBuf> {
    let below = |variable, path| Some(PathBuf::from(env::var_os(variable)?).join(path));
    let files = [
        env::var_os("REGISTRY_AUTH_FILE").map(PathBuf::from),
        below("DOCKER_CONFIG", "config.json").or_else(|| below("HOME", ".docker/config.json")),
        below("XDG_RUNTIME_DIR", "containers/auth.json"),
        below("HOME", ".config/containers/auth.json"),
    ];
    files.into_iter().flatten().collect()
}

/// Returns the content of a pull secret with the credentials for this registry alone.
pub(crate) fn pull_secret(host: &str) -> Result<Value> {
    let missing = || format!("there are no credentials for {host} to share; log in first");
    let (user, key) = find(host)?.with_context(missing)?;
    Ok(json!({"auths": {host: {"auth": STANDARD.encode(format!("{user}:{key}"))}}}))
}
