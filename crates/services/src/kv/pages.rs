//! A range in parts, all at the same revision.
//!
//! The first part has ten keys. Each further part has as many keys as the previous one, twice or
//! half as many, so that its size approaches the maximum request size or [`PART_BYTES_MAX`],
//! whichever is smaller. A part ends early at [`TAKEN_BYTES_MAX`].

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use etcd_api::Encoded;
use member::Reuse;

use replica::Published;
use store::{Order, Range, RangeAnswer as Found, Target};
use tokio_stream::Stream;
use tonic::Status;
use transport::expiring::Expiring;

use super::fetch::Fetch;
use crate::answer::{Ahead, Source, held_bytes};
use crate::convert::{Header, KeyForm, Listed, Loaded, Part, RangeAnswer};

/// Number of keys in the first part.
const FIRST_KEYS: u64 = 10;

/// Upper limit for the target size of a part, in bytes, so that other calls are served between two
/// parts.
pub(super) const PART_BYTES_MAX: usize = 64 * 1024;

/// Size at which a part ends with fewer keys than planned, in bytes. Large values may follow
/// thousands of small ones.
const TAKEN_BYTES_MAX: usize = 4 * PART_BYTES_MAX;

/// The parts of one range. Each is read when it is needed.
#[derive(Debug)]
pub(super) struct Pages {
    /// The versions of the next part, so far.
    taken: Vec<Loaded<Listed>>,
    taken_bytes: usize,
    /// The header of the last part.
    header: Header,
    form: KeyForm,
    /// Number of keys in the range.
    count: u64,
    /// Number of keys to send.
    wanted: u64,
    /// Number of keys sent so far.
    sent: u64,
    /// Maximum number of keys in the next part.
    next_keys: u64,
    /// Target size of a part, in bytes.
    part_bytes: usize,
    state: State,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// There are keys to send.
    Sending,
    /// The last part was returned.
    Finished,
}

/// Refuses ranges that cannot be sent in parts.
pub(super) fn check(range: &Range) -> Result<(), Status> {
    let is_in_order = match (range.order, range.target) {
        (Order::None, _) | (Order::Ascending, Target::Key) => true,
        (Order::Ascending | Order::Descending, _) => false,
    };
    if !is_in_order {
        return Err(Status::unimplemented("RangeStream does not support custom sort orders"));
    }
    let bounds = [
        range.mod_revision_min,
        range.mod_revision_max,
        range.create_revision_min,
        range.create_revision_max,
    ];
    if bounds != [0; 4] {
        return Err(Status::unimplemented("RangeStream does not support revision filters"));
    }
    Ok(())
}

/// Returns the range to read before the first part: only the number of keys if the parts can be
/// read one by one, otherwise all keys.
pub(super) fn first(range: &Range) -> Range {
    let count_only = range.count_only || is_read_on(range);
    Range { order: Order::None, count_only, ..range.clone() }
}

/// Returns whether each part can be read when it is needed, starting where the previous one ended.
fn is_read_on(range: &Range) -> bool {
    // A range without an order is still sorted by its target, as in a normal range request.
    range.target == Target::Key
}

impl Pages {
    /// Creates the parts. `first` is the answer to the range that the function of this name
    /// returned.
    pub(super) fn new(range: &Range, first: &Found, header: Header, part_bytes: usize) -> Pages {
        let count = first.count.cast_unsigned();
        let limit = u64::try_from(range.limit).ok().filter(|limit| *limit != 0);
        let wanted = if range.count_only { 0 } else { limit.map_or(count, |max| count.min(max)) };
        let form = if range.keys_only { KeyForm::KeyOnly } else { KeyForm::Whole };
        Pages {
            taken: Vec::new(),
            taken_bytes: 0,
            header,
            form,
            count,
            wanted,
            sent: 0,
            next_keys: FIRST_KEYS,
            part_bytes: part_bytes.min(PART_BYTES_MAX),
            state: State::Sending,
        }
    }

    /// Returns the versions to send. They are read from the view part by part if that is fast. With
    /// another sort target than the key, each part would take as long as the whole range, so
    /// `first` has them all.
    pub(super) fn source(&self, range: Range, published: &Published, first: Found) -> Source {
        let form = self.form;
        if is_read_on(&range) {
            let len = usize::try_from(self.wanted).unwrap_or(usize::MAX);
            return Fetch::new(published.view.clone(), range, len).into_source(form);
        }
        Source {
            held_bytes: held_bytes(first.versions.iter()),
            versions: Box::new(
                first.versions.into_iter().map(move |version| Listed { form, version }),
            ),
            reuse: Reuse::Unlikely,
        }
    }

    fn poll_part(
        &mut self,
        versions: &mut Ahead,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Encoded, Status>>> {
        if self.state == State::Finished {
            return Poll::Ready(None);
        }
        while (self.taken.len() as u64) < self.next_keys.min(self.wanted - self.sent)
            && self.taken_bytes < TAKEN_BYTES_MAX
        {
            let polled = versions.poll_version(context);
            // Their window is no longer counted, so they must not wait for the next one.
            if polled.is_pending() && PART_BYTES_MAX / 4 <= self.taken_bytes {
                break;
            }
            let version = ready!(polled)?;
            self.taken_bytes += version.encoded_len();
            self.taken.push(version);
        }
        Poll::Ready(Some(Ok(Encoded::new(self.part()))))
    }

    fn part(&mut self) -> Part {
        let versions = std::mem::take(&mut self.taken);
        self.taken_bytes = 0;
        self.sent += versions.len() as u64;
        let is_last = self.sent == self.wanted;
        if is_last {
            self.state = State::Finished;
        }
        let fields = RangeAnswer {
            header: is_last.then_some(self.header),
            versions: Vec::new(),
            form: self.form,
            more: is_last && self.wanted > 0 && self.wanted < self.count,
            count: if is_last { self.count } else { 0 },
        };
        let part = Part::of(fields, versions);
        if part.answer_len() < self.part_bytes / 2 {
            self.next_keys = self.next_keys.saturating_mul(2);
        } else if self.part_bytes.saturating_mul(2) < part.answer_len() {
            self.next_keys = (self.next_keys / 2).max(1);
        }
        part
    }
}

/// The parts as a stream. It holds a view of the store, so it ends if the client reads too slowly.
#[derive(Debug)]
pub(crate) struct Parts(Expiring<(Pages, Ahead)>);

impl Parts {
    pub(super) fn new(
        pages: Pages,
        versions: Ahead,
        end: impl Future<Output = ()> + Send + 'static,
    ) -> Parts {
        Parts(Expiring::new((pages, versions), end))
    }
}

impl Stream for Parts {
    type Item = Result<Encoded, Status>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.0.poll_next(context, |(pages, versions), context| pages.poll_part(versions, context))
    }
}
