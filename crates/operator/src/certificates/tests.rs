//! Tests that issued certificates are recognized when they are read again.

use planner::certificate_step;

use super::*;

fn context() -> ClusterContext {
    ClusterContext {
        name: "demo".into(),
        namespace: "default".into(),
        uid: "u".into(),
        ..ClusterContext::demo()
    }
}

fn secret(mut value: Value) -> Secret {
    value["metadata"]["resourceVersion"] = json!("1");
    serde_json::from_value(value).expect("a Secret")
}

#[test]
fn an_authority_comes_beside_the_old_one_and_then_takes_its_place() {
    let context = context();
    let now = SystemTime::now();
    for audience in [Audience::Client, Audience::Peer] {
        let none = Secrets::default();
        assert_eq!(none.observed(&context, audience), ObservedPki::default());
        let first = make(&context, CertificateStep::AddAuthority(audience), none, now);
        let first = secret(first.expect("made"));
        let with_first = Secrets { authority: Some(&first), leaf: None };
        let leaf = make(&context, CertificateStep::IssueLeaf(audience), with_first, now);
        let leaf = secret(leaf.expect("made"));
        let both = Secrets { authority: Some(&first), leaf: Some(&leaf) };
        let found = both.observed(&context, audience);
        assert_eq!(found.authorities.len(), 1);
        let found_leaf = found.leaf.expect("there is one");
        assert!(found_leaf.is_by_newest && found_leaf.is_complete);

        let second = make(&context, CertificateStep::AddAuthority(audience), both, now);
        let second = secret(second.expect("made"));
        let both = Secrets { authority: Some(&second), leaf: Some(&leaf) };
        let found = both.observed(&context, audience);
        assert_eq!(found.authorities.len(), 2);
        let found_leaf = found.leaf.expect("there is one");
        assert!(!found_leaf.is_by_newest && !found_leaf.is_bundle_shared);
        let shared = make(&context, CertificateStep::ShareBundle(audience), both, now);
        let shared = secret(shared.expect("made"));
        assert_eq!(text(&shared, CERTIFICATE), text(&leaf, CERTIFICATE));
        let both = Secrets { authority: Some(&second), leaf: Some(&shared) };
        let found_leaf = both.observed(&context, audience).leaf.expect("there is one");
        assert!(found_leaf.is_bundle_shared && found_leaf.is_complete && !found_leaf.is_by_newest);

        let leaf = make(&context, CertificateStep::IssueLeaf(audience), both, now);
        let leaf = secret(leaf.expect("made"));
        let both = Secrets { authority: Some(&second), leaf: Some(&leaf) };
        assert!(both.observed(&context, audience).leaf.expect("there is one").is_by_newest);
        let third = make(&context, CertificateStep::RetireAuthorities(audience), both, now);
        let third = secret(third.expect("made"));
        let both = Secrets { authority: Some(&third), leaf: Some(&leaf) };
        let found = both.observed(&context, audience);
        assert_eq!(found.authorities.len(), 1);
        assert!(found.leaf.expect("there is one").is_by_newest);
    }
}

#[test]
fn a_step_that_was_done_is_not_planned_again_by_what_is_there_then() {
    let (context, audience) = (context(), Audience::Client);
    let now = SystemTime::now();
    let planned = |secrets: Secrets<'_>| {
        let now = Timestamp::try_from(now).expect("a time of today");
        certificate_step(audience, &secrets.observed(&context, audience), now)
    };
    let long_ago = now - context.lifetimes(audience).authority() + Duration::from_hours(24);
    let old = make(&context, CertificateStep::AddAuthority(audience), Secrets::default(), long_ago);
    let old = secret(old.expect("made"));
    let alone = Secrets { authority: Some(&old), leaf: None };
    let leaf =
        secret(make(&context, CertificateStep::IssueLeaf(audience), alone, now).expect("made"));
    let before = Secrets { authority: Some(&old), leaf: Some(&leaf) };
    assert_eq!(planned(before), Some(CertificateStep::AddAuthority(audience)));
    let next = make(&context, CertificateStep::AddAuthority(audience), before, now);
    let next = secret(next.expect("made"));
    let after = Secrets { authority: Some(&next), leaf: Some(&leaf) };
    assert_eq!(planned(after), Some(CertificateStep::ShareBundle(audience)));
}

#[test]
fn another_domain_makes_a_certificate_incomplete() {
    let here = context();
    let now = SystemTime::now();
    let authority =
        make(&here, CertificateStep::AddAuthority(Audience::Client), Secrets::default(), now);
    let authority = secret(authority.expect("made"));
    let secrets = Secrets { authority: Some(&authority), leaf: None };
    let leaf = make(&here, CertificateStep::IssueLeaf(Audience::Client), secrets, now);
    let leaf = secret(leaf.expect("made"));
    let secrets = Secrets { authority: Some(&authority), leaf: Some(&leaf) };
    let there = ClusterContext { domain: "other.example".into(), ..here };
    let found = secrets.observed(&there, Audience::Client);
    assert!(!found.leaf.expect("there is one").is_complete);
}

