//! Tests of the HTTP pages.

use std::sync::Mutex;

use http::StatusCode;
use http_body_util::BodyExt;
use settings::AllowList;

use super::*;

/// A member with a state that the test chooses.
pub(crate) struct Fake {
    pub(crate) alarms: Vec<Alarm>,
    pub(crate) quarantine: Option<String>,
    pub(crate) second_leader: Option<String>,
    pub(crate) has_leader: bool,
    pub(crate) peer_faults: Vec<String>,
    pub(crate) is_learner: bool,
    pub(crate) shortage: Option<Shortage>,
    /// Result of a read; `None` if it never ends.
    pub(crate) serializable: Option<Result<(), String>>,
    pub(crate) linearizable: Option<Result<(), String>>,
    pub(crate) checks: Mutex<Vec<String>>,
}

impl Default for Fake {
    fn default() -> Fake {
        Fake {
            alarms: Vec::new(),
            quarantine: None,
            second_leader: None,
            has_leader: true,
            peer_faults: Vec::new(),
            is_learner: false,
            shortage: None,
            serializable: Some(Ok(())),
            linearizable: Some(Ok(())),
            checks: Mutex::default(),
        }
    }
}

impl Health for Fake {
    fn alarms(&self) -> Vec<Alarm> {
        self.alarms.clone()
    }

    fn quarantine(&self) -> Option<String> {
        self.quarantine.clone()
    }

    fn second_leader(&self) -> Option<String> {
        self.second_leader.clone()
    }

    fn has_leader(&self) -> bool {
        self.has_leader
    }

    fn peer_faults(&self) -> Vec<String> {
        self.peer_faults.clone()
    }

    fn is_learner(&self) -> bool {
        self.is_learner
    }

    fn shortage(&self) -> Option<Shortage> {
        self.shortage.clone()
    }

    fn following(&self) -> Option<serde_json::Value> {
        None
    }

    fn read(&self, consistency: Consistency) -> ReadFuture {
        let end = match consistency {
            Consistency::Serializable => self.serializable.clone(),
            Consistency::Linearizable => self.linearizable.clone(),
        };
        match end {
            Some(end) => Box::pin(std::future::ready(end)),
            None => Box::pin(std::future::pending()),
        }
    }

    fn members(&self) -> Option<(u64, serde_json::Value)> {
        None
    }

    fn versions(&self) -> Versions {
        let cluster = self.has_leader.then(|| "3.7.0".to_owned());
        Versions { server: "3.7.1".to_owned(), storage: cluster.clone(), cluster }
    }

    fn metrics(&self) -> String {
        "etcd_server_has_leader 1\n".to_owned()
    }

    fn variables(&self) -> serde_json::Map<String, serde_json::Value> {
        let mut variables = serde_json::Map::new();
        variables.insert("cmdline".to_owned(), vec!["holdfast"].into());
        variables.insert("file_descriptor_limit".to_owned(), 1024.into());
        variables
    }

    fn on_check(&self, probe: Probe, check: Check, result: CheckResult) {
        self.checks.lock().unwrap().push(format!("{probe} {check} {result:?}"));
    }
}

/// Requests a page. Returns its status and body.
async fn ask(health: &Arc<Fake>, address: &str) -> (StatusCode, String) {
    let response = response(health, Method::GET, address).await;
    let status = response.status();
    let body = response.into_body().collect().await.unwrap().to_bytes();
    (status, String::from_utf8(body.to_vec()).unwrap())
}

async fn response(health: &Arc<Fake>, method: Method, address: &str) -> Response<Full<Bytes>> {
    let pages = Pages::new(Arc::clone(health) as Arc<dyn Health>, Duration::from_secs(5));
    let request = Request::builder().method(method).uri(address).body(()).unwrap();
    pages.answer(&request).await
}

