//! Tests of the Secrets of `RaftUser`s.

use planner::step::CertificateStep;

use super::*;
use crate::certificates::{Secrets, make};

fn stored(mut secret: Value) -> Secret {
    secret["metadata"]["resourceVersion"] = json!("1");
    serde_json::from_value(secret).unwrap()
}

fn new_authority(context: &ClusterContext) -> Trust {
    let (audience, now) = (Audience::Client, SystemTime::now());
    let made = |step, secrets| stored(make(context, step, secrets, now).unwrap());
    let authority = made(CertificateStep::AddAuthority(audience), Secrets::default());
    let secrets = Secrets { authority: Some(&authority), leaf: None };
    Trust::of(&made(CertificateStep::IssueLeaf(audience), secrets), Some(&authority))
}

fn user(uid: &str, labels: &Value) -> RaftUser {
    let spec = json!({"cluster": "demo", "permissions": [], "secret": {"labels": labels}});
    let mut user = RaftUser::new("orders", serde_json::from_value(spec).unwrap());
    user.metadata.uid = Some(uid.to_owned());
    user
}

fn record() -> Record {
    Record { username: "orders.k3f9x2qa".to_owned(), generation: 1, previous: Vec::new() }
}

#[test]
fn certificate_stays_until_its_issuer_or_lifetime_changes() {
    let (context, user) = (&ClusterContext::demo(), &user("1", &json!({"team": "a"})));
    let new = UserSecret { context, trust: &new_authority(context), user, found: None };
    let first = stored(new.build(&record(), "pw").unwrap());
    let same = UserSecret { found: Some(&first), ..new };
    assert_eq!(same.state(), SecretState::Own { record: record(), is_current: true });
    let keeps = |it: UserSecret<'_>| {
        it.build(&record(), "pw").unwrap()["data"][KEY] == json!(first)["data"][KEY]
    };
    let mut longer = ClusterContext::demo();
    longer.lifetimes[0].certificate_days = Some(365);
    assert!(!keeps(UserSecret { context: &longer, ..same }));
    assert!(!keeps(UserSecret { trust: &new_authority(context), ..same }));
    let untrusted = Trust::Own { bundle: "both".to_owned(), signer: None };
    assert!(keeps(UserSecret { trust: &untrusted, ..same }));

    let unlabelled = UserSecret { user: &self::user("1", &json!({})), ..same };
    let patch = unlabelled.build(&record(), "pw").unwrap();
    assert_eq!(patch["metadata"]["labels"].get("team"), Some(&Value::Null));
    assert_eq!(patch["metadata"]["resourceVersion"], "1");
    assert!(keeps(unlabelled));
}

#[test]
fn only_a_marked_secret_without_an_owner_is_taken_over() {
    let (context, trust, user) = (&ClusterContext::demo(), &Trust::Off, &user("1", &json!({})));
    let new = UserSecret { context, trust, user, found: None };
    let mut found = stored(new.build(&record(), "pw").unwrap());
    let user = &self::user("2", &json!({}));
    let state = |found: &Secret| UserSecret { context, trust, user, found: Some(found) }.state();
    assert!(matches!(state(&found), SecretState::Foreign(_)));
    found.metadata.owner_references = None;
    assert_eq!(state(&found), SecretState::Own { record: record(), is_current: false });
    found.labels_mut().remove(&ours(USER_LABEL));
    assert!(matches!(state(&found), SecretState::Foreign(_)));
}
