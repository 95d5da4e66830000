//! Kamaji runs control planes of many tenants on one store. Its calls are in `suite/go/kamaji`.

use std::time::Duration;

use anyhow::Result;
use tests::go::Compiler;
use tests::process::Process;
use tests::programs::require;
use tests::{Options, Server};

use super::SecureCluster;
use crate::process::run;

/// Time limit for the program.
const PASSED_MAX: Duration = Duration::from_secs(60);
/// User and prefix of the tenant that is left at the end.
pub(super) const TENANT: (&str, &str) = ("team-b", "/cp2");

/// Starts a store, and lets Kamaji create two tenants, of which it removes one again.
pub(super) fn start_store(compiler: &Compiler) -> Result<SecureCluster> {
    let program = compiler.build("kamaji")?;
    let secure = SecureCluster::start(Options::new(Server::Holdfast, 3))?;
    for user in ["root", "team-a", "team-b"] {
        secure.sign(user)?;
    }
    let words = [secure.urls().join(",").into(), secure.certificates.clone().into()];
    let log = secure.cluster.directory().join("kamaji.log");
    Process::start(&program, &words, &[], &log)?.wait_for("passed", PASSED_MAX)?;
    Ok(secure)
}

#[cfg(feature = "all-levels")]
mod group_clients {
    use super::*;

    #[test]
    fn kamaji_gives_each_tenant_only_its_own_keys() {
        let compiler = require(Compiler::find());
        run(async { start_store(&compiler).map(drop) });
    }
}
