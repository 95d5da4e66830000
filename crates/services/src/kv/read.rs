//! Reads ranges of keys, as one response or in parts.

use std::sync::Arc;

use etcd_api::etcdserverpb as api;
use member::{Reuse, refused};
use mvcc::{KeyRange, RecentViews, View};
use replica::Published;
use store::Range;
use tonic::{Request, Status};
use transport::Reply;

use super::fetch::{BATCH_LEN, Fetch};
use super::pages::{self, Pages, Parts};
use super::unary::Origin;
use super::{Consistency, KvService};
use crate::admission::{Learner, WhileServing};
use crate::answer::{
    self, Ahead, ListMemory, Long, VERSIONS_AT_ONCE, is_in_key_order, limit_of, outgrown,
    past_revision, range_effort, range_reuse, sorts_cold,
};
use crate::authentication::Sender;
use crate::call::Metadata;
use crate::convert::{self, Header, KeyForm, Loaded, RangeAnswer};

/// The stream of responses of `RangeStream`.
pub(super) type PageStream = WhileServing<Parts>;

impl KvService {
    /// Returns the state for a read with the given consistency, once there are `bytes` of memory
    /// for the versions that it lists.
    pub(super) async fn state(
        &self,
        published: Arc<Published>,
        consistency: Consistency,
        bytes: usize,
    ) -> Result<(Arc<Published>, ListMemory), Status> {
        let handle = self.admission.handle();
        drop(published);
        let published = match consistency {
            Consistency::Serializable => self.admission.own_state().await?,
            Consistency::Linearizable => {
                if let Some(follower) = self.admission.forwarder() {
                    Box::pin(follower.read_like_source()).await?;
                }
                self.admission.read_index().await?
            }
        };
        if ListMemory::is_free(bytes) {
            return Ok((published, ListMemory::NONE.for_read()));
        }
        drop(published);
        let memory = Box::pin(ListMemory::reserve(bytes)).await?.for_read();
        let published = handle.published();
        self.admission.check_data(&published).map(|()| (published, memory))
    }

    pub(super) async fn read(
        &self,
        Origin { sender, metadata }: &Origin<impl Metadata>,
        request: api::RangeRequest,
    ) -> Result<Reply, Status> {
        let learner = if request.serializable { Learner::Serves } else { Learner::Refuses };
        let published = self.admission.admit_own(metadata, learner).await?;
        self.admission.check_data(&published)?;
        let consistency = Consistency::of(request.serializable);
        let range = convert::range(request)?;
        let bytes = listed_len(&published.view, &range) * store::listed_bytes(&published.view);
        let (published, memory) = self.state(published, consistency, bytes).await?;
        self.admission.check_read(&published, sender, &range.key, &range.range_end)?;
        let view = &published.view;
        let recent = self.recent(view, &range);
        let answer = if is_slow(view, recent.as_ref(), &range) {
            Box::pin(self.read_much(published, memory, recent, range)).await?
        } else {
            let found = store::range(view, recent.as_ref(), &range).map_err(refused)?;
            self.remember(view, recent.is_some(), found.more);
            let answer = answer_of(self.admission.header(&published), &range, found);
            drop(published);
            let is_short = answer.encoded_len() <= transport::UNRESERVED_BYTES_MAX;
            match if is_short { Loaded::check(answer) } else { Err(answer) } {
                Ok(loaded) => memory.reply(loaded),
                Err(answer) => {
                    let handle = self.admission.handle();
                    Box::pin(answer::of_parts(handle, memory, answer.into(), range_reuse(&range)))
                        .await?
                }
            }
        };
        self.metrics.member.mvcc.ranges.increment();
        Ok(answer)
    }

    /// Returns the remembered views for the revision of a range if it is in the past. They make
    /// counting fast.
    fn recent(&self, view: &View, range: &Range) -> Option<RecentViews> {
        past_revision(view, range)
            .map(|past| self.admission.handle().pagination_cache().excerpt(past))
    }

    /// Remembers a view from which the client is likely to read the next page.
    fn remember(&self, view: &View, is_past: bool, more: bool) {
        if more && !is_past {
            self.admission.handle().pagination_cache().push(view);
        }
    }

    /// Answers a range that takes long to read.
    async fn read_much(
        &self,
        published: Arc<Published>,
        memory: ListMemory,
        recent: Option<RecentViews>,
        range: Range,
    ) -> Result<Reply, Status> {
        let (is_past, header) = (recent.is_some(), self.admission.header(&published));
        let view = published.view.clone();

        let work = move || prepare(view, recent.as_ref(), range, header).map(|it| (it, memory));
        let ((long, more), memory) =
            self.admission.handle().bulk().run(work).await.map_err(refused)??;
        self.remember(&published.view, is_past, more);
        drop(published);
        long.answer(self.admission.handle(), memory).await
    }

