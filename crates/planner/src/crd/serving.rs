//! Settings of the servers that users may change.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::rule::{self, rules};

/// Settings of the Holdfast server in each pod.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(default, rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = rules(rule::ELECTION)))]
pub struct ServerSpec {
    /// Interval between a leader's heartbeats in milliseconds.
    #[schemars(range(min = 5, max = 10_000))]
    pub heartbeat_millis: u32,
    /// Election timeout in milliseconds: how long followers wait for a heartbeat before they start
    /// an election. At least five times `heartbeatMillis`.
    #[schemars(range(min = 50, max = 50_000))]
    pub election_millis: u32,
    /// Maximum size of the store in bytes. Writes that exceed it are refused.
    #[schemars(range(min = 16_777_216i64, max = 107_374_182_400i64))]
    pub quota_bytes: i64,
    /// When old revisions are compacted.
    pub auto_compaction: AutoCompaction,
    /// Number of log entries after which a member writes a snapshot.
    #[schemars(range(min = 100, max = 10_000_000))]
    pub snapshot_count: u32,
    /// Additional flags for the server, each as `--flag=value`.
    #[schemars(length(max = 32), inner(length(max = 512)))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::EXTRA_ARGS)))]
    pub extra_args: Vec<String>,
}

/// When old revisions are compacted.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(default, rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = rules(rule::AUTO_COMPACTION)))]
pub struct AutoCompaction {
    /// Whether `retention` is a time (`Periodic`) or a number of revisions (`Revision`).
    pub mode: CompactionMode,
    /// How much history is kept: a time such as `1h`, or a number of revisions. `0` keeps
    /// everything.
    #[schemars(length(max = 32))]
    pub retention: String,
}

/// Unit of the retention of old revisions.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum CompactionMode {
    /// A time.
    Periodic,
    /// A number of revisions.
    Revision,
}

impl Default for ServerSpec {
    fn default() -> ServerSpec {
        ServerSpec {
            heartbeat_millis: 100,
            election_millis: 1000,
            quota_bytes: 2 << 30,
            auto_compaction: AutoCompaction::default(),
            snapshot_count: 10_000,
            extra_args: Vec::new(),
        }
    }
}

impl Default for AutoCompaction {
    fn default() -> AutoCompaction {
        AutoCompaction { mode: CompactionMode::Periodic, retention: "1h".to_owned() }
    }
}
