//! Hashes and checks passwords with bcrypt, which takes a processor 60 ms or more on purpose.
//!
//! - The work is done by threads of its own, half as many as processors, so that logins leave room
//!   for other requests. They have the usual priority, because clients wait for them.
//! - The empty password is never right, whatever hash is stored.
//! - A password that was right is remembered, so that clients which log in for every stream, as
//!   etcd's do, cost microseconds. Remembered is only a keyed hash, with a random key that never
//!   leaves the memory of this process. Whoever reads that memory can try passwords faster than
//!   against the stored hash, but only of users who logged in within the last hour.
//! - Many clients of one user that log in at once, as after a restart, cost bcrypt once: each
//!   password is looked up again when its turn has come.
//! - Logins of one name wait for each other, so that many wrong ones delay no other user.
//! - Wrong passwords always cost bcrypt, and so do unknown names, so that the time tells nothing.

use std::collections::HashMap;
use std::sync::mpsc::{Receiver, SyncSender, TrySendError, sync_channel};
use std::sync::{Arc, LazyLock};
use std::thread::{Builder, available_parallelism};
use std::time::{Duration, Instant};

use etcd_api::Refusal;
use parking_lot::Mutex;
use ring::hmac;
use ring::rand::SystemRandom;
use tokio::sync::oneshot;

/// Length in bytes that bcrypt takes into account.
const PASSWORD_BYTES_MAX: usize = 72;

/// Number of passwords that wait for a thread. Those of clients that gave up cost nothing.
const WAITING_MAX: usize = 10_000;

/// Number of logins that are checked or queued for a thread at once.
const TURNS: usize = 256;

/// Number of passwords that are remembered, and for how long after their last use.
const KNOWN_MAX: usize = 10_000;
const KNOWN_FOR: Duration = Duration::from_secs(3600);

/// A hash of no password, for users that do not exist.
static NOBODY: LazyLock<String> = LazyLock::new(|| hash_now("", COST_DEFAULT));

/// etcd's default cost.
pub(super) const COST_DEFAULT: u32 = 10;

type Work = Box<dyn FnOnce() + Send>;

/// Hashes and checks passwords.
pub(super) struct Passwords {
    /// Cost of new hashes.
    cost: u32,
    work: SyncSender<Work>,
    key: hmac::Key,
    known: Arc<Known>,
    /// The logins of a name take the turn that a keyed hash of the name selects.
    turns: [tokio::sync::Mutex<()>; TURNS],
}

/// Passwords that were right, as keyed hashes, with the time of their last use.
#[derive(Default)]
struct Known(Mutex<HashMap<[u8; 32], Instant>>);

impl Passwords {
    /// Starts the threads.
    pub(super) fn new(cost: u32) -> std::io::Result<Passwords> {
        let (work, taken) = sync_channel::<Work>(WAITING_MAX);
        let taken = Arc::new(Mutex::new(taken));
        let threads = available_parallelism().map_or(1, usize::from).div_ceil(2);
        for _ in 0..threads {
            let taken = Arc::clone(&taken);
            Builder::new().name("passwords".to_owned()).spawn(move || serve(&taken))?;
        }
        let key = hmac::Key::generate(hmac::HMAC_SHA256, &SystemRandom::new());
        let key = key.map_err(|_| std::io::Error::other("the system has no random numbers"))?;
        Ok(Passwords {
            cost,
            work,
            key,
            known: Arc::default(),
            turns: std::array::from_fn(|_| Default::default()),
        })
    }

    /// Hashes a new password. An empty one gives an empty hash, which matches nothing, as in etcd.
    pub(super) async fn hash(&self, password: String) -> Result<String, Refusal> {
        if password.is_empty() {
            return Ok(password);
        }
        if password.len() > PASSWORD_BYTES_MAX {
            return Err(Refusal::PasswordTooLong);
        }
        let cost = self.cost;
        self.run(move || hash_now(&password, cost)).await
    }

