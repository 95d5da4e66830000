//! HTTP pages for probes, monitoring and browsers.
//!
//! | page | content |
//! | --- | --- |
//! | `/health` | health of the cluster; of this member only with `?serializable=true` |
//! | `/livez`, `/readyz` | Kubernetes' checks; `?verbose` lists them, `?exclude=CHECK` skips one |
//! | `/livez/CHECK`, `/readyz/CHECK` | a single check |
//! | `/version` | version of the server and of the cluster |
//! | `/members` | the member list; only at the addresses for peers, which also have `/version` |
//! | `/metrics` | metrics for Prometheus |
//! | `/debug/vars` | variables of the process, as JSON |
//! | `/ui/` | the live page (`site`); only on client URLs |
//!
//! Texts, codes and headers are etcd's, because probes and scripts compare them. The pages get
//! their data from a [`Health`], which the member implements.
//!
//! On client URLs, `--host-whitelist` and `--cors` decide which requests are answered and which
//! browsers may read the answers (`access`). Metrics URLs answer every request.
//!
//! References: etcd's `etcdhttp/health.go`, `version.go`, `debug.go` at 3.7.

mod access;
mod checks;
mod page;
mod query;
pub(crate) mod site;
#[cfg(test)]
pub(crate) mod tests;

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::header::ORIGIN;
use http::{HeaderMap, Method, Request, Response, StatusCode};
use http_body_util::Full;

pub use access::Channel;
pub use checks::{Check, Probe};
pub use site::Files;

use access::Access;
use checks::Answerer;
use query::Query;
use settings::HttpSecurity;

/// The answer to a request for a page.
pub type PageFuture = Pin<Box<dyn Future<Output = Response<Full<Bytes>>> + Send>>;

/// Result of a read: nothing, or the text of the error.
pub type ReadFuture = Pin<Box<dyn Future<Output = Result<(), String>> + Send>>;

/// Data about the member that the pages show.
pub trait Health: Send + Sync + 'static {
    /// Returns the active alarms of the cluster.
    fn alarms(&self) -> Vec<Alarm>;

    /// Returns whether the member knows a leader.
    fn has_leader(&self) -> bool;

    /// Explains why there may be no leader: one line for each unreachable peer.
    fn peer_faults(&self) -> Vec<String>;

    /// Explains why the member's data must not be served; `None` if it may.
    fn quarantine(&self) -> Option<String>;

    /// Describes the evidence of a second leader; `None` if there is none.
    fn second_leader(&self) -> Option<String>;

    /// Returns whether the member is a learner.
    fn is_learner(&self) -> bool;

    /// Returns what prevents the member from writing its files, now or soon; `None` if nothing
    /// does.
    fn shortage(&self) -> Option<Shortage>;

    /// Returns how far the cluster is behind the one that it follows; `None` if it follows none.
    fn following(&self) -> Option<serde_json::Value>;

    /// Reads an arbitrary key, and returns an error if that fails. The caller limits the time.
    fn read(&self, consistency: Consistency) -> ReadFuture;

    /// Returns the versions of the server and of the cluster.
    fn versions(&self) -> Versions;

    /// Returns the cluster's ID, and its members as JSON; `None` before this member has started.
    fn members(&self) -> Option<(u64, serde_json::Value)>;

    /// Returns all metrics in Prometheus' text format.
    fn metrics(&self) -> String;

    /// Returns variables of the process by name.
    fn variables(&self) -> serde_json::Map<String, serde_json::Value>;

    /// Counts the result of a check.
    fn on_check(&self, probe: Probe, check: Check, result: CheckResult);
}

/// A resource that is running out, such as disk space.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shortage {
    /// The resource, its location, and the remedy.
    pub reason: String,
    /// Whether writes fail already. Otherwise they soon will.
    pub blocks: bool,
}

/// Consistency of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Consistency {
    /// Reads the state of this member, which may be stale.
    Serializable,
    /// Reads the latest state that a quorum has confirmed.
    Linearizable,
}

/// Alarm of the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Alarm {
    /// A member has reached its quota.
    NoSpace,
    /// Members have different data.
    Corrupt,
}

/// Result of a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CheckResult {
    /// The check passed.
    Passed,
    /// The check failed.
    Failed,
}

/// Versions of the server and of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Versions {
    /// Version of etcd whose API the server implements, such as `3.7.1`.
    pub server: String,
    /// Version whose features all members support, such as `3.7.0`; `None` until they have agreed.
    pub cluster: Option<String>,
    /// Version of the storage format; `None` if it is not known yet.
    pub storage: Option<String>,
}

