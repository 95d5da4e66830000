//! Keeps the keys of revisions at which clients list in pages, so that later pages are counted as
//! fast as the first.

use std::time::{Duration, Instant};

use mvcc::{RecentViews, Revision, View};
use parking_lot::Mutex;

/// Number of revisions that are kept: how many lists can be read at a time with fast counts.
const REVISIONS_MAX: usize = 64;

/// A revision is kept for one to two periods.
const PERIOD: Duration = Duration::from_secs(60);

/// The remembered revisions. They keep the keys alive that are deleted meanwhile.
#[derive(Debug, Default)]
pub struct PaginationCache(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    views: RecentViews,
    /// When the current period began, and the revision at that time.
    period: Option<(Instant, Revision)>,
}

impl PaginationCache {
    /// Remembers a view from which a client is likely to read another page.
    pub fn push(&self, view: &View) {
        self.0.lock().views.push(view);
    }

    /// Returns what is remembered for a read at a past revision.
    pub fn excerpt(&self, revision: Revision) -> RecentViews {
        self.0.lock().views.excerpt(revision)
    }

    /// Forgets the revisions that are too many, too old, or compacted in the current view.
    pub(crate) fn trim(&self, view: &View, is_short_of_memory: bool) {
        let len_max = if is_short_of_memory { 0 } else { REVISIONS_MAX };
        let mut state = self.0.lock();
        let ended = state.period.take_if(|(began, _)| began.elapsed() > PERIOD);
        state.period.get_or_insert_with(|| (Instant::now(), view.revision()));
        let first = ended.map(|(_, revision)| revision).max(view.compacted());
        if let Some(old) = state.views.trim(first.unwrap_or_default(), len_max) {
            // In a busy store, freeing a single revision takes many milliseconds.
            tokio::task::spawn_blocking(move || drop(old));
        }
    }
}
