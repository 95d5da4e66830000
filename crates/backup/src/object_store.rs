//! Opens the object stores of the clouds.

use std::env;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey, Checksum};
use object_store::azure::{AzureConfigKey, MicrosoftAzureBuilder, split_sas};
use object_store::gcp::GoogleCloudStorageBuilder;
use object_store::prefix::PrefixStore;
use object_store::{BackoffConfig, ClientOptions, ObjectStore, RetryConfig};
use settings::RepositoryConfig;

use crate::credentials::Credentials;
use crate::http::Connector;

/// What a request does if it fails. A long upload should survive a short fault, but a lasting one
/// must be reported soon.
const RETRY: RetryConfig = RetryConfig {
    backoff: BackoffConfig {
        init_backoff: Duration::from_millis(200),
        max_backoff: Duration::from_secs(4),
        base: 2.0,
    },
    max_retries: 6,
    retry_timeout: Duration::from_secs(15),
};

/// Variables of AWS for the credentials that it gives to machines and pods.
const AWS_PLATFORM: &[(&str, AmazonS3ConfigKey)] = &[
    ("AWS_ROLE_ARN", AmazonS3ConfigKey::RoleArn),
    ("AWS_ROLE_SESSION_NAME", AmazonS3ConfigKey::RoleSessionName),
    ("AWS_WEB_IDENTITY_TOKEN_FILE", AmazonS3ConfigKey::WebIdentityTokenFile),
    ("AWS_ENDPOINT_URL_STS", AmazonS3ConfigKey::StsEndpoint),
    ("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", AmazonS3ConfigKey::ContainerCredentialsRelativeUri),
    ("AWS_CONTAINER_CREDENTIALS_FULL_URI", AmazonS3ConfigKey::ContainerCredentialsFullUri),
    ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", AmazonS3ConfigKey::ContainerAuthorizationTokenFile),
];

/// The same for Azure.
const AZURE_PLATFORM: &[(&str, AzureConfigKey)] = &[
    ("AZURE_CLIENT_ID", AzureConfigKey::ClientId),
    ("AZURE_TENANT_ID", AzureConfigKey::AuthorityId),
    ("AZURE_FEDERATED_TOKEN_FILE", AzureConfigKey::FederatedTokenFile),
    ("AZURE_AUTHORITY_HOST", AzureConfigKey::AuthorityHost),
];

/// Opens a bucket of S3.
///
/// Without credentials, the library would ask the cloud's metadata service. So it gets some, unless
/// that is wanted. This holds for all stores here.
pub(crate) fn aws(
    config: &RepositoryConfig,
    (bucket, path): (&str, &str),
    credentials: &Credentials,
    connector: Connector,
) -> Result<Arc<dyn ObjectStore>> {
    let region = Some(config.region.clone()).filter(|region| !region.is_empty());
    let named = || variable("AWS_REGION").or_else(|| variable("AWS_DEFAULT_REGION"));
    let mut builder = AmazonS3Builder::new()
        .with_bucket_name(bucket)
        .with_region(region.or_else(named).unwrap_or_else(|| "us-east-1".to_owned()))
        // Buckets with Object Lock refuse uploads without.
        .with_checksum_algorithm(Checksum::SHA256)
        // Not all stores that speak S3 can delete many files at once.
        .with_disable_bulk_delete(true)
        .with_client_options(options(config))
        .with_retry(RETRY)
        .with_http_connector(connector);
    if !config.endpoint.is_empty() {
        builder = builder.with_endpoint(&config.endpoint);
    }
    if let Credentials::Aws { id, secret, token } = credentials {
        builder = builder.with_access_key_id(id).with_secret_access_key(secret);
        if let Some(token) = token {
            builder = builder.with_token(token);
        }
    } else {
        for (name, key) in AWS_PLATFORM {
            if let Some(value) = variable(name) {
                builder = builder.with_config(*key, value);
            }
        }
    }
    Ok(below(builder.build().context("S3 cannot be used")?, path))
}

/// Opens a bucket of Google Cloud Storage.
pub(crate) fn google(
    config: &RepositoryConfig,
    (bucket, path): (&str, &str),
    credentials: &Credentials,
    connector: Connector,
) -> Result<Arc<dyn ObjectStore>> {
    let mut builder = GoogleCloudStorageBuilder::new()
        .with_bucket_name(bucket)
        .with_client_options(options(config))
        .with_retry(RETRY)
        .with_http_connector(connector);
    if !config.endpoint.is_empty() {
        builder = builder.with_base_url(config.endpoint.trim_end_matches('/'));
    }
    if let Credentials::Google(key) = credentials {
        builder = builder.with_service_account_key(key);
    } else if let Some(path) = variable("GOOGLE_APPLICATION_CREDENTIALS") {
        builder = builder.with_application_credentials(path);
    }
    Ok(below(builder.build().context("Google Cloud Storage cannot be used")?, path))
}

/// Opens a container of Azure Blob Storage.
pub(crate) fn azure(
    config: &RepositoryConfig,
    (account, container, path): (&str, &str, &str),
    credentials: &Credentials,
    connector: Connector,
) -> Result<Arc<dyn ObjectStore>> {
    let mut builder = MicrosoftAzureBuilder::new()
        .with_account(account)
        .with_container_name(container)
        .with_client_options(options(config))
        .with_retry(RETRY)
        .with_http_connector(connector);
    if !config.endpoint.is_empty() {
        builder = builder.with_endpoint(config.endpoint.trim_end_matches('/').to_owned());
    }
    match credentials {
        Credentials::AzureKey(key) => builder = builder.with_access_key(key),
        Credentials::AzureSas(token) => {
            let pairs = split_sas(token).context("the shared access signature cannot be read")?;
            builder = builder.with_sas_authorization(pairs);
        }
        Credentials::None
        | Credentials::Aws { .. }
        | Credentials::Google(_)
        | Credentials::Platform => {
            for (name, key) in AZURE_PLATFORM {
                if let Some(value) = variable(name) {
                    builder = builder.with_config(*key, value);
                }
            }
        }
    }
    Ok(below(builder.build().context("Azure Blob Storage cannot be used")?, path))
}

fn options(config: &RepositoryConfig) -> ClientOptions {
    ClientOptions::new().with_allow_http(config.endpoint.starts_with("http://"))
}

fn below(store: impl ObjectStore, path: &str) -> Arc<dyn ObjectStore> {
    match path {
        "" => Arc::new(store),
        path => Arc::new(PrefixStore::new(store, path)),
    }
}

fn variable(name: &str) -> Option<String> {
    env::var(name).ok().filter(|value| !value.is_empty())
}
