//! Listening addresses and their sockets.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::{fmt, io};

use settings::Url;
use tokio::net::{TcpListener, UnixListener};

use crate::peer::Remote;
use crate::socket::Socket;
use crate::tcp::{self, Sharing};

/// An address to listen on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Address {
    /// A TCP address.
    Tcp {
        /// A name or an IP address, without the brackets of IPv6. `0.0.0.0`, `::` and an empty host
        /// mean every address of this machine, IPv4 and IPv6.
        host: String,
        /// The port. Zero means any free port.
        port: u16,
    },
    /// A Unix socket.
    Unix {
        /// Path of the socket file.
        path: PathBuf,
    },
}

/// Whether an address uses TLS.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Security {
    /// Plaintext only.
    Plain,
    /// TLS only.
    Tls,
    /// TLS or plaintext, as the client chooses.
    Either,
}

/// The kinds of requests that an address serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Serves {
    /// gRPC calls and HTTP pages.
    All,
    /// gRPC calls only.
    Calls,
    /// HTTP pages only.
    Pages,
    /// HTTP pages only, for monitoring. Settings that restrict clients do not apply.
    Metrics,
}

/// An address to listen on, with its settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listen {
    /// The address.
    pub at: Address,
    /// Whether it uses TLS.
    pub security: Security,
    /// The kinds of requests that it serves.
    pub serves: Serves,
    /// Whether other processes may listen there too.
    pub sharing: Sharing,
}

/// A listening address.
#[derive(Debug)]
pub struct Listener {
    pub(crate) at: Address,
    pub(crate) security: Security,
    pub(crate) serves: Serves,
    socket: Listening,
}

#[derive(Debug)]
enum Listening {
    Tcp(TcpListener),
    Unix(UnixListener, #[expect(dead_code, reason = "dropping it removes the file")] Removed),
}

/// Removes the socket file when the listener is dropped.
#[derive(Debug)]
struct Removed(PathBuf);

impl Drop for Removed {
    fn drop(&mut self) {
        // The file may be gone already, which is fine.
        let _ = std::fs::remove_file(&self.0);
    }
}

/// Why an address cannot be listened on.
#[derive(Debug, thiserror::Error)]
pub enum BindError {
    /// The host name has no address.
    #[error(
        "cannot listen on {at}: the name `{host}` has no address; use a name that this machine \
         can resolve, or an IP address such as 0.0.0.0"
    )]
    Unresolvable {
        /// The configured address.
        at: Address,
        /// The host name.
        host: String,
        /// The resolver's error. `None` if it found no address.
        source: Option<io::Error>,
    },
    /// Another process listens there.
    #[error(
        "cannot listen on {at}: the address is in use; stop the process that uses it, or choose \
         another port"
    )]
    InUse {
        /// The address.
        at: Address,
    },
    /// The address belongs to another machine.
    #[error(
        "cannot listen on {at}: {address} is not an address of this machine; listen on one that \
         is, or on 0.0.0.0, and use this one in the advertised URLs"
    )]
    NotHere {
        /// The configured address.
        at: Address,
        /// The IP address that it resolves to.
        address: SocketAddr,
    },
    /// The process lacks permission.
    #[error(
        "cannot listen on {at}: permission denied; ports below 1024 and other users' \
         directories need privileges, so choose another address or run with these privileges"
    )]
    Denied {
        /// The address.
        at: Address,
    },
    /// The same address is configured twice, for different kinds of requests.
    #[error(
        "cannot listen on {at}: the address is configured for {first} and for {second}; give \
         each its own address"
    )]
    Conflict {
        /// The address.
        at: Address,
        /// What it was configured for first.
        first: Serves,
        /// What it was configured for next.
        second: Serves,
    },
    /// Another error.
    #[error("cannot listen on {at}")]
    Other {
        /// The address.
        at: Address,
        /// The error of the system.
        source: io::Error,
    },
}

impl Address {
    /// Returns whether both are the same address, possibly written differently.
    fn is_same(&self, other: &Address) -> bool {
        let is_wildcard = |host: &str| matches!(host, "" | "0.0.0.0" | "::");
        match (self, other) {
            (Address::Tcp { host, port }, Address::Tcp { host: other_host, port: other_port }) => {
                let is_same_host =
                    host == other_host || is_wildcard(host) && is_wildcard(other_host);
                port == other_port && is_same_host
            }
            (Address::Unix { path }, Address::Unix { path: other }) => path == other,
            (Address::Tcp { .. }, Address::Unix { .. })
            | (Address::Unix { .. }, Address::Tcp { .. }) => false,
        }
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Address::Tcp { host, port } if host.contains(':') => write!(f, "[{host}]:{port}"),
            Address::Tcp { host, port } => write!(f, "{host}:{port}"),
            Address::Unix { path } => write!(f, "unix:{}", path.display()),
        }
    }
}

