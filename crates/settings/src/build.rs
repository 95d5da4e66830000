//! Converts [`Settings`] to a [`Config`].

use std::path::PathBuf;
use std::time::Duration;

use crate::duration::parse_duration;
use crate::error::{ConfigError, alone};
use crate::flag::Effect;
use crate::notice::Notice;
use crate::values::{Origin, Settings, default};
use crate::{
    AllowList, AuthConfig, AutoCompaction, BackupConfig, CertificateFiles, ClientThreads,
    ClusterConfig, ClusterStart, Config, FeatureGates, FollowConfig, HttpSecurity, InitialCluster,
    Limits, LogConfig, LogFormat, LogLevel, LogOutput, MemberUrls, MetricsDetail,
    QUOTA_BYTES_DEFAULT, SocketOptions, SpansConfig, StorageConfig, Timing, TlsConfig, TlsPolicy,
    TlsVersion, TokenKind, WarningThresholds,
};

/// Shortest interval between pings of an idle client, as in gRPC for Go.
const KEEPALIVE_INTERVAL_MIN: Duration = Duration::from_secs(1);

/// Shortest interval between progress notifications, as in etcd.
const PROGRESS_INTERVAL_MIN: Duration = Duration::from_millis(100);

/// The costs that bcrypt supports, and etcd's default.
const BCRYPT_COSTS: std::ops::RangeInclusive<u32> = 4..=31;
const BCRYPT_COST_DEFAULT: u32 = 10;

/// Lifetime of tokens for `--auth-token-ttl 0`.
const TOKEN_TTL_DEFAULT: Duration = Duration::from_secs(300);

/// Converts settings to a configuration.
///
/// # Errors
///
/// If a refused flag is set, or if part of a value is invalid.
pub(crate) fn config(
    settings: &Settings,
    notices: &mut Vec<Notice>,
) -> Result<Config, ConfigError> {
    note_effects(settings, notices)?;
    check_log_rotation(settings)?;
    let name = settings.text("name");
    let urls = member_urls(settings);
    let cluster = cluster(settings, &name, &urls)?;
    let features = FeatureGates::parse(&settings.text("feature-gates"), notices)
        .map_err(ConfigError::Contradiction)?;
    Ok(Config {
        data_dir: settings
            .path("data-dir")
            .unwrap_or_else(|| PathBuf::from(format!("{name}.etcd"))),
        wal_dir: settings.path("wal-dir"),
        urls,
        cluster,
        follow: follow(settings)?,
        backup: BackupConfig::of(settings)?,
        timing: Timing {
            heartbeat: millis(settings, "heartbeat-interval"),
            election: millis(settings, "election-timeout"),
            hurry_first_election: settings.switch("initial-election-tick-advance"),
            leader_lease_reads: settings.switch("leader-lease-reads"),
        },
        limits: limits(settings),
        client_threads: ClientThreads::of(settings)?,
        storage: StorageConfig::of(settings),
        comparison: crate::ComparisonConfig::of(settings),
        client_tls: without_unverifiable_client_auth("", client_tls(settings)?, notices),
        peer_tls: without_unverifiable_client_auth("peer-", peer_tls(settings)?, notices),
        tls_policy: tls_policy(settings),
        security: HttpSecurity {
            host_whitelist: AllowList::new(settings.list("host-whitelist")),
            cors: cors(settings)?,
        },
        json_gateway: settings.switch("enable-grpc-gateway"),
        ui: settings.switch("ui"),
        auth: auth(settings, notices)?,
        auto_compaction: auto_compaction(settings)?,
        watch_progress_interval: settings
            .duration_unless_zero("watch-progress-notify-interval")
            .map_or(Duration::from_secs(600), |interval| interval.max(PROGRESS_INTERVAL_MIN)),
        warnings: WarningThresholds {
            apply: settings.duration("warning-apply-duration"),
            unary_request: settings.duration("warning-unary-request-duration"),
        },
        log: log(settings)?,
        metrics: match settings.text("metrics").as_str() {
            "extensive" => MetricsDetail::Extensive,
            _ => MetricsDetail::Basic,
        },
        spans: spans(settings)?,
        features,
        name,
    })
}

