//! Flags for TLS and authentication.

use crate::flag::{Flag, Kind, flag, path, switch};

/// Sections of the configuration file with the settings of TLS.
const CLIENT: &str = "client-transport-security";
const PEER: &str = "peer-transport-security";

/// The `Security` group.
pub(super) const SECURITY: &[Flag] = &[
    path("cert-file", "Certificate to present to clients.").in_file(CLIENT, "cert-file"),
    path("key-file", "Private key of --cert-file.").in_file(CLIENT, "key-file"),
    switch(
        "client-cert-auth",
        "Require clients to present a certificate signed by --trusted-ca-file.",
    )
    .in_file(CLIENT, "client-cert-auth"),
    path(
        "client-cert-file",
        "Certificate to present when this member calls its own client port. Default: --cert-file.",
    )
    .in_file(CLIENT, "client-cert-file"),
    path("client-key-file", "Private key of --client-cert-file.")
        .in_file(CLIENT, "client-key-file"),
    path("client-crl-file", "Revocation list for client certificates.").in_file(CLIENT, "crl-file"),
    flag(
        "client-cert-allowed-hostname",
        Kind::List,
        "",
        "Accepted host names in client certificates.",
    )
    .in_file(CLIENT, "allowed-hostname"),
    flag(
        "client-cert-allowed-cn",
        Kind::List,
        "",
        "Accepted common names of client certificates. Holdfast only; etcd has it only in the \
         configuration file.",
    )
    .in_file(CLIENT, "allowed-cn"),
    path("trusted-ca-file", "CA certificates that verify clients.")
        .in_file(CLIENT, "trusted-ca-file"),
    switch("auto-tls", "Generate a self-signed certificate if --cert-file is not given.")
        .in_file(CLIENT, "auto-tls"),
    path("peer-cert-file", "Certificate to present to other members.").in_file(PEER, "cert-file"),
    path("peer-key-file", "Private key of --peer-cert-file.").in_file(PEER, "key-file"),
    switch(
        "peer-client-cert-auth",
        "Require members to present a certificate signed by --peer-trusted-ca-file.",
    )
    .in_file(PEER, "client-cert-auth"),
    path(
        "peer-client-cert-file",
        "Certificate to present when this member calls others. Default: --peer-cert-file.",
    )
    .in_file(PEER, "client-cert-file"),
    path("peer-client-key-file", "Private key of --peer-client-cert-file.")
        .in_file(PEER, "client-key-file"),
    path("peer-trusted-ca-file", "CA certificates that verify other members.")
        .in_file(PEER, "trusted-ca-file"),
    flag("peer-cert-allowed-cn", Kind::List, "", "Accepted common names of members' certificates.")
        .in_file(PEER, "allowed-cn"),
    flag(
        "peer-cert-allowed-hostname",
        Kind::List,
        "",
        "Accepted host names in members' certificates.",
    )
    .in_file(PEER, "allowed-hostname"),
    switch("peer-auto-tls", "Generate a self-signed certificate if --peer-cert-file is not given.")
        .in_file(PEER, "auto-tls"),
    path("peer-crl-file", "Revocation list for members' certificates.").in_file(PEER, "crl-file"),
    switch(
        "peer-skip-client-san-verification",
        "Do not check that a member's certificate contains its address.",
    )
    .in_file(PEER, "skip-client-san-verification")
    .without_effect(
        "certificates are checked against the lists of accepted names, never against addresses",
    ),
    flag(
        "self-signed-cert-validity",
        Kind::Number(0, 1000),
        "1",
        "Validity in years of the certificates that --auto-tls and --peer-auto-tls generate.",
    ),
    flag(
        "cipher-suites",
        Kind::List,
        "",
        "TLS 1.2 cipher suites to offer. Default: all safe ones.",
    ),
    flag(
        "tls-min-version",
        Kind::Choice(&["", "TLS1.2", "TLS1.3"]),
        "TLS1.2",
        "Oldest version of TLS to accept.",
    ),
    flag(
        "tls-max-version",
        Kind::Choice(&["", "TLS1.2", "TLS1.3"]),
        "",
        "Newest version of TLS to accept. Default: the newest supported one.",
    ),
    flag("cors", Kind::Set, "*", "Origins from which browsers may call; empty or * accepts all."),
    flag(
        "host-whitelist",
        Kind::Set,
        "*",
        "Accepted Host headers of HTTP requests without TLS; empty or * accepts all.",
    ),
];

/// The `Auth` group.
pub(super) const AUTH: &[Flag] = &[
    flag(
        "auth-token",
        Kind::Text,
        "simple",
        "Type of authentication tokens: simple, or jwt with options, as in \
         jwt,sign-method=RS256,priv-key=FILE,pub-key=FILE,ttl=10m.",
    ),
    flag(
        "bcrypt-cost",
        Kind::Number(0, u32::MAX as u64),
        "10",
        "Cost of hashing a new password with bcrypt, from 4 to 31.",
    ),
    flag(
        "auth-token-ttl",
        Kind::Number(0, u32::MAX as u64),
        "300",
        "Lifetime in seconds of a simple token after its last use.",
    ),
    switch(
        "audit-log",
        "Log every call, including reads, with its user, client address, keys, revision and \
         outcome. Values are not logged. Holdfast only.",
    ),
    path(
        "operator-token-file",
        "File with the token of the operator that manages this cluster. A call with this token \
         has all permissions, regardless of users and roles. Holdfast only.",
    ),
    switch(
        "protect-membership",
        "Refuse to add, update or remove members, unless the call has the token of \
         --operator-token-file. Holdfast only.",
    ),
];
