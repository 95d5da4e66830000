//! Who sends a request.

use store::{AuthChange, Command, StateMachine};
use tls::Identity;
use tonic::metadata::MetadataValue;
use transport::Remote;

use super::*;

/// Returns a state with authentication on, and the users `root` and `alice`.
fn auth() -> Auth {
    let mut state_machine = StateMachine::new();
    let name = |name: &str| name.to_owned();
    for change in [
        AuthChange::UserAdd { name: name("root"), password_hash: None },
        AuthChange::UserGrantRole { user: name("root"), role: name("root") },
        AuthChange::UserAdd { name: name("alice"), password_hash: None },
        AuthChange::Enable { secret: Bytes::from_static(b"secret") },
    ] {
        state_machine.apply(&Command::Auth(change)).result.unwrap();
    }
    state_machine.auth().clone()
}

fn authenticator(names_from_certificates: bool) -> Authenticator {
    let config = AuthConfig {
        tokens: TokenKind::Simple,
        token_ttl: Duration::from_secs(300),
        bcrypt_cost: 4,
        names_from_certificates,
        operator_token_file: None,
        protects_membership: false,
        audit_log: false,
    };
    Authenticator::new(&config, 1).unwrap()
}

/// Returns the sender of a request with these headers and this common name.
fn sender(headers: &[(&'static str, &str)], common_name: &str) -> Sender {
    let mut request = Request::new(());
    for (name, value) in headers {
        request.metadata_mut().insert(*name, MetadataValue::try_from(*value).unwrap());
    }
    let identity = Identity { common_name: Some(common_name.to_owned()), ..Identity::default() };
    let peer = Peer::new(Remote::Unix, Some(identity));
    request.extensions_mut().insert(Arc::new(peer));
    Sender::of(&request)
}

#[test]
fn token_decides_if_there_is_one_and_then_the_certificate() {
    let (auth, authenticator) = (auth(), authenticator(true));
    let Issuer::Simple(tokens) = &authenticator.issuer else { panic!("simple tokens") };
    let token = tokens.issue(b"secret", "alice", auth.revision(), SystemTime::now());
    let bearer = format!("Bearer {token}");
    let invalid = Err(Refusal::InvalidAuthToken);
    for (headers, expected) in [
        (&[("token", &*token)][..], Ok(Some("alice"))),
        (&[("authorization", &token)], Ok(Some("alice"))),
        (&[("authorization", &bearer)], Ok(Some("alice"))),
        (&[("token", &token), ("authorization", "wrong")], Ok(Some("alice"))),
        (&[("token", "wrong"), ("authorization", &token)], invalid),
        (&[("authorization", "Basic YTpi")], invalid),
        (&[], Ok(Some("root"))),
    ] {
        let caller = authenticator.identify(&auth, &sender(headers, "root"));
        let name = caller.as_ref().map(|caller| match caller {
            Some(Caller::User { name, .. }) => Some(&**name),
            Some(Caller::Operator) | None => None,
        });
        assert_eq!(name.map_err(|refusal| *refusal), expected, "{headers:?}");
    }
    assert_eq!(authenticator.identify(&auth, &sender(&[], "")), Ok(None), "an empty name");
    let others = self::authenticator(false);
    assert_eq!(
        others.identify(&auth, &sender(&[], "root")),
        Ok(None),
        "without --client-cert-auth"
    );
    let off = authenticator.identify(&Auth::default(), &sender(&[("token", "wrong")], "root"));
    assert_eq!(off, Ok(None), "authentication is off");
}

#[test]
fn token_lives_on_while_it_is_used() {
    let (auth, authenticator) = (auth(), authenticator(false));
    let Issuer::Simple(tokens) = &authenticator.issuer else { panic!("simple tokens") };
    let now = SystemTime::now();
    let almost_over = now - Duration::from_secs(299);
    let token = Bytes::from(tokens.issue(b"secret", "alice", auth.revision(), almost_over));
    let over = now - Duration::from_secs(301);
    let expired = Bytes::from(tokens.issue(b"secret", "alice", auth.revision(), over));
    assert!(authenticator.check(&auth, &expired).is_none(), "an expired token is valid");
    let early = tokens.issue(b"secret", "alice", auth.revision(), now + Duration::from_secs(3600));
    assert!(
        authenticator.check(&auth, early.as_bytes()).is_none(),
        "a token of the future is valid"
    );
    assert!(authenticator.check(&auth, &token).is_some(), "a valid token is refused");
    let is_known = |checked: &Mutex<HashMap<Bytes, Checked>>| {
        checked.lock().values().any(|known| known.is_valid(&auth, now + Duration::from_secs(299)))
    };
    assert!(authenticator.checked.iter().any(is_known), "using a token does not extend it");
}
