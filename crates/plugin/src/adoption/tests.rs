//! Tests on variations of `tests/objects/etcd.yaml`.

use clap::Parser as _;
use etcd_api::etcdserverpb::{Member, ResponseHeader, StatusResponse};
use planner::adopt::objects::Objects;
use serde_json::{Value, json};

use super::certificate::Certificate;
use super::*;
use crate::cluster::Cluster;
use crate::flags::{Command, Flags};
use crate::tests::{load, merge};

fn yaml<T: serde::de::DeserializeOwned>(text: &str) -> T {
    serde_yaml::from_str(text).unwrap()
}

/// Returns the source with a change, in which `variables` and `files` are those of its container.
fn source(change: &str) -> Source {
    let mut all: Value = load("etcd").unwrap();
    merge(&mut all, &yaml(change));
    let mut source: Source = serde_json::from_value(all.clone()).unwrap();
    for (kind, name) in references(&source.set) {
        let data = serde_json::from_value(all[&name].clone()).unwrap_or_default();
        source.mounted.insert((kind, name), data);
    }
    source
}

fn refusals(change: &str, words: &str) -> String {
    let flags = Flags::parse_from(format!("raft adopt sts/etcd {words}").split(' '));
    let Command::Adopt(flags) = flags.command else { panic!("{flags:?}") };
    format!("{:?}", of_objects(&source(change), &flags, None, None))
}

#[test]
fn objects_that_would_break_the_move_are_refused() {
    let retention = "set: {spec: {persistentVolumeClaimRetentionPolicy: {whenScaled: Delete}}}";
    let flux = "set: {metadata: {labels: {helm.toolkit.fluxcd.io/name: a}}}";
    for (change, expected) in [
        ("{}", "[]"),
        (flux, "Flux"),
        ("set: {metadata: {managedFields: [{manager: argocd-controller}]}}", "Argo CD"),
        ("set: {metadata: {ownerReferences: [{kind: A, name: b, controller: true}]}}", "A b"),
        (retention, "DeletesClaims"),
        ("set: {spec: {replicas: 0}}", "NoPods"),
        ("set: {spec: {serviceName: etcd}}", "NoHeadless"),
        ("pods: [{metadata: {name: web, labels: {app: etcd}}}]", "SharedService"),
        ("claims: [{metadata: {name: data-store-1}}]", "Leftover"),
        ("variables: {ETCD_ENABLE_V2: 'True'}", "V2"),
        ("variables: {ETCD_LISTEN_CLIENT_URLS: 'http://a:1,http://a:2'}", "SeveralPorts"),
        ("variables: {ETCD_LISTEN_CLIENT_URLS: 'http://a:2379,https://127.0.0.1:2'}", "[]"),
        ("variables: {ETCD_LISTEN_CLIENT_URLS: 'https://a:2379'}", "NoClientCertificates"),
        ("variables: {ETCD_CERT_FILE: a, ETCD_CLIENT_CERT_AUTH: '1'}", "*.store-peers.shop.svc"),
    ] {
        let found = refusals(change, "store");
        assert!(found.contains(expected), "{change}: {found}");
    }
    assert_eq!(refusals(flux, "store --sync-paused"), "[]");
    assert!(refusals("{}", "etcd-headless").contains("Collision"));
}

#[test]
fn policy_that_restricts_clients_needs_one_for_the_new_pods() {
    let policy = |labels: &str, rules: &str| {
        let selector = format!("podSelector: {{matchLabels: {{{labels}}}}}");
        format!("{{spec: {{{selector}, policyTypes: [Ingress], ingress: [{rules}]}}}},")
    };
    let is_refused = |all: &str| refusals(&format!("policies: [{all}]"), "store") != "[]";
    let some = "{from: [{podSelector: {}}]}";
    let old = policy("app: etcd", some);
    assert!(is_refused(&old));
    assert!(is_refused(&(policy("", "") + &old)));
    assert!(is_refused(&(policy("", "") + &policy("app: etcd", "{}"))));
    assert!(!is_refused(&(policy("raft.holdfast.dev/cluster: store", some) + &old)));
    assert!(!is_refused(&policy("app: etcd", "{ports: [{port: 2379}]}")));
    assert!(!is_refused(&policy("app: web", some)));

    let team = |name| format!("{{from: [{{namespaceSelector: {{matchLabels: {{{name}}}}}}}]}}");
    let old = policy("app: etcd", &team("team: shop"));
    assert!(is_refused(&(policy("", &team("team: platform")) + &old)));
    assert!(is_refused(&(policy("", some) + &old)));
    assert!(!is_refused(&(policy("", &team("team: shop")) + &old)));
    assert!(!is_refused(&(policy("", &team("")) + &old)));
    let own = |ports| policy("raft.holdfast.dev/cluster: store", ports) + &old;
    assert!(is_refused(&own("{ports: [{port: 2381}]}")));
    let is_named = |rules| {
        let all = remarks(
            &source(&format!("policies: [{}]", own(rules))),
            &Answers::default(),
            "store",
            None,
        );
        all.concat().contains("no policy admits")
    };
    assert!(is_named(some) && !is_named("{}"));
    assert!(!is_refused(&own("{ports: [{port: 2000, endPort: 3000}]}")));
}

