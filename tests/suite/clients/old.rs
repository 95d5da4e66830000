//! Clients that send what only Go's libraries forgive: gRPC's C core, WebSocket, and etcdctl 3.4.

use std::process::Command;

use anyhow::{Result, ensure};
use tests::programs::{self, require};
use tests::{Cluster, Options, Server};

use crate::consumers::python_program;

#[cfg(feature = "all-levels")]
mod group_clients {
    use super::*;

    #[test]
    fn python_is_served_with_several_addresses_gzip_and_websocket() -> Result<()> {
        let python = require(python_program("python"));
        let mut cluster = Cluster::prepare(Options::new(Server::Holdfast, 1))?;
        let (url, socket) = (cluster.client_url(0), cluster.directory().join("socket"));
        let flag = format!("--listen-client-urls={url},unix://{}", socket.display());
        cluster.launch_with(0, &[&flag], &[])?;
        cluster.await_ready(0)?;
        let mut command = Command::new(python);
        command.args(["-c", include_str!("forgiven.py"), &url.replace("http://", "")]).arg(socket);
        let output = command.env("no_proxy", "*").output()?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        Ok(())
    }

    #[test]
    fn etcdctl_3_4_reaches_each_member_of_the_list() -> Result<()> {
        let etcdctl = require(programs::old_etcdctl());
        let cluster = Cluster::start(Options::new(Server::Holdfast, 1))?;
        for words in [&["put", "key", "value"][..], &["endpoint", "status", "--cluster"]] {
            let mut command = Command::new(&etcdctl);
            let output =
                command.args(["--endpoints", &cluster.client_url(0)]).args(words).output()?;
            ensure!(
                output.status.success(),
                "{words:?}: {}",
                String::from_utf8_lossy(&output.stderr)
            );
        }
        Ok(())
    }
}