/// Adds a notice for each flag that has no effect, and returns an error for refused flags.
fn note_effects(settings: &Settings, notices: &mut Vec<Notice>) -> Result<(), ConfigError> {
    for (flag, given) in settings.given() {
        if given.named.name != flag.name {
            let (earlier, now) = (given.named.name, flag.name);
            notices.push(Notice::info(format!("--{earlier} was renamed to --{now}")));
        }
        match flag.effect {
            Effect::Used | Effect::Past | Effect::Alias(_) => {}
            Effect::Nothing(reason) => {
                notices.push(Notice::info(format!("--{} has no effect: {reason}", flag.name)));
            }
            Effect::Refused(advice) => {
                if given.value != default(flag) {
                    let origin = settings.origin_text(flag.name);
                    return Err(ConfigError::Refused { origin, advice });
                }
            }
        }
    }
    Ok(())
}

fn millis(settings: &Settings, name: &str) -> Duration {
    Duration::from_millis(settings.number(name))
}

fn member_urls(settings: &Settings) -> MemberUrls {
    let is_from_file = matches!(settings.origin("listen-client-urls"), Some(Origin::File(_)));
    let must_advertise = settings.is_set("listen-client-urls")
        && !settings.is_set("advertise-client-urls")
        && !is_from_file;
    MemberUrls {
        listen_peer: settings.urls("listen-peer-urls"),
        listen_client: settings.urls("listen-client-urls"),
        listen_client_http: settings.urls("listen-client-http-urls"),
        listen_metrics: settings.urls("listen-metrics-urls"),
        advertise_peer: settings.urls("initial-advertise-peer-urls"),
        // Empty makes the checks fail. The default, localhost, would send clients to their own
        // machine.
        advertise_client: if must_advertise {
            Vec::new()
        } else {
            settings.urls("advertise-client-urls")
        },
        sockets: SocketOptions { reuse_port: settings.switch("socket-reuse-port") },
    }
}

fn cluster(
    settings: &Settings,
    name: &str,
    urls: &MemberUrls,
) -> Result<ClusterConfig, ConfigError> {
    let text = settings.text("initial-cluster");
    let initial = if text.is_empty() {
        InitialCluster::alone(name, &urls.advertise_peer)
    } else {
        InitialCluster::parse(&text).map_err(|error| {
            ConfigError::Contradiction(format!(
                "{}: {error}",
                settings.origin_text("initial-cluster")
            ))
        })?
    };
    let join = settings.list("join");
    let start = match settings.text("initial-cluster-state").as_str() {
        _ if !join.is_empty() => ClusterStart::Join(join),
        "existing" => ClusterStart::Existing,
        _ => ClusterStart::New,
    };
    Ok(ClusterConfig {
        initial,
        start,
        token: settings.text("initial-cluster-token"),
        force_new: settings.switch("force-new-cluster"),
        strict_reconfiguration: settings.switch("strict-reconfig-check"),
        requires_catch_up: settings.switch("require-catch-up"),
        learners_max: settings.number("max-learners"),
        discovery: settings
            .given()
            .find(|(flag, given)| {
                flag.effect == Effect::Nothing(crate::table::ONLY_WITH_DATA)
                    && given.value != default(flag)
            })
            .map(|(flag, _)| settings.origin_text(flag.name)),
    })
}

