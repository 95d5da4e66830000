//! Many light clients that each send one request, and then read slowly or not at all.

use std::time::Duration;

use anyhow::Result;
use bytes::BufMut;
use etcd_api::etcdserverpb as pb;
use prost::Message;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tests::Random;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpSocket;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::load::all_keys;

/// The keys of the load, in JSON.
const ALL: &str = r#""key":"ay8=","range_end":"azA=""#;

/// What a client asks for.
#[derive(Clone, Copy, Debug)]
pub(super) enum Ask {
    JsonGet,
    JsonList,
    JsonWatch,
    /// A watch of a key that never changes.
    QuietJsonWatch,
    List,
    /// The names of as many keys as fit into an answer that is encoded at once.
    Names,
    Watch,
}

/// Clients that do the same.
#[derive(Clone, Copy, Debug)]
pub(super) struct Crowd {
    pub(super) ask: Ask,
    pub(super) clients: u64,
    /// Whether they read 16 KiB a second, or nothing.
    pub(super) reads: bool,
}

impl Crowd {
    pub(super) fn draw(random: &mut Random) -> Crowd {
        use Ask::{JsonGet, JsonList, JsonWatch, List, Names, QuietJsonWatch, Watch};
        let ask = *random.pick(&[JsonGet, JsonList, JsonWatch, QuietJsonWatch, List, Names, Watch]);
        let most = match ask {
            JsonGet | QuietJsonWatch => 5000,
            JsonWatch | Names | Watch => 1500,
            JsonList | List => 300,
        };
        Crowd { ask, clients: most / *random.pick(&[1, 1, 3, 30]), reads: random.percent(40) }
    }

    /// Connects the clients, who stay until the result is dropped or the member closes them.
    pub(super) async fn connect(self, url: &str) -> Result<JoinSet<()>> {
        let maximum = getrlimit(Resource::Nofile).maximum;
        setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum })?;
        let (request, mut clients) = (self.ask.request(), JoinSet::new());
        for _ in 0..self.clients {
            let socket = TcpSocket::new_v4()?;
            socket.set_recv_buffer_size(16 << 10)?;
            let mut stream = socket.connect(url.replace("http://", "").parse()?).await?;
            stream.write_all(&request).await?;
            clients.spawn(async move {
                while self.reads && stream.read(&mut vec![0; 16 << 10]).await.is_ok_and(|it| 0 < it)
                {
                    sleep(Duration::from_secs(1)).await;
                }
                std::future::pending::<()>().await;
            });
        }
        Ok(clients)
    }
}

impl Ask {
    fn request(self) -> Vec<u8> {
        let (key, range_end) = all_keys();
        match self {
            Ask::JsonGet => json("kv/range", r#"{"key":"eA=="}"#),
            Ask::JsonList => json("kv/range", &format!("{{{ALL}}}")),
            Ask::JsonWatch => json("watch", &format!(r#"{{"create_request":{{{ALL}}}}}"#)),
            Ask::QuietJsonWatch => json("watch", r#"{"create_request":{"key":"eA=="}}"#),
            Ask::List => {
                grpc("KV/Range", &pb::RangeRequest { key, range_end, ..Default::default() })
            }
            Ask::Names => {
                let (keys_only, limit) = (true, 1900);
                grpc(
                    "KV/Range",
                    &pb::RangeRequest { key, range_end, keys_only, limit, ..Default::default() },
                )
            }
            Ask::Watch => {
                let create = pb::WatchCreateRequest { key, range_end, ..Default::default() };
                let request_union = Some(pb::watch_request::RequestUnion::CreateRequest(create));
                grpc("Watch/Watch", &pb::WatchRequest { request_union })
            }
        }
    }
}

fn json(path: &str, document: &str) -> Vec<u8> {
    let len = document.len();
    format!(
        "POST /v3/{path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len}\r\n\r\n{document}"
    )
    .into()
}

/// Returns the bytes of an HTTP/2 connection with windows of 1 GiB and one call.
fn grpc(method: &str, message: &impl Message) -> Vec<u8> {
    // `POST` and `http` from HPACK's static table, then values for `:path` and `content-type`.
    let mut head = vec![0x83, 0x86];
    for (name, value) in
        [(&[4][..], &*format!("/etcdserverpb.{method}")), (&[15, 16], "application/grpc")]
    {
        head.extend(name);
        head.put_uint(value.len() as u64, 1);
        head.extend(value.bytes());
    }
    let mut body = Vec::new();
    body.put_uint(message.encoded_len() as u64, 5);
    body.extend(message.encode_to_vec());
    let mut bytes = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec();
    // SETTINGS, WINDOW_UPDATE, HEADERS and DATA, each with its flags and its stream.
    for (kind, flags, stream, payload) in [
        (4, 0, 0, &[0, 4, 64, 0, 0, 0][..]),
        (8, 0, 0, &[64, 0, 0, 0]),
        (1, 4, 1, &head),
        (0, 1, 1, &body),
    ] {
        bytes.put_uint(payload.len() as u64, 3);
        bytes.extend([kind, flags, 0, 0, 0, stream]);
        bytes.extend(payload);
    }
    bytes
}
