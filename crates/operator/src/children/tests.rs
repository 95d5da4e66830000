//! Compares the built objects with the files in `golden`.

use planner::crd::{AuthSpec, ImageStatus, RaftCluster, RaftClusterSpec, RaftClusterStatus};

use super::*;

fn context() -> ClusterContext {
    ClusterContext {
        name: "demo".into(),
        namespace: "shop".into(),
        uid: "0a1b".into(),
        ..ClusterContext::demo()
    }
}

/// Returns the specification that the API server has stored for a cluster that was created with
/// the defaults of version 0.1.0. If its objects change, an upgrade of the operator restarts pods.
fn stored_spec() -> RaftClusterSpec {
    let mut spec = RaftClusterSpec { version: "0.1.0".to_owned(), ..RaftClusterSpec::default() };
    spec.image.repository = Some(ImageStatus::UNPUBLISHED.to_owned());
    spec
}

/// Compares an object with its golden file. `UPDATE_GOLDENFILES=1` writes the file instead: read
/// the difference.
fn compare(name: &str, object: &Value) {
    let path = format!("{}/src/children/golden/{name}.yaml", env!("CARGO_MANIFEST_DIR"));
    let made = serde_yaml::to_string(object).expect("any value is YAML");
    if std::env::var_os("UPDATE_GOLDENFILES").is_some() {
        std::fs::write(&path, &made).expect("golden files can be written");
    }
    let golden = std::fs::read_to_string(&path).unwrap_or_default();
    assert_eq!(made, golden, "{name}: UPDATE_GOLDENFILES=1 writes the file again");
}

#[test]
fn children_are_as_in_the_golden_files() {
    let cluster = RaftCluster::new("demo", stored_spec());
    let context = context();
    for (child, object) in wanted(&cluster, &context) {
        compare(&child.to_string(), &object);
    }
    compare("budget", &budget(&context, 2));
    compare("stateful-set-3", &stateful_set(&cluster, &context, "demo-shop-0a1b"));
    compare(
        "stateful-set-2",
        &stateful_set(&of_generation_2(&cluster), &context, "demo-shop-0a1b"),
    );
    compare("stateful-set", &stateful_set(&released(&cluster), &context, "demo-shop-0a1b"));
}

#[test]
fn members_have_the_token_of_the_operator_once_it_is_in_the_status() {
    let spec = RaftClusterSpec { auth: Some(AuthSpec::default()), ..stored_spec() };
    let mut cluster = RaftCluster::new("demo", spec);
    let without = stateful_set(&cluster, &context(), "demo-shop-0a1b");
    cluster.spec.auth = None;
    assert_eq!(without, stateful_set(&cluster, &context(), "demo-shop-0a1b"));
    let status = RaftClusterStatus { operator_token: Some("2c3d".into()), ..Default::default() };
    cluster.status = Some(status);
    compare(
        "stateful-set-auth",
        &stateful_set(&of_generation_2(&cluster), &context(), "demo-shop-0a1b"),
    );
}

#[test]
fn members_have_flags_and_files_for_the_cluster_that_they_follow() {
    let of = |follow: Value| {
        let spec = serde_json::from_value(json!({"follow": follow})).expect("it is valid");
        stateful_set(&RaftCluster::new("demo", spec), &context(), "token")["spec"]["template"]
            .clone()
    };
    let plain = json!({"endpoints": ["http://a:2379", "http://b:2379"]});
    let pod = of(plain.clone());
    let arguments = pod["spec"]["containers"][0]["args"].as_array().expect("it is a list");
    assert_eq!(arguments.last(), Some(&json!("--follow=http://a:2379,http://b:2379")));
    assert!(!pod.to_string().contains("/etc/holdfast/follow"), "{pod}");

    let mut promoted = plain;
    promoted["promote"] = json!(true);
    assert_eq!(of(promoted), pod, "the promotion restarts nobody");

    let login = json!({"passwordSecretRef": {"name": "source-root"}});
    let tls = json!({"secretRef": {"name": "source-tls"}});
    let pod = of(json!({"endpoints": ["https://a:2379"], "login": login, "tls": tls,
        "forwardWrites": true}));
    let flags = pod["spec"]["containers"][0]["args"].as_array().expect("it is a list");
    let flags =
        flags.iter().filter(|flag| flag.as_str().is_some_and(|flag| flag.contains("follow")));
    compare(
        "follow",
        &json!({
            "args": flags.collect::<Vec<_>>(),
            "volumeMounts": pod["spec"]["containers"][0]["volumeMounts"],
            "volumes": pod["spec"]["volumes"],
        }),
    );
}

