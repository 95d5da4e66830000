//! A platform with policies and without a default StorageClass, and a client with a certificate of
//! its own.

use anyhow::{Result, ensure};
use serde_json::json;
use xtask::run::wait_for;

use crate::e2e::behaviour::{LIMIT, ROLL_LIMIT};
use crate::e2e::certified::{Certified, TestRun, field};
use crate::e2e::probe_client::Seen;
use crate::e2e::target::{NAME, Target};

const POLICY: &str = include_str!("platform-policy.yaml");
/// The kinds that the operator creates here.
const KINDS: &str = "pods,services,serviceaccounts,secrets,persistentvolumeclaims,statefulsets,\
                     poddisruptionbudgets,networkpolicies";

pub(super) fn demanded(run: &TestRun<'_>) -> Result<Seen> {
    let target = run.target("{client: {auto: {}}}".to_owned());
    let set_default_class = |is_default: bool| {
        let mark = format!("storageclass.kubernetes.io/is-default-class={is_default}");
        target.kubectl.must(&["annotate", "storageclass", "local", "--overwrite", &mark])
    };
    target.kubectl.apply(POLICY)?;
    set_default_class(false)?;
    let result = meet_demands(run, &target);
    set_default_class(true)?;
    target.kubectl.must_with_input(&["delete", "--filename=-"], POLICY)?;
    result
}

fn meet_demands(run: &TestRun<'_>, target: &Target) -> Result<Seen> {
    target.make_namespace()?;
    let trial = ["create", "secret", "generic", "trial", "--dry-run=server"];
    wait_for("the policy to take effect", LIMIT, || Ok(target.ask(&trial).err()))?;
    target.create()?;
    wait_for_status(target, "every object needs a team")?;
    let spec = json!({
        "inheritedMetadata": {"labels": {"team": "shop", "tier": "gold"}},
        "podTemplate": {"securityContext": {"runAsUser": 1_000_001}},
        "service": {"type": "NodePort", "extraNames": ["store.example.com", "192.0.2.7"]},
        "networkPolicy": {"enabled": true},
        "clients": [{"name": "api", "secretName": "api-etcd-client",
            "authoritySecretName": "api-etcd"}],
        "update": {"stabilizationSeconds": 0},
    });
    target.patch(&json!({ "spec": spec }).to_string())?;
    wait_for_status(
        target,
        "no default StorageClass: set spec.storage.storageClassName to one of",
    )?;
    target.patch(r#"{"spec": {"storage": {"storageClassName": "local"}}}"#)?;
    wait_for("the client's Secret", LIMIT, || Ok(target.ask(&["get", "secret", "api-etcd"]).ok()))?;
    let certified = Certified::begin(run, target, "api-etcd-client", &format!("{NAME}-peer-tls"))?;
    let authorities = field(target, &format!("{NAME}-client-tls"), "etcd-client-ca.crt")?;
    ensure!(field(target, "api-etcd", "tls.crt")? == authorities, "api-etcd has other authorities");

    // The next user must be able to read the data of the first.
    let before = target.pods()?;
    let spec = json!({"inheritedMetadata": {"labels": {"team": "store", "tier": null}},
        "podTemplate": {"securityContext": {"runAsUser": 1_000_002}}});
    target.patch(&json!({ "spec": spec }).to_string())?;
    target.wait_until_whole(3, &before, ROLL_LIMIT)?;
    let labelled = |selector: &str| target.ask(&["get", KINDS, "--output=name", "-l", selector]);
    let all = labelled("raft.holdfast.dev/cluster")?;
    ensure!(all.contains("networkpolicy"), "there is no NetworkPolicy among\n{all}");
    ensure!(
        labelled("team=store,!tier")? == all,
        "these have the old labels: {}",
        labelled("tier")?
    );
    certified.end()
}

fn wait_for_status(target: &Target, text: &str) -> Result<()> {
    wait_for(&format!("the status to say `{text}`"), LIMIT, || {
        let message = target.status(r#"conditions[?(@.type=="Ready")].message"#)?;
        ensure!(!message.contains("Some("), "the status has debug notation: {message}");
        Ok(message.contains(text).then_some(()))
    })
}
