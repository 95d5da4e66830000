//! The flags that all commands share with kubectl.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;

use crate::moment;

/// The flags of kubectl that choose Kubernetes and the user.
#[derive(Debug, Default, Args)]
#[command(next_help_heading = "Options of kubectl")]
pub(crate) struct Connection {
    /// Namespace (default: that of the context)
    #[arg(short, long, global = true)]
    pub(crate) namespace: Option<String>,
    /// Context in the kubeconfig
    #[arg(long, global = true)]
    pub(crate) context: Option<String>,
    /// Path of the kubeconfig (default: $KUBECONFIG, or ~/.kube/config)
    #[arg(long, global = true, value_name = "FILE")]
    pub(crate) kubeconfig: Option<PathBuf>,
    /// Cluster in the kubeconfig
    #[arg(long, global = true, hide_short_help = true)]
    pub(crate) cluster: Option<String>,
    /// User in the kubeconfig
    #[arg(long, global = true, hide_short_help = true)]
    pub(crate) user: Option<String>,
    /// User to impersonate
    #[arg(long = "as", global = true, hide_short_help = true, value_name = "USER")]
    pub(crate) as_user: Option<String>,
    /// Group to impersonate; can be repeated
    #[arg(long, global = true, hide_short_help = true, value_name = "GROUP")]
    pub(crate) as_group: Vec<String>,
    /// UID to impersonate
    #[arg(long, global = true, hide_short_help = true, value_name = "UID")]
    pub(crate) as_uid: Option<String>,
    /// URL of the API server
    #[arg(short, long, global = true, hide_short_help = true, value_name = "URL")]
    pub(crate) server: Option<String>,
    /// Bearer token for the API server
    #[arg(long, global = true, hide_short_help = true)]
    pub(crate) token: Option<String>,
    /// CA certificate of the API server
    #[arg(long, global = true, hide_short_help = true, value_name = "FILE")]
    pub(crate) certificate_authority: Option<PathBuf>,
    /// Client certificate for the API server
    #[arg(long, global = true, hide_short_help = true, value_name = "FILE")]
    pub(crate) client_certificate: Option<String>,
    /// Private key of the client certificate
    #[arg(long, global = true, hide_short_help = true, value_name = "FILE")]
    pub(crate) client_key: Option<String>,
    /// Name that the certificate of the API server must have
    #[arg(long, global = true, hide_short_help = true, value_name = "NAME")]
    pub(crate) tls_server_name: Option<String>,
    /// Do not verify the certificate of the API server
    #[arg(long, global = true, hide_short_help = true, value_name = "BOOL")]
    #[arg(num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub(crate) insecure_skip_tls_verify: Option<bool>,
    /// How long to wait for an answer of the API server, such as 5s (default 0: no limit)
    #[arg(long, global = true, hide_short_help = true, value_name = "DURATION")]
    #[arg(value_parser = moment::limit)]
    pub(crate) request_timeout: Option<Duration>,
}
