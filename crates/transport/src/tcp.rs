//! Listening TCP sockets. Addresses have the same meaning as in Go's `net.Listen`, which etcd uses.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use socket2::{Domain, Protocol, Socket, TcpKeepalive, Type};
use tokio::net::{TcpListener, lookup_host};

/// Whether other processes may listen on the same port, each receiving some of the connections.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Sharing {
    /// No.
    #[default]
    Alone,
    /// Yes (`SO_REUSEPORT`).
    Shared,
}

/// Connections that the kernel queues until the server accepts them.
const BACKLOG_LEN: i32 = 4096;

/// Time between two probes on a quiet connection, as in etcd. They find clients whose machine is
/// gone, and keep firewalls from forgetting the connection.
const KEEPALIVE: Duration = Duration::from_secs(30);

/// Bytes that the kernel takes beyond what is on its way. They count towards a container's memory,
/// and would otherwise be megabytes for each client that does not read.
const UNSENT_BYTES_MAX: u32 = 32 << 10;

/// Resolves a host: returns its first IPv4 address, as etcd does, or else its first address. An
/// empty host means every address of this machine. `None` if the name has no address.
pub async fn resolve(host: &str, port: u16) -> io::Result<Option<SocketAddr>> {
    let name = if host.is_empty() { "0.0.0.0" } else { host };
    let addresses: Vec<SocketAddr> = lookup_host((name, port)).await?.collect();
    let v4 = addresses.iter().find(|address| address.is_ipv4());
    Ok(v4.or(addresses.first()).copied())
}

/// Listens on an address. Both `0.0.0.0` and `::` mean all IPv4 and IPv6 addresses, or all IPv4
/// addresses if the kernel has no IPv6.
pub fn listen(address: SocketAddr, sharing: Sharing) -> io::Result<TcpListener> {
    if !address.ip().is_unspecified() {
        return open(address, sharing);
    }
    let wildcard = |ip: IpAddr| SocketAddr::new(ip, address.port());
    match open(wildcard(Ipv6Addr::UNSPECIFIED.into()), sharing) {
        Err(error) if !is_final(&error) => open(wildcard(Ipv4Addr::UNSPECIFIED.into()), sharing),
        opened => opened,
    }
}

/// Returns whether IPv4 alone would fail for the same reason.
fn is_final(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::AddrInUse | io::ErrorKind::PermissionDenied)
}

fn open(address: SocketAddr, sharing: Sharing) -> io::Result<TcpListener> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    if address.is_ipv6() {
        // The kernel's default is configurable (net.ipv6.bindv6only).
        socket.set_only_v6(false)?;
    }
    // Without this option, connections of a process that has just ended block its port for a
    // minute.
    socket.set_reuse_address(true)?;
    socket.set_reuse_port(sharing == Sharing::Shared)?;
    // Accepted connections inherit these options.
    socket.set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEPALIVE).with_interval(KEEPALIVE))?;
    socket.set_tcp_notsent_lowat(UNSENT_BYTES_MAX)?;
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    socket.listen(BACKLOG_LEN)?;
    TcpListener::from_std(socket.into())
}

/// Returns the client's address as the client knows it. A socket for both IPv4 and IPv6 reports
/// IPv4 addresses as IPv6 ones (`::ffff:10.0.0.1`).
pub fn canonical(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}
