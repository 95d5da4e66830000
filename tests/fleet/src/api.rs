//! The part of Kubernetes' API that the operator uses for healthy clusters. It validates nothing,
//! ignores label selectors, and treats a server-side apply as a merge patch.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream;
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt as _, Full, StreamBody};
use hyper::body::{Frame, Incoming};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::time::{Instant, timeout_at};

use crate::world::{Shared, World};

type Body = UnsyncBoxBody<Bytes, Infallible>;

/// What a path names.
struct Target<'a> {
    kind: &'a str,
    /// `NAMESPACE/NAME`, or `None` for all objects of the kind.
    key: Option<String>,
}

impl Target<'_> {
    fn of(path: &str) -> Target<'_> {
        let skipped = if path.starts_with("/apis/") { 4 } else { 3 };
        let words: Vec<&str> = path.split('/').skip(skipped).collect();
        let (namespace, words) = match words.as_slice() {
            ["namespaces", namespace, words @ ..] => (*namespace, words),
            words => ("", words),
        };
        let key = words.get(1).map(|name| format!("{namespace}/{name}"));
        Target { kind: words.first().unwrap_or(&""), key }
    }
}

/// Serves the API until the runtime ends.
pub(crate) async fn serve(listener: TcpListener, world: Shared) {
    while let Ok((stream, _)) = listener.accept().await {
        let _is_set = stream.set_nodelay(true);
        let world = world.clone();
        let service = service_fn(move |request| answer(world.clone(), request));
        tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
    }
}

async fn answer(world: Shared, request: Request<Incoming>) -> hyper::Result<Response<Body>> {
    let (head, body) = request.into_parts();
    let body: Value = serde_json::from_slice(&body.collect().await?.to_bytes()).unwrap_or_default();
    let parameter = |name: &str| {
        let mut pairs = head.uri.query()?.split('&').filter_map(|pair| pair.split_once('='));
        pairs.find(|(found, _)| *found == name).map(|(_, value)| value)
    };
    let number = |name: &str| parameter(name).and_then(|text| text.parse::<u64>().ok());
    let Target { kind, key } = Target::of(head.uri.path());
    let mut locked = world.lock();
    locked.counts.api_requests += 1;
    let answer = match (head.method.as_str(), key) {
        ("GET", None) if kind.is_empty() => Ok(json!({"groups": []}).to_string()),
        ("GET", None) if parameter("watch").is_some() => {
            let limit = Duration::from_secs(number("timeoutSeconds").unwrap_or(300));
            let version = number("resourceVersion").unwrap_or(0);
            return Ok(Response::new(watch(world.clone(), kind.into(), version, limit)));
        }
        ("GET", None) => {
            let limit = number("limit").and_then(|limit| usize::try_from(limit).ok());
            Ok(locked.objects.list(kind, parameter("continue"), limit.unwrap_or(usize::MAX)))
        }
        ("GET", Some(key)) => locked.objects.get(kind, &key).map(|it| it.to_string()).ok_or(404),
        _ if kind == "events" => Ok(body.to_string()),
        ("PATCH", Some(key)) => Ok(locked.patch(kind, &key, &body).to_string()),
        ("PUT", Some(key)) if kind == "raftclusters" => replace_status(&mut locked, &key, &body),
        _ => Err(405),
    };
    let (code, text) = answer.map_or_else(|code| (code, refusal(code)), |text| (200, text));
    let response = Response::builder().status(code).body(Full::from(text).boxed_unsync());
    Ok(response.expect("the status is valid"))
}

fn refusal(code: u16) -> String {
    let reason = if code == 404 { "NotFound" } else { "Refused" };
    json!({"status": "Failure", "reason": reason, "code": code}).to_string()
}

fn replace_status(world: &mut World, key: &str, wanted: &Value) -> Result<String, u16> {
    let mut object = world.objects.get("raftclusters", key).ok_or(404_u16)?;
    if object["metadata"]["resourceVersion"] != wanted["metadata"]["resourceVersion"] {
        return Err(409);
    }
    object["status"] = wanted["status"].clone();
    world.show(key, &object["status"]);
    Ok(world.objects.put("raftclusters", key, object).to_string())
}

/// Returns the changes after a resource version, until a time limit.
fn watch(world: Shared, kind: Arc<str>, version: u64, limit: Duration) -> Body {
    let deadline = Instant::now() + limit;
    let events = stream::unfold(version, move |version| {
        let (world, kind) = (world.clone(), kind.clone());
        async move {
            loop {
                let next = world.lock().objects.change_after(&kind, version);
                match next {
                    Ok((version, event)) => return Some((Ok(Frame::data(event.into())), version)),
                    Err(mut changes) => timeout_at(deadline, changes.changed()).await.ok()?.ok()?,
                }
            }
        }
    });
    StreamBody::new(events).boxed_unsync()
}
