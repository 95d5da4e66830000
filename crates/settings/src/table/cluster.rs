//! Flags for clustering: the initial members, and how a new member joins.

use crate::flag::{Flag, Kind, flag, path, switch};

/// Reason and advice for flags of discovery.
pub(crate) const NO_DISCOVERY: &str =
    "there is no discovery; list the members in --initial-cluster, or join a cluster with --join";

/// Reason for the flags that turn discovery on.
pub(crate) const ONLY_WITH_DATA: &str =
    "there is no discovery; a member with data needs none, and one without data refuses this flag";

/// Section of the configuration file with the settings of discovery.
const DISCOVERY_CONFIG: &str = "discovery-config";

/// The `Clustering` group.
pub(super) const CLUSTER: &[Flag] = &[
    flag(
        "initial-advertise-peer-urls",
        Kind::Urls,
        "http://localhost:2380",
        "URLs at which other members reach this one.",
    ),
    flag(
        "initial-cluster",
        Kind::Text,
        "",
        "Initial members as name=peer-url,name=peer-url. Default: only this member.",
    ),
    flag(
        "initial-cluster-state",
        Kind::Choice(&["new", "existing"]),
        "new",
        "Whether the initial members form a new cluster, or this member was added to an existing \
         cluster. Ignored if the member has data.",
    ),
    flag(
        "initial-cluster-token",
        Kind::Text,
        "etcd-cluster",
        "Token that is hashed into the IDs of the cluster and its initial members. Different \
         tokens keep two clusters apart.",
    ),
    flag(
        "join",
        Kind::Set,
        "",
        "Peer addresses (host:port) of the cluster to join. A member without data starts and \
         waits: it becomes ready after it has been added to that cluster. Holdfast only.",
    ),
    flag(
        "advertise-client-urls",
        Kind::Urls,
        "http://localhost:2379",
        "URLs at which clients reach this member. Required with --listen-client-urls.",
    ),
    flag(
        "strict-reconfig-check",
        Kind::Switch,
        "true",
        "Refuse membership changes that could cost the cluster its quorum.",
    ),
    flag("max-learners", Kind::Number(0, 1000), "1", "Maximum number of learners."),
    flag("pre-vote", Kind::Switch, "true", "Check that an election can be won before starting it.")
        .without_effect(
            "pre-vote is always on, so that a returning member does not depose a healthy leader",
        ),
];

/// The `Following` group.
pub(super) const FOLLOWING: &[Flag] = &[
    flag(
        "follow",
        Kind::Urls,
        "",
        "Client URLs of the source: an etcd or Holdfast cluster that this cluster replicates \
         continuously, for a migration or as a standby. This cluster must be new. It refuses \
         writes until you run `holdfast follow promote`. Holdfast only.",
    ),
    path("follow-cacert", "CA certificates that verify the members of the source."),
    path("follow-cert", "Client certificate to present to the source."),
    path("follow-key", "Private key of --follow-cert."),
    flag(
        "follow-user",
        Kind::Text,
        "",
        "User to log in as at the source, if that has authentication on. The user needs the role \
         root.",
    ),
    path("follow-password-file", "File with the password of --follow-user."),
    switch(
        "follow-forwards-writes",
        "Forward the writes of clients to the source instead of refusing them.",
    ),
];

/// The `Discovery` group. Discovery is not supported. The flags are known so that their use is
/// refused with a reason, instead of starting a cluster with one member.
pub(super) const DISCOVERY: &[Flag] = &[
    flag("discovery-token", Kind::Text, "", "Token of the cluster to discover.")
        .without_effect(ONLY_WITH_DATA)
        .in_file(DISCOVERY_CONFIG, "token"),
    flag("discovery-endpoints", Kind::Set, "", "Endpoints of the discovery service.")
        .without_effect(ONLY_WITH_DATA)
        .in_file(DISCOVERY_CONFIG, "client.endpoints"),
    flag("discovery-srv", Kind::Text, "", "DNS domain with the members' SRV records.")
        .without_effect(ONLY_WITH_DATA),
    flag("discovery-srv-name", Kind::Text, "", "Suffix of the SRV records' names.")
        .without_effect(ONLY_WITH_DATA),
    flag("discovery", Kind::Text, "", "URL of the discovery service of etcd 2.")
        .without_effect(ONLY_WITH_DATA),
    flag("discovery-proxy", Kind::Text, "", "HTTP proxy for the discovery service.")
        .without_effect(NO_DISCOVERY),
    flag(
        "discovery-fallback",
        Kind::Choice(&["exit", "proxy"]),
        "exit",
        "What to do if discovery fails.",
    )
    .without_effect(NO_DISCOVERY),
    flag("discovery-dial-timeout", Kind::Duration, "2s", "Timeout for connecting.")
        .without_effect(NO_DISCOVERY)
        .in_file(DISCOVERY_CONFIG, "client.dial-timeout"),
    flag("discovery-request-timeout", Kind::Duration, "5s", "Timeout for a request.")
        .without_effect(NO_DISCOVERY)
        .in_file(DISCOVERY_CONFIG, "client.request-timeout"),
    flag("discovery-keepalive-time", Kind::Duration, "2s", "Interval of keepalive pings.")
        .without_effect(NO_DISCOVERY)
        .in_file(DISCOVERY_CONFIG, "client.keepalive-time"),
    flag("discovery-keepalive-timeout", Kind::Duration, "6s", "Timeout for the answer to a ping.")
        .without_effect(NO_DISCOVERY)
        .in_file(DISCOVERY_CONFIG, "client.keepalive-timeout"),
    flag("discovery-insecure-transport", Kind::Switch, "true", "Connect without TLS.")
        .without_effect(NO_DISCOVERY)
        .in_file(DISCOVERY_CONFIG, "client.secure.insecure-transport"),
    switch("discovery-insecure-skip-tls-verify", "Do not verify the server's certificate.")
        .without_effect(NO_DISCOVERY)
        .in_file(DISCOVERY_CONFIG, "client.secure.insecure-skip-tls-verify"),
    path("discovery-cert", "Client certificate.")
        .without_effect(NO_DISCOVERY)
        .in_file(DISCOVERY_CONFIG, "client.secure.cert"),
    path("discovery-key", "Private key of the client certificate.")
        .without_effect(NO_DISCOVERY)
        .in_file(DISCOVERY_CONFIG, "client.secure.key"),
    path("discovery-cacert", "CA certificates that verify the server.")
        .without_effect(NO_DISCOVERY)
        .in_file(DISCOVERY_CONFIG, "client.secure.cacert"),
    flag("discovery-user", Kind::Text, "", "User name.")
        .without_effect(NO_DISCOVERY)
        .in_file(DISCOVERY_CONFIG, "client.auth.username"),
    flag("discovery-password", Kind::Text, "", "Password.")
        .without_effect(NO_DISCOVERY)
        .in_file(DISCOVERY_CONFIG, "client.auth.password"),
];
