//! The gRPC services of the model's members.

use std::convert::Infallible;
use std::sync::Arc;

use etcd_api::etcdserverpb as api;
use etcd_api::holdfast::{self as own, FollowState, StateResponse, Storage};
use http_body_util::BodyExt as _;
use hyper::Request;
use hyper::body::Incoming;
use hyper::server::conn::http2;
use hyper_util::rt::{TokioExecutor, TokioIo};
use parking_lot::Mutex;
use planner::observed::Ordinal;
use prost::Message as _;
use tonic::Code;
use tonic::transport::{Channel, Endpoint};

use super::members::quota;
use super::world::{Listed, ORDINALS, Space, World, pod_name};
use crate::certificates::Identity;
use crate::fake_member::response;
use crate::names::{CertificateSource, ClusterContext};

type Answer = Result<Vec<u8>, (Code, &'static str)>;

const SILENCE: Answer = Err((Code::Unavailable, "timeout"));

/// A request to a member.
struct Call<'a> {
    /// Service and method, like `Auth/UserAdd`.
    method: &'a str,
    request: &'a [u8],
    token: Option<&'a str>,
    has_root_certificate: bool,
}

/// Returns a connection to whatever runs at an ordinal.
pub(super) fn connect(
    world: Arc<Mutex<World>>,
    ordinal: u32,
    identity: Option<&Identity>,
) -> Channel {
    let has_root_certificate = identity.is_some_and(|identity| {
        let (_, pem) = x509_parser::pem::parse_x509_pem(identity.certificate.as_bytes()).unwrap();
        pem.parse_x509().unwrap().subject().iter_common_name().any(|it| it.as_slice() == b"root")
    });
    let service = hyper::service::service_fn(move |request: Request<Incoming>| {
        let world = world.clone();
        async move {
            let (head, body) = request.into_parts();
            let method = head.uri.path().rsplit('.').next().unwrap();
            let token = head.headers.get("authorization").map(|token| token.to_str().unwrap());
            let body = body.collect().await.map(|body| body.to_bytes()).unwrap_or_default();
            let page =
                if method == "/metrics" { Ok(world.lock().store.metrics.into()) } else { SILENCE };
            let answer = body.get(5..).map_or(page, |request| {
                world.lock().answer(ordinal, &Call { method, request, token, has_root_certificate })
            });
            Ok::<_, Infallible>(response(answer.as_deref().map_err(|refusal| *refusal)))
        }
    });
    let connector = tower::service_fn(move |_| {
        let (near, far) = tokio::io::duplex(1 << 16);
        let server = http2::Builder::new(TokioExecutor::new());
        tokio::spawn(server.serve_connection(TokioIo::new(far), service.clone()));
        std::future::ready(Ok::<_, Infallible>(TokioIo::new(near)))
    });
    let endpoint = Endpoint::from_static("http://member.invalid");
    endpoint.connect_with_connector_lazy(connector)
}

/// The backups are older than the data of any member.
fn latest_backup() -> Vec<u8> {
    own::LatestBackupResponse { revision: 5, until_milliseconds: 1, ..Default::default() }
        .encode_to_vec()
}

impl World {
    fn answer(&mut self, ordinal: u32, call: &Call<'_>) -> Answer {
        if !self.runs(ordinal) {
            return SILENCE;
        }
        let disk = self.disks[&ordinal];
        let Some(id) = disk.member else { return self.answer_without_data(ordinal, call) };
        let is_allowed = match call.token {
            _ if !self.store.is_auth_enabled => true,
            _ if ["Admission/State", "Auth/AuthStatus", "Auth/Authenticate"]
                .contains(&call.method) =>
            {
                true
            }
            Some(token) => self.tokens[&ordinal].as_deref() == Some(token),
            None => call.has_root_certificate,
        };
        let has_leader = self.has_leader(ordinal);
        Ok(match call.method {
            _ if !is_allowed => return Err((Code::PermissionDenied, "permission denied")),
            "Admission/State" => self.state(ordinal, id).encode_to_vec(),
            _ if disk.former.is_some() => return SILENCE,
            "Admission/LatestBackup" => latest_backup(),
            "Admission/Retire" if !has_leader => {
                self.disks.get_mut(&ordinal).unwrap().member = None;
                Vec::new()
            }
            "Admission/Recover" if !has_leader => {
                self.recover(ordinal, &own::RecoverRequest::decode(call.request).unwrap().approval);
                Vec::new()
            }
            "Maintenance/Status" => self.status(ordinal, id).encode_to_vec(),
            "Cluster/MemberList"
                if has_leader
                    || !api::MemberListRequest::decode(call.request).unwrap().linearizable =>
            {
                self.list(id).encode_to_vec()
            }
            "Following/Status" => own::FollowStatusResponse {
                state: self.store.follow.into(),
                explanation: self.store.explanation.to_owned(),
                ..Default::default()
            }
            .encode_to_vec(),
            _ if !has_leader => return SILENCE,
            method if method.starts_with("Auth/") => return self.answer_about_users(call),
            _ if self.can_write() && self.change(call.method, call.request).is_some() => Vec::new(),
            _ => return SILENCE,
        })
    }

