//! The part of the pod template for following another cluster.
//!
//! After the promotion, flags and files have no effect. The Secrets are optional, so that
//! Kubernetes also starts pods if the user deletes them then.

use planner::crd::FollowSpec;
use serde_json::{Value, json};

/// Directory with certificates and password for the source.
const PATH: &str = "/etc/holdfast/follow";

/// Name of the volume.
const VOLUME: &str = "follow";

/// Returns the flags of the server. Early builds of version 0.1.0 do not know them, and refuse to
/// start; with environment variables they would start, and take writes.
pub(super) fn arguments(follow: &FollowSpec) -> Vec<String> {
    let mut arguments = vec![format!("--follow={}", follow.endpoints.join(","))];
    if let Some(tls) = &follow.tls {
        arguments.push(format!("--follow-cacert={PATH}/ca.crt"));
        if tls.client_certificate {
            arguments.push(format!("--follow-cert={PATH}/tls.crt"));
            arguments.push(format!("--follow-key={PATH}/tls.key"));
        }
    }
    if let Some(login) = &follow.login {
        arguments.push(format!("--follow-user={}", login.user));
        arguments.push(format!("--follow-password-file={PATH}/password"));
    }
    if follow.forward_writes {
        arguments.push("--follow-forwards-writes=true".to_owned());
    }
    arguments
}

/// Returns the volume with certificates and password, and its mount. `None` if there are none.
pub(super) fn volume(follow: &FollowSpec) -> Option<(Value, Value)> {
    let secret = |name: &str, items: Value| {
        let secret = json!({"name": name, "items": items, "optional": true});
        json!({ "secret": secret })
    };
    let mut sources = Vec::new();
    if let Some(tls) = &follow.tls {
        let files: &[&str] =
            if tls.client_certificate { &["ca.crt", "tls.crt", "tls.key"] } else { &["ca.crt"] };
        let items = files.iter().map(|file| json!({"key": file, "path": file})).collect();
        sources.push(secret(&tls.secret_ref.name, items));
    }
    if let Some(login) = &follow.login {
        let from = &login.password_secret_ref;
        sources.push(secret(&from.name, json!([{"key": from.key, "path": "password"}])));
    }
    let volume = json!({"name": VOLUME, "projected": {"sources": sources, "defaultMode": 0o440}});
    let mount = json!({"name": VOLUME, "mountPath": PATH, "readOnly": true});
    (!sources.is_empty()).then_some((volume, mount))
}