    /// Returns whether a password is the one of a hash. `None` stands for a user who does not
    /// exist.
    pub(super) async fn check(
        &self,
        name: &str,
        password: String,
        hash: Option<&Arc<str>>,
    ) -> Result<bool, Refusal> {
        let turn = || self.turns[usize::from(self.short("", name)[0])].lock();
        // bcrypt cannot tell zeros from the empty password.
        let is_empty = password.bytes().take(PASSWORD_BYTES_MAX).all(|byte| byte == 0);
        let Some(hash) = hash.filter(|hash| !hash.is_empty() && !is_empty).cloned() else {
            let _turn = turn().await;
            self.run(move || matches(&password, &NOBODY)).await?;
            return Ok(false);
        };
        let short = self.short(&hash, &password);
        if self.known.has(&short) {
            return Ok(true);
        }
        let (_turn, known) = (turn().await, Arc::clone(&self.known));
        self.run(move || {
            let is_right = known.has(&short) || matches(&password, &hash);
            if is_right {
                known.add(short);
            }
            is_right
        })
        .await
    }

    /// Returns whether a hash is that of the empty password.
    pub(super) async fn is_of_nothing(&self, hash: Arc<str>) -> Result<bool, Refusal> {
        self.run(move || matches("", &hash)).await
    }

    /// Returns what is remembered for a password. It depends on the stored hash, so a new password
    /// makes it worthless.
    fn short(&self, hash: &str, password: &str) -> [u8; 32] {
        let tag = hmac::sign(&self.key, &[hash.as_bytes(), b"\0", password.as_bytes()].concat());
        tag.as_ref().try_into().expect("SHA-256 has 32 bytes")
    }

    async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Refusal> {
        let (sender, done) = oneshot::channel();
        let work: Work = Box::new(move || {
            if !sender.is_closed() {
                // The client may be gone once the work is done.
                drop(sender.send(work()));
            }
        });
        match self.work.try_send(work) {
            Ok(()) => done.await.map_err(|_| Refusal::Stopped),
            Err(TrySendError::Full(_)) => {
                transport::Limit::Queue.count();
                Err(Refusal::TooManyRequests)
            }
            Err(TrySendError::Disconnected(_)) => Err(Refusal::Stopped),
        }
    }
}

impl Known {
    /// Returns whether a password is remembered, and if so, remembers it for longer.
    fn has(&self, short: &[u8; 32]) -> bool {
        let mut known = self.0.lock();
        let used = known.get_mut(short).filter(|used| used.elapsed() < KNOWN_FOR);
        used.map(|used| *used = Instant::now()).is_some()
    }

    fn add(&self, short: [u8; 32]) {
        let mut known = self.0.lock();
        if known.len() >= KNOWN_MAX {
            known.retain(|_, used| used.elapsed() < KNOWN_FOR);
        }
        if known.len() >= KNOWN_MAX {
            known.clear();
        }
        known.insert(short, Instant::now());
    }
}

/// Does the work of a thread, until there will be no more.
fn serve(taken: &Mutex<Receiver<Work>>) {
    loop {
        let next = taken.lock().recv();
        match next {
            Ok(work) => work(),
            Err(_) => return,
        }
    }
}

fn hash_now(password: &str, cost: u32) -> String {
    bcrypt::hash(password, cost).expect("the cost was checked, and the system has random numbers")
}

