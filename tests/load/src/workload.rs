//! Creates requests and chooses their keys.

use anyhow::{Result, ensure};
use clap::{Args, ValueEnum};

use crate::call::Call;
use crate::message::{self, Message, RangeOptions};
use crate::unary::LEASE;

/// Common prefix of all keys.
const KEY_START: &[u8] = b"load/";
/// Number of decimal digits at the end of a key.
const KEY_DIGITS: usize = 12;

/// Options for the requests.
#[derive(Args, Clone, Debug)]
#[group(id = "workload")]
pub(crate) struct Options {
    /// Kind of requests
    #[arg(long, value_enum)]
    pub(crate) op: Operation,
    /// Percentage of reads, for `mixed`
    #[arg(long, default_value_t = 50)]
    pub(crate) reads_percent: u64,
    /// Number of different keys
    #[arg(long, default_value_t = 100_000)]
    pub(crate) keys: u64,
    /// Order of the keys
    #[arg(long, value_enum, default_value_t = Order::Random)]
    pub(crate) order: Order,
    /// Size of a key in bytes
    #[arg(long, default_value_t = 32)]
    pub(crate) key_bytes: usize,
    /// Size of a value in bytes
    #[arg(long, default_value_t = 256)]
    pub(crate) value_bytes: usize,
    /// Read all keys of the store instead of one
    #[arg(long)]
    pub(crate) all: bool,
    /// Maximum number of keys in a range; 0 for no limit
    #[arg(long, default_value_t = 0)]
    pub(crate) limit: u64,
    /// Return only the number of keys
    #[arg(long)]
    pub(crate) count_only: bool,
    /// Use serializable reads, which the member answers from its own state
    #[arg(long)]
    pub(crate) serializable: bool,
    /// Seed for random keys
    #[arg(long, default_value_t = 1)]
    pub(crate) seed: u64,
}

/// Kinds of requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Operation {
    /// Write one key
    Put,
    /// Read one key, or all
    Range,
    /// Write one key in a transaction
    Txn,
    /// Write or read one key
    Mixed,
    /// Renew the lease that `load grant` has created
    Keepalive,
}

impl Operation {
    /// Returns its name on the command line.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Operation::Put => "put",
            Operation::Range => "range",
            Operation::Txn => "txn",
            Operation::Mixed => "mixed",
            Operation::Keepalive => "keepalive",
        }
    }
}

/// Orders of keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Order {
    /// One after the other, repeatedly
    Sequential,
    /// Uniformly random
    Random,
}

/// A request to send.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Request {
    /// Index of its template.
    template: usize,
    key: u64,
    /// Time at which it should be sent, in nanoseconds from the start of the run.
    pub(crate) intended: u64,
}

/// Creates requests and encodes them.
pub(crate) struct Workload {
    options: Options,
    templates: Vec<Template>,
    random: Random,
    /// Number of requests created so far.
    made: u64,
    /// Index of this thread and number of threads. Sequential keys are distributed over the
    /// threads.
    share: (u64, u64),
}

/// An encoded request, complete except for the digits of the key.
struct Template {
    call: Call,
    body: Vec<u8>,
    /// Position of the digits; `None` if there are none to fill in.
    digits_at: Option<usize>,
}

impl Workload {
    /// Creates the workload of thread `share.0` of `share.1`.
    pub(crate) fn new(options: &Options, share: (u64, u64)) -> Result<Workload> {
        let key_bytes_min = KEY_START.len() + KEY_DIGITS;
        ensure!(
            options.key_bytes >= key_bytes_min,
            "--key-bytes must be at least {key_bytes_min}, not {}",
            options.key_bytes
        );
        ensure!(options.keys > 0, "--keys must be at least 1");
        ensure!(
            options.reads_percent <= 100,
            "--reads-percent must be at most 100, not {}",
            options.reads_percent
        );
        let key = key(options.key_bytes);
        let value = vec![b'v'; options.value_bytes];
        let put = || Template::of(Call::Put, message::put(&key, &value), &key);
        let range = || Template::of(Call::Range, range(options, &key), &key);
        let templates = match options.op {
            Operation::Put => vec![put()],
            Operation::Range => vec![range()],
            Operation::Txn => vec![Template::of(Call::Txn, message::txn_put(&key, &value), &key)],
            Operation::Mixed => vec![put(), range()],
            Operation::Keepalive => {
                vec![Template::of(Call::KeepAlive, Message::default().number(1, LEASE), &key)]
            }
        };
        let random = Random(options.seed.wrapping_add(share.0 << 32));
        Ok(Workload { options: options.clone(), templates, random, made: 0, share })
    }

