//! Answers the reads of commands from a snapshot file, or from a moment of the backups.

use anyhow::{Result, ensure};
use backup_core::history::Point;
use bytes::Bytes;
use ctl::past::{Extent, Stored, Visit};
use etcd_api::etcdserverpb::{RangeRequest, RangeResponse, ResponseHeader};
use etcd_api::holdfast::{PrefixesRequest, PrefixesResponse};
use etcd_api::mvccpb::KeyValue;
use mvcc::{Depth, KeyRange, Previous, Resident, Revision, View};
use prost::Message;
use undo::{Event, Page, Pair, Selection, Span};

/// Size at which a page ends, in bytes.
const PAGE_BYTES: usize = 256 << 10;

/// A state, whose values may be on the disk.
pub(super) struct State {
    pub(super) view: View,
    /// The revision that is read.
    pub(super) revision: Revision,
    /// Its moment in the backups; `None` for a snapshot file.
    pub(super) point: Option<Point>,
}

impl State {
    /// Returns a revision of a snapshot file. Default: its last.
    pub(super) fn of_snapshot(view: View, revision: Option<i64>) -> Result<State> {
        let (first, last) = (view.compacted().unwrap_or(Revision::FIRST), view.revision());
        let revision = revision.map_or(last, |revision| Revision(revision.cast_unsigned()));
        ensure!(
            (first..=last).contains(&revision),
            "the snapshot does not have revision {revision}: choose one from {first} to {last}"
        );
        Ok(State { view, revision, point: None })
    }

    /// Visits all changes that it still has in the spans of a selection.
    pub(super) fn changes(&self, selection: &Selection, visit: Visit<'_>) -> Result<Extent> {
        let view = &self.view;
        let first = view.compacted().unwrap_or(Revision::FIRST);
        // A compaction keeps the version that was in force.
        let kept = selection.key().map(|key| view.get_at(key, first)).transpose()?.flatten();
        let later = (view.positions(first..self.revision.next()))
            .map(|at| view.event_at(at, Previous::Unwanted).version)
            .filter(|version| selection.spans().iter().any(|span| span.contains(version.key())));
        let all = kept.filter(|it| it.mod_revision() < first).into_iter().chain(later);
        for found in Resident::stream(all) {
            let found = found?;
            let [revision, version] =
                [found.mod_revision().0, found.version()].map(u64::cast_signed);
            visit(Event {
                revision,
                key: found.key(),
                value: found.value(),
                version,
                is_leased: found.lease().is_some(),
                time: None,
            });
        }
        Ok(Extent { first: first.0.cast_signed(), last: self.revision(), ..Extent::default() })
    }
}

impl Stored for State {
    fn revision(&self) -> i64 {
        self.revision.0.cast_signed()
    }

    fn moment(&self) -> String {
        let of_file = || format!("revision {} of the snapshot", self.revision);
        self.point.map_or_else(of_file, |point| point.to_string())
    }

    fn caveat(&self) -> Option<&'static str> {
        let text =
            "a snapshot file cannot be matched to a cluster: check that it is from this cluster";
        self.point.is_none().then_some(text)
    }

    fn page(&self, span: &Span) -> Result<Page> {
        let (end, mut bytes) = (span.range_end(), 0);
        let all = self.view.iter_at(KeyRange::of_request(&span.start, &end), self.revision)?;
        let (mut all, mut versions) = (all.peekable(), Vec::new());
        while let Some(version) = all.next_if(|_| bytes < PAGE_BYTES) {
            bytes += size_of::<Pair>() + version.encoded_len();
            versions.push(version);
        }
        let pairs = Resident::load_all(versions)?.into_iter().map(|version| Pair {
            key: Bytes::copy_from_slice(version.key()),
            value: Bytes::copy_from_slice(version.value()),
            revision: version.mod_revision().0.cast_signed(),
            lease: version.lease(),
        });
        let next = all.next().map(|version| Bytes::copy_from_slice(version.key()));
        Ok(Page { pairs: pairs.collect(), next })
    }

    fn range(&self, request: RangeRequest) -> Result<RangeResponse> {
        let found = store::range(&self.view, None, &services::range_of(request)?)?;
        let decode = |version: &mvcc::Version| match found.keys_only {
            true => Ok(KeyValue::decode(&*version.encoded_key_only())?),
            false => Ok(KeyValue::decode(version.load()?.encoded())?),
        };
        Ok(RangeResponse {
            header: Some(ResponseHeader { revision: self.revision(), ..Default::default() }),
            kvs: found.versions.iter().map(decode).collect::<Result<_>>()?,
            more: found.more,
            count: found.count,
        })
    }

    fn usage(&self, request: &PrefixesRequest) -> Result<PrefixesResponse> {
        let is_whole = self.revision == self.view.revision();
        ensure!(
            is_whole,
            "the usage of a snapshot file covers all its revisions: leave out --revision"
        );
        let rows = self.view.usage(&request.prefix, request.rows as usize, Depth::Largest);
        Ok(services::usage_of(&self.view, rows))
    }
}
