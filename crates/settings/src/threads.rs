//! The value of `--client-threads`.

use crate::error::ConfigError;
use crate::values::Settings;

/// Maximum number of threads that can be asked for.
const THREADS_MAX: usize = 1024;

/// How many threads serve clients, beside the one that runs Raft.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientThreads {
    /// As many as fit the number of processors.
    Auto,
    /// This many. With zero, the thread that runs Raft serves clients.
    Exactly(usize),
}

impl ClientThreads {
    pub(crate) fn of(settings: &Settings) -> Result<ClientThreads, ConfigError> {
        let given = settings.text("client-threads");
        match given.parse() {
            Ok(count) if count <= THREADS_MAX => Ok(ClientThreads::Exactly(count)),
            _ if given.eq_ignore_ascii_case("auto") => Ok(ClientThreads::Auto),
            _ => Err(ConfigError::Value {
                origin: settings.origin_text("client-threads"),
                expected: format!("auto, or a whole number from 0 to {THREADS_MAX}"),
                given,
            }),
        }
    }

    /// Returns the number of threads with this many processors, and with memory for `most`.
    #[must_use]
    pub fn count(self, processors: usize, most: usize) -> usize {
        match self {
            ClientThreads::Exactly(count) => count.min(most),
            // On two processors, one thread is fastest: a second one would only wait for the first,
            // or for the clients.
            ClientThreads::Auto if processors <= 2 => 0,
            ClientThreads::Auto => (processors - 1).min(most / 2),
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::{Environment, Loaded, load};

    fn count(given: Option<&str>, processors: usize) -> Result<usize, String> {
        let environment: Environment =
            given.map(|text| ("HOLDFAST_CLIENT_THREADS".into(), text.into())).into_iter().collect();
        match load(&[], &environment).map_err(|error| error.to_string())? {
            Loaded::Member(config, _) => Ok(config.client_threads.count(processors, 32)),
            Loaded::Help | Loaded::Version => panic!("these settings start a member"),
        }
    }

    #[test]
    fn default_follows_the_processors_and_a_number_does_not() {
        assert_eq!([1, 2, 3, 16].map(|processors| count(None, processors)), [0, 0, 2, 15].map(Ok));
        assert_eq!(count(Some("auto"), 8), Ok(7));
        assert_eq!(count(Some("0"), 8), Ok(0));
        assert_eq!(count(Some("3"), 2), Ok(3));
    }

    #[test]
    fn memory_limits_both() {
        assert_eq!([None, Some("63")].map(|given| count(given, 64)), [Ok(16), Ok(32)]);
    }

    #[test]
    fn other_values_are_refused_with_the_valid_ones() {
        for given in ["-1", "many", "1.5", "1025"] {
            let expected = format!(
                "invalid value `{given}` for HOLDFAST_CLIENT_THREADS: expected auto, or a whole \
                 number from 0 to 1024"
            );
            assert_eq!(count(Some(given), 2), Err(expected));
        }
    }
}
