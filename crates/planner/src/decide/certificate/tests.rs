//! Tests when certificates are issued and renewed.

use super::*;
use crate::observed::{ObservedLeaf, Validity};

fn at(minutes: i64) -> Timestamp {
    Timestamp::from_second(1_000_000 + minutes * 60).expect("it is in range")
}

fn life(from: i64, until: i64) -> Validity {
    Validity { not_before: at(from), not_after: at(until) }
}

/// Returns one authority with a certificate that is valid for an hour.
fn settled() -> ObservedPki {
    ObservedPki {
        claims: Vec::new(),
        authorities: vec![life(0, 6000)],
        bundle_since: Some(at(0)),
        is_owned: true,
        leaf: Some(ObservedLeaf {
            validity: life(0, 60),
            is_by_newest: true,
            is_complete: true,
            is_bundle_shared: true,
        }),
    }
}

fn next(observed: &ObservedPki, minutes: i64) -> Option<CertificateStep> {
    step_for(Audience::Peer, observed, at(minutes))
}

#[test]
fn certificate_is_renewed_when_a_third_of_its_life_is_left() {
    assert_eq!(next(&settled(), 39), None);
    assert_eq!(next(&settled(), 40), Some(CertificateStep::IssueLeaf(Audience::Peer)));
}

#[test]
fn next_authority_signs_only_when_everybody_has_had_time_to_read_its_name() {
    let mut observed = settled();
    assert_eq!(next(&observed, 4000), Some(CertificateStep::AddAuthority(Audience::Peer)));
    observed.authorities.push(life(4000, 10_000));
    observed.bundle_since = Some(at(4000));
    let leaf = observed.leaf.as_mut().expect("there is one");
    leaf.validity = life(3990, 4050);
    leaf.is_by_newest = false;
    leaf.is_bundle_shared = false;
    // Clients get the bundle at once, before a certificate of the new authority is used.
    assert_eq!(next(&observed, 4000), Some(CertificateStep::ShareBundle(Audience::Peer)));
    observed.leaf.as_mut().expect("there is one").is_bundle_shared = true;
    assert_eq!(next(&observed, 4004), None);
    assert_eq!(next(&observed, 4005), Some(CertificateStep::IssueLeaf(Audience::Peer)));
    let leaf = observed.leaf.as_mut().expect("there is one");
    leaf.validity = life(4005, 4065);
    leaf.is_by_newest = true;
    assert_eq!(next(&observed, 4009), None);
    assert_eq!(next(&observed, 4010), Some(CertificateStep::RetireAuthorities(Audience::Peer)));
    observed.authorities.remove(0);
    observed.leaf.as_mut().expect("there is one").is_bundle_shared = false;
    assert_eq!(next(&observed, 4010), Some(CertificateStep::ShareBundle(Audience::Peer)));
    observed.leaf.as_mut().expect("there is one").is_bundle_shared = true;
    assert_eq!(next(&observed, 4011), None);
}

#[test]
fn authorities_that_were_left_behind_are_owned_again() {
    let mut observed = settled();
    observed.is_owned = false;
    assert_eq!(next(&observed, 1), Some(CertificateStep::OwnAuthorities(Audience::Peer)));
}

#[test]
fn certificate_that_is_valid_no_more_waits_for_nobody() {
    let mut observed = settled();
    observed.bundle_since = Some(at(60));
    observed.leaf.as_mut().expect("there is one").is_by_newest = false;
    assert_eq!(next(&observed, 59), None);
    assert_eq!(next(&observed, 60), Some(CertificateStep::IssueLeaf(Audience::Peer)));
}

#[test]
fn aged_authority_of_clients_stays_for_a_week_and_a_deleted_one_does_not() {
    const WEEK: i64 = 7 * 24 * 60;
    let retires = |added: i64, minutes: i64| {
        let mut observed = settled();
        observed.authorities = vec![life(0, 30 * WEEK), life(added, added + 30 * WEEK)];
        observed.leaf.as_mut().expect("there is one").validity = life(added, added + 12 * WEEK);
        let step = step_for(Audience::Client, &observed, at(added + minutes));
        step == Some(CertificateStep::RetireAuthorities(Audience::Client))
    };
    assert!(!retires(20 * WEEK - 1, WEEK - 1) && retires(20 * WEEK - 1, WEEK));
    assert!(retires(WEEK, 10));
}
