//! Warnings about refused connections, limited so that a client that keeps trying does not fill the
//! log.

use std::collections::HashMap;
use std::fmt;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tracing::warn;

use crate::descriptors;
use crate::peer::Remote;

/// Time after which a client's refusals are logged again.
const WINDOW: Duration = Duration::from_secs(10);

/// Maximum number of refusals that are logged for one client within a window.
const LOGGED_MAX: u64 = 5;

/// Maximum number of remembered keys. Refusals of more clients within a window are not logged.
const WINDOWS_MAX: usize = 1024;

/// Logs refused connections, with a limit for each client.
#[derive(Debug)]
pub struct Refusals {
    /// The log message, in etcd's words, because people search logs and raise alerts for them.
    message: &'static str,
    windows: Mutex<HashMap<Key, Window>>,
}

/// A group of refusals that share a limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Key {
    /// Refusals of one client.
    Client(IpAddr),
    /// Refusals of clients on Unix sockets.
    Unix,
    /// Refusals of all clients because there are too many connections.
    Full,
}

/// The refusals since the beginning of a window.
#[derive(Debug)]
struct Window {
    begun: Instant,
    refused: u64,
}

impl Refusals {
    /// Logs refusals of clients.
    pub(crate) fn of_clients() -> Refusals {
        Refusals::new("rejected connection on client endpoint")
    }

    /// Logs refusals of peers.
    pub fn of_peers() -> Refusals {
        Refusals::new("rejected connection on peer endpoint")
    }

    fn new(message: &'static str) -> Refusals {
        Refusals { message, windows: Mutex::default() }
    }

    /// Logs that the connection of `remote` to `address` was refused.
    pub fn warn(&self, address: &dyn fmt::Display, remote: Remote, reason: &str) {
        let key = match remote {
            Remote::Tcp(address) => Key::Client(address.ip()),
            Remote::Unix => Key::Unix,
        };
        let Some(unlogged) = self.count(key, Instant::now()) else { return };
        let message = self.message;
        match unlogged {
            0 => warn!(%address, %remote, reason, "{message}"),
            _ => warn!(%address, %remote, reason, unlogged, "{message}"),
        }
    }

    /// Logs that a connection was refused because clients already have `connections_max`
    /// connections.
    pub(crate) fn warn_full(
        &self,
        address: &dyn fmt::Display,
        connections_max: usize,
        limit: &str,
    ) {
        let Some(unlogged) = self.count(Key::Full, Instant::now()) else { return };
        warn!(
            %address,
            connections_max,
            descriptors_max = descriptors::limit(),
            unlogged,
            "{}: too many clients; raise {limit}",
            self.message
        );
    }

    /// Counts a refusal. Returns `None` if it must not be logged. Otherwise returns how many
    /// earlier refusals with this key were not logged.
    fn count(&self, key: Key, now: Instant) -> Option<u64> {
        let is_over = |window: &Window| now.duration_since(window.begun) >= WINDOW;
        let mut windows = self.windows.lock();
        if let Some(window) = windows.get_mut(&key) {
            if !is_over(window) {
                window.refused += 1;
                return (window.refused <= LOGGED_MAX).then_some(0);
            }
            let unlogged = window.refused.saturating_sub(LOGGED_MAX);
            *window = Window { begun: now, refused: 1 };
            return Some(unlogged);
        }
        if windows.len() >= WINDOWS_MAX {
            windows.retain(|_, window| !is_over(window));
        }
        if windows.len() >= WINDOWS_MAX {
            return None;
        }
        windows.insert(key, Window { begun: now, refused: 1 });
        Some(0)
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    fn client(number: u32) -> Key {
        Key::Client(Ipv4Addr::from(number).into())
    }

    #[test]
    fn client_that_hammers_is_logged_five_times_in_ten_seconds() {
        let refusals = Refusals::of_clients();
        let start = Instant::now();
        let counted: Vec<_> = (0..8).map(|_| refusals.count(client(1), start)).collect();
        let logged = Some(0);
        assert_eq!(counted, [logged, logged, logged, logged, logged, None, None, None]);
        assert_eq!(refusals.count(client(2), start), Some(0), "another client has its own limit");
        let later = start + WINDOW;
        assert_eq!(refusals.count(client(1), later), Some(3), "three refusals were not logged");
        assert_eq!(refusals.count(client(1), later), Some(0));
    }

    #[test]
    fn number_of_remembered_clients_is_limited() {
        let refusals = Refusals::of_clients();
        let start = Instant::now();
        let clients = u32::try_from(WINDOWS_MAX).unwrap();
        for number in 0..clients {
            assert_eq!(refusals.count(client(number), start), Some(0));
        }
        assert_eq!(refusals.count(client(clients), start), None);
        assert_eq!(refusals.count(client(clients), start + WINDOW), Some(0));
        assert_eq!(refusals.windows.lock().len(), 1, "old clients are forgotten");
    }
}
