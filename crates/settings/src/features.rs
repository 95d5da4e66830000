//! etcd's feature gates.

use std::collections::BTreeMap;

use crate::nearest::nearest;
use crate::notice::Notice;

/// A feature gate.
struct Gate {
    name: &'static str,
    /// `ALPHA` gates are off by default, `BETA` gates are on.
    stage: &'static str,
    /// Why the gate has no effect in Holdfast.
    effect: &'static str,
}

/// The stages of a gate.
const ALPHA: &str = "ALPHA";
const BETA: &str = "BETA";

/// Feature gates of etcd 3.7. None has an effect: each feature is either always on or does not
/// exist.
const GATES: [Gate; 9] = [
    gate("CompactHashCheck", ALPHA, "members always compare their data; see --compare-members"),
    gate("FastLeaseKeepAlive", BETA, "keeping a lease alive never waits for the log"),
    gate("InitialCorruptCheck", ALPHA, "checksums of all data are verified at every start"),
    gate("LeaseCheckpoint", ALPHA, "a new leader resets each lease to its full TTL"),
    gate("LeaseCheckpointPersist", ALPHA, "a new leader resets each lease to its full TTL"),
    gate("PriorityRequest", ALPHA, "leases and heartbeats always have priority"),
    gate("SetMemberLocalAddr", ALPHA, "the operating system chooses the local address"),
    gate("StopGRPCServiceOnDefrag", ALPHA, "there is no defragmentation"),
    gate("TxnModeWriteWithSharedBuffer", BETA, "transactions copy no buffers"),
];

const fn gate(name: &'static str, stage: &'static str, effect: &'static str) -> Gate {
    Gate { name, stage, effect }
}

/// State of all feature gates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FeatureGates {
    on: BTreeMap<&'static str, bool>,
}

impl Default for FeatureGates {
    fn default() -> FeatureGates {
        FeatureGates { on: GATES.iter().map(|gate| (gate.name, gate.stage == BETA)).collect() }
    }
}

impl FeatureGates {
    /// Returns the names of all gates.
    pub fn known() -> impl Iterator<Item = &'static str> {
        GATES.iter().map(|gate| gate.name)
    }

    /// Returns whether a gate is on; `None` if it does not exist.
    #[must_use]
    pub fn is_on(&self, name: &str) -> Option<bool> {
        self.on.get(name).copied()
    }

    /// Returns each gate with its stage and state, for `/metrics`.
    pub fn iter(&self) -> impl Iterator<Item = (&'static str, &'static str, bool)> {
        GATES.iter().map(|gate| (gate.name, gate.stage, self.on[gate.name]))
    }

    /// Parses `A=true,B=false`.
    ///
    /// # Errors
    ///
    /// A description of the problem.
    pub fn parse(text: &str, notices: &mut Vec<Notice>) -> Result<FeatureGates, String> {
        let mut gates = FeatureGates::default();
        for pair in text.split(',').map(str::trim).filter(|pair| !pair.is_empty()) {
            let (name, value) = pair.split_once('=').ok_or_else(|| {
                format!("invalid value `{pair}` for --feature-gates: expected A=true,B=false")
            })?;
            let on = match value.trim() {
                "1" | "t" | "T" | "true" | "TRUE" | "True" => true,
                "0" | "f" | "F" | "false" | "FALSE" | "False" => false,
                other => {
                    return Err(format!(
                        "invalid value `{other}` for the feature gate {name}: expected true or \
                         false"
                    ));
                }
            };
            let name = name.trim();
            if name == "AllAlpha" || name == "AllBeta" {
                notices.push(Notice::info(format!("the feature gate {name} has no effect")));
                continue;
            }
            let gate = GATES.iter().find(|gate| gate.name == name).ok_or_else(|| unknown(name))?;
            gates.on.insert(gate.name, on);
            notices.push(Notice::info(format!(
                "the feature gate {name} has no effect: {}",
                gate.effect
            )));
        }
        let is_on = |name| gates.is_on(name) == Some(true);
        if is_on("LeaseCheckpointPersist") && !is_on("LeaseCheckpoint") {
            return Err(
                "the feature gate LeaseCheckpointPersist needs LeaseCheckpoint=true".to_owned()
            );
        }
        Ok(gates)
    }
}

fn unknown(name: &str) -> String {
    match nearest(name, FeatureGates::known()) {
        Some(near) => {
            format!("unknown feature gate {name} in --feature-gates; did you mean {near}?")
        }
        None => format!(
            "unknown feature gate {name} in --feature-gates; known gates are {}",
            FeatureGates::known().collect::<Vec<_>>().join(", ")
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<FeatureGates, String> {
        FeatureGates::parse(text, &mut Vec::new())
    }

    #[test]
    fn gates_have_the_defaults_of_etcd_until_set() {
        let gates = parse("").unwrap();
        let on: Vec<_> = gates.iter().filter(|(.., on)| *on).map(|(name, ..)| name).collect();
        assert_eq!(on, ["FastLeaseKeepAlive", "TxnModeWriteWithSharedBuffer"]);
        let gates = parse("InitialCorruptCheck=true,FastLeaseKeepAlive=false").unwrap();
        assert_eq!(gates.is_on("InitialCorruptCheck"), Some(true));
        assert_eq!(gates.is_on("FastLeaseKeepAlive"), Some(false));
    }

    #[test]
    fn setting_a_gate_says_that_it_has_no_effect_and_why() {
        let mut notices = Vec::new();
        FeatureGates::parse("InitialCorruptCheck=true", &mut notices).unwrap();
        assert_eq!(
            notices[0].text,
            "the feature gate InitialCorruptCheck has no effect: checksums of all data are \
             verified at every start"
        );
    }

    #[test]
    fn wrong_gates_are_refused_with_the_reason() {
        for (text, error) in [
            ("Foo", "invalid value `Foo` for --feature-gates: expected A=true,B=false"),
            (
                "InitialCorruptChek=true",
                "unknown feature gate InitialCorruptChek in --feature-gates; did you mean \
                 InitialCorruptCheck?",
            ),
            (
                "LeaseCheckpoint=on",
                "invalid value `on` for the feature gate LeaseCheckpoint: expected true or false",
            ),
            (
                "LeaseCheckpointPersist=true",
                "the feature gate LeaseCheckpointPersist needs LeaseCheckpoint=true",
            ),
        ] {
            assert_eq!(parse(text), Err(error.to_owned()), "{text}");
        }
        assert!(parse("Nothing=true").unwrap_err().ends_with("TxnModeWriteWithSharedBuffer"));
    }
}
