//! Makes the calls of `calls.txt`, and describes their first answers.

use std::sync::LazyLock;
use std::time::Duration;

use anyhow::{Context, Result};
use bytes::{Buf as _, Bytes};
use etcd_api::etcdserverpb::ResponseHeader;
use futures_util::future::join_all;
use prost::Message as _;
use prost_reflect::{DescriptorPool, DynamicMessage, MethodDescriptor, SerializeOptions};
use serde_json::Value;
use tests::Cluster;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tonic::{Code, Status};

use super::Answers;

/// Time after which a call counts as unanswered. Members give up after seven seconds.
const SILENCE: Duration = Duration::from_secs(18);

static POOL: LazyLock<DescriptorPool> =
    LazyLock::new(|| DescriptorPool::decode(etcd_api::DESCRIPTORS).expect("the build wrote them"));

pub(super) struct Call {
    pub(super) name: &'static str,
    method: MethodDescriptor,
    path: Option<&'static str>,
    request: &'static str,
}

/// Returns the methods of etcd's API.
fn methods() -> Vec<MethodDescriptor> {
    let services = POOL.services().filter(|it| !it.package_name().starts_with("holdfast"));
    let mut all = Vec::from_iter(services.flat_map(|it| Vec::from_iter(it.methods())));
    all.retain(|it| it.parent_service().name() != "Health" || it.name() == "Check");
    all
}

pub(super) fn all() -> impl Iterator<Item = Call> {
    include_str!("calls.txt").lines().skip(1).map(|line| {
        let (name, rest) = line.split_once(' ').expect("it has three fields");
        let (path, request) = rest.split_once(' ').expect("it has three fields");
        let method = methods().into_iter().find(|it| name.split('/').next() == Some(it.name()));
        Call { name, method: method.expect(name), path: (path != "-").then_some(path), request }
    })
}

#[test]
fn every_method_is_called() {
    let called = Vec::from_iter(all().map(|call| call.method));
    for method in methods() {
        assert!(called.contains(&method), "{} is missing", method.full_name());
    }
}

/// A member, and how to call it.
pub(super) struct Target {
    pub(super) address: String,
    pub(super) requires_leader: bool,
    pub(super) method: http::Method,
    /// The header of its status.
    own: ResponseHeader,
}

async fn first(answer: impl Future<Output = Result<String>>) -> String {
    match timeout(SILENCE, answer).await {
        Ok(answer) => answer.unwrap_or_else(|_| "the connection ends".to_owned()),
        Err(_) => "no answer".to_owned(),
    }
}

impl Target {
    pub(super) async fn of(cluster: &Cluster, at: usize) -> Result<Target> {
        let own = cluster.client(at)?.status().await?.header.context("there is no header")?;
        let address = cluster.client_url(at).replace("http://", "");
        Ok(Target { address, requires_leader: false, method: http::Method::POST, own })
    }

    pub(super) fn requests_len() -> usize {
        all().map(|call| 1 + call.path.iter().len()).sum()
    }

    /// Makes all calls at once.
    pub(super) async fn ask_all(&self) -> Result<Answers> {
        let ask = async |call: Call| {
            let grpc = first(self.by_grpc(&call));
            let Some(path) = call.path else { return (call.name.to_owned(), grpc.await) };
            let (grpc, json) = tokio::join!(grpc, first(self.by_json(path, call.request)));
            (call.name.to_owned(), format!("{grpc} | JSON: {}", json.replace(&grpc, "the same")))
        };
        Ok(join_all(Vec::from_iter(all()).into_iter().map(ask)).await.into_iter().collect())
    }

    pub(super) async fn by_grpc(&self, call: &Call) -> Result<String> {
        let json: Value = serde_json::from_str(call.request).expect("the request is JSON");
        let request = DynamicMessage::deserialize(call.method.input(), json).expect(call.name);
        let request = request.encode_to_vec();
        let (client, connection) =
            h2::client::handshake(TcpStream::connect(&self.address).await?).await?;
        tokio::spawn(connection);
        let service = call.method.parent_service().full_name();
        let head = http::Request::builder()
            .method(self.method.clone())
            .uri(format!("http://{}/{service}/{}", self.address, call.method.name()))
            .header("content-type", "application/grpc")
            .header("hasleader", self.requires_leader.to_string());
        let (answer, mut sender) = client.ready().await?.send_request(head.body(())?, false)?;
        let mut framed = vec![0];
        bytes::BufMut::put_u32(&mut framed, request.len().try_into()?);
        framed.extend(request);
        // The member may have refused the call already.
        drop(sender.send_data(Bytes::from(framed), !call.method.is_client_streaming()));
        let (head, mut body) = answer.await?.into_parts();
        let mut end = head.headers;
        let mut received = Vec::new();
        while !end.contains_key("grpc-status") {
            match body.data().await {
                Some(data) => received.extend(data?),
                None => end = body.trailers().await?.context("there is no status")?,
            }
            let len = received.get(1..5).map(|mut len| len.get_u32() as usize);
            if let Some(message) = len.and_then(|len| received.get(5..5 + len)) {
                let message = DynamicMessage::decode(call.method.output(), message)?;
                let options = SerializeOptions::new().use_proto_field_name(true);
                let json =
                    message.serialize_with_options(serde_json::value::Serializer, &options)?;
                return Ok(self.describe(&json));
            }
        }
        let status = Status::from_header_map(&end).context("there is no status")?;
        Ok(format!("{:?}: {}", status.code(), status.message()))
    }

    async fn by_json(&self, path: &str, request: &str) -> Result<String> {
        let mut stream = TcpStream::connect(&self.address).await?;
        // With version 1.0, streams have no chunks.
        let text = format!(
            "POST /v3/{path} HTTP/1.0\r\nGrpc-Metadata-Hasleader: {}\r\nContent-Length: {}\r\n\r\n\
             {request}",
            self.requires_leader,
            request.len()
        );
        stream.write_all(text.as_bytes()).await?;
        let mut lines = BufReader::new(stream).lines();
        let status = lines.next_line().await?.context("there is no answer")?;
        while lines.next_line().await?.is_some_and(|line| !line.is_empty()) {}
        let body: Value = serde_json::from_str(&lines.next_line().await?.unwrap_or_default())?;
        let inner = body.get("result").or(body.get("error").filter(|it| it.is_object()));
        let status = status.split(' ').nth(1).unwrap_or_default();
        Ok(format!("{status} {}", self.describe(inner.unwrap_or(&body))))
    }

    /// Describes an error, or else compares each field of the header with the member's status.
    fn describe(&self, answer: &Value) -> String {
        if let (Some(code), Some(text)) = (answer["code"].as_i64(), answer["message"].as_str()) {
            return format!("{:?}: {text}", Code::from_bytes(code.to_string().as_bytes()));
        }
        let header = &answer.get("range_response").unwrap_or(answer)["header"];
        let fields = [
            ("cluster_id", self.own.cluster_id),
            ("member_id", self.own.member_id),
            ("revision", self.own.revision.unsigned_abs()),
            ("raft_term", self.own.raft_term),
        ];
        let odd = fields.map(|(name, own)| match header[name].as_str() {
            Some(found) if found == own.to_string() => String::new(),
            Some(_) => format!(", other {name}"),
            None => format!(", no {name}"),
        });
        format!("Ok{}", odd.concat())
    }
}
