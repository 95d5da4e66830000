//! A clock that is read once per turn.
//!
//! hyper reads the time whenever it receives something, to detect silent connections. That would be
//! three clock readings per call, a measurable cost. Within one turn, the same time is precise
//! enough.

use std::cell::Cell;
use std::pin::Pin;
use std::time::{Duration, Instant};

use hyper::rt::{Sleep, Timer};
use hyper_util::rt::TokioTimer;

thread_local! {
    /// Start of the last turn on this thread.
    static NOW: Cell<Option<Instant>> = const { Cell::new(None) };
}

/// Clock and timers for the hyper connection of one client.
#[derive(Clone, Debug)]
pub(crate) struct TurnClock {
    alarms: TokioTimer,
}

impl TurnClock {
    /// Creates a clock.
    pub(crate) fn new() -> TurnClock {
        TurnClock { alarms: TokioTimer::new() }
    }

    /// Records the start of a turn.
    pub(crate) fn on_turn() {
        NOW.set(Some(tokio::time::Instant::now().into_std()));
    }
}

impl Timer for TurnClock {
    fn sleep(&self, duration: Duration) -> Pin<Box<dyn Sleep>> {
        self.alarms.sleep(duration)
    }

    fn sleep_until(&self, deadline: Instant) -> Pin<Box<dyn Sleep>> {
        self.alarms.sleep_until(deadline)
    }

    fn reset(&self, sleep: &mut Pin<Box<dyn Sleep>>, deadline: Instant) {
        self.alarms.reset(sleep, deadline);
    }

    fn now(&self) -> Instant {
        NOW.get().unwrap_or_else(|| self.alarms.now())
    }
}
