//! A port on loopback that leads to the client port of a pod.
//!
//! Bytes pass as they are. With TLS, another user of this machine gets no further than the
//! member's request for a certificate.

use std::cell::Cell;
use std::net::Ipv4Addr;
use std::rc::Rc;

use anyhow::{Context as _, Error, Result, anyhow};
use ctl::Forwarded;
use http::StatusCode;
use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use kube::client::UpgradeConnectionError::ProtocolSwitch;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{JoinHandle, spawn_local};

use crate::api::{Kubernetes, explain};
use crate::cluster::Cluster;

/// The members' port for clients.
pub(crate) const CLIENT_PORT: u16 = 2379;

/// A forwarded port. It closes when it is dropped; its connections stay.
pub(crate) struct Forward {
    pub(super) pod: String,
    pub(crate) endpoint: Forwarded,
    /// Why the last connection failed.
    error: Rc<Cell<Option<Error>>>,
    listening: JoinHandle<()>,
}

impl Forward {
    pub(super) async fn open(
        kubernetes: &Kubernetes,
        cluster: &Cluster,
        pod: &str,
    ) -> Result<Forward> {
        let namespace = &kubernetes.namespace;
        // The operator verifies this name too, so every source of certificates has it.
        let server_name = format!("{pod}.{}-peers.{namespace}.svc", cluster.name());
        Forward::to(kubernetes, pod, CLIENT_PORT, server_name).await
    }

    /// Leads to a port of any pod, whose certificate must have `server_name`.
    pub(crate) async fn to(
        kubernetes: &Kubernetes,
        pod: &str,
        port: u16,
        server_name: String,
    ) -> Result<Forward> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await;
        let listener = listener.context("cannot listen on 127.0.0.1")?;
        let endpoint = Forwarded { address: listener.local_addr()?, server_name };
        let api: Api<Pod> = Api::namespaced(kubernetes.streams.clone(), &kubernetes.namespace);
        let error = Rc::new(Cell::new(None));
        let shared = (api, pod.to_owned(), Rc::clone(&error));
        let listening = spawn_local(async move {
            while let Ok((mut connection, _)) = listener.accept().await {
                let (api, pod, error) = shared.clone();
                spawn_local(async move {
                    if let Err(cause) = pass(&api, &pod, port, &mut connection).await {
                        error.set(Some(cause));
                    }
                });
            }
        });
        Ok(Forward { pod: pod.to_owned(), endpoint, error, listening })
    }

    /// Returns why the last connection failed. Its user sees only that it was closed.
    pub(crate) fn take_error(&self) -> Option<Error> {
        self.error.take()
    }
}

impl Drop for Forward {
    fn drop(&mut self) {
        self.listening.abort();
    }
}

/// Passes the bytes of one connection to the pod and back.
async fn pass(api: &Api<Pod>, pod: &str, port: u16, connection: &mut TcpStream) -> Result<()> {
    connection.set_nodelay(true)?;
    let mut tunnel = api.portforward(pod, &[port]).await.map_err(|error| {
        if matches!(error, kube::Error::UpgradeConnection(ProtocolSwitch(StatusCode::FORBIDDEN))) {
            return anyhow!("you need the rights get and create for pods/portforward");
        }
        explain(error).context("Kubernetes cannot forward a port")
    })?;
    let mut stream = tunnel.take_stream(port).expect("the port was requested");
    let failure = tunnel.take_error(port).expect("the port was requested");
    let result = tokio::select! {
        biased;
        Some(failure) = failure => Err(anyhow!("{failure}")),
        // Both ends notice by themselves that the connection has ended.
        _ = tokio::io::copy_bidirectional(connection, &mut stream) => Ok(()),
    };
    tunnel.abort();
    result
}
