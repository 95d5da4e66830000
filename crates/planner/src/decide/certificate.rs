//! Decides when to issue and renew the certificates that the operator manages.
//!
//! ```text
//!  authority   ├──────────── A ────────────┤
//!                              ├──────────── B ──────────── …   added to the bundle beside A, and
//!                                                               shared with clients at once
//!  certificates  ├─ by A ─┤├─ by A ─┤  ├─ by B ─┤              once all pods have read the bundle
//!                                         A leaves the bundle   once all pods have read those
//! ```
//!
//! At any moment, both sides of a connection have the authority of the other side in their bundle.
//! Members read changed files again without a restart.

use k8s_openapi::jiff::{SignedDuration, Timestamp};

use crate::observed::{Audience, ObservedCertificates, ObservedPki};
use crate::step::CertificateStep;

/// Time within which every node updates a changed Secret in its pods, and every pod reads it.
const SETTLE: SignedDuration = SignedDuration::from_mins(5);

/// Time for which an aged authority of clients stays in the bundle after the next one was added.
/// Others may have issued certificates with its key, as Kamaji does, and must issue them again. An
/// authority that the user deleted does not stay, because it may be compromised.
const CLIENT_GRACE: SignedDuration = SignedDuration::from_hours(7 * 24);

/// Returns the next step for the certificates, if one is due.
pub(super) fn step(observed: &ObservedCertificates, now: Timestamp) -> Option<CertificateStep> {
    observed.iter().find_map(|(audience, observed)| step_for(*audience, observed, now))
}

/// Returns the next step for one audience, if one is due.
#[must_use]
pub fn step_for(
    audience: Audience,
    observed: &ObservedPki,
    now: Timestamp,
) -> Option<CertificateStep> {
    let Some(newest) = observed.authorities.last() else {
        return Some(CertificateStep::AddAuthority(audience));
    };
    if !observed.is_owned {
        return Some(CertificateStep::OwnAuthorities(audience));
    }
    let Some(leaf) = &observed.leaf else {
        return Some(CertificateStep::IssueLeaf(audience));
    };
    if newest.is_due(now) {
        return Some(CertificateStep::AddAuthority(audience));
    }
    // Without delay, because clients must know the next authority before it signs.
    if !leaf.is_bundle_shared {
        return Some(CertificateStep::ShareBundle(audience));
    }
    let is_bundle_read =
        observed.bundle_since.is_none_or(|since| now.duration_since(since) >= SETTLE);
    if leaf.is_by_newest {
        let is_leaf_read = now.duration_since(leaf.validity.not_before) >= SETTLE;
        let is_in_grace = match observed.authorities.as_slice() {
            [.., previous, _] if audience == Audience::Client => {
                newest.not_before.checked_add(SETTLE).is_ok_and(|added| previous.is_due(added))
                    && now.duration_since(newest.not_before) < CLIENT_GRACE
            }
            _ => false,
        };
        let is_unused = is_bundle_read && is_leaf_read && leaf.is_complete && !is_in_grace;
        if observed.authorities.len() > 1 && is_unused {
            return Some(CertificateStep::RetireAuthorities(audience));
        }
        let is_renewed = leaf.validity.is_due(now) || !leaf.is_complete;
        return is_renewed.then_some(CertificateStep::IssueLeaf(audience));
    }
    // The authority of this certificate is being replaced, and the next one may not be known
    // everywhere yet. If the certificate has expired, there is nothing to lose by renewing it.
    let is_lost = leaf.validity.not_after <= now;
    (is_bundle_read || is_lost).then_some(CertificateStep::IssueLeaf(audience))
}

#[cfg(test)]
mod tests;
