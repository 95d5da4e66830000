//! The part of the pod template for backups.
//!
//! Keys and certificates are files, which members read again when they change, so no pod restarts.
//! They are optional, so that a missing one stops the backups and not the members.

use planner::Capability;
use planner::crd::{BackupAuth, BackupSpec, BucketLookup, RaftCluster, ServerSideEncryption};
use serde_json::{Value, json};

use crate::names::ClusterContext;

/// Directory with access keys.
const KEYS_PATH: &str = "/etc/holdfast/backup-keys";

/// Directory with the certificate authority of the storage service.
const CA_PATH: &str = "/etc/holdfast/backup-ca";

/// Directory with the key that encrypts backups.
const ENCRYPTION_PATH: &str = "/etc/holdfast/backup-encryption";

/// Directory with the token that names the pod's ServiceAccount to a cloud.
const TOKEN_PATH: &str = "/etc/holdfast/backup-token";

/// Mount path of a volume for backups.
const PLACE_PATH: &str = "/var/lib/holdfast-backups";

/// Seconds for which a token is valid. Kubernetes renews it earlier.
const TOKEN_SECONDS: u32 = 3600;

/// Returns the flags of the server.
pub(super) fn arguments(backup: &BackupSpec, context: &ClusterContext) -> Vec<String> {
    let keep = &backup.keep;
    let mut arguments = vec![
        format!("--backup-url={}", url(backup)),
        format!("--backup-prefix={}", prefix(&context.namespace, &context.name)),
        format!("--backup-max-loss={}s", backup.max_loss_seconds),
        format!("--backup-snapshot-interval={}h", backup.every_hours),
        format!("--backup-retention={}h", 24 * keep.days),
    ];
    arguments.extend(backup.is_compressed().then(|| "--backup-compression=zstd".to_owned()));
    let numbers = [("daily", keep.daily), ("weekly", keep.weekly), ("monthly", keep.monthly)];
    for (name, number) in numbers.into_iter().filter(|(_, number)| *number != 0) {
        arguments.push(format!("--backup-keep-{name}={number}"));
    }
    arguments.extend(access(backup));
    arguments
}

/// Returns URL and flags with which a command reads the backups of a cluster.
pub(super) fn repository_arguments(backup: &BackupSpec, context: &ClusterContext) -> Vec<String> {
    let mut arguments =
        vec![format!("{}/{}", url(backup), prefix(&context.namespace, &context.name))];
    arguments.extend(access(backup));
    arguments
}

/// Returns the flag with which a command selects the cluster's own backups. Version 0.1.0 does not
/// know `--history`.
pub(super) fn selection(cluster: &RaftCluster) -> Option<String> {
    let status = cluster.status.as_ref()?;
    let cluster_id = status.cluster_id.as_ref()?;
    let history = status.backup.as_ref().and_then(|backup| backup.history.as_ref());
    Some(match history.filter(|_| !Capability::Histories.is_missing_in(&cluster.spec.version)) {
        Some(history) => format!("--history={history}"),
        None => format!("--cluster-id={cluster_id}"),
    })
}

/// Returns the URL as members see the repository.
fn url(backup: &BackupSpec) -> String {
    match claim(backup) {
        Some((_, path)) => format!("file://{PLACE_PATH}{path}"),
        None => backup.url.trim_end_matches('/').to_owned(),
    }
}

/// Returns whether a member that reports this URL and mounts this claim uses the repository.
pub(crate) fn is_in_use(backup: &BackupSpec, reported_url: &str, mounted: Option<&str>) -> bool {
    reported_url == url(backup) && mounted == claim(backup).map(|(name, _)| name)
}

/// Returns the flags with which the repository is reached.
fn access(backup: &BackupSpec) -> Vec<String> {
    let mut arguments = Vec::new();
    if let Some(region) = &backup.region {
        arguments.push(format!("--backup-region={region}"));
    }
    if let Some(endpoint) = &backup.endpoint {
        arguments.push(format!("--backup-endpoint={}", endpoint.trim_end_matches('/')));
    }
    arguments.extend(s3_options(backup));
    if backup.ca_ref.is_some() {
        arguments.push(format!("--backup-cacert={CA_PATH}/ca.crt"));
    }
    if backup.encryption_key_ref.is_some() {
        arguments.push(format!("--backup-encryption-key-file={ENCRYPTION_PATH}/key"));
    }
    if let Some(auth) = &backup.auth {
        let from = if auth.secret_ref.is_some() { KEYS_PATH } else { "platform" };
        arguments.push(format!("--backup-credentials={from}"));
    }
    arguments
}

