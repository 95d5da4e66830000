//! Random settings: each must be accepted or refused with a message, without a panic.
//!
//! [`check`] is also a fuzz target: see `tests/fuzz`.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;

use super::{Url, load};

/// Reads bytes as a configuration file or as flags separated by zero bytes, depending on the first
/// byte. Returns whether they were accepted.
pub(crate) fn check(data: &[u8]) -> bool {
    let Some((kind, rest)) = data.split_first() else { return false };
    if let Ok(text) = str::from_utf8(rest)
        && let Ok(url) = Url::parse(text)
    {
        assert_eq!(
            Url::parse(url.as_str()).as_ref(),
            Ok(&url),
            "it does not survive printing and parsing"
        );
    }
    let arguments: Vec<OsString> = if kind % 2 == 0 {
        let path = std::env::temp_dir().join(format!("hostile-settings-{}", std::process::id()));
        std::fs::write(&path, rest).expect("the directory for temporary files can be written to");
        vec!["--config-file".into(), path.into()]
    } else {
        let words = rest.split(|byte| *byte == 0).map(|word| OsString::from_vec(word.to_vec()));
        // Other files of this machine would make the test depend on it.
        words.filter(|word| !word.to_string_lossy().contains("config-file")).collect()
    };
    match load(&arguments, &BTreeMap::new()) {
        Ok(_) => true,
        Err(error) => {
            assert!(!error.to_string().is_empty(), "{error:?} has no message");
            false
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ROUNDS: usize = 4_000;

    const FILE: &str = "\0name: m1\ndata-dir: /data\nheartbeat-interval: 100\n\
                        listen-client-urls: http://127.0.0.1:2379,https://[::1]:2380\n\
                        client-transport-security:\n  client-cert-auth: true\n\
                        auto-compaction-retention: \"1h30m\"\nlog-outputs: [stderr, 'a\\b']\n";

    const FLAGS: &str = "\u{1}--name=m1\0--heartbeat-interval\x00100\0\
                         --initial-cluster=m1=http://a:1,m2=unix:///b\0--force-new-cluster=false\0\
                         --initial-advertise-peer-urls=http://a:1\0--quota-backend-bytes=0x10\0\
                         --auto-compaction-retention=72h3m0.5s";

    #[test]
    fn no_settings_make_reading_panic() {
        let (mut random, mut taken) = (fastrand::Rng::with_seed(7), 0);
        for round in 0..ROUNDS {
            let mut bytes = [FILE, FLAGS][round % 2].as_bytes().to_vec();
            for _ in 0..=random.usize(..3) {
                let at = 1 + random.usize(..bytes.len() - 1);
                let end = bytes.len().min(at + random.usize(..20));
                match random.usize(..4) {
                    0 => bytes[at] ^= 1 << random.usize(..8),
                    1 => bytes[at] = b"\0\n :-=,'\"[{&*#%\x1b\xff"[random.usize(..17)],
                    2 => drop(bytes.drain(at..end)),
                    _ => bytes.extend_from_within(at..end),
                }
            }
            taken += usize::from(check(&bytes));
        }
        assert!(taken > 0 && taken < ROUNDS, "{taken} of {ROUNDS} were accepted");
    }
}