#[test]
fn members_that_cannot_be_followed_or_stopped_are_refused() {
    let found = |change: fn(&mut Answers, &mut StatusResponse)| {
        let status = |member_id| StatusResponse {
            header: Some(ResponseHeader { member_id, ..Default::default() }),
            version: "3.5.21".into(),
            ..Default::default()
        };
        let members = [1, 2].map(|id| Member { id, ..Default::default() }).into();
        let (mut answers, mut second) = (Answers { members, ..Default::default() }, status(2));
        change(&mut answers, &mut second);
        answers.statuses = [("etcd-0".into(), status(1)), ("etcd-1".into(), second)].into();
        format!("{:?}", of_members(&source("{}"), &answers))
    };
    assert_eq!(found(|_, _| ()), "[]");
    assert!(found(|_, it| it.version = "3.3.27".into()).contains("Version"));
    assert!(found(|_, it| it.errors = vec!["alarm:NOSPACE".into()]).contains("NOSPACE"));
    assert_eq!(found(|it, _| it.members[1].id = 3), r#"[Split("etcd-1"), Outsider(3)]"#);
    assert!(found(|it, _| it.members[0].peer_ur_ls.push("http://etcd:1".into())).contains("Peer"));
    assert_eq!(found(|it, _| it.stores_itself = true), "[OwnStore]");
}

#[test]
fn certificates_that_are_no_logins_do_not_become_logins() {
    let source = source("variables: {ETCD_CERT_FILE: a, ETCD_TRUSTED_CA_FILE: b}");
    for (has_users, expected) in [(false, "[]"), (true, "[NamesBecomeUsers]")] {
        let takeover = ctl::Takeover { has_users, ..Default::default() };
        let found = of_members(&source, &Answers { takeover, ..Answers::default() });
        assert_eq!(format!("{found:?}"), expected);
    }
}

#[test]
fn cluster_that_exists_must_follow_the_pods() {
    let is_refused = |change: &str| {
        let mut object = manifest(&source("{}"), &Answers::default(), "store", None);
        merge(&mut object["spec"], &yaml(change));
        of_copy(&source("{}"), &Cluster::read(object, "").unwrap()).is_some()
    };
    assert!(!is_refused("{}"));
    assert!(is_refused("follow: {endpoints: ['http://etcd.shop.svc:2379']}"));
    assert!(is_refused("follow: {endpoints: ['http://etcd-0.etcd-headless.other.svc:2379']}"));
    assert!(
        ["follow: null", "follow: {sourceLost: true}", "tls: null"].into_iter().all(is_refused)
    );
}

#[test]
fn certificate_needs_the_old_authority_and_all_names() {
    let of = |issuer: &str, names: &str| Certificate {
        names: names.split(' ').map(str::to_owned).collect(),
        issuers: vec![issuer.to_owned()],
        is_for_both_sides: true,
    };
    let flaw =
        |new: Certificate| new.flaw(Some(&of("a", "etcd localhost")), &source("{}"), "store");
    let all = "etcd *.shop.svc *.store-peers.shop.svc";
    assert_eq!(flaw(of("a", all)), None);
    assert!(flaw(of("b", all)).unwrap().contains("CA"));
    assert_eq!(
        flaw(of("a", "*.shop.svc")).unwrap(),
        "lacks the names etcd, *.store-peers.shop.svc"
    );
    assert!(flaw(Certificate { is_for_both_sides: false, ..of("a", all) }).is_some());
}

#[test]
fn manifest_has_the_limits_of_the_source_and_the_rest_is_named() {
    let source = source(
        "variables: {ETCD_MAX_TXN_OPS: '999', ETCD_MAX_REQUEST_BYTES: $A, ETCD_AUTH_TOKEN: jwt, \
         ETCD_AUTO_COMPACTION_RETENTION: '5', ETCD_QUOTA_BACKEND_BYTES: '4294967296'}",
    );
    let takeover = ctl::Takeover { has_users: true, ..Default::default() };
    let answers = Answers { takeover, has_password: true, keys: 4_000_000, ..Answers::default() };
    let expected = "
        replicas: 3
        protectMembership: true
        storage: {size: 16Gi, storageClassName: fast}
        resources: {requests: {cpu: 250m, memory: 5Gi}, limits: {memory: 10Gi}}
        podTemplate: {nodeSelector: {disk: ssd}}
        tls: {client: {disabled: {}}}
        auth: {rootPasswordSecretRef: {name: store-adopted-root}}
        server:
          quotaBytes: 4294967296
          autoCompaction: {mode: Periodic, retention: 5h}
          extraArgs: [--max-txn-ops=999]
        follow:
          endpoints:
          - http://etcd-0.etcd-headless.shop.svc:2379
          - http://etcd-1.etcd-headless.shop.svc:2379
          forwardWrites: false
          login: {passwordSecretRef: {name: store-adopted-root}}";
    assert_eq!(manifest(&source, &answers, "store", None)["spec"], yaml::<Value>(expected));
    let remarks = remarks(&source, &answers, "store", None);
    assert_eq!(remarks[1], "Not carried over: auth-token, max-request-bytes.");
    assert!(remarks[2].contains("etcd-metrics"), "{remarks:?}");
}

#[test]
fn history_is_kept_unless_the_source_compacts() {
    let made = manifest(&source("{}"), &Answers::default(), "store", None);
    assert_eq!(made["spec"]["server"]["autoCompaction"]["retention"], "0");
}

#[test]
fn settings_come_from_scripts_and_files() {
    let mut source = source(
        r#"{variables: {N: '7', ETCD_ROOT_PASSWORD_FILE: /files/root},
            files: {root: "a b\n",
                    config: "client-transport-security: {client-cert-auth: true}"}}"#,
    );
    let mut with = |script: &str| {
        let pod = source.set.spec.as_mut().unwrap().template.spec.as_mut().unwrap();
        pod.containers[0].args = Some(vec!["-c".to_owned(), script.to_owned()]);
        assert_eq!(source.password().as_deref(), Some("a b"));
        (source.setting("max-txn-ops"), source.is_on("client-cert-auth"))
    };
    assert_eq!(
        with("etcd --client-cert-auth \\\n --max-txn-ops \"${N}\""),
        (Some("7".into()), true)
    );
    assert_eq!(with("etcd --max-txn-ops=1 --config-file=/files/config"), (None, true));
}

