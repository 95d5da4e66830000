//! Questions about a peer's state, for the live page.
//!
//! A question is a ping with a special number, and the answer is a frame of its own:
//!
//! ```text
//!   63 ──── 56  55 ──── 48  47 ──────────── 0
//!   0xfd        topic       counter
//! ```
//!
//! Every release answers a ping that it does not know with a pong. So nothing is negotiated: a pong
//! with such a number tells that the peer is older. Answers travel against the direction of
//! messages, and do not delay them. This module does not know what topics and answers mean.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::frame::put_ping;
use super::outbox::Outbox;

/// The highest byte of a question's number. Other pings count microseconds, or begin with `0xfe` or
/// `0xff`.
const QUESTION: u8 = 0xfd;

/// Time limit for an answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// Maximum number of open questions to one peer.
const OPEN_MAX: usize = 64;

/// Returns this member's answer about a topic; `None` if it does not know the topic. It may block.
pub type Answerer = Arc<dyn Fn(u8) -> Option<Vec<u8>> + Send + Sync>;

/// A peer's answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerAnswer {
    /// What its [`Answerer`] has returned.
    pub body: Bytes,
    /// Estimated time at which it did: halfway between question and answer.
    pub at: Instant,
}

/// Why there is no answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unanswered {
    /// This member has no connection of its own to the peer.
    NotConnected,
    /// The peer did not answer in time, or has too many open questions.
    Timeout,
    /// The peer does not know questions, or this topic.
    Unknown,
}

/// The open questions to one peer.
#[derive(Debug, Default)]
pub(crate) struct Questions {
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// Whether there is a connection whose first pings were sent. No other frame may precede them.
    is_open: bool,
    asked: u64,
    waiting: HashMap<u64, oneshot::Sender<Option<Bytes>>>,
}

/// Returns the topic of a ping that is a question.
pub(crate) fn topic(number: u64) -> Option<u8> {
    let [.., topic, mark] = number.to_le_bytes();
    (mark == QUESTION).then_some(topic)
}

impl Questions {
    /// Allows questions, because a connection has begun.
    pub(crate) fn open(&self) {
        self.state.lock().is_open = true;
    }

    /// Ends all questions, because the connection has ended.
    pub(crate) fn close(&self) {
        let mut state = self.state.lock();
        state.is_open = false;
        state.waiting.clear();
    }

    /// Sends a question, and waits for its answer.
    pub(crate) async fn ask(&self, outbox: &Outbox, topic: u8) -> Result<PeerAnswer, Unanswered> {
        let asked_at = Instant::now();
        match timeout(ANSWER_TIMEOUT, self.post(outbox, topic)?).await {
            Ok(Ok(Some(body))) => Ok(PeerAnswer { body, at: asked_at + asked_at.elapsed() / 2 }),
            Ok(Ok(None)) => Err(Unanswered::Unknown),
            Ok(Err(_)) => Err(Unanswered::NotConnected),
            Err(_) => Err(Unanswered::Timeout),
        }
    }

    fn post(
        &self,
        outbox: &Outbox,
        topic: u8,
    ) -> Result<oneshot::Receiver<Option<Bytes>>, Unanswered> {
        let mut state = self.state.lock();
        if !state.is_open {
            return Err(Unanswered::NotConnected);
        }
        state.waiting.retain(|_, asker| !asker.is_closed());
        if state.waiting.len() >= OPEN_MAX {
            return Err(Unanswered::Timeout);
        }
        state.asked += 1;
        let mut number = state.asked.to_le_bytes();
        number[6..].copy_from_slice(&[topic, QUESTION]);
        let number = u64::from_le_bytes(number);
        let (asker, answer) = oneshot::channel();
        state.waiting.insert(number, asker);
        outbox.post_frame(|out| put_ping(out, number));
        outbox.flush();
        Ok(answer)
    }

    /// Passes on an answer, or `None` for a pong.
    pub(crate) fn on_answer(&self, number: u64, body: Option<Bytes>) {
        if let Some(asker) = self.state.lock().waiting.remove(&number) {
            // The asker may have stopped waiting.
            drop(asker.send(body));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::announcement::PINGS;
    use super::super::frame::{PeerFrame, read_frame};
    use super::super::net::Frames;
    use super::*;

    #[test]
    fn other_pings_are_no_questions() {
        let century = 100 * 366 * 24 * 3_600 * 1_000_000;
        for number in [0, century].into_iter().chain(PINGS) {
            assert_eq!(topic(number), None, "{number:x}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn question_ends_with_an_answer_a_pong_silence_or_the_connection() {
        let (questions, outbox) = (Questions::default(), Outbox::default());
        let (near, mut far) = tokio::io::duplex(1024);
        outbox.connect(Box::new(near));
        assert_eq!(questions.ask(&outbox, 7).await, Err(Unanswered::NotConnected));
        questions.open();
        let body = Bytes::from_static(b"state");
        let peers: [(&dyn Fn(u64), _); 4] = [
            (&|number| questions.on_answer(number, Some(body.clone())), Ok(body.clone())),
            (&|number| questions.on_answer(number, None), Err(Unanswered::Unknown)),
            (&|number| questions.on_answer(number - 1, None), Err(Unanswered::Timeout)),
            (&|_| questions.close(), Err(Unanswered::NotConnected)),
        ];
        for (peer, expected) in peers {
            let reply = async {
                let frame = Frames::default().read(&mut far).await.unwrap().unwrap().remove(0);
                let Ok(PeerFrame::Ping(number)) = read_frame(frame) else { panic!("no ping") };
                assert_eq!(topic(number), Some(7));
                peer(number);
            };
            let (answer, ()) = tokio::join!(questions.ask(&outbox, 7), reply);
            assert_eq!(answer.map(|answer| answer.body), expected);
        }
    }
}
