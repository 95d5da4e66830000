//! The command line of `adopt`.

use std::time::Duration;

use clap::Args;

use crate::moment;

#[derive(Debug, Args)]
pub(crate) struct Adopt {
    /// The StatefulSet of etcd, such as statefulset/shop-etcd
    #[arg(value_parser = stateful_set)]
    pub(crate) source: String,
    /// Name of the new RaftCluster; an existing one that already follows this etcd is used
    /// unchanged
    #[arg(value_parser = super::cluster_name)]
    pub(crate) name: String,
    /// Print the findings and the manifest, and change nothing
    #[arg(long, group = "mode")]
    pub(crate) dry_run: bool,
    /// Stop when the copy has caught up, before any client is moved
    #[arg(long, group = "mode")]
    pub(crate) copy_only: bool,
    /// Point the Services back to etcd, and remove the copy; refused after the promotion
    #[arg(long, group = "mode")]
    pub(crate) cancel: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    pub(crate) yes: bool,
    /// Secret with ca.crt, tls.crt and tls.key, issued by etcd's CA for both the old and the new
    /// DNS names
    #[arg(long, value_name = "SECRET")]
    pub(crate) tls_secret: Option<String>,
    /// Secret with the password of root, as its only key or as `password` (default: etcd's
    /// ETCD_ROOT_PASSWORD or ETCD_ROOT_PASSWORD_FILE)
    #[arg(long, value_name = "SECRET")]
    pub(crate) password_secret: Option<String>,
    /// Confirm that Argo CD, Flux or the StatefulSet's owner will not undo the changes
    #[arg(long)]
    pub(crate) sync_paused: bool,
    /// How long to wait for the copy, and for each step after the promotion
    #[arg(long, default_value = "30m", value_name = "DURATION", value_parser = moment::limit)]
    pub(crate) timeout: Duration,
}

fn stateful_set(text: &str) -> Result<String, &'static str> {
    let (kind, name) = text.split_once('/').unwrap_or(("sts", text));
    match kind.to_lowercase().trim_end_matches(".apps") {
        "sts" | "statefulset" | "statefulsets" => Ok(name.to_owned()),
        _ => Err("only a StatefulSet can be adopted: write statefulset/NAME"),
    }
}
