//! Reads and builds the Secrets of `RaftUser`s.

use std::collections::BTreeMap;
use std::time::SystemTime;

use anyhow::{Context as _, Result};
use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::jiff::Timestamp;
use kube::{Resource as _, ResourceExt as _};
use planner::crd::RaftUser;
use planner::observed::Audience;
use planner::users::{Record, SecretState};
use serde_json::{Value, json};

use super::{
    AUTHORITY_KEY, BUNDLE, CERTIFICATE, KEY, clients, fingerprint, newest, note, secret, text,
    validities,
};
use crate::names::{CLIENT_PORT, ClusterContext, ours};

const USERNAME: &str = "username";
pub(crate) const PASSWORD: &str = "password";

/// Label with the name of the `RaftUser`.
pub(crate) const USER_LABEL: &str = "user";

/// What a user's Secret gets for TLS.
pub(crate) enum Trust {
    /// TLS is disabled.
    Off,
    /// The members have no certificate yet.
    Missing,
    /// The authorities of another issuer.
    Given(String),
    /// The operator's own authorities.
    Own {
        bundle: String,
        /// Certificate and key of the newest one, once the members trust it.
        signer: Option<(String, String)>,
    },
}

impl Trust {
    /// Reads the Secret with the members' certificate, and the operator's authorities, if any.
    pub(crate) fn of(leaf: &Secret, authority: Option<&Secret>) -> Trust {
        let Some(bundle) = text(authority.unwrap_or(leaf), BUNDLE) else { return Trust::Missing };
        let Some(authority) = authority else { return Trust::Given(bundle) };
        let trusted =
            newest(&bundle).filter(|it| note(leaf, "authority") == Some(&fingerprint(it)));
        Trust::Own { signer: trusted.zip(text(authority, AUTHORITY_KEY)), bundle }
    }

    pub(crate) fn can_issue(&self) -> bool {
        !matches!(self, Trust::Missing | Trust::Own { signer: None, .. })
    }
}

/// The Secret of a `RaftUser`.
pub(crate) struct UserSecret<'a> {
    pub(crate) context: &'a ClusterContext,
    pub(crate) trust: &'a Trust,
    pub(crate) user: &'a RaftUser,
    /// The Secret with its name, if there is one.
    pub(crate) found: Option<&'a Secret>,
}