/// Returns the cluster as the first builds of version 0.1.0 left it.
fn released(cluster: &RaftCluster) -> RaftCluster {
    let status = json!({"token": "demo-shop-0a1b", "versions": {"current": cluster.spec.version}});
    let status = serde_json::from_value(status).expect("it is a status");
    RaftCluster { status: Some(status), ..cluster.clone() }
}

/// Returns the cluster as version 0.2.0 left it.
fn of_generation_2(cluster: &RaftCluster) -> RaftCluster {
    let mut status = cluster.status.clone().unwrap_or_default();
    (status.token, status.template) = (Some("demo-shop-0a1b".to_owned()), Some(2));
    RaftCluster { status: Some(status), ..cluster.clone() }
}

#[test]
fn members_stay_apart_unless_the_user_decides_otherwise() {
    let cluster = |affinity: &Value, rule: &str| {
        let spec =
            json!({"podTemplate": {"affinity": affinity}, "scheduling": {"antiAffinity": rule}});
        RaftCluster::new("demo", serde_json::from_value(spec).expect("it is valid"))
    };
    let of = |cluster: &RaftCluster| {
        stateful_set(cluster, &context(), "token")["spec"]["template"]["spec"]["affinity"].clone()
    };
    let (nodes, own) = (json!({"nodeAffinity": {}}), json!({"podAntiAffinity": {}}));
    for rule in ["Preferred", "Required"] {
        let mut both = of(&cluster(&Value::Null, rule));
        both["nodeAffinity"] = json!({});
        assert_eq!(of(&cluster(&nodes, rule)), both);
    }
    assert_eq!(of(&cluster(&nodes, "None")), nodes);
    assert_eq!(of(&cluster(&own, "Preferred")), own);
    assert_eq!(of(&of_generation_2(&cluster(&nodes, "Preferred"))), nodes, "no pod restarts");
}

#[test]
fn a_later_template_comes_with_another_version() {
    let mut cluster = released(&RaftCluster::new("demo", RaftClusterSpec::default()));
    let inject = |cluster: &RaftCluster| {
        let set = stateful_set(cluster, &context(), "token");
        set["spec"]["template"]["metadata"]["labels"]["sidecar.istio.io/inject"].clone()
    };
    assert_eq!(inject(&cluster), Value::Null, "an upgrade of the operator restarts no pod");
    cluster.spec.version = "0.99.0".to_owned();
    assert_eq!(inject(&cluster), "false");
    let status = cluster.status.as_mut().expect("it has a status");
    status.template = Some(status.template_for("0.99.0"));
    status.versions.current = Some("0.99.0".to_owned());
    assert_eq!(inject(&cluster), "false", "it stays when the change is over");
}

#[test]
fn user_ids_are_left_to_a_platform_that_assigns_them() {
    let cluster = RaftCluster::new("demo", RaftClusterSpec::default());
    let there = ClusterContext { assigns_users: true, ..context() };
    let pod = |context: &ClusterContext| {
        stateful_set(&cluster, context, "token")["spec"]["template"]["spec"]["securityContext"]
            .clone()
    };
    assert_eq!(pod(&context())["fsGroup"], 65532);
    for id in ["runAsUser", "runAsGroup", "fsGroup"] {
        assert_eq!(pod(&there)[id], Value::Null, "{id}");
    }
    assert_eq!(pod(&there)["runAsNonRoot"], true);
}

#[test]
fn what_resources_leave_out_keeps_its_default() {
    let of = |resources: Value, quota_bytes: u64| {
        let spec = json!({"resources": resources, "server": {"quotaBytes": quota_bytes}});
        let spec = serde_json::from_value(spec).expect("it is a specification");
        let set = stateful_set(&RaftCluster::new("demo", spec), &context(), "token");
        set["spec"]["template"]["spec"]["containers"][0]["resources"].clone()
    };
    const GIBIBYTE: u64 = 1 << 30;
    assert_eq!(
        of(json!({"requests": {"cpu": "1"}}), 2 * GIBIBYTE),
        json!({"requests": {"cpu": "1", "memory": "512Mi"}, "limits": {"memory": "4Gi"}})
    );
    assert_eq!(
        of(json!({"requests": {"cpu": "1"}}), 8 * GIBIBYTE),
        json!({"requests": {"cpu": "1", "memory": "512Mi"}}),
        "the default limit would be too low for this quota"
    );
    assert_eq!(
        of(json!({"limits": {"memory": "8Gi"}}), 2 * GIBIBYTE),
        json!({"requests": {"cpu": "250m"}, "limits": {"memory": "8Gi"}})
    );
    assert_eq!(of(json!({}), 2 * GIBIBYTE), json!({}), "empty resources request nothing");
}

