//! Transfer of snapshots between members, each on a separate connection. The sender connects. If it
//! cannot, it asks the receiver to connect (module `frame`).

use std::io;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail, ensure};
use raft::{MemberId, Message};
use replica::handshake::{Purpose, Verdict};
use replica::{Event, Fault, Loading, PeerMessage, SnapshotReader, SnapshotReceiver, Stock};
use settings::Url;
use tokio::io::{AsyncWriteExt, split};
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::task::{JoinHandle, spawn_blocking, yield_now};
use tokio::time::{Instant, sleep, timeout};
use tracing::{info, warn};

use super::bytes::Reader;
use super::dial::Answer;
use super::frame::put_snapshot_waits;
use super::net::{Frames, Stream, read_hello};
use super::stock::{put_stock, stock};
use super::wire::{message, put_frame, put_message};
use super::{Link, Local};
use crate::Capability;

/// Time without progress after which a transfer is aborted.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);

/// How often a receiver says that it is still at work.
const WORKING_INTERVAL: Duration = Duration::from_secs(5);

/// For how long it says so during one step. A disk that hangs must not hold the sender's files and
/// memory forever.
const WORKING_TIME_MAX: Duration = Duration::from_secs(600);

/// How long a peer has to connect after it was asked to fetch a snapshot.
const FETCH_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a receiver waits for its own checkpoint before it says what it has. Less than
/// [`STALL_TIMEOUT`], for which the sender waits.
const SAVE_TIMEOUT: Duration = Duration::from_secs(15);

/// How often it checks whether that checkpoint is written.
const SAVE_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The pause between attempts if the receiver's disk is full, or the sender has lost a value.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Maximum length of a piece of the snapshot in one frame, in bytes.
const PIECE_BYTES_MAX: usize = 2 << 20;

/// Number of frames that are encoded before they can be sent.
const FRAMES_AHEAD: usize = 8;

/// First byte of a frame with a piece of the snapshot.
const PIECE: u8 = 1;
/// Marks the end of the snapshot.
const END: u8 = 2;
/// The receiver's answer once the snapshot is on its disk.
const RECEIVED: u8 = 3;
/// Asks, before the first piece, which segments the receiver has. It answers with one frame.
const ASK_STOCK: u8 = 4;
/// The receiver is still at work. Only a sender that has sent [`ASK_STOCK`] knows this kind.
const WORKING: u8 = 5;

/// Sends a snapshot in the background. If that fails, the replica gets an event.
pub(crate) fn send(local: &Arc<Local>, link: &Arc<Link>, announced: Message) {
    let (local, link) = (local.clone(), link.clone());
    tokio::spawn(async move {
        let to = announced.to;
        let peer = format!("{:x}", to.0);
        let metrics = local.metrics.network.peer(to.0);
        let transfer = metrics.sent_snapshots.begin();
        let sent = send_whole(&local, &link, announced).await;
        transfer.end(sent.is_ok());
        match sent {
            Ok(bytes) => info!(peer, bytes, "sent a snapshot to a peer"),
            Err(error) => {
                // The fault's own advice is for a member that stops. This one repairs the value.
                let (error, pause) = match error.downcast_ref() {
                    Some(Fault::Unreadable(lost)) => {
                        (format!("{lost}, and must be repaired first"), RETRY_PAUSE)
                    }
                    Some(_) | None => (format!("{error:#}"), Duration::ZERO),
                };
                warn!(peer, error, "cannot send a snapshot to a peer");
                sleep(pause).await;
                local.shared.inbox.push(Event::SnapshotFailed(to));
            }
        }
    });
}

async fn send_whole(local: &Local, link: &Link, announced: Message) -> Result<u64> {
    let (to, reader) = (announced.to, local.snapshot_store.read(&announced)?);
    let asks = reader.has_segments() && link.supports(Capability::Segments);
    let (stock, frames) = encode(reader);
    let mut stream = open(local, link, to).await?;
    let mut first = Vec::new();
    put_message(&mut first, &PeerMessage::Raft(announced));
    stream.write_all(&first).await?;
    let _is_encoding = stock.send(if asks { ask_stock(&mut stream).await? } else { None });
    transmit(stream, frames).await
}

/// Writes the frames, and waits for the receiver's confirmation. Returns the number of bytes.
async fn transmit(stream: Stream, mut frames: Encoded) -> Result<u64> {
    let ((mut answers, mut stream), progress) = (split(stream), Notify::new());
    let write = async {
        let mut sent = 0;
        while let Some(frame) = frames.recv().await {
            let frame = frame?;
            stream.write_all(&frame).await?;
            progress.notify_one();
            sent += frame.len() as u64;
            // Requests of clients are served between two frames.
            yield_now().await;
        }
        stream.flush().await?;
        Ok(sent)
    };
    let confirm = async {
        loop {
            match *read_hello(&mut answers).await.context("the peer did not take the snapshot")? {
                [WORKING] => progress.notify_one(),
                [RECEIVED] => return Ok(()),
                _ => bail!("the peer did not accept the snapshot"),
            }
        }
    };
    let stall = async { while timeout(STALL_TIMEOUT, progress.notified()).await.is_ok() {} };
    tokio::select! {
        done = async { tokio::try_join!(write, confirm) } => Ok(done?.0),
        () = stall => bail!("the transfer has made no progress for {STALL_TIMEOUT:?}"),
    }
}

