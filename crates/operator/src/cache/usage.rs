//! How full the volumes are, from the metrics of the members. Members are only asked if volumes may
//! grow by themselves, and once a minute.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use futures_util::future::join_all;
use parking_lot::Mutex;
use planner::observed::Ordinal;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::errors::describe;
use crate::names::METRICS_PORT;

/// Interval between requests to the members of a cluster.
const ASK_AGAIN: Duration = Duration::from_secs(60);

/// Timeout for a page of metrics.
const ASK_LIMIT: Duration = Duration::from_millis(1500);

/// Maximum size of a page of metrics.
const PAGE_BYTES_MAX: u64 = 4 << 20;

/// A volume is nearly full if less than one part in so many is free.
const FREE_PART: u64 = 5;

/// The last answer of a cluster.
#[derive(Debug, Default)]
pub(crate) struct VolumeUsage(Mutex<Option<Answer>>);

/// What the members of a cluster answered.
#[derive(Debug)]
struct Answer {
    asked: Instant,
    nearly_full: BTreeSet<Ordinal>,
}

impl VolumeUsage {
    /// Returns the ordinals whose volumes are nearly full. Members that do not answer do not count.
    pub(crate) async fn nearly_full(
        &self,

        addresses: &BTreeMap<Ordinal, String>,
    ) -> BTreeSet<Ordinal> {
        if let Some(last) = &*self.0.lock()
            && last.asked.elapsed() < ASK_AGAIN
        {
            return last.nearly_full.clone();
        }
        let pages = addresses.iter().map(async |(ordinal, address)| {
            let page = timeout(ASK_LIMIT, read(address, METRICS_PORT)).await;
            (*ordinal, page.context("no answer").flatten())
        });
        let mut nearly_full = BTreeSet::new();
        for (ordinal, page) in join_all(pages).await {
            match page {
                Ok(page) if is_nearly_full(&page) => drop(nearly_full.insert(ordinal)),
                Ok(_) => {}
                Err(error) => tracing::debug!(error = describe(&*error), "no metrics"),
            }
        }
        let answer = Answer { asked: Instant::now(), nearly_full: nearly_full.clone() };
        *self.0.lock() = Some(answer);
        nearly_full
    }
}

/// Reads the metrics of a member.
async fn read(address: &str, port: u16) -> Result<String> {
    let mut stream = TcpStream::connect((address, port)).await?;
    // After an answer to HTTP/1.0, the server closes the connection.
    stream.write_all(b"GET /metrics HTTP/1.0\r\n\r\n").await?;
    let mut page = Vec::new();
    stream.take(PAGE_BYTES_MAX).read_to_end(&mut page).await?;
    Ok(String::from_utf8_lossy(&page).into_owned())
}

fn is_nearly_full(page: &str) -> bool {
    let value = |name: &str| {
        let mut found = page.lines().filter_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        found.next()?.trim().parse::<u64>().ok()
    };
    match (value("holdfast_volume_bytes"), value("holdfast_volume_free_bytes")) {
        (Some(size), Some(free)) => free < size / FREE_PART,
        (Some(_) | None, _) => false,
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    #[test]
    fn volume_is_nearly_full_if_less_than_a_fifth_is_free() {
        let page = |free: u64| {
            format!(
                "# HELP holdfast_volume_bytes Size.\nholdfast_volume_bytes 1000\n\
                 holdfast_volume_free_bytes {free}\n"
            )
        };
        assert!(is_nearly_full(&page(199)) && !is_nearly_full(&page(200)));
        assert!(!is_nearly_full("holdfast_volume_bytes 1000\n"), "an older member");
    }

    #[tokio::test]
    async fn page_is_read_until_the_member_closes_the_connection() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let member = tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut request = [0; 25];
            stream.read_exact(&mut request).await.unwrap();
            stream.write_all(b"HTTP/1.0 200 OK\r\n\r\nholdfast_volume_bytes 7\n").await.unwrap();
            request
        });
        let page = read("127.0.0.1", port).await.unwrap();
        assert_eq!(page.lines().last(), Some("holdfast_volume_bytes 7"));
        assert_eq!(&member.await.unwrap(), b"GET /metrics HTTP/1.0\r\n\r\n");
    }
}
