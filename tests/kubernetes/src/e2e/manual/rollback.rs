//! "If Helm cannot roll back" of `docs/adopt.md`.

use anyhow::{Result, ensure};

use super::{Page, Shell};

/// The errors of Helm 3 and of Helm 4, as the page quotes them.
const ERRORS: [&str; 2] = [
    r#"no Service with the name "shop-etcd" found"#,
    r#"conflict with "holdfast-operator" using v1: .spec.selector"#,
];

/// Adopts the etcd of the chart in `shop-chart`, turns etcd off, and fails to roll that back.
///
/// `helm rollback` takes the place of `--atomic`, which does the same after a failed upgrade.
pub(super) fn fails_and_is_remedied(page: &Page, shell: &Shell) -> Result<()> {
    // The chart of the tests has nothing but etcd, so its value has no prefix.
    let page = page.with("etcd.enabled", "enabled");
    let [look, adopt_again, upgrade, verify] = page.steps("If Helm cannot roll back")?;
    shell.write("last-working-values.yaml", "preUpgradeJob: {enabled: false}\n")?;
    shell.run(
        r#"helm install shop ./shop-chart --values last-working-values.yaml --wait
        kubectl raft adopt statefulset/shop-etcd store --copy-only
        kubectl patch raftcluster store --type merge \
          --patch '{"spec": {"update": {"stabilizationSeconds": 5}}}'
        kubectl raft adopt statefulset/shop-etcd store >services.yaml
        helm upgrade shop ./shop-chart --reuse-values --set enabled=false --wait"#,
    )?;

    let said = shell.run("if helm rollback shop; then exit 1; fi")?;
    let is_quoted = |error: &&str| said.contains(error) && page.contains(error);
    ensure!(ERRORS.iter().any(is_quoted), "the page does not quote this error: {said}");
    if said.contains(ERRORS[0]) {
        ensure!(shell.run(&look.commands)?.is_empty(), "Helm 3 has started etcd again");
    } else {
        shell.follow([&look, &adopt_again])?;
    }
    shell.follow([&upgrade, &verify])?;

    // The old name leads to the members, and a rollback to the new revision works.
    let selector = "kubectl get service shop-etcd -o 'jsonpath={.spec.selector}'";
    let selected = shell.run(selector)?;
    ensure!(selected.contains(r#"cluster":"store""#), "the old Service selects {selected}");
    shell.run("helm upgrade shop ./shop-chart --reuse-values; helm rollback shop").map(drop)
}
