//! Writes many keys quickly, in transactions.

use std::net::SocketAddr;
use std::time::Instant;

use anyhow::{Context, Result, ensure};

use crate::call::Call;
use crate::message::{self, Message};
use crate::pool::{PATIENCE, Pool};

/// Number of puts in a transaction.
const BATCH: usize = 100;
const IN_FLIGHT: usize = 16;

/// Returns a key: the prefix, and a number of 27 digits.
pub(crate) fn key(prefix: &str, number: usize) -> Vec<u8> {
    let (mut digits, mut rest) = ([b'0'; 27], number);
    for digit in digits.iter_mut().rev() {
        *digit += (rest % 10).to_le_bytes()[0];
        rest /= 10;
    }
    [prefix.as_bytes(), &digits].concat()
}

/// Makes `puts` puts to `keys` keys, in order and repeatedly. Returns the revision of each key.
pub(crate) fn run(
    endpoint: SocketAddr,
    prefix: &str,
    (keys, puts): (usize, usize),
    value_bytes: usize,
) -> Result<Vec<u64>> {
    ensure!(puts <= keys || keys >= BATCH, "writing keys repeatedly needs at least {BATCH} keys");
    let mut pool = Pool::new()?;
    pool.open(endpoint)?;
    let (value, mut revisions) = (vec![b'v'; value_bytes], vec![0; keys]);
    let batch = |first: usize| (first..puts.min(first + BATCH)).map(|put| put % keys);
    let (mut sent, mut answered, mut heard) = (0, 0, Instant::now());
    while answered < puts {
        while sent < puts.min(answered + IN_FLIGHT * BATCH) {
            let txn = batch(sent).fold(Message::default(), |txn, number| {
                let put = message::put(&key(prefix, number), &value);
                txn.message(2, Message::default().message(2, put))
            });
            let body = txn.into_body();
            if !pool.connections[0].has_room(body.len()) {
                break;
            }
            pool.connections[0].send(Call::Txn, &body, sent as u64)?;
            sent += BATCH;
        }
        for completion in pool.exchange(PATIENCE)? {
            let revision = message::read_update(&completion.body).context("a write has failed")?;
            batch(usize::try_from(completion.tag)?).for_each(|number| revisions[number] = revision);
            (answered, heard) = (answered + BATCH, Instant::now());
        }
        ensure!(heard.elapsed() < PATIENCE, "{endpoint} does not answer");
    }
    Ok(revisions)
}
