//! Users, authentication and the operator's token in the model.

use std::collections::BTreeSet;

use planner::crd::{AuthSpec, FollowState, PasswordRef};
use planner::observed::{
    AppliedPassword, AuthReport, LeaderReport, ObservedAuth, ObservedCluster, ObservedToken,
    Ordinal, Password, RootUser,
};
use planner::step::AuthStep;

use super::world::{Objects, World};

/// The users of a cluster.
#[derive(Clone, Debug, Default)]
pub(super) struct Users {
    pub(super) is_enabled: bool,
    pub(super) root: Option<Root>,
}

/// The user `root`.
#[derive(Clone, Debug, Default)]
pub(super) struct Root {
    pub(super) password: Option<String>,
    pub(super) is_admin: bool,
}

impl World {
    /// The user asks for authentication, with a password if there is one.
    pub(super) fn ask_for_auth(&mut self, enabled: bool) {
        let from = || PasswordRef { name: "demo-root".to_owned(), key: "password".to_owned() };
        let root_password_secret_ref = self.password.as_ref().map(|_| from());
        self.spec.auth = Some(AuthSpec { enabled, root_password_secret_ref });
    }

    /// A user turns authentication on without the operator.
    pub(super) fn enable_auth_by_hand(&mut self) {
        for raft in self.rafts.values_mut() {
            let root = Root { password: Some("by hand".to_owned()), is_admin: true };
            raft.users = Users { is_enabled: true, root: Some(root) };
        }
    }

    /// Turns authentication on as soon as there is a learner, if the transition asks for it.
    pub(super) fn surprise_learner(&mut self) {
        let mut members = self.rafts.values().flat_map(|raft| raft.members.values());
        if self.surprises_learner && members.any(|member| member.is_learner && member.has_started) {
            self.surprises_learner = false;
            self.enable_auth_by_hand();
        }
    }

    /// Returns the digest of the wanted StatefulSet: of the pods, with the token that is in the
    /// status, and of the volume claims.
    pub(super) fn wanted_pods(&self, cluster: &ObservedCluster) -> String {
        let (pods, claims) = (&self.digest, self.wanted_claims());
        match &cluster.status.operator_token {
            Some(uid) => format!("{pods}+{uid}/{claims}"),
            None => format!("{pods}/{claims}"),
        }
    }

    /// Returns whether pods of a revision cannot run.
    pub(super) fn is_bad(&self, revision: &str) -> bool {
        revision.split(['+', '/']).next().is_some_and(|digest| self.bad.contains(digest))
    }

    fn users(&self) -> Option<&Users> {
        let mut led = self.rafts.values().filter(|raft| raft.leader.is_some());
        led.next().map(|raft| &raft.users)
    }

    /// Returns whether the pod at an ordinal has the operator's current token.
    fn knows_token(&self, ordinal: Ordinal) -> bool {
        let token = self.objects.token.as_ref().map(|token| token.uid.0.as_str());
        let pod = self.objects.pods.get(&ordinal);
        let held = pod.and_then(|pod| pod.revision.split_once('+')).map(|(_, uid)| uid);
        token.is_some() && held == token
    }

    /// Returns the running members that refuse the operator.
    pub(super) fn distrusting(&self) -> BTreeSet<Ordinal> {
        if !self.users().is_some_and(|users| users.is_enabled) {
            return BTreeSet::new();
        }
        let pods = self.objects.pods.keys().copied();
        pods.filter(|ordinal| self.runs_member(*ordinal) && !self.knows_token(*ordinal)).collect()
    }

    /// Returns whether some voter does what the operator asks. Learners refuse everybody.
    pub(super) fn has_rights(&self) -> bool {
        let distrusting = self.distrusting();
        let mut members = self.objects.pods.keys().filter(|ordinal| self.votes(**ordinal));
        members.any(|ordinal| !distrusting.contains(ordinal))
    }

    /// Returns the report of the leader, if a member tells it to the operator. For that, any
    /// certificate is enough.
    pub(super) fn heard_report(&self) -> Option<LeaderReport> {
        self.leader_report().filter(|_| self.has_certificate || self.has_rights())
    }

