//! Decides which requests of a browser reach the page of a member.
//!
//! The plugin adds the cluster's credentials to each request that passes, and every user of this
//! machine and every page in the browser can send requests to a port on loopback. So a request
//! needs the secret in the address, and a `Host` that no foreign name in DNS can lead to.

use http::{Method, StatusCode};
use ring::digest::{SHA256, digest};

/// The entrance to the page.
#[derive(Debug)]
pub(crate) struct Gate {
    /// The first part of every path.
    pub(crate) secret: String,
}

/// Why a request does not pass.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Denial {
    #[error("the page is served only as 127.0.0.1 and localhost")]
    Host,
    #[error("open the complete URL that kubectl raft ui has printed")]
    Secret,
    #[error("only the page is served here; for keys, use kubectl raft ctl")]
    Path,
}

impl Denial {
    pub(crate) fn status(&self) -> StatusCode {
        match self {
            Denial::Host | Denial::Secret => StatusCode::FORBIDDEN,
            Denial::Path => StatusCode::NOT_FOUND,
        }
    }
}

impl Gate {
    /// Returns the path and the query to request from the member.
    pub(crate) fn admit(
        &self,
        method: &Method,
        host: &str,
        target: &str,
    ) -> Result<String, Denial> {
        // The port may be another one behind a tunnel of ssh.
        let (name, port) = host.split_once(':').unwrap_or((host, ""));
        if !["127.0.0.1", "localhost"].contains(&name) || !port.chars().all(|c| c.is_ascii_digit())
        {
            return Err(Denial::Host);
        }
        let parts = target.strip_prefix('/').and_then(|rest| rest.split_once('/'));
        let (secret, rest) = parts.ok_or(Denial::Secret)?;
        // The time that comparing hashes takes says nothing about the secret.
        let hash = |text: &str| digest(&SHA256, text.as_bytes());
        if hash(secret).as_ref() != hash(&self.secret).as_ref() {
            return Err(Denial::Secret);
        }
        let path = rest.split('?').next().unwrap_or_default();
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "/.-_".contains(c);
        let is_page = path.split('/').next() == Some("ui") && !path.contains("..");
        let is_allowed = [Method::GET, Method::HEAD, Method::POST].contains(method);
        if !is_page || !is_allowed || !path.chars().all(is_plain) {
            return Err(Denial::Path);
        }
        Ok(format!("/{rest}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn admit(host: &str, target: &str) -> Result<String, Denial> {
        Gate { secret: "5ec2e7".to_owned() }.admit(&Method::POST, host, target)
    }

    #[test]
    fn request_needs_the_secret() {
        assert_eq!(admit("127.0.0.1:80", "/5ec2e7/ui/?a=%2F"), Ok("/ui/?a=%2F".to_owned()));
        for target in ["/", "/ui/", "//ui/", "/5ec2e/ui/", "/5ec2e77/ui/", "/ui/?/5ec2e7/ui/"] {
            assert_eq!(admit("127.0.0.1:80", target), Err(Denial::Secret), "{target}");
        }
    }

    #[test]
    fn request_needs_a_name_of_loopback() {
        assert_eq!(admit("localhost:9", "/5ec2e7/ui"), Ok("/ui".to_owned()));
        for host in ["", "a.example:80", "localhost.a.example", "127.0.0.1:80@a.example"] {
            assert_eq!(admit(host, "/5ec2e7/ui/"), Err(Denial::Host), "{host}");
        }
    }

    #[test]
    fn only_the_page_is_reached() {
        for path in ["", "v3/kv/put", "uix", "ui/../v3/kv/put", "ui/%2e%2e/v3", "/ui/", "ui/\\a"] {
            assert_eq!(admit("localhost", &format!("/5ec2e7/{path}")), Err(Denial::Path), "{path}");
        }
    }
}