#[test]
fn the_number_of_members_restarts_nobody() {
    let context = context();
    let of = |replicas| {
        let spec = RaftClusterSpec { replicas, ..RaftClusterSpec::default() };
        digest(&stateful_set(&RaftCluster::new("demo", spec), &context, "token"))
    };
    assert_eq!(of(1), of(5));
}

#[test]
fn addresses_name_pods() {
    let context = context();
    for ordinal in context.ordinals() {
        let url = context.peer_url(ordinal, CertificateSource::Auto);
        assert_eq!(context.ordinal_of(&url), Some(ordinal), "{url}");
    }
    assert_eq!(context.ordinal_of("https://demo-0.other.shop.svc:2380"), None);
    assert_eq!(context.ordinal_of("https://10.0.0.1:2380"), None);
}

#[test]
fn every_object_and_every_template_inherits_metadata() {
    let inherited = json!({"labels": {"team": "shop"}, "annotations": {"cost": "7"}});
    let spec = json!({"backup": {"url": "pvc://b"}, "networkPolicy": {"enabled": true},
        "tls": {"peer": {"certManager": {"name": "ca"}}}});
    let mut cluster = RaftCluster::new("demo", serde_json::from_value(spec).unwrap());
    cluster.status.get_or_insert_default().cluster_id = Some("c1".to_owned());
    let context =
        ClusterContext { inherited: serde_json::from_value(inherited).unwrap(), ..context() };
    let (wanted, set) = (wanted(&cluster, &context), stateful_set(&cluster, &context, "token"));
    let job = &wanted[&Child::Rehearsal]["spec"]["jobTemplate"];
    let others = [
        &budget(&context, 2),
        &crate::certificates::secret(&context, "s", "Opaque", &[], &[]),
        &set,
        &set["spec"]["template"],
        &set["spec"]["volumeClaimTemplates"][0],
        job,
        &job["spec"]["template"],
    ];
    assert_eq!(wanted.len(), 7);
    let metadata = wanted.values().chain(others).map(|object| &object["metadata"]);
    for found in metadata.chain([&wanted[&Child::PeerCertificate]["spec"]["secretTemplate"]]) {
        assert!(
            found["labels"]["team"] == "shop" && found["annotations"]["cost"] == "7",
            "{found}"
        );
    }
}

#[test]
fn groups_follow_the_user_unless_they_are_set() {
    let given = json!({"runAsUser": 1000, "fsGroup": 7, "runAsNonRoot": false});
    let spec = serde_json::from_value(json!({"podTemplate": {"securityContext": given}})).unwrap();
    let set = stateful_set(&RaftCluster::new("demo", spec), &context(), "token");
    let found = &set["spec"]["template"]["spec"]["securityContext"];
    assert_eq!([&found["runAsUser"], &found["runAsGroup"], &found["fsGroup"]], [1000, 1000, 7]);
    assert_eq!(found["fsGroupChangePolicy"], "Always", "another user can take over the files");
    assert!(found["runAsNonRoot"] == false && found["seccompProfile"].is_object(), "{found}");
}

#[test]
fn storage_format_is_passed_only_if_it_is_set_and_the_version_knows_the_flag() {
    for (spec, expected) in [
        ("{}", None),
        ("{storage: {format: Segments}}", Some("--storage-format=segments")),
        ("{storage: {format: Snapshots}}", Some("--storage-format=snapshots")),
        ("{storage: {format: Snapshots}, version: 0.1.0}", None),
    ] {
        let cluster = RaftCluster::new("demo", serde_yaml::from_str(spec).unwrap());
        let pod = pod::pod(&cluster, &ClusterContext::demo(), "");
        let mut flags =
            pod["containers"][0]["args"].as_array().unwrap().iter().flat_map(Value::as_str);
        assert_eq!(flags.find(|flag| flag.starts_with("--storage")), expected, "{spec}");
    }
}