fn follow(settings: &Settings) -> Result<Option<FollowConfig>, ConfigError> {
    let urls = settings.urls("follow");
    let (user, password_file) =
        (settings.text("follow-user"), settings.path("follow-password-file"));
    let identity = certificate(settings, "follow-cert", "follow-key")?;
    let trusted_ca = settings.path("follow-cacert");
    if urls.is_empty() {
        let others =
            ["cacert", "cert", "user", "forwards-writes"].map(|end| format!("follow-{end}"));
        return match others.iter().find(|name| settings.is_set(name)) {
            Some(name) => Err(alone(name, "follow")),
            None => Ok(None),
        };
    }
    let user = match password_file {
        Some(file) if !user.is_empty() => Some((user, file)),
        None if user.is_empty() => None,
        Some(_) => return Err(alone("follow-password-file", "follow-user")),
        None => return Err(alone("follow-user", "follow-password-file")),
    };
    let forwards_writes = settings.switch("follow-forwards-writes");
    Ok(Some(FollowConfig { urls, identity, trusted_ca, user, forwards_writes }))
}

fn limits(settings: &Settings) -> Limits {
    // Like in gRPC for Go, zero means no limit.
    let streams: u32 = settings.number("max-concurrent-streams");
    Limits {
        quota_bytes: match settings.integer("quota-backend-bytes") {
            0 => QUOTA_BYTES_DEFAULT,
            quota => u64::try_from(quota).unwrap_or(u64::MAX),
        },
        txn_ops: settings.number("max-txn-ops"),
        request_bytes: settings.number("max-request-bytes"),
        concurrent_streams: if streams == 0 { u32::MAX } else { streams },
        keepalive_interval: settings
            .duration_unless_zero("grpc-keepalive-interval")
            .map(|interval| interval.max(KEEPALIVE_INTERVAL_MIN)),
        keepalive_timeout: settings.duration_unless_zero("grpc-keepalive-timeout"),
    }
}

fn client_tls(settings: &Settings) -> Result<TlsConfig, ConfigError> {
    Ok(TlsConfig {
        identity: certificate(settings, "cert-file", "key-file")?,
        client_identity: certificate(settings, "client-cert-file", "client-key-file")?,
        trusted_ca: settings.path("trusted-ca-file"),
        revoked: settings.path("client-crl-file"),
        require_client_certificate: settings.switch("client-cert-auth"),
        allowed_names: settings.list("client-cert-allowed-cn"),
        allowed_hostnames: settings.list("client-cert-allowed-hostname"),
        auto: settings.switch("auto-tls"),
    })
}

fn peer_tls(settings: &Settings) -> Result<TlsConfig, ConfigError> {
    Ok(TlsConfig {
        identity: certificate(settings, "peer-cert-file", "peer-key-file")?,
        client_identity: certificate(settings, "peer-client-cert-file", "peer-client-key-file")?,
        trusted_ca: settings.path("peer-trusted-ca-file"),
        revoked: settings.path("peer-crl-file"),
        require_client_certificate: settings.switch("peer-client-cert-auth"),
        allowed_names: settings.list("peer-cert-allowed-cn"),
        allowed_hostnames: settings.list("peer-cert-allowed-hostname"),
        auto: settings.switch("peer-auto-tls"),
    })
}

/// Ignores `--client-cert-auth` if the certificate is self-signed and there is no CA to verify
/// clients' certificates with, as etcd does.
fn without_unverifiable_client_auth(
    prefix: &str,
    tls: TlsConfig,
    notices: &mut Vec<Notice>,
) -> TlsConfig {
    let is_made = tls.auto && tls.identity.is_none();
    if !tls.require_client_certificate || !is_made || tls.trusted_ca.is_some() {
        return tls;
    }
    notices.push(Notice::warn(format!(
        "--{prefix}client-cert-auth has no effect with --{prefix}auto-tls: verifying client \
         certificates needs --{prefix}trusted-ca-file"
    )));
    TlsConfig { require_client_certificate: false, ..tls }
}

