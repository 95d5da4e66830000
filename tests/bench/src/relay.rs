//! Adds distance to connections, without root or `netem`.
//!
//! TCP ends at the relay, so the kernel's windows see no distance. Those of HTTP/2 and Raft do.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::{Duration, Instant};

const PIECE_BYTES: usize = 256 << 10;
/// Number of pieces that can be on their way in each direction.
const PIECES_MAX: usize = 4096;

/// Passes connections on to a target. When it is dropped, it accepts no more.
pub(super) struct Relay {
    pub(super) address: SocketAddr,
    is_dropped: Arc<AtomicBool>,
}

impl Relay {
    pub(super) fn start(target: SocketAddr, round_trip: Duration) -> io::Result<Relay> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let relay = Relay { address: listener.local_addr()?, is_dropped: Arc::default() };
        let is_dropped = Arc::clone(&relay.is_dropped);
        thread::spawn(move || {
            let calls = listener.incoming().take_while(|_| !is_dropped.load(Ordering::Acquire));
            // If the target is down, the caller sees its connection end.
            calls.for_each(|call| drop(call.and_then(|call| join(call, target, round_trip / 2))));
        });
        Ok(relay)
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        self.is_dropped.store(true, Ordering::Release);
        drop(TcpStream::connect(self.address));
    }
}

fn join(caller: TcpStream, target: SocketAddr, delay: Duration) -> io::Result<()> {
    let called = TcpStream::connect(target)?;
    pass(caller.try_clone()?, called.try_clone()?, delay)?;
    pass(called, caller, delay)
}

/// Copies one direction. One thread goes on reading while the other waits.
fn pass(mut from: TcpStream, mut to: TcpStream, delay: Duration) -> io::Result<()> {
    to.set_nodelay(true)?;
    let (sender, pieces) = mpsc::sync_channel(PIECES_MAX);
    thread::spawn(move || {
        let mut buffer = vec![0; PIECE_BYTES];
        while let Ok(len @ 1..) = from.read(&mut buffer) {
            if sender.send((Instant::now() + delay, buffer[..len].to_vec())).is_err() {
                return;
            }
        }
    });
    thread::spawn(move || {
        drop(pieces.iter().try_for_each(|(due, piece)| {
            thread::sleep(due.saturating_duration_since(Instant::now()));
            to.write_all(&piece)
        }));
        drop(to.shutdown(Shutdown::Write));
    });
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_return_whole_and_no_sooner_than_the_round_trip() {
        let echo = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let round_trip = Duration::from_millis(100);
        let relay = Relay::start(echo.local_addr().unwrap(), round_trip).unwrap();
        let (began, sent) = (Instant::now(), b"1234567".repeat(PIECE_BYTES));
        let mut caller = TcpStream::connect(relay.address).unwrap();
        thread::spawn(move || echo.accept().and_then(|(it, _)| io::copy(&mut &it, &mut &it)));
        caller.write_all(&sent).unwrap();
        caller.shutdown(Shutdown::Write).unwrap();
        let mut received = Vec::new();
        caller.read_to_end(&mut received).unwrap();
        assert!(received == sent && round_trip <= began.elapsed());
    }
}
