//! Measures the operator with thousands of clusters: memory, processor time, calls, and how soon it
//! shows a new leader.
//!
//! ```text
//!   operator ─┬─ HTTP ─► api ─────► world: objects, and the state of each cluster
//!             └─ TLS ──► members ──┘
//! ```
//!
//! The operator is the real program. Kubernetes and the members are simulated in this process,
//! which runs in a network namespace of its own, because members have a fixed port.

mod api;
mod measure;
mod members;
mod objects;
mod world;

use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use clap::Parser;
use tokio::net::TcpListener;

use world::Shared;

/// Port of the simulated Kubernetes.
const API_PORT: u16 = 6443;

/// Measures the operator with simulated clusters, and prints the results as JSON
#[derive(Debug, Parser)]
struct Options {
    /// The program holdfast-operator
    operator: PathBuf,
    /// Number of RaftClusters, with three members each
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u16).range(1..))]
    clusters: u16,
    /// Least duration of the measurement at rest. It lasts until each cluster was asked
    #[arg(long, default_value_t = 60)]
    seconds: u64,
    /// Number of leaders that fail, one after the other
    #[arg(long, default_value_t = 20)]
    failures: u16,
    /// Set when the program has entered its network namespace
    #[arg(long, hide = true)]
    isolated: bool,
}

fn main() -> Result<()> {
    let options = Options::parse();
    if !options.isolated {
        let mut again = Command::new("unshare");
        again.args(["--map-root-user", "--net"]).arg(std::env::current_exe()?);
        let error = again.args(std::env::args_os().skip(1)).arg("--isolated").exec();
        return Err(error).context("cannot run `unshare`: install util-linux");
    }
    let up = Command::new("ip").args(["link", "set", "lo", "up"]).status();
    ensure!(up.context("cannot run `ip`: install iproute2")?.success(), "cannot set up loopback");

    let world = Shared::default();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let api = runtime.block_on(TcpListener::bind(("127.0.0.1", API_PORT)))?;
    let members = runtime.block_on(TcpListener::bind("0.0.0.0:2379"))?;
    runtime.spawn(api::serve(api, world.clone()));
    runtime.spawn(members::serve(members, world.clone()));
    let measuring = runtime.spawn_blocking(move || measure::run(&options, &world));
    println!("{:#}", runtime.block_on(measuring)??);
    Ok(())
}