/// A hash that cannot be read matches no password. Only the first 72 bytes count: etcd 3.4 has
/// taken longer passwords.
fn matches(password: &str, hash: &str) -> bool {
    let bytes = password.as_bytes();
    bcrypt::verify(&bytes[..bytes.len().min(PASSWORD_BYTES_MAX)], hash).unwrap_or(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn passwords_are_checked_and_remembered() {
        let passwords = Passwords::new(4).unwrap();
        let hash: Arc<str> = passwords.hash("ä secret".to_owned()).await.unwrap().into();
        assert!(hash.starts_with("$2b$04$"), "{hash}");
        for (password, is_right) in
            [("ä secret", true), ("ä secret", true), ("a secret", false), ("", false)]
        {
            let checked = passwords.check("user", password.to_owned(), Some(&hash)).await;
            assert_eq!(checked, Ok(is_right), "{password}");
        }
        assert_eq!(passwords.known.0.lock().len(), 1);
        let other: Arc<str> = passwords.hash("other".to_owned()).await.unwrap().into();
        let checked = passwords.check("user", "ä secret".to_owned(), Some(&other)).await;
        assert_eq!(checked, Ok(false), "a remembered password is valid after it was changed");
        assert_eq!(passwords.check("user", String::new(), None).await, Ok(false));
    }

    #[tokio::test]
    async fn hash_of_the_empty_password_is_found_and_lets_nobody_in() {
        let passwords = Passwords::new(4).unwrap();
        let (open, other): (Arc<str>, Arc<str>) = (hash_now("", 4).into(), hash_now("a", 4).into());
        assert_eq!(passwords.check("user", String::new(), Some(&open)).await, Ok(false));
        assert_eq!(passwords.check("user", "\0".to_owned(), Some(&open)).await, Ok(false));
        assert_eq!(passwords.is_of_nothing(open).await, Ok(true));
        assert_eq!(passwords.is_of_nothing(other).await, Ok(false));
    }

    #[tokio::test]
    async fn threads_have_the_priority_of_the_process() {
        let niceness = || rustix::process::getpriority_process(None).unwrap();
        assert_eq!(Passwords::new(4).unwrap().run(niceness).await, Ok(niceness()));
    }

    #[tokio::test]
    async fn password_is_looked_up_again_when_its_turn_has_come() {
        let passwords = Arc::new(Passwords::new(4).unwrap());
        let hash: Arc<str> = passwords.hash("secret".to_owned()).await.unwrap().into();
        // Keeps all threads busy until the senders are dropped.
        let busy: Vec<_> = (0..available_parallelism().map_or(1, usize::from))
            .map(|_| {
                let (release, released) = sync_channel::<()>(0);
                passwords.work.send(Box::new(move || released.recv().unwrap_or_default())).unwrap();
                release
            })
            .collect();
        let login = tokio::spawn({
            let (passwords, hash) = (Arc::clone(&passwords), Arc::clone(&hash));
            async move { passwords.check("user", "other".to_owned(), Some(&hash)).await }
        });
        tokio::task::yield_now().await;
        // Hashing would find that this password is wrong.
        passwords.known.add(passwords.short(&hash, "other"));
        drop(busy);
        assert_eq!(login.await.unwrap(), Ok(true), "the password was hashed");
    }

    #[tokio::test]
    async fn etcds_hashes_are_understood() {
        let passwords = Passwords::new(4).unwrap();
        // Made with golang.org/x/crypto/bcrypt.
        let hash = Arc::from("$2a$04$EArrTNuST8d6kUsHv/4EXeepO54Q9QPx0jR7tJP0dtkLU9uSgZNfy");
        assert_eq!(passwords.check("user", "ä secret".to_owned(), Some(&hash)).await, Ok(true));
        assert_eq!(passwords.check("user", "wrong".to_owned(), Some(&hash)).await, Ok(false));
        let long = "p".repeat(73);
        assert_eq!(passwords.hash(long.clone()).await, Err(Refusal::PasswordTooLong));
        let cut: Arc<str> = passwords.hash("p".repeat(72)).await.unwrap().into();
        assert_eq!(
            passwords.check("user", long, Some(&cut)).await,
            Ok(true),
            "what follows counts"
        );
        assert_eq!(passwords.check("user", "p".repeat(72), Some(&cut)).await, Ok(true));
    }

    #[tokio::test]
    async fn many_wrong_logins_of_one_user_do_not_delay_another() {
        let passwords = Passwords::new(4).unwrap();
        let hash: Arc<str> = passwords.hash("right".to_owned()).await.unwrap().into();
        let turn = |name: &str| passwords.short("", name)[0];
        let other =
            (0..).map(|at| format!("user{at}")).find(|name| turn(name) != turn("user")).unwrap();
        let names = std::iter::repeat_n("user", 50).chain([&*other]);
        let (passwords, hash, ended) = (&passwords, &hash, &Mutex::new(Vec::new()));
        let logins = names.map(|name| async move {
            passwords.check(name, "wrong".to_owned(), Some(hash)).await.unwrap();
            ended.lock().push(name);
        });
        futures_util::future::join_all(logins).await;
        assert!(ended.lock()[..25].contains(&&*other));
    }
}
