//! The known floods end their connection, and busy clients keep theirs.

use std::time::Duration;

use bytes::BufMut;
use http2::{Code, Connection, Event, Limits};

use crate::oracle::{LIMITS, OPENING};

/// `GET http /`, as indexes into the static table.
const GET: [u8; 3] = [0x82, 0x86, 0x84];

fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let mut frame = Vec::new();
    frame.put_uint(payload.len() as u64, 3);
    frame.extend([kind, flags]);
    frame.put_u32(stream);
    [&frame, payload].concat()
}

fn opened(limits: Limits, first: &[u8]) -> Connection {
    let mut connection = Connection::new(limits);
    feed(&mut connection, &[OPENING, first].concat()).unwrap();
    connection
}

/// Returns the number of requests.
fn feed(connection: &mut Connection, mut bytes: &[u8]) -> Result<usize, Code> {
    let mut requests = 0;
    while let Some(event) = connection.receive(&mut bytes).map_err(|error| error.code)? {
        requests += usize::from(matches!(event, Event::Request { .. }));
    }
    Ok(requests)
}

#[test]
fn each_flood_ends_its_connection() {
    let (open, unfinished) = (frame(1, 4, 1, &GET), frame(1, 0, 1, &GET));
    // Adds a field of 4000 bytes to the table.
    let long =
        frame(1, 4, 1, &[&GET[..], &[0x40, 1, b'x', 0x7f, 0xa1, 0x1e], &[b'v'; 4000]].concat());
    type Next = fn(u32) -> Vec<u8>;
    let floods: [(&str, &[u8], usize, Next); 13] = [
        ("pings", &[], 70_000, |_| frame(6, 0, 0, &[0; 8])),
        ("settings", &[], 300, |_| frame(4, 0, 0, &[])),
        ("priorities", &[], 70_000, |id| frame(2, 0, id, &[0; 5])),
        ("unknown frames", &[], 70_000, |_| frame(99, 0, 0, &[])),
        ("empty data", &open, 70_000, |_| frame(0, 0, 1, &[])),
        ("small windows", &open, 70_000, |_| frame(8, 0, 1, &[0, 0, 0, 1])),
        ("cancels", &[], 70_000, |id| [frame(1, 4, id, &GET), frame(3, 0, id, &[0; 4])].concat()),
        ("errors", &[], 3000, |id| [frame(1, 4, id, &GET), frame(8, 0, id, &[0; 4])].concat()),
        ("empty names", &[], 3000, |id| frame(1, 4, id, &[&GET[..], &[0; 300]].concat())),
        ("empty continuations", &unfinished, 3000, |_| frame(9, 0, 1, &[])),
        ("endless headers", &unfinished, 200, |_| frame(9, 0, 1, &[0; 16_000])),
        ("a bomb", &long, 1, |id| frame(1, 4, id, &[0xbe; 16_000])),
        ("small bombs", &long, 30, |id| frame(1, 4, id, &[&GET[..], &[0xbe; 200]].concat())),
    ];
    for (name, first, frames_max, next) in floods {
        let mut connection = opened(LIMITS, first);
        let mut streams = (3..).step_by(2).take(frames_max);
        let code = streams.find_map(|id| feed(&mut connection, &next(id)).err());
        assert_eq!(code, Some(Code::EnhanceYourCalm), "{name}");
    }
}

#[test]
fn responses_and_time_pay_for_pings() {
    let (mut connection, ping) = (opened(LIMITS, &[]), frame(6, 0, 0, &[0; 8]));
    for stream in (1..200_000).step_by(2) {
        feed(&mut connection, &[frame(1, 5, stream, &GET), ping.clone()].concat()).unwrap();
        assert!(connection.send_call(http2::StreamId(stream), 0, |_| {}));
    }
    for _ in 0..100_000 {
        connection.on_time(Duration::from_millis(1));
        feed(&mut connection, &ping).unwrap();
    }
}

#[test]
fn requests_beyond_the_limits_are_refused_one_by_one() {
    let limits = Limits { streams_max: 1, header_bytes_max: 200, ..LIMITS };
    let mut connection = opened(limits, &[]);
    let long = [&GET[..], &[0, 1, b'x', 100], &[b'v'; 100]].concat();
    assert_eq!(feed(&mut connection, &frame(1, 5, 1, &long)), Ok(0));
    assert!(connection.output().ends_with(b"431"));
    assert_eq!(
        feed(&mut connection, &[frame(1, 5, 3, &GET), frame(1, 5, 5, &GET)].concat()),
        Ok(1)
    );
    assert!(connection.output().ends_with(&frame(3, 0, 5, &[0, 0, 0, 7])));
}

#[test]
fn requests_on_their_way_are_served_during_a_shutdown_and_later_ones_are_not() {
    let mut connection = opened(LIMITS, &[]);
    connection.close();
    assert_eq!(feed(&mut connection, &frame(1, 5, 1, &GET)), Ok(1));
    assert!(!connection.is_closed());
    feed(&mut connection, &frame(6, 1, 0, b"shutdown")).unwrap();
    assert!(connection.output().ends_with(&frame(7, 0, 0, &[0, 0, 0, 1, 0, 0, 0, 0])));
    assert_eq!(feed(&mut connection, &frame(1, 5, 3, &GET)), Ok(0));
    assert!(connection.is_closed());
}
