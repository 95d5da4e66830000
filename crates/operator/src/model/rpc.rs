//! The gRPC services of the model's members.

use std::convert::Infallible;
use std::sync::Arc;

use etcd_api::etcdserverpb as api;
use etcd_api::holdfast::{StateResponse, Storage};
use http_body_util::BodyExt as _;
use hyper::Request;
use hyper::body::Incoming;
use hyper::server::conn::http2;
use hyper_util::rt::{TokioExecutor, TokioIo};
use parking_lot::Mutex;
use planner::observed::Ordinal;
use prost::Message as _;
use tonic::Code;
use tonic::transport::Endpoint;

use super::world::{Listed, Space, World, pod_name};
use crate::fake_member::response;
use crate::members::Member;
use crate::names::{CertificateSource, Site};

const CLUSTER_ID: u64 = 0xc1;

/// Returns a connection to whatever runs at an ordinal.
pub(super) fn connect(world: Arc<Mutex<World>>, ordinal: u32) -> Member {
    let service = hyper::service::service_fn(move |request: Request<Incoming>| {
        let world = world.clone();
        async move {
            let method = request.uri().path().rsplit('/').next().unwrap().to_owned();
            let body = request.collect().await.map(|body| body.to_bytes()).unwrap_or_default();
            let answer = body.get(5..).and_then(|it| world.lock().answer(ordinal, &method, it));
            Ok::<_, Infallible>(response(answer.as_deref().ok_or((Code::Unavailable, "timeout"))))
        }
    });
    let connector = tower::service_fn(move |_| {
        let (near, far) = tokio::io::duplex(1 << 16);
        let server = http2::Builder::new(TokioExecutor::new());
        tokio::spawn(server.serve_connection(TokioIo::new(far), service.clone()));
        std::future::ready(Ok::<_, Infallible>(TokioIo::new(near)))
    });
    let endpoint = Endpoint::from_static("http://member.invalid");
    Member::for_test(endpoint.connect_with_connector_lazy(connector), None)
}

fn header(member_id: u64) -> Option<api::ResponseHeader> {
    Some(api::ResponseHeader { cluster_id: CLUSTER_ID, member_id, ..Default::default() })
}

impl World {
    fn answer(&mut self, ordinal: u32, method: &str, request: &[u8]) -> Option<Vec<u8>> {
        let disk = self.disks.get(&ordinal).filter(|_| self.runs(ordinal))?;
        Some(match (method, disk.member) {
            ("State", None) => {
                StateResponse { awaiting: "no peer has admitted it".into(), ..Default::default() }
                    .encode_to_vec()
            }
            ("Form", None) => {
                self.found(ordinal);
                Vec::new()
            }
            (_, None) => return None,
            ("State", Some(id)) => self.state(ordinal, id).encode_to_vec(),
            ("Status", Some(id)) => self.status(ordinal, id).encode_to_vec(),
            ("MemberList", Some(id)) => {
                let is_local = !api::MemberListRequest::decode(request).ok()?.linearizable;
                (is_local || self.has_leader(ordinal)).then(|| self.list(id).encode_to_vec())?
            }
            _ if self.has_leader(ordinal) && self.can_write() => {
                self.change(method, request).map(|()| Vec::new())?
            }
            _ => return None,
        })
    }

    fn shortage(&self, ordinal: u32) -> Option<String> {
        let is_short = self.disks[&ordinal].space < Space::Plenty;
        is_short.then(|| format!("{}: no space left", etcd_api::DISK_FULL))
    }

    fn state(&self, ordinal: u32, member_id: u64) -> StateResponse {
        let storage = Storage {
            problem: self.shortage(ordinal).unwrap_or_default(),
            is_blocked: self.disks[&ordinal].space == Space::Full,
            has_segments: true,
        };
        StateResponse {
            cluster_id: CLUSTER_ID,
            member_id,
            last_term: 1,
            voters: self.voters().map(|(id, _)| id).collect(),
            has_leader: self.has_leader(ordinal),
            storage: Some(storage).filter(|_| !self.is_older(ordinal)),
            ..Default::default()
        }
    }

    /// The store is quiet, so no member is far behind.
    fn status(&self, ordinal: u32, id: u64) -> api::StatusResponse {
        api::StatusResponse {
            header: header(id),
            leader: self.leader.filter(|_| self.has_leader(ordinal)).unwrap_or(0),
            raft_term: self.term,
            errors: Vec::from_iter(self.shortage(ordinal)),
            ..Default::default()
        }
    }

    fn list(&self, own: u64) -> api::MemberListResponse {
        let members = self.members.iter().map(|(id, it)| api::Member {
            id: *id,
            name: if it.has_started { pod_name(it.ordinal) } else { String::new() },
            peer_ur_ls: vec![Site::demo().peer_url(Ordinal(it.ordinal), CertificateSource::Auto)],
            is_learner: it.is_learner,
            ..Default::default()
        });
        api::MemberListResponse { header: header(own), members: members.collect() }
    }

    /// Does what it is told. The server's own refusals would hide mistakes of the operator.
    fn change(&mut self, method: &str, request: &[u8]) -> Option<()> {
        // All of these requests but the first have a member ID as their only field.
        let id = || api::MemberRemoveRequest::decode(request).unwrap().id;
        match method {
            "MemberAdd" => {
                let url = &api::MemberAddRequest::decode(request).ok()?.peer_ur_ls[0];
                let (id, Ordinal(ordinal)) = (self.number(), Site::demo().ordinal_of(url)?);
                self.members.insert(id, Listed { ordinal, is_learner: true, has_started: false });
            }
            "MemberPromote" => self.members.get_mut(&id())?.is_learner = false,
            "MemberRemove" => drop(self.members.remove(&id())?),
            "MoveLeader" => (self.leader, self.term) = (Some(id()), self.term + 1),
            _ => return None,
        }
        Some(())
    }
}
