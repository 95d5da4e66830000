//! The gateway's paths, and the methods that they call.

use std::collections::HashMap;
use std::sync::LazyLock;

use etcd_api::DESCRIPTORS;
use prost_reflect::{DescriptorPool, MessageDescriptor};
use tonic::Status;

use crate::pages::site;

/// Paths below `/v3/`, with the path of the gRPC method.
const PATHS: &[(&str, &str)] = &[
    ("kv/range", "/etcdserverpb.KV/Range"),
    ("kv/put", "/etcdserverpb.KV/Put"),
    ("kv/deleterange", "/etcdserverpb.KV/DeleteRange"),
    ("kv/txn", "/etcdserverpb.KV/Txn"),
    ("kv/compaction", "/etcdserverpb.KV/Compact"),
    ("kv/lease/revoke", "/etcdserverpb.Lease/LeaseRevoke"),
    ("kv/lease/timetolive", "/etcdserverpb.Lease/LeaseTimeToLive"),
    ("kv/lease/leases", "/etcdserverpb.Lease/LeaseLeases"),
    ("watch", "/etcdserverpb.Watch/Watch"),
    ("lease/grant", "/etcdserverpb.Lease/LeaseGrant"),
    ("lease/revoke", "/etcdserverpb.Lease/LeaseRevoke"),
    ("lease/keepalive", "/etcdserverpb.Lease/LeaseKeepAlive"),
    ("lease/timetolive", "/etcdserverpb.Lease/LeaseTimeToLive"),
    ("lease/leases", "/etcdserverpb.Lease/LeaseLeases"),
    ("cluster/member/add", "/etcdserverpb.Cluster/MemberAdd"),
    ("cluster/member/remove", "/etcdserverpb.Cluster/MemberRemove"),
    ("cluster/member/update", "/etcdserverpb.Cluster/MemberUpdate"),
    ("cluster/member/list", "/etcdserverpb.Cluster/MemberList"),
    ("cluster/member/promote", "/etcdserverpb.Cluster/MemberPromote"),
    ("maintenance/alarm", "/etcdserverpb.Maintenance/Alarm"),
    ("maintenance/status", "/etcdserverpb.Maintenance/Status"),
    ("maintenance/defragment", "/etcdserverpb.Maintenance/Defragment"),
    ("maintenance/hash", "/etcdserverpb.Maintenance/Hash"),
    ("maintenance/hashkv", "/etcdserverpb.Maintenance/HashKV"),
    ("maintenance/snapshot", "/etcdserverpb.Maintenance/Snapshot"),
    ("maintenance/transfer-leadership", "/etcdserverpb.Maintenance/MoveLeader"),
    ("maintenance/downgrade", "/etcdserverpb.Maintenance/Downgrade"),
    ("auth/enable", "/etcdserverpb.Auth/AuthEnable"),
    ("auth/disable", "/etcdserverpb.Auth/AuthDisable"),
    ("auth/status", "/etcdserverpb.Auth/AuthStatus"),
    ("auth/authenticate", "/etcdserverpb.Auth/Authenticate"),
    ("auth/user/add", "/etcdserverpb.Auth/UserAdd"),
    ("auth/user/get", "/etcdserverpb.Auth/UserGet"),
    ("auth/user/list", "/etcdserverpb.Auth/UserList"),
    ("auth/user/delete", "/etcdserverpb.Auth/UserDelete"),
    ("auth/user/changepw", "/etcdserverpb.Auth/UserChangePassword"),
    ("auth/user/grant", "/etcdserverpb.Auth/UserGrantRole"),
    ("auth/user/revoke", "/etcdserverpb.Auth/UserRevokeRole"),
    ("auth/role/add", "/etcdserverpb.Auth/RoleAdd"),
    ("auth/role/get", "/etcdserverpb.Auth/RoleGet"),
    ("auth/role/list", "/etcdserverpb.Auth/RoleList"),
    ("auth/role/delete", "/etcdserverpb.Auth/RoleDelete"),
    ("auth/role/grant", "/etcdserverpb.Auth/RoleGrantPermission"),
    ("auth/role/revoke", "/etcdserverpb.Auth/RoleRevokePermission"),
    ("usage/prefixes", "/holdfast.v1.Usage/Prefixes"),
    ("lock/lock", "/v3lockpb.Lock/Lock"),
    ("lock/unlock", "/v3lockpb.Lock/Unlock"),
    ("election/campaign", "/v3electionpb.Election/Campaign"),
    ("election/proclaim", "/v3electionpb.Election/Proclaim"),
    ("election/leader", "/v3electionpb.Election/Leader"),
    ("election/observe", "/v3electionpb.Election/Observe"),
    ("election/resign", "/v3electionpb.Election/Resign"),
];

