//! Compares the table of errors with etcd's.

use super::*;

/// Rows of etcd's `rpctypes` that our services can return, without the prefix.
const ROWS: &[(Code, &[&str])] = &[
    (
        Code::OutOfRange,
        &[
            "mvcc: required revision has been compacted",
            "mvcc: required revision is a future revision",
            "too large lease TTL",
        ],
    ),
    (Code::ResourceExhausted, &["mvcc: database space exceeded", "too many requests"]),
    (
        Code::InvalidArgument,
        &[
            "key is not provided",
            "key not found",
            "value is provided",
            "lease is provided",
            "too many operations in txn request",
            "duplicate key given in txn request",
            "request is too large",
            "invalid sort option",
            "invalid client api version",
            "given member URLs are invalid",
            "wrong downgrade target version format",
            "invalid downgrade target version",
            "user name is empty",
            "role name is empty",
            "permission not given",
            "invalid auth management",
            "revision of auth store is old",
            "authentication failed, invalid user ID or password",
        ],
    ),
    (Code::NotFound, &["requested lease not found", "member not found"]),
    (
        Code::FailedPrecondition,
        &[
            "lease already exists",
            "re-configuration failed due to not enough started members",
            "too many learner members in cluster",
            "can only promote a learner member which is in sync with leader",
            "rpc not supported for learner",
            "not leader",
            "member ID already exist",
            "Peer URLs already exists",
            "can only promote a learner member",
            "bad leader transferee",
            "cluster version not found during downgrade",
            "cluster has a downgrade job in progress",
            "no inflight downgrade job",
            "authentication is not enabled",
            "root user does not exist",
            "root user does not have root role",
            "user name already exists",
            "user name not found",
            "role name already exists",
            "role name not found",
            "role is not granted to the user",
            "permission is not granted to the role",
        ],
    ),
    (
        Code::Unavailable,
        &[
            "no leader",
            "leader changed",
            "request timed out",
            "request timed out, possibly due to previous leader failure",
            "request timed out, possibly due to connection lost",
            "request timed out, waiting for the applied index took too long",
            "server stopped",
            "unhealthy cluster",
        ],
    ),
    (Code::Cancelled, &["watch canceled"]),
    (Code::PermissionDenied, &["permission denied"]),
    (Code::Unauthenticated, &["invalid auth token"]),
    (Code::DataLoss, &["corrupt cluster"]),
];

/// Errors that etcd returns without a row in `rpctypes`.
const WITHOUT_ROW: &[Refusal] = &[
    Refusal::NeverProposed,
    Refusal::Quarantined,
    Refusal::Superseded,
    Refusal::NoConnection,
    Refusal::TimeoutTransfer,
    Refusal::UnknownMethod,
    Refusal::NoPasswordUser,
    Refusal::VerifyOnly,
    Refusal::PasswordTooLong,
    Refusal::Follows,
    Refusal::NotEmpty,
    Refusal::OutOfStep,
];

fn rows() -> impl Iterator<Item = (Code, String)> {
    ROWS.iter()
        .flat_map(|(code, texts)| texts.iter().map(|text| (*code, format!("etcdserver: {text}"))))
}

#[test]
fn every_row_of_etcd_has_a_refusal() {
    for (code, text) in rows() {
        let of = Refusal::ALL.iter().find(|refusal| refusal.text() == text);
        let refusal = of.unwrap_or_else(|| panic!("no refusal has the text {text:?}"));
        assert_eq!(refusal.code(), code, "{text}");
    }
}

#[test]
fn every_refusal_is_a_row_of_etcd() {
    for refusal in Refusal::ALL {
        let is_row = rows().any(|(_, text)| text == refusal.text());
        assert_eq!(is_row, !WITHOUT_ROW.contains(refusal), "{refusal:?}");
    }
}

#[test]
fn texts_are_unique() {
    let mut texts: Vec<_> = Refusal::ALL.iter().map(|refusal| refusal.text()).collect();
    texts.sort_unstable();
    texts.dedup();
    assert_eq!(texts.len(), Refusal::ALL.len());
}
