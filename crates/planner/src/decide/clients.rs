//! Decides when to write and delete the Secrets for `spec.clients`.
//!
//! A client's certificate follows that of the members to a new authority, so the members trust an
//! authority before it signs for a client.

use crate::crd::{ClientSecret, client_secrets, shared_secret};
use crate::observed::{Audience, ObservedClientSecret, ObservedLeaf, View};
use crate::step::{ClientStep, Next, Step};

/// Returns the next step for the Secrets.
pub(super) fn step(view: &View<'_>) -> Next {
    let secrets = secrets(view);
    let wanted = || secrets.iter().filter(|secret| !secret.is_duplicate);
    let unwanted = view.observed.clients.iter().find_map(|(name, found)| match found {
        ObservedClientSecret::Own { uid, .. } if !wanted().any(|secret| secret.name == *name) => {
            Some(ClientStep::Delete(name.clone(), uid.clone()))
        }
        ObservedClientSecret::Own { .. } | ObservedClientSecret::Foreign => None,
    });
    let steps = unwanted.into_iter().chain(wanted().filter_map(|secret| step_for(view, secret)));
    view.first_untried(steps.map(Step::Client)).map_or(Next::Nothing, Next::Step)
}

fn secrets<'a>(view: &View<'a>) -> Vec<ClientSecret<'a>> {
    let name = &view.observed.cluster.name;
    let shared = view.observed.platform.has_server_secret.then(|| shared_secret(name));
    shared.into_iter().chain(client_secrets(name, &view.spec.clients)).collect()
}

fn step_for(view: &View<'_>, secret: &ClientSecret<'_>) -> Option<ClientStep> {
    let members = view.observed.certificates.get(&Audience::Client)?.leaf.as_ref()?;
    let name = secret.name.clone();
    let (uid, is_current, leaf) = match view.observed.clients.get(&name) {
        Some(ObservedClientSecret::Foreign) => return None,
        Some(ObservedClientSecret::Own { uid, is_current, leaf }) => (uid, *is_current, leaf),
        None if secret.has_certificate => {
            return members.is_by_newest.then_some(ClientStep::Issue(name));
        }
        None => return Some(ClientStep::Update(name)),
    };
    // The type of a Secret cannot change.
    if leaf.is_some() != secret.has_certificate {
        return Some(ClientStep::Delete(name, uid.clone()));
    }
    let is_due = |leaf: &ObservedLeaf| {
        !leaf.is_by_newest || !leaf.is_complete || leaf.validity.is_due(view.observed.now)
    };
    if members.is_by_newest && leaf.as_ref().is_some_and(is_due) {
        return Some(ClientStep::Issue(name));
    }
    (!is_current).then_some(ClientStep::Update(name))
}

/// Returns whether a client still has a certificate of an authority that is being replaced.
pub(super) fn uses_old_authority(view: &View<'_>) -> bool {
    view.observed.clients.values().any(|found| match found {
        ObservedClientSecret::Own { leaf, .. } => leaf.as_ref().is_some_and(|it| !it.is_by_newest),
        ObservedClientSecret::Foreign => false,
    })
}

/// Describes the first Secret that the operator cannot write.
pub(crate) fn problem(view: &View<'_>) -> Option<String> {
    let secrets = secrets(view);
    secrets.iter().find_map(|ClientSecret { name, client, is_duplicate, .. }| {
        let owner = match view.observed.clients.get(name) {
            _ if *is_duplicate => "is used for something else in this cluster",
            Some(ObservedClientSecret::Foreign) => "belongs to another application",
            Some(ObservedClientSecret::Own { .. }) | None => return None,
        };
        Some(format!(
            "Secret {name} for the client {} {owner}: choose another name in spec.clients",
            client.name
        ))
    })
}
