//! Types for IDs and ordinals.

use std::fmt;
use std::hash::Hash;

use sha2::{Digest as _, Sha256};

/// Cluster ID. Printed in hexadecimal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ClusterId(pub u64);

/// Member ID, which is never reused. Printed in hexadecimal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MemberId(pub u64);

/// Ordinal of a pod in the StatefulSet, and of its volume. Several members may use it one after the
/// other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ordinal(pub u32);

/// UID of a Kubernetes object. Unlike its name, it is never reused.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Uid(pub String);

impl ClusterId {
    /// Parses the output of [`fmt::Display`].
    #[must_use]
    pub fn parse(text: &str) -> Option<ClusterId> {
        u64::from_str_radix(text, 16).ok().map(ClusterId)
    }
}

impl ClusterId {
    /// Returns the ID of the cluster that a survivor of this one begins after an approval. Members
    /// compute the same ID.
    #[must_use]
    pub fn recovered(self, approval: &str) -> ClusterId {
        ClusterId(hash(&[&self.0.to_le_bytes(), approval.as_bytes()]))
    }
}

/// Returns the first 8 bytes of SHA-256, little-endian.
#[must_use]
pub fn hash(parts: &[&[u8]]) -> u64 {
    let hash = parts.iter().fold(Sha256::new(), |hash, part| hash.chain_update(part));
    u64::from_le_bytes(*hash.finalize().first_chunk::<8>().expect("SHA-256 has 32 bytes"))
}

impl MemberId {
    /// Parses the output of [`fmt::Display`].
    #[must_use]
    pub fn parse(text: &str) -> Option<MemberId> {
        u64::from_str_radix(text, 16).ok().map(MemberId)
    }
}

impl Ordinal {
    /// Returns the name of the pod with this ordinal.
    #[must_use]
    pub fn pod_name(self, cluster: &str) -> String {
        format!("{cluster}-{self}")
    }

    /// Parses the ordinal at the end of a pod's name. Ordinals compare as numbers: `demo-10` comes
    /// after `demo-9`.
    #[must_use]
    pub fn of_pod(name: &str, cluster: &str) -> Option<Ordinal> {
        let digits = name.strip_prefix(cluster)?.strip_prefix('-')?;
        let is_plain = digits == "0" || !digits.starts_with(['0', '+']);
        if is_plain { digits.parse().ok().map(Ordinal) } else { None }
    }
}

impl fmt::Display for ClusterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:x}", self.0)
    }
}

impl fmt::Display for MemberId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:x}", self.0)
    }
}

impl fmt::Display for Ordinal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

impl fmt::Display for Uid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ordinals_are_numbers() {
        assert_eq!(Ordinal::of_pod("demo-10", "demo"), Some(Ordinal(10)));
        assert_eq!(Ordinal::of_pod("demo-x-1", "demo-x"), Some(Ordinal(1)));
        for other in ["demo", "demo-", "demo-x", "demo-01", "demo-+1", "other-1", "demo-x-1"] {
            assert_eq!(Ordinal::of_pod(other, "demo"), None, "{other}");
        }
        assert!(Ordinal(9) < Ordinal(10), "as numbers");
    }

    #[test]
    fn recovered_cluster_has_the_id_that_members_compute() {
        // The same numbers are in the tests of the server.
        assert_eq!(ClusterId(7).recovered("recover-1"), ClusterId(0xd9a7_224b_f7f7_8be1));
    }

    #[test]
    fn ids_are_read_as_they_are_written() {
        let id = MemberId(0x8e9e_05c5_2164_694d);
        assert_eq!(id.to_string(), "8e9e05c52164694d");
        assert_eq!(MemberId::parse(&id.to_string()), Some(id));
        assert_eq!(ClusterId::parse("xyz"), None);
    }
}