    fn answer_without_data(&mut self, ordinal: u32, call: &Call<'_>) -> Answer {
        Ok(match call.method {
            "Admission/State" => {
                StateResponse { awaiting: "no peer has admitted it".into(), ..Default::default() }
                    .encode_to_vec()
            }
            "Admission/LatestBackup" => latest_backup(),
            "Admission/Form" => {
                let restore = own::FormRequest::decode(call.request).unwrap().restore;
                match restore.unwrap_or_default().approval.as_str() {
                    "" => self.found(ordinal),
                    approval => self.recover(ordinal, approval),
                }
                Vec::new()
            }
            _ => return SILENCE,
        })
    }

    fn answer_about_users(&mut self, call: &Call<'_>) -> Answer {
        // All requests with a password begin with the name and the password.
        let password = || api::AuthenticateRequest::decode(call.request).unwrap().password;
        let can_write = self.can_write();
        let store = &mut self.store;
        match (&call.method["Auth/".len()..], &mut store.root) {
            ("AuthStatus", _) => {
                let status = api::AuthStatusResponse {
                    enabled: store.is_auth_enabled,
                    auth_revision: store.auth_revision,
                    header: None,
                };
                return Ok(status.encode_to_vec());
            }
            ("UserGet", None) => return Err((Code::FailedPrecondition, "user name not found")),
            ("UserGet", Some((_, is_admin))) => {
                let roles = Vec::from_iter(is_admin.then(|| "root".to_owned()));
                return Ok(api::AuthUserGetResponse { roles, header: None }.encode_to_vec());
            }
            ("Authenticate", Some((known, _))) if *known == password() => return Ok(Vec::new()),
            ("Authenticate", _) => {
                let text = "etcdserver: authentication failed, invalid user ID or password";
                return Err((Code::InvalidArgument, text));
            }
            _ if !can_write => return SILENCE,
            ("RoleList", _) => return Ok(Vec::new()),
            ("UserAdd", root) => *root = Some((password(), false)),
            ("UserDelete", root) => *root = None,
            ("UserChangePassword", Some((known, _))) => *known = password(),
            ("UserGrantRole", Some((_, is_admin))) => *is_admin = true,
            ("AuthEnable", _) => store.is_auth_enabled = true,
            _ => return SILENCE,
        }
        store.auth_revision += 1;
        Ok(Vec::new())
    }

    fn header(&self, member_id: u64) -> Option<api::ResponseHeader> {
        Some(api::ResponseHeader { cluster_id: self.cluster_id, member_id, ..Default::default() })
    }

    fn alarm(&self, leader: u64) -> Option<String> {
        let mut running = ORDINALS.filter(|at| self.has_leader(*at)).filter_map(|at| self.pod(at));
        if self.store.is_log_lost {
            return Some(format!("memberID:{leader} alarm:CORRUPT"));
        }
        running
            .any(|pod| quota(pod) <= self.store.bytes)
            .then(|| "memberID:1 alarm:NOSPACE".to_owned())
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
            counted_bytes: self.store.bytes,
            pinned_bytes: 100 << 20,
            ..Default::default()
        };
        StateResponse {
            cluster_id: self.disks[&ordinal].former.unwrap_or(self.cluster_id),
            revision: 7,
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
            header: self.header(id),
            leader: self.leader.filter(|_| self.has_leader(ordinal)).unwrap_or(0),
            raft_term: self.term,
            errors: self.shortage(ordinal).into_iter().chain(self.alarm(id)).collect(),
            db_size: self.store.bytes.cast_signed(),
            db_size_quota: quota(self.pod(ordinal).unwrap()).cast_signed(),
            ..Default::default()
        }
    }

    fn list(&self, own: u64) -> api::MemberListResponse {
        let members = self.members.iter().map(|(id, it)| api::Member {
            id: *id,
            name: if it.has_started { pod_name(it.ordinal) } else { String::new() },
            peer_ur_ls: vec![
                ClusterContext::demo().peer_url(Ordinal(it.ordinal), CertificateSource::Auto),
            ],
            is_learner: it.is_learner,
            ..Default::default()
        });
        api::MemberListResponse { header: self.header(own), members: members.collect() }
    }

    /// Does what it is told. The server's own refusals would hide mistakes of the operator.
    fn change(&mut self, method: &str, request: &[u8]) -> Option<()> {
        // The last three requests have a member ID as their only field.
        let id = || api::MemberRemoveRequest::decode(request).unwrap().id;
        match method.split_once('/')?.1 {
            "Promote" => {
                let request = own::PromoteRequest::decode(request).ok()?;
                if !request.dry_run {
                    self.store.follow = FollowState::Promoted;
                }
            }
            "MemberAdd" => {
                let url = &api::MemberAddRequest::decode(request).ok()?.peer_ur_ls[0];
                let (id, Ordinal(ordinal)) =
                    (self.number(), ClusterContext::demo().ordinal_of(url)?);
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
