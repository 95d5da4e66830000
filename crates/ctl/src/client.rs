//! Calls the first member that can serve a call.

mod access;
mod local_member;
pub(crate) mod retry;
pub(crate) mod stream;

use std::error::Error;
use std::io::{self, ErrorKind};
use std::path::Path;
use std::rc::Rc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow};
use client::{Channel, Credentials};
use etcd_api::Refusal;
use etcd_api::health::HealthCheckRequest;
use etcd_api::health::health_client::HealthClient;
use http::{HeaderName, HeaderValue, Uri};
use tokio::time::{sleep, timeout};
use tonic::{Code, Status};

use crate::failure::{LeaderlessLogin, UnknownOutcome, may_need_tls, note};
use crate::flags::Calling;
use access::{Access, Target};
pub use access::{Forwarded, Preset};
use retry::{Effect, Next};

/// Pause before the members are tried again.
pub(crate) const PAUSE: Duration = Duration::from_millis(100);

/// Calls a method through [`Client::call`]: `rpc!(client, Write, KvClient.put(request))`.
macro_rules! rpc {
    ($client:expr, $effect:ident, $service:ident.$method:ident($request:expr)) => {{
        let (effect, request) = ($crate::client::retry::Effect::$effect, $request);
        let send = async |channel, origin| {
            let service = $service::with_origin(channel, origin);
            let request = effect.request(Clone::clone(&request));
            Ok(service.max_decoding_message_size(usize::MAX).$method(request).await?.into_inner())
        };
        $client.call(effect, send).await
    }};
}
pub(crate) use rpc;

/// The members that a command may call, and its connection to one of them.
#[derive(Clone)]
pub struct Client {
    access: Rc<Access>,
    /// The members, beginning with the one that is called next.
    targets: Vec<Target>,
    connection: Option<(Channel, Uri)>,
    /// Whether calls wait for a member that can serve them.
    is_patient: bool,
    /// Whether calls leave out the user's password or token.
    is_anonymous: bool,
}

impl Client {
    /// Reads the flags and the certificates that they name.
    ///
    /// # Errors
    ///
    /// If they cannot be used.
    pub fn new(flags: Calling, preset: Option<Preset>) -> Result<Client> {
        let access = Rc::new(Access::new(flags, preset)?);
        let targets = access.targets.clone();
        Ok(Client { targets, access, connection: None, is_patient: true, is_anonymous: false })
    }

    /// Returns a client for each endpoint, which calls only that one, and tries once.
    #[must_use]
    pub fn each(&self) -> Vec<Client> {
        self.access.targets.iter().map(|target| self.only(target.clone())).collect()
    }

    /// Returns such a client for the member with these client URLs.
    pub(crate) fn of_member(&self, urls: &[String]) -> Result<Client> {
        Ok(self.only(self.access.target_for(urls)?))
    }

    fn only(&self, target: Target) -> Client {
        let access = Rc::clone(&self.access);
        Client {
            access,
            targets: vec![target],
            connection: None,
            is_patient: false,
            is_anonymous: false,
        }
    }

    /// Returns such a client for the member that is called next, which does not log in.
    pub(crate) fn anonymous(&self) -> Client {
        Client { is_anonymous: true, ..self.only(self.targets[0].clone()) }
    }

    /// Returns the endpoint that is called next, as the user wrote it.
    #[must_use]
    pub fn endpoint(&self) -> &str {
        &self.targets[0].endpoint.text
    }

    /// Returns whether that endpoint is one of these URLs.
    pub(crate) fn is_at(&self, urls: &[String]) -> bool {
        let own = self.targets[0].endpoint.url.normalized();
        urls.iter().any(|url| settings::Url::parse(url).is_ok_and(|url| url.normalized() == own))
            || self.of_member(urls).is_ok_and(|other| other.endpoint() == self.endpoint())
    }

    /// Reads the metrics of the member that is called next, unless its port is forwarded.
    pub(crate) async fn metrics(&self) -> Option<String> {
        let target = Some(&self.targets[0]).filter(|target| target.forwarded.is_none())?;
        let page = target.endpoint.page(target.forwarded, self.access.tls.as_ref(), "/metrics");
        tokio::time::timeout(self.command_timeout(), page).await.ok()?.ok()
    }

    pub(crate) fn flags(&self) -> &Calling {
        &self.access.flags
    }

    /// Returns the time limit for a request.
    #[must_use]
    pub fn command_timeout(&self) -> Duration {
        self.flags().command_timeout
    }

    /// Finds the credentials now, which may ask for a password.
    ///
    /// # Errors
    ///
    /// If they cannot be read.
    pub fn prepare(&self) -> Result<()> {
        self.access.credentials().map(drop)
    }

