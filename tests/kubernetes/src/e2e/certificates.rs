//! Tests that change certificates while a cluster is in use.

use std::fs;
use std::path::Path;
use std::time::{Duration, SystemTime};

use anyhow::{Context, Result, ensure};
use certificates::{Authority, Identity, Request};
use serde_json::json;
use xtask::run::{must, wait_for};

use crate::e2e::certified::{Certified, TestRun, field};
use crate::e2e::probe_client::Seen;
use crate::e2e::target::{NAME, NAMESPACE, Target};

/// Age and remaining life of a certificate that replaces one of the operator's. The operator must
/// renew it when a third of its life is left, four minutes before it expires.
const OLD: Duration = Duration::from_secs(360);
const LEFT: Duration = Duration::from_secs(360);
/// Time limit for the renewal until all members use the new certificate: before the old one
/// expires.
const RENEWAL_LIMIT: Duration = LEFT;
/// Age and remaining life of an old authority. The operator must create the next one when a third
/// of its life is left.
const AUTHORITY_OLD: Duration = Duration::from_hours(3);
const AUTHORITY_LEFT: Duration = Duration::from_hours(1);
/// How long the operator waits until it assumes that every member has read a changed Secret.
const SETTLE: Duration = Duration::from_mins(5);
/// Annotation with the time of the last change of the authorities, set to the past.
const LONG_SINCE: &str = "raft.holdfast.dev/bundle-since=2000-01-01T00:00:00Z";
/// Time limit for the operator to create a deleted Secret again.
const MAKE_LIMIT: Duration = Duration::from_secs(30);
const AUDIENCES: [&str; 2] = ["client", "peer"];

/// Creates an authority that does not expire soon.
fn young_authority(name: &str) -> Result<Authority> {
    let now = SystemTime::now();
    Authority::valid_during(name, now - Duration::from_hours(1)..now + Duration::from_hours(9000))
}

/// Stores an authority in the operator's Secret. The operator uses an existing one.
fn plant(authority: &Authority, target: &Target, audience: &str) -> Result<()> {
    let name = format!("{NAME}-{audience}-ca");
    // The Secret of a deleted cluster may still exist and be about to be deleted.
    target.ask(&["delete", "secret", &name, "--ignore-not-found"])?;
    let Identity { certificate, key } = authority.identity();
    let secret = json!({
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {
            "name": name,
            "namespace": NAMESPACE,
            "labels": { "raft.holdfast.dev/cluster": NAME },
        },
        "stringData": { "ca.crt": certificate, "ca.key": key },
    });
    target.kubectl.apply(&secret.to_string())
}

/// Signs a certificate for members and their clients.
fn sign(authority: &Authority, from: SystemTime, until: SystemTime) -> Result<Identity> {
    let peers = format!("*.{NAME}-peers.{NAMESPACE}.svc");
    let hosts = [peers.clone(), format!("{peers}.cluster.local"), "localhost".to_owned()];
    authority.sign(&Request::peer(hosts).valid_during(from..until))
}