async fn ask_stock(stream: &mut Stream) -> Result<Option<Stock>> {
    tell(stream, ASK_STOCK).await?;
    let answer = next(&mut Frames::default(), stream).await?.pop();
    Ok(stock(Reader::new(answer.context("the peer did not say what it has")?))?)
}

/// The frames of a snapshot, as they are encoded.
type Encoded = mpsc::Receiver<Result<Vec<u8>, Fault>>;

/// Turns a snapshot into frames on another thread, which also frees it. That thread begins when it
/// is told what the receiver has.
fn encode(mut reader: SnapshotReader) -> (oneshot::Sender<Option<Stock>>, Encoded) {
    let ((tell, told), (sender, frames)) = (oneshot::channel(), mpsc::channel(FRAMES_AHEAD));
    let work = move || {
        let send = |kind, payload: &[u8]| {
            let mut frame = Vec::with_capacity(payload.len() + 16);
            put_frame(&mut frame, |out| {
                out.push(kind);
                out.extend_from_slice(payload);
            });
            sender.blocking_send(Ok(frame)).ok()
        };
        let fail = |fault| _ = sender.blocking_send(Err(fault));
        if let Some(stock) = told.blocking_recv().ok()? {
            reader.send_segments(stock).map_err(fail).ok()?;
        }
        let mut read = Vec::new();
        while reader.read_into(&mut read).map_err(fail).ok()? {
            read.chunks(PIECE_BYTES_MAX).try_for_each(|piece| send(PIECE, piece))?;
            read.clear();
        }
        send(END, &[])
    };
    spawn_blocking(work);
    (tell, frames)
}

/// Opens a connection for a snapshot. If this member cannot connect, the peer is asked to.
async fn open(local: &Local, link: &Link, to: MemberId) -> Result<Stream> {
    let mut failure = anyhow!("this member cannot connect to the peer");
    if link.has_called() {
        let hello = local.hello(Purpose::Snapshot, to.0);
        failure = match local.dialer.call(&link.urls(), &hello).await {
            Ok(Answer { verdict: Verdict::Welcome, stream, .. }) => return Ok(stream),
            Ok(Answer { verdict, url, .. }) => anyhow!("{url} refused the connection: {verdict:?}"),
            Err(error) => error.into(),
        };
    }
    if !local.reverse.is_open(to.0) {
        return Err(failure);
    }
    let fetched = local.await_fetch(to.0);
    local.reverse.post_frame(to.0, put_snapshot_waits);
    let stream = timeout(FETCH_TIMEOUT, fetched).await;
    stream
        .ok()
        .and_then(Result::ok)
        .ok_or(failure)
        .context("the peer did not connect to fetch it either")
}

/// Fetches a snapshot in the background from a peer that cannot connect to this member.
pub(super) fn fetch(local: &Arc<Local>, urls: Vec<Url>, from: MemberId) {
    let local = local.clone();
    tokio::spawn(async move {
        let fetched = async {
            let hello = local.hello(Purpose::Fetch, from.0);
            let Answer { verdict, url, stream } = local.dialer.call(&urls, &hello).await?;
            ensure!(verdict == Verdict::Welcome, "{url} refused the connection: {verdict:?}");
            receive(&local, stream, from.0).await
        };
        if let Err(error) = fetched.await {
            let (peer, error) = (format!("{:x}", from.0), format!("{error:#}"));
            warn!(peer, error, "cannot fetch a snapshot from a peer");
        }
    });
}

/// Receives a snapshot, and passes it to the replica once it is on disk.
pub(crate) async fn receive(local: &Arc<Local>, mut stream: Stream, from: u64) -> Result<()> {
    let (metrics, peer) = (local.metrics.network.peer(from), format!("{from:x}"));
    let transfer = metrics.received_snapshots.begin();
    let mut loading = None;
    let received = receive_from(local, &mut stream, from, &mut loading).await;
    // Freeing the index of an interrupted transfer would block the event loop.
    spawn_blocking(|| drop(loading));
    transfer.end(received.is_ok());
    if received.is_ok() {
        info!(peer, "received a snapshot from a peer");
    }
    if received.as_ref().is_err_and(|error| error.downcast_ref().is_some_and(Fault::is_full)) {
        sleep(RETRY_PAUSE).await;
    }
    received
}

