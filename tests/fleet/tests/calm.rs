//! Runs the operator with a small fleet.

use std::process::Command;

use serde_json::Value;
use tests::network::Network;
use tests::programs::{operator, require};

mod gate {
    use super::*;

    #[test]
    fn calm_clusters_get_one_question_and_a_new_leader_is_shown() {
        let operator = require(Network::check().and_then(|()| operator()));
        let mut fleet = Command::new(env!("CARGO_BIN_EXE_fleet"));
        let output =
            fleet.arg(operator).args(["--clusters=3", "--seconds=12", "--failures=1"]).output();
        let output = output.unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        let result: Value = serde_json::from_slice(&output.stdout).unwrap();
        let count = |name: &str| result["rest"][name].as_u64().unwrap();
        // Asking all members takes eleven calls.
        assert!(count("calls") < 6 * count("questions"), "{result}");
        assert_eq!(result["failures"].as_array().map(Vec::len), Some(1), "{result}");
    }
}
