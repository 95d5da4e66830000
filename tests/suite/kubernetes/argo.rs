//! Runs the health check for Argo CD with Lua 5.1, the version that Argo CD implements.

use std::process::Command;

use tests::programs::require;
use xtask::arch::Arch;
use xtask::tools::debian;

const SCRIPT: &str = include_str!("../../../charts/holdfast-operator/files/argocd-health.lua");

#[cfg(feature = "all-levels")]
mod gate {
    use super::*;

    #[test]
    fn alarms_and_stalls_are_degraded() {
        let lua = require(debian::unpack("lua5.1", Arch::HOST));
        for (ready, reason, stalled, expected) in [
            ("True", "Healthy", "False", "Healthy"),
            ("True", "Hibernated", "False", "Suspended"),
            ("False", "Updating", "False", "Progressing"),
            ("False", "Updating", "True", "Degraded"),
            ("False", "AlarmRaised", "False", "Degraded"),
            ("False", "CannotStore", "False", "Degraded"),
        ] {
            let program = format!(
                "obj = {{metadata = {{generation = 1}},
                status = {{observedGeneration = 1, conditions =
                {{{{type = 'Ready', status = '{ready}', reason = '{reason}'}},
                {{type = 'Stalled', status = '{stalled}'}}}}}}}}
                io.write((function() {SCRIPT} end)().status)"
            );
            let output =
                Command::new(lua.root.join("usr/bin/lua5.1")).args(["-e", &program]).output();
            let output = output.expect("Lua runs");
            assert_eq!(String::from_utf8_lossy(&output.stdout), expected, "{reason}: {output:?}");
        }
    }
}
