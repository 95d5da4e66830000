//! A connection to a member of the source: which member, time limits, and new tokens.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;

use crate::error::{CallError, Error};
use crate::world::{MemberStatus, Position, Rights, Source, World, within};

/// Time limit for a call.
const CALL_TIMEOUT: Duration = Duration::from_secs(8);

/// How long to wait for a better member once one has answered.
const CHOICE_TIMEOUT: Duration = Duration::from_millis(500);

/// A connection to a member of the source.
pub struct Link<W: World> {
    world: Arc<W>,
    pub(crate) source: Arc<W::Source>,
    /// Index of the member among the URLs.
    pub index: usize,
    pub(crate) url: String,
    /// When the oldest client call began that has had no result since.
    silent_since: Mutex<Option<Duration>>,
}

/// Why a member is not taken at once, the lesser reason first. A follower is best: a copy and a
/// watch that is behind delay the writes of the member that sends them.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Choice {
    Leader,
    FailedBefore,
}

impl<W: World> Link<W> {
    /// Connects to the most suitable member that answers. `failed` is the one of the last
    /// connection.
    pub(crate) async fn connect(world: &Arc<W>, failed: Option<usize>) -> Result<Link<W>, Error> {
        let urls = world.urls().into_iter().enumerate();
        let mut attempts: FuturesUnordered<_> =
            urls.map(|(index, url)| Link::open(Arc::clone(world), index, url)).collect();
        let (mut best, mut failure): (Option<(Choice, Link<W>)>, Option<Error>) = (None, None);
        loop {
            let limit = if best.is_some() { CHOICE_TIMEOUT } else { 4 * CALL_TIMEOUT };
            match within(&**world, limit, attempts.next()).await.flatten() {
                Some(Ok((link, status))) => {
                    let choice = match status.leads {
                        _ if Some(link.index) == failed => Choice::FailedBefore,
                        true => Choice::Leader,
                        false => return Ok(link),
                    };
                    best = best.filter(|(better, _)| *better <= choice).or(Some((choice, link)));
                }
                // A denial says most: the other members would deny too.
                Some(Err(error)) => failure = failure.filter(is_denial).or(Some(error)),
                None => break,
            }
        }
        let silent = || Error::NotNow("no member of the source answers".to_owned());
        best.map(|(_, link)| link).ok_or_else(|| failure.unwrap_or_else(silent))
    }

    async fn open(
        world: Arc<W>,
        index: usize,
        url: String,
    ) -> Result<(Link<W>, MemberStatus), Error> {
        let connected = within(&*world, CALL_TIMEOUT, world.connect(index)).await;
        let source = match connected.unwrap_or(Err(CallError::Timeout)) {
            Ok(source) => Arc::new(source),
            Err(cause) => return Err(Error::Source { what: "connecting", url, cause }),
        };
        let link = Link { world, source, index, url, silent_since: Mutex::default() };
        link.once("logging in", CALL_TIMEOUT, link.source.log_in()).await?;
        let status = link.status().await?;
        let unfit = match status {
            MemberStatus { is_learner: true, .. } => {
                "is a learner, which serves no watches: give a voter in --follow"
            }
            MemberStatus { has_leader: false, .. } => "has no leader",
            MemberStatus { .. } => return Ok((link, status)),
        };
        Err(Error::NotNow(format!("{} {unfit}", link.url)))
    }

    /// Asks the member about itself.
    ///
    /// # Errors
    ///
    /// If it does not answer in time.
    pub async fn status(&self) -> Result<MemberStatus, Error> {
        self.call("the status", || self.source.status()).await
    }

    /// Returns the position after all writes that the source has acknowledged.
    pub(crate) async fn position(&self) -> Result<Position, Error> {
        self.call("reading", || self.source.position(Rights::Own)).await
    }

    /// Returns whether the source serves clients without a user.
    pub(crate) async fn is_open(&self) -> Result<bool, Error> {
        match self.once("reading", CALL_TIMEOUT, self.source.position(Rights::Nobody)).await {
            Ok(_) => Ok(true),
            Err(error) if is_denial(&error) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Makes a call with this cluster's own rights.
    pub(crate) async fn call<T, F: Future<Output = Result<T, CallError>>>(
        &self,
        what: &'static str,
        call: impl Fn() -> F,
    ) -> Result<T, Error> {
        self.call_within(what, CALL_TIMEOUT, call).await
    }

    /// Like [`Link::call`]. Tokens expire, and etcd refuses web tokens after each change of users.
    /// So a call that is denied is repeated with a new one.
    pub(crate) async fn call_within<T, F: Future<Output = Result<T, CallError>>>(
        &self,
        what: &'static str,
        limit: Duration,
        call: impl Fn() -> F,
    ) -> Result<T, Error> {
        match self.once(what, limit, call()).await {
            Err(error) if is_denial(&error) => {}
            answer => return answer,
        }
        self.once("logging in", CALL_TIMEOUT, self.source.log_in()).await?;
        self.once(what, limit, call()).await
    }

    /// Waits for an answer of the member.
    pub(crate) async fn once<T>(
        &self,
        what: &'static str,
        limit: Duration,
        call: impl Future<Output = Result<T, CallError>>,
    ) -> Result<T, Error> {
        let answer = within(&*self.world, limit, call).await.unwrap_or(Err(CallError::Timeout));
        answer.map_err(|cause| self.failed(what, cause))
    }

    /// Records that a call of a client begins.
    pub(crate) fn note_call(&self) {
        self.silent_since().get_or_insert(self.world.now());
    }

    /// Records that a call of a client has ended, and was not cancelled.
    pub(crate) fn note_end(&self) {
        *self.silent_since() = None;
    }

    /// Returns how long client calls have gone without any result.
    pub(crate) fn silence(&self) -> Duration {
        self.silent_since().map_or(Duration::ZERO, |since| self.world.now() - since)
    }

    fn silent_since(&self) -> MutexGuard<'_, Option<Duration>> {
        self.silent_since.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn failed(&self, what: &'static str, cause: CallError) -> Error {
        match cause {
            CallError::Compacted(_) => Error::Behind(cause.to_string()),
            CallError::Denied(_)
            | CallError::Frozen
            | CallError::Timeout
            | CallError::Failed(_) => Error::Source { what, url: self.url.clone(), cause },
        }
    }
}

/// Returns whether an error shows that authentication is on at the source.
pub(crate) fn is_denial(error: &Error) -> bool {
    matches!(error.cause_at_source(), Some(CallError::Denied(_)))
}
