//! The gRPC service `Admission` of `proto/holdfast`, before this member has joined a cluster.

mod admitted;

use std::collections::BTreeSet;
use std::sync::Arc;

use backup::lost::{LostBackups, LostCluster};
use etcd_api::holdfast::admission_server::Admission;
use etcd_api::holdfast::{
    FormRequest, FormResponse, LatestBackupRequest, LatestBackupResponse, RecoverRequest,
    RecoverResponse, RetireRequest, RetireResponse, StateRequest, StateResponse,
};
use parking_lot::Mutex;
use settings::{InitialCluster, escaped};
use tokio::sync::{mpsc, oneshot};
use tonic::{Request, Response, Status};

pub(crate) use admitted::{Admitted, Decisions};

/// An order to found a cluster, and the channel for its outcome.
pub(crate) struct Order {
    pub(crate) request: FormRequest,
    pub(crate) outcome: oneshot::Sender<Result<FormResponse, Status>>,
}

/// What a member without data does.
struct Activity {
    /// What it is waiting for, for people.
    why: String,
    is_restoring: bool,
}

/// The service while the member waits for admission.
#[derive(Clone)]
pub(crate) struct Awaiting {
    doing: Arc<Mutex<Activity>>,
    orders: mpsc::Sender<Order>,
    backups: Arc<LostBackups>,
}

/// The receiving end of the orders, for the task that finds out the member's ID.
pub(crate) struct FormRequests {
    doing: Arc<Mutex<Activity>>,
    orders: mpsc::Receiver<Order>,
}

/// Creates the service and the receiver of its orders.
pub(crate) fn awaiting(backups: LostBackups) -> (Awaiting, FormRequests) {
    let why = "waiting for an answer from its peers".to_owned();
    let doing = Arc::new(Mutex::new(Activity { why, is_restoring: false }));
    let (sender, orders) = mpsc::channel(1);
    (
        Awaiting { doing: doing.clone(), orders: sender, backups: Arc::new(backups) },
        FormRequests { doing, orders },
    )
}

impl FormRequests {
    /// Sets what the member is waiting for. Returns whether that has changed.
    pub(crate) fn wait_for(&self, why: &str) -> bool {
        let mut doing = self.doing.lock();
        let why = escaped(why);
        let is_news = doing.why != why;
        *doing = Activity { why: why.into_owned(), is_restoring: false };
        is_news
    }

    /// Says that the member restores a backup.
    pub(crate) fn restore(&self) {
        *self.doing.lock() = Activity { why: "restoring a backup".to_owned(), is_restoring: true };
    }

    /// Waits for an order.
    pub(crate) async fn next(&mut self) -> Order {
        match self.orders.recv().await {
            Some(order) => order,
            // The service was dropped, so no order can arrive.
            None => std::future::pending().await,
        }
    }
}

#[tonic::async_trait]
impl Admission for Awaiting {
    async fn state(
        &self,
        _request: Request<StateRequest>,
    ) -> Result<Response<StateResponse>, Status> {
        let Activity { why, is_restoring } = &*self.doing.lock();
        let awaiting = why.clone();
        let is_restoring = *is_restoring;
        Ok(Response::new(StateResponse { awaiting, is_restoring, ..StateResponse::default() }))
    }

    async fn form(&self, request: Request<FormRequest>) -> Result<Response<FormResponse>, Status> {
        let gone =
            |_| Status::unavailable("the member was admitted meanwhile or is stopping: try again");
        let (outcome, answer) = oneshot::channel();
        let order = Order { request: request.into_inner(), outcome };
        self.orders.send(order).await.map_err(|_| gone(()))?;
        answer.await.map_err(|_| gone(()))?.map(Response::new)
    }

    async fn latest_backup(
        &self,
        request: Request<LatestBackupRequest>,
    ) -> Result<Response<LatestBackupResponse>, Status> {
        let lost = LostCluster { cluster_id: request.get_ref().cluster_id, history: None };
        self.backups.latest(lost).await.map(Response::new)
    }

    async fn recover(
        &self,
        _request: Request<RecoverRequest>,
    ) -> Result<Response<RecoverResponse>, Status> {
        Err(Status::failed_precondition("holdfast: this member has no data to recover"))
    }

    /// Does nothing: this member has no membership any more.
    async fn retire(
        &self,
        _request: Request<RetireRequest>,
    ) -> Result<Response<RetireResponse>, Status> {
        Ok(Response::new(RetireResponse {}))
    }
}

/// Returns the members that an order names.
///
/// # Errors
///
/// If it names no member, the same member twice, or a member without addresses.
pub(crate) fn first_members(request: &FormRequest) -> Result<InitialCluster, Status> {
    let mut names = BTreeSet::new();
    let mut text = String::new();
    for member in &request.members {
        let is_plain = !member.name.is_empty() && !member.name.contains(['=', ',']);
        if !is_plain || !names.insert(&member.name) || member.peer_urls.is_empty() {
            return Err(Status::invalid_argument(format!(
                "each member needs a unique name without `=` and `,`, and peer URLs: {:?} has {:?}",
                member.name, member.peer_urls
            )));
        }
        for url in &member.peer_urls {
            text.push_str(&format!("{}={url},", member.name));
        }
    }
    if names.is_empty() {
        return Err(Status::invalid_argument("the list of members is empty: give at least one"));
    }
    InitialCluster::parse(&text).map_err(|error| {
        let error = error.to_string();
        Status::invalid_argument(format!("the list of members {}", escaped(&error)))
    })
}