    /// Returns whether a new connection gets a new token.
    pub(crate) fn can_log_in(&self) -> bool {
        !self.is_anonymous && matches!(self.access.credentials(), Ok(Credentials::User { .. }))
    }

    /// Connects to the first member that can be reached. Returns the channel, and the origin of its
    /// requests.
    ///
    /// # Errors
    ///
    /// If none can be reached, or the login fails.
    pub async fn connect(&self) -> Result<(Channel, Uri)> {
        let mut client = Client { is_patient: false, ..self.clone() };
        client.call(Effect::Local, async |channel, origin| Ok((channel, origin))).await
    }

    /// Closes the connection, and turns to the next member.
    pub(crate) fn move_on(&mut self) {
        self.connection = None;
        self.targets.rotate_left(1);
    }

    /// Sends a call until a member serves it, as far as [`retry::next`] allows. Tries each member
    /// at least once.
    pub(crate) async fn call<T>(
        &mut self,
        effect: Effect,
        send: impl AsyncFn(Channel, Uri) -> Result<T, Status>,
    ) -> Result<T> {
        self.call_within(self.command_timeout(), effect, send).await
    }

    /// Does the same with another time limit for each request.
    pub(crate) async fn call_within<T>(
        &mut self,
        limit: Duration,
        effect: Effect,
        send: impl AsyncFn(Channel, Uri) -> Result<T, Status>,
    ) -> Result<T> {
        self.prepare()?;
        let began = Instant::now();
        loop {
            let mut errors = Vec::new();
            for _ in 0..self.targets.len() {
                self.debug(format_args!("calling"));
                match self.attempt(limit, effect, &send).await? {
                    Ok(answer) => return Ok(answer),
                    Err(error) => {
                        self.debug(format_args!("{error:#}"));
                        errors.push(error);
                    }
                }
                self.move_on();
            }
            // A member's answer says more than a refused connection.
            let rank = |error: &anyhow::Error| (is_transient(error), is_answer(error));
            let error = errors.into_iter().max_by_key(rank).expect("there is an endpoint");
            let patience = if is_answer(&error) { limit } else { self.flags().dial_timeout };
            if !self.is_patient || !is_transient(&error) || patience <= began.elapsed() {
                return Err(self.with_remedy_for_default_endpoint(error));
            }
            sleep(PAUSE).await;
        }
    }

    /// Says where to find members, if the user has given no endpoints and the default one fails.
    fn with_remedy_for_default_endpoint(&self, error: anyhow::Error) -> anyhow::Error {
        if !self.access.is_default() || self.access.targets[0].endpoint.text != self.endpoint() {
            return error;
        }
        let is_refused = |cause: &io::Error| cause.kind() == ErrorKind::ConnectionRefused;
        let local = || local_member::remedy(Path::new("/"));
        if error.downcast_ref().is_some_and(is_refused) {
            let remedy =
                local().unwrap_or("give --endpoints, or start members with `holdfast dev`");
            anyhow!("{error:#}; {remedy}")
        } else if error.downcast_ref().is_some_and(may_need_tls)
            && let Some(remedy) = local()
        {
            anyhow!("the connection to {} failed; {remedy}", self.endpoint())
        } else {
            error
        }
    }

    fn debug(&self, text: std::fmt::Arguments<'_>) {
        if self.flags().debug {
            note(&format!("debug: {}: {text}", self.endpoint()));
        }
    }

    /// Sends a call to one member. The outer error is final; after the inner one, another member
    /// may be tried.
    async fn attempt<T>(
        &mut self,
        limit: Duration,
        effect: Effect,
        send: &impl AsyncFn(Channel, Uri) -> Result<T, Status>,
    ) -> Result<Result<T>> {
        let mut may_log_in = self.can_log_in();
        loop {
            let (channel, origin) = match self.connection(effect).await {
                Ok(connection) => connection,
                Err(error) if error.is::<Status>() && !is_transient(&error) => return Err(error),
                Err(error) => return Ok(Err(error)),
            };
            let status = match within(limit, send(channel, origin)).await {
                Ok(answer) => return Ok(Ok(answer)),
                Err(status) => status,
            };
            match retry::next(effect, &status) {
                Next::Retry => return Ok(Err(status.into())),
                // The next member may run a later release.
                Next::Fail if status.code() == Code::Unimplemented => {
                    return Ok(Err(status.into()));
                }
                Next::LogIn if may_log_in => (self.connection, may_log_in) = (None, false),
                Next::LogIn | Next::Fail => return Err(status.into()),
                Next::Unknown => {
                    return Err(anyhow!(status).context(UnknownOutcome(self.endpoint().into())));
                }
            }
        }
    }