/// Returns the flags for S3 that differ from their defaults. Version 0.1.0 refuses all of them.
fn s3_options(backup: &BackupSpec) -> impl Iterator<Item = String> {
    let lookup = backup.bucket_lookup.and_then(|lookup| match lookup {
        BucketLookup::Auto => None,
        BucketLookup::Host => Some("host"),
        BucketLookup::Path => Some("path"),
    });
    let sse = backup.sse.map(|sse| match sse {
        ServerSideEncryption::Aes256 => "AES256",
        ServerSideEncryption::Kms => "aws:kms",
        ServerSideEncryption::KmsDualLayer => "aws:kms:dsse",
    });
    let options = [
        ("bucket-lookup", lookup),
        ("sse", sse),
        ("sse-kms-key-id", backup.sse_kms_key_id.as_deref()),
        ("checksums", (backup.checksums == Some(false)).then_some("false")),
    ];
    options.into_iter().filter_map(|(name, value)| Some(format!("--backup-{name}={}", value?)))
}

/// Returns the path of a cluster's backups below the URL.
pub(crate) fn prefix(namespace: &str, name: &str) -> String {
    format!("{namespace}/{name}")
}

/// Returns the environment variables by which the clouds' own tools find a pod's identity.
pub(super) fn environment(backup: &BackupSpec) -> Vec<Value> {
    let variable = |name: &str, value: &str| json!({"name": name, "value": value});
    let file = format!("{TOKEN_PATH}/token");
    match &backup.auth {
        Some(BackupAuth { aws: Some(role), .. }) => vec![
            variable("AWS_ROLE_ARN", &role.role_arn),
            variable("AWS_WEB_IDENTITY_TOKEN_FILE", &file),
        ],
        Some(BackupAuth { azure: Some(application), .. }) => vec![
            variable("AZURE_CLIENT_ID", &application.client_id),
            variable("AZURE_TENANT_ID", &application.tenant_id),
            variable("AZURE_FEDERATED_TOKEN_FILE", &file),
        ],
        Some(BackupAuth { aws: None, azure: None, .. }) | None => Vec::new(),
    }
}

/// Returns the volumes with their mounts.
pub(super) fn volumes(backup: &BackupSpec) -> Vec<(Value, Value)> {
    let mut volumes = Vec::new();
    let mut add = |name: &str, path: &str, is_read_only: bool, source: (&str, Value)| {
        let volume = json!({"name": name, source.0: source.1});
        volumes.push((volume, json!({"name": name, "mountPath": path, "readOnly": is_read_only})));
    };
    if let Some((claim, _)) = claim(backup) {
        let source = json!({"claimName": claim});
        add("backups", PLACE_PATH, false, ("persistentVolumeClaim", source));
    }
    if let Some(ca) = &backup.ca_ref {
        let source = json!({"name": ca.name, "optional": true});
        add("backup-ca", CA_PATH, true, ("configMap", source));
    }
    if let Some(key) = &backup.encryption_key_ref {
        // Not optional: backups must never be stored without the encryption that is wanted.
        let source = json!({"secretName": key.name, "defaultMode": 0o440,
            "items": [{"key": key.key, "path": "key"}]});
        add("backup-encryption", ENCRYPTION_PATH, true, ("secret", source));
    }
    let auth = backup.auth.clone().unwrap_or_default();
    if let Some(keys) = &auth.secret_ref {
        let source = json!({"secretName": keys.name, "optional": true, "defaultMode": 0o440});
        add("backup-keys", KEYS_PATH, true, ("secret", source));
    }
    let audience = match (&auth.aws, &auth.azure) {
        (Some(_), _) => Some("sts.amazonaws.com"),
        (None, Some(_)) => Some("api://AzureADTokenExchange"),
        (None, None) => None,
    };
    if let Some(audience) = audience {
        let token = json!({"audience": audience, "expirationSeconds": TOKEN_SECONDS,
            "path": "token"});
        let source = json!({"sources": [{ "serviceAccountToken": token }], "defaultMode": 0o440});
        add("backup-token", TOKEN_PATH, true, ("projected", source));
    }
    volumes
}

