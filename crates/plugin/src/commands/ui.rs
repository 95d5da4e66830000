//! `ui`: serves the page of a member on loopback, and holds its certificate for the browser.

use std::convert::Infallible;
use std::net::Ipv4Addr;
use std::rc::Rc;

use anyhow::{Context as _, Result, anyhow, bail};
use http::header::{AUTHORIZATION, CONTENT_TYPE, HOST, REFERRER_POLICY, X_CONTENT_TYPE_OPTIONS};
use http::{HeaderName, HeaderValue, Request, Response, StatusCode, Uri};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use ring::rand::{SystemRandom, generate};
use serde_json::json;
use tokio::net::TcpListener;
use tokio::sync::Mutex;
use tonic::body::Body;
use tower_service::Service as _;

use crate::api::Kubernetes;
use crate::cluster::Cluster;
use crate::flags::Ui;
use crate::gate::Gate;
use crate::members::{Link, Members, in_time};
use crate::output::{note, print};

/// The headers of a browser that the member needs. Others, such as cookies, stay here.
const PASSED_ON: [HeaderName; 3] =
    [AUTHORIZATION, CONTENT_TYPE, HeaderName::from_static("sec-fetch-site")];

struct Proxy {
    kubernetes: Kubernetes,
    flags: Ui,
    gate: Gate,
    /// The connection to the member whose page is shown.
    link: Mutex<Option<Link>>,
}

pub(super) async fn run(kubernetes: Kubernetes, flags: Ui) -> Result<()> {
    let cluster = kubernetes.cluster(&flags.caller.name).await?;
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, flags.port)).await;
    let listener = listener.with_context(|| format!("cannot listen on port {}", flags.port))?;
    let random = generate(&SystemRandom::new()).map_err(|_| anyhow!("no random numbers"))?;
    let gate = Gate { secret: format!("{:032x}", u128::from_le_bytes(random.expose())) };
    let proxy = Rc::new(Proxy { kubernetes, flags, gate, link: Mutex::new(None) });
    if proxy.send("/ui/", Request::new(Body::empty())).await?.status() != StatusCode::OK {
        return explain_absence(&proxy.kubernetes, &cluster).await;
    }
    print(&format!("http://{}/{}/ui/", listener.local_addr()?, proxy.gate.secret))?;
    note("Open this URL in a browser. Anyone who has it can read the keys. Press Ctrl-C to stop.");
    loop {
        let (connection, _) = listener.accept().await.context("cannot accept a connection")?;
        let proxy = Rc::clone(&proxy);
        tokio::task::spawn_local(async move {
            let answer = |request| async { Ok::<_, Infallible>(proxy.answer(request).await) };
            let mut server = http1::Builder::new();
            server.timer(TokioTimer::new());
            // A browser may close its connection at any time.
            let _ = server.serve_connection(TokioIo::new(connection), service_fn(answer)).await;
        });
    }
}

/// Fails with the reason why a member has no page.
async fn explain_absence(kubernetes: &Kubernetes, cluster: &Cluster) -> Result<()> {
    let (name, on) = (cluster.name(), json!({"ui": true}));
    if cluster.spec.ui {
        bail!(
            "the member serves no page: it has not restarted since spec.ui was set, or its version \
             has none; see {}",
            cluster.command("status")
        );
    }
    let tried = kubernetes.try_change(cluster, &on).await;
    tried.with_context(|| format!("the page of {name} is off, and you cannot set spec.ui"))?;
    let command = cluster.patch_command(&on);
    bail!("the page of {name} is off. Turn it on, which causes a rolling restart:\n  {command}")
}

impl Proxy {
    async fn answer(&self, request: Request<Incoming>) -> Response<Body> {
        let host = request.headers().get(HOST).and_then(|host| host.to_str().ok());
        let target = request.uri().path_and_query().map_or("", |target| target.as_str());
        let mut response = match self.gate.admit(request.method(), host.unwrap_or(""), target) {
            Ok(path) => match self.send(&path, request.map(Body::new)).await {
                Ok(response) => response.map(Body::new),
                Err(error) => plain(StatusCode::BAD_GATEWAY, format!("{error:#}")),
            },
            Err(denial) => plain(denial.status(), denial.to_string()),
        };
        // A link must not tell another server the secret in the address.
        response.headers_mut().insert(REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
        response
    }

    async fn send(&self, path: &str, request: Request<Body>) -> Result<Response<Incoming>> {
        let (mut channel, origin) = self.link().await?;
        let mut uri = origin.into_parts();
        uri.path_and_query = Some(path.parse()?);
        let (head, body) = request.into_parts();
        let mut request = Request::builder().method(head.method).uri(Uri::from_parts(uri)?);
        for (name, value) in head.headers.iter().filter(|(name, _)| PASSED_ON.contains(name)) {
            request = request.header(name, value);
        }
        let response = channel.call(request.body(body)?);
        let response = in_time(async { response.await.map_err(anyhow::Error::from_boxed) }).await;
        if response.is_err() {
            *self.link.lock().await = None;
        }
        response.context("the member does not answer")
    }

    /// Returns the connection to a member. If that is lost, any member takes its place.
    async fn link(&self) -> Result<Link> {
        let mut known = self.link.lock().await;
        if let Some(link) = known.as_ref().filter(|(channel, _)| !channel.is_closed()) {
            return Ok(link.clone());
        }
        let Ui { caller, member, .. } = &self.flags;
        let cluster = self.kubernetes.cluster(&caller.name).await?;
        let (secret, member) = (caller.secret.as_deref(), member.as_deref());
        let members = Members::open(&self.kubernetes, &cluster, secret, member).await?;
        let (pod, link) = members.reach().await?;
        note(&format!("Connected to {pod}."));
        Ok(known.insert(link).clone())
    }
}

fn plain(status: StatusCode, text: String) -> Response<Body> {
    let response = Response::builder()
        .status(status)
        .header(CONTENT_TYPE, "text/plain; charset=utf-8")
        .header(X_CONTENT_TYPE_OPTIONS, "nosniff");
    response.body(Body::new(text + "\n")).expect("the headers are valid")
}
