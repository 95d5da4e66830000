//! The members of all clusters, behind one socket: the address that was called tells which one is
//! meant. They use the certificates that the operator has issued, and demand its client
//! certificate.

use std::convert::Infallible;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Instant;

use anyhow::{Context as _, Result, bail, ensure};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use bytes::Bytes;
use etcd_api::etcdserverpb::{Member, MemberListResponse, ResponseHeader, StatusResponse};
use etcd_api::holdfast::{StateResponse, Storage};
use http_body_util::{BodyExt as _, Full};
use hyper::body::{Body, Incoming};
use hyper::header::{HeaderMap, HeaderValue};
use hyper::server::conn::http2;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::{TokioExecutor, TokioIo};
use prost::Message as _;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::sleep_until;
use tokio_rustls::TlsAcceptor;

use crate::world::{Cluster, MEMBERS, NAME, Shared, namespace, pod_at};

/// gRPC's code `FailedPrecondition`, with which a member says that there is no such user.
const NO_SUCH_USER: u16 = 9;

/// Serves all members until the runtime ends.
pub(crate) async fn serve(listener: TcpListener, world: Shared) {
    while let Ok((stream, _)) = listener.accept().await {
        tokio::spawn(connection(stream, world.clone()));
    }
}

async fn connection(stream: TcpStream, world: Shared) -> Result<()> {
    let IpAddr::V4(address) = stream.local_addr()?.ip() else { bail!("pods have IPv4") };
    let (cluster, ordinal) = pod_at(address).context("no pod has this address")?;
    stream.set_nodelay(true)?;
    world.lock().counts.connections += 1;
    ensure!(world.lock().clusters[cluster].failed != Some(ordinal), "the member has failed");
    let stream = TlsAcceptor::from(Arc::new(tls(&world, cluster)?)).accept(stream).await?;
    let service = service_fn(move |request| answer(world.clone(), (cluster, ordinal), request));
    let connection = http2::Builder::new(TokioExecutor::new());
    Ok(connection.serve_connection(TokioIo::new(stream), service).await?)
}

fn tls(world: &Shared, cluster: usize) -> Result<ServerConfig> {
    let file = |secret: &str, file: &str| {
        let key = format!("{}/{NAME}{secret}", namespace(cluster));
        let secret = world.lock().objects.get("secrets", &key).context("no Secret")?;
        anyhow::Ok(BASE64_STANDARD.decode(secret["data"][file].as_str().context("no file")?)?)
    };
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_slice(&file("-client-ca", "ca.crt")?)?)?;
    let clients = WebPkiClientVerifier::builder(Arc::new(roots)).build()?;
    let chain = vec![CertificateDer::from_pem_slice(&file(".server-tls", "tls.crt")?)?];
    let key = PrivateKeyDer::from_pem_slice(&file(".server-tls", "tls.key")?)?;
    let config = ServerConfig::builder().with_client_cert_verifier(clients);
    let mut config = config.with_single_cert(chain, key)?;
    config.alpn_protocols = vec![b"h2".to_vec()];
    Ok(config)
}

async fn answer(
    world: Shared,
    (at, ordinal): (usize, u32),
    request: Request<Incoming>,
) -> Result<Response<impl Body<Data = Bytes, Error = Infallible>>> {
    let method = request.uri().path().rsplit('/').next().unwrap_or_default();
    let cluster = world.lock().clusters[at].clone();
    ensure!(cluster.failed != Some(ordinal), "the member has failed");
    world.lock().counts.calls += 1;
    let election = cluster.elected_at.filter(|end| Instant::now() < *end);
    let leads = cluster.leader == ordinal && election.is_none();
    let header = header(at, ordinal, &cluster);
    let message = match method {
        "State" => {
            world.lock().counts.questions += u64::from(leads);
            world.lock().asked.extend(leads.then_some(at));
            let ResponseHeader { cluster_id, member_id, .. } = header;
            let summary = if leads && cluster.failed.is_none() { cluster.term } else { 0 };
            let storage = Some(Storage::default());
            let state =
                StateResponse { cluster_id, member_id, summary, storage, ..Default::default() };
            Some(state.encode_to_vec())
        }
        "Status" => {
            // Until the election ends, the others still name the leader that has failed.
            let leader = cluster.failed.filter(|_| election.is_some()).unwrap_or(cluster.leader);
            let (leader, raft_term) = (member_id(leader), cluster.term);
            let status =
                StatusResponse { header: Some(header), leader, raft_term, ..Default::default() };
            Some(status.encode_to_vec())
        }
        "MemberList" => {
            if let Some(end) = election {
                sleep_until(end.into()).await;
            }
            let members = (0..MEMBERS).map(|ordinal| member(at, ordinal)).collect();
            Some(MemberListResponse { header: Some(header), members }.encode_to_vec())
        }
        "AuthStatus" => Some(Vec::new()),
        "UserGet" => None,
        other => bail!("healthy members are not asked {other}"),
    };
    response(message)
}

fn member_id(ordinal: u32) -> u64 {
    0xa000_0000_0000_0000 + u64::from(ordinal)
}

fn header(at: usize, ordinal: u32, cluster: &Cluster) -> ResponseHeader {
    let cluster_id = 0xc000_0000_0000_0000 + at as u64;
    ResponseHeader {
        cluster_id,
        member_id: member_id(ordinal),
        revision: 1,
        raft_term: cluster.term,
    }
}

fn member(cluster: usize, ordinal: u32) -> Member {
    let name = format!("{NAME}-{ordinal}");
    let url = format!("https://{name}.{NAME}-peers.{}.svc:2380", namespace(cluster));
    Member { id: member_id(ordinal), name, peer_ur_ls: vec![url], ..Member::default() }
}

fn response(
    message: Option<Vec<u8>>,
) -> Result<Response<impl Body<Data = Bytes, Error = Infallible> + use<>>> {
    let mut trailers = HeaderMap::new();
    let code = if message.is_some() { 0 } else { NO_SUCH_USER };
    trailers.insert("grpc-status", HeaderValue::from(code));
    let mut frame = Vec::new();
    if let Some(message) = message {
        // A message follows a byte for the compression and its length, most significant byte first.
        frame.push(0);
        frame.extend(u32::try_from(message.len())?.swap_bytes().to_le_bytes());
        frame.extend(message);
    }
    let body = Full::from(frame).with_trailers(async { Some(Ok(trailers)) });
    Ok(Response::builder().header("content-type", "application/grpc").body(body)?)
}
