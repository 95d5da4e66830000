//! The commands of `docs/users-kubernetes.md`. `tests/guides/from-git.sh` checks their effects.

use anyhow::Result;

use super::{Page, Shell};

const CLUSTER: &str = "apiVersion: raft.holdfast.dev/v1alpha1
kind: RaftCluster
metadata: {name: shop}
spec:
  replicas: 1
  storage: {size: 1Gi}
  server: {quotaBytes: 268435456}
  resources: {requests: {cpu: 20m, memory: 64Mi}, limits: {memory: 512Mi}}
";

/// Users are turned on. Then a RaftUser is created, rotated with and without an overlap, and
/// deleted.
pub(super) fn life_of_a_user(page: &Page, shell: &Shell) -> Result<()> {
    let heading = "Give an application its own user";
    shell.write("shop.yaml", CLUSTER)?;
    shell.write("orders.yaml", &page.file(heading, "yaml")?)?;
    shell.run("kubectl apply -f shop.yaml; kubectl raft status shop --wait")?;
    let [prepare, list, enable, verify] = page.steps("Turn users on in a running cluster")?;
    shell.follow([&prepare])?;
    shell.run(
        r#"kubectl raft status shop --wait
        kubectl apply -f orders.yaml
        reason='{.status.conditions[?(@.type=="Ready")].reason}'
        kubectl wait raftuser orders --for "jsonpath=$reason=NotEnforced" --timeout 3m"#,
    )?;
    shell.follow([&list, &enable, &verify])?;
    shell.run("kubectl delete raftuser orders --cascade=foreground")?;

    shell.follow(&page.steps::<2>(heading)?)?;
    for heading in ["Replace credentials", "After a leak", "End the access"] {
        shell.follow(&page.steps::<1>(heading)?)?;
    }
    Ok(())
}
