//! Clients of a single member, without retries or other endpoints.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};
use etcd_api::etcdserverpb as pb;
use etcd_api::health::health_client::HealthClient;
use pb::auth_client::AuthClient;
use pb::cluster_client::ClusterClient;
use pb::kv_client::KvClient;
use pb::lease_client::LeaseClient;
use pb::maintenance_client::MaintenanceClient;
use pb::watch_client::WatchClient;
use tonic::Status;
use tonic::transport::{Certificate, Channel, ClientTlsConfig, Endpoint, Identity};

/// Timeout for connecting, and for the answer to a keepalive ping.
const SILENCE_MAX: Duration = Duration::from_secs(2);
/// Interval of keepalive pings. etcd closes connections that send them more often than every five
/// seconds.
const SIGN_OF_LIFE_EVERY: Duration = Duration::from_secs(6);

fn endpoint(url: &str) -> Result<Endpoint> {
    Ok(Endpoint::from_shared(url.to_owned())
        .with_context(|| format!("{url} is not a valid URL"))?
        .tcp_nodelay(true)
        .connect_timeout(SILENCE_MAX)
        .http2_keep_alive_interval(SIGN_OF_LIFE_EVERY)
        .keep_alive_timeout(SILENCE_MAX)
        .initial_stream_window_size(8 << 20)
        .initial_connection_window_size(16 << 20))
}

/// A connection to one member.
#[derive(Clone, Debug)]
pub struct Client {
    channel: Channel,
}

impl Client {
    /// Creates a client of the member at `url`. It connects when it is first used, and again after
    /// a loss. It can be used only in the runtime in which it was created.
    ///
    /// # Errors
    ///
    /// If `url` is invalid.
    pub fn new(url: &str) -> Result<Client> {
        Ok(Client { channel: endpoint(url)?.connect_lazy() })
    }

    /// Like [`Client::new`], but without time limits of its own, for a member that is overloaded.
    ///
    /// # Errors
    ///
    /// If `url` is invalid.
    pub fn patient(url: &str) -> Result<Client> {
        Ok(Client { channel: Endpoint::from_shared(url.to_owned())?.connect_lazy() })
    }

    /// Creates a client with a certificate. `directory` contains `ca.crt`, `tls.crt` and `tls.key`,
    /// like a Secret. The files are read only once.
    ///
    /// # Errors
    ///
    /// If `url` is invalid, or the files cannot be used.
    pub fn with_certificate(url: &str, directory: &Path) -> Result<Client> {
        // Kubernetes replaces a link when a Secret changes. Resolving it first gives three files of
        // the same version.
        let directory = std::fs::canonicalize(directory)
            .with_context(|| format!("there is no directory {}", directory.display()))?;
        let read = |name: &str| {
            let path = directory.join(name);
            std::fs::read(&path).with_context(|| format!("cannot read {}", path.display()))
        };
        let tls = ClientTlsConfig::new()
            .ca_certificate(Certificate::from_pem(read("ca.crt")?))
            .identity(Identity::from_pem(read("tls.crt")?, read("tls.key")?));
        let endpoint = endpoint(url)?.tls_config(tls);
        let endpoint = endpoint.with_context(|| format!("{} is unusable", directory.display()))?;
        Ok(Client { channel: endpoint.connect_lazy() })
    }

    /// Returns the client of the KV service.
    #[must_use]
    pub fn kv(&self) -> KvClient<Channel> {
        KvClient::new(self.channel.clone())
            .max_decoding_message_size(usize::MAX)
            .max_encoding_message_size(usize::MAX)
    }

    /// Returns the client of the watch service.
    #[must_use]
    pub fn watch(&self) -> WatchClient<Channel> {
        WatchClient::new(self.channel.clone()).max_decoding_message_size(usize::MAX)
    }

    /// Returns the client of the lease service.
    #[must_use]
    pub fn lease(&self) -> LeaseClient<Channel> {
        LeaseClient::new(self.channel.clone())
    }

    /// Returns the client of the cluster service.
    #[must_use]
    pub fn cluster(&self) -> ClusterClient<Channel> {
        ClusterClient::new(self.channel.clone())
    }

    /// Returns the client of the maintenance service.
    #[must_use]
    pub fn maintenance(&self) -> MaintenanceClient<Channel> {
        MaintenanceClient::new(self.channel.clone()).max_decoding_message_size(usize::MAX)
    }

    /// Returns the client of the service for users and roles.
    #[must_use]
    pub fn auth(&self) -> AuthClient<Channel> {
        AuthClient::new(self.channel.clone())
    }

    /// Returns the client of the health service.
    #[must_use]
    pub fn health(&self) -> HealthClient<Channel> {
        HealthClient::new(self.channel.clone())
    }

    /// Writes a key. Returns the revision of the write.
    ///
    /// # Errors
    ///
    /// The server's error.
    pub async fn put(&self, key: &str, value: &str) -> Result<i64, Status> {
        let request = pb::PutRequest {
            key: key.to_owned().into(),
            value: value.to_owned().into(),
            ..Default::default()
        };
        let response = self.kv().put(request).await?.into_inner();
        Ok(revision(response.header.as_ref()))
    }

    /// Reads a key with a linearizable read.
    ///
    /// # Errors
    ///
    /// The server's error.
    pub async fn range(&self, key: &str) -> Result<pb::RangeResponse, Status> {
        let request = pb::RangeRequest { key: key.to_owned().into(), ..Default::default() };
        Ok(self.kv().range(request).await?.into_inner())
    }

    /// Returns the status of the member.
    ///
    /// # Errors
    ///
    /// The server's error.
    pub async fn status(&self) -> Result<pb::StatusResponse, Status> {
        Ok(self.maintenance().status(pb::StatusRequest {}).await?.into_inner())
    }

    /// Lists the members.
    ///
    /// # Errors
    ///
    /// The server's error.
    pub async fn members(&self) -> Result<Vec<pb::Member>, Status> {
        let request = pb::MemberListRequest { linearizable: true };
        Ok(self.cluster().member_list(request).await?.into_inner().members)
    }
}

/// Returns the revision in a response header; 0 without a header.
#[must_use]
pub fn revision(header: Option<&pb::ResponseHeader>) -> i64 {
    header.map_or(0, |header| header.revision)
}
