//! Commands of scripts about users and authentication.

use planner::observed::{AppliedPassword, ObservedToken, Ordinal, Password, RootUser, Uid};

use super::{OFF, ScriptRunner, Word};

impl ScriptRunner {
    /// Sets what members report about users, and what Secrets hold.
    pub(super) fn auth(&mut self, (key, value): Word<'_>) {
        let auth = &mut self.observed.auth;
        let report = auth.report.get_or_insert(OFF);
        match (key, value) {
            (None, "on") => report.is_enabled = true,
            (None, "off") => report.is_enabled = false,
            (None, "unknown") => auth.report = None,
            (Some("root"), "unsupported") => report.root = RootUser::Unsupported,
            (Some("root"), "hidden") => report.root = RootUser::Hidden,
            (Some("root"), "absent") => report.root = RootUser::Absent,
            (Some("root"), "ordinary") => report.root = RootUser::Ordinary,
            (Some("root"), "administrator") => report.root = RootUser::Administrator,
            (Some("token"), "none") => auth.token = None,
            (Some("token"), uid) => {
                let uid = Uid(uid.to_owned());
                auth.token = Some(ObservedToken { uid, is_owned: true, applied: None });
            }
            (Some("applied"), word) => {
                let applied = match word {
                    "none" => AppliedPassword::NoPassword,
                    digest => AppliedPassword::Digest(digest.to_owned()),
                };
                auth.token.as_mut().expect("there is a token").applied = Some(applied);
            }
            (Some("password"), "missing") => {
                auth.password = Some(Password::Missing("waiting for Secret demo-root".to_owned()));
            }
            (Some("password"), digest) => {
                auth.password = Some(Password::Digest(digest.to_owned()));
            }
            (None, "raft-users") => auth.has_raft_users = true,
            (Some("compared"), id) => {
                auth.comparison.get_or_insert_default().cluster_id = Some(id.to_owned());
            }
            (Some("foreign"), roles) => {
                auth.comparison.get_or_insert_default().foreign = roles.parse().unwrap();
            }
            (Some("distrusts"), ordinal) => {
                auth.distrusting.insert(Ordinal(ordinal.parse().unwrap()));
            }
            other => panic!("no such word about users: {other:?}"),
        }
    }
}
