//! The member, as the writer of backups sees it.

use std::collections::BTreeMap;
use std::future::pending;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant, SystemTime};

use async_trait::async_trait;
use backup_core::clock::{Millis, Now, millis, since_1970};
use backup_core::pins::Pin;
use backup_core::store::{Cause, StoreError};
use backup_core::writer::{Member, Request, Status};
use member::{Capability, Handle};
use parking_lot::Mutex;
use raft::RoleKind;
use replica::Capture;
use store::{Command, HistoryId};
use tokio::sync::{mpsc, oneshot};
use tokio::time::sleep;

/// How often the writer looks whether this member leads. Waking it for each write would cost more.
const ROLE_INTERVAL: Duration = Duration::from_millis(50);

type Outcome = Result<Option<Pin>, StoreError>;

/// Connects the writer's thread with the member and its services.
#[derive(Debug)]
pub(crate) struct Host {
    handle: Handle,
    began: Instant,
    status: Mutex<Status>,
    sender: mpsc::UnboundedSender<Request>,
    requests: tokio::sync::Mutex<mpsc::UnboundedReceiver<Request>>,
    next_number: AtomicU64,
    waiting: Mutex<BTreeMap<u64, oneshot::Sender<Outcome>>>,
}

impl Host {
    pub(crate) fn new(handle: Handle) -> Host {
        let (sender, requests) = mpsc::unbounded_channel();
        Host {
            handle,
            began: Instant::now(),
            status: Mutex::default(),
            sender,
            requests: tokio::sync::Mutex::new(requests),
            next_number: AtomicU64::new(0),
            waiting: Mutex::default(),
        }
    }

    pub(crate) fn status(&self) -> Status {
        self.status.lock().clone()
    }

    /// Returns the status once the writer knows its history, has failed, or does not lead.
    pub(crate) async fn until_opened(&self) -> Status {
        loop {
            let status = self.status();
            if status.history.is_some() || status.fault.is_some() || !self.leads() {
                return status;
            }
            sleep(ROLE_INTERVAL).await;
        }
    }

    /// Returns whether the cluster was restored or recovered.
    pub(crate) fn has_origin(&self) -> bool {
        self.handle.published().lineage.origin.is_some()
    }

    /// Sends a request to the writer, and waits for the answer.
    pub(crate) async fn request(&self, snapshot: Option<(String, Millis)>) -> Outcome {
        let (number, (sender, answer)) =
            (self.next_number.fetch_add(1, Ordering::Relaxed), oneshot::channel());
        self.waiting.lock().insert(number, sender);
        self.sender.send(Request { number, snapshot }).expect("the host has the receiver");
        answer.await.unwrap_or_else(|_| Err(StoreError::new(Cause::Other, "this member stops")))
    }
}

#[async_trait]
impl Member for Host {
    fn now(&self) -> Now {
        Now { wall: since_1970(SystemTime::now()), monotonic: millis(self.began.elapsed()) }
    }

    async fn sleep(&self, duration: Millis) {
        sleep(Duration::from_millis(duration)).await;
    }

    fn random(&self) -> u64 {
        member::random::random()
    }

    fn leads(&self) -> bool {
        self.handle.published().role == RoleKind::Leader
    }

    async fn confirm(&self) -> bool {
        self.handle.published().leader.is_some() && self.handle.read_index().await.is_ok()
    }

    async fn capture(&self) -> Option<Capture> {
        self.handle.capture().await.ok()
    }

    fn can_name(&self) -> bool {
        self.handle.all_support(Capability::Histories)
    }

    async fn name_history(&self, before: Option<HistoryId>, after: HistoryId) {
        // The next observation shows the outcome.
        drop(self.handle.propose(Command::NameHistory { before, after }).await);
    }

    async fn next_request(&self, leads: bool) -> Option<Request> {
        let next = async {
            match self.requests.lock().await.recv().await {
                Some(request) => request,
                None => pending().await,
            }
        };
        let changed = async {
            while self.leads() == leads {
                sleep(ROLE_INTERVAL).await;
            }
        };
        tokio::select! {
            request = next => Some(request),
            () = changed => None,
        }
    }

    fn answer(&self, number: u64, outcome: Outcome) {
        if let Some(waiting) = self.waiting.lock().remove(&number) {
            // The caller may have stopped waiting.
            drop(waiting.send(outcome));
        }
    }

    fn publish(&self, status: &Status) {
        self.status.lock().clone_from(status);
    }
}
