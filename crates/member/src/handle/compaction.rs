//! Waiting for the end of a compaction.

use std::time::Duration;

use raft::Index;
use replica::Event;

use super::Handle;

/// Polling interval while a client waits for a compaction.
const POLL: Duration = Duration::from_millis(20);

impl Handle {
    /// Waits until this member has finished the compaction at `index`, and speeds it up.
    pub async fn await_compaction(&self, index: Index) {
        loop {
            let status = self.status();
            if index <= status.applied && !status.compacting {
                return;
            }
            self.shared.inbox.push(Event::CompactionAwaited);
            tokio::time::sleep(POLL).await;
        }
    }
}
