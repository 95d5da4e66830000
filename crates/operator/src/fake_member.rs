//! A member for tests: gives prepared answers to requests, and records them.

use std::convert::Infallible;
use std::sync::Arc;

use http_body_util::{BodyExt as _, Full};
use hyper::body::{Bytes, Incoming};
use hyper::header::{HeaderMap, HeaderValue};
use hyper::server::conn::http2;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::{TokioExecutor, TokioIo};
use parking_lot::Mutex;
use tokio::net::TcpListener;
use tonic::Code;
use tonic::transport::Endpoint;

use crate::members::Member;

/// The fields of a message as they are sent, or a refusal.
pub(crate) type Answer = Result<&'static [u8], (Code, &'static str)>;

/// The recorded requests: method, and token if there is one.
pub(crate) type Recorded = Arc<Mutex<Vec<(String, Option<String>)>>>;

/// Starts a member, and returns a connection that shows `token`.
pub(crate) async fn start(
    token: Option<&'static str>,
    answer: impl Fn(&str) -> Answer + Clone + Send + 'static,
) -> (Member, Recorded) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let recorded = Recorded::default();
    let records = recorded.clone();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let (answer, records) = (answer.clone(), records.clone());
            let service = service_fn(move |request: Request<Incoming>| {
                let method = request.uri().path().rsplit('/').next().unwrap_or_default().to_owned();
                let token = request.headers().get("authorization");
                let token = token.map(|token| token.to_str().unwrap().to_owned());
                let made = response(answer(&method));
                records.lock().push((method, token));
                async move { Ok::<_, Infallible>(made) }
            });
            let connection = http2::Builder::new(TokioExecutor::new());
            tokio::spawn(connection.serve_connection(TokioIo::new(stream), service));
        }
    });
    let channel = Endpoint::from_shared(url).unwrap().connect_lazy();
    (Member::for_test(channel, token.map(|token| token.parse().unwrap())), recorded)
}

/// Returns the gRPC response with an answer.
pub(crate) fn response(
    answer: Result<&[u8], (Code, &'static str)>,
) -> Response<impl hyper::body::Body<Data = Bytes, Error = Infallible> + Send + use<>> {
    let (message, code, text) = match answer {
        // A message follows a byte for the compression and four for its length.
        Ok(fields) => {
            #[expect(clippy::big_endian_bytes, reason = "the byte order of gRPC")]
            let len = u32::try_from(fields.len()).unwrap().to_be_bytes();
            ([&[0][..], &len, fields].concat(), Code::Ok, "")
        }
        Err((code, text)) => (Vec::new(), code, text),
    };
    let mut trailers = HeaderMap::new();
    trailers.insert("grpc-status", HeaderValue::from(code as i32));
    trailers.insert("grpc-message", HeaderValue::from_static(text));
    let body = Full::new(Bytes::from(message)).with_trailers(async { Some(Ok(trailers)) });
    Response::builder().header("content-type", "application/grpc").body(body).unwrap()
}
