//! What commands need of backups and snapshot files, which only `holdfast` itself can read.

use anyhow::Result;
use async_trait::async_trait;
use etcd_api::etcdserverpb::{RangeRequest, RangeResponse};
use etcd_api::holdfast::{PrefixesRequest, PrefixesResponse};
use undo::{History, Page, Span};

use crate::client::Client;

/// Backups or a snapshot file, as the flags name them.
#[async_trait(?Send)]
pub trait Archive {
    /// Returns the flags that name it, for a command that is suggested.
    fn flags(&self) -> Vec<String>;

    /// Returns whether the flags name one moment, even without a revision.
    fn has_moment(&self) -> bool;

    /// Reads a state. If it is to be compared with a cluster, backups must be that cluster's.
    async fn open(&self, revision: Option<i64>, of: Option<&Client>) -> Result<Box<dyn Stored>>;

    /// Adds its changes to a history.
    async fn changes(&self, history: &mut History) -> Result<Extent>;
}

/// The revisions that a history covers.
#[derive(Clone, Copy, Debug)]
pub struct Extent {
    /// The oldest one that can be read.
    pub first: i64,
    /// The newest one.
    pub last: i64,
    /// Their times in milliseconds since 1970, if they are from backups.
    pub times: Option<[u64; 2]>,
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