/// Certificates are about to expire, and later are deleted. The members must keep running and use
/// the new ones.
pub(super) fn renewed(run: &TestRun<'_>) -> Result<Seen> {
    let target = run.target("{client: {auto: {}}, peer: {auto: {}}}".to_owned());
    target.make_namespace()?;
    let mut authorities = Vec::new();
    // The operator uses existing authorities. With our own, we can sign certificates like it does.
    for audience in AUDIENCES {
        let authority = young_authority(&format!("{NAME} {audience}"))?;
        plant(&authority, &target, audience)?;
        authorities.push(authority);
    }
    target.create()?;
    let secrets = [format!("{NAME}.server-tls"), format!("{NAME}-peer-tls")];
    let [client, peer] = &secrets;
    let mut certified = Certified::begin(run, &target, client, peer)?;

    let until = SystemTime::now() + LEFT;
    let mut planted = Vec::new();
    for (authority, secret) in authorities.iter().zip(&secrets) {
        let leaf = sign(authority, SystemTime::now() - OLD, until)?;
        put(&target, secret, &[("tls.crt", &leaf.certificate), ("tls.key", &leaf.key)])?;
        planted.push(leaf.certificate);
    }
    certified.wait_until_shown().context("certificates that expire soon")?;
    wait_for_others(&target, &secrets, &planted, RENEWAL_LIMIT)?;
    certified.wait_until_shown().context("renewed certificates")?;
    ensure!(SystemTime::now() < until, "certificates expired before the members had new ones");

    let renewed: Vec<String> =
        secrets.iter().map(|secret| field(&target, secret, "tls.crt")).collect::<Result<_>>()?;
    target.ask(&["delete", "secret", client, peer])?;
    wait_for_others(&target, &secrets, &renewed, MAKE_LIMIT)?;
    certified.wait_until_shown().context("certificates created after a deletion")?;
    certified.ensure_not_restarted()?;
    certified.end()
}

/// The authorities are old. The operator must add new ones, sign with them, and finally remove the
/// old ones.
pub(super) fn turned(run: &TestRun<'_>) -> Result<Seen> {
    let target = run.target("{client: {auto: {}}, peer: {auto: {}}}".to_owned());
    target.make_namespace()?;
    let now = SystemTime::now();
    for audience in AUDIENCES {
        let name = format!("old {audience}");
        let old = Authority::valid_during(&name, now - AUTHORITY_OLD..now + AUTHORITY_LEFT)?;
        plant(&old, &target, audience)?;
    }
    target.create()?;
    let secrets = [format!("{NAME}.server-tls"), format!("{NAME}-peer-tls")];
    let [client, peer] = &secrets;
    let mut certified = Certified::begin(run, &target, client, peer)?;
    wait_for_authorities(&target, [2, 2], MAKE_LIMIT)?;
    let by_old: Vec<String> =
        secrets.iter().map(|secret| field(&target, secret, "tls.crt")).collect::<Result<_>>()?;

    // The operator waits five minutes until all members have the new authorities. Once all members
    // accept them, the test sets the annotation so that this time has passed.
    let next = next_client(&target)?;
    wait_for("members to accept the next authority", RENEWAL_LIMIT, || {
        Ok(is_believed(&target, &next, &run.directory)?.then_some(()))
    })?;
    for audience in AUDIENCES {
        let secret = format!("{NAME}-{audience}-ca");
        target.ask(&["annotate", "secret", &secret, "--overwrite", LONG_SINCE])?;
    }
    wait_for_others(&target, &secrets, &by_old, MAKE_LIMIT)?;
    certified.wait_until_shown().context("certificates signed by the next authorities")?;
    // The old authority of clients stays for a week.
    let left = AUDIENCES.map(|audience| if audience == "client" { 2 } else { 1 });
    wait_for_authorities(&target, left, SETTLE + MAKE_LIMIT)?;
    certified.wait_until_shown().context("certificates after the old authorities were removed")?;
    certified.ensure_not_restarted()?;
    certified.end()
}

/// Waits until the audiences have so many authorities.
fn wait_for_authorities(target: &Target, counts: [usize; 2], limit: Duration) -> Result<()> {
    wait_for(&format!("{counts:?} authorities"), limit, || {
        let mut counts = AUDIENCES.iter().zip(counts).map(|(audience, count)| {
            let bundle = field(target, &format!("{NAME}-{audience}-ca"), "ca.crt");
            bundle.is_ok_and(|bundle| bundle.matches("BEGIN CERTIFICATE").count() == count)
        });
        Ok(counts.all(|is_reached| is_reached).then_some(()))
    })
}

