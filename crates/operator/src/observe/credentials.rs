//! The operator's credentials for connections to members: which Secrets they come from, and reading
//! them when they are needed for the first time.

use anyhow::{Context as _, Result};
use k8s_openapi::api::core::v1::Secret;
use kube::{Api, Client};
use planner::crd::RaftCluster;
use planner::observed::{Audience, Uid};
use tonic::metadata::AsciiMetadataValue;

use crate::auth;
use crate::cache::Caches;
use crate::certificates::{self, Identity};
use crate::members::{Access, Credentials, Login};
use crate::names::{CertificateSource, ClusterContext, source};

/// Returns which credentials are needed, with the versions of their Secrets.
pub(super) fn needed(caches: &Caches, cluster: &RaftCluster, context: &ClusterContext) -> Access {
    let token = caches.secrets.get(context, &context.token_secret());
    Access {
        credentials: certificate(caches, cluster, context),
        token: token.map(|token| Uid(token.uid.into())),
    }
}

fn certificate(caches: &Caches, cluster: &RaftCluster, context: &ClusterContext) -> Credentials {
    let version = |name: String| caches.secrets.get(context, &name).map(|found| found.version);
    let leaf = || version(context.leaf_secret(Audience::Client));
    match source(cluster, Audience::Client) {
        CertificateSource::Off => Credentials::None,
        CertificateSource::Auto => Credentials::Made {
            authority: version(context.authority_secret(Audience::Client)),
            leaf: leaf(),
        },
        CertificateSource::Issuer(_) => Credentials::ExternalCertificate { leaf: leaf() },
        CertificateSource::Secret(name) => Credentials::Given {
            secret: name.to_owned(),
            version: caches.given.get(context, name).map(|found| found.summary.version),
        },
    }
}

/// Reads the credentials.
pub(super) async fn fetch(
    client: &Client,
    access: &Access,
    context: &ClusterContext,
) -> Result<Login> {
    let identity = fetch_certificate(client, access, context).await?;
    if access.token.is_none() {
        return Ok(Login { identity, token: None });
    }
    let api: Api<Secret> = Api::namespaced(client.clone(), &context.namespace);
    let name = context.token_secret();
    let found = api.get_opt(&name).await.with_context(|| format!("cannot read Secret {name}"))?;
    let token = found.as_ref().and_then(auth::token).and_then(|token| token.parse().ok());
    Ok(Login { identity, token: token.map(sensitive) })
}

/// Keeps a token out of logs.
fn sensitive(mut token: AsciiMetadataValue) -> AsciiMetadataValue {
    token.set_sensitive(true);
    token
}

/// Reads the client certificate. `None` if it does not exist yet, or if none is needed.
async fn fetch_certificate(
    client: &Client,
    access: &Access,
    context: &ClusterContext,
) -> Result<Option<Identity>> {
    let api: Api<Secret> = Api::namespaced(client.clone(), &context.namespace);
    let read = async |name: String| {
        let found = api.get_opt(&name).await;
        found.with_context(|| format!("cannot read Secret {name}"))
    };
    let of_leaf = |leaf: Option<Secret>| leaf.and_then(|leaf| certificates::identity(None, &leaf));
    match &access.credentials {
        Credentials::None => Ok(None),
        Credentials::Made { leaf: None, .. }
        | Credentials::ExternalCertificate { leaf: None }
        | Credentials::Given { version: None, .. } => Ok(None),
        Credentials::Made { .. } => {
            let authority = read(context.authority_secret(Audience::Client)).await?;
            let leaf = read(context.leaf_secret(Audience::Client)).await?;
            let Some(leaf) = leaf else { return Ok(None) };
            // The token has all rights anyway. With this certificate, the operator keeps them at
            // members that have not restarted with a new token yet.
            let root = match (&access.token, &authority) {
                (Some(_), Some(authority)) => {
                    certificates::root_identity(context, authority, &leaf)
                }
                _ => None,
            };
            Ok(root.or_else(|| certificates::identity(authority.as_ref(), &leaf)))
        }
        Credentials::ExternalCertificate { .. } => {
            Ok(of_leaf(read(context.leaf_secret(Audience::Client)).await?))
        }
        Credentials::Given { secret, .. } => Ok(of_leaf(read(secret.clone()).await?)),
    }
}