    /// Returns the open connection, or connects and logs in.
    async fn connection(&mut self, effect: Effect) -> Result<(Channel, Uri)> {
        if let Some(open) = self.connection.as_ref().filter(|(channel, _)| !channel.is_closed()) {
            return Ok(open.clone());
        }
        let Target { endpoint, forwarded } = &self.targets[0];
        let opening = async {
            let opened = Channel::open(endpoint, *forwarded, self.access.tls.as_ref()).await;
            let (channel, origin) = opened.map_err(|error| {
                let ends = [ErrorKind::ConnectionReset, ErrorKind::UnexpectedEof];
                let is_cut =
                    error.downcast_ref().is_some_and(|io: &io::Error| ends.contains(&io.kind()));
                match forwarded {
                    // The local end accepts connections whatever has become of the member.
                    Some(_) if is_cut => {
                        anyhow!("{} does not answer: it or its node is down", endpoint.text)
                    }
                    None if is_cut && endpoint.url.scheme().is_tls() => {
                        error.context("check that the member uses TLS")
                    }
                    Some(_) | None => error,
                }
            })?;
            // A process that hangs still accepts connections, and TLS refuses a client only after
            // the handshake. A write would then have an unknown outcome.
            if effect == Effect::Write || self.targets.len() > 1 {
                probe(channel.clone(), origin.clone()).await?;
            }
            anyhow::Ok((channel, origin))
        };
        let opened = timeout(self.flags().dial_timeout, opening).await;
        let late = || format!("connecting to {} timed out", endpoint.text);
        let (mut channel, origin) = opened.ok().with_context(late)??;
        if !self.is_anonymous {
            channel = self.log_in(&channel, &origin).await?;
        }
        Ok(self.connection.insert((channel, origin)).clone())
    }

    /// Returns a channel whose calls carry the user's credentials.
    async fn log_in(&self, channel: &Channel, origin: &Uri) -> Result<Channel> {
        // A member without a leader then refuses at once. The token replaces this header.
        let name = HeaderName::from_static(retry::HAS_LEADER);
        let channel = channel.with_header(name, HeaderValue::from_static("true"));
        let login = channel.calling_as(origin, self.access.credentials()?);
        let late = || format!("logging in at {} timed out", self.endpoint());
        let answer = timeout(self.command_timeout(), login).await;
        // A `Status` counts as an answer, so it is reported instead of a refused connection.
        let answer = answer.map_err(|_| Status::deadline_exceeded(late()))?;
        let is_leaderless = |status: &Status| {
            [Refusal::NoLeader, Refusal::Timeout]
                .iter()
                .any(|it| status.message().starts_with(it.text()))
        };
        answer.map_err(|error| match error.downcast_ref().is_some_and(is_leaderless) {
            true => error.context(LeaderlessLogin(self.endpoint().to_owned())),
            false => error,
        })
    }
}

/// Checks that a member answers. A refusal will do.
pub(crate) async fn probe(channel: Channel, origin: Uri) -> Result<(), Status> {
    match HealthClient::with_origin(channel, origin).check(HealthCheckRequest::default()).await {
        Err(status) if retry::next(Effect::Read, &status) == Next::Retry => Err(status),
        Ok(_) | Err(_) => Ok(()),
    }
}

/// Limits the time of a call.
pub(crate) async fn within<T>(
    limit: Duration,
    call: impl Future<Output = Result<T, Status>>,
) -> Result<T, Status> {
    let text = "the request timed out: try another member, or raise --command-timeout";
    timeout(limit, call).await.unwrap_or_else(|_| Err(Status::deadline_exceeded(text)))
}

/// Returns whether a member was reached. Errors of the connection have a source.
fn is_answer(error: &anyhow::Error) -> bool {
    error.downcast_ref().is_some_and(|status: &Status| status.source().is_none())
}

/// Returns whether an error of a read may go away by itself.
pub(crate) fn is_transient(error: &anyhow::Error) -> bool {
    // This is how TLS reports a certificate that one side refuses.
    let is_of_tls = |cause: &(dyn Error + 'static)| {
        cause.downcast_ref().is_some_and(|error: &io::Error| error.kind() == ErrorKind::InvalidData)
    };
    let is_final = |status: &Status| retry::next(Effect::Read, status) != Next::Retry;
    !error.chain().any(is_of_tls) && !error.downcast_ref().is_some_and(is_final)
}

/// Runs a future to completion on this thread.
///
/// # Errors
///
/// If the future fails, or no runtime can be started.
pub fn block_on<T>(work: impl Future<Output = Result<T>>) -> Result<T> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .context("cannot start the asynchronous runtime")?;
    let result = runtime.block_on(work);
    // A lookup of a name may still hang.
    runtime.shutdown_background();
    result
}
