//! `load`: a load generator for servers with etcd's API. It follows a fixed schedule and needs
//! little CPU.
//!
//! etcd's own `benchmark` waits for an answer before it sends the next request, and measures from
//! the time of sending: while a server stalls, it sends nothing, and counts the stall only once.
//! Here, requests are due at fixed times, and latency is measured from the time at which a request
//! *should* have been sent (the method of wrk2). Every request that is due during a stall shows it.
//!
//! ```text
//!  schedule ──► Workload ──► Connection ──► server
//!     │        a prepared     HTTP/2: one write for all
//!     │        request and    due requests, one read
//!     │        a new key      for all answers
//!     └──────────────────── Record ◄──┘
//!               intended          answered: HdrHistogram of the whole, and of each second
//! ```
//!
//! # Own HTTP/2 implementation
//!
//! On a machine with few cores, the load generator takes CPU time from the server that it measures.
//! Usual clients need 20 to 35 µs per request. This one needs about 4 µs when the server is busy,
//! mostly in the kernel, because it copies requests from a template and only counts answers. For
//! the server it looks like a usual client, with header compression, flow control and pings.
//!
//! # Limitations
//!
//! The status of failed calls is not decoded; failures are only counted.

mod call;
mod connection;
mod events;
mod failover;
mod fill;
mod frame;
mod idle;
mod kubernetes;
mod lag;
mod message;
mod poller;
mod pool;
mod record;
mod run;
mod socket;
mod unary;
mod workload;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context, Result};
use clap::{Parser, Subcommand};
use serde::Serialize;

/// Load generator for servers with etcd's API. Prints its results as JSON.
#[derive(Parser)]
#[command(name = "load")]
struct Line {
    #[command(subcommand)]
    command: Command,
    /// Directory with ca.crt, tls.crt and tls.key, for TLS with a client certificate
    #[arg(long, global = true)]
    certificates: Option<PathBuf>,
}

#[derive(Subcommand)]
enum Command {
    /// Send requests on a schedule, or as fast as they are answered
    Run(run::Options),
    /// Kill or stop a process and measure the outage
    Failover(failover::Options),
    /// Hold connections that only watch
    Idle(idle::Options),
    /// Measure how far a cluster is behind the one that it follows
    Lag(lag::Options),
    /// Do what a Kubernetes does to its store
    Kubernetes(kubernetes::Options),
    /// Measure the rate of events for 1000 watchers of one key
    Events {
        /// Client address of a member
        #[arg(long)]
        endpoint: SocketAddr,
        /// Number of puts
        #[arg(long)]
        puts: u64,
    },
    /// Write keys of 32 bytes quickly, in transactions of 100 puts
    Fill {
        /// Client address of a member
        #[arg(long)]
        endpoint: SocketAddr,
        /// Number of different keys
        #[arg(long)]
        keys: usize,
        /// Number of puts
        #[arg(long)]
        puts: usize,
        /// Size of a value in bytes
        #[arg(long, default_value_t = 256)]
        value_bytes: usize,
    },
    /// Create the lease that `run --op keepalive` renews
    Grant {
        /// Client address of a member
        #[arg(long)]
        endpoint: SocketAddr,
    },
    /// Print the status of members
    Status {
        /// Client addresses of the members, separated by commas
        #[arg(long, value_delimiter = ',', required = true)]
        endpoints: Vec<SocketAddr>,
    },
    /// Write one key
    Put {
        /// Client address of a member
        #[arg(long)]
        endpoint: SocketAddr,
        /// Key to write
        #[arg(long)]
        key: String,
        /// Size of the value in bytes
        #[arg(long, default_value_t = 256)]
        value_bytes: usize,
    },
    /// Count all keys
    Count {
        /// Client address of a member
        #[arg(long)]
        endpoint: SocketAddr,
    },
    /// Defragment the storage of a member
    Defragment {
        /// Client address of a member
        #[arg(long)]
        endpoint: SocketAddr,
    },
    /// Compact the history
    Compact {
        /// Client address of a member
        #[arg(long)]
        endpoint: SocketAddr,
        /// Revision up to which the history is compacted
        #[arg(long)]
        revision: u64,
    },
}

fn main() -> ExitCode {
    match dispatch(Line::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("load: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn dispatch(Line { command, certificates }: Line) -> Result<()> {
    if let Some(directory) = certificates {
        socket::use_certificates(&directory)
            .with_context(|| format!("cannot use the certificates in {}", directory.display()))?;
    }
    match command {
        Command::Run(options) => print(&run::run(&options)?),
        Command::Failover(options) => print(&failover::run(&options)?),
        Command::Idle(options) => idle::run(&options),
        Command::Lag(options) => print(&lag::run(&options)?),
        Command::Kubernetes(options) => print(&kubernetes::run(&options)?),
        Command::Events { endpoint, puts } => print(&events::run(endpoint, puts)?),
        Command::Fill { endpoint, keys, puts, value_bytes } => {
            fill::run(endpoint, "fill/", (keys, puts), value_bytes).map(drop)
        }
        Command::Grant { endpoint } => unary::grant(endpoint),
        Command::Status { endpoints } => print(&unary::status(&endpoints)?),
        Command::Put { endpoint, key, value_bytes } => unary::put(endpoint, &key, value_bytes),
        Command::Count { endpoint } => print(&unary::count(endpoint)?),
        Command::Defragment { endpoint } => unary::defragment(endpoint),
        Command::Compact { endpoint, revision } => unary::compact(endpoint, revision),
    }
}

fn print(value: &impl Serialize) -> Result<()> {
    let text = serde_json::to_string_pretty(value).context("cannot write JSON")?;
    println!("{text}");
    Ok(())
}

#[cfg(test)]
mod tests {
    #[test]
    fn definition_of_the_commands_is_consistent() {
        <super::Line as clap::CommandFactory>::command().debug_assert();
    }
}
