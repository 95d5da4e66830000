//! What commands need of backups and snapshot files, which only `holdfast` itself can read.

use anyhow::Result;
use async_trait::async_trait;
use etcd_api::etcdserverpb::{RangeRequest, RangeResponse};
use etcd_api::holdfast::{PrefixesRequest, PrefixesResponse};
use undo::{Event, Page, Selection, Span};

use crate::client::Client;

/// Backups or a snapshot file, as the flags name them.
#[async_trait(?Send)]
pub trait Archive {
    /// Returns the flags that name it, for a command that is suggested.
    fn flags(&self) -> Vec<String>;

    /// Returns whether the flags name one moment, even without a revision.
    fn has_moment(&self) -> bool;

    /// Prepares to read through a member, if this machine cannot read the files itself.
    async fn connect(&self, _members: &Client) {}

    /// Reads a state. If it is to be compared with a cluster, backups must be that cluster's.
    async fn open(&self, revision: Option<i64>, of: Option<&Client>) -> Result<Box<dyn Stored>>;

    /// Visits its changes in the spans of a selection.
    async fn changes(
        &self,
        selection: &Selection,
        since: Since<'_>,
        visit: Visit<'_>,
    ) -> Result<Extent>;
}

/// Gets changes. Those of each key come in order.
pub type Visit<'v> = &'v mut dyn FnMut(Event<'_>);

/// Where the changes must begin. They may begin earlier.
#[derive(Clone, Copy)]
pub enum Since<'c> {
    /// Where the flags say.
    Flags,
    /// After this revision of a cluster.
    Revision(i64, &'c Client),
}

/// The revisions that a history covers.
#[derive(Clone, Debug, Default)]
pub struct Extent {
    /// The oldest one that can be read.
    pub first: i64,
    /// The newest one.
    pub last: i64,
    /// Their times in milliseconds since 1970, if they are from backups.
    pub times: Option<[u64; 2]>,
    /// The first and the last revision of each run between them whose changes are missing.
    pub gaps: Vec<(i64, i64)>,
}

/// A state that was read from an archive.
pub trait Stored {
    /// Returns its revision.
    fn revision(&self) -> i64;

    /// Names its moment, to follow the words "as of".
    fn moment(&self) -> String;

    /// Returns what a user must know before it replaces the keys of a cluster.
    fn caveat(&self) -> Option<&'static str>;

    /// Returns the first keys of a span.
    fn page(&self, span: &Span) -> Result<Page>;

    /// Answers a read as a member would.
    fn range(&self, request: RangeRequest) -> Result<RangeResponse>;

    /// Counts keys as a member would.
    fn usage(&self, request: &PrefixesRequest) -> Result<PrefixesResponse>;
}
