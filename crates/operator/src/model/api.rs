//! The model's API server.

use std::convert::Infallible;
use std::sync::Arc;

use http_body_util::Full;
use hyper::body::Bytes;
use hyper::http::request::Parts;
use hyper::{Request, Response};
use kube::Client;
use kube::client::Body;
use parking_lot::Mutex;
use planner::crd::in_bytes;
use serde_json::{Value, json};

use super::world::{BUDGETS, ORDINALS, PODS, SETS, World, is_deleting, owners, pod_name};

type Refusal = (u16, &'static str, &'static str);

const NOT_FOUND: Refusal = (404, "NotFound", "not found");

pub(super) fn client(world: Arc<Mutex<World>>) -> Client {
    let serve = move |request: Request<Body>| {
        let world = world.clone();
        async move {
            let (head, body) = request.into_parts();
            let body = serde_json::from_slice(&body.collect_bytes().await.unwrap());
            let (code, answer) = match world.lock().serve(&head, body.unwrap_or_default()) {
                Ok(answer) => (200, answer),
                Err((code, reason, message)) => {
                    let status = json!({"kind": "Status", "status": "Failure", "code": code,
                        "reason": reason, "message": message});
                    (code, status.to_string())
                }
            };
            let answer = Response::builder().status(code).body(Full::new(Bytes::from(answer)));
            Ok::<_, Infallible>(answer.unwrap())
        }
    };
    Client::new(tower::service_fn(serve), "shop")
}

fn memory(pod: &Value) -> Option<u64> {
    in_bytes(pod["spec"]["containers"][0]["resources"]["requests"]["memory"].as_str()?)
}

impl World {
    fn serve(&mut self, head: &Parts, body: Value) -> Result<String, Refusal> {
        let path = head.uri.path();
        let rest = path.split_once("/shop/").or(path.split_once("/v1/")).unwrap().1;
        let (kind, name) = rest.split_once('/').unwrap_or((rest, ""));
        let is_apply = head.headers.values().any(|it| it == "application/apply-patch+yaml");
        match head.method.as_str() {
            "GET" if kind == "events" && head.uri.query().unwrap().contains("StatefulSet") => {
                let is_refused = self
                    .get(SETS, "demo")
                    .map(|set| &set["spec"]["template"])
                    .is_some_and(|pod| !self.admits(pod) || !self.has_room("", pod));
                let event =
                    is_refused.then(|| json!({"metadata": {}, "note": "pods are forbidden"}));
                return Ok(json!({"metadata": {}, "items": Vec::from_iter(event)}).to_string());
            }
            "GET"
                if kind == "resourcequotas"
                    && let Some(hard) = self.platform.memory_quota =>
            {
                let used: u64 = ORDINALS.filter_map(|at| memory(self.pod(at)?)).sum();
                let [hard, used] =
                    [hard, used].map(|it| json!({"requests.memory": it.to_string()}));
                let quota =
                    json!({"metadata": {"name": "q"}, "status": {"hard": hard, "used": used}});
                return Ok(json!({"metadata": {}, "items": [quota]}).to_string());
            }
            "GET" if name.is_empty() => return Ok(json!({"metadata": {}, "items": []}).to_string()),
            "GET" => {}
            "POST" if let Some(pod) = name.strip_suffix("/eviction") => {
                let found = self.get(PODS, pod).ok_or(NOT_FOUND)?;
                if found["metadata"]["uid"] != body["deleteOptions"]["preconditions"]["uid"] {
                    return Err((409, "Conflict", "the UID differs"));
                }
                return self.evict(pod).map(|()| "{}".to_owned());
            }
            "PATCH" | "DELETE" if kind == BUDGETS && self.platform.refuses_budgets => {
                return Err((403, "Forbidden", "a policy forbids this"));
            }
            "PATCH" if name == "demo/status" => {
                self.patch(kind, "demo", &body);
                return Ok(self.cluster().to_string());
            }
            "POST" => {
                assert!(head.uri.query().unwrap().contains("dryRun=All"), "{kind} is created");
                return self.dry_run(kind, &body).map(|()| body.to_string());
            }
            "PATCH" if is_apply => self.apply(kind, name, body)?,
            "PATCH" => self.patch(kind, name, &body),
            "DELETE" => {
                let found = self.get(kind, name).ok_or(NOT_FOUND)?.to_string();
                if kind == SETS && body["propagationPolicy"] != "Orphan" {
                    self.stop_pods_from(0);
                }
                self.delete(kind, name);
                return Ok(found);
            }
            other => panic!("the model has no {other} {path}"),
        }
        self.get(kind, name).map(Value::to_string).ok_or(NOT_FOUND)
    }

