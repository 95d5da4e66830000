//! Programs by others that store their data in etcd. They must work with Holdfast unmodified, with
//! authentication on.

use std::fs;
use std::path::PathBuf;

use anyhow::{Result, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use certificates::{Authority, Request};
use serde_json::json;
use tests::{Cluster, Options, programs};

mod apisix;
mod etcd3gw;
mod http;
mod kamaji;
mod late_member;
mod patroni;
mod rotation;
mod tenant;

use http::Endpoint;

/// Password of all users.
const PASSWORD: &str = "secret";
/// The lowest cost of a password, to save time.
const FEW_ROUNDS: &str = "--bcrypt-cost=4";

/// A cluster that accepts only clients with a certificate, whose common name is the user.
struct SecureCluster {
    cluster: Cluster,
    authority: Authority,
    /// Directory of `ca.crt`, and of `NAME.crt` and `NAME.key` for each member and user.
    certificates: PathBuf,
}

impl SecureCluster {
    /// Starts all members and waits until they are ready.
    fn start(options: Options) -> Result<SecureCluster> {
        let cluster = Cluster::prepare(options)?;
        let certificates = cluster.directory().join("certificates");
        fs::create_dir(&certificates)?;
        let authority = Authority::new("tests")?;
        authority.identity().write(&certificates, "ca")?;
        let mut secure = SecureCluster { cluster, authority, certificates };
        for (at, url) in secure.urls().iter().enumerate() {
            let host = url.trim_start_matches("https://").split(':').next().unwrap_or_default();
            let member = secure.authority.sign(&Request::server([host]))?;
            member.write(&secure.certificates, &format!("member{at}"))?;
            secure.launch(at)?;
        }
        (0..secure.cluster.members_len()).try_for_each(|at| secure.cluster.await_ready(at))?;
        Ok(secure)
    }

    /// Starts a member without waiting.
    fn launch(&mut self, at: usize) -> Result<()> {
        let url = secure(&self.cluster.client_url(at));
        let directory = self.certificates.display();
        let flags = [
            format!("--listen-client-urls={url}"),
            format!("--advertise-client-urls={url}"),
            format!("--cert-file={directory}/member{at}.crt"),
            format!("--key-file={directory}/member{at}.key"),
            format!("--trusted-ca-file={directory}/ca.crt"),
            "--client-cert-auth".to_owned(),
        ];
        self.cluster.launch_with(at, &flags.each_ref().map(String::as_str), &[])
    }

    /// Returns the client URLs of all members.
    fn urls(&self) -> Vec<String> {
        self.cluster.client_urls().iter().map(|url| secure(url)).collect()
    }

    /// Creates `USER.crt` and `USER.key` for a user. Returns their directory, which also has
    /// `ca.crt`.
    fn sign(&self, user: &str) -> Result<PathBuf> {
        self.authority.sign(&Request::client(user))?.write(&self.certificates, user)?;
        Ok(self.certificates.clone())
    }
}

/// Adds the user `root`, and one who may use only keys that begin with `prefix`, which ends with a
/// slash. Turns authentication on.
fn add_users(endpoint: &Endpoint, user: &str, prefix: &str) -> Result<()> {
    let end = prefix.strip_suffix('/').map(|prefix| encoded(&format!("{prefix}0")));
    let permission = json!({"permType": "READWRITE", "key": encoded(prefix), "range_end": end});
    for (path, body) in [
        ("user/add", json!({"name": "root", "password": PASSWORD})),
        ("user/grant", json!({"user": "root", "role": "root"})),
        ("role/add", json!({"name": "client"})),
        ("role/grant", json!({"name": "client", "perm": permission})),
        ("user/add", json!({"name": user, "password": PASSWORD})),
        ("user/grant", json!({"user": user, "role": "client"})),
        ("enable", json!({})),
    ] {
        let answer = endpoint.send("POST", &format!("/v3/auth/{path}"), None, Some(&body))?;
        let status = answer.status;
        ensure!(status == 200, "{path} ended with {status}: {}", answer.text()?);
    }
    Ok(())
}

fn encoded(text: &str) -> String {
    STANDARD.encode(text)
}

fn decoded(base64: &str) -> Result<String> {
    Ok(String::from_utf8(STANDARD.decode(base64)?)?)
}

/// Returns a program of the Python packages in `consumers/requirements.txt`.
pub(crate) fn python_program(name: &str) -> Result<PathBuf> {
    let program = programs::target().join("python/bin").join(name);
    ensure!(
        program.is_file(),
        "{} does not exist; `cargo xtask ci --only python` installs it",
        program.display()
    );
    Ok(program)
}

fn secure(url: &str) -> String {
    url.replace("http://", "https://")
}
