//! Runs the scripts under `tests/scripts`. Each one shows what the planner does in one situation.
//!
//! `UPDATE_GOLDENFILES=1 cargo test -p planner` records the output again. Read the difference.
//! Commands:
//!
//! | command | what it does |
//! | --- | --- |
//! | `healthy 3` | a settled cluster with three members |
//! | `empty 3` | three pods on empty volumes, and no cluster yet |
//! | `spec replicas=5 paused=yes …` | changes the specification |
//! | `pod 1 absent` | also `awaiting`, `silent`, `broken`, `deleting`, `same-node`, `fresh`, … |
//! | `request 1 16Gi` | the claim of volume 1 asks for 16 GiB |
//! | `volume 1 gone` | also `absent`, `deleting`, `unmarked`, `leftover`, `foreign`, … |
//! | `member 1 silent` | also `absent`, `learner`, `unstarted`, `lag=5000`, `version=0.1.0` |
//! | `issued 20` | certificates of others expire in 20 hours; also `nothing`, `half` |
//! | `authority renewed` | the authority of clients; also `settled`, `added` |
//! | `client demo-client-a due` | a Secret for `spec.clients`: see `client_secret` |
//! | `auth on root=hidden …` | what members report of users, and what Secrets hold: see `auth` |
//! | `user-gate` | prints whether users are compared with the `RaftUser`s, or why not |
//! | `follow following lag=5` | what members report of following another cluster: see `follow` |
//! | `adoption written` | an adopted etcd without its names: see `adoption` |
//! | `backup failing age=40` | what the leader reports about backups: see `backup` |
//! | `restorable` | prints what the status says can be restored |
//! | `rehearsal job=blocked` | the CronJob of the rehearsals and its Job: see `rehearsal` |
//! | `revert to=7`, `revert counted=f1` | `spec.revert`, and what its Job has done |
//! | `spec yaml="restore: {}"` | replaces fields of the specification |
//! | `founded`, `token` | the only pod has founded the cluster; prints the cluster's token |
//! | `budget other` | someone changed the PodDisruptionBudget; also `none`, or its minimum |
//! | `survivor 2 last=9`, `node 1 silent`, `recovered 2` | what is known of a lost majority |
//! | `obstacle`, `leads-since` | print `status.obstacle` and `status.leader` |
//! | `told none`, `told again` | no leader answers; it answers again |
//! | `set 5`, `leader 1`, `wanted v2` | pods of the StatefulSet, leader, wanted pod template |
//! | `forget`, `delete`, `after 600` | clears the status; deletes the cluster; passes 600 s |
//! | `change v2`, `apply` | changes the pod template; applies it, not processed by Kubernetes yet |
//! | `complaint 0 …`, `setback …` | Kubernetes' explanation for pod 0; error of the last step |
//! | `earlier-status`, `earlier-set` | status or StatefulSet as an early 0.1.0 wrote them |
//! | `platform refuses-pod=2` | what Kubernetes says of dry runs, zones and backups |
//! | `versions` | prints the versions and the pod template in the status |
//! | `plan`, `plan 3` | plans once, or three times, and stores the status each time |
//! | `step` | plans once, and prints only the step |

mod lost;
mod runner;

use std::path::{Path, PathBuf};

/// Minimum number of scripts.
const SCRIPTS_MIN: usize = 60;

#[test]
fn scripts_print_what_was_recorded() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/scripts");
    let entries = std::fs::read_dir(&root).unwrap();
    let mut paths: Vec<PathBuf> = entries
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.is_file() && path.extension().is_none())
        .collect();
    paths.sort();
    assert!(paths.len() >= SCRIPTS_MIN, "there are only {} scripts", paths.len());
    let is_update = std::env::var("UPDATE_GOLDENFILES").is_ok_and(|value| value == "1");
    let mut failures = Vec::new();
    for path in paths {
        let recorded = std::fs::read_to_string(&path).unwrap();
        let printed = goldenscript::generate(&mut runner::ScriptRunner::new(), &recorded)
            .unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        if is_update {
            std::fs::write(&path, &printed).unwrap();
        } else if printed != recorded {
            failures.push(format!("{}:\n{printed}", path.display()));
        }
    }
    assert!(failures.is_empty(), "{} scripts fail:\n{}", failures.len(), failures.join("\n"));
}
