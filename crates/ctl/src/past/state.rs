//! Reads a state in pages: from the members at one revision, or from an archive.

use std::collections::VecDeque;

use anyhow::{Result, anyhow, bail, ensure};
use bytes::Bytes;
use etcd_api::Refusal;
use etcd_api::etcdserverpb::kv_client::KvClient;
use etcd_api::etcdserverpb::{RangeRequest, RangeResponse};
use etcd_api::mvccpb::KeyValue;
use tonic::{Code, Status};
use undo::{Page, Pair, Selection, Span, State};

use super::archive::{Archive, Stored};
use super::events;
use crate::client::retry::Effect;
use crate::client::{Client, rpc};

/// Number of keys in the first page, when nothing is known about their size.
const FIRST_KEYS: usize = 8;

/// Maximum number of keys in a page.
const PAGE_KEYS_MAX: usize = 1_000;

/// What a listed key takes besides its own bytes.
const LISTED_KEY_BYTES: usize = 24;

/// Size that pages should have, in bytes.
const PAGE_BYTES: usize = 4 << 20;

/// Size above which an answer with several keys is dropped, and fewer are asked for.
pub(super) const ANSWER_BYTES_MAX: usize = 16 << 20;

/// The keys of a cluster at one revision.
///
/// etcd counts all keys of a range whatever the limit is, and so do our members at an earlier
/// revision. A long range is therefore listed without values first, to give each page a near end.
pub(crate) struct Members {
    client: Client,
    /// 0 for the latest at each read.
    pub(crate) revision: i64,
    /// Number of keys to ask for.
    limit: usize,
    /// Keys at which the next pages end.
    ends: VecDeque<Bytes>,
    /// Size that a list without values should have, in bytes.
    list_bytes: usize,
}

/// The earlier state of a command.
pub(crate) enum Earlier {
    Members(Box<Members>),
    Stored(Box<dyn Stored>),
}

pub(crate) fn pair(KeyValue { key, value, mod_revision, lease, .. }: KeyValue) -> Pair {
    Pair { key, value, revision: mod_revision, lease: (lease != 0).then_some(lease) }
}

pub(crate) fn is_refusal(error: &anyhow::Error, refusal: Refusal) -> bool {
    error.downcast_ref().is_some_and(|status: &Status| status.message().starts_with(refusal.text()))
}

/// Returns whether a request or its answer exceeds a limit. etcd has no codes of their own for it.
pub(super) fn is_too_large(error: &anyhow::Error) -> bool {
    let texts = ["too large", "too many operations", "larger than max"];
    error.downcast_ref().is_some_and(|status: &Status| {
        status.code() != Code::Unavailable && texts.iter().any(|it| status.message().contains(it))
    })
}

impl Members {
    /// Reads whatever is the latest at each page.
    pub(super) fn latest(client: &Client) -> Members {
        Members {
            client: client.clone(),
            revision: 0,
            limit: FIRST_KEYS,
            ends: VecDeque::new(),
            list_bytes: PAGE_BYTES / 2,
        }
    }

    /// Reads the present revision. Asks for it with a selected key, which the user may read.
    pub(crate) async fn now(client: &mut Client, selection: &Selection) -> Result<Members> {
        let key = selection.spans()[0].start.clone();
        let request = RangeRequest { key, count_only: true, ..RangeRequest::default() };
        let revision =
            rpc!(client, Read, KvClient.range(request))?.header.unwrap_or_default().revision;
        Ok(Members { revision, ..Members::latest(client) })
    }

    async fn read(&mut self, span: &Span, request: RangeRequest) -> Result<RangeResponse> {
        let (key, range_end) = (span.start.clone(), span.range_end());
        let mut request = RangeRequest { key, range_end, revision: self.revision, ..request };
        loop {
            let bytes_max = if request.limit == 1 { usize::MAX } else { ANSWER_BYTES_MAX };
            let send = async |channel, origin| {
                let mut service =
                    KvClient::with_origin(channel, origin).max_decoding_message_size(bytes_max);
                Ok(service.range(Effect::Read.request(request.clone())).await?.into_inner())
            };
            match self.client.call(Effect::Read, send).await {
                Err(error) if is_too_large(&error) && request.limit > 1 => {
                    request.limit = (request.limit / 10).max(1);
                }
                Err(error) if is_refusal(&error, Refusal::Compacted) => {
                    let oldest = events::oldest(&mut self.client, &span.start).await?;
                    return Err(anyhow!(
                        "revision {} is compacted, and the oldest one is {oldest}: to read an \
                         earlier state, run `holdfast` with --backup-url or --snapshot-file",
                        self.revision
                    ));
                }
                answer => return answer,
            }
        }
    }
}