/// All pages.
pub struct Pages {
    health: Arc<dyn Health>,
    read_timeout: Duration,
    access: Access,
    /// The files of the live page; `None` if it is off.
    site: Option<Files>,
}

impl Pages {
    /// Creates the pages of a member. Reads that take longer than `read_timeout` fail.
    #[must_use]
    pub fn new(health: Arc<dyn Health>, read_timeout: Duration) -> Pages {
        Pages { health, read_timeout, access: Access::all(), site: None }
    }

    /// Restricts the requests on client URLs that are answered.
    #[must_use]
    pub fn restricted(self, security: &HttpSecurity) -> Pages {
        Pages { access: Access::new(security), ..self }
    }

    /// Serves the live page with these files, unless there are none.
    #[must_use]
    pub fn with_site(self, site: Option<Files>) -> Pages {
        Pages { site, ..self }
    }

    /// Answers a request for the live page. Returns `None` for a call that may go to the gateway.
    pub(crate) fn answer_site<B>(
        &self,
        request: &Request<B>,
        channel: Channel,
    ) -> Option<Response<Full<Bytes>>> {
        self.access.answer(request, channel).or_else(|| site::answer(self.site, request))
    }

    /// Returns the answer for addresses without pages.
    #[must_use]
    pub fn nothing() -> PageFuture {
        Box::pin(std::future::ready(page::not_found()))
    }

    /// Answers a request on a client URL, if the settings allow it.
    #[must_use]
    pub fn answer_client<B>(&self, request: &Request<B>, channel: Channel) -> PageFuture {
        if let Some(answer) = self.refuse(request, channel) {
            return Box::pin(std::future::ready(answer));
        }
        let page = self.answer(request);
        let headers = self.headers(request);
        Box::pin(async move {
            let mut page = page.await;
            page.headers_mut().extend(headers);
            page
        })
    }

    /// Returns the answer to a request on a client URL that must not reach a page or the gateway.
    #[must_use]
    pub fn refuse<B>(
        &self,
        request: &Request<B>,
        channel: Channel,
    ) -> Option<Response<Full<Bytes>>> {
        let mut answer = self.access.answer(request, channel)?;
        if !answer.status().is_client_error() {
            answer.headers_mut().extend(self.headers(request));
        }
        Some(answer)
    }

    /// Returns the refusal of a request for a WebSocket from a page that may not read answers.
    /// Browsers leave that check to the server.
    pub(crate) fn refuse_origin<B>(&self, request: &Request<B>) -> Option<Response<Full<Bytes>>> {
        let is_foreign = request.headers().contains_key(ORIGIN) && self.headers(request).is_empty();
        is_foreign.then(|| page::error(StatusCode::FORBIDDEN, "The origin is not in --cors."))
    }

    /// Answers a request at an address for peers.
    pub(crate) fn answer_peer<B>(&self, request: &Request<B>) -> Response<Full<Bytes>> {
        match request.uri().path() {
            "/version" | "/members" if !is_get(request) => page::method_not_allowed(),
            "/version" => page::versions(&self.health.versions()),
            "/members" => page::members(self.health.members()),
            _ => page::not_found(),
        }
    }

    /// Returns the headers that answers on client URLs have in addition.
    #[must_use]
    pub fn headers<B>(&self, request: &Request<B>) -> HeaderMap {
        self.access.headers(request)
    }

    /// Answers a request. Its body is ignored.
    #[must_use]
    pub fn answer<B>(&self, request: &Request<B>) -> PageFuture {
        let path = request.uri().path();
        let query = Query::parse(request.uri().query().unwrap_or_default());
        let answerer =
            Answerer { health: Arc::clone(&self.health), read_timeout: self.read_timeout };
        let page = match path {
            "/health" if is_get(request) => return Box::pin(answerer.health(query)),
            "/version" if is_get(request) => page::versions(&self.health.versions()),
            "/debug/vars" if is_get(request) => page::variables(&self.health.variables()),
            "/health" | "/version" | "/debug/vars" => page::method_not_allowed(),
            "/metrics" => page::metrics(self.health.metrics()),
            _ => match checks::find(path) {
                Some(asked) if is_get(request) => {
                    return Box::pin(answerer.probe(asked, query));
                }
                Some(_) => page::method_not_allowed(),
                None => page::not_found(),
            },
        };
        Box::pin(std::future::ready(page))
    }
}

fn is_get<B>(request: &Request<B>) -> bool {
    request.method() == Method::GET
}
