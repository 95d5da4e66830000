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
use member::{Bulk, Pool, Readers, Reservation, Reuse, refused};
use tokio::task::JoinHandle;
use tonic::Status;

use super::WHOLE_BYTES_MAX;
use super::idle::Idle;
use crate::convert::{Listed, Loaded};

/// Length of the versions in a window, in bytes. The last one may exceed it.
pub(super) const WINDOW_BYTES: usize = 1 << 20;

/// Maximum number of versions in a window.
const WINDOW_LEN_MAX: usize = 1024;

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
    reservation: Option<(Reservation, Pool)>,
    idle: Idle,
}

enum Window {
    Resident(Loaded<Vec<Listed>>),
    Loading(JoinHandle<Result<Loaded<Vec<Listed>>, Status>>),
    Failed(Status),
}

impl Ahead {
    /// Reserves memory and loads the first window. So most failures are known before the response
    /// begins.
    pub(crate) async fn open(
        bulk: &Bulk,
        readers: &Readers,
        source: Source,
    ) -> Result<Ahead, Status> {
        Ahead::open_with(None, bulk, readers, source).await
    }

    /// Like [`Ahead::open`], but uses memory that was reserved before the versions were found.
    pub(crate) async fn open_with(
        reserved: Option<Reservation>,
        bulk: &Bulk,
        readers: &Readers,
        source: Source,
    ) -> Result<Ahead, Status> {
        let Source { versions, held_bytes, may_be_cold, reuse } = source;
        let mut source = versions.peekable();
        let (first, first_bytes) = take_window(&mut source);
        let is_all = source.peek().is_none();
        let loaded_bytes = match (may_be_cold, is_all) {
            (false, _) => 0,
            (true, true) => first_bytes,
            (true, false) => 2 * first_bytes.max(WINDOW_BYTES),
        };
        let reservation = if is_all && first_bytes <= WHOLE_BYTES_MAX {
            None
        } else if let Some(reserved) = reserved {
            Some((reserved, bulk.long().clone()))
        } else {
            let pool = if is_all { bulk.short() } else { bulk.long() };
            Some((pool.reserve(held_bytes + loaded_bytes).await.map_err(refused)?, pool.clone()))
        };
        let mut ahead = Ahead {
            next: Window::begin(first, readers, reuse),
            readers: readers.clone(),
            reuse,
            source,
            current: vec::IntoIter::default(),
            reservation,
            idle: Idle::default(),
        };
        poll_fn(|context| ahead.poll_window(context)).await?;
        Ok(ahead)
    }

    /// Returns a future that is ready when `end` is, or when this is idle and others need memory.
    pub(crate) fn or_in_the_way<E: Future<Output = ()> + Send>(
        &self,
        end: E,
    ) -> impl Future<Output = ()> + Send + use<E> {
        let yields = self.reservation.as_ref().map(|(_, pool)| self.idle.in_the_way(pool.clone()));
        async move {
            let Some(yields) = yields else { return end.await };
            tokio::select! {
                () = end => {}
                () = yields => {}
            }
        }
    }

    /// Returns the next version. There must be one. An error is repeated by all later calls.
    pub(crate) fn poll_version(
        &mut self,
        context: &mut Context<'_>,
    ) -> Poll<Result<Loaded<Listed>, Status>> {
        if self.current.len() == 0 {
            self.idle.on_asked(false);
            ready!(self.poll_window(context))?;
        }
        self.idle.on_asked(true);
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
        let after = Window::begin(take_window(&mut self.source).0, &self.readers, self.reuse);
        if let Window::Resident(window) = std::mem::replace(&mut self.next, after) {
            self.current = window.into_each().into_iter();
        }
        Poll::Ready(Ok(()))
    }
}

impl Window {
    fn begin(versions: Vec<Listed>, readers: &Readers, reuse: Reuse) -> Window {
        Loaded::check(versions).map_or_else(
            |cold| {
                let readers = readers.clone();
                let load = async move { Loaded::load(cold, &readers, reuse).await };
                Window::Loading(tokio::spawn(load))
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
