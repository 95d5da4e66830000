//! Loads the values of a long response ahead of its client, one window at a time.
//!
//! ```text
//!   source ─► next window, on the reader threads ─► current window ─► client
//! ```
//!
//! So a response holds two windows of values, however long it is. They are small unless the client
//! reads fast, and the second one is loaded only if there is memory to spare.

use std::fmt;
use std::future::poll_fn;
use std::iter::Peekable;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};
use std::vec;

use etcd_api::Refusal;
use member::{Readers, Reuse};
use mvcc::Version;
use tokio::task::JoinHandle;
use tonic::Status;
use transport::expiring::too_slow;
use transport::{Account, Charge, Reserving, Use};

use super::{ListMemory, held_bytes};
use crate::convert::{Listed, Loaded};

/// Sizes of a window, in bytes. Only one with a single version can be larger.
const WINDOW_BYTES_MIN: usize = 64 << 10;
const WINDOW_BYTES_MAX: usize = 1 << 20;

/// A client that takes a window within this time gets a larger one.
const FAST: Duration = Duration::from_millis(50);

/// Maximum number of versions in a window.
const WINDOW_LEN_MAX: usize = 1024;

/// How many versions ahead of the current one values are prefetched.
const PREFETCH_DISTANCE: usize = 2;

/// The versions of a response, which may be cold.
pub(crate) struct Source {
    pub(crate) versions: Box<dyn Iterator<Item = Listed> + Send>,
    /// Memory that `versions` holds until it is dropped, in bytes.
    pub(crate) held_bytes: usize,
    pub(crate) reuse: Reuse,
}

/// The versions of a response with their values.
pub(crate) struct Ahead {
    readers: Readers,
    reuse: Reuse,
    source: Peekable<Box<dyn Iterator<Item = Listed> + Send>>,
    current: vec::IntoIter<Loaded<Listed>>,
    /// The memory of the current window, and when the client began to take it.
    taken: Option<(Charge, Instant)>,
    next: Option<Window>,
    window_bytes: usize,
    /// What the next window counts as.
    kind: Use,
    account: Arc<Account>,
    reserving: Reserving,
    _memory: ListMemory,
}

type Values = Result<(Loaded<Vec<Listed>>, Charge), Status>;

enum Window {
    Ready(Values),
    Loading(JoinHandle<Values>),
}

impl Ahead {
    /// Loads the first window, so that most failures are known before the response begins. Fails
    /// if `end` is ready before.
    pub(crate) async fn open(
        readers: &Readers,
        source: Source,
        memory: ListMemory,
        end: impl Future<Output = ()>,
    ) -> Result<Ahead, Status> {
        let mut ahead = Ahead {
            readers: readers.clone(),
            reuse: source.reuse,
            source: source.versions.peekable(),
            current: vec::IntoIter::default(),
            taken: None,
            next: None,
            window_bytes: WINDOW_BYTES_MIN,
            kind: Use::Values,
            account: Account::current(),
            reserving: Reserving::default(),
            _memory: memory.settle(source.held_bytes),
        };
        tokio::select! {
            biased;
            loaded = poll_fn(|context| ahead.poll_window(context)) => loaded?,
            () = end => return Err(too_slow()),
        }
        Ok(Ahead { kind: Use::Window, ..ahead })
    }

    /// Returns the next version. There must be one. An error is repeated by all later calls.
    pub(crate) fn poll_version(
        &mut self,
        context: &mut Context<'_>,
    ) -> Poll<Result<Loaded<Listed>, Status>> {
        if self.current.len() == 0 {
            ready!(self.poll_window(context))?;
        }

        if let Some(later) = self.current.as_slice().get(PREFETCH_DISTANCE) {
            later.prefetch();
        }
        Poll::Ready(Ok(self.current.next().expect("the source has as many versions as counted")))
    }

    /// Makes the next window the current one, and begins to load the one after it.
    fn poll_window(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Status>> {
        if let Some((_, since)) = self.taken.take() {
            let is_fast = since.elapsed() < FAST && !self.account.memory().has_much(Use::Window);
            let bytes = if is_fast { 4 * self.window_bytes } else { self.window_bytes / 2 };
            self.window_bytes = bytes.clamp(WINDOW_BYTES_MIN, WINDOW_BYTES_MAX);
        }
        let window = match self.next.take() {
            Some(window) => window,
            None => {
                let bytes = self.next_bytes();
                match ready!(self.reserving.poll(context, &self.account, self.kind, bytes)) {
                    Ok(charge) => self.begin(charge),
                    Err(status) => Window::Ready(Err(status)),
                }
            }
        };
        let values = match window {
            Window::Ready(values) => values,
            Window::Loading(mut task) => {
                let Poll::Ready(loaded) = Pin::new(&mut task).poll(context) else {
                    self.next = Some(Window::Loading(task));
                    return Poll::Pending;
                };
                loaded.unwrap_or_else(|_| Err(Refusal::Stopped.into()))
            }
        };
        self.next = values.as_ref().err().map(|status| Window::Ready(Err(status.clone())));
        let (window, charge) = values?;
        (self.current, self.taken) =
            (window.into_each().into_iter(), Some((charge, Instant::now())));
        let bytes = self.next_bytes();
        // Large values are not loaded ahead of a client that may never take them.
        if (1..=self.window_bytes).contains(&bytes) {
            self.next = self.account.try_reserve(self.kind, bytes).map(|it| self.begin(it));
        }
        Poll::Ready(Ok(()))
    }

    /// Returns the most memory that the next window takes, in bytes.
    fn next_bytes(&mut self) -> usize {
        self.source.peek().map_or(0, |first| memory_of(first).max(self.window_bytes))
    }

    /// Takes the versions of the next window, and begins to load them.
    fn begin(&mut self, mut charge: Charge) -> Window {
        let (mut versions, mut len, mut memory) = (Vec::new(), 0, 0);
        while versions.len() < WINDOW_LEN_MAX
            && let Some(listed) = self.source.next_if(|listed| {
                len += listed.form.encoded_len(&listed.version) + reference_bytes(&listed.version);
                len <= self.window_bytes || versions.is_empty()
            })
        {
            memory += memory_of(&listed);
            versions.push(listed);
        }
        charge.shrink_to(memory);
        match Loaded::check(versions) {
            Ok(resident) => Window::Ready(Ok((resident, charge))),
            Err(cold) => {
                let (readers, reuse) = (self.readers.clone(), self.reuse);
                let load = async move { Ok((Loaded::load(cold, &readers, reuse).await?, charge)) };
                Window::Loading(tokio::spawn(load))
            }
        }
    }
}

fn reference_bytes(version: &Version) -> usize {
    size_of::<Listed>() + held_bytes(std::iter::once(version))
}

/// Returns the memory of a version in a window besides what it shares with the store, in bytes.
fn memory_of(Listed { form, version }: &Listed) -> usize {
    reference_bytes(version) + if form.must_load(version) { version.encoded_len() } else { 0 }
}

impl fmt::Debug for Ahead {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Ahead").field("reuse", &self.reuse).finish_non_exhaustive()
    }
}
