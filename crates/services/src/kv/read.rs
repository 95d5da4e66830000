//! Reads ranges of keys, as one response or in parts.

use std::sync::Arc;

use etcd_api::{Encode, Encoded, etcdserverpb as api};
use member::refused;
use mvcc::{RecentViews, View};
use replica::Published;
use store::{Range, Rejection};
use tonic::{Request, Status};

use super::fetch::Fetch;
use super::pages::{self, Pages, Parts};
use super::{Consistency, KvService};
use crate::admission::{Learner, UntilLeaderLost};
use crate::answer::{
    self, Answer, VERSIONS_AT_ONCE, WHOLE_BYTES_MAX, is_in_key_order, past_revision, range_effort,
};
use crate::authentication::Sender;
use crate::convert::{self, Header, KeyForm, RangeAnswer, fields_len};

/// The stream of responses of `RangeStream`.
pub(super) type PageStream = UntilLeaderLost<Parts>;

/// A response with many versions, whose length is known but which is not encoded yet.
struct Prepared {
    len: usize,
    pieces: convert::Pieces,
    held_bytes: usize,
    more: bool,
}

impl KvService {
    /// Returns the state for a read with the given consistency.
    pub(super) async fn state(
        &self,
        published: Arc<Published>,
        consistency: Consistency,
    ) -> Result<Arc<Published>, Status> {
        match consistency {
            Consistency::Serializable => Ok(published),
            Consistency::Linearizable => {
                drop(published);
                if let Some(follower) = self.admission.forwarder() {
                    Box::pin(follower.read_like_source()).await?;
                }
                self.admission.handle().read_index().await.map_err(refused)
            }
        }
    }

    pub(super) async fn read(&self, request: Request<api::RangeRequest>) -> Result<Answer, Status> {
        let sender = Sender::of(&request);
        let (published, request) = self.admit_range(request).await?;
        let consistency = Consistency::of(request.serializable);
        let range = convert::range(request)?;
        let published = self.state(published, consistency).await?;
        self.admission.check_read(&published, &sender, &range.key, &range.range_end)?;
        let view = &published.view;
        let recent = self.recent(view, &range);
        let header = self.admission.header(&published);
        let answer = if range_effort(view, recent.as_ref(), &range) > VERSIONS_AT_ONCE {
            Box::pin(self.read_much(view.clone(), recent, range, header)).await?
        } else {
            let found = store::range(view, recent.as_ref(), &range).map_err(refused)?;
            self.remember(view, recent.is_some(), found.more);
            let answer = answer_of(header, &range, found);
            if answer.encoded_len() <= WHOLE_BYTES_MAX {
                Answer::Whole(Encoded::new(answer))
            } else {
                answer::make(self.admission.handle(), 0, || Ok(answer.into())).await?
            }
        };
        self.metrics.member.mvcc.ranges.increment();
        Ok(answer)
    }

    async fn admit_range(
        &self,
        request: Request<api::RangeRequest>,
    ) -> Result<(Arc<Published>, api::RangeRequest), Status> {
        let is_served = request.get_ref().serializable;
        let learner = if is_served { Learner::Serves } else { Learner::Refuses };
        let published = self.admission.admit(request.metadata(), learner).await?;
        Ok((published, request.into_inner()))
    }

    /// Returns the remembered views for the revision of a range if it is in the past. They make
    /// counting fast.
    fn recent(&self, view: &View, range: &Range) -> Option<RecentViews> {
        past_revision(view, range).map(|past| self.admission.handle().remembered().excerpt(past))
    }

    /// Remembers a view from which the client is likely to read the next page.
    fn remember(&self, view: &View, is_past: bool, more: bool) {
        if more && !is_past {
            self.admission.handle().remembered().push(view);
        }
    }

    /// Answers a range with many versions.
    async fn read_much(
        &self,
        view: View,
        recent: Option<RecentViews>,
        range: Range,
        header: Header,
    ) -> Result<Answer, Status> {
        let is_past = recent.is_some();
        let from = view.clone();
        let work = move || prepare(from, recent.as_ref(), range, header);
        let prepared = self.admission.handle().bulk().run(work).await.map_err(refused)?;
        let Prepared { len, pieces, held_bytes, more } = prepared.map_err(refused)?;
        self.remember(&view, is_past, more);
        drop(view);
        answer::in_pieces(self.admission.handle(), len, pieces, held_bytes).await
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
        let published = self.state(published, consistency).await?;
        self.admission.check_read(&published, &sender, &range.key, &range.range_end)?;
        let first = pages::first(&range, &published);
        let view = published.view.clone();
        let recent = self.recent(&view, &first);
        let effort = range_effort(&view, recent.as_ref(), &first);
        let read = move || store::range(&view, recent.as_ref(), &first);
        let handle = self.admission.handle();
        let first = if effort <= VERSIONS_AT_ONCE {
            read()
        } else {
            handle.bulk().run(read).await.map_err(refused)?
        };
        let first = first.map_err(refused)?;
        self.metrics.member.mvcc.ranges.increment();
        let header = self.admission.header(&published);
        let pages = Pages::new(range, &published, first, header, self.limits.request_bytes_max);
        Ok(self.admission.until_leader_lost(&metadata, Parts::new(pages)))
    }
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

/// Computes the length of a response. If its versions can be read again in key order, they are not
/// held in memory until they are sent.
fn prepare(
    view: View,
    recent: Option<&RecentViews>,
    range: Range,
    header: Header,
) -> Result<Prepared, Rejection> {
    if recent.is_some() || range.target != store::Target::Key || !is_in_key_order(&range) {
        let found = store::range(&view, recent, &range)?;
        let more = found.more;
        let held_bytes = found.versions.len() * size_of::<mvcc::Version>();
        let parts = convert::Parts::from(answer_of(header, &range, found));
        return Ok(Prepared {
            len: parts.encoded_len(),
            pieces: parts.into_pieces(),
            held_bytes,
            more,
        });
    }
    let found = store::range(&view, None, &range)?;
    let form = KeyForm::of(range.keys_only, range.target);
    let fields_len = fields_len(form, &found.versions);
    let (more, versions_len) = (found.more, found.versions.len());
    let answer = RangeAnswer {
        header: Some(header),
        versions: Vec::new(),
        form,
        more,
        count: found.count.cast_unsigned(),
    };
    let (len, pieces) = answer.fetch(fields_len, Fetch::new(view, range, versions_len));
    Ok(Prepared { len, pieces, held_bytes: 0, more })
}