    pub(super) async fn read_pages(
        &self,
        request: Request<api::RangeRequest>,
    ) -> Result<PageStream, Status> {
        let sender = Sender::of(&request);
        let metadata = request.metadata().clone();
        // The only stream that a learner serves is a snapshot.
        let published = self.admission.admit(&metadata, Learner::Refuses).await?;
        let request = request.into_inner();
        let consistency = Consistency::of(request.serializable);
        let range = convert::range(request)?;
        pages::check(&range)?;
        let bytes = listed_len(&published.view, &range) * store::listed_bytes(&published.view);
        let (published, memory) = self.state(published, consistency, bytes).await?;
        self.admission.check_read(&published, &sender, &range.key, &range.range_end)?;
        let first = pages::first(&range);
        let view = published.view.clone();
        let recent = self.recent(&view, &first);
        let is_slow = is_slow(&view, recent.as_ref(), &first);
        let read = move || store::range(&view, recent.as_ref(), &first).map_err(refused);
        let handle = self.admission.handle();
        let first = if is_slow { handle.bulk().run(read).await.map_err(refused)? } else { read() }?;
        self.metrics.member.mvcc.ranges.increment();
        let header = self.admission.header(&published);
        let pages = Pages::new(&range, &first, header, self.limits.request_bytes_max);
        let (source, mut end) =
            (pages.source(range, &published, first), Box::pin(outgrown(handle)));
        drop(published);
        let versions = Ahead::open(handle.readers(), source, memory, &mut end).await?;
        Ok(self.admission.while_serving(&metadata, Parts::new(pages, versions, end)))
    }
}

/// Returns how many versions the response to a range holds at a time.
fn listed_len(view: &View, range: &Range) -> usize {
    if range.range_end.is_empty() || range.count_only {
        return 1;
    }
    let keys = KeyRange::of_request(&range.key, &range.range_end);
    let limit = limit_of(range).filter(|_| range.target != store::Target::Value);
    let len = view.versions_read(keys, past_revision(view, range)).min(limit.unwrap_or(usize::MAX));
    if VERSIONS_AT_ONCE < len && is_fetched(view, range) { BATCH_LEN } else { len }
}

/// Returns whether a range must be read on another thread than that of its client.
fn is_slow(view: &View, recent: Option<&RecentViews>, range: &Range) -> bool {
    sorts_cold(view, range) || VERSIONS_AT_ONCE < range_effort(view, recent, range)
}

/// Returns whether the versions of a range are read while they are sent, and not all before.
fn is_fetched(view: &View, range: &Range) -> bool {
    let is_page = limit_of(range).is_some_and(|limit| limit <= VERSIONS_AT_ONCE);
    let is_now = past_revision(view, range).is_none();
    range.target == store::Target::Key
        && is_in_key_order(range)
        && (is_now || (range.order != store::Order::Descending && !is_page))
}

fn answer_of(header: Header, range: &Range, found: store::RangeAnswer) -> RangeAnswer {
    RangeAnswer {
        header: Some(header),
        versions: found.versions,
        form: KeyForm::of(range.keys_only, range.target),
        more: found.more,
        count: found.count.cast_unsigned(),
    }
}

/// Computes the length of a response, and whether its limit omits keys. If its versions can be read
/// again in key order, they are not held in memory until they are sent.
fn prepare(
    view: View,
    recent: Option<&RecentViews>,
    range: Range,
    header: Header,
) -> Result<(Long, bool), Status> {
    if !is_fetched(&view, &range) {
        let found = store::range(&view, recent, &range).map_err(refused)?;
        let more = found.more;
        return Ok((Long::of(answer_of(header, &range, found).into(), Reuse::Unlikely), more));
    }
    let counted = store::range(&view, recent, &Range { count_only: true, ..range.clone() });
    let counted = counted.map_err(refused)?;
    let count = usize::try_from(counted.count).unwrap_or(usize::MAX);
    let limit = limit_of(&range);
    let versions_len = if range.count_only { 0 } else { limit.map_or(count, |max| count.min(max)) };
    let more = !range.count_only && versions_len < count;
    let answer = RangeAnswer { more, ..answer_of(header, &range, counted) };
    let (form, fetch) = (answer.form, Fetch::new(view, range, versions_len));
    let (len, pieces) = answer.with_other_versions(versions_len, fetch.fields_len(form, count));
    Ok((Long { len, pieces, source: fetch.into_source(form), pinned_bytes: 0 }, more))
}