/// Paths below `/ui/api/`, for the live page. None of these methods writes.
const PAGE_PATHS: &[(&str, &str)] = &[
    ("overview", "/holdfast.v1.Inspection/Overview"),
    ("timeline", "/holdfast.v1.Inspection/Timeline"),
    ("delays", "/holdfast.v1.Inspection/Delays"),
    ("keys", "/holdfast.v1.Inspection/Keys"),
    ("history", "/holdfast.v1.Inspection/History"),
    ("changes", "/holdfast.v1.Inspection/Changes"),
    ("usage", "/holdfast.v1.Usage/Prefixes"),
    ("login", "/etcdserverpb.Auth/Authenticate"),
];

/// Number of messages in one direction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Shape {
    /// Exactly one.
    One,
    /// Any number.
    Stream,
}

/// A method that the gateway offers.
#[derive(Debug)]
pub(super) struct Method {
    /// The path of its gRPC calls.
    pub(super) path: &'static str,
    pub(super) input: MessageDescriptor,
    pub(super) output: MessageDescriptor,
    pub(super) requests: Shape,
    pub(super) answers: Shape,
}

static POOL: LazyLock<DescriptorPool> =
    LazyLock::new(|| DescriptorPool::decode(DESCRIPTORS).expect("the build has checked them"));
static METHODS: LazyLock<HashMap<&str, Method>> = LazyLock::new(|| by_path(PATHS));
static PAGE_METHODS: LazyLock<HashMap<&str, Method>> = LazyLock::new(|| by_path(PAGE_PATHS));

fn by_path(paths: &[(&'static str, &'static str)]) -> HashMap<&'static str, Method> {
    paths.iter().map(|(path, method)| (*path, Method::new(&POOL, method))).collect()
}

impl Method {
    fn new(pool: &DescriptorPool, path: &'static str) -> Method {
        let (service, name) = path[1..].split_once('/').expect("it is the path of a gRPC method");
        let service = pool.get_service_by_name(service).expect("`proto/` defines the service");
        let method = service.methods().find(|method| method.name() == name);
        let method = method.expect("`proto/` defines the method");
        let shape = |is_stream| if is_stream { Shape::Stream } else { Shape::One };
        Method {
            path,
            input: method.input(),
            output: method.output(),
            requests: shape(method.is_client_streaming()),
            answers: shape(method.is_server_streaming()),
        }
    }
}

/// Returns a method for any number.
pub(super) fn nth(number: usize) -> &'static Method {
    &METHODS[PATHS[number % PATHS.len()].0]
}

/// Returns the method that a request calls, or the refusal if there is none.
pub(super) fn find(verb: &http::Method, path: &str) -> Result<&'static Method, Status> {
    let below = path.strip_prefix("/v3/").or_else(|| path.strip_prefix("/v3beta/"));
    let of_page = || PAGE_METHODS.get(path.strip_prefix(site::CALLS)?);
    let Some(method) = below.and_then(|path| METHODS.get(path)).or_else(of_page) else {
        return Err(Status::not_found("Not Found"));
    };
    if verb != http::Method::POST {
        return Err(Status::unimplemented("Method Not Allowed"));
    }
    Ok(method)
}

#[cfg(test)]
mod tests {
    use tonic::Code;

    use super::*;

    #[test]
    fn every_path_has_a_method() {
        assert_eq!(METHODS.len(), PATHS.len());
        assert_eq!(PAGE_METHODS.len(), PAGE_PATHS.len());
        let watch = find(&http::Method::POST, "/v3beta/watch").unwrap();
        assert_eq!((watch.requests, watch.answers), (Shape::Stream, Shape::Stream));
    }

    #[test]
    fn other_paths_and_verbs_are_refused_with_the_codes_of_etcd() {
        for (verb, path, code) in [
            (http::Method::POST, "/v3/kv/rang", Code::NotFound),
            (http::Method::POST, "/ui/api/kv/put", Code::NotFound),
            (http::Method::GET, "/v3/kv/range", Code::Unimplemented),
        ] {
            assert_eq!(find(&verb, path).unwrap_err().code(), code, "{verb} {path}");
        }
    }
}