/// Keeps the partly built state in `loading`, so that the caller can free it on another thread.
async fn receive_from(
    local: &Arc<Local>,
    stream: &mut Stream,
    from: u64,
    loading: &mut Option<Loading>,
) -> Result<()> {
    let mut frames = Frames::default();
    let mut pieces = next(&mut frames, stream).await?.into_iter();
    let first = pieces.next().context("the peer sent an empty first frame")?;
    let PeerMessage::Raft(announced) = message(first)? else {
        bail!("the first frame does not announce a snapshot")
    };
    ensure!(announced.from == MemberId(from), "the snapshot is announced in another member's name");
    let snapshot_store = local.snapshot_store.clone();
    // While the next piece arrives, one thread stores the last one and another builds the index.
    let mut storing = spawn_blocking(move || snapshot_store.receive(&announced));
    let mut is_asked = false;
    loop {
        for piece in pieces {
            let mut receiver = await_work(storing, is_asked.then_some(stream)).await?;
            if let Some(work) = receiver.loading() {
                *loading = Some(work.clone());
                spawn_blocking(move || work.run());
            }
            storing = match piece.first() {
                Some(&PIECE) => {
                    spawn_blocking(move || receiver.push(&piece[1..]).map(|()| receiver))
                }
                Some(&ASK_STOCK) => {
                    let (receiver, answer) = take_stock(receiver).await?;
                    stream.write_all(&answer).await?;
                    stream.flush().await?;
                    is_asked = true;
                    tokio::spawn(async { Ok(receiver) })
                }
                Some(&END) => {
                    let began = Instant::now();
                    let finishing = spawn_blocking(move || receiver.finish());
                    let message = await_work(finishing, is_asked.then_some(stream)).await?;
                    local.metrics.disk.snapshot_fsync.observe(began.elapsed());
                    local.shared.inbox.push(Event::SnapshotReceived { message });
                    tell(stream, RECEIVED).await?;
                    return Ok(stream.shutdown().await?);
                }
                found => bail!("unknown kind of snapshot frame: {found:?}"),
            };
        }
        pieces = next(&mut frames, stream).await?.into_iter();
    }
}

/// Waits for another thread, which takes minutes if it loads a large index. Meanwhile it tells the
/// sender, if there is one, that this member is at work.
async fn await_work<T>(
    mut work: JoinHandle<Result<T, Fault>>,
    mut sender: Option<&mut Stream>,
) -> Result<T> {
    let deadline = Instant::now() + WORKING_TIME_MAX;
    loop {
        if let Ok(done) = timeout(WORKING_INTERVAL, &mut work).await {
            return Ok(done??);
        }
        if let Some(stream) = &mut sender
            && (Instant::now() > deadline || tell(stream, WORKING).await.is_err())
        {
            // A complete snapshot is of use even if the sender has given up.
            sender = None;
        }
    }
}

/// Sends a frame that has only its kind.
async fn tell(stream: &mut Stream, kind: u8) -> io::Result<()> {
    let mut frame = Vec::new();
    put_frame(&mut frame, |out| out.push(kind));
    stream.write_all(&frame).await?;
    stream.flush().await
}

/// Returns the frame that says what this member has, once it has saved the versions in its log.
async fn take_stock(mut receiver: SnapshotReceiver) -> Result<(SnapshotReceiver, Vec<u8>)> {
    receiver.prepare_stock();
    let deadline = Instant::now() + SAVE_TIMEOUT;
    while !receiver.is_stock_ready() && Instant::now() < deadline {
        sleep(SAVE_POLL_INTERVAL).await;
    }
    let answer = spawn_blocking(move || {
        let mut answer = Vec::new();
        put_frame(&mut answer, |out| put_stock(out, receiver.stock().as_ref()));
        (receiver, answer)
    });
    Ok(answer.await?)
}

async fn next(frames: &mut Frames, stream: &mut Stream) -> Result<Vec<bytes::Bytes>> {
    let read =
        timeout(STALL_TIMEOUT, frames.read(stream)).await.context("the peer stopped sending")?;
    read?.context("the connection was closed before the snapshot was complete")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Transmits two frames that do not fit into the connection. The receiver works for some
    /// seconds before it reads them, and again before it confirms them.
    async fn transfer(seconds: u64, is_telling: bool) -> Result<u64> {
        let (near, far) = tokio::io::duplex(64);
        tokio::spawn(async move {
            let mut stream: Stream = Box::new(far);
            let work = || {
                tokio::spawn(async move {
                    sleep(Duration::from_secs(seconds)).await;
                    Ok(())
                })
            };
            await_work(work(), is_telling.then_some(&mut stream)).await?;
            tokio::io::AsyncReadExt::read_exact(&mut stream, &mut [0; 200]).await?;
            await_work(work(), is_telling.then_some(&mut stream)).await?;
            anyhow::Ok(tell(&mut stream, RECEIVED).await?)
        });
        let (sender, frames) = mpsc::channel(2);
        for _ in 0..2 {
            sender.send(Ok(vec![0; 100])).await?;
        }
        drop(sender);
        transmit(Box::new(near), frames).await
    }

    #[tokio::test(start_paused = true)]
    async fn sender_waits_for_a_receiver_that_loads_a_large_index() {
        assert_eq!(transfer(300, true).await.unwrap(), 200);
    }

    #[tokio::test(start_paused = true)]
    async fn sender_gives_up_on_a_receiver_that_is_silent_or_hangs() {
        assert_eq!(transfer(29, false).await.unwrap(), 200);
        for (seconds, is_telling) in [(31, false), (3_600, true)] {
            let error = transfer(seconds, is_telling).await.unwrap_err();
            assert!(error.to_string().contains("no progress"), "{error}");
        }
    }
}
