//! What is sent to an object store, and what is made of its answers.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::Command;
use std::sync::mpsc::{self, Receiver};
use std::{fs, thread};

use anyhow::{Context, Result, ensure};
use etcd_api::holdfast::backups_client::BackupsClient;
use etcd_api::holdfast::{BackupState, BackupStatusRequest};
use tests::{Cluster, Options, Server, programs, wait};
use tonic::transport::Endpoint;

use super::{STORED_MAX, run};

pub(super) const CREDENTIALS: [(&str, &str); 2] =
    [("AWS_ACCESS_KEY_ID", "id"), ("AWS_SECRET_ACCESS_KEY", "secret")];
const EMPTY: &str = "<ListBucketResult></ListBucketResult>";

/// Starts a server that answers each request as `answer` says. Returns its address, and the heads
/// of the requests in lower case.
pub(super) fn serve(
    answer: impl Fn(&str) -> Vec<u8> + Send + 'static,
) -> Result<(String, Receiver<String>)> {
    let (listener, (heads, received)) = (TcpListener::bind("127.0.0.1:0")?, mpsc::channel());
    let address = format!("http://{}", listener.local_addr()?);
    let serve = move |stream: TcpStream| -> Result<()> {
        let (mut stream, mut head) = (BufReader::new(stream), String::new());
        while stream.read_line(&mut head)? > "\r\n".len() {}
        let head = head.to_lowercase();
        let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
        stream.read_exact(&mut vec![0; length.map_or(Ok(0), str::parse)?])?;
        stream.get_mut().write_all(&answer(&head))?;
        Ok(heads.send(head)?)
    };
    // A client may go away at any time.
    thread::spawn(move || listener.incoming().flatten().for_each(|stream| drop(serve(stream))));
    Ok((address, received))
}

pub(super) fn answer(status: &str, body: impl AsRef<[u8]>) -> Vec<u8> {
    let length = body.as_ref().len();
    let head =
        format!("HTTP/1.1 {status}\r\nconnection: close\r\ncontent-length: {length}\r\n\r\n");
    [head.as_bytes(), body.as_ref()].concat()
}

fn start(flags: &[&str], variables: &[(&str, &str)]) -> Result<Cluster> {
    let mut options =
        Options::new(Server::Holdfast, 1).flags(&[&["--backup-url=s3://bucket"], flags].concat());
    let all = CREDENTIALS.iter().chain(variables);
    options.variables =
        all.map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    Cluster::start(options)
}

#[test]
fn flags_change_the_requests_to_s3() -> Result<()> {
    let (address, heads) = serve(|head| {
        answer("200 OK\r\netag: 1", if head.starts_with("get") { EMPTY } else { "" })
    })?;
    let flags = [
        "--backup-bucket-lookup=host",
        "--backup-checksums=false",
        "--backup-sse=aws:kms",
        "--backup-sse-kms-key-id=k1",
    ];
    // The server gets the requests as a proxy, so the name of the host is never resolved.
    let variables = [
        ("AWS_ENDPOINT_URL", "http://store.invalid"),
        ("HTTP_PROXY", &address),
        ("NO_PROXY", "none.invalid"),
    ];
    let _cluster = start(&flags, &variables)?;
    let put = wait::until("an upload", STORED_MAX, || {
        heads.try_iter().find(|head| head.starts_with("put"))
    })?;
    for part in [
        "put http://bucket.store.invalid/",
        "server-side-encryption: aws:kms\r",
        "kms-key-id: k1\r",
    ] {
        ensure!(put.contains(part), "no `{part}` in {put}");
    }
    ensure!(!put.contains("x-amz-checksum"), "{put}");
    Ok(())
}

#[test]
fn refused_listing_counts_as_denied() {
    run(async {
        let (address, _heads) =
            serve(|_| answer("403 Forbidden", "<Code>InvalidAccessKeyId</Code>"))?;
        let cluster = start(&[&format!("--backup-endpoint={address}")], &[])?;
        let channel = Endpoint::from_shared(cluster.client_url(0))?.connect_lazy();
        wait::until_async("the state DENIED", STORED_MAX, async || {
            let status = BackupsClient::new(channel.clone()).status(BackupStatusRequest {}).await;
            (status.ok()?.into_inner().state() == BackupState::Denied).then_some(())
        })
        .await
    });
}

/// Runs `backup verify` with a server. Returns its output, or else its error.
fn verify(address: &str) -> Result<String> {
    let mut command = Command::new(programs::holdfast()?);
    command.args(["backup", "verify", "s3://bucket", "--backup-endpoint", address]);
    let output = command.envs(CREDENTIALS).output()?;
    Ok(String::from_utf8(if output.status.success() { output.stdout } else { output.stderr })?)
}

#[test]
fn listing_that_is_cut_off_is_an_error() -> Result<()> {
    let cut = "<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>";
    let (address, _heads) = serve(move |_| answer("200 OK", cut))?;
    let said = verify(&address)?;
    ensure!(said.contains("cuts listings off"), "{said}");
    Ok(())
}

#[test]
fn download_is_resumed_as_long_as_it_gets_further() -> Result<()> {
    const HISTORY: &str = "048276a8f75b6a87";
    const SNAPSHOT: &str = "snapshots/20261221T200038.134Z-1-0000000000000000";
    let fixture = programs::workspace().join("tests/suite/process/formats/backups-1");
    let bytes = fs::read(fixture.join(HISTORY).join(SNAPSHOT))?;
    let (address, heads) = serve(move |head| {
        let (len, listed) = (bytes.len(), |text: String| {
            answer("200 OK", format!("<ListBucketResult>{text}</ListBucketResult>"))
        });
        if head.contains("delimiter=") {
            return listed(format!("<CommonPrefixes><Prefix>{HISTORY}/</Prefix></CommonPrefixes>"));
        }
        if head.contains("list-type=") {
            let date = "<LastModified>2026-01-01T00:00:00Z</LastModified>";
            let file = format!(
                "<Contents><Key>{HISTORY}/{SNAPSHOT}</Key><Size>{len}</Size>{date}</Contents>"
            );
            return listed(if head.contains("snapshots") { file } else { String::new() });
        }
        let range =
            head.lines().find_map(|line| line.strip_prefix("range: bytes=")?.split('-').next());
        let from = range.and_then(|from| from.parse().ok()).unwrap_or(0);
        let partial =
            format!("206 Partial Content\r\ncontent-range: bytes {from}-{}/{len}", len - 1);
        let mut whole = answer(if range.is_some() { &partial } else { "200 OK" }, &bytes[from..]);
        // Without an ETag, the library itself does not resume.
        whole.truncate(whole.len() - (len - from).saturating_sub(40));
        whole
    })?;
    let said = verify(&address)?;
    ensure!(said.contains("can be restored"), "{said}");
    heads.try_iter().find(|head| head.contains("range: bytes=160-")).context("it never broke")?;
    Ok(())
}