    pub(super) fn auth_seen(&self, cache: &Objects) -> ObservedAuth {
        let password = self.spec.auth.as_ref().filter(|auth| auth.enabled);
        let password = password.and_then(|auth| auth.root_password_secret_ref.as_ref());
        let password = password.zip(cache.token.as_ref()).map(|_| match &self.password {
            Some(password) => Password::Digest(password.clone()),
            None => Password::Missing("waiting for Secret demo-root".to_owned()),
        });
        let report = self.users().map(|users| AuthReport {
            revision: 0,
            is_enabled: users.is_enabled,
            root: match &users.root {
                _ if !self.has_rights() => RootUser::Hidden,
                None => RootUser::Absent,
                Some(root) if root.is_admin => RootUser::Administrator,
                Some(_) => RootUser::Ordinary,
            },
        });
        let distrusting = self.distrusting();
        ObservedAuth {
            token: cache.token.clone(),
            password,
            report,
            distrusting,
            ..ObservedAuth::default()
        }
    }

    /// Executes a step that changes authentication, with the refusals of the server.
    pub(super) fn change_auth(&mut self, step: AuthStep) -> bool {
        if step == AuthStep::ApplyToken {
            let uid = self.uid();
            let new = ObservedToken { uid, is_owned: true, applied: None };
            self.objects.token.get_or_insert(new).is_owned = true;
            return true;
        }
        let has_rights = self.has_rights();
        let mut pods = self.objects.pods.keys().filter(|ordinal| self.runs_member(**ordinal));
        let all_know = pods.all(|ordinal| self.knows_token(*ordinal));
        let password = self.password.clone();
        let asked = self.spec.auth.as_ref();
        let asked = asked.and_then(|auth| auth.root_password_secret_ref.as_ref());
        let password = asked.and(password);
        let mut led = self.rafts.values_mut().filter(|raft| raft.leader.is_some());
        let Some(raft) = led.next() else { return false };
        let is_following = matches!(raft.follow, FollowState::Copying | FollowState::Following);
        let users = &mut raft.users;
        assert!(has_rights, "{step:?} without rights");
        assert!(!is_following, "{step:?} while users come from the source");
        let applied = match (step, &mut users.root) {
            (AuthStep::AddRoot, root @ None) => {
                *root = Some(Root { password: password.clone(), is_admin: false });
                password.map_or(AppliedPassword::NoPassword, AppliedPassword::Digest)
            }
            (AuthStep::DeleteRoot, root @ Some(_)) if !users.is_enabled => {
                *root = None;
                return true;
            }
            (AuthStep::ChangePassword, Some(root)) => {
                assert!(users.is_enabled, "nobody can log in to try the new password");
                root.password = root.password.as_ref().and(password);
                root.password.clone().map_or(AppliedPassword::NoPassword, AppliedPassword::Digest)
            }
            (AuthStep::GrantRoot, Some(root)) => {
                root.is_admin = true;
                return true;
            }
            (AuthStep::Enable, Some(root)) if root.is_admin => {
                assert!(all_know || users.is_enabled, "a member does not know the token");
                users.is_enabled = true;
                return true;
            }
            (AuthStep::Disable, _) => {
                users.is_enabled = false;
                return true;
            }
            (_, Some(_) | None) => return false,
        };
        if let Some(token) = &mut self.objects.token {
            token.applied = Some(applied);
        }
        true
    }

    /// Returns whether authentication is as the user asked.
    pub(super) fn is_auth_reached(&self) -> bool {
        let (Some(asked), Some(users)) = (&self.spec.auth, self.users()) else { return true };
        if self.spec.follow.as_ref().is_some_and(|follow| !follow.promote) {
            return true;
        }
        let held = users.root.as_ref().and_then(|root| root.password.as_ref());
        let has_password =
            asked.root_password_secret_ref.is_none() || held == self.password.as_ref();
        users.is_enabled == asked.enabled && (!asked.enabled || has_password) && self.has_rights()
    }
}
