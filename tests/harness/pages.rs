//! Reads the HTTP pages of a member.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::time::Duration;

use anyhow::{Context, Result};

/// Time limit for each part of a response.
const SILENCE_MAX: Duration = Duration::from_secs(60);

/// Returns the response for a page, with its headers.
///
/// # Errors
///
/// If the member does not answer.
pub fn get(url: &str, path: &str) -> Result<String> {
    let address = url.strip_prefix("http://").context("the URL has another scheme")?;
    let (mut stream, mut response) = (TcpStream::connect(address)?, String::new());
    stream.set_read_timeout(Some(SILENCE_MAX))?;
    write!(stream, "GET {path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n")?;
    stream.read_to_string(&mut response)?;
    Ok(response)
}

/// Returns the sum of all series of a metric at the members with these URLs. `name` may have
/// labels, and then selects one series.
///
/// # Errors
///
/// If a member does not answer, or none has the metric.
pub fn metric(urls: &[String], name: &str) -> Result<f64> {
    let mut sum = None;
    for url in urls {
        for (series, value) in get(url, "/metrics")?.lines().filter_map(|it| it.rsplit_once(' ')) {
            if series == name || series.split('{').next() == Some(name) {
                *sum.get_or_insert(0.0) += value.parse::<f64>()?;
            }
        }
    }
    sum.with_context(|| format!("there is no metric {name}"))
}