fn healthy() -> (StatusCode, String) {
    (StatusCode::OK, r#"{"health":"true","reason":""}"#.to_owned())
}

fn unhealthy(reason: &str) -> (StatusCode, String) {
    let body = format!("{{\"health\":\"false\",\"reason\":\"{reason}\"}}\n");
    (StatusCode::SERVICE_UNAVAILABLE, body)
}

#[tokio::test]
async fn health_is_that_of_the_cluster_unless_serializable_is_true() {
    let fit = Arc::new(Fake::default());
    assert_eq!(ask(&fit, "/health").await, healthy());

    let alone = Arc::new(Fake {
        has_leader: false,
        linearizable: Some(Err("etcdserver: no leader".to_owned())),
        ..Fake::default()
    });
    assert_eq!(ask(&alone, "/health").await, unhealthy("RAFT NO LEADER"));
    assert_eq!(ask(&alone, "/health?serializable=true").await, healthy());
    assert_eq!(ask(&alone, "/health?serializable=yes").await, unhealthy("RAFT NO LEADER"));

    let slow = Arc::new(Fake {
        linearizable: Some(Err("etcdserver: request timed out".to_owned())),
        ..Fake::default()
    });
    let expected = unhealthy("RANGE ERROR:etcdserver: request timed out");
    assert_eq!(ask(&slow, "/health").await, expected);
}

#[tokio::test]
async fn other_data_and_a_second_leader_fail_health_but_no_liveness_probe() {
    let odd = Fake { quarantine: Some("why".to_owned()), ..Fake::default() };
    let split = Fake { second_leader: Some("who".to_owned()), ..Fake::default() };
    for (member, reason) in [(odd, "DATA DIFFERS: why"), (split, "SECOND LEADER: who")] {
        let member = Arc::new(member);
        assert_eq!(ask(&member, "/health").await, unhealthy(reason));
        assert_eq!(ask(&member, "/health?serializable=true").await, healthy());
    }
}

#[tokio::test]
async fn probes_without_a_leader_explain_why_peers_are_unreachable() {
    let alone = Arc::new(Fake {
        has_leader: false,
        peer_faults: vec!["peer a: expired".to_owned(), "peer b: refused".to_owned()],
        linearizable: Some(Err("etcdserver: request timed out".to_owned())),
        ..Fake::default()
    });
    let reason = "RAFT NO LEADER: peer a: expired; peer b: refused";
    assert_eq!(ask(&alone, "/health").await, unhealthy(reason));
    let (_, report) = ask(&alone, "/readyz/linearizable_read").await;
    assert_eq!(
        report,
        "[-]linearizable_read failed: etcdserver: request timed out: peer a: expired; peer b: \
         refused\n\n"
    );
}

#[tokio::test]
async fn health_is_bad_under_an_alarm_that_is_not_excluded() {
    let alarms = vec![Alarm::NoSpace];
    let full = Arc::new(Fake { alarms, ..Fake::default() });
    assert_eq!(ask(&full, "/health").await, unhealthy("ALARM NOSPACE"));
    assert_eq!(ask(&full, "/health?exclude=CORRUPT").await, unhealthy("ALARM NOSPACE"));
    assert_eq!(ask(&full, "/health?exclude=NOSPACE").await, healthy());
    assert_eq!(ask(&full, "/health?exclude=&exclude=NOSPACE").await, healthy());

    let alarms = vec![Alarm::NoSpace, Alarm::Corrupt];
    let both = Arc::new(Fake { alarms, ..Fake::default() });
    assert_eq!(ask(&both, "/health?exclude=NOSPACE").await, unhealthy("ALARM CORRUPT"));
}

#[tokio::test]
async fn full_disk_is_appended_to_etcds_text() {
    let shortage = |blocks| Some(Shortage { reason: "the disk is full".to_owned(), blocks });
    let alarms = vec![Alarm::NoSpace];
    let full = Arc::new(Fake { alarms, shortage: shortage(false), ..Fake::default() });
    assert_eq!(ask(&full, "/health").await, unhealthy("ALARM NOSPACE: the disk is full"));
    assert_eq!(ask(&full, "/health?exclude=NOSPACE").await, healthy());

    let blocked = Arc::new(Fake { shortage: shortage(true), ..Fake::default() });
    assert_eq!(ask(&blocked, "/health").await, unhealthy("CANNOT WRITE: the disk is full"));
    assert_eq!(ask(&blocked, "/health?serializable=true").await, healthy());
}

#[tokio::test]
async fn probes_say_ok_and_list_checks_if_verbose() {
    let fit = Arc::new(Fake::default());
    let ok = |text: &str| (StatusCode::OK, text.to_owned());
    assert_eq!(ask(&fit, "/livez").await, ok("ok\n"));
    assert_eq!(ask(&fit, "/livez?verbose").await, ok("[+]serializable_read ok\nok\n"));
    assert_eq!(
        ask(&fit, "/readyz?verbose&exclude=non_learner&exclude=unknown").await,
        ok("[+]data_corruption ok\n[+]serializable_read ok\n[+]linearizable_read ok\nok\n")
    );
    assert_eq!(ask(&fit, "/readyz/non_learner?verbose").await, ok("[+]non_learner ok\nok\n"));
    assert_eq!(
        fit.checks.lock().unwrap().first().map(String::as_str),
        Some("livez serializable_read Passed")
    );
}

#[tokio::test(start_paused = true)]
async fn probe_that_fails_names_every_check() {
    let sick = Arc::new(Fake {
        alarms: vec![Alarm::Corrupt],
        is_learner: true,
        linearizable: None,
        ..Fake::default()
    });
    let report = "[-]data_corruption failed: alarm activated: CORRUPT\n[+]serializable_read ok\n\
                  [-]linearizable_read failed: context deadline exceeded\n\
                  [-]non_learner failed: not supported for learner\n\n";
    let unavailable = StatusCode::SERVICE_UNAVAILABLE;
    assert_eq!(ask(&sick, "/readyz").await, (unavailable, report.to_owned()));
    assert_eq!(ask(&sick, "/livez").await, (StatusCode::OK, "ok\n".to_owned()));
    let one = ask(&sick, "/readyz/non_learner?exclude=non_learner").await;
    assert_eq!(one.0, unavailable, "a check that the path names is not excluded");
}

#[tokio::test]
async fn versions_and_variables_are_json_as_etcd_writes_it() {
    let fit = Arc::new(Fake::default());
    let versions = r#"{"etcdserver":"3.7.1","etcdcluster":"3.7.0","storage":"3.7.0"}"#;
    assert_eq!(ask(&fit, "/version").await, (StatusCode::OK, versions.to_owned()));
    let young = Arc::new(Fake { has_leader: false, ..Fake::default() });
    let undecided = r#"{"etcdserver":"3.7.1","etcdcluster":"not_decided","storage":"unknown"}"#;
    assert_eq!(ask(&young, "/version").await.1, undecided);
    let variables = "{\n\"cmdline\": [\"holdfast\"],\n\"file_descriptor_limit\": 1024\n}\n";
    assert_eq!(ask(&fit, "/debug/vars").await, (StatusCode::OK, variables.to_owned()));
    let metrics = response(&fit, Method::GET, "/metrics").await;
    assert_eq!(metrics.headers()["content-type"], "text/plain; version=0.0.4; charset=utf-8");
}

#[tokio::test]
async fn unknown_paths_and_methods_are_refused() {
    let fit = Arc::new(Fake::default());
    for address in ["/", "/livez/", "/livez/linearizable_read", "/readyz/none", "/v3/kv/range"] {
        let expected = (StatusCode::NOT_FOUND, "404 page not found\n".to_owned());
        assert_eq!(ask(&fit, address).await, expected, "{address}");
    }
    for address in ["/health", "/livez", "/readyz/non_learner", "/version", "/debug/vars"] {
        let refused = response(&fit, Method::POST, address).await;
        assert_eq!(refused.status(), StatusCode::METHOD_NOT_ALLOWED, "{address}");
        assert_eq!(refused.headers()["allow"], "GET", "{address}");
    }
}

#[tokio::test]
async fn requests_of_clients_are_answered_as_the_settings_allow() {
    let allowed = |item: &str| AllowList::Only([item.to_owned()].into());
    let security =
        HttpSecurity { host_whitelist: allowed("a.org"), cors: allowed("https://b.org") };
    let pages = Pages::new(Arc::new(Fake::default()), Duration::from_secs(5)).restricted(&security);
    let ask = async |host: &str| {
        let request = Request::get("/version").header("host", host);
        let request = request.header("origin", "https://b.org").body(()).unwrap();
        assert_eq!(pages.answer(&request).await.status(), StatusCode::OK, "metrics: {host}");
        pages.answer_client(&request, Channel::Plain).await
    };
    let page = ask("a.org:2379").await;
    assert_eq!(page.status(), StatusCode::OK);
    assert_eq!(page.headers()["access-control-allow-origin"], "https://b.org");
    let refusal = ask("b.org").await;
    assert_eq!(refusal.status(), StatusCode::MISDIRECTED_REQUEST);
    assert!(!refusal.headers().contains_key("access-control-allow-origin"));
}
