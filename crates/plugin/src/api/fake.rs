//! An API server for tests: records the changes that it accepts.

use std::convert::Infallible;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::task::{Context, Poll};

use futures_util::future::BoxFuture;
use http::{Request, Response};
use kube::Client;
use kube::client::Body;
use serde_json::{Value, json};
use tower_service::Service;

use super::Kubernetes;

/// An object, such as `services/etcd`, and the body of the request that changes it.
pub(crate) type Change = (String, Value);

struct FakeApi {
    refused: &'static [&'static str],
    changes: Sender<Change>,
}

/// Returns a connection that refuses requests for these objects, and the changes of all others.
pub(crate) fn refusing(refused: &'static [&'static str]) -> (Kubernetes, Receiver<Change>) {
    let (changes, received) = channel();
    let client = Client::new(FakeApi { refused, changes }, "shop");
    let (streams, namespace) = (client.clone(), "shop".to_owned());
    (Kubernetes { client, streams, namespace, flags: String::new() }, received)
}

impl Service<Request<Body>> for FakeApi {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response<Body>, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let object = request.uri().path().split_once("/shop/").unwrap().1.to_owned();
        let is_dry_run = request.uri().query().is_some_and(|query| query.contains("dryRun"));
        let (is_refused, changes) = (self.refused.contains(&&*object), self.changes.clone());
        Box::pin(async move {
            let body = request.into_body().collect_bytes().await.unwrap();
            if !is_refused && !is_dry_run {
                changes.send((object, serde_json::from_slice(&body).unwrap())).unwrap();
            }
            let (code, answer) = match is_refused {
                true => (403, json!({"status": "Failure", "message": "forbidden", "code": 403})),
                false => (200, json!({"metadata": {}})),
            };
            let answer = Body::from(answer.to_string().into_bytes());
            Ok(Response::builder().status(code).body(answer).unwrap())
        })
    }
}
