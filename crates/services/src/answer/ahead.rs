//! Loads the values of a long response ahead of its client, one window at a time.
//!
//! ```text
//!   source ─► next window, on the reader threads ─► current window ─► client
//! ```
//!
//! So a response holds two windows of values, however long it is.

use std::fmt;
use std::future::poll_fn;
use std::iter::Peekable;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::vec;

use etcd_api::Refusal;
use member::{Bulk, Readers, Reuse};
use mvcc::Version;
use tokio::task::JoinHandle;
use tonic::Status;
use transport::Reservation;

use super::WHOLE_BYTES_MAX;
use super::idle::Idle;
use crate::convert::{Listed, Loaded};

/// Length of the versions in a window, in bytes. The last one may exceed it.
pub(super) const WINDOW_BYTES: usize = 1 << 20;

/// Maximum number of versions in a window.
const WINDOW_LEN_MAX: usize = 1024;

/// How many versions ahead of the current one values are prefetched.
const PREFETCH_DISTANCE: usize = 2;

/// The versions of a response, which may be cold.
pub(crate) struct Source {
    pub(crate) versions: Box<dyn Iterator<Item = Listed> + Send>,
    /// Memory that `versions` holds until it is dropped, in bytes.
    pub(crate) held_bytes: usize,
    pub(crate) may_be_cold: bool,
    pub(crate) reuse: Reuse,
}

/// The versions of a response with their values.
pub(crate) struct Ahead {
    readers: Readers,
    reuse: Reuse,
    source: Peekable<Box<dyn Iterator<Item = Listed> + Send>>,
    current: vec::IntoIter<Loaded<Listed>>,
    next: Window,
    _reservation: Option<Reservation>,
    idle: Idle,
}

enum Window {
    Resident(Loaded<Vec<Listed>>),
    Loading(JoinHandle<Result<Loaded<Vec<Listed>>, Status>>),
    Failed(Status),
}

impl Ahead {
    /// Reserves memory, unless that was done before the versions were found, and loads the first
    /// window. So most failures are known before the response begins.
    ///
    /// The future is ready when the response must be aborted: when `end` is ready, or when the
    /// response is idle and others need its memory.
    pub(crate) async fn open<E: Future<Output = ()> + Send>(
        (bulk, readers): (&Bulk, &Readers),
        source: Source,
        reserved: Option<Reservation>,
        end: E,
    ) -> Result<(Ahead, impl Future<Output = ()> + Send + use<E>), Status> {
        let Source { versions, held_bytes, may_be_cold, reuse } = source;
        let mut source = versions.peekable();
        let (first, first_bytes) = take_window(&mut source);
        let is_all = source.peek().is_none();
        let loaded_bytes = match (may_be_cold, is_all) {
            (false, _) => 0,
            (true, true) => first_bytes,
            (true, false) => 2 * first_bytes.max(WINDOW_BYTES),
        };
        let versions = || first.iter().map(|listed| &listed.version);
        // A piece has a copy of at least one version.
        let piece_bytes = versions().map(Version::encoded_len).max().unwrap_or(0);
        let held = held_bytes.max(super::held_bytes(versions()));
        let more = loaded_bytes + piece_bytes.max(WHOLE_BYTES_MAX);
        let pool = if is_all && reserved.is_none() { bulk.short() } else { bulk.long() };
        let reservation = match reserved {
            _ if is_all && first_bytes <= WHOLE_BYTES_MAX => None,
            Some(reserved) => Some(reserved),
            None if is_all => Some(bulk.reserve_short(held, more).await?),
            None => Some(pool.reserve(held, more).await?),
        };
        let idle = Idle::default();
        let yields = reservation.as_ref().map(|_| idle.in_the_way(pool.clone()));
        let mut ahead = Ahead {
            next: Window::begin(first, readers, reuse, &idle),
            readers: readers.clone(),
            reuse,
            source,
            current: vec::IntoIter::default(),
            _reservation: reservation,
            idle,
        };
        poll_fn(|context| ahead.poll_window(context)).await?;
        let end = async move {
            let Some(yields) = yields else { return end.await };
            tokio::select! {
                () = end => {}
                () = yields => {}
            }
        };
        Ok((ahead, end))
    }

    /// Returns the next version. There must be one. An error is repeated by all later calls.
    pub(crate) fn poll_version(
        &mut self,
        context: &mut Context<'_>,
    ) -> Poll<Result<Loaded<Listed>, Status>> {
        if self.current.len() == 0 {
            ready!(self.poll_window(context))?;
        }
        self.idle.on_taken();
        if let Some(later) = self.current.as_slice().get(PREFETCH_DISTANCE) {
            later.prefetch();
        }
        Poll::Ready(Ok(self.current.next().expect("the source has as many versions as counted")))
    }

    /// Makes the next window the current one, and begins to load the one after it.
    fn poll_window(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Status>> {
        if let Window::Loading(task) = &mut self.next {
            let loaded = ready!(Pin::new(task).poll(context));
            let loaded = loaded.unwrap_or_else(|_| Err(Refusal::Stopped.into()));
            self.next = loaded.map_or_else(Window::Failed, Window::Resident);
        }
        if let Window::Failed(status) = &self.next {
            return Poll::Ready(Err(status.clone()));
        }
        let (versions, _) = take_window(&mut self.source);
        let after = Window::begin(versions, &self.readers, self.reuse, &self.idle);
        if let Window::Resident(window) = std::mem::replace(&mut self.next, after) {
            self.current = window.into_each().into_iter();
        }
        Poll::Ready(Ok(()))
    }
}

impl Window {
    fn begin(versions: Vec<Listed>, readers: &Readers, reuse: Reuse, idle: &Idle) -> Window {
        Loaded::check(versions).map_or_else(
            |cold| {
                let (readers, loading) = (readers.clone(), idle.loading());
                Window::Loading(tokio::spawn(async move {
                    let _loading = loading;
                    Loaded::load(cold, &readers, reuse).await
                }))
            },
            Window::Resident,
        )
    }
}

/// Returns the versions of the next window, and their length in bytes.
fn take_window(source: &mut impl Iterator<Item = Listed>) -> (Vec<Listed>, usize) {
    let (mut window, mut bytes) = (Vec::new(), 0);
    while bytes < WINDOW_BYTES
        && window.len() < WINDOW_LEN_MAX
        && let Some(listed) = source.next()
    {
        bytes += listed.form.encoded_len(&listed.version);
        window.push(listed);
    }
    (window, bytes)
}

impl fmt::Debug for Ahead {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Ahead").field("reuse", &self.reuse).finish_non_exhaustive()
    }
}