/// Returns a certificate with its key, or `None` if neither is set.
fn certificate(
    settings: &Settings,
    certificate: &str,
    key: &str,
) -> Result<Option<CertificateFiles>, ConfigError> {
    match (settings.path(certificate), settings.path(key)) {
        (None, None) => Ok(None),
        (Some(certificate), Some(key)) => Ok(Some(CertificateFiles { certificate, key })),
        (Some(_), None) => Err(alone(certificate, key)),
        (None, Some(_)) => Err(alone(key, certificate)),
    }
}

fn tls_policy(settings: &Settings) -> TlsPolicy {
    let version = |name, or| match settings.text(name).as_str() {
        "TLS1.2" => TlsVersion::V12,
        "TLS1.3" => TlsVersion::V13,
        _ => or,
    };
    let years: u32 = settings.number("self-signed-cert-validity");
    TlsPolicy {
        cipher_suites: settings.list("cipher-suites"),
        version_min: version("tls-min-version", TlsVersion::V12),
        version_max: version("tls-max-version", TlsVersion::V13),
        self_signed_years: years.max(1),
    }
}

/// Returns the origins of `--cors`. Browsers omit the default port, so an origin with its default
/// port is also allowed without it.
fn cors(settings: &Settings) -> Result<AllowList, ConfigError> {
    let mut origins = settings.list("cors");
    for origin in origins.clone() {
        let rest = origin.strip_prefix("http://").or_else(|| origin.strip_prefix("https://"));
        let is_origin = rest.is_some_and(|rest| !rest.is_empty() && !rest.contains(['/', '?']));
        if !is_origin && !origin.is_empty() && origin != "*" {
            return Err(ConfigError::Value {
                origin: settings.origin_text("cors"),
                expected: "origins such as https://example.com:8443, or *".to_owned(),
                given: origin,
            });
        }
        let port = if origin.starts_with("https") { ":443" } else { ":80" };
        origins.extend(origin.strip_suffix(port).map(str::to_owned));
    }
    Ok(AllowList::new(origins))
}

fn auth(settings: &Settings, notices: &mut Vec<Notice>) -> Result<AuthConfig, ConfigError> {
    let text = settings.text("auth-token");
    let tokens = TokenKind::parse(&text, notices).map_err(|expected| ConfigError::Value {
        origin: settings.origin_text("auth-token"),
        expected,
        given: text,
    })?;
    let cost: u32 = settings.number("bcrypt-cost");
    let bcrypt_cost = if BCRYPT_COSTS.contains(&cost) {
        cost
    } else {
        notices.push(Notice::warn(format!(
            "--bcrypt-cost {cost} is not from {} to {}; using {BCRYPT_COST_DEFAULT}",
            BCRYPT_COSTS.start(),
            BCRYPT_COSTS.end()
        )));
        BCRYPT_COST_DEFAULT
    };
    let protects_membership = settings.switch("protect-membership");
    if protects_membership && settings.path("operator-token-file").is_none() {
        let origin = settings.origin_text("protect-membership");
        let advice = "without a token, nobody could change the members: add --operator-token-file";
        return Err(ConfigError::Refused { origin, advice });
    }
    Ok(AuthConfig {
        protects_membership,
        tokens,
        token_ttl: match settings.number("auth-token-ttl") {
            // As in etcd.
            0 => TOKEN_TTL_DEFAULT,
            seconds => Duration::from_secs(seconds),
        },
        bcrypt_cost,
        names_from_certificates: settings.switch("client-cert-auth"),
        operator_token_file: settings.path("operator-token-file"),
        audit_log: settings.switch("audit-log"),
    })
}

/// Validates `--log-rotation-config-json`, although log files are not rotated here.
fn check_log_rotation(settings: &Settings) -> Result<(), ConfigError> {
    let text = settings.text("log-rotation-config-json");
    let parsed: Result<serde_json::Map<_, _>, _> = serde_json::from_str(&text);
    if parsed.is_ok() || !settings.switch("enable-log-rotation") {
        return Ok(());
    }
    Err(ConfigError::Value {
        origin: settings.origin_text("log-rotation-config-json"),
        expected: r#"a JSON object such as {"maxsize": 100}"#.to_owned(),
        given: text,
    })
}