impl UserSecret<'_> {
    /// Returns the observed state for the planner.
    pub(crate) fn state(&self) -> SecretState {
        let Some(found) = self.found else { return SecretState::Absent };
        if let Some(owner) = self.other_owner(found) {
            return SecretState::Foreign(owner);
        }
        let read = |key| text(found, key).filter(|text| !text.is_empty());
        let Some((username, password)) = read(USERNAME).zip(read(PASSWORD)) else {
            return SecretState::Incomplete;
        };
        let generation = note(found, "rotation").and_then(|text| text.parse().ok());
        let previous = note(found, "previous").and_then(|text| serde_json::from_str(text).ok());
        let record = Record {
            username,
            generation: generation.unwrap_or(self.user.spec.rotation.generation),
            previous: previous.unwrap_or_default(),
        };
        let wanted = self.build(&record, &password);
        let is_current = wanted.is_ok_and(|wanted| has(&json!(found), &wanted));
        SecretState::Own { is_current, record }
    }

    /// A Secret without an owner, as from a backup, is recognized by its labels.
    fn other_owner(&self, found: &Secret) -> Option<String> {
        let label = |key: &str| found.labels().get(&ours(key));
        let is_marked = label(USER_LABEL) == self.user.metadata.name.as_ref()
            && label("cluster") == Some(&self.context.name);
        match found.owner_references().iter().find(|owner| owner.controller == Some(true)) {
            Some(owner) if Some(&owner.uid) == self.user.metadata.uid.as_ref() => None,
            Some(owner) if is_marked && owner.kind == "RaftUser" => {
                Some("a deleted RaftUser of the same name".to_owned())
            }
            Some(owner) => Some(format!("{} {}", owner.kind, owner.name)),
            None => (!is_marked).then(|| "another application".to_owned()),
        }
    }

    /// Builds the Secret. If one was found, the result is a merge patch for its version.
    ///
    /// # Errors
    ///
    /// If no certificate can be issued.
    pub(crate) fn build(&self, record: &Record, password: &str) -> Result<Value> {
        let (ClusterContext { name, namespace, .. }, given) =
            (self.context, &self.user.spec.secret);
        let scheme = if matches!(self.trust, Trust::Off) { "http" } else { "https" };
        let mut data = vec![
            ("endpoints", format!("{scheme}://{name}.{namespace}.svc:{CLIENT_PORT}")),
            (USERNAME, record.username.clone()),
            (PASSWORD, password.to_owned()),
        ];
        let seal = self.add_tls(&record.username, &mut data)?;
        let extras = [("labels", &given.labels), ("annotations", &given.annotations)];
        let names = BTreeMap::from(extras.map(|(field, it)| (field, Vec::from_iter(it.keys()))));
        let notes = [
            ("rotation", &*record.generation.to_string()),
            ("previous", &json!(record.previous).to_string()),
            ("certificate", &seal),
            ("from-spec", &json!(names).to_string()),
        ];
        let mut made = secret(self.context, &self.user.secret_name(), "Opaque", &data, &notes);
        for (field, pairs) in extras {
            pairs.iter().for_each(|(name, value)| made["metadata"][field][name] = json!(value));
        }
        made["metadata"]["labels"][ours(USER_LABEL)] = json!(self.user.name_any());
        let others = self.found.into_iter().flat_map(|found| found.owner_references().to_vec());
        let others = others.filter(|owner| owner.controller != Some(true));
        let owners = Vec::from_iter(self.user.controller_owner_ref(&()).into_iter().chain(others));
        made["metadata"]["ownerReferences"] = json!(owners);
        if let Some(found) = self.found {
            made["metadata"]["resourceVersion"] = json!(found.metadata.resource_version);
            remove_former(&mut made, found);
        }
        Ok(made)
    }

    /// Adds the entries for TLS. Returns a fingerprint of the certificate, its user and its issuer.
    fn add_tls(&self, username: &str, data: &mut Vec<(&str, String)>) -> Result<String> {
        let (bundle, signer) = match self.trust {
            Trust::Off => return Ok(String::new()),
            Trust::Missing => anyhow::bail!("the members have no certificate"),
            Trust::Given(bundle) => {
                data.push((BUNDLE, bundle.clone()));
                return Ok(String::new());
            }
            Trust::Own { bundle, signer } => (bundle, signer),
        };
        let seal = |(certificate, key): &(String, String)| {
            let issuer = signer.as_ref().map(|(issuer, _)| fingerprint(issuer));
            (fingerprint(&format!("{username}{certificate}{key}")), issuer)
        };
        let noted = self.found.and_then(|found| note(found, "certificate")).unwrap_or_default();
        let life = self.context.lifetimes(Audience::Client).certificate();
        let is_good = |pair: &(String, String)| match seal(pair) {
            // Clients must learn of the next authority before it can sign for them.
            (own, None) => noted.starts_with(&*own),
            (own, Some(issuer)) => {
                let validity = validities(&pair.0).into_iter().next();
                noted == format!("{own}/{issuer}")
                    && validity.is_some_and(|it| it.lasts(life) && !it.is_due(Timestamp::now()))
            }
        };
        let kept = self.found.and_then(|found| text(found, CERTIFICATE).zip(text(found, KEY)));
        let (pair, noted) = match kept.filter(is_good) {
            Some(pair) => (pair, noted.to_owned()),
            None => {
                let (issuer, key) = signer.as_ref().context("no CA can sign yet")?;
                let pair =
                    clients::issue_for(self.context, username, (issuer, key), SystemTime::now())?;
                let noted = format!("{}/{}", seal(&pair).0, fingerprint(issuer));
                (pair, noted)
            }
        };
        data.extend([(BUNDLE, bundle.clone()), (CERTIFICATE, pair.0), (KEY, pair.1)]);
        Ok(noted)
    }
}

/// Makes a merge patch remove what the operator wrote earlier, and no longer writes.
fn remove_former(patch: &mut Value, found: &Secret) {
    let remove = |from: &mut Value, name: &str| {
        if let Some(fields) = from.as_object_mut() {
            fields.entry(name).or_insert(Value::Null);
        }
    };
    let former = note(found, "from-spec").and_then(|text| serde_json::from_str(text).ok());
    let former: BTreeMap<String, Vec<String>> = former.unwrap_or_default();
    for field in ["labels", "annotations"] {
        for name in former.get(field).into_iter().flatten() {
            remove(&mut patch["metadata"][field], name);
        }
    }
    if note(found, "certificate").is_some_and(|seal| !seal.is_empty()) {
        [CERTIFICATE, KEY].into_iter().for_each(|key| remove(&mut patch["data"], key));
    }
}

/// Returns whether a merge patch would change nothing.
fn has(object: &Value, patch: &Value) -> bool {
    match patch.as_object() {
        Some(fields) => fields.iter().all(|(name, value)| has(&object[name], value)),
        None => object == patch,
    }
}

#[cfg(test)]
mod tests;