#[test]
fn authorities_that_were_deleted_are_believed_until_the_next_one_has_signed() {
    let (context, audience, now) = (context(), Audience::Peer, SystemTime::now());
    let first = make(&context, CertificateStep::AddAuthority(audience), Secrets::default(), now);
    let first = secret(first.expect("made"));
    let secrets = Secrets { authority: Some(&first), leaf: None };
    let leaf = make(&context, CertificateStep::IssueLeaf(audience), secrets, now);
    let leaf = secret(leaf.expect("made"));
    let alone = Secrets { authority: None, leaf: Some(&leaf) };
    let next = make(&context, CertificateStep::AddAuthority(audience), alone, now);
    let next = secret(next.expect("made"));
    let found = Secrets { authority: Some(&next), leaf: Some(&leaf) }.observed(&context, audience);
    assert_eq!(found.authorities.len(), 2);
    assert!(!found.leaf.expect("there is one").is_by_newest);
}

#[test]
fn secrets_that_were_left_behind_are_owned_again_and_stay_as_they_are() {
    let (context, audience, now) = (context(), Audience::Client, SystemTime::now());
    let made = make(&context, CertificateStep::AddAuthority(audience), Secrets::default(), now);
    let mut authority = secret(made.expect("made"));
    let secrets = Secrets { authority: Some(&authority), leaf: None };
    let leaf = make(&context, CertificateStep::IssueLeaf(audience), secrets, now);
    let mut leaf = secret(leaf.expect("made"));
    authority.metadata.owner_references = None;
    leaf.metadata.owner_references = None;
    let planned = |authority: &Secret, leaf: &Secret| {
        let found = Secrets { authority: Some(authority), leaf: Some(leaf) };
        let now = Timestamp::try_from(now).expect("a time of today");
        certificate_step(audience, &found.observed(&context, audience), now)
    };
    assert_eq!(planned(&authority, &leaf), Some(CertificateStep::OwnAuthorities(audience)));
    let secrets = Secrets { authority: Some(&authority), leaf: Some(&leaf) };
    let owned = make(&context, CertificateStep::OwnAuthorities(audience), secrets, now);
    let owned = secret(owned.expect("made"));
    assert_eq!(
        (&owned.data, note(&owned, "bundle-since")),
        (&authority.data, note(&authority, "bundle-since"))
    );
    assert_eq!(planned(&owned, &leaf), Some(CertificateStep::ShareBundle(audience)));
    let secrets = Secrets { authority: Some(&owned), leaf: Some(&leaf) };
    let shared = make(&context, CertificateStep::ShareBundle(audience), secrets, now);
    assert_eq!(planned(&owned, &secret(shared.expect("made"))), None);
}

#[test]
fn clients_get_their_name_and_never_the_key_of_the_authority() {
    use planner::observed::ObservedClientSecret::Own;

    let (context, now) = (context(), SystemTime::now());
    let step = CertificateStep::AddAuthority(Audience::Client);
    let authority = secret(make(&context, step, Secrets::default(), now).expect("made"));
    assert_eq!(text(&authority, KEY), text(&authority, AUTHORITY_KEY));
    let listed = json!([{"name": "apiserver", "authoritySecretName": "a", "labels": {"b": "c"}}]);
    let listed: Vec<_> = serde_json::from_value(listed).expect("it is valid");
    for wanted in planner::crd::client_secrets("demo", &listed) {
        let made = secret(clients::make(&context, &wanted, (&authority, None), now).expect("made"));
        assert_eq!(made.labels()["b"], "c");
        assert_ne!(text(&made, KEY), text(&authority, AUTHORITY_KEY));
        let [found, authorities] = [&made, &authority].map(|it| SecretSummary::of(it).unwrap());
        let observed = clients::observed(&context, &found, Some(&wanted), Some(&authorities));
        let Some(Own { is_current: true, leaf, .. }) = observed else { panic!("{observed:?}") };
        assert_eq!(
            leaf.is_some_and(|it| it.is_complete && it.is_by_newest),
            wanted.has_certificate
        );
        let certificate = text(&made, CERTIFICATE).expect("both have one");
        if wanted.has_certificate {
            let subject = blocks(&certificate)[0].parse_x509().unwrap().subject().to_string();
            assert!(subject.ends_with("CN=apiserver"), "{subject}");
            assert_eq!(text(&made, "etcd-client.crt"), Some(certificate));
        } else {
            assert_eq!(Some(certificate), text(&authority, BUNDLE));
        }
    }
}