#[test]
fn service_returns_to_what_it_was() {
    let source = source("{}");
    let objects = Objects { spec: source.record(), cluster: "store".into(), ..Objects::default() };
    let typed = |service: &Value| serde_json::from_value(service.clone()).unwrap();
    for annotations in [
        "{}",
        "{argocd.argoproj.io/sync-options: Validate=false}",
        "{argocd.argoproj.io/tracking-id: a}",
    ] {
        let mut service = json!(source.services[0]);
        merge(
            &mut service["metadata"],
            &yaml(&format!("{{labels: {{a: b}}, annotations: {annotations}}}")),
        );
        let before = service.clone();
        merge(&mut service, &objects.mark(&source.services[0].metadata));
        for _ in 0..2 {
            let patch = objects.redirect(&typed(&service));
            merge(&mut service, &patch);
            let route = objects.route(&typed(&service));
            assert!(route.is_redirected && !route.is_settled);
            assert_eq!(service["spec"]["ports"], json!([{"port": 80, "targetPort": "client"}]));
            assert_eq!(service.to_string().contains("Prune=false"), annotations != "{}");
        }
        let patch = objects.restore(&typed(&service)).unwrap();
        merge(&mut service, &patch);
        assert_eq!(service, before);
    }
}

#[test]
fn record_of_version_0_3_0_is_read() {
    let text = r#"{"source":"etcd","uid":"u1","selector":"app=etcd","targets":["grpc",2379],
        "release":null,"pods":["etcd-0","etcd-1"],"headless":"etcd-headless","services":["etcd"]}"#;
    let object = json!({"metadata": {"annotations": {"raft.holdfast.dev/adopted": text}}});
    let found = record::of(&Cluster::read(object, "").unwrap()).unwrap().unwrap();
    assert_eq!(
        found,
        AdoptionSpec { domain: String::new(), service_ports: [].into(), ..source("{}").record() }
    );
}

#[test]
fn only_claims_from_before_the_copy_are_old() {
    let objects = Objects {
        set: Some(source("{}").set),
        ..yaml(
            "{spec: {statefulSet: etcd, pods: [], headlessService: a, port: 1, \
                copiedAt: '2030-01-02T00:00:00Z'}, pods: [{metadata: {name: etcd-0}}]}",
        )
    };
    for (day, expected) in [(1, true), (3, false)] {
        let claim = format!(
            "metadata: {{name: data-etcd-0, creationTimestamp: '2030-01-0{day}T00:00:00Z'}}"
        );
        assert_eq!(has_old_volumes(&objects, &[yaml(&claim)]), expected);
    }
    assert!(!has_old_volumes(&objects, &[]));
}
