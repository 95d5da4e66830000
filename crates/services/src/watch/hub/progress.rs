//! Progress notifications: tell clients how far their watches are when there are no events.

use std::time::Duration;

use etcd_api::etcdserverpb::WatchCreateRequest;

use super::super::arena::Key;
use super::super::outgoing::Notice;
use super::{Hub, Moment, NO_WATCH, Stream, Watcher, WatcherState};

/// Whether a watcher gets a progress notification at the next tick of its stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Progress {
    /// No, the client did not request them.
    Unwanted,
    /// Yes.
    Due,
    /// No, because it had an event since the last tick.
    Elided,
}

impl Progress {
    pub(super) fn of(request: &WatchCreateRequest) -> Progress {
        if request.progress_notify { Progress::Due } else { Progress::Unwanted }
    }

    /// Records that the watcher had an event.
    pub(super) fn on_event(&mut self) {
        match self {
            Progress::Due => *self = Progress::Elided,
            Progress::Unwanted | Progress::Elided => {}
        }
    }
}

/// The combined state of the watchers of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Standing {
    /// There are no watchers, or one starts at a future revision.
    Silent,
    /// At least one is behind.
    Behind,
    /// All have received everything.
    Synced,
}

impl Hub {
    /// Handles a progress request: answers as soon as no watcher of the stream is behind.
    pub(in super::super) fn progress(&mut self, stream: Key<Stream>, now: &Moment<'_>) {
        if !self.asking.contains(&stream) {
            self.asking.push(stream);
            self.answer_asking(now);
        }
    }

    /// Answers the progress requests of streams without a watcher that is behind.
    pub(super) fn answer_asking(&mut self, now: &Moment<'_>) {
        let mut asking = std::mem::take(&mut self.asking);
        asking.retain(|stream| match self.standing(*stream, now) {
            Standing::Behind => true,
            Standing::Silent => false,
            Standing::Synced => {
                self.notify(*stream, NO_WATCH, Notice::Progress, now);
                false
            }
        });
        self.asking = asking;
    }

    fn standing(&self, stream: Key<Stream>, now: &Moment<'_>) -> Standing {
        let mut standing = Standing::Silent;
        for key in self.streams[stream].watchers() {
            let watcher = &self.watchers[key];
            if now.revision() < watcher.start {
                return Standing::Silent;
            }
            if standing != Standing::Behind {
                let is_synced = self.is_synced(watcher, now);
                standing = if is_synced { Standing::Synced } else { Standing::Behind };
            }
        }
        standing
    }

    /// Returns whether a watcher has received everything.
    fn is_synced(&self, watcher: &Watcher, now: &Moment<'_>) -> bool {
        match watcher.place {
            WatcherState::InGroup(group, _) => {
                let group = self.groups.iter().find(|other| other.id == group);
                group.expect("the group of a watcher exists").position == now.next()
            }
            WatcherState::Waiting(_) | WatcherState::Blocked(_) | WatcherState::Loading(_) => false,
        }
    }

    // === Ticks ===

    /// Returns the time at which [`Hub::on_time`] must run next.
    pub(in super::super) fn next_tick(&self) -> Option<Duration> {
        self.ticks.first().map(|(tick, _)| *tick)
    }

    /// Sends the progress notifications that are due. A watcher that is behind gets none until the
    /// next tick.
    pub(in super::super) fn on_time(&mut self, time: Duration, now: &Moment<'_>) {
        while let Some((tick, stream)) = self.ticks.first().copied()
            && tick <= time
        {
            self.ticks.remove(&(tick, stream));
            self.streams[stream].stop_ticking();
            self.on_tick(stream, now);
            self.schedule(stream, time);
        }
    }

    /// Schedules the next tick of a stream, if one of its watchers wants progress notifications.
    pub(super) fn schedule(&mut self, key: Key<Stream>, time: Duration) {
        let wants = |key| self.watchers[key].progress != Progress::Unwanted;
        if self.streams[key].tick().is_none() && self.streams[key].watchers().any(wants) {
            let tick = self.streams[key].start_ticking(time);
            self.ticks.insert((tick, key));
        }
    }

    fn on_tick(&mut self, stream: Key<Stream>, now: &Moment<'_>) {
        for key in self.streams[stream].watchers().collect::<Vec<_>>() {
            let watcher = &self.watchers[key];
            let is_due = match watcher.progress {
                Progress::Unwanted => continue,
                Progress::Due => watcher.start <= now.revision() && self.is_synced(watcher, now),
                Progress::Elided => false,
            };
            let id = watcher.id;
            self.watchers[key].progress = Progress::Due;
            if is_due {
                self.notify(stream, id, Notice::Progress, now);
            }
        }
    }
}