/// Parses the retention. A plain number means hours or revisions, depending on the mode.
fn auto_compaction(settings: &Settings) -> Result<AutoCompaction, ConfigError> {
    let text = settings.text("auto-compaction-retention");
    let invalid = |expected: &str| ConfigError::Value {
        origin: settings.origin_text("auto-compaction-retention"),
        expected: expected.to_owned(),
        given: text.clone(),
    };
    let number: Option<u64> = text.parse().ok();
    if text.is_empty() || number == Some(0) {
        return Ok(AutoCompaction::Off);
    }
    if settings.text("auto-compaction-mode") == "revision" {
        return number
            .map(AutoCompaction::Revisions)
            .ok_or_else(|| invalid("a number of revisions with --auto-compaction-mode revision"));
    }
    let duration = match number {
        Some(hours) => hours.checked_mul(3600).map(Duration::from_secs),
        None => parse_duration(&text),
    };
    match duration {
        Some(duration) if duration.is_zero() => Ok(AutoCompaction::Off),
        Some(duration) => Ok(AutoCompaction::Periodic(duration)),
        None => Err(invalid("a number of hours, or a duration such as 5m")),
    }
}

fn spans(settings: &Settings) -> Result<Option<SpansConfig>, ConfigError> {
    if !settings.switch("enable-distributed-tracing") {
        return Ok(None);
    }
    let address = settings.text("distributed-tracing-address");
    let authority: Option<http::uri::Authority> = address.parse().ok();
    let is_address = |authority: http::uri::Authority| {
        authority.port_u16().is_some() && !authority.host().is_empty() && !address.contains('@')
    };
    if !authority.is_some_and(is_address) {
        return Err(ConfigError::Value {
            origin: settings.origin_text("distributed-tracing-address"),
            expected: "an address of the form host:port, such as localhost:4317".to_owned(),
            given: address,
        });
    }
    Ok(Some(SpansConfig {
        address,
        service_name: settings.text("distributed-tracing-service-name"),
        instance_id: Some(settings.text("distributed-tracing-instance-id"))
            .filter(|id| !id.is_empty()),
        sampled_per_million: settings.number("distributed-tracing-sampling-rate"),
    }))
}

fn log(settings: &Settings) -> Result<LogConfig, ConfigError> {
    let names = settings.paths("log-outputs");
    if names.len() > 1 && names.iter().any(|name| name.as_os_str() == "default") {
        let names: Vec<_> = names.iter().map(|name| name.to_string_lossy()).collect();
        return Err(ConfigError::Contradiction(format!(
            "--log-outputs {} combines default with other outputs; use stderr instead of default",
            names.join(",")
        )));
    }
    let mut outputs: Vec<LogOutput> = names
        .into_iter()
        .map(|name| match name.to_str() {
            // systemd sends standard error to the journal.
            Some("default" | "stderr" | "systemd/journal") => LogOutput::Stderr,
            Some("stdout") => LogOutput::Stdout,
            Some(_) | None => LogOutput::File(name),
        })
        .collect();
    outputs.sort();
    outputs.dedup();
    if outputs.is_empty() {
        outputs.push(LogOutput::Stderr);
    }
    Ok(LogConfig {
        level: match settings.text("log-level").as_str() {
            _ if settings.switch("debug") => LogLevel::Debug,
            "debug" => LogLevel::Debug,
            "warn" | "warning" => LogLevel::Warn,
            "error" | "panic" | "fatal" => LogLevel::Error,
            _ => LogLevel::Info,
        },
        format: match settings.text("log-format").as_str() {
            "console" => LogFormat::Console,
            _ => LogFormat::Json,
        },
        outputs,
    })
}