/// Creates a client certificate that only the newest authority has signed.
fn next_client(target: &Target) -> Result<Identity> {
    let secret = format!("{NAME}-client-ca");
    let (bundle, key) = (field(target, &secret, "ca.crt")?, field(target, &secret, "ca.key")?);
    let newest = bundle.rfind("-----BEGIN").map_or("", |start| &bundle[start..]);
    let next = Identity { certificate: newest.to_owned(), key };
    let authority = Authority::load(next).context("the next authority")?;
    let now = SystemTime::now();
    sign(&authority, now - Duration::from_secs(60), now + Duration::from_hours(1))
}

/// Returns whether all members accept a client certificate. Writes its files to `directory`.
fn is_believed(target: &Target, client: &Identity, directory: &Path) -> Result<bool> {
    let write = |name: &str, text: &str| -> Result<String> {
        let path = directory.join(name);
        fs::write(&path, text).with_context(|| format!("cannot write {}", path.display()))?;
        Ok(path.display().to_string())
    };
    let certificate = format!("--cert={}", write("client.crt", &client.certificate)?);
    let key = format!("--key={}", write("client.key", &client.key)?);
    let urls = target.addresses()?.into_values().map(|address| format!("https://{address}:2379"));
    let endpoints = format!("--endpoints={}", urls.collect::<Vec<_>>().join(","));
    let etcdctl = target.etcdctl.display().to_string();
    // Members are called by address, which their certificates do not contain.
    let words = [&*etcdctl, &endpoints, &certificate, &key, "--insecure-skip-tls-verify"];
    Ok(must(&[&words, &["--command-timeout=2s", "endpoint", "status"][..]].concat()).is_ok())
}

/// The user replaces certificates in their own Secret.
pub(super) fn replaced(run: &TestRun<'_>) -> Result<Seen> {
    const SECRET: &str = "own-certificates";
    let tls = format!(
        "{{client: {{secretRef: {{name: {SECRET}}}}}, peer: {{secretRef: {{name: {SECRET}}}}}}}"
    );
    let target = run.target(tls);
    target.make_namespace()?;
    let authority = young_authority("user")?;
    let make = || {
        let now = SystemTime::now();
        sign(&authority, now - Duration::from_secs(60), now + Duration::from_hours(24))
    };
    let leaf = make()?;
    let secret = json!({
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": { "name": SECRET, "namespace": NAMESPACE },
        "type": "kubernetes.io/tls",
        "stringData": {
            "ca.crt": authority.identity().certificate,
            "tls.crt": leaf.certificate,
            "tls.key": leaf.key,
        },
    });
    target.kubectl.apply(&secret.to_string())?;
    target.create()?;
    let mut certified = Certified::begin(run, &target, SECRET, SECRET)?;
    certified.wait_until_shown()?;
    target.plugin.put("own", "certificate")?;
    let leaf = make()?;
    put(&target, SECRET, &[("tls.crt", &leaf.certificate), ("tls.key", &leaf.key)])?;
    certified.wait_until_shown()?;
    certified.ensure_not_restarted()?;
    certified.end()
}

/// Changes fields of a Secret.
fn put(target: &Target, secret: &str, data: &[(&str, &str)]) -> Result<()> {
    let data: serde_json::Map<String, serde_json::Value> =
        data.iter().map(|(key, text)| ((*key).to_owned(), json!(text))).collect();
    let patch = json!({ "stringData": data }).to_string();
    target.ask(&["patch", "secret", secret, "--type=merge", "-p", &patch]).map(drop)
}

/// Waits until the Secrets contain other certificates.
fn wait_for_others(
    target: &Target,
    secrets: &[String],
    certificates: &[String],
    limit: Duration,
) -> Result<()> {
    wait_for("other certificates", limit, || {
        let mut all = secrets.iter().zip(certificates);
        let is_other = |(secret, before): (&String, &String)| {
            field(target, secret, "tls.crt").is_ok_and(|now| now != *before)
        };
        Ok(all.all(is_other).then_some(()))
    })
}