impl fmt::Display for Serves {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Serves::All => "clients",
            Serves::Calls => "gRPC clients only",
            Serves::Pages => "HTTP pages only",
            Serves::Metrics => "metrics",
        })
    }
}

impl Listen {
    /// Creates the settings for a URL.
    #[must_use]
    pub fn at(url: &Url, serves: Serves, sharing: Sharing) -> Listen {
        let at = match url.socket_path() {
            Some(path) => Address::Unix { path },
            None => Address::Tcp { host: url.host().to_owned(), port: url.port() },
        };
        let security = if url.scheme().is_tls() { Security::Tls } else { Security::Plain };
        Listen { at, security, serves, sharing }
    }
}

/// Opens all addresses. If the same address is listed with TLS and without, one socket accepts
/// both.
///
/// # Errors
///
/// If one of them cannot be opened. Those opened before are closed again.
pub async fn bind(wishes: &[Listen]) -> Result<Vec<Listener>, BindError> {
    let mut listeners = Vec::new();
    for wish in merge(wishes)? {
        let socket = match &wish.at {
            Address::Tcp { host, port } => bind_tcp(&wish.at, host, *port, wish.sharing).await?,
            Address::Unix { path } => bind_unix(&wish.at, path)?,
        };
        let Listen { at, security, serves, sharing: _ } = wish;
        listeners.push(Listener { at, security, serves, socket });
    }
    Ok(listeners)
}

/// Merges entries for the same address. Entries with port zero are never the same.
fn merge(wishes: &[Listen]) -> Result<Vec<Listen>, BindError> {
    let mut merged: Vec<Listen> = Vec::new();
    for wish in wishes {
        let is_any_port = matches!(wish.at, Address::Tcp { port: 0, .. });
        let same = merged.iter_mut().find(|other| !is_any_port && other.at.is_same(&wish.at));
        let Some(same) = same else {
            merged.push(wish.clone());
            continue;
        };
        if same.serves != wish.serves {
            return Err(BindError::Conflict {
                at: wish.at.clone(),
                first: same.serves,
                second: wish.serves,
            });
        }
        if same.security != wish.security {
            same.security = Security::Either;
        }
    }
    Ok(merged)
}

async fn bind_tcp(
    at: &Address,
    host: &str,
    port: u16,
    sharing: Sharing,
) -> Result<Listening, BindError> {
    let unresolvable =
        |source| BindError::Unresolvable { at: at.clone(), host: host.to_owned(), source };
    let found = tcp::resolve(host, port).await.map_err(|error| unresolvable(Some(error)))?;
    let address = found.ok_or_else(|| unresolvable(None))?;
    let listener = tcp::listen(address, sharing);
    listener.map(Listening::Tcp).map_err(|source| refused(at, Some(address), source))
}

fn bind_unix(at: &Address, path: &Path) -> Result<Listening, BindError> {
    // If nothing listens on the file, a killed process has left it behind.
    if std::os::unix::net::UnixStream::connect(path).is_ok() {
        return Err(BindError::InUse { at: at.clone() });
    }
    if is_socket(path) {
        std::fs::remove_file(path).map_err(|source| refused(at, None, source))?;
    }
    let listener = UnixListener::bind(path).map_err(|source| refused(at, None, source))?;
    Ok(Listening::Unix(listener, Removed(path.to_owned())))
}

fn is_socket(path: &Path) -> bool {
    use std::os::unix::fs::FileTypeExt;
    std::fs::symlink_metadata(path).is_ok_and(|metadata| metadata.file_type().is_socket())
}

fn refused(at: &Address, address: Option<SocketAddr>, source: io::Error) -> BindError {
    let at = at.clone();
    if source.kind() == io::ErrorKind::AddrInUse {
        return BindError::InUse { at };
    }
    if source.kind() == io::ErrorKind::PermissionDenied {
        return BindError::Denied { at };
    }
    match address {
        Some(address) if source.kind() == io::ErrorKind::AddrNotAvailable => {
            BindError::NotHere { at, address }
        }
        Some(_) | None => BindError::Other { at, source },
    }
}

impl Listener {
    /// Returns the actual address, with the port that was chosen if it was zero. `None` for a Unix
    /// socket.
    #[must_use]
    pub fn address(&self) -> Option<SocketAddr> {
        match &self.socket {
            Listening::Tcp(listener) => listener.local_addr().ok(),
            Listening::Unix(..) => None,
        }
    }

    /// Waits for the next connection.
    pub async fn accept(&self) -> io::Result<(Socket, Remote)> {
        match &self.socket {
            Listening::Tcp(listener) => {
                let (stream, address) = listener.accept().await?;
                // Responses are sent at once, not when a packet is full.
                stream.set_nodelay(true)?;
                Ok((Socket::Tcp(stream), Remote::Tcp(tcp::canonical(address))))
            }
            Listening::Unix(listener, _) => {
                let (stream, _) = listener.accept().await?;
                Ok((Socket::Unix(stream), Remote::Unix))
            }
        }
    }
}
