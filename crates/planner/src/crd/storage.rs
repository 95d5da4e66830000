//! Volumes of the members: size, StorageClass and retention.

use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::rule::{self, rules};

/// Volume of each member.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(default, rename_all = "camelCase")]
pub struct StorageSpec {
    /// Size of each volume. The minimum is twice `server.quotaBytes`. A full store with its history
    /// needs three times `server.quotaBytes` plus 256Mi. If you raise the size, the volumes grow
    /// one after the other, without a restart unless the storage driver needs one. Volumes cannot
    /// shrink.
    #[schemars(extend("x-kubernetes-validations" = rules(rule::SIZE)))]
    pub size: Quantity,
    /// Turns on automatic growth, up to this size. When less than 20% of a volume is free, all
    /// volumes grow by 50%, and by at least 5Gi. They grow at most once in 6 hours.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::MAX_SIZE)))]
    pub max_size: Option<Quantity>,
    /// StorageClass of the volumes. Default: the default StorageClass. If you change it, the
    /// members move to new volumes one at a time, and copy the data from the other members. If you
    /// remove it, the existing volumes stay.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    #[schemars(extend("x-kubernetes-validations" = rules(rule::STORAGE_CLASS)))]
    pub storage_class_name: Option<String>,
    /// Whether volumes are kept when they are no longer needed.
    pub retention: RetentionSpec,
    /// Storage format of the members. With `Segments`, the store may be larger than the memory;
    /// with `Snapshots`, all of it is in memory. Default: `Segments` for clusters created with
    /// version 0.2.0 or later, and `Snapshots` for older ones. Setting `Segments` converts an
    /// existing cluster, which then cannot be downgraded to a version before 0.2.0.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub format: Option<StorageFormat>,
}

/// Format of the members' files.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum StorageFormat {
    /// The store may be larger than the members' memory.
    Segments,
    /// The whole store is in memory, and versions before 0.2.0 can read the files.
    Snapshots,
}

/// Whether volumes are kept when they are no longer needed.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(default, rename_all = "camelCase")]
pub struct RetentionSpec {
    /// Whether volumes are kept when the RaftCluster is deleted. A new RaftCluster with the same
    /// name continues with the data on retained volumes.
    pub when_deleted: Retention,
    /// Whether a member's volume is kept when `replicas` is lowered. A retained volume is deleted
    /// when you scale up again and a new member gets its ordinal, because a removed member must not
    /// return.
    pub when_scaled: Retention,
}

/// Whether a volume is kept.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum Retention {
    /// Keep it.
    Retain,
    /// Delete it.
    Delete,
}

impl Default for StorageSpec {
    fn default() -> StorageSpec {
        StorageSpec {
            size: Quantity("8Gi".to_owned()),
            max_size: None,
            storage_class_name: None,
            retention: RetentionSpec::default(),
            format: None,
        }
    }
}

impl Default for RetentionSpec {
    fn default() -> RetentionSpec {
        RetentionSpec { when_deleted: Retention::Retain, when_scaled: Retention::Delete }
    }
}

/// Returns a quantity as a number of bytes, rounded up. `None` if it is not a positive quantity, or
/// too large.
#[must_use]
pub fn in_bytes(quantity: &str) -> Option<u64> {
    let end = quantity.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(quantity.len());
    let (number, suffix) = quantity.split_at(end);
    let (numerator, denominator) = match suffix {
        "" => (1, 1),
        "m" => (1, 1000),
        "k" => (1000, 1),
        "M" => (1000_u128.pow(2), 1),
        "G" => (1000_u128.pow(3), 1),
        "T" => (1000_u128.pow(4), 1),
        "P" => (1000_u128.pow(5), 1),
        "E" => (1000_u128.pow(6), 1),
        "Ki" => (1 << 10, 1),
        "Mi" => (1 << 20, 1),
        "Gi" => (1 << 30, 1),
        "Ti" => (1 << 40, 1),
        "Pi" => (1 << 50, 1),
        "Ei" => (1 << 60, 1),
        exponent => {
            let exponent = exponent.strip_prefix(['e', 'E'])?;
            (
                10_u128
                    .checked_pow(exponent.strip_prefix('+').unwrap_or(exponent).parse().ok()?)?,
                1,
            )
        }
    };
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let digits: u128 = format!("{whole}{fraction}").parse().ok()?;
    let denominator =
        10_u128.checked_pow(fraction.len().try_into().ok()?)?.checked_mul(denominator)?;
    let bytes = digits.checked_mul(numerator)?.div_ceil(denominator);
    u64::try_from(bytes).ok().filter(|bytes| *bytes != 0)
}

/// Returns a number of bytes as a quantity with the largest unit that needs no fraction.
#[must_use]
pub fn quantity_of(bytes: u64) -> String {
    let units = [("Ti", 40), ("Gi", 30), ("Mi", 20), ("Ki", 10)];
    let unit = units.into_iter().find(|(_, bits)| bytes.is_multiple_of(1 << bits) && bytes != 0);
    unit.map_or_else(|| bytes.to_string(), |(unit, bits)| format!("{}{unit}", bytes >> bits))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantities_are_read_as_kubernetes_writes_them() {
        for (text, bytes) in [
            ("8Gi", 8 << 30),
            ("1.5Gi", 3 << 29),
            ("8192Mi", 8 << 30),
            ("5000000000", 5_000_000_000),
            ("5G", 5_000_000_000),
            ("12e6", 12_000_000),
            ("1500m", 2),
        ] {
            assert_eq!(in_bytes(text), Some(bytes), "{text}");
        }
        for text in ["", "0", "-8Gi", "plenty", "8GiB", "1.2.3", "9999999999Ei", "1e99"] {
            assert_eq!(in_bytes(text), None, "{text}");
        }
    }

    #[test]
    fn bytes_are_written_with_the_largest_unit() {
        for text in ["8Gi", "1536Mi", "3Ti", "1025", "0"] {
            assert_eq!(quantity_of(in_bytes(text).unwrap_or(0)), text);
        }
    }
}