/// Returns the volume claim for backups and the path in it, which is empty or begins with `/`.
pub(crate) fn claim(backup: &BackupSpec) -> Option<(&str, &str)> {
    let path = backup.url.strip_prefix("pvc://")?.trim_end_matches('/');
    Some(path.split_at(path.find('/').unwrap_or(path.len())))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spec(text: &str) -> BackupSpec {
        serde_yaml::from_str(text).unwrap()
    }

    #[test]
    fn keys_are_files_and_stay_out_of_the_template() {
        let backup = spec(
            "{url: 's3://b/eu/', region: eu-1, endpoint: 'https://s3:9000/', caRef: {name: ca}, \
             auth: {secretRef: {name: keys}}, keep: {daily: 30}, compression: Zstd, \
             encryptionKeyRef: {name: secret}}",
        );
        assert_eq!(
            arguments(&backup, &ClusterContext::demo()),
            [
                "--backup-url=s3://b/eu",
                "--backup-prefix=shop/demo",
                "--backup-max-loss=10s",
                "--backup-snapshot-interval=6h",
                "--backup-retention=168h",
                "--backup-compression=zstd",
                "--backup-keep-daily=30",
                "--backup-region=eu-1",
                "--backup-endpoint=https://s3:9000",
                "--backup-cacert=/etc/holdfast/backup-ca/ca.crt",
                "--backup-encryption-key-file=/etc/holdfast/backup-encryption/key",
                "--backup-credentials=/etc/holdfast/backup-keys",
            ]
        );
        let volumes = volumes(&backup);
        let sources: Vec<&Value> = volumes.iter().map(|(volume, _)| volume).collect();
        assert_eq!(sources[0]["configMap"]["name"], "ca");
        assert_eq!(sources[1]["secret"]["items"][0], json!({"key": "key", "path": "key"}));
        assert_eq!(sources[2]["secret"]["secretName"], "keys");
        assert_eq!(sources.len(), 3);
        assert!(environment(&backup).is_empty());
    }

    #[test]
    fn options_of_s3_reach_members_and_commands_only_if_they_are_set() {
        let backup = spec(
            "{url: 's3://b', bucketLookup: Host, sse: 'aws:kms', sseKMSKeyID: alias/b, \
             checksums: false}",
        );
        let flags = [
            "--backup-bucket-lookup=host",
            "--backup-sse=aws:kms",
            "--backup-sse-kms-key-id=alias/b",
            "--backup-checksums=false",
        ];
        assert_eq!(arguments(&backup, &ClusterContext::demo())[5..], flags);
        assert_eq!(repository_arguments(&backup, &ClusterContext::demo())[1..], flags);
        assert!(access(&spec("{url: 's3://b', bucketLookup: Auto, checksums: true}")).is_empty());
    }

    #[test]
    fn role_needs_no_key() {
        let role = "arn:aws:iam::111122223333:role/backups";
        let backup = spec(&format!("{{url: 's3://b', auth: {{aws: {{roleARN: '{role}'}}}}}}"));
        assert!(
            arguments(&backup, &ClusterContext::demo())
                .contains(&"--backup-credentials=platform".to_owned())
        );
        assert_eq!(environment(&backup)[0], json!({"name": "AWS_ROLE_ARN", "value": role}));
        let (volume, mount) = volumes(&backup).remove(0);
        let token = &volume["projected"]["sources"][0]["serviceAccountToken"];
        assert_eq!(token["audience"], "sts.amazonaws.com");
        assert_eq!(mount["mountPath"], TOKEN_PATH);
    }

    #[test]
    fn member_with_another_path_or_claim_does_not_use_the_repository() {
        let (volume, path) = (spec("url: pvc://new/a/"), "file:///var/lib/holdfast-backups/a");
        assert!(is_in_use(&volume, path, Some("new")));
        assert!(!is_in_use(&volume, path, Some("old")));
        assert!(!is_in_use(&volume, "file:///var/lib/holdfast-backups", Some("new")));
        assert!(is_in_use(&spec("url: s3://b/"), "s3://b", None));
    }

    #[test]
    fn claim_is_mounted_by_all_members() {
        for (url, path) in [("pvc://nfs", ""), ("pvc://nfs/a/b/", "/a/b")] {
            let backup = spec(&format!("{{url: '{url}'}}"));
            let flag = format!("--backup-url=file:///var/lib/holdfast-backups{path}");
            assert_eq!(arguments(&backup, &ClusterContext::demo())[0], flag);
            let (volume, mount) = volumes(&backup).remove(0);
            assert_eq!(volume["persistentVolumeClaim"]["claimName"], "nfs");
            assert_eq!(mount["readOnly"], false);
        }
    }
}
