//! A non-blocking socket, with TLS if the program was given certificates.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use anyhow::{Context, Result};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, ClientConnection, RootCertStore};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);

static TLS: OnceLock<Arc<ClientConfig>> = OnceLock::new();

/// Makes all connections use TLS, with `ca.crt`, `tls.crt` and `tls.key` of a directory.
pub(crate) fn use_certificates(directory: &Path) -> Result<()> {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(directory.join("ca.crt"))?)?;
    let chain = vec![CertificateDer::from_pem_file(directory.join("tls.crt"))?];
    let key = PrivateKeyDer::from_pem_file(directory.join("tls.key"))?;
    let config = ClientConfig::builder().with_root_certificates(roots);
    let mut config = config.with_client_auth_cert(chain, key)?;
    config.alpn_protocols = vec![b"h2".to_vec()];
    TLS.get_or_init(|| Arc::new(config));
    Ok(())
}

/// A connected socket.
pub(crate) struct Socket {
    pub(crate) tcp: TcpStream,
    tls: Option<ClientConnection>,
    /// Encrypted input. TLS itself would read from the kernel in pieces of 4 KiB.
    encrypted: Vec<u8>,
}

/// Room that decrypted bytes may need beyond the encrypted ones: a record that was begun earlier.
const RECORD_BYTES_MAX: usize = 17 * 1024;

impl Socket {
    /// Connects, and completes the TLS handshake.
    pub(crate) fn connect(address: SocketAddr) -> Result<Socket> {
        let mut tcp = TcpStream::connect_timeout(&address, CONNECT_TIMEOUT)
            .with_context(|| format!("cannot connect to {address}"))?;
        tcp.set_nodelay(true)?;
        tcp.set_read_timeout(Some(CONNECT_TIMEOUT))?;
        let tls =
            TLS.get().map(|config| ClientConnection::new(config.clone(), address.ip().into()));
        let mut tls = tls.transpose()?;
        if let Some(tls) = &mut tls {
            tls.complete_io(&mut tcp).with_context(|| format!("TLS with {address} failed"))?;
        }
        tcp.set_nonblocking(true)?;
        Ok(Socket { tcp, tls, encrypted: Vec::new() })
    }

    /// Writes as much as the kernel accepts, and returns the number of bytes taken.
    pub(crate) fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut taken = 0;
        loop {
            let written = match &mut self.tls {
                Some(tls) if tls.wants_write() => tls.write_tls(&mut self.tcp).map(|_| 0),
                _ if taken == bytes.len() => return Ok(taken),
                Some(tls) => tls.writer().write(&bytes[taken..]),
                None => self.tcp.write(&bytes[taken..]),
            };
            let Some(written) = unless_blocked(written)? else { return Ok(taken) };
            taken += written;
        }
    }

    /// Reads into a buffer of several TLS records. Returns the number of bytes, and whether the
    /// kernel has no more.
    pub(crate) fn read(&mut self, buffer: &mut [u8]) -> io::Result<(usize, bool)> {
        let Some(tls) = &mut self.tls else { return read(&mut self.tcp, buffer) };
        let room = buffer.len() - RECORD_BYTES_MAX;
        if self.encrypted.len() < room {
            self.encrypted = vec![0; room];
        }
        let (len, is_empty) = read(&mut self.tcp, &mut self.encrypted[..room])?;
        let (mut encrypted, mut filled) = (&self.encrypted[..len], 0);
        while !encrypted.is_empty() && tls.read_tls(&mut encrypted)? > 0 {
            tls.process_new_packets().map_err(io::Error::other)?;
            filled += unless_blocked(tls.reader().read(&mut buffer[filled..]))?.unwrap_or(0);
        }
        Ok((filled, is_empty))
    }
}

fn read(tcp: &mut TcpStream, buffer: &mut [u8]) -> io::Result<(usize, bool)> {
    match unless_blocked(tcp.read(buffer))? {
        Some(0) => Err(io::Error::other("the server has closed the connection")),
        Some(len) => Ok((len, len < buffer.len())),
        None => Ok((0, true)),
    }
}

fn unless_blocked(result: io::Result<usize>) -> io::Result<Option<usize>> {
    match result {
        Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(None),
        result => result.map(Some),
    }
}