impl State for Members {
    type Error = anyhow::Error;

    async fn page(&mut self, span: &Span) -> Result<Page> {
        self.ends.retain(|end| span.start < end && span.contains(end));
        let near = self.ends.front().cloned();
        let part = Span { start: span.start.clone(), end: near.clone().or(span.end.clone()) };
        let request = RangeRequest { limit: self.limit.try_into()?, ..RangeRequest::default() };
        let RangeResponse { kvs, more, count, .. } = self.read(&part, request).await?;
        let fitting = |bytes: usize, size: fn(&KeyValue) -> usize| {
            (bytes * kvs.len() / kvs.iter().map(size).sum::<usize>().max(1)).max(1)
        };
        if !kvs.is_empty() {
            let fitting = fitting(PAGE_BYTES, |it| it.key.len() + it.value.len());
            self.limit = fitting.min(4 * self.limit).min(PAGE_KEYS_MAX);
        }
        if near.is_none() && 4 * PAGE_KEYS_MAX < usize::try_from(count)? {
            let limit =
                fitting(self.list_bytes, |it| it.key.len() + LISTED_KEY_BYTES).try_into()?;
            let request = RangeRequest { limit, keys_only: true, ..RangeRequest::default() };
            let listed = self.read(span, request).await?.kvs;
            let ends = listed.chunks(PAGE_KEYS_MAX).filter_map(<[_]>::last);
            self.ends = ends.filter_map(|last| Span::of_key(&last.key).end).collect();
        }
        let next = kvs.last().filter(|_| more).map_or(near, |last| Span::of_key(&last.key).end);
        Ok(Page { pairs: kvs.into_iter().map(pair).collect(), next })
    }
}

impl Earlier {
    /// Returns the state that a command compares with the cluster.
    pub(crate) async fn open(
        client: &mut Client,
        selection: &Selection,
        (revision, archive): (Option<i64>, Option<&dyn Archive>),
    ) -> Result<Earlier> {
        // This also finds a wrong address or a missing permission before a long download.
        let now = Members::now(client, selection).await?;
        match (revision, archive) {
            (_, Some(archive)) if revision.is_some() || archive.has_moment() => {
                Ok(Earlier::Stored(archive.open(revision, Some(client)).await?))
            }
            (_, Some(_)) => {
                bail!("the point in time is missing: give --time, --revision or --snapshot")
            }
            (None, None) => {
                bail!("the point in time is missing: give --revision, which `history` shows")
            }
            (Some(revision), None) => {
                let latest = now.revision;
                ensure!(
                    revision <= latest,
                    "revision {revision} is in the future: the latest one is {latest}"
                );
                Ok(Earlier::Members(Box::new(Members {
                    revision,
                    list_bytes: 3 * PAGE_BYTES,
                    ..now
                })))
            }
        }
    }

    pub(crate) fn revision(&self) -> i64 {
        match self {
            Earlier::Members(members) => members.revision,
            Earlier::Stored(stored) => stored.revision(),
        }
    }

    /// Returns what a user must know before it replaces the keys of a cluster.
    pub(super) fn caveat(&self) -> Option<&'static str> {
        match self {
            Earlier::Members(_) => None,
            Earlier::Stored(stored) => stored.caveat(),
        }
    }

    /// Names its moment, to follow the words "as of".
    pub(crate) fn moment(&self) -> String {
        match self {
            Earlier::Members(members) => format!("revision {}", members.revision),
            Earlier::Stored(stored) => stored.moment(),
        }
    }
}

impl State for Earlier {
    type Error = anyhow::Error;

    async fn page(&mut self, span: &Span) -> Result<Page> {
        match self {
            Earlier::Members(members) => members.page(span).await,
            Earlier::Stored(stored) => stored.page(span),
        }
    }
}
