//! Tests of the JSON gateway, as clients without a gRPC library use it.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;

use anyhow::{Context, Result, ensure};
use tests::cluster::Cluster;
use tests::options::Options;
use tests::pages::get;
use tests::programs::Server;

/// Sends a document, and returns the status line and the reader of the body.
fn post(cluster: &Cluster, path: &str, document: &str) -> Result<(String, BufReader<TcpStream>)> {
    let url = cluster.client_url(0);
    let address = url.strip_prefix("http://").context("the URL has another scheme")?;
    let mut stream = TcpStream::connect(address)?;
    let len = document.len();
    write!(
        stream,
        "POST {path} HTTP/1.1\r\nHost: {address}\r\nContent-Length: {len}\r\n\r\n{document}"
    )?;
    let mut reader = BufReader::new(stream);
    let mut status = String::new();
    reader.read_line(&mut status)?;
    Ok((status.trim_end().to_owned(), reader))
}

/// Reads the headers, and returns the length of the body if there is one.
fn content_len(reader: &mut impl BufRead) -> Result<Option<usize>> {
    let mut found = None;
    loop {
        let mut line = String::new();
        reader.read_line(&mut line)?;
        match line.trim_end().split_once(": ") {
            Some((name, len)) if name.eq_ignore_ascii_case("content-length") => {
                found = Some(len.parse()?);
            }
            Some(_) => {}
            None => return Ok(found),
        }
    }
}

/// Sends a document, and returns the status line and the answer.
fn ask(cluster: &Cluster, path: &str, document: &str) -> Result<(String, String)> {
    let (status, mut reader) = post(cluster, path, document)?;
    let len = content_len(&mut reader)?.context("the answer has no length")?;
    let mut body = vec![0; len];
    reader.read_exact(&mut body)?;
    Ok((status, String::from_utf8(body)?))
}

#[test]
fn keys_are_written_and_read_as_json() -> Result<()> {
    let cluster = Cluster::start(Options::new(Server::Holdfast, 1))?;
    let ok = "HTTP/1.1 200 OK";
    let (status, _) = ask(&cluster, "/v3/kv/put", r#"{"key":"Zm9v","value":"YmFy"}"#)?;
    assert_eq!(status, ok);
    let (status, found) = ask(&cluster, "/v3beta/kv/range", r#"{"key":"Zm9v","unknown":1}"#)?;
    assert_eq!(status, ok);
    let kv = r#""kvs":[{"key":"Zm9v","create_revision":"2","mod_revision":"2","version":"1","#;
    assert!(found.contains(&format!(r#"{kv}"value":"YmFy"}}],"count":"1""#)), "{found}");

    // Fields without a value are left out: clients take any `TTL` for a living lease.
    let (_, alive) = ask(&cluster, "/v3/kv/lease/timetolive", r#"{"ID":"9007199254740993"}"#)?;
    assert!(alive.contains(r#""ID":"9007199254740993","TTL":"-1"}"#), "{alive}");

    let (status, error) = ask(&cluster, "/v3/kv/put", "{}")?;
    assert_eq!(status, "HTTP/1.1 400 Bad Request");
    assert!(error.contains(r#""message":"etcdserver: key is not provided""#), "{error}");
    assert_eq!(ask(&cluster, "/v3/kv/put", "key=foo")?.0, "HTTP/1.1 400 Bad Request");
    assert_eq!(ask(&cluster, "/v3/kv/puts", "{}")?.0, "HTTP/1.1 404 Not Found");
    Ok(())
}

#[test]
fn requests_that_go_forgives_are_served() -> Result<()> {
    let cluster = Cluster::start(Options::new(Server::Holdfast, 1))?;
    // The value is long enough to be converted on another thread.
    let put = format!(r#"{{"key":"Zm9v\n","value":"{}"}}"#, r"YmFy\r\n".repeat(10_000));
    assert_eq!(ask(&cluster, "//v3/kv//put", &put)?.0, "HTTP/1.1 200 OK");
    let (_, found) = ask(&cluster, "/v3/kv/range", r#"{"key":"Zm9v","limit":"1e3"}"#)?;
    assert!(found.contains(&format!(r#""value":"{}""#, "YmFy".repeat(10_000))), "{found}");
    Ok(())
}

/// Some clients parse chunk by chunk.
#[test]
fn watch_sends_each_message_as_a_line_in_its_own_chunk() -> Result<()> {
    let cluster = Cluster::start(Options::new(Server::Holdfast, 1))?;
    let watch = r#"{"create_request":{"key":"Zm9v"}}"#;
    let (_, mut reader) = post(&cluster, "/v3/watch", watch)?;
    ensure!(content_len(&mut reader)?.is_none(), "a stream has no length");
    let mut chunk = || -> Result<String> {
        let mut len = String::new();
        reader.read_line(&mut len)?;
        let mut chunk = vec![0; usize::from_str_radix(len.trim_end(), 16)? + 2];
        reader.read_exact(&mut chunk)?;
        Ok(String::from_utf8(chunk)?)
    };
    let created = chunk()?;
    assert!(created.starts_with(r#"{"result":{"header":"#), "{created}");
    assert!(created.ends_with("\"created\":true}}\n\r\n"), "{created}");
    ask(&cluster, "/v3/kv/put", r#"{"key":"Zm9v","value":"YmFy"}"#)?;
    let event = chunk()?;
    assert!(event.contains(r#""events":[{"kv":{"key":"Zm9v""#), "{event}");
    Ok(())
}

#[test]
fn gateway_can_be_turned_off() -> Result<()> {
    let options = Options::new(Server::Holdfast, 1).flags(&["--enable-grpc-gateway=false"]);
    let cluster = Cluster::start(options)?;
    let (status, text) = ask(&cluster, "/v3/kv/range", "{}")?;
    assert_eq!(
        (status.as_str(), text.trim_end()),
        ("HTTP/1.1 404 Not Found", "404 page not found")
    );
    Ok(())
}

#[test]
fn peer_port_tells_members_and_version_and_no_keys() -> Result<()> {
    let cluster = Cluster::start(Options::new(Server::Holdfast, 1))?;
    let page = |path| get(&cluster.peer_url(0), path);
    let members = page("/members")?;
    assert!(
        members.contains(&format!(r#""clientURLs":["{}"]"#, cluster.client_url(0))),
        "{members}"
    );
    assert!(page("/version")?.contains(r#""etcdserver":"3.7."#));
    assert!(page("/v3/kv/range")?.starts_with("HTTP/1.1 404"));
    Ok(())
}
