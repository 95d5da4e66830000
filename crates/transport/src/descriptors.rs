//! The limit on open file descriptors. Each connection and each log segment needs one.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tracing::{info, warn};

/// Raises the soft limit to the hard limit, as the Go runtime does for etcd.
pub fn raise_limit() {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    if current == maximum {
        return;
    }
    match setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }) {
        Ok(()) => info!(before = current, limit = limit(), "raised the limit on open files"),
        Err(error) => warn!(
            limit = limit(),
            error = &error as &dyn std::error::Error,
            "cannot raise the limit on open files"
        ),
    }
}

/// Returns the maximum number of open descriptors of this process.
#[must_use]
pub fn limit() -> u64 {
    getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX)
}

/// Returns the number of open descriptors of this process.
pub(crate) fn open_len() -> usize {
    // One of them belongs to the directory that is read here.
    std::fs::read_dir("/proc/self/fd").map_or(0, |entries| entries.count().saturating_sub(1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn soft_limit_is_raised_to_the_hard_limit() {
        let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
        // Other tests of this process run at the same time, so the limit is lowered only a little.
        let lower = maximum.map_or(1 << 20, |maximum| maximum - 1);
        setrlimit(Resource::Nofile, Rlimit { current: Some(lower), maximum }).unwrap();
        assert_eq!(limit(), lower);
        raise_limit();
        assert_eq!(limit(), maximum.unwrap_or(u64::MAX));
    }
}