    /// Creates the next request, which should be sent at `intended`.
    pub(crate) fn next(&mut self, intended: u64) -> Request {
        let key = match self.options.order {
            Order::Sequential => (self.made * self.share.1 + self.share.0) % self.options.keys,
            Order::Random => self.random.below(self.options.keys),
        };
        self.made += 1;
        let reads = self.templates.len() > 1 && self.random.below(100) < self.options.reads_percent;
        Request { template: usize::from(reads), key, intended }
    }

    /// Returns the method and the body of a request.
    pub(crate) fn body(&mut self, request: Request) -> (Call, &[u8]) {
        let template = &mut self.templates[request.template];
        if let Some(at) = template.digits_at {
            let mut left = request.key;
            for digit in template.body[at..at + KEY_DIGITS].iter_mut().rev() {
                *digit = b'0' + u8::try_from(left % 10).expect("it is a digit");
                left /= 10;
            }
        }
        (template.call, &template.body)
    }

    /// Returns the size of a request's body.
    pub(crate) fn body_bytes(&self, request: Request) -> usize {
        self.templates[request.template].body.len()
    }
}

impl Template {
    fn of(call: Call, message: Message, key: &[u8]) -> Template {
        let body = message.into_body();
        let key_at = body.windows(key.len()).position(|window| window == key);
        Template { call, digits_at: key_at.map(|at| at + key.len() - KEY_DIGITS), body }
    }
}

/// Returns the key with number 0.
fn key(bytes: usize) -> Vec<u8> {
    let mut key = KEY_START.to_vec();
    key.resize(bytes, b'0');
    key
}

fn range(options: &Options, key: &[u8]) -> Message {
    let asked = RangeOptions {
        limit: options.limit,
        count_only: options.count_only,
        serializable: options.serializable,
    };
    if options.all {
        // A range from the zero byte to the zero byte contains all keys.
        message::range(&[0], &[0], asked)
    } else {
        message::range(key, &[], asked)
    }
}

/// A random number generator with a seed (SplitMix64).
struct Random(u64);

impl Random {
    fn below(&mut self, bound: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) % bound
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        options: Options,
    }

    fn options(line: &str) -> Options {
        Line::parse_from(line.split(' ')).options
    }

    #[test]
    fn digits_of_the_key_are_filled_in() {
        let mut workload = Workload::new(&options("load --op put --order sequential"), (1, 2))
            .expect("the options are valid");
        for key in ["load/000000000000000000000000001", "load/000000000000000000000000003"] {
            let request = workload.next(0);
            let (call, body) = workload.body(request);
            assert_eq!(call, Call::Put);
            let text = String::from_utf8_lossy(body).into_owned();
            assert!(text.contains(key), "{text:?}");
            assert_eq!(workload.body_bytes(request), 5 + 2 + 32 + 3 + 256);
        }
    }

    #[test]
    fn range_of_all_keys_has_no_digits() {
        let mut workload = Workload::new(&options("load --op range --all --limit 5"), (0, 1))
            .expect("the options are valid");
        let request = workload.next(0);
        let (call, body) = workload.body(request);
        assert_eq!((call, &body[5..]), (Call::Range, &b"\x0a\x01\0\x12\x01\0\x18\x05"[..]));
    }

    #[test]
    fn mixed_load_reads_as_often_as_asked() {
        let mut workload =
            Workload::new(&options("load --op mixed --reads-percent 80"), (0, 1)).unwrap();
        let mut reads = 0;
        for _ in 0..1000 {
            let request = workload.next(0);
            reads += usize::from(workload.body(request).0 == Call::Range);
        }
        assert!((750..850).contains(&reads), "{reads} of 1000 read");
    }

    #[test]
    fn key_that_is_too_short_is_refused() {
        let error = Workload::new(&options("load --op put --key-bytes 8"), (0, 1))
            .err()
            .expect("twelve digits do not fit");
        assert_eq!(error.to_string(), "--key-bytes must be at least 17, not 8");
    }
}
