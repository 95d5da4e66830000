//! The addresses where peers connect to this member.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use settings::Url;
use tokio::net::{TcpListener, TcpStream, UnixListener, UnixStream};
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;
use tracing::{debug, warn};
use transport::{self, Refusals, Remote, Sharing};

use super::Host;
use super::net::{HELLO_TIMEOUT, Stream};

/// Pause after a failed accept: the system lacks a resource that ending connections free.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// The first bytes of a TLS handshake: record type and major version. As the length of a frame,
/// they would mean 66 kB or more.
const TLS_HANDSHAKE: [u8; 2] = [0x16, 0x03];

/// Returns the TLS configuration for one handshake, so that replaced certificates are used.
pub(crate) type ServerTls = Arc<dyn Fn() -> Result<Arc<rustls::ServerConfig>> + Send + Sync>;

/// A listening socket for peers.
#[derive(Debug)]
pub enum PeerListener {
    /// On a network.
    Tcp(TcpListener, Url),
    /// At a socket in the file system.
    Unix(UnixListener, Url),
}

/// An accepted connection.
enum Accepted {
    Tcp(TcpStream),
    Unix(UnixStream),
}

/// State shared by all connections to one address.
struct Address {
    url: Url,
    /// `None` if the address accepts plaintext only.
    tls: Option<ServerTls>,
    host: Arc<Host>,
    refusals: Refusals,
}

/// Listens on an address.
///
/// # Errors
///
/// If the address cannot be used. The text says what to do.
pub async fn bind(url: &Url) -> Result<PeerListener> {
    let advice = || {
        format!(
            "cannot listen for peers on {url}: stop the process that uses the address, or choose \
             another one with --listen-peer-urls; it must be an address of this machine"
        )
    };
    if url.scheme().is_unix() {
        // Removes the socket file of an earlier process, which would make binding fail.
        match std::fs::remove_file(url.host()) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                return Err(error).with_context(advice);
            }
            Ok(()) | Err(_) => {}
        }
        let listener = UnixListener::bind(url.host()).with_context(advice)?;
        return Ok(PeerListener::Unix(listener, url.clone()));
    }
    let address = transport::resolve(url.host(), url.port()).await.with_context(advice)?;
    let address = address
        .ok_or_else(|| anyhow!("the name does not resolve to an address"))
        .with_context(advice)?;
    let listener = transport::listen(address, Sharing::Alone).with_context(advice)?;
    Ok(PeerListener::Tcp(listener, url.clone()))
}

impl PeerListener {
    async fn accept(&self) -> io::Result<(Accepted, Remote)> {
        match self {
            PeerListener::Tcp(listener, _) => {
                let (stream, address) = listener.accept().await?;
                stream.set_nodelay(true)?;
                Ok((Accepted::Tcp(stream), Remote::Tcp(transport::canonical(address))))
            }
            PeerListener::Unix(listener, _) => {
                let (stream, _) = listener.accept().await?;
                Ok((Accepted::Unix(stream), Remote::Unix))
            }
        }
    }
}

/// Accepts connections until the process ends.
pub async fn accept(listener: PeerListener, tls: Option<ServerTls>, host: Arc<Host>) {
    let (PeerListener::Tcp(_, url) | PeerListener::Unix(_, url)) = &listener;
    let tls = tls.filter(|_| url.scheme().is_tls());
    let address = Arc::new(Address { url: url.clone(), tls, host, refusals: Refusals::of_peers() });
    loop {
        match listener.accept().await {
            Ok((stream, remote)) => {
                let address = address.clone();
                tokio::spawn(async move {
                    if let Err(reason) = address.serve(stream, remote).await {
                        address.refusals.warn(&address.url, remote, &reason);
                    }
                });
            }
            Err(error) => {
                warn!(%error, url = address.url.as_str(), "cannot accept connections of peers");
                sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}

impl Address {
    /// Serves a connection until it ends. Returns why it was refused, if it was.
    async fn serve(&self, stream: Accepted, remote: Remote) -> Result<(), String> {
        if self.tls.is_none() && begins_with_tls(&stream).await {
            return Err("the peer speaks TLS to an address that accepts plaintext only".to_owned());
        }
        let stream: Stream = match stream {
            Accepted::Tcp(stream) => Box::new(stream),
            Accepted::Unix(stream) => Box::new(stream),
        };
        let Some(tls) = &self.tls else {
            self.host.serve(stream).await;
            return Ok(());
        };
        let config =
            tls().map_err(|error| format!("cannot load this member's certificate: {error:#}"))?;
        let handshake = TlsAcceptor::from(config).accept(tls::ReadAhead::new(stream));
        match timeout(HELLO_TIMEOUT, handshake).await {
            Ok(Ok(stream)) => self.host.serve(Box::new(stream)).await,
            Ok(Err(error)) => return Err(tls::handshake_failure(&error)),
            Err(_) => debug!(%remote, "TLS handshake timed out"),
        }
        Ok(())
    }
}

/// Returns whether the peer starts a TLS handshake, without consuming any bytes.
async fn begins_with_tls(stream: &Accepted) -> bool {
    let Accepted::Tcp(stream) = stream else { return false };
    let mut first = [0; TLS_HANDSHAKE.len() + 1];
    let peeked = timeout(HELLO_TIMEOUT, stream.peek(&mut first)).await;
    matches!(peeked, Ok(Ok(3))) && first.starts_with(&TLS_HANDSHAKE) && first[2] != 0
}

#[cfg(test)]
mod tests {
    use rustls::pki_types::ServerName;
    use settings::TlsConfig;
    use tls::testing::{Authority, Logged, server, shown};
    use tokio::io::AsyncReadExt;
    use tokio_rustls::TlsConnector;

    use super::*;

    /// Listens for peers on all interfaces, and returns the port.
    async fn start(tls: Option<ServerTls>) -> u16 {
        let scheme = if tls.is_some() { "https" } else { "http" };
        let url = Url::parse(&format!("{scheme}://0.0.0.0:0")).unwrap();
        let listener = bind(&url).await.unwrap();
        let PeerListener::Tcp(socket, _) = &listener else { panic!("{listener:?}") };
        let port = socket.local_addr().unwrap().port();
        tokio::spawn(accept(listener, tls, Arc::default()));
        port
    }

    #[tokio::test]
    async fn refused_peers_are_logged_with_address_and_reason() {
        let logged = Logged::begin();
        let mut authority = Authority::new();
        let member = authority.issue("member", &["localhost"]);
        let tls = TlsConfig { trusted_ca: Some(authority.root()), ..shown(&member.files) };
        let tls = server(&tls).unwrap();
        let port = start(Some(Arc::new(move || Ok(tls.config())))).await;
        let connector = TlsConnector::from(authority.tool(None).config());
        let name = ServerName::try_from("localhost").unwrap();
        for local in ["127.0.0.1", "::1"] {
            let stream = TcpStream::connect((local, port)).await.unwrap();
            let address = stream.local_addr().unwrap().to_string();
            let mut stream = connector.connect(name.clone(), stream).await.unwrap();
            stream.read_to_end(&mut Vec::new()).await.unwrap_err();
            let line = logged.line(&address).await;
            assert!(line.contains("WARN") && line.contains("sent no certificate"), "{line}");
        }

        let port = start(None).await;
        let stream = TcpStream::connect(("127.0.0.1", port)).await.unwrap();
        connector.connect(name, stream).await.unwrap_err();
        logged.line("speaks TLS to an address that accepts plaintext only").await;
    }
}
