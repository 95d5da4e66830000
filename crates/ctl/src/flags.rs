//! The flags that say which members to call, and how.

use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgAction, Args};

use crate::arguments::{CONNECTION, duration, switch};

// No doc comment: clap would make it the summary of each command.
#[expect(missing_docs, reason = "see above")]
#[derive(Args, Clone)]
#[command(next_help_heading = CONNECTION)]
pub struct Calling {
    /// Client URLs of members, separated by commas. Default: 127.0.0.1:2379.
    #[arg(long, value_name = "URLS", value_delimiter = ',', action = ArgAction::Set)]
    pub(crate) endpoints: Option<Vec<String>>,
    /// User to log in as. If no password is given, the command asks for it.
    #[arg(long, value_name = "NAME[:PASSWORD]")]
    pub(crate) user: Option<String>,
    /// Password of --user.
    #[arg(long, hide_short_help = true)]
    pub(crate) password: Option<String>,
    /// Authentication token to send instead of logging in.
    #[arg(long, value_name = "TOKEN", hide_short_help = true)]
    pub(crate) auth_jwt_token: Option<String>,
    /// File with the same token as the members' --operator-token-file, sent instead of logging in.
    #[arg(long, value_name = "FILE", hide_short_help = true)]
    pub(crate) operator_token_file: Option<PathBuf>,
    /// CA certificates with which to verify the members' certificates.
    #[arg(long, value_name = "FILE", hide_short_help = true)]
    pub(crate) cacert: Option<PathBuf>,
    /// Client certificate to present to members.
    #[arg(long, value_name = "FILE", hide_short_help = true)]
    pub(crate) cert: Option<PathBuf>,
    /// Private key of --cert.
    #[arg(long = "key", value_name = "FILE", hide_short_help = true)]
    pub(crate) key_file: Option<PathBuf>,
    /// Do not verify members' certificates.
    #[arg(long, hide_short_help = true)]
    pub(crate) insecure_skip_tls_verify: bool,
    /// With `false`, use TLS for endpoints without a scheme, even if no other TLS flag is given.
    #[arg(long, hide_short_help = true, value_name = "BOOL", value_parser = switch)]
    #[arg(num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub(crate) insecure_transport: Option<bool>,
    /// Timeout for connecting.
    #[arg(long, value_name = "DURATION", value_parser = duration, hide_short_help = true)]
    #[arg(default_value = "2s")]
    pub(crate) dial_timeout: Duration,
    /// Timeout for a request.
    #[arg(long, value_name = "DURATION", value_parser = duration, hide_short_help = true)]
    #[arg(default_value = "5s")]
    pub(crate) command_timeout: Duration,
    /// Idle time after which a watch checks that its member still answers. 0 turns the check off.
    #[arg(long, value_name = "DURATION", value_parser = duration, hide_short_help = true)]
    #[arg(default_value = "2s")]
    pub(crate) keepalive_time: Duration,
    /// Timeout for the keepalive check. After a timeout, the watch moves to another member.
    #[arg(long, value_name = "DURATION", value_parser = duration, hide_short_help = true)]
    #[arg(default_value = "6s")]
    pub(crate) keepalive_timeout: Duration,
    /// Print each member that is called, and why the next one is tried.
    #[arg(long, hide_short_help = true)]
    pub(crate) debug: bool,
    /// Not supported, and refused so that no other cluster is called by mistake.
    #[arg(long, short = 'd', hide = true)]
    pub(crate) discovery_srv: Option<String>,
}