    fn apply(&mut self, kind: &str, name: &str, mut object: Value) -> Result<(), Refusal> {
        if let Some(before) = self.get(kind, name) {
            if before["spec"]["volumeClaimTemplates"] != object["spec"]["volumeClaimTemplates"] {
                return Err((422, "Invalid", "volumeClaimTemplates cannot change"));
            }
            let added = owners(before).into_iter().filter(|it| it["kind"] != "RaftCluster");
            object["metadata"]["ownerReferences"] = added.chain(owners(&object)).collect();
            object["status"] = before["status"].clone();
        }
        if kind == SETS {
            self.stop_pods_from(object["spec"]["replicas"].as_u64().unwrap());
        }
        self.put(kind, name, object);
        Ok(())
    }

    /// Deletes a pod, if the PodDisruptionBudget allows it.
    pub(super) fn evict(&mut self, name: &str) -> Result<(), Refusal> {
        let others = ORDINALS.filter(|at| pod_name(*at) != name && self.is_endpoint(*at)).count();
        let minimum = self.get(BUDGETS, "demo").and_then(|it| it["spec"]["minAvailable"].as_u64());
        if Some(others as u64) < minimum {
            return Err((429, "TooManyRequests", "the budget forbids this"));
        }
        self.delete(PODS, name);
        Ok(())
    }

    /// Returns whether Kubernetes takes the pod at an ordinal for ready.
    pub(super) fn is_endpoint(&self, ordinal: u32) -> bool {
        self.pod(ordinal)
            .is_some_and(|it| !is_deleting(it) && it["status"]["conditions"][0]["status"] == "True")
    }

    /// Returns whether the quota has room for a pod in place of the one with this name.
    pub(super) fn has_room(&self, name: &str, pod: &Value) -> bool {
        let others = ORDINALS.filter(|at| pod_name(*at) != name).filter_map(|at| self.pod(at));
        self.platform
            .memory_quota
            .is_none_or(|quota| others.chain([pod]).filter_map(memory).sum::<u64>() <= quota)
    }

    pub(super) fn stop_pods_from(&mut self, first: u64) {
        for ordinal in ORDINALS.filter(|ordinal| first <= u64::from(*ordinal)) {
            self.delete(PODS, &pod_name(ordinal));
        }
    }

    fn dry_run(&self, kind: &str, object: &Value) -> Result<(), Refusal> {
        let exists = self.get(kind, object["metadata"]["name"].as_str().unwrap()).is_some();
        if kind == PODS && !self.admits(object) {
            return Err((403, "Forbidden", "a policy forbids this pod"));
        }
        if kind == PODS && exists && self.platform.has_tight_quota {
            let text = "exceeded quota: q, requested: pods=1, used: pods=5, limited: pods=5";
            return Err((403, "Forbidden", text));
        }
        if exists { Err((409, "AlreadyExists", "it exists")) } else { Ok(()) }
    }

    pub(super) fn admits(&self, pod: &Value) -> bool {
        !self.faults.refuses_pods && pod["spec"]["priorityClassName"] != "typo"
    }
}
