//! Sends the writes of a plan to the members.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use bytes::Bytes;
use etcd_api::Refusal;
use etcd_api::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use etcd_api::etcdserverpb::kv_client::KvClient;
use etcd_api::etcdserverpb::request_op::Request;
use etcd_api::etcdserverpb::response_op::Response;
use etcd_api::etcdserverpb::{
    Compare, DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, ResponseOp, TxnRequest,
    TxnResponse,
};
use undo::{Change, Cluster, Outcome, Pair};

use super::interruption::Interruption;
use super::state::{ANSWER_BYTES_MAX, is_refusal, is_too_large, pair};
use crate::client::retry::Effect;
use crate::client::{Client, PAUSE, rpc};
use crate::failure::UnknownOutcome;
use crate::progress::Counter;
use crate::quoting::key_text;

/// The members, for several calls at a time.
pub(crate) struct Target {
    /// Each call takes a copy, which shares the connection.
    client: RefCell<Client>,
    /// Maximum number of keys that are read at once.
    reads_max: Cell<usize>,
    pub(crate) counter: Counter,
    /// `None` while the members are only read.
    pub(super) interruption: Option<Interruption>,
}

fn operation(request: Request) -> RequestOp {
    RequestOp { request: Some(request) }
}

impl Target {
    pub(crate) fn new(client: &Client, counter: Counter) -> Target {
        Target {
            client: client.clone().into(),
            reads_max: usize::MAX.into(),
            counter,
            interruption: None,
        }
    }

    async fn transact(&self, effect: Effect, request: TxnRequest) -> Result<TxnResponse> {
        if let Some(interruption) = &self.interruption {
            interruption.check()?;
        }
        let bytes_max = if request.success.len() == 1 { usize::MAX } else { ANSWER_BYTES_MAX };
        let send = async |channel, origin| {
            let mut service =
                KvClient::with_origin(channel, origin).max_decoding_message_size(bytes_max);
            Ok(service.txn(effect.request(request.clone())).await?.into_inner())
        };
        let mut client = self.client.borrow().clone();
        let answer = client.call(effect, send).await;
        if answer.as_ref().is_err_and(anyhow::Error::is::<UnknownOutcome>) {
            client.move_on();
        }
        self.client.replace(client);
        answer
    }

    /// Writes a value that fits only into a plain put. So the comparison comes just before it.
    async fn put_plainly(&self, change: &Change, value: Bytes) -> Result<Outcome<anyhow::Error>> {
        let now = self.read(std::slice::from_ref(&change.key)).await?.remove(0);
        if now.map_or(0, |now| now.revision) != change.seen {
            return Ok(Outcome::Conflict);
        }
        let request = PutRequest { key: change.key.clone(), value, ..PutRequest::default() };
        let mut client = self.client.borrow().clone();
        match rpc!(client, Write, KvClient.put(request)) {
            Ok(answer) => Ok(Outcome::Written(answer.header.unwrap_or_default().revision)),
            Err(error) if error.is::<UnknownOutcome>() => Ok(Outcome::Unknown(error)),
            Err(error) => {
                Err(error).context(format!("{:.200} cannot be put", key_text(&change.key)))
            }
        }
    }
}

impl Cluster for Target {
    type Error = anyhow::Error;

    async fn read(&self, keys: &[Bytes]) -> Result<Vec<Option<Pair>>> {
        let get = |key: &Bytes| {
            operation(Request::RequestRange(RangeRequest {
                key: key.clone(),
                ..Default::default()
            }))
        };
        let found = |answer: ResponseOp| match answer.response {
            Some(Response::ResponseRange(mut found)) => Ok(found.kvs.pop().map(pair)),
            _ => bail!("the answer to a read is of another kind"),
        };
        loop {
            let len = keys.len().min(self.reads_max.get());
            let success = keys[..len].iter().map(get).collect();
            match self.transact(Effect::Read, TxnRequest { success, ..Default::default() }).await {
                Err(error) if is_too_large(&error) && len > 1 => self.reads_max.set(len / 2),
                answer => {
                    let answers = answer?.responses;
                    ensure!(answers.len() == len, "the member has not answered all reads");
                    return answers.into_iter().map(found).collect();
                }
            }
        }
    }

    async fn write(&self, changes: &[Change]) -> Result<Outcome<anyhow::Error>> {
        let compare = changes.iter().map(|change| Compare {
            result: CompareResult::Equal.into(),
            target: CompareTarget::Mod.into(),
            key: change.key.clone(),
            target_union: Some(TargetUnion::ModRevision(change.seen)),
            ..Compare::default()
        });
        let success = changes.iter().cloned().map(|Change { key, value, .. }| match value {
            Some(value) => Request::RequestPut(PutRequest { key, value, ..Default::default() }),
            None => Request::RequestDeleteRange(DeleteRangeRequest { key, ..Default::default() }),
        });
        let compare = compare.collect();
        let success = success.map(operation).collect();
        let request = TxnRequest { compare, success, failure: Vec::new() };
        match (self.transact(Effect::Write, request).await, changes) {
            (Ok(answer), _) if answer.succeeded => {
                self.counter.advance(changes.len());
                Ok(Outcome::Written(answer.header.unwrap_or_default().revision))
            }
            (Ok(_), _) => Ok(Outcome::Conflict),
            (Err(error), _)
                if error.is::<UnknownOutcome>() || is_refusal(&error, Refusal::TooManyRequests) =>
            {
                self.sleep(5 * PAUSE).await;
                Ok(Outcome::Unknown(error))
            }
            (Err(error), _) if !is_too_large(&error) => Err(error),
            (Err(_), [change @ Change { value: Some(value), .. }]) => {
                self.put_plainly(change, value.clone()).await
            }
            (Err(error), _) => Ok(Outcome::TooLarge(error)),
        }
    }

    async fn sleep(&self, duration: Duration) {
        match &self.interruption {
            Some(interruption) => interruption.sleep(duration).await,
            None => tokio::time::sleep(duration).await,
        }
    }
}
