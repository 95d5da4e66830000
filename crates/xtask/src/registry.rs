//! A registry for images, which the program of the crate `registry` talks to.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};

use crate::command::step;
use crate::programs::program;
use crate::workspace::Workspace;

/// How to connect to a registry.
#[derive(Clone, Debug, clap::Args)]
pub struct Connection {
    /// Certificate authority of the registry, if the system does not trust it
    #[arg(long, value_name = "FILE")]
    pub registry_ca: Option<PathBuf>,
    /// Connect to the registry without TLS
    #[arg(long, conflicts_with = "registry_ca")]
    pub plain_http: bool,
}

/// A registry that has accepted the user's credentials.
pub(crate) struct Registry {
    /// Host and path.
    name: String,
    connection: Connection,
    program: PathBuf,
}

/// Checks the value of `--registry`.
pub(crate) fn parse_name(text: &str) -> Result<String, &'static str> {
    let name = text.trim_end_matches('/');
    let (host, path) = name.split_once('/').unwrap_or((name, "none"));
    let is_host = host == "localhost" || host.contains(['.', ':']);
    let consists_of = |text: &str, others: &str| {
        text.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || others.contains(c))
    };
    let is_path = path.split('/').all(|part| !part.is_empty() && consists_of(part, "-._"));
    (is_host && consists_of(host, "-.:[]") && is_path).then(|| name.to_owned()).ok_or(
        "write host and path in lower case, without a scheme and a tag, like \
         registry.example.com/holdfast or docker.io/USER",
    )
}

impl Registry {
    /// Checks that the registry answers and accepts the credentials, before anything is built.
    pub(crate) fn open(workspace: &Workspace, name: &str, connection: Connection) -> Result<Self> {
        let program = program(workspace, "registry")?;
        let registry = Registry { name: name.to_owned(), connection, program };
        registry.run("check", Path::new(&registry.any_image()))?;
        Ok(registry)
    }

    /// Pushes an archive under the name that it contains.
    pub(crate) fn push(&self, archive: &Path) -> Result<()> {
        let file = archive.file_name().unwrap_or_default().display();
        step(&format!("pushing {file} to {}", self.name), || self.run("push", archive).map(drop))
    }

    /// Returns the user's credentials as the content of a pull secret.
    pub(crate) fn credentials(&self) -> Result<String> {
        self.run("credentials", Path::new(&self.any_image()))
    }

    fn any_image(&self) -> String {
        format!("{}/holdfast", self.name)
    }

    fn run(&self, action: &str, argument: &Path) -> Result<String> {
        let mut command = Command::new(&self.program);
        if let Some(path) = &self.connection.registry_ca {
            command.arg("--registry-ca").arg(path);
        }
        command.args(self.connection.plain_http.then_some("--plain-http"));
        let output = command.arg(action).arg(argument).output().context("cannot run `registry`")?;
        if !output.status.success() {
            bail!(
                "{}",
                String::from_utf8_lossy(&output.stderr).trim().trim_start_matches("xtask: ")
            );
        }
        Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_is_a_host_and_a_path() {
        for good in ["r.example", "localhost/a", "r:5000/a/b-c", "[::1]:5000/a"] {
            assert_eq!(parse_name(&format!("{good}/")).as_deref(), Ok(good));
        }
        // A name without a host would mean somebody's account at Docker's registry.
        for bad in ["holdfast", "", "https://r.example", "r.example/Team", "r.example/a:1", "a.b,c"]
        {
            assert!(parse_name(bad).is_err(), "{bad}");
        }
    }
}
